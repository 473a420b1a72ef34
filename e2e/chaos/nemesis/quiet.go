package nemesis

import (
	"context"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/faults"
)

// QuietStretch is the kind of the event that covers a whole stretch.
const QuietStretch = "quiet stretch"

const (
	quietEvery    = 3 // rounds
	shortestQuiet = 12 * time.Second
	longestQuiet  = 40 * time.Second
	lag           = 1500 * time.Millisecond
)

// Writer has the writes that the nemesis needs; see commands.Load.
type Writer interface {
	SetExpiries(ctx context.Context, length time.Duration) error
	WriteLargeValue(ctx context.Context, group int) error
}

// quietLength is the shortest one if the drawn one is over a fifth of the time left, so short runs keep time for other faults.
func (n *Nemesis) quietLength(left time.Duration) time.Duration {
	length := shortestQuiet + time.Duration(n.env.Random.Int63n(int64(longestQuiet-shortestQuiet)))
	if length > left/5 {
		return shortestQuiet
	}
	return length
}

// quietStretch lets fields and keys expire while clients only read. After a quarter of the time, it calls `harm`. Client writes
// would hide what a replica carries over from one expiry step to the next.
func (n *Nemesis) quietStretch(ctx context.Context, length time.Duration, harm func(context.Context) error) error {
	event := Event{Kind: QuietStretch, From: n.load.Now(), Quiet: true}
	cluster.Sleep(ctx, settle) // The gaps of earlier faults and moves end with a write in this time.
	n.say("%s of %s", QuietStretch, length.Round(time.Second))
	if err := n.writer.SetExpiries(ctx, length); err != nil {
		return err
	}
	end := time.Now().Add(length)
	n.load.SetQuiet(true)
	cluster.Sleep(ctx, length/4)
	err := harm(ctx)
	if err == nil {
		cluster.Sleep(ctx, time.Until(end))
	}
	n.load.SetQuiet(false)
	if err == nil {
		err = n.recover(ctx)
	}
	event.To = n.load.Now()
	n.Events = append(n.Events, event)
	return err
}

// restartAndLag restarts or kills one member of each group, and then lets another one lag.
func (n *Nemesis) restartAndLag(ctx context.Context) error {
	var restarts, pauses []faults.Fault
	for group := 1; group <= cluster.Groups; group++ {
		members, order := n.cluster.Of(cluster.KV, group), n.env.Random.Perm(cluster.Members)
		restart := []func(*cluster.Server) faults.Fault{faults.RestartOf, faults.KillOf}[n.env.Random.Intn(2)]
		restarts, pauses = append(restarts, restart(members[order[0]])), append(pauses, faults.PauseOf(members[order[1]]))
	}
	if err := n.together(ctx, 0, restarts...); err != nil {
		return err
	}
	return n.together(ctx, lag, pauses...)
}

// together holds faults for the same time, and waits until all servers are ready again.
func (n *Nemesis) together(ctx context.Context, hold time.Duration, all ...faults.Fault) error {
	var active []running
	for _, fault := range all {
		if started, ok := n.inject(ctx, fault, hold, false); ok {
			active = append(active, started)
		}
	}
	cluster.Sleep(ctx, hold)
	if err := n.healAll(ctx, active); err != nil {
		return err
	}
	return n.cluster.AwaitReady(ctx, readyLimit)
}
