package cluster

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// How often the members of a group compare what they have (pkg/hashcheck).
const compareEvery = "5s"

var compareLimit = Scaled(60 * time.Second)

// AwaitCompared returns nil when a hash check has found every kv and meta server right, as of an entry that is not older than what
// was committed at the beginning. The cluster must be well.
func (c *Cluster) AwaitCompared(ctx context.Context) error {
	committed := map[*Server]float64{}
	return c.await(ctx, "not found right by a hash check", compareLimit, func() []string {
		var waiting []string
		for _, s := range c.storage() {
			metrics := s.metrics()
			if _, known := committed[s]; !known && metrics != "" {
				committed[s] = valueOf(metrics, "kdb_raft_commit_index")
			}
			if metrics == "" || valueOf(metrics, "kdb_hash_checked_index") < committed[s] {
				waiting = append(waiting, s.Name)
			}
		}
		return waiting
	})
}

// CheckQuarantine fails if a server is in quarantine. No fault damages data, so nothing explains a quarantine.
func (c *Cluster) CheckQuarantine() error {
	var names []string
	for _, s := range c.storage() {
		if valueOf(s.metrics(), "kdb_quarantined") > 0 {
			names = append(names, s.Name)
		}
	}
	if len(names) > 0 {
		return fmt.Errorf("in quarantine, although no fault damaged any data: %s", strings.Join(names, ", "))
	}
	return nil
}

// AwaitLevel returns nil when every kv server reports this apply level.
func (c *Cluster) AwaitLevel(ctx context.Context, level int) error {
	return c.await(ctx, fmt.Sprintf("not at apply level %d", level), compareLimit, func() []string {
		var waiting []string
		for _, s := range c.Of(KV, 0) {
			if found := int(valueOf(s.metrics(), "kdb_apply_level")); found != level {
				waiting = append(waiting, fmt.Sprintf("%s is at %d", s.Name, found))
			}
		}
		return waiting
	})
}

// FillingDisks are the kv and meta servers that take no part in hash checks, to save what room their disks have.
func (c *Cluster) FillingDisks() []string {
	var filling []string
	for _, s := range c.storage() {
		if valueOf(s.metrics(), "kdb_disk_level") > 0 {
			filling = append(filling, s.Name)
		}
	}
	return filling
}

func (c *Cluster) storage() []*Server { return append(c.Of(Meta, 0), c.Of(KV, 0)...) }

// valueOf a metric without labels; 0: it is not there.
func valueOf(metrics, name string) float64 {
	for _, line := range strings.Split(metrics, "\n") {
		if strings.HasPrefix(line, name+" ") {
			value, _ := strconv.ParseFloat(line[len(name)+1:], 64)
			return value
		}
	}
	return 0
}
