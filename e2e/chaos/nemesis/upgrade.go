package nemesis

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/faults"
	"eraftkdb/e2e/chaos/workload"
)

// MixedOpMemory is the op-memory of all members until the upgrade is finished. The expiries of a quiet stretch exceed it, and those
// of a few seconds do not.
const MixedOpMemory = "8MiB"

// A leader that does not know this apply level needs a client write every second while fields expire.
const safeExpiryLevel = 8

// From this apply level on, the groups wait until the upgrade is finalized.
const finalizedLevel = 14

// Meta's leader needs 12 s to hear all proxies, and starts over after a failover.
var finalizeLimit = cluster.Scaled(90 * time.Second)

const loadBetweenSteps = 3 * time.Second

// Upgraded is what an upgrade has shown.
type Upgraded struct {
	From         int   `json:"from_level"`
	To           int   `json:"to_level"`
	Reached      bool  `json:"reached"`       // every member reports the level To
	SingleWrites int64 `json:"single_writes"` // keys written in quiet stretches because a leader was too old
}

// upgrade is one rolling upgrade.
type upgrade struct {
	*Nemesis
	mixed  cluster.Release // the new programs with MixedOpMemory
	levels map[string]int  // the newest that each directory's programs know
	result *Upgraded
}

// Upgrade takes a cluster that runs the programs in `old` to those in `fresh`, one server after another. Half of the members are
// upgraded under load, and half in quiet stretches. Old and new members both get to lead a mixed group.
func (n *Nemesis) Upgrade(ctx context.Context, old, fresh string, result *Upgraded) (err error) {
	u := upgrade{Nemesis: n, mixed: cluster.Release{Binaries: fresh, OpMemory: MixedOpMemory}, result: result}
	if result.From, err = (cluster.Release{Binaries: old}).NewestLevel(); err != nil {
		return err
	}
	if result.To, err = u.mixed.NewestLevel(); err != nil {
		return err
	}
	u.levels = map[string]int{old: result.From, fresh: result.To}
	if err := u.rollMembers(ctx); err != nil {
		return err
	}
	for _, s := range append(n.cluster.Of(cluster.Meta, 0), n.cluster.Of(cluster.Proxy, 0)...) {
		if err := u.underLoad(ctx, s); err != nil {
			return err
		}
	}
	if err := u.finalize(ctx); err != nil {
		return err
	}
	if err := n.cluster.AwaitLevel(ctx, result.To); err != nil {
		return err
	}
	result.Reached = true
	if err := n.cluster.AwaitCompared(ctx); err != nil {
		return err
	}
	n.say("all members are at apply level %d, and their hashes are equal", result.To)
	if result.To >= workload.TransferLevel {
		n.load.StartTransfers()
		cluster.Sleep(ctx, loadBetweenSteps)
	}
	if result.To >= safeExpiryLevel {
		// From here on the members may differ in op-memory, too.
		for _, s := range n.cluster.Of(cluster.KV, 0) {
			s.Install(cluster.Release{Binaries: fresh})
		}
	}
	return u.guardedStretch(ctx, n.restartAndLag)
}

func (u upgrade) finalize(ctx context.Context) error {
	if u.result.To < finalizedLevel {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, finalizeLimit)
	defer cancel()
	return u.cluster.Insist(ctx, "upgrade", "finalize", "--yes")
}

func (u upgrade) rollMembers(ctx context.Context) error {
	for i := 0; i < cluster.Members; i++ {
		// The last member leads while the first is upgraded. After that, the first one leads.
		leader := 0
		if i == 0 {
			leader = cluster.Members - 1
		}
		var inQuiet, pauses []faults.Fault
		for group := 1; group <= cluster.Groups; group++ {
			members := u.cluster.Of(cluster.KV, group)
			if (group+i)%2 == 0 {
				inQuiet = append(inQuiet, faults.UpgradeOf(members[i], u.mixed))
			} else if err := u.underLoad(ctx, members[i]); err != nil {
				return err
			}
			if err := u.lead(ctx, members[leader]); err != nil {
				return err
			}
			pauses = append(pauses, faults.PauseOf(members[1+i%2]))
		}
		cluster.Sleep(ctx, loadBetweenSteps)
		err := u.guardedStretch(ctx, func(ctx context.Context) error {
			if err := u.together(ctx, 0, inQuiet...); err != nil {
				return err
			}
			return u.together(ctx, lag, pauses...)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (u upgrade) underLoad(ctx context.Context, s *cluster.Server) error {
	if s.Kind == cluster.Proxy {
		// A proxy closes its connections when it stops, which is not an error of the upgrade.
		return u.together(ctx, 0, faults.UpgradeOf(s, u.mixed))
	}
	return u.alone(ctx, func(*faults.Env) faults.Fault { return faults.UpgradeOf(s, u.mixed) })
}

func (u upgrade) lead(ctx context.Context, s *cluster.Server) error {
	ctx, cancel := context.WithTimeout(ctx, progressLimit)
	defer cancel()
	for !s.Leads() {
		if err := u.cluster.TransferLeader(ctx, s); ctx.Err() != nil {
			return fmt.Errorf("%s did not become the leader: %v", s.Name, err)
		}
		cluster.Sleep(ctx, pollStep)
	}
	return nil
}

// guardedStretch is a quiet stretch that follows the manual: a group gets one write a second, unless its leader needs none.
func (u upgrade) guardedStretch(ctx context.Context, harm func(context.Context) error) error {
	writing, stop := context.WithCancel(ctx)
	defer stop()
	ends := make(chan error, cluster.Groups)
	for group := 1; group <= cluster.Groups; group++ {
		group := group
		go func() { ends <- u.writeEverySecond(writing, group) }()
	}
	err := u.quietStretch(ctx, shortestQuiet, harm)
	stop()
	for group := 1; group <= cluster.Groups; group++ {
		if ended := <-ends; err == nil {
			err = ended
		}
	}
	return err
}

func (u upgrade) writeEverySecond(ctx context.Context, group int) error {
	ticks := time.NewTicker(time.Second)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
		if !u.load.Quiet() {
			continue
		}
		if leader := u.cluster.Leader(group); leader != nil && u.levels[leader.Release().Binaries] >= safeExpiryLevel {
			continue
		}
		if err := u.writer.WriteOneKey(ctx, group); err == nil {
			atomic.AddInt64(&u.result.SingleWrites, 1)
		} else if ctx.Err() == nil {
			return fmt.Errorf("writing one key in group %d: %w", group, err)
		}
	}
}
