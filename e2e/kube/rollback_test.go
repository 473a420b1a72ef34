package kube

import (
	"fmt"
	"path/filepath"
	"strings"

	"eraftkdb/e2e/kube/kind"
)

// A mistake is a Helm option, and the reason that the cluster gives for it.
type mistake struct{ option, reason string }

var (
	badImage   = mistake{"--set=image=eraftkdb/eraftkdb:none,imagePullPolicy=Never", "ImagePullFailed"}
	badSetting = mistake{"--set=config.kv.block-cache=plenty", "ServersFail"}
	unreadyPod = mistake{"--set=config.kv.disk-warn=1,config.kv.disk-full=2", "DiskFull"}
	hangingPod = mistake{`--set-json=shards.podTemplate.spec={"volumes": [{"name": "x", "secret": {"secretName": "typo"}}],` +
		`"containers": [{"name": "kv", "volumeMounts": [{"name": "x", "mountPath": "/x"}]}]}`, "PodNotStarted"}
)

func (e *env) awaitStalled(reason string) {
	e.Helper()
	var stalled kind.Condition
	e.until(recovery, "the cluster is stalled: "+reason, func() string {
		kdb := e.kdb("my")
		stalled = kind.ConditionOf(kdb.Status.Conditions, "Stalled")
		if stalled.Status == "True" && stalled.Reason == reason && kdb.Status.ObservedGeneration == kdb.Metadata.Generation {
			return ""
		}
		return fmt.Sprintf("%s; %s", stalled, kdb.Trouble())
	})
	e.Log(stalled)
}

func (e *env) rollBack() {
	e.Helper()
	e.run(e.helm, "rollback", "my", "--namespace="+e.namespace)
}

// rollBadChangesBack: each change takes one member, clients notice nothing, and `helm rollback` alone ends it.
func rollBadChangesBack(e *env) {
	e.installChart("--set=proxy.service.type=NodePort")
	e.awaitWhole(allPods)
	t := e.startTraffic()
	for _, m := range []mistake{badImage, badSetting, unreadyPod, hangingPod} {
		before := e.podUIDs(ofMy)
		e.upgradeChart("--reuse-values", m.option)
		if m == hangingPod { // Stalled comes only after minutes, because a volume may still be on its way
			e.awaitMessage("my", "Ready", m.reason, `secret "typo" not found`)
		} else {
			e.awaitStalled(m.reason)
		}
		e.rollBack()
		e.awaitWhole(allPods)
		var replaced []string
		for name, uid := range e.podUIDs(ofMy) {
			if before[name] != uid {
				replaced = append(replaced, name)
			}
		}
		if len(replaced) != 1 || !strings.HasPrefix(replaced[0], "my-shard-1-") {
			e.Errorf("%s should take one member of the shard group, but took %v", m.reason, replaced)
		}
	}
	t.boundGap("bad changes and their rollbacks", 0, lostLeaderGap)
	t.finish()
	t.noErrors()

	// An old pod whose server crashes meanwhile starts with its old settings.
	e.upgradeChart("--reuse-values", badSetting.option)
	e.awaitReason("my", badSetting.reason, recovery)
	leader := e.leader(1)
	if err := e.cluster.Crash(e.ctx, leader); err != nil {
		e.Fatal(err)
	}
	e.until(recovery, leader.Metadata.Name+" has started again", func() string {
		var pod kind.Pod
		e.get(&pod, "pod", leader.Metadata.Name)
		if pod.Metadata.UID != leader.Metadata.UID {
			e.Fatal("the operator has replaced it")
		}
		if pod.Restarts() > leader.Restarts() && pod.Ready() {
			return ""
		}
		return "not yet"
	})

	// The canary may have got the previous template back while the leader was down. A pod that is lost at the very moment of the
	// canary's next restart would get the bad template too.
	e.awaitStalled(badSetting.reason)

	// A lost pod returns with the template that worked.
	e.kubectl("delete", "pod", leader.Metadata.Name)
	e.until(recovery, leader.Metadata.Name+" has returned", func() string {
		for _, pod := range e.pods(component("shard")) {
			if pod.Metadata.Name == leader.Metadata.Name && pod.Ready() {
				return ""
			}
		}
		return e.kdb("my").Trouble() + "."
	})
	t.judge()
}

// takeMistakesBack on a small cluster, with Helm and then with server-side apply.
func takeMistakesBack(e *env) {
	const tiny = "--set=meta.replicas=1,shards.replicas=1"
	e.installChart(tiny)
	e.awaitReady("my", recovery)
	e.kubectl("scale", "kdb/my", "--replicas=1")
	for _, m := range []mistake{
		{"--set-string=config.proxy.deadline=soon", "ServersFail"},
		{"--set=shards.storage.size=20Gi", "VolumeNotGrown"},
		{"--set=proxy.podTemplate.spec.nodeSelektor.disk=fast", "ObjectRefused"},
	} {
		e.upgradeChart(tiny, m.option)
		e.awaitStalled(m.reason)
		e.rollBack()
		e.awaitWhole(3)
	}

	// Helm 3 waits for built-in kinds only.
	waits := !strings.HasPrefix(e.run(e.helm, "version", "--template={{.Version}}"), "v3.")
	for _, options := range [][]string{{"--set=config.kv.log-level=debug,shards.resources.requests.memory=1Gi"}, nil} {
		old := e.podUIDs(component("shard"))
		e.upgradeChart(append(options, tiny, "--wait", "--timeout=4m")...)
		if waits && e.podUIDs(component("shard"))["my-shard-1-0"] == old["my-shard-1-0"] {
			e.Error("helm has not waited for the restart")
		}
		e.awaitWhole(3)
	}

	for _, options := range [][]string{{"--set=config.proxy.max-clients=99,commonLabels.team=a"}, nil} {
		manifest := e.run(append([]string{e.helm, "template", "applied", filepath.Join(e.root, "charts", "eraftkdb"),
			"--namespace=" + e.namespace, "--kube-version=1.30.0", "--set=paused=true"}, options...)...)
		e.feed(manifest, "kubectl", "apply", "--server-side", "-f", "-")
	}
	// A hand-written manifest may keep the empty map.
	for _, settings := range []spec{{"log-level": "debug"}, {}} {
		e.feed(e.manifest("written", spec{"paused": true, "config": spec{"kv": settings}}),
			"kubectl", "--namespace="+e.namespace, "apply", "--server-side", "-f", "-")
	}
	if left := e.kubectl("get", "kdb", "applied", "written", "--output=jsonpath={.items[*].spec.config}"); strings.Contains(left, "-") {
		e.Errorf("server-side apply has left settings: %s", left)
	}
}
