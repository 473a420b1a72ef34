package faults

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"eraftkdb/e2e/chaos/cluster"
)

// slowDisk holds back the syncs of a leader's log, as the disk of e2e/harness/power_off_disk.cc does while it finds the file
// `stall-syncs`.
type slowDisk struct {
	kind     string
	server   *cluster.Server
	relieved time.Duration // every stallStep for so long; 0: never
	cancel   context.CancelFunc
	ended    chan error
}

const stallStep = 250 * time.Millisecond

// DiskStalls of a leader: no sync ends, and it has to give leadership up.
func DiskStalls(env *Env) Fault { return newSlowDisk(env, "disk of a leader stalls", 0) }

// DiskSlow of a leader: syncs take up to a quarter of a second, which is no reason to.
func DiskSlow(env *Env) Fault {
	return newSlowDisk(env, "disk of a leader slow", 10*time.Millisecond)
}

func newSlowDisk(env *Env, kind string, relieved time.Duration) Fault {
	leader := env.leader()
	if !env.Cluster.SlowDisks || leader == nil {
		return nil
	}
	return &slowDisk{kind: kind, server: leader, relieved: relieved}
}

func (s *slowDisk) Kind() string               { return s.kind }
func (s *slowDisk) Victims() []*cluster.Server { return []*cluster.Server{s.server} }

func (s *slowDisk) Inject(ctx context.Context) error {
	if err := s.stall(); err != nil {
		return err
	}
	ctx, s.cancel = context.WithCancel(ctx)
	s.ended = make(chan error, 1)
	go func() { s.ended <- s.alternate(ctx) }()
	return nil
}

func (s *slowDisk) Heal(context.Context) error {
	s.cancel()
	return <-s.ended
}

func (s *slowDisk) alternate(ctx context.Context) error {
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

func (s *slowDisk) marker() string { return filepath.Join(s.server.Data(), "stall-syncs") }
func (s *slowDisk) stall() error   { return os.WriteFile(s.marker(), nil, 0o644) }

func (s *slowDisk) relieve() error {
	if err := os.Remove(s.marker()); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
