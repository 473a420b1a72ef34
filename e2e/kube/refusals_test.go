package kube

import (
	"fmt"
	"strings"
	"time"

	"eraftkdb/e2e/kube/kind"
)

const conditionLimit = 30 * time.Second

// small clusters need little of the machine.
var small = spec{"meta": spec{"replicas": 1}, "shards": spec{"replicas": 1}, "proxy": spec{"replicas": 1}}

// refuseSpecs before anything is made of them: manifests/crd/testdata has them, with the messages.
func refuseSpecs(e *env) {
	e.script("manifests/crd/test.sh", "--namespace="+e.namespace)
	e.apply("paused", small.with(spec{"paused": true}))
	e.until(conditionLimit, "the condition Ready says that the cluster is paused", func() string {
		ready := kind.ConditionOf(e.kdb("paused").Status.Conditions, "Ready")
		if ready.Status == "False" && strings.Contains(ready.Message, "paused") {
			return ""
		}
		return ready.String()
	})
	if pods := e.kubectl("get", "pods", "--output=name"); pods != "" {
		e.Errorf("a paused cluster has pods: %s", pods)
	}
}

// reportObstacles by a condition, for each what only the cluster can know.
func reportObstacles(e *env) {
	const registry = `{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "registry"}, "spec": {"ports": [{"port": 5000}]}}`
	e.feed(registry, "kubectl", "--namespace="+e.namespace, "apply", "-f", "-") // nobody answers there
	address := e.kubectl("get", "service", "registry", "--output=jsonpath={.spec.clusterIP}")
	apart := spec{"podAntiAffinity": spec{"requiredDuringSchedulingIgnoredDuringExecution": []spec{{
		"topologyKey": "kubernetes.io/hostname", "labelSelector": spec{"matchLabels": spec{"app.kubernetes.io/name": "eraftkdb"}}}}}}

	for _, obstacle := range []struct {
		name   string
		spec   spec
		reason string
	}{
		{"secret", small.with(spec{"auth": spec{"secretName": "none"}}), "SecretMissing"},
		{"class", small.with(spec{"shards": spec{"replicas": 1, "storage": spec{"className": "none"}}}), "StorageClassMissing"},
		{"nodes", spec{"podTemplate": spec{"spec": spec{"affinity": apart}}}, "Unschedulable"},
		{"image", small.with(spec{"image": address + ":5000/eraftkdb:none"}), "ImagePullFailed"},
	} {
		e.apply(obstacle.name, obstacle.spec)
		e.bound(obstacle.reason, e.awaitReason(obstacle.name, obstacle.reason, 2*conditionLimit), conditionLimit)
		e.staysQuiet(obstacle.name)
		if obstacle.name != "image" {
			e.kubectl("delete", "kdb", obstacle.name, "--cascade=foreground") // its pods could keep the next ones off the nodes
		}
	}
	e.apply("image", small) // corrected, it goes on
	e.awaitReady("image", recovery)
}

const (
	quietTime  = 10 * time.Second
	mostWrites = 2 // of a status meanwhile: a kubelet's words about an image alternate
	settling   = 3 // times quietTime: other pods of the cluster may still be on their way
)

// writesOf counts how often an object is written within quietTime.
func (e *env) writesOf(name string) int {
	e.Helper()
	writes, last := 0, e.kdb(name).Metadata.ResourceVersion
	for begin := time.Now(); time.Since(begin) < quietTime; e.sleep(pollStep) {
		if now := e.kdb(name).Metadata.ResourceVersion; now != last {
			writes++
			last = now
		}
	}
	return writes
}

// staysQuiet: an Event says what is wrong, once, and nobody writes the same status again and again.
func (e *env) staysQuiet(name string) {
	e.Helper()
	writes := e.writesOf(name)
	for i := 1; i < settling && writes > mostWrites; i++ {
		writes = e.writesOf(name)
	}
	if writes > mostWrites {
		e.Errorf("%s is still written %d times within %s, though nothing changes", name, writes, quietTime)
	}
	reason := kind.ConditionOf(e.kdb(name).Status.Conditions, "Ready").Reason
	events := strings.Fields(e.kubectl("get", "events", "--output=name",
		"--field-selector=involvedObject.kind=KDBCluster,involvedObject.name="+name+",reason="+reason))
	if len(events) != 1 {
		e.Errorf("%d Events say that %s has %s", len(events), name, reason)
	}
}

// awaitReason waits until the cluster is not Ready for this reason, and logs what it says.
func (e *env) awaitReason(name, reason string, limit time.Duration) time.Duration {
	e.Helper()
	var ready kind.Condition
	took := e.until(limit, fmt.Sprintf("%s is not Ready: %s", name, reason), func() string {
		ready = kind.ConditionOf(e.kdb(name).Status.Conditions, "Ready")
		if ready.Status == "False" && ready.Reason == reason {
			return ""
		}
		return ready.String()
	})
	e.Logf("%s: %s", reason, ready.Message)
	return took
}
