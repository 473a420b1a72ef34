package kube

import (
	"fmt"
	"strings"
)

// changeSettings: servers restart one by one with the new ones, and no client notices. The operator is killed midway, and
// Ready is not True before the end.
func changeSettings(e *env) {
	e.create(nil)
	t := e.startTraffic()
	old := e.podUIDs(ofMy)
	debug := spec{"log-level": "debug"}
	e.apply("my", reachable.with(spec{"config": spec{"meta": debug, "kv": debug, "proxy": debug}}))
	e.until(recovery, "the first member has restarted", func() string {
		for name, uid := range e.podUIDs(component("shard")) {
			if old[name] != uid {
				return ""
			}
		}
		return "none has"
	})
	e.killOperatorPod()
	e.awaitReady("my", 2*recovery)
	for _, pod := range e.pods(ofMy) {
		if old[pod.Metadata.Name] == pod.Metadata.UID && pod.Metadata.DeletionTimestamp == "" {
			e.Errorf("the cluster is Ready while %s is an old pod", pod.Metadata.Name)
		}
	}
	e.awaitWhole(allPods)
	t.finish()
	t.noErrors()
}

// podUIDs by name.
func (e *env) podUIDs(selector string) map[string]string {
	e.Helper()
	uids := map[string]string{}
	for _, pod := range e.pods(selector) {
		uids[pod.Metadata.Name] = pod.Metadata.UID
	}
	return uids
}

// awaitReplaced waits until none of these pods is left.
func (e *env) awaitReplaced(old map[string]string) {
	e.Helper()
	e.until(recovery, "all pods are new ones", func() string {
		var left []string
		for name, uid := range e.podUIDs(ofMy) {
			if old[name] == uid {
				left = append(left, name)
			}
		}
		return strings.Join(left, ", ")
	})
}

// loseVolumes of one member of each group: it gets a copy of its group's data. That of the shard group is the leader.
func loseVolumes(e *env) {
	e.create(nil)
	t := e.startTraffic()
	for _, pod := range []string{"my-meta-1", e.leader(1).Metadata.Name} {
		e.loseVolume(pod)
		e.awaitWhole(allPods)
	}
	if members := e.kdb("my").Status.Members; members != "6/6" {
		e.Errorf("of the members are well: %s", members)
	}
	t.finish()
}

// loseVolume returns when the pod has a new claim.
func (e *env) loseVolume(pod string) {
	e.Helper()
	claim := "data-" + pod
	lost := e.claim(claim)
	e.kubectl("delete", "persistentvolumeclaim", claim, "--wait=false")
	e.kubectl("delete", "pod", pod, "--wait=false")
	e.until(recovery, claim+" is a new one", func() string {
		if now := e.claim(claim); now == "" || now == lost {
			return fmt.Sprintf("%q", now)
		}
		return ""
	})
}

// claim returns the UID of a volume claim; empty: there is none.
func (e *env) claim(name string) string {
	e.Helper()
	return e.kubectl("get", "persistentvolumeclaim", name, "--ignore-not-found", "--output=jsonpath={.metadata.uid}")
}

// growAndShrink changes the replicas of meta and of the shard group, both ways.
func growAndShrink(e *env) {
	e.create(nil)
	t := e.startTraffic()
	for _, replicas := range []int{5, 3} {
		e.apply("my", reachable.with(spec{"meta": spec{"replicas": replicas}, "shards": spec{"replicas": replicas}}))
		e.awaitWhole(2*replicas + 2)
		ids := strings.Fields(e.kubectl("get", "kdb", "my", "--output=jsonpath={.status.groups[*].members[*].id}"))
		if claims := strings.Fields(e.left("persistentvolumeclaims")); len(ids) != 2*replicas || len(claims) != 2*replicas {
			e.Errorf("%d replicas have the members %v and the claims %v", replicas, ids, claims)
		}
	}
	t.finish()
	t.noErrors()
}
