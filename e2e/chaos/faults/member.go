package faults

import (
	"context"

	"eraftkdb/e2e/chaos/cluster"
)

// RestartOf is a clean restart of this server.
func RestartOf(s *cluster.Server) Fault { return &restart{server: s} }

// KillOf is kill -9 of this member.
func KillOf(s *cluster.Server) Fault { return newKill("kill -9 of a member", s) }

// PauseOf is SIGSTOP of this member. It then applies many entries at once.
func PauseOf(s *cluster.Server) Fault { return newPause("SIGSTOP of a member", s) }

// upgrade is a clean restart with the programs of another release.
type upgrade struct {
	restart
	to cluster.Release
}

// UpgradeOf this server.
func UpgradeOf(s *cluster.Server, to cluster.Release) Fault { return &upgrade{restart{server: s}, to} }

func (u *upgrade) Kind() string { return "upgrade of a kdb-" + string(u.server.Kind) }
func (*upgrade) Planned()       {}

func (u *upgrade) Heal(ctx context.Context) error {
	u.server.Install(u.to)
	return u.restart.Heal(ctx)
}
