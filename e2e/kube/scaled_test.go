package kube

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/kube/kind"
)

const (
	allSlots    = 1024
	keysPerCall = 500
	moveGap     = 3 * time.Second
)

// scaled is a release of the chart under load, whose number of groups changes.
type scaled struct {
	e         *env
	traffic   *traffic
	client    *redis.Client
	keys      int               // written once, before any move
	pods      map[string]string // as at the start
	disturbed bool              // pods are killed, so Ready may be False for a while
}

// The release has default values only, as in the manual, so clients outside need a Service of their own.
const outsideService = `
apiVersion: v1
kind: Service
metadata: {name: outside}
spec:
  type: NodePort
  selector: {app.kubernetes.io/instance: my, app.kubernetes.io/component: proxy}
  ports: [{name: redis, port: 6379}]
`

func (e *env) startScaling(keys int) *scaled {
	e.Helper()
	e.feed(outsideService, "kubectl", "--namespace="+e.namespace, "apply", "-f", "-")
	e.service = "outside"
	e.installChart()
	e.awaitWhole(allPods)
	s := &scaled{e: e, keys: keys, pods: e.podUIDs(ofMy)}
	// Each quarter of the slots has busy keys at all times, so every move meets some.
	var quarters []group
	for i := 0; i < 4; i++ {
		quarters = append(quarters, group{GID: i + 1, Slots: []slotRange{{i * allSlots / 4, (i+1)*allSlots/4 - 1}}})
	}
	s.traffic = e.startTrafficOn(quarters)
	s.client = redis.NewClient(&redis.Options{Addr: e.address(), Password: e.password(), MaxRetries: -1, ReadTimeout: time.Minute})
	e.Cleanup(func() { s.client.Close() })
	s.forAllKeys(func(p redis.Pipeliner, key, value string) { p.Set(e.ctx, key, value, 0) })
	return s
}

func coldKey(i int) (key, value string) {
	key = fmt.Sprintf("cold:%d", i)
	return key, strings.Repeat(key, 40)
}

// forAllKeys returns the commands in the order of the keys.
func (s *scaled) forAllKeys(add func(p redis.Pipeliner, key, value string)) []redis.Cmder {
	s.e.Helper()
	var all []redis.Cmder
	for first := 0; first < s.keys; first += keysPerCall {
		p := s.client.Pipeline()
		for i := first; i < first+keysPerCall && i < s.keys; i++ {
			key, value := coldKey(i)
			add(p, key, value)
		}
		commands, err := p.Exec(s.e.ctx)
		if err != nil {
			s.e.Fatalf("the keys from %d on: %v", first, err)
		}
		all = append(all, commands...)
	}
	return all
}

func (e *env) upgradeChart(options ...string) {
	e.Helper()
	e.run(append([]string{e.helm, "upgrade", "my", filepath.Join(e.root, "charts", "eraftkdb"), "--namespace=" + e.namespace}, options...)...)
}

func (s *scaled) setCount(count int) {
	s.e.Helper()
	s.e.upgradeChart("--set", fmt.Sprintf("shards.count=%d", count))
}

func (s *scaled) scale(count int) {
	s.e.Helper()
	s.setCount(count)
	s.awaitGroups(count)
}

// awaitMoves returns true while slots are on their way. On a busy machine, scaling may end between two looks.
func (s *scaled) awaitMoves() (moving bool) {
	s.e.Helper()
	s.e.until(recovery, "slots move, or have moved", func() string {
		out := s.e.kubectl("exec", "my-meta-0", "--", "kdbctl", "--output=json", "moves")
		if moving = strings.Contains(out, `"from"`); moving {
			return ""
		}
		return s.e.kdb("my").Unfinished()
	})
	if !moving && cluster.Scaled(1) == 1 {
		s.e.Error("the moves ended before they could be disturbed")
	}
	return moving
}

// awaitGroups waits for the end of scaling. Then this many groups must have even shares, and no other may have an object.
func (s *scaled) awaitGroups(count int) {
	e := s.e
	e.Helper()
	shown := ""
	e.until(2*recovery, fmt.Sprintf("the cluster has %d groups", count), func() string {
		kdb := e.kdb("my")
		ready := kind.ConditionOf(kdb.Status.Conditions, "Ready")
		// On a busy machine, any server may miss a probe or the operator's call.
		excused := s.disturbed || cluster.Scaled(1) > 1 && strings.HasSuffix(ready.Reason, "Unavailable")
		if ready.Status != "True" && !excused {
			e.Errorf("while scaling, %s", ready)
			s.disturbed = true // once is enough
		}
		if now := fmt.Sprint(kdb.Status.Scaling); now != shown {
			shown = now
			e.Log(e.kubectl("get", "kdb"))
		}
		return kdb.Unfinished()
	})
	groups := e.groups()
	for _, g := range groups {
		even := g.size() >= allSlots/count && g.size() <= allSlots/count+1
		if len(groups) != count || g.size() == 0 || !even && !e.plansByWeight() {
			e.Fatalf("%d groups should have even shares: %+v", count, groups)
		}
	}
	if left := e.objectsOfOtherGroups(s.ids()); left != "" {
		e.Errorf("groups that left still have objects: %s", left)
	}
}

// plansByWeight is true if a slot stands out, as one with a busy key can on a slow machine.
func (e *env) plansByWeight() bool {
	e.Helper()
	var plan struct {
		ByWeight bool `json:"by_weight"`
	}
	e.kdbctl(&plan, "rebalance", "--dry-run")
	return plan.ByWeight
}

func (s *scaled) ids() []int {
	s.e.Helper()
	var ids []int
	for _, g := range s.e.groups() {
		ids = append(ids, g.GID)
	}
	return ids
}

// objectsOfOtherGroups names the objects of shard groups with other ids.
func (e *env) objectsOfOtherGroups(ids []int) string {
	e.Helper()
	list := strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
	return e.kubectl("get", "statefulsets,pods,persistentvolumeclaims,services,poddisruptionbudgets", "--output=name",
		fmt.Sprintf("--selector=%s,kdb.eraft.io/group,kdb.eraft.io/group notin (%s)", component("shard"), list))
}

// awaitLeadersApart needs as many nodes as groups.
func (s *scaled) awaitLeadersApart() {
	s.e.Helper()
	ids := s.ids()
	s.e.until(recovery, "every leader has a node of its own", func() string {
		nodes := map[string][]int{}
		for _, gid := range ids {
			node := s.e.leader(gid).Spec.NodeName
			nodes[node] = append(nodes[node], gid)
		}
		if len(nodes) == len(ids) {
			return ""
		}
		s.e.sleep(aftermath)
		return fmt.Sprint(nodes)
	})
}

// finish checks the data, the clients' history, and that scaling has restarted no pod.
func (s *scaled) finish() {
	e := s.e
	e.Helper()
	if !s.disturbed {
		s.traffic.boundGap("while slots move", 0, moveGap)
		now := e.podUIDs(ofMy)
		for name, uid := range s.pods {
			if now[name] != uid {
				e.Errorf("%s was restarted", name)
			}
		}
	}
	s.traffic.finish()
	s.traffic.noErrors()
	for i, command := range s.forAllKeys(func(p redis.Pipeliner, key, _ string) { p.Get(e.ctx, key) }) {
		if key, value := coldKey(i); command.(*redis.StringCmd).Val() != value {
			e.Fatalf("%s has another value: %s", key, command)
		}
	}
	e.Log(e.kubectl("get", "events", "--field-selector=involvedObject.kind=KDBCluster"))
}
