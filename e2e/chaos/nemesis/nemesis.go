// Package nemesis decides which faults happen when, and records them.
package nemesis

import (
	"context"
	"fmt"
	"math/rand"
	"strings"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/faults"
	"eraftkdb/e2e/chaos/workload"
)

const (
	mostAtOnce   = 3
	longestPause = time.Second // between two faults of a storm
	shortestHold = 500 * time.Millisecond
	longestHold  = 8 * time.Second
	stormLength  = 20 * time.Second
	aloneHold    = 4 * time.Second // longer than an election takes
	settle       = time.Second     // before and after a fault that is measured
	pollStep     = 10 * time.Millisecond
)

// Once all faults are healed.
var (
	progressLimit = cluster.Scaled(30 * time.Second)
	readyLimit    = cluster.Scaled(60 * time.Second)
)

// Event is one fault that happened.
type Event struct {
	Kind    string
	Victims string
	Groups  []int         // whose writes it may have held up
	Proxies bool          // may be victims as well; else writes are to go on by way of each
	From    time.Duration // in the run
	To      time.Duration // healed
	Alone   bool          // nothing else went wrong meanwhile
	Planned bool          // and clients may not notice it
	Quiet   bool          // clients sent no writes, so there is no gap to measure
	Gray    bool          // the fault lasted for GrayHold, and is judged by the rate of writes meanwhile
	Wrong   string        // the error of a gray fault's own check; else empty
	Voted   time.Duration // since its begin a new member votes; 0: none came
	Refused string        // why it did not happen; else empty
}

// Nemesis is not thread-safe.
type Nemesis struct {
	cluster   *cluster.Cluster
	load      *workload.Load
	writer    Writer
	env       *faults.Env
	say       func(format string, args ...interface{})
	rounds    int
	turn      int // in the rotation of measured faults
	grays     int // gray faults so far
	grayOrder []int

	Events     []Event
	Recoveries []time.Duration // from the last heal to a write in every group
}

// New makes one whose choices follow from the seed and from what the cluster does.
func New(c *cluster.Cluster, load *workload.Load, writer Writer, seed int64, say func(string, ...interface{})) *Nemesis {
	wires, _ := c.Network.Wires()
	return &Nemesis{cluster: c, load: load, writer: writer, env: faults.NewEnv(c, wires, rand.New(rand.NewSource(seed))), say: say}
}

// Round is a storm of overlapping faults, sometimes a quiet stretch and slow clocks, and then some faults alone. It fails if the
// cluster does not recover after each of these.
func (n *Nemesis) Round(ctx context.Context, deadline time.Time) error {
	end := time.Now().Add(stormLength)
	if end.After(deadline) {
		end = deadline
	}
	if err := n.storm(ctx, end); err != nil {
		return err
	}
	// Every run has the quiet stretch of its first round.
	if left := time.Until(deadline); n.rounds%quietEvery == 0 && (n.rounds == 0 || left > shortestQuiet) {
		if err := n.quietStretch(ctx, n.quietLength(left), n.restartAndLag); err != nil {
			return err
		}
	}
	if n.rounds%slowClocksEvery == 0 && (n.rounds == 0 || time.Now().Before(deadline)) {
		if err := n.slowClocks(ctx); err != nil {
			return err
		}
	}
	n.rounds++
	for i, maker := range n.measured() {
		// However short the run is, it has what every round has.
		if ctx.Err() != nil || i >= len(everyRound) && time.Now().After(deadline) {
			return ctx.Err()
		}
		if i < len(everyRound) {
			maker = awaitingLeader(ctx, maker)
		}
		if err := n.alone(ctx, maker); err != nil {
			return err
		}
	}
	return nil
}

// awaitingLeader calls the maker until it finds a leader. A maker returns nil during an election, or if the leader answers a probe late.
func awaitingLeader(ctx context.Context, maker faults.Maker) faults.Maker {
	return func(env *faults.Env) faults.Fault {
		patience := cluster.NewPatience(progressLimit)
		for {
			if fault := maker(env); fault != nil || ctx.Err() != nil || patience.Over() {
				return fault
			}
			cluster.Sleep(ctx, settle)
		}
	}
}

// measured are the faults that have a round's calm for themselves: some in every round, and the next few of a rotation.
func (n *Nemesis) measured() []faults.Maker {
	makers := append([]faults.Maker{}, everyRound...)
	for i := 0; i < rotatedPerRound; i++ {
		makers = append(makers, rotation[n.turn%len(rotation)])
		n.turn++
	}
	return makers
}

type running struct {
	fault faults.Fault
	event Event
	until time.Time
}

func (n *Nemesis) storm(ctx context.Context, end time.Time) error {
	var active []running
	for ctx.Err() == nil && time.Now().Before(end) {
		var err error
		if active, err = n.healDue(ctx, active, time.Now()); err != nil {
			return err
		}
		if len(active) < mostAtOnce {
			if started, ok := n.inject(ctx, pick(n.env.Random)(n.env), n.hold(), false); ok {
				active = append(active, started)
			}
		}
		cluster.Sleep(ctx, time.Duration(n.env.Random.Int63n(int64(longestPause))))
	}
	// What lasts may need the others healed.
	if active, err := n.healDue(ctx, active, time.Now().Add(longestHold)); err != nil {
		return err
	} else if err := n.healAll(ctx, active); err != nil {
		return err
	}
	return n.recover(ctx)
}

func (n *Nemesis) hold() time.Duration {
	return shortestHold + time.Duration(n.env.Random.Int63n(int64(longestHold-shortestHold)))
}

// alone measures one fault by itself.
func (n *Nemesis) alone(ctx context.Context, maker faults.Maker) error {
	cluster.Sleep(ctx, settle)
	fault := maker(n.env)
	if fault == nil {
		return nil
	}
	hold := aloneHold
	if _, planned := fault.(faults.Planned); planned {
		hold = 0
	}
	started, ok := n.inject(ctx, fault, hold, true)
	if !ok {
		return n.recover(ctx)
	}
	cluster.Sleep(ctx, hold)
	if err := n.heal(ctx, started); err != nil {
		return err
	}
	return n.recover(ctx)
}

// inject is false when the fault did not happen; that is recorded, too.
func (n *Nemesis) inject(ctx context.Context, fault faults.Fault, hold time.Duration, alone bool) (running, bool) {
	if fault == nil {
		return running{}, false
	}
	_, planned := fault.(faults.Planned)
	event := Event{Kind: fault.Kind(), Victims: names(fault.Victims()), Groups: groups(fault.Victims()), From: n.load.Now(),
		Proxies: hitsProxies(fault.Victims()), Alone: alone, Planned: alone && planned, Quiet: n.load.Quiet()}
	if event.Quiet {
		event.Kind += " in a " + QuietStretch
	}
	n.say("%s: %s", event.Kind, event.Victims)
	n.env.Claim(fault)
	if _, fills := fault.(faults.Filling); fills {
		n.load.DisksFill()
	}
	if err := fault.Inject(ctx); err != nil {
		n.env.Release(fault)
		event.Refused, event.To = err.Error(), n.load.Now()
		n.say("%s did not happen: %v", event.Kind, err)
		n.Events = append(n.Events, event)
		return running{}, false
	}
	return running{fault, event, time.Now().Add(hold)}, true
}

func (n *Nemesis) healDue(ctx context.Context, active []running, now time.Time) ([]running, error) {
	var rest []running
	for _, r := range active {
		if lasting, ok := r.fault.(faults.Lasting); r.until.After(now) || (ok && !lasting.Done()) {
			rest = append(rest, r)
		} else if err := n.heal(ctx, r); err != nil {
			return nil, err
		}
	}
	return rest, nil
}

func (n *Nemesis) healAll(ctx context.Context, active []running) error {
	for _, r := range active {
		if err := n.heal(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func (n *Nemesis) heal(ctx context.Context, r running) error {
	if err := r.fault.Heal(ctx); err != nil {
		return fmt.Errorf("healing %s of %s: %w", r.event.Kind, r.event.Victims, err)
	}
	n.env.Release(r.fault)
	r.event.To = n.load.Now()
	if change, ok := r.fault.(faults.Lasting); ok {
		r.event.Voted = change.Voted()
	}
	n.Events = append(n.Events, r.event)
	return nil
}

// recover waits until writes of every group and of the moving slots are acknowledged, by way of every proxy, and every server is ready again.
func (n *Nemesis) recover(ctx context.Context) error {
	healed, patience, acks := n.load.Now(), cluster.NewPatience(progressLimit), n.load.Acks
	err := awaitGroups(ctx, patience, "", func(group int) bool { return acks.Since(workload.AnyProxy, group, healed) })
	if err != nil {
		if quarantine := n.cluster.CheckQuarantine(); quarantine != nil {
			return fmt.Errorf("%w; %v", err, quarantine)
		}
		return err
	}
	n.Recoveries = append(n.Recoveries, n.load.Now()-healed)
	for _, proxy := range n.cluster.Of(cluster.Proxy, 0) {
		err := awaitGroups(ctx, patience, " by way of "+proxy.Name, func(group int) bool { return acks.Since(proxy.Address, group, healed) })
		if err != nil {
			return err
		}
	}
	if err := n.cluster.AwaitReady(ctx, readyLimit); err != nil {
		return fmt.Errorf("all faults are healed: %w", err)
	}
	cluster.Sleep(ctx, settle)
	n.load.DisksHaveRoom()
	return nil
}

func awaitGroups(ctx context.Context, patience *cluster.Patience, way string, acknowledged func(group int) bool) error {
	for group := 1; group <= cluster.Moving; group++ {
		for !acknowledged(group) {
			if patience.Over() {
				return fmt.Errorf("no write of %s was acknowledged%s within %s of the end of all faults", groupName(group), way, progressLimit)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			time.Sleep(pollStep)
		}
	}
	return nil
}

func groupName(group int) string {
	if group == cluster.Moving {
		return "the moving slots"
	}
	return fmt.Sprintf("group %d", group)
}

func names(servers []*cluster.Server) string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Name)
	}
	return strings.Join(all, " ")
}

// groups of a fault's victims; all of them when no kv is named.
func groups(victims []*cluster.Server) []int {
	seen := map[int]bool{}
	for _, s := range victims {
		if s.Kind == cluster.KV {
			seen[s.Group] = true
		}
	}
	var found []int
	for group := 1; group <= cluster.Groups; group++ {
		if seen[group] || len(seen) == 0 {
			found = append(found, group)
		}
	}
	return found
}

// hitsProxies is true also when nobody is named: then it may be anyone.
func hitsProxies(victims []*cluster.Server) bool {
	for _, s := range victims {
		if s.Kind == cluster.Proxy {
			return true
		}
	}
	return len(victims) == 0
}
