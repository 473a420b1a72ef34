package kube

import (
	"context"
	"time"
)

// The new operator starts the replacement delay again for the group that it has yet to repair.
const fullStrengthLimit = 240 * time.Second

// atEnd runs commands that undo a change of the Kubernetes cluster, however the case ends.
func (e *env) atEnd(commands ...[]string) {
	ctx, cancel := context.WithTimeout(context.Background(), recovery)
	defer cancel()
	for _, argv := range commands {
		if _, err := e.cluster.Run(ctx, "", argv...); err != nil {
			e.Error(err)
		}
	}
}

// drainDuringRoll: the drain and the operator want different members at the same time, and get one after the other.
func drainDuringRoll(e *env) {
	e.create(nil)
	e.doomed = e.leader(1).Spec.NodeName
	t := e.startTraffic()
	defer e.atEnd([]string{"kubectl", "uncordon", e.doomed})
	old := e.podUIDs(component("shard"))
	e.apply("my", reachable.with(spec{"config": spec{"kv": spec{"log-level": "debug"}}}))
	// The volume provisioner may still have bare pods, which delete the volumes of the previous case.
	e.run("kubectl", "drain", e.doomed, "--force", "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=4m")
	// The volumes are local, so the node's members wait for it.
	e.awaitReason("my", "Unschedulable", recovery)
	e.run("kubectl", "uncordon", e.doomed)
	e.awaitReplaced(old)
	e.awaitWhole(allPods)
	t.boundGap("a drain during a roll", 0, lostLeaderGap)
	t.finish()
	t.noErrors()
}

// spareKubernetes moves DNS and the volume provisioner off a node: Kubernetes would take five minutes to do so.
func (e *env) spareKubernetes(node string) {
	e.Helper()
	e.run("kubectl", "cordon", node)
	for namespace, selector := range map[string]string{"kube-system": "k8s-app=kube-dns", "local-path-storage": "app=local-path-provisioner"} {
		e.run("kubectl", "delete", "pods", "--namespace="+namespace, "--selector="+selector, "--field-selector=spec.nodeName="+node)
		e.run("kubectl", "wait", "pods", "--namespace="+namespace, "--selector="+selector, "--for=condition=Ready", "--timeout=2m")
	}
	e.run("kubectl", "uncordon", node)
}

// loseNode stops the node of the shard group's leader without warning. The operator is killed once the repair has begun.
func loseNode(e *env) {
	e.create(spec{"replacementDelay": "30s"})
	leader := e.leader(1)
	e.doomed = leader.Spec.NodeName
	e.spareKubernetes(e.doomed)
	t := e.startTraffic()
	claim := "data-" + leader.Metadata.Name
	lost := e.claim(claim)
	defer e.atEnd([]string{"docker", "start", e.doomed},
		[]string{"kubectl", "wait", "node/" + e.doomed, "--for=condition=Ready", "--timeout=3m"})
	at := t.Now()
	e.run("docker", "kill", e.doomed)
	e.until(recovery, claim+" is given up", func() string {
		if e.claim(claim) != lost {
			return ""
		}
		return e.kdb("my").Trouble() + "."
	})
	e.killOperatorPod()
	e.awaitWhole(allPods)
	e.bound("node stopped to full strength", t.Now()-at, fullStrengthLimit)
	t.boundGap("node stopped", at, lostLeaderGap)
	if members := e.kdb("my").Status.Members; members != "6/6" {
		e.Errorf("healthy members: %s", members)
	}
	// Two workers are left for three members.
	e.Log(e.kubectl("get", "kdb", "my", `--output=jsonpath={.status.conditions[?(@.type=="FaultTolerant")]}`))
	t.finish()
}

// startProxiesWithoutMeta: they get the catalog from the kv servers.
func startProxiesWithoutMeta(e *env) {
	e.create(nil)
	t := e.startTraffic()
	e.patch(spec{"paused": true})
	e.kubectl("scale", "statefulset/my-meta", "--replicas=0")
	e.kubectl("wait", "pods", "--selector="+component("meta"), "--for=delete", "--timeout=2m")
	e.kubectl("rollout", "restart", "deployment/my-proxy")
	e.kubectl("rollout", "status", "deployment/my-proxy", "--timeout=2m")
	e.sleep(aftermath) // the old proxies end meanwhile
	t.awaitWrites(t.Now())
	t.finish()
	t.noErrors()
}
