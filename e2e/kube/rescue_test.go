package kube

import (
	"fmt"
	"net/netip"
	"sort"
	"strings"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/kube/kind"
)

const (
	rescueSection = "Quorum loss on Kubernetes"
	// How much earlier than the failure the reported time may be.
	reportedLag = 10 * time.Second
	rescueLimit = 60 * time.Second
)

// night follows the manual's page through an outage in which group 2 is lost, and group 1 is not.
type night struct {
	*reader
	kept, lost *ledger
	failed     time.Time
}

func (e *env) beginNight(changes ...string) *night {
	e.Helper()
	groups := e.groups()
	n := &night{reader: e.read(disasterPage, append(changes, "--timeout=1h", "--timeout="+recovery.String())...),
		kept: e.startLedger(groups, 1), lost: e.startLedger(groups, 2)}
	e.sleep(aftermath)
	n.failed = time.Now()
	return n
}

// obey waits for a reason, reads the condition as the page says, and runs the command in it.
func (n *night) obey(reason string, parts ...string) {
	n.e.Helper()
	n.run(n.advice(reason, parts...))
}

// advice waits for a reason, and returns the command in its message.
func (n *night) advice(reason string, parts ...string) string {
	n.e.Helper()
	n.e.awaitMessage("my", "Ready", reason, parts...)
	pieces := strings.Split(n.follow(rescueSection, 1), "`")
	if len(pieces) != 3 {
		n.e.Fatal("the message does not have one command")
	}
	return pieces[1]
}

func (e *env) timeAt(path string) time.Time {
	e.Helper()
	at, err := time.Parse(time.RFC3339Nano, e.awaitField("kdb/my", path))
	if err != nil {
		e.Fatal(err)
	}
	return at
}

// acceptWhileAway applies the patch after the survivor has gone, as in a drain. The rescue must wait for it.
func (n *night) acceptWhileAway(survivor, patch string) {
	e := n.e
	e.Helper()
	var pod kind.Pod
	e.get(&pod, "pod", survivor)
	defer e.atEnd([]string{"kubectl", "uncordon", pod.Spec.NodeName})
	e.run("kubectl", "cordon", pod.Spec.NodeName)
	e.kubectl("delete", "pod", survivor)
	n.run(patch)
	e.awaitMessage("my", "Ready", "CopyAway", "recovery waits", survivor)
	e.sleep(aftermath)
	if job := e.kubectl("get", "job", "my-rescue", "--ignore-not-found", "--output=name"); job != "" {
		e.Fatalf("the rescue has started without the accepted copy: %s", e.kdb("my").Trouble())
	}
	e.awaitMessage("my", "Stalled", "CopyAway", "recovery waits")
}

// rescue has accept apply the patch, kills the operator, and checks the data against the times that were offered and reported.
func (n *night) rescue(survivor string, accept func(patch string)) {
	e := n.e
	e.Helper()
	e.awaitMessage("my", "Stalled", "NoMajority", "at "+survivor+".", "acceptDataLoss")
	offered := e.timeAt(".status.outage.groups[0].wholeUntil")
	claim := e.claim("data-" + survivor)
	n.kept.awaitWrite()
	if pod := e.pods("statefulset.kubernetes.io/pod-name=" + survivor); len(pod) != 1 || pod[0].Ready() {
		e.Errorf("the survivor should have a pod that is not ready: %v", pod)
	}
	accept(n.advice("NoMajority", "acceptDataLoss"))
	accepted := time.Now()
	e.awaitField("kdb/my", ".status.rescue.groups")
	e.killOperatorPod()
	n.lost.awaitWrite()
	e.bound("the patch to a served slot, with a killed operator", time.Since(accepted), rescueLimit)
	e.awaitField("kdb/my", ".status.rescue.ended")
	n.follow(rescueSection, 2)

	reported := e.timeAt(".status.rescue.wholeUntil")
	if reported.Before(offered) || reported.Before(n.failed.Add(-cluster.Scaled(reportedLag))) {
		e.Errorf("the group failed at %s, the condition offered %s, and the report has %s", n.failed, offered, reported)
	}
	n.lost.finish(reported, accepted)
	n.kept.finish(reported, reported)
	if e.claim("data-"+survivor) != claim {
		e.Error("the survivor's claim was not kept")
	}
	n.cleanUp(survivor)
}

func (n *night) cleanUp(survivor string) {
	e := n.e
	e.Helper()
	e.kubectl("wait", "pods", "--selector="+ofMy+",kdb.eraft.io/group=2", "--for=delete", "--timeout="+removal.String())
	if event := e.kubectl("get", "events", "--field-selector=reason=Rescued", "--output=jsonpath={.items[*].message}"); !strings.Contains(event, "data-"+survivor) {
		e.Errorf("no Event names the survivor's claim: %q", event)
	}
	e.awaitMessage("my", "Ready", "Healthy", "spec.rescue is ignored")
	n.follow(rescueSection, 3)
	e.until(recovery, "the operator has finished", func() string { return e.kdb("my").Unfinished() })
	if groups := e.groups(); len(groups) != 2 || groups[0].GID != 1 || groups[1].GID != 3 || e.claim("data-"+survivor) != "" {
		e.Errorf("the groups are %v, and the claims %s", groups, e.left("persistentvolumeclaims"))
	}
}

// rescueFromLostClaims deletes two of the second group's three claims under load. The backup store lacks all of that load,
// and the survivor is away when the patch is applied.
func rescueFromLostClaims(e *env) {
	r := e.read("backup.md", "https://s3.example.com", e.startS3(), "--timeout=1h", "--timeout="+recovery.String())
	r.variables = []string{"AWS_ACCESS_KEY_ID=" + s3Key, "AWS_SECRET_ACCESS_KEY=" + s3Secret}
	r.run("helm install my charts/eraftkdb --set shards.count=2,proxy.service.type=NodePort")
	e.awaitReady("my", recovery)
	r.follow(backupSection, 0, 1)
	r.run("helm upgrade my charts/eraftkdb --reuse-values --set backup.archive=false")
	e.awaitWhole(allPods + 3)
	n := e.beginNight()
	e.kubectl("delete", "pvc", "data-my-shard-2-0", "data-my-shard-2-1", "--wait=false")
	e.kubectl("delete", "pod", "my-shard-2-0", "my-shard-2-1")
	e.awaitMessage("my", "Stalled", "NoMajority", "data-my-shard-2-0 is empty", "data-my-shard-2-1 is empty", "backup store may have")
	const survivor = "my-shard-2-2"
	n.rescue(survivor, func(patch string) { n.acceptWhileAway(survivor, patch) })
}

// rescueFromLostNodes stops two of the three workers. Meta and group 2 lose their majority, and group 1 loses one member.
// After the rescue the nodes return, and the members spread again.
func rescueFromLostNodes(e *env) {
	e.create(spec{"shards": spec{"count": 2}, "replacementDelay": "30s"})
	var doomed []string
	for _, pod := range e.pods(component("meta"))[:2] {
		doomed = append(doomed, pod.Spec.NodeName)
	}
	// Docker gives out the lowest free address, and each node must get its own back.
	sort.Slice(doomed, func(i, j int) bool { return e.addressOfNode(doomed[i]).Less(e.addressOfNode(doomed[j])) })
	e.doomed = strings.Join(doomed, " ")
	bringBack := [][]string{append([]string{"docker", "start"}, doomed...),
		append(append([]string{"kubectl", "wait", "node"}, doomed...), "--for=condition=Ready", "--timeout=3m"),
		{"kubectl", "patch", "node", doomed[0], doomed[1], "--patch", `{"spec": {"taints": null, "unschedulable": null}}`}}
	defer e.atEnd(bringBack...)
	e.run(append([]string{"kubectl", "cordon"}, doomed...)...)
	moved, _ := e.splitByNode(1)
	e.kubectl("delete", "pvc", "data-"+moved[0].Metadata.Name)
	e.awaitWhole(allPods + 3)
	e.run(append([]string{"kubectl", "uncordon"}, doomed...)...)
	_, first := e.splitByNode(1)
	_, second := e.splitByNode(2)
	if len(first) != 2 || len(second) != 1 {
		e.Fatalf("the last node has the members %v and %v", first, second)
	}

	n := e.beginNight("NODE1 NODE2", e.doomed)
	e.run(append([]string{"docker", "kill"}, doomed...)...)
	n.follow(rescueSection, 0)
	n.obey("NoMajority", "the meta group has no majority", "group 2", "delete pvc")
	n.obey("MetaLost", "--lost 2 ")
	n.rescue(second[0].Metadata.Name, func(patch string) { n.run(patch) })

	keys := e.readKeys("my")
	for _, argv := range bringBack {
		e.run(argv...)
	}
	e.spreadAgain()
	e.expectKeys("my", keys)
}

func (e *env) addressOfNode(node string) netip.Addr {
	e.Helper()
	text := e.run("kubectl", "get", "node", node, `--output=jsonpath={.status.addresses[?(@.type=="InternalIP")].address}`)
	address, err := netip.ParseAddr(text)
	if err != nil {
		e.Fatal(err)
	}
	return address
}

// spreadAgain makes the cluster fault tolerant by the one patch that its condition names.
func (e *env) spreadAgain() {
	e.Helper()
	e.awaitMessage("my", "FaultTolerant", "TooFewNodes", "moveMembers")
	e.patch(spec{"moveMembers": true})
	e.until(2*recovery, "the cluster is fault tolerant", func() string {
		kdb := e.kdb("my")
		if tolerant := kind.ConditionOf(kdb.Status.Conditions, "FaultTolerant"); tolerant.Status != "True" {
			return fmt.Sprintf("%s; %s", tolerant, kdb.Unfinished())
		}
		return kdb.Unfinished()
	})
}

// splitByNode returns the group's pods on the doomed nodes, and its other pods.
func (e *env) splitByNode(gid int) (doomed, spared []kind.Pod) {
	e.Helper()
	for _, pod := range e.pods(fmt.Sprintf("%s,kdb.eraft.io/group=%d", ofMy, gid)) {
		if strings.Contains(" "+e.doomed+" ", " "+pod.Spec.NodeName+" ") {
			doomed = append(doomed, pod)
		} else {
			spared = append(spared, pod)
		}
	}
	return doomed, spared
}
