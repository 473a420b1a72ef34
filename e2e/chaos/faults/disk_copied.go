package faults

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"eraftkdb/e2e/chaos/cluster"
)

const (
	headStart = 3 * time.Second // of the copy, while nobody answers at the member's address
	termGauge = "kdb_raft_term"
)

// diskCopied runs a snapshot of a crashed leader's disk on a spare host. The member's name keeps its address.
type diskCopied struct {
	original, copy *cluster.Server
	failed         error // Heal returns this error, because the original may be down
}

// DiskCopied must not let the copy take the original's place.
func DiskCopied(env *Env) Fault {
	leader, spare := env.leader(), env.Cluster.Spares[0]
	if leader == nil || env.busy[spare] {
		return nil
	}
	return &diskCopied{original: leader, copy: spare}
}

func (*diskCopied) Kind() string                 { return "copy of a leader's disk runs" }
func (d *diskCopied) Victims() []*cluster.Server { return []*cluster.Server{d.original, d.copy} }

func (d *diskCopied) Inject(ctx context.Context) error {
	d.original.Kill()
	d.failed = d.startBoth(ctx)
	return nil
}

func (d *diskCopied) startBoth(ctx context.Context) error {
	if out, err := exec.Command("cp", "-aT", d.original.Data(), d.copy.Data()).CombinedOutput(); err != nil {
		return fmt.Errorf("cp to %s: %w: %s", d.copy.Data(), err, out)
	}
	if err := d.copy.Start(); err != nil {
		return err
	}
	cluster.Sleep(ctx, headStart)
	return d.original.Start()
}

// Check relies on the election after the crash: a copy that took part in the group would know the new term.
func (d *diskCopied) Check() error {
	if !d.original.Ready() {
		return fmt.Errorf("the original is not ready: %s", d.original.Condition())
	}
	current, err := d.original.Metric(termGauge)
	if err != nil {
		return err
	}
	term, err := d.copy.Metric(termGauge)
	if err == nil && term >= current {
		return fmt.Errorf("the copy has reached term %.0f", term)
	}
	return err
}

func (d *diskCopied) Heal(context.Context) error {
	d.copy.Kill()
	if d.failed != nil {
		return d.failed
	}
	return d.copy.Wipe()
}
