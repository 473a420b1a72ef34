package faults

import (
	"os"
	"path/filepath"
	"time"
)

// DiskStalls of a leader: no sync ends, and it has to give leadership up.
func DiskStalls(env *Env) Fault { return slowDisk(env, "disk of a leader stalls", "stall-syncs", 0) }

// DiskSlow makes a leader's syncs take up to a quarter of a second.
func DiskSlow(env *Env) Fault {
	return slowDisk(env, "disk of a leader slow", "stall-syncs", 10*time.Millisecond)
}

// TablesHang stops a leader's reads and writes of tables, while its log still syncs.
func TablesHang(env *Env) Fault { return slowDisk(env, "tables of a leader hang", "stall-tables", 0) }

// slowDisk creates a file that the disk of e2e/harness/power_off_disk.cc looks for.
func slowDisk(env *Env, kind, file string, relieved time.Duration) Fault {
	leader := env.leader()
	if !env.Cluster.SlowDisks || leader == nil {
		return nil
	}
	marker := filepath.Join(leader.Data(), file)
	return &stutter{kind: kind, server: leader, relieved: relieved,
		stall:   func() error { return os.WriteFile(marker, nil, 0o644) },
		relieve: func() error { return os.RemoveAll(marker) }}
}
