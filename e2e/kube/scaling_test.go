package kube

import (
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"eraftkdb/e2e/kube/kind"
)

const (
	fewKeys  = 2000
	manyKeys = 60000 // their moves take long enough to be disturbed

	heldCommand = "exec with swapdb"
	// Meta drops the report of a proxy that has been silent for 30 s.
	proxyMemory = 35 * time.Second
)

// growOnce is the shortest scale-out under load.
func growOnce(e *env) {
	s := e.startScaling(fewKeys)
	s.scale(2)
	s.finish()
}

// scaleOutAndIn with the commands of the manual.
func scaleOutAndIn(e *env) {
	s := e.startScaling(fewKeys)
	s.scale(3)
	s.awaitLeadersApart()
	for _, count := range []int{2, 1, 2} {
		s.scale(count)
	}
	if ids := fmt.Sprint(s.ids()); ids != "[1 4]" {
		e.Errorf("the groups are %s, but ids are never used again", ids)
	}
	s.finish()
}

// disturbScaling kills the operator and a source's leader while slots move, and changes the count before they have arrived.
func disturbScaling(e *env) {
	s := e.startScaling(manyKeys)
	s.disturbed = true
	kills := 0
	for _, step := range []struct{ count, source int }{{3, 1}, {2, 3}} {
		s.setCount(step.count)
		if !s.awaitMoves() {
			continue
		}
		kills++
		if err := e.cluster.Kill(e.ctx, e.leader(step.source)); err != nil {
			e.Fatal(err)
		}
		e.killOperatorPod()
		s.awaitGroups(step.count)
	}
	if kills == 0 {
		e.Error("all moves ended before a kill, which proves nothing")
	}
	s.setCount(1)
	s.awaitMoves()
	s.scale(2)
	s.scale(1)
	s.setCount(3)
	s.awaitMoves()
	s.scale(2)
	s.finish()
}

// repairWhileScalingWaits for a group that may run on no node.
func repairWhileScalingWaits(e *env) {
	e.create(nil)
	e.feed(e.blocker(spec{"matchLabels": spec{"kdb.eraft.io/group": "2"}}), "kubectl", "--namespace="+e.namespace, "apply", "-f", "-")
	e.kubectl("rollout", "status", "daemonset/blocker", "--timeout=2m")
	t := e.startTraffic()
	two := reachable.with(spec{"shards": spec{"count": 2}})
	e.apply("my", two)
	e.awaitScalingReason("Unschedulable")
	e.awaitReady("my", recovery)

	e.loseVolume("my-shard-1-1")
	e.until(recovery, "the group has a new member", func() string {
		ids := e.kubectl("get", "kdb", "my", "--output=jsonpath={.status.groups[?(@.gid==1)].members[*].id}")
		if len(strings.Fields(ids)) == 3 && strings.Contains(ids, "4") {
			return e.kdb("my").Trouble()
		}
		return ids
	})

	old := e.podUIDs(ofMy + ",kdb.eraft.io/group=1")
	debug := spec{"config": spec{"kv": spec{"log-level": "debug"}}}
	e.apply("my", two.with(debug))
	e.awaitReplaced(old)
	e.awaitReady("my", recovery)
	e.awaitScalingReason("Unschedulable")

	e.apply("my", reachable.with(debug))
	e.until(recovery, "the count is 1 again", func() string { return e.kdb("my").Unfinished() })
	if left := e.objectsOfOtherGroups([]int{1}); left != "" {
		e.Errorf("the group that never joined has left objects: %s", left)
	}
	t.finish()
	t.noErrors()
}

// holdScaleOut while a client depends on SWAPDB inside a transaction, which fails with several groups. The client runs while the
// cluster is paused, and its proxy is gone before the operator looks again.
func holdScaleOut(e *env) {
	defer e.useOperator(e.root)
	s := e.startScaling(fewKeys)
	e.upgradeChart("--set", "paused=true")
	e.awaitScalingReason("Paused")
	if _, err := s.client.TxPipelined(e.ctx, func(p redis.Pipeliner) error {
		p.Incr(e.ctx, "account:bob")
		p.Do(e.ctx, "SWAPDB", 14, 15)
		return nil
	}); err != nil {
		e.Fatal(err)
	}
	e.until(recovery, "the dry run names the transaction", func() string {
		out := e.kubectl("exec", "my-meta-0", "--", "kdbctl", "rebalance", "--dry-run")
		if strings.Contains(out, heldCommand) {
			return ""
		}
		return out
	})
	proxies := e.podUIDs(component("proxy"))
	e.kubectl("rollout", "restart", "deployment/my-proxy")
	e.awaitReplaced(proxies)
	e.sleep(proxyMemory)
	e.upgradeChart("--set", "paused=false,shards.count=2")
	e.awaitScalingReason("CrossGroupCommands")
	s.forgetCounts()
	e.sleep(aftermath)
	kdb := e.kdb("my")
	held := kind.ConditionOf(kdb.Status.Conditions, "Progressing")
	if held.Reason != "CrossGroupCommands" || !strings.Contains(held.Message, "allowCrossGroup") || kdb.Trouble() != "" {
		e.Errorf("the hold does not last, or is not explained: %s; %s", held, kdb.Trouble())
	}
	if made := e.objectsOfOtherGroups([]int{1}); made != "" {
		e.Errorf("a scale-out that is held has made objects: %s", made)
	}
	e.upgradeChart("--reuse-values", "--set", "shards.allowCrossGroup=true")
	s.awaitGroups(2)
	s.finish()
}

// forgetCounts restarts the proxies and the operator, rolls the release back to one group, and asks for two again.
func (s *scaled) forgetCounts() {
	e := s.e
	e.upgradeChart("--reuse-values", "--set", "config.proxy.log-level=info")
	e.useOperator(e.root, "--set=leaseDeadline=20s")
	e.until(recovery, "the lease lasts 30 s", func() string {
		lease := e.run("kubectl", "get", "lease", operator, "--namespace="+operatorNamespace, "--output=jsonpath={.spec.leaseDurationSeconds}")
		if lease != "30" {
			return "it lasts " + lease
		}
		return ""
	})
	e.until(recovery, "meta has forgotten the transaction", func() string {
		if out := e.kubectl("exec", "my-meta-0", "--", "kdbctl", "rebalance", "--dry-run"); strings.Contains(out, heldCommand) {
			return out
		}
		return ""
	})
	e.run(e.helm, "rollback", "my", "1", "--namespace="+e.namespace)
	e.until(recovery, "the count is 1 again", func() string { return e.kdb("my").Unfinished() })
	s.setCount(2)
	e.awaitWhole(allPods)
	s.pods = e.podUIDs(ofMy)
}

// awaitScalingReason logs what a user sees then.
func (e *env) awaitScalingReason(reason string) {
	e.Helper()
	var progressing kind.Condition
	e.until(recovery, "scaling has the reason "+reason, func() string {
		progressing = kind.ConditionOf(e.kdb("my").Status.Conditions, "Progressing")
		if progressing.Reason == reason {
			return ""
		}
		return progressing.String()
	})
	e.Logf("%s\n%s", progressing, e.kubectl("get", "kdb"))
}

// blocker is a DaemonSet that keeps the selected pods off every worker. It runs a proxy without clients, since the image has
// only the product's programs.
func (e *env) blocker(selector spec) string {
	e.Helper()
	labels := spec{"app": "blocker"}
	return e.json(spec{"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": spec{"name": "blocker"}, "spec": spec{
		"selector": spec{"matchLabels": labels},
		"template": spec{"metadata": spec{"labels": labels}, "spec": spec{
			"terminationGracePeriodSeconds": 0,
			"securityContext":               spec{"runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": spec{"type": "RuntimeDefault"}},
			"affinity": spec{"podAntiAffinity": spec{"requiredDuringSchedulingIgnoredDuringExecution": []spec{
				{"topologyKey": "kubernetes.io/hostname", "labelSelector": selector}}}},
			"containers": []spec{{"name": "idle", "image": e.image, "imagePullPolicy": "IfNotPresent",
				"command":         []string{"kdb-proxy", "--meta=my-meta:8080", "--listen=127.0.0.1:6379"},
				"securityContext": spec{"allowPrivilegeEscalation": false, "capabilities": spec{"drop": []string{"ALL"}}}}}}}}})
}
