package nemesis

import (
	"context"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/faults"
)

const (
	slowClocksEvery = 3               // rounds
	clockSettles    = 6 * time.Second // a server believes a step of its clock after 5 s
)

// slowClocks gives one follower of each group a slow clock, and then kills the leaders for a while. The new leaders hear only one
// right clock until the old ones return.
func (n *Nemesis) slowClocks(ctx context.Context) error {
	var clocks []running
	for group := 1; group <= cluster.Groups; group++ {
		members, leader := n.cluster.Of(cluster.KV, group), n.cluster.Leader(group)
		at := n.env.Random.Intn(len(members))
		if members[at] == leader {
			at = (at + 1) % len(members)
		}
		if started, ok := n.inject(ctx, faults.ClockBehindOf(n.env, members[at]), 0, false); ok {
			clocks = append(clocks, started)
		}
	}
	cluster.Sleep(ctx, clockSettles)
	var kills []faults.Fault
	for _, clock := range clocks {
		slow := clock.fault.Victims()[0]
		if leader := n.cluster.Leader(slow.Group); leader != nil && leader != slow {
			kills = append(kills, faults.KillOf(leader))
		}
	}
	if err := n.together(ctx, aloneHold, kills...); err != nil {
		return err
	}
	if err := n.healAll(ctx, clocks); err != nil {
		return err
	}
	cluster.Sleep(ctx, clockSettles)
	return n.recover(ctx)
}
