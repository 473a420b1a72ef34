package nemesis

import (
	"context"
	"errors"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/faults"
)

// Times of a gray fault.
const (
	GrayCalm  = 5 * time.Second // before the fault; this time gives the usual rate
	GrayHold  = 30 * time.Second
	GrayEvery = 100 * time.Second // the default period
)

const (
	probeStep  = 500 * time.Millisecond
	largeLimit = 8 * time.Second // large values end well before the rate is judged
)

type grayFault struct {
	maker       faults.Maker
	largeValues int // the clients' small writes might never meet the fault
}

var grayFaults = []grayFault{
	{faults.DiskSlow, 0},
	{faults.TablesHang, 256},
	{faults.LeaderStarved, 0},
	{faults.LargePacketsLost, 1},
	{faults.ProxyCut, 0},
	{faults.DiskCopied, 0},
}

// GrayDue returns how many gray faults a run of this length owes by now: one for each period that has begun.
func GrayDue(elapsed, length, period time.Duration) int {
	if period <= 0 {
		return 0
	}
	if elapsed > length {
		elapsed = length
	}
	return int((elapsed + period - 1) / period)
}

// Gray injects gray faults, one at a time, until the run has had `due` of them. No kind repeats before all kinds have run.
func (n *Nemesis) Gray(ctx context.Context, due int) error {
	for ; n.grays < due && ctx.Err() == nil; n.grays++ {
		turn := n.grays % len(grayFaults)
		if turn == 0 {
			n.grayOrder = n.env.Random.Perm(len(grayFaults))
		}
		if err := n.gray(ctx, grayFaults[n.grayOrder[turn]]); err != nil {
			return err
		}
	}
	return nil
}

func (n *Nemesis) gray(ctx context.Context, gray grayFault) error {
	cluster.Sleep(ctx, GrayCalm)
	started, ok := n.inject(ctx, awaitingLeader(ctx, gray.maker)(n.env), GrayHold, true)
	if !ok && ctx.Err() != nil {
		return ctx.Err()
	} else if !ok {
		return errors.New("a gray fault could not be injected")
	}
	started.event.Gray = true
	started.event.Kind += " (gray)"
	go n.writeLargeValues(ctx, started.event.Groups[0], gray.largeValues)
	n.probeProxies(ctx, started.until)
	if checked, ok := started.fault.(faults.Checked); ok {
		if err := checked.Check(); err != nil {
			started.event.Wrong = err.Error()
		}
	}
	if err := n.heal(ctx, started); err != nil {
		return err
	}
	return n.recover(ctx)
}

// writeLargeValues ends at the first error, which shows that the fault has had its effect.
func (n *Nemesis) writeLargeValues(ctx context.Context, group, count int) {
	ctx, cancel := context.WithTimeout(ctx, largeLimit)
	defer cancel()
	for ; count > 0 && n.writer.WriteLargeValue(ctx, group) == nil; count-- {
		cluster.Sleep(ctx, pollStep)
	}
}

// probeProxies acts as a Kubernetes Service until `end`.
func (n *Nemesis) probeProxies(ctx context.Context, end time.Time) {
	proxies := n.cluster.Of(cluster.Proxy, 0)
	for ; ctx.Err() == nil && time.Now().Before(end); cluster.Sleep(ctx, probeStep) {
		for _, proxy := range proxies {
			n.load.SetReady(proxy.Address, proxy.Ready())
		}
	}
	for _, proxy := range proxies {
		n.load.SetReady(proxy.Address, true)
	}
}
