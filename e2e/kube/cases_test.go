package kube

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/kube/kind"
	"eraftkdb/e2e/kube/report"
)

// The cases, in the order of their run. A case has a namespace of its own and ends the test when something is wrong.
var cases = []struct {
	name string
	run  func(*env)
}{
	{"install", install},                       // helm install; clients inside and outside; a wrong password is refused
	{"leader", killLeaders},                    // with the operator away, and with DNS away
	{"restart", deleteAllPods},                 // at once
	{"scale", scaleProxies},                    // without an error
	{"settings", changeSettings},               // without an error, although the operator is killed
	{"volumes", loseVolumes},                   // of one member at a time
	{"retain", deleteAndComeBack},              // then delete for good
	{"shards", shareSlots},                     // between two groups
	{"grow", growOnce},                         // from one group to two
	{"groups", scaleOutAndIn},                  // 1, 3, 2, 1, 2
	{"midway", disturbScaling},                 // the operator and a source's leader die, and the count changes
	{"unschedulable", repairWhileScalingWaits}, // a new group without a node
	{"crossgroup", holdScaleOut},               // until it is allowed
	{"queue", scaleBeneathQueue},               // 1, 3, 1, without tags
	{"sharing", shareCluster},                  // five databases in three groups; balancing and limits
	{"refusals", refuseSpecs},                  // with messages that help
	{"charts", tryCharts},                      // all that they can render
	{"conditions", reportObstacles},            // that the schema cannot know
	{"operator", killOperator},                 // after each step of an install
	{"meta", loseMeta},                         // with all its volumes, also between two installs
	{"dns", silenceUpstreamDNS},                // kdbctl works, and pods ask seldom
	{"previous", upgradePreviousOperator},      // no pod restarts
	{"downgrade", undoUpgrade},                 // before and after finalization
	{"rollback", rollBadChangesBack},           // a bad image, a bad setting, an unready pod, a pod that hangs
	{"mistakes", takeMistakesBack},             // with Helm and with server-side apply
	{"drain", drainDuringRoll},                 // without an error
	{"cordon", restartUnderCordon},             // no member is evicted from that node
	{"pool", changePool},                       // with local volumes
	{"quota", mergeUnderQuota},                 // fewer but larger groups
	{"reinstall", reinstallAtOnce},             // while the old cluster is being deleted
	{"wrongtime", correctRestore},              // in place
	{"byname", restoreByName},                  // of a KDBBackup
	{"nobudgets", evictWithoutBudgets},         // the only node is drained
	{"growth", growFullVolume},                 // up to maxSize
	{"scoped", deleteScopedNamespace},          // under an operator with rights only there
	{"lostnode", loseNode},                     // for good, and the operator is killed in the repair
	{"zones", keepZonesApart},                  // one is late, and then fails
	{"copied", runCopiedVolumes},               // in a second namespace
	{"replicas", growAndShrink},                // 3, 5, 3
	{"moves", moveMembers},                     // to free nodes, and to another storage class
	{"large", writeLargeValues},                // into default pods
	{"alert", alertOnLostGroup},                // with a real Prometheus
	{"nometa", startProxiesWithoutMeta},        // they ask the kv servers
	{"care", careForCluster},                   // passwords, volumes, hibernation, deletion
	{"tls", switchTLSOn},                       // in a running cluster
	{"certificates", renewAndRotate},           // and the operator is killed in the rotation
	{"users", declareUsers},                    // with a KDBUser and an ACL file
	{"backup", backUpAndRestore},               // by the manual
	{"import", importFromRedis},                // by the manual; the Job's pod is killed
	{"lastwrite", archiveLastWrite},            // before hibernation, and before an uninstall
	{"majority", loseMajorityAndRestore},       // with and without the other group's newer writes
	{"rescue", rescueFromLostClaims},           // two of three, by the manual; the survivor is away for a while
	{"twonodes", rescueFromLostNodes},          // with meta's majority; then they return
	{"standby", maintainStandby},               // a repair, a restart and an upgrade before its promotion
	{"switchover", switchOverAndBack},          // under a writer, and with a rollback on both sides
	{"failover", drillAndFailOver},             // a drill, and then a forced promotion with its fence
}

// The longest cases move six or more members, and each move starts a placeholder first.
var caseLimit = cluster.Scaled(18 * time.Minute)

// TestCases runs on the kind cluster that KDB_KIND_CLUSTER names. CASE has names of cases, separated by commas or spaces; empty: all.
func TestCases(t *testing.T) {
	name := os.Getenv("KDB_KIND_CLUSTER")
	if name == "" {
		t.Skip("KDB_KIND_CLUSTER is empty: make e2e sets it")
	}
	chosen, err := choose(os.Getenv("CASE"))
	if err != nil {
		t.Fatal(err)
	}
	s := newSuite(t, name)
	defer s.report(t)
	defer s.awaitNamespaces(t)
	if chosen["previous"] {
		s.buildRelease(t, previousRelease, "")
	}
	if chosen["downgrade"] {
		s.buildRelease(t, previousServers, s.image)
	}
	for _, c := range cases {
		if chosen[c.name] {
			c := c
			t.Run(c.name, func(t *testing.T) { s.play(t, c.name, c.run) })
		}
	}
}

func choose(names string) (map[string]bool, error) {
	known := map[string]bool{}
	var list []string
	for _, c := range cases {
		known[c.name] = true
		list = append(list, c.name)
	}
	words := strings.FieldsFunc(names, func(r rune) bool { return r == ',' || r == ' ' })
	if len(words) == 0 {
		return known, nil
	}
	chosen := map[string]bool{}
	for _, word := range words {
		if !known[word] {
			return nil, fmt.Errorf("there is no case %q: the cases are %s", word, strings.Join(list, ", "))
		}
		chosen[word] = true
	}
	return chosen, nil
}

// suite is what the cases share.
type suite struct {
	cluster *kind.Cluster
	helm    string // the program
	root    string // of the checkout
	dir     string // of the output
	image   string // of the product, as the operator runs it
	rows    []*report.Case
}

func newSuite(t *testing.T, cluster string) *suite {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	s := &suite{helm: os.Getenv("HELM"), root: root, dir: filepath.Join(root, "build", "e2e")}
	if s.helm == "" {
		s.helm = "helm"
	}
	if err := os.RemoveAll(s.dir); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), caseLimit)
	defer cancel()
	if s.cluster, err = kind.Open(ctx, cluster, s.helm, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	if err := s.checkDisks(ctx); err != nil {
		t.Fatal(err)
	}
	if s.image, err = s.installOperator(ctx, root); err != nil {
		t.Fatal(err)
	}
	t.Logf("the operator runs, of image %s", s.image)
	return s
}

const (
	operatorNamespace = "kdb-system"
	operator          = "kdb-operator" // its release, Deployment and container
)

// installOperator takes the chart from a checkout, and returns the operator's image.
func (s *suite) installOperator(ctx context.Context, checkout string, options ...string) (string, error) {
	namespace := "--namespace=" + operatorNamespace
	for _, argv := range [][]string{
		append([]string{s.helm, "upgrade", "--install", operator, filepath.Join(checkout, "charts", "eraftkdb-operator"), namespace,
			"--create-namespace", "--reset-values", "--wait", "--timeout=3m"}, options...),
		// The image may be a new one of the same name.
		{"kubectl", "rollout", "restart", namespace, "deployment/" + operator},
		{"kubectl", "rollout", "status", namespace, "deployment/" + operator, "--timeout=3m"},
	} {
		if _, err := s.cluster.Run(ctx, "", argv...); err != nil {
			return "", err
		}
	}
	return s.cluster.Run(ctx, "", "kubectl", "get", namespace, "deployment/"+operator,
		"--output=jsonpath={.spec.template.spec.containers[0].image}")
}

// play runs one case, keeps what explains a failure, and cleans up.
func (s *suite) play(t *testing.T, name string, run func(*env)) {
	ctx, cancel := context.WithTimeout(context.Background(), caseLimit)
	defer cancel()
	e := &env{T: t, suite: s, ctx: ctx, namespace: "e2e-" + name, dir: filepath.Join(s.dir, name), row: &report.Case{Name: name}}
	if err := os.MkdirAll(e.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	s.rows = append(s.rows, e.row)
	begin := time.Now()
	defer func() { // also when the test was ended
		e.row.Took = time.Since(begin)
		e.clean()
		e.row.Passed = !t.Failed()
	}()
	e.makeNamespace()
	run(e)
}

func (e *env) clean() {
	if e.traffic != nil {
		e.traffic.halt()
	}
	if e.Failed() {
		e.keep()
	} else if err := os.Remove(e.dir); err != nil { // it is empty
		e.Error(err)
	}
	// The next case does not wait for the namespace to go.
	ctx, cancel := context.WithTimeout(context.Background(), namespaceLimit)
	defer cancel()
	if _, err := e.cluster.Run(ctx, "", "kubectl", "delete", "namespace", e.namespace, "--ignore-not-found", "--wait=false"); err != nil {
		e.Errorf("the namespace cannot be deleted: %v", err)
	}
}

func (s *suite) awaitNamespaces(t *testing.T) {
	for _, row := range s.rows {
		e := &env{T: t, suite: s, namespace: "e2e-" + row.Name}
		e.removeNamespace()
	}
}

func (s *suite) report(t *testing.T) {
	table := report.Markdown(s.rows)
	path := filepath.Join(s.dir, "report.md")
	if err := os.WriteFile(path, []byte(table), 0o644); err != nil {
		t.Error(err)
	}
	fmt.Printf("\n%s\nThis table: %s\n%s\n", table, path, report.Tally(s.rows))
}
