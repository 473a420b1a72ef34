package faults

import (
	"context"
	"time"

	"eraftkdb/e2e/chaos/cluster"
)

const stallStep = 250 * time.Millisecond

// stutter stalls a server or its disk, with a short relief after every stallStep.
type stutter struct {
	kind           string
	server         *cluster.Server
	stall, relieve func() error
	relieved       time.Duration // the length of a relief; 0: there is none
	cancel         context.CancelFunc
	ended          chan error
}

// LeaderStarved lets a leader run for about a tenth of the time. Its pauses are too short for an election.
func LeaderStarved(env *Env) Fault {
	leader := env.leader()
	if leader == nil {
		return nil
	}
	return &stutter{kind: "leader starved of CPU", server: leader, relieved: stallStep / 10,
		stall:   func() error { leader.Pause(); return nil },
		relieve: func() error { leader.Resume(); return nil }}
}

func (s *stutter) Kind() string               { return s.kind }
func (s *stutter) Victims() []*cluster.Server { return []*cluster.Server{s.server} }

func (s *stutter) Inject(ctx context.Context) error {
	if err := s.stall(); err != nil {
		return err
	}
	ctx, s.cancel = context.WithCancel(ctx)
	s.ended = make(chan error, 1)
	go func() { s.ended <- s.alternate(ctx) }()
	return nil
}

func (s *stutter) Heal(context.Context) error {
	s.cancel()
	return <-s.ended
}

func (s *stutter) alternate(ctx context.Context) error {
	for ctx.Err() == nil {
		cluster.Sleep(ctx, stallStep)
		if s.relieved == 0 {
			continue
		}
		if err := s.relieve(); err != nil {
			return err
		}
		cluster.Sleep(ctx, s.relieved)
		if err := s.stall(); err != nil {
			return err
		}
	}
	return s.relieve()
}
