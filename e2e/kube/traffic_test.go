package kube

import (
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/history"
	"eraftkdb/e2e/chaos/workload"
	"eraftkdb/e2e/kube/kind"
)

// traffic is clients outside the cluster `my`, by a NodePort, while a case goes on.
type traffic struct {
	*workload.Load
	e       *env
	groups  []group
	stopped bool
}

// group of shards, as `kdbctl shard query` has it.
type group struct {
	GID   int         `json:"gid"`
	Slots []slotRange `json:"slots"`
}

type slotRange struct {
	First int `json:"first"`
	Last  int `json:"last"`
}

func (g *group) owns(slot int) bool {
	for _, span := range g.Slots {
		if span.First <= slot && slot <= span.Last {
			return true
		}
	}
	return false
}

func (g *group) size() int {
	size := 0
	for _, span := range g.Slots {
		size += span.Last - span.First + 1
	}
	return size
}

// ownerOf a slot; 0: none.
func ownerOf(groups []group, slot int) int {
	for i := range groups {
		if groups[i].owns(slot) {
			return groups[i].GID
		}
	}
	return 0
}

// kdbctl in a meta pod, with JSON as output.
func (e *env) kdbctl(into interface{}, args ...string) {
	e.Helper()
	out := e.kubectl(append([]string{"exec", "my-meta-0", "--", "kdbctl", "--output=json"}, args...)...)
	if err := json.Unmarshal([]byte(out), into); err != nil {
		e.Fatalf("kdbctl %v: %v: %s", args, err, out)
	}
}

// address of the cluster `my` for clients outside. It returns once the address accepts connections.
func (e *env) address() string {
	e.Helper()
	node, err := e.cluster.NodeAddress(e.ctx, e.doomed)
	if err != nil {
		e.Fatal(err)
	}
	var service kind.Service
	name := "my-proxy"
	if e.service != "" {
		name = e.service
	}
	e.get(&service, "service", name)
	port := service.NodePort("redis")
	if port == 0 {
		e.Fatalf("the Service %s has no NodePort named redis", name)
	}
	address := fmt.Sprintf("%s:%d", node, port)
	e.awaitOpen(address, net.DialTimeout)
	return address
}

// awaitOpen waits until a NodePort accepts a connection. Ready does not imply that: kube-proxy learns of ready pods later, and
// updates a node's rules at most once a second.
func (e *env) awaitOpen(address string, dial func(network, address string, limit time.Duration) (net.Conn, error)) {
	e.Helper()
	e.until(recovery, address+" accepts connections", func() string {
		connection, err := dial("tcp", address, time.Second)
		if err != nil {
			return err.Error()
		}
		connection.Close()
		return ""
	})
}

// password in the Secret that the operator made.
func (e *env) password() string {
	e.Helper()
	password := e.secret("my-auth")["password"]
	if len(password) == 0 {
		e.Fatal("the Secret my-auth has no password")
	}
	return string(password)
}

// startTraffic works until finish.
func (e *env) startTraffic() *traffic {
	e.Helper()
	return e.startTrafficOn(e.groups())
}

// groups of shards, as meta has them now.
func (e *env) groups() []group {
	e.Helper()
	var groups []group
	e.kdbctl(&groups, "shard", "query")
	return groups
}

// startTrafficOn keeps keys busy in the slots of each of these groups, whose ids count from 1.
func (e *env) startTrafficOn(groups []group) *traffic {
	e.Helper()
	t := &traffic{e: e, groups: groups}
	t.Load = workload.New(workload.Options{Proxies: []string{e.address()}, Password: e.password(), Seed: time.Now().UnixNano(),
		Groups: len(t.groups), GroupOf: func(slot int) int { return ownerOf(t.groups, slot) }, Think: cluster.Scaled(workload.DefaultThink)})
	t.Start()
	e.traffic = t
	t.awaitWrites(t.Now())
	return t
}

// awaitWrites until every group has acknowledged one that came after that time.
func (t *traffic) awaitWrites(since time.Duration) {
	t.e.Helper()
	t.e.until(recovery, "every group acknowledges writes", func() string {
		for _, g := range t.groups {
			if !t.Acks.Since(workload.AnyProxy, g.GID, since) {
				return fmt.Sprintf("group %d does not: %v", g.GID, t.Counts())
			}
		}
		return ""
	})
}

// gap is the longest time without an acknowledged write in a group, of those that began in [from, to].
func (t *traffic) gap(from, to time.Duration) time.Duration {
	longest := time.Duration(0)
	for _, g := range t.groups {
		if gap := t.Acks.LongestGap(workload.AnyProxy, g.GID, from, to, t.End()); gap > longest {
			longest = gap
		}
	}
	return longest
}

// boundGap since a time, less what the whole machine stood still meanwhile.
func (t *traffic) boundGap(what string, since, limit time.Duration) {
	t.e.Helper()
	gap, now := t.gap(since, t.Now()), t.Now()
	if stalled := t.Stalls.Within(since, now); gap > limit && stalled > 0 {
		t.e.Logf("%s: a gap of %s, and the machine stood still for %s", what, gap, stalled)
		gap -= stalled
	}
	t.e.bound(what, gap, limit)
}

// finish ends the clients, reads all back and has it judged: nothing acknowledged may be lost.
func (t *traffic) finish() {
	t.e.Helper()
	t.halt()
	t.judge()
}

// halt ends the clients and puts what they saw into the report; only the first call does anything.
func (t *traffic) halt() {
	t.e.Helper()
	if t.stopped {
		return
	}
	t.stopped = true
	t.Stop()
	row := t.e.row
	row.Loaded, row.Gap = true, t.gap(0, t.End())
	for outcome, count := range t.Counts() {
		if outcome == "ok" {
			row.Operations += count
		} else {
			row.Errors += count
		}
	}
	t.e.Logf("operations: %v", t.Counts())
}

// judge may be repeated.
func (t *traffic) judge() {
	t.e.Helper()
	for _, wrong := range t.Wrong() {
		t.e.Errorf("a client got what nobody may get: %s", wrong)
	}
	if err := t.ReadAll(); err != nil {
		t.e.Error(err)
	}
	operations := t.History()
	verdict := history.Check(operations, t.e.dir)
	for _, violation := range verdict.Violations {
		t.e.Error(violation)
	}
	if len(verdict.Violations) > 0 {
		if err := history.Write(filepath.Join(t.e.dir, "history.jsonl.gz"), operations); err != nil {
			t.e.Error(err)
		}
	}
}

// noErrors fails the case when clients noticed anything. Where servers are slower than usual, clients may lose patience.
func (t *traffic) noErrors() {
	t.e.Helper()
	errors := t.FailuresWithin(0, t.End())
	if cluster.Scaled(1) > 1 {
		delete(errors, workload.LostPatience)
	}
	if len(errors) > 0 {
		t.e.Errorf("clients had errors: %v", errors)
	}
}
