#!/usr/bin/env bash
# test.sh [KUBECTL OPTION...]: lints the charts and lets the API server check all that they render: with their own values, and
# with those of testdata. A warning is a failure, too: the namespace warns of pods that the restricted Pod Security Standard
# refuses. Nothing stays in the cluster, which must have the KDBCluster API. HELM names another helm.
set -euo pipefail
cd "$(dirname "$0")"
kubectl=("${KUBECTL:-kubectl}" "$@")
helm=${HELM:-helm}
kubernetes=--kube-version=1.30.0
namespace=kdb-charts-test-$$

failed=0
# check NAME HELM ARGUMENT...: renders a chart and sends it to the API server as a dry run.
check() {
  local name=$1 rendered answer
  shift
  rendered=$("$helm" template my "$@" "$kubernetes" --namespace "$namespace")
  answer=$("${kubectl[@]}" apply --server-side --force-conflicts --dry-run=server -f - <<<"$rendered" 2>&1) || answer+=$'\nWarning: refused'
  if [[ $answer == *Warning:* ]]; then
    printf 'FAILED  %s\n%s\n' "$name" "$answer"
    failed=1
  else
    echo "ok      $name"
  fi
}

# with_digest CHART OPTION...: Flux appends a digest to the chart's version, but a label may have no plus sign.
with_digest() {
  local dir
  dir=$(mktemp -d)
  "$helm" package "$1" --version 1.0.0+4fda46fd8c4e --destination "$dir" >/dev/null
  check "$1, a version with a digest" "$dir"/*.tgz "${@:2}"
  rm -r "$dir"
}

# monitored KIND CHART: there is an object of that kind, of the Prometheus operator, exactly where the API server knows it.
monitored() {
  local kind=$1 chart=$2 with without
  # A pipe would fail now and then: grep stops reading at the first match, while helm still writes.
  with=$("$helm" template my "$chart" "$kubernetes" --api-versions "monitoring.coreos.com/v1/$kind")
  without=$("$helm" template my "$chart" "$kubernetes")
  if grep -q "^kind: $kind" <<<"$with" && ! grep -q "^kind: $kind" <<<"$without"; then
    echo "ok      $chart, $kind"
  else
    echo "FAILED  $chart, $kind"
    failed=1
  fi
}

# certified: each of the six Certificates writes a Secret that the KDBCluster names.
certified() {
  local rendered role
  rendered=$("$helm" template my eraftkdb "$kubernetes" --set certManager.clusterIssuer.name=a,certManager.clientsIssuer.name=b)
  for role in meta kv proxy admin backup clients; do
    if [ "$(grep -c ": my-tls-$role$" <<<"$rendered")" = 3 ]; then
      echo "ok      eraftkdb, Certificate $role"
    else
      echo "FAILED  eraftkdb, Certificate $role"
      failed=1
    fi
  done
}

# named: onlyHosts=false adds the Service's names to tls.hosts. With true, the proxies announce the first host. Unset, it does neither.
named() {
  local plain both only values="certManager.clientsIssuer.name=b,tls.hosts={db.example.com,other.example.com},config.proxy.redis-mode=cluster"
  plain=$("$helm" template my eraftkdb "$kubernetes" --namespace shop --set "$values")
  both=$("$helm" template my eraftkdb "$kubernetes" --namespace shop --set "$values,certManager.onlyHosts=false")
  only=$("$helm" template my eraftkdb "$kubernetes" --namespace shop --set "$values,certManager.onlyHosts=true")
  if [[ $plain == *dnsNames:*"- db.example.com"* && $plain != *my-proxy.shop* && $plain != *cluster-announce* &&
    $both == *"- my-proxy.shop.svc"*"- db.example.com"* && $both != *cluster-announce* &&
    $only != *my-proxy.shop* && $only == *"cluster-announce: db.example.com:6379"* ]]; then
    echo "ok      eraftkdb, the names for clients"
  else
    echo "FAILED  eraftkdb, the names for clients"
    failed=1
  fi
}

# quoted CHART OPTION...: a release and a namespace whose names YAML would read as a boolean and a number stay text.
quoted() {
  local rendered
  rendered=$("$helm" template y "$@" "$kubernetes" --namespace 1234 --api-versions=monitoring.coreos.com/v1/{PodMonitor,PrometheusRule})
  if grep -E ': (y|1234|5678|true)$' <<<"$rendered" | grep -E '(name|namespace|instance):'; then
    echo "FAILED  $1, names that are not text"
    failed=1
  else
    echo "ok      $1, names as text"
  fi
}

# standing_by: only a standby gets the field, and a promotion without the store reaches the API server, which refuses it.
standing_by() {
  local plain promoted
  plain=$("$helm" template my eraftkdb "$kubernetes")
  promoted=$("$helm" template my eraftkdb "$kubernetes" --set standby.promote.mode=Forced,standby.promote.clusterID=a)
  if [[ $plain != *standby:* && $plain != *demote:* && $promoted == *"mode: Forced"* ]]; then
    echo "ok      eraftkdb, the fields of a standby"
  else
    echo "FAILED  eraftkdb, the fields of a standby"
    failed=1
  fi
}

# mistyped VALUE: the chart refuses the value, and names the unknown field.
mistyped() {
  local answer field=${1%=*}
  if answer=$("$helm" template my eraftkdb "$kubernetes" --set "$1" 2>&1) || [[ $answer != *"${field##*.}"*"not allowed"* ]]; then
    echo "FAILED  eraftkdb, $1"
    failed=1
  else
    echo "ok      eraftkdb, $1 is refused"
  fi
}

# unset_switches: the chart renders a switch that people set with kubectl only if it is among the values.
# The same goes for TLS, where a default would replace the last explicit value.
unset_switches() {
  local plain given
  plain=$("$helm" template my eraftkdb "$kubernetes")
  given=$("$helm" template my eraftkdb "$kubernetes" --set paused=false,hibernate=true)
  if [[ $plain != *tls:* && $plain != *paused:* && $plain != *hibernate:* && $given == *"hibernate: true"*"paused: false"* ]]; then
    echo "ok      eraftkdb, switches that nobody set"
  else
    echo "FAILED  eraftkdb, switches that nobody set"
    failed=1
  fi
}

"$helm" lint --strict --quiet "$kubernetes" eraftkdb eraftkdb-operator || failed=1
"$helm" lint --strict --quiet "$kubernetes" eraftkdb --values testdata/cluster-all.yaml || failed=1
"$helm" lint --strict --quiet "$kubernetes" eraftkdb-operator --values testdata/operator-all.yaml || failed=1

trap '"${kubectl[@]}" delete namespace "$namespace" --ignore-not-found --wait=false >/dev/null' EXIT
"${kubectl[@]}" create namespace "$namespace" >/dev/null
"${kubectl[@]}" label namespace "$namespace" pod-security.kubernetes.io/warn=restricted >/dev/null
check "operator, own values" eraftkdb-operator --set crd.create=false
check "operator, no roles" eraftkdb-operator --set crd.create=false,rbac.create=false
check "operator, all values" eraftkdb-operator --values testdata/operator-all.yaml
check "cluster, own values" eraftkdb
check "cluster, all values" eraftkdb --values testdata/cluster-all.yaml
check "cluster, a standby" eraftkdb --values testdata/cluster-standby.yaml
check "cluster, production values" eraftkdb --values ../manifests/examples/production.yaml
check "cluster, a setting that is true" eraftkdb --set config.proxy.strict-order=true
with_digest eraftkdb
with_digest eraftkdb-operator --set crd.create=false
monitored PodMonitor eraftkdb-operator
monitored PrometheusRule eraftkdb-operator
monitored PodMonitor eraftkdb
certified
named
quoted eraftkdb --set certManager.clusterIssuer.name=a
quoted eraftkdb-operator --set-string 'namespaces={5678}'
unset_switches
standing_by
mistyped shards.resources.memory=1Gi
exit "$failed"
