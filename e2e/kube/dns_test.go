package kube

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

const (
	silentPort  = "5353"
	ofCoreDNS   = "--selector=k8s-app=kube-dns"
	inSystem    = "--namespace=kube-system"
	queryWindow = 15 * time.Second
	mostQueries = 5 // of one pod in a second
)

var (
	forwardRule = regexp.MustCompile(`(?m)^\s*forward [^{\n]*(\{[^}]*\})?\n`)
	loggedQuery = regexp.MustCompile(`(?m)^\[INFO\] ([0-9.]+):\d+ - \d+ "`)
)

// silenceUpstreamDNS gives CoreDNS an upstream server that never answers, as under an egress policy or in an outage.
func silenceUpstreamDNS(e *env) {
	e.create(nil)
	id := e.kdb("my").Status.ClusterID
	e.awaitReply(e.password(), "OK", "set", "k", "v")

	rule := func(verb string) []string {
		return []string{"docker", "exec", e.controlPlane(), "iptables", verb, "INPUT", "-p", "udp", "--dport", silentPort, "-j", "DROP"}
	}
	e.run(rule("--insert")...)
	defer e.atEnd(rule("--delete"))
	node := e.run("kubectl", "get", "node", e.controlPlane(), `--output=jsonpath={.status.addresses[?(@.type=="InternalIP")].address}`)
	corefile := e.run("kubectl", "get", inSystem, "configmap", "coredns", "--output=jsonpath={.data.Corefile}")
	defer e.atEnd(e.corefileCommands(corefile)...)
	for _, argv := range e.corefileCommands(forwardingTo(corefile, node+":"+silentPort)) {
		e.run(argv...)
	}

	e.awaitWhole(allPods)
	for i := 0; i < 3; i++ {
		if _, err := e.cluster.Run(e.ctx, "", "kubectl", "--namespace="+e.namespace, "exec", "my-meta-0", "--", "kdbctl", "status"); err != nil {
			e.Error(err)
			break
		}
	}
	e.boundQueriesWithout("shard", "pods")
	e.awaitWhole(allPods)
	e.boundQueriesWithout("meta", "persistentvolumeclaims,pods")
	e.recoverMeta(id)
	e.awaitReply(e.password(), "v", "get", "k")
}

// forwardingTo returns settings of CoreDNS that have only this upstream server, and log every query.
func forwardingTo(corefile, upstream string) string {
	return strings.Replace(forwardRule.ReplaceAllString(corefile, ""), "{\n", "{\n    log\n    forward . "+upstream+"\n", 1)
}

// corefileCommands restart CoreDNS with these settings.
func (e *env) corefileCommands(corefile string) [][]string {
	return [][]string{
		{"kubectl", "patch", inSystem, "configmap", "coredns", "--patch=" + e.json(spec{"data": spec{"Corefile": corefile}})},
		{"kubectl", "delete", inSystem, "pods", ofCoreDNS},
		{"kubectl", "rollout", "status", inSystem, "deployment/coredns", "--timeout=3m"},
	}
}

// boundQueriesWithout deletes these kinds of a component's objects, and counts queries while its new pods find no node.
func (e *env) boundQueriesWithout(name, kinds string) {
	e.Helper()
	const workers = "--selector=!node-role.kubernetes.io/control-plane"
	defer e.atEnd([]string{"kubectl", "uncordon", workers})
	e.run("kubectl", "cordon", workers)
	old := e.podUIDs(component(name))
	e.kubectl("delete", kinds, "--selector="+component(name), "--wait=false")
	e.awaitReplaced(old)
	e.sleep(aftermath/2 + queryWindow) // the first tries may come quickly
	counts := queriesByAddress(e.run("kubectl", "logs", inSystem, ofCoreDNS, "--tail=-1", "--since="+queryWindow.String()))
	if len(counts) == 0 {
		e.Error("CoreDNS has logged no query")
	}
	for _, namespace := range []string{e.namespace, operatorNamespace} {
		pods := e.run("kubectl", "get", "pods", "--namespace="+namespace, "--field-selector=status.phase=Running",
			"--output=jsonpath={range .items[*]}{.metadata.name}={.status.podIP} {end}")
		for _, pair := range strings.Fields(pods) {
			pod, address, _ := strings.Cut(pair, "=")
			rate := float64(counts[address]) / queryWindow.Seconds()
			figure := fmt.Sprintf("without the %s group, %s sends %.1f DNS queries a second", name, pod, rate)
			if rate > mostQueries {
				e.Errorf("%s; the limit is %d", figure, mostQueries)
			} else {
				e.Log(figure)
			}
		}
	}
}

// queriesByAddress counts the lines of CoreDNS's log by their clients.
func queriesByAddress(log string) map[string]int {
	counts := map[string]int{}
	for _, match := range loggedQuery.FindAllStringSubmatch(log, -1) {
		counts[match[1]]++
	}
	return counts
}

func TestForwardingTo(t *testing.T) {
	const want = ".:53 {\n    log\n    forward . node:5353\n    ready\n    reload\n}\n"
	for _, old := range []string{"", "    forward . /etc/resolv.conf\n", "    forward . /etc/resolv.conf {\n       max_concurrent 1000\n    }\n"} {
		if got := forwardingTo(".:53 {\n    ready\n"+old+"    reload\n}\n", "node:5353"); got != want {
			t.Errorf("%q: %q", old, got)
		}
	}
}

func TestQueriesByAddress(t *testing.T) {
	const log = `[INFO] plugin/reload: Running configuration
[INFO] 10.244.1.5:40001 - 7 "A IN my-meta.shop.svc. udp 34 false 512" - - 0 2.0s
[INFO] 10.244.1.5:40002 - 8 "AAAA IN my-meta.shop.svc. udp 34 false 512" - - 0 2.0s
`
	if got := queriesByAddress(log); !reflect.DeepEqual(got, map[string]int{"10.244.1.5": 2}) {
		t.Error(got)
	}
}
