#!/usr/bin/env bash
# test.sh [KUBECTL OPTION...]: asks the API server which KDBClusters it takes. It must take all of testdata/accepted, and refuse
# all of testdata/refused with the message in the file's first line. A file update-* changes accepted/full.yaml
# or accepted/standby.yaml.
#
# The CRD must be installed. Everything is a dry run, but for those two KDBClusters: they are created with `paused: true`, and
# deleted at the end.
set -euo pipefail
cd "$(dirname "$0")/testdata"
kubectl=("${KUBECTL:-kubectl}" "$@")

failed=0
# report FILE PROBLEM: none if it is empty.
report() {
  if [ -z "$2" ]; then
    echo "ok      $1"
  else
    echo "FAILED  $1: $2"
    failed=1
  fi
}

taken() {
  local answer
  answer=$("${kubectl[@]}" apply --dry-run=server -f "$1" 2>&1) && answer=
  report "$1" "$answer"
}

refused() {
  local answer wanted
  wanted=$(sed -n '1s/^# //p' "$1")
  if answer=$("${kubectl[@]}" apply --dry-run=server -f "$1" 2>&1); then
    report "$1" "it was taken"
  elif [[ $answer != *"$wanted"* ]]; then
    report "$1" "refused, but not because of \"$wanted\": $answer"
  else
    report "$1" ""
  fi
}

trap '"${kubectl[@]}" delete --ignore-not-found -f accepted/full.yaml -f accepted/standby.yaml >/dev/null' EXIT
"${kubectl[@]}" apply -f accepted/full.yaml -f accepted/standby.yaml >/dev/null
for file in accepted/*.yaml; do taken "$file"; done
for file in refused/*.yaml; do refused "$file"; done

# A rollback may remove the standby and bring it back, once the operator has recorded it.
"${kubectl[@]}" patch kdb standby --subresource=status --type=merge -p '{"status": {"standby": {"promoted": false}}}' >/dev/null
answer=$("${kubectl[@]}" patch kdb standby --type=merge -p '{"spec": {"standby": null}}' 2>&1) && answer=
report "a standby is removed" "$answer"
taken accepted/update-standby-promoted.yaml
exit "$failed"
