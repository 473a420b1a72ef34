package kube

import (
	"fmt"
	"strings"
	"time"

	"eraftkdb/e2e/kube/kind"
)

const deletionLimit = 120 * time.Second

// everything that the operator may make, and what its objects make.
const everything = "kdb,statefulsets,deployments,replicasets,pods,services,configmaps,secrets,poddisruptionbudgets,networkpolicies,persistentvolumeclaims"

// deleteAndComeBack: a cluster of the same name has the data, the id and the password of the deleted one, until the policy is Delete.
func deleteAndComeBack(e *env) {
	e.create(nil)
	t := e.startTraffic()
	e.sleep(aftermath)
	t.finish()
	id, password := e.kdb("my").Status.ClusterID, e.password()

	begin := time.Now()
	e.kubectl("delete", "kdb", "my")
	e.until(deletionLimit, "no pod is left", func() string { return e.left("pods") })
	if claims := strings.Fields(e.left("persistentvolumeclaims")); len(claims) != 6 {
		e.Fatalf("of 6 volumes these are left: %v", claims)
	}
	e.create(spec{"deletionPolicy": "Delete"})
	e.bound("deleted with Retain, created and Ready again", time.Since(begin), deletionLimit)
	if got := e.kdb("my").Status.ClusterID; got != id {
		e.Errorf("the cluster id was %s and is %s", id, got)
	}
	if e.password() != password {
		e.Error("the password is another one")
	}
	t.Proxies = []string{e.address()}
	t.judge() // reads all back

	begin = time.Now()
	e.kubectl("delete", "kdb", "my")
	e.until(2*deletionLimit, "nothing is left", func() string { return e.left(everything) + e.disks() })
	e.bound("deleted with Delete, and nothing is left", time.Since(begin), deletionLimit)
}

// left are the objects of the cluster `my`, by name.
func (e *env) left(kinds string) string {
	e.Helper()
	return e.kubectl("get", kinds, "--selector="+ofMy, "--output=name")
}

// disks are the volumes behind the claims of the case's namespace.
func (e *env) disks() string {
	e.Helper()
	return e.run("kubectl", "get", "persistentvolumes", "--output=jsonpath={.items[?(@.spec.claimRef.namespace==\""+e.namespace+"\")].metadata.name}")
}

// shareSlots: two groups serve, each half of the slots.
func shareSlots(e *env) {
	e.create(spec{"shards": spec{"count": 2}})
	t := e.startTraffic()
	if len(t.groups) != 2 || t.groups[0].size() != t.groups[1].size() {
		e.Errorf("the slots are not shared evenly: %+v", t.groups)
	}
	e.sleep(aftermath)
	t.finish()
	t.noErrors()
}

// killOperator after each step of an install: the next one goes on where it was, and makes no second cluster.
func killOperator(e *env) {
	e.apply("my", reachable)
	for _, step := range []struct {
		what string
		done func() bool
	}{
		{"the first object is there", func() bool { return e.left("secrets,configmaps,services") != "" }},
		{"all StatefulSets are there", func() bool { return len(strings.Fields(e.left("statefulsets"))) == 2 }},
		{"the cluster id is known", func() bool { return e.kdb("my").Status.ClusterID != "" }},
		{"a shard group is known", func() bool { return len(e.kdb("my").Status.Groups) > 1 }},
	} {
		step := step
		e.until(recovery, step.what, func() string {
			if step.done() {
				return ""
			}
			return "not yet"
		})
		e.killOperatorPod()
	}
	e.awaitWhole(allPods)
	var status struct {
		Cluster string `json:"cluster"`
	}
	e.kdbctl(&status, "status")
	if id := e.kdb("my").Status.ClusterID; id != status.Cluster {
		e.Errorf("the status has cluster id %s, the catalog %s", id, status.Cluster)
	}
	t := e.startTraffic()
	e.sleep(aftermath)
	t.finish()
	t.noErrors()
}

// killOperatorPod as soon as there is one that runs.
func (e *env) killOperatorPod() {
	e.Helper()
	in := "--namespace=" + operatorNamespace
	selector := e.selector(in, "deployment/"+operator)
	e.until(recovery, "the operator is killed", func() string {
		var pods podList
		e.get(&pods, in, "pods", "--selector="+selector)
		for i := range pods.Items {
			if !pods.Items[i].Ready() {
				continue
			}
			if err := e.cluster.Kill(e.ctx, &pods.Items[i]); err != nil {
				e.Fatal(err)
			}
			return ""
		}
		return fmt.Sprintf("%d pods, none is ready", len(pods.Items))
	})
}

// loseMeta: the catalog is gone for good, and the operator makes no new one. The command in its message brings it back.
func loseMeta(e *env) {
	e.installChart("--set=proxy.service.type=NodePort")
	e.awaitReady("my", recovery)
	t := e.startTraffic()
	id := e.kdb("my").Status.ClusterID
	if id == "" {
		e.Fatal("the status has no cluster id")
	}
	at := t.Now()
	e.kubectl("delete", "persistentvolumeclaims", "--selector="+component("meta"), "--wait=false")
	e.kubectl("delete", "pods", "--selector="+component("meta"), "--wait=false")
	e.awaitReason("my", "MetaLost", recovery)
	e.killOperatorPod()
	e.sleep(2 * aftermath) // in which the next one may make no new one
	if got := e.kdb("my").Status.ClusterID; got != id {
		e.Errorf("the cluster id was %s and is %s", id, got)
	}
	if out, err := e.cluster.Run(e.ctx, "", "kubectl", "--namespace="+e.namespace, "exec", "my-meta-0", "--", "kdbctl", "--timeout=5",
		"status"); err == nil {
		e.Errorf("there is a new catalog: %s", out)
	}
	e.recoverMeta(id)
	t.boundGap("all of meta lost", at, lostLeaderGap)
	t.finish()
	t.noErrors()

	e.reinstallWithoutMeta()
	e.recoverMeta(id)
	t.Proxies = []string{e.address()}
	t.judge() // reads all back
}

// reinstallWithoutMeta leaves only the claims to say which shard groups there are. It returns when their servers run.
func (e *env) reinstallWithoutMeta() {
	e.Helper()
	e.uninstallChart()
	e.until(deletionLimit, "no pod is left", func() string { return e.left("pods") })
	e.kubectl("delete", "persistentvolumeclaims", "--selector="+component("meta"))
	e.installChart("--set=proxy.service.type=NodePort")
	e.until(recovery, "the kv servers run", func() string {
		phases := e.kubectl("get", "pods", "--selector="+component("shard"), "--output=jsonpath={.items[*].status.phase}")
		if strings.Count(phases, "Running") != 3 {
			return fmt.Sprintf("their pods are %q; %s", phases, e.kdb("my").Trouble())
		}
		return ""
	})
}

// recoverMeta runs the command of MetaLost once, as it is printed. The cluster must then be Ready, with this id.
func (e *env) recoverMeta(id string) {
	e.Helper()
	e.awaitMessage("my", "Ready", "MetaLost", "`")
	message := kind.ConditionOf(e.kdb("my").Status.Conditions, "Ready").Message
	parts := strings.Split(message, "`")
	if len(parts) != 3 {
		e.Fatalf("the message does not have one command: %s", message)
	}
	e.Log(e.run("bash", "-c", parts[1]))
	e.awaitReady("my", recovery)
	if got := e.kdb("my").Status.ClusterID; got != id {
		e.Errorf("after the recovery the cluster id is %s, not %s", got, id)
	}
}
