package faults

import (
	"context"
	"time"

	"eraftkdb/e2e/chaos/cluster"
)

// Servers ignore a step of over a second until it has lasted for five. So only the first of these acts in every storm.
var clockSteps = []time.Duration{800 * time.Millisecond, 3 * time.Second, 20 * time.Second}

// wrongClock is a step of one member's wall clock; healed, the clock steps back.
type wrongClock struct {
	kind   string
	server *cluster.Server
	ahead  time.Duration
}

// ClockAhead steps the clock of one member forward. A group believes a clock for some seconds after it is right again, so this
// takes the same member of a group for as long as it belongs to it.
func ClockAhead(env *Env) Fault {
	group := env.group()
	if s := env.fastClocks[group]; s == nil || s.Group != group {
		env.fastClocks[group] = env.shuffled(env.Cluster.Of(cluster.KV, group))[0]
	}
	if !env.free(env.fastClocks[group]) {
		return nil
	}
	return wrongClock{"clock of a member ahead", env.fastClocks[group], clockSteps[env.Random.Intn(len(clockSteps))]}
}

// ClockBehindOf steps the clock of this member back. No other member of its group may lose its power meanwhile, apart from the
// leader: a new leader that has rebooted and hears only a slow clock may cut TTLs short.
func ClockBehindOf(env *Env, s *cluster.Server) Fault {
	return wrongClock{"clock of a member behind", s, -clockSteps[1+env.Random.Intn(len(clockSteps)-1)]}
}

func (w wrongClock) Kind() string                 { return w.kind }
func (w wrongClock) Victims() []*cluster.Server   { return []*cluster.Server{w.server} }
func (w wrongClock) Inject(context.Context) error { return w.server.SetClock(w.ahead) }
func (w wrongClock) Heal(context.Context) error   { return w.server.SetClock(0) }
