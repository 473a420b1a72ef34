package nemesis

import (
	"context"
	"fmt"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/faults"
)

// Meta's leader needs 12 s to hear all proxies, and starts over after a failover.
var finalizeLimit = cluster.Scaled(90 * time.Second)

const loadBetweenSteps = 3 * time.Second

// Upgraded is what an upgrade has shown.
type Upgraded struct {
	From    int  `json:"from_level"`
	To      int  `json:"to_level"`
	Reached bool `json:"reached"` // every member reports the level To
}

// upgrade is one rolling upgrade.
type upgrade struct {
	*Nemesis
	fresh cluster.Release
}

// Upgrade takes a cluster that runs the programs in `old` to those in `fresh`, one server after another. Half of the members are
// upgraded under load, and half in quiet stretches. Old and new members both get to lead a mixed group.
func (n *Nemesis) Upgrade(ctx context.Context, old, fresh string, result *Upgraded) (err error) {
	u := upgrade{Nemesis: n, fresh: cluster.Release{Binaries: fresh}}
	if result.From, err = (cluster.Release{Binaries: old}).NewestLevel(); err != nil {
		return err
	}
	if result.To, err = u.fresh.NewestLevel(); err != nil {
		return err
	}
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
	return n.quietStretch(ctx, shortestQuiet, n.restartAndLag)
}

func (u upgrade) finalize(ctx context.Context) error {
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
				inQuiet = append(inQuiet, faults.UpgradeOf(members[i], u.fresh))
			} else if err := u.underLoad(ctx, members[i]); err != nil {
				return err
			}
			if err := u.lead(ctx, members[leader]); err != nil {
				return err
			}
			pauses = append(pauses, faults.PauseOf(members[1+i%2]))
		}
		cluster.Sleep(ctx, loadBetweenSteps)
		err := u.quietStretch(ctx, shortestQuiet, func(ctx context.Context) error {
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
		return u.together(ctx, 0, faults.UpgradeOf(s, u.fresh))
	}
	return u.alone(ctx, func(*faults.Env) faults.Fault { return faults.UpgradeOf(s, u.fresh) })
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
