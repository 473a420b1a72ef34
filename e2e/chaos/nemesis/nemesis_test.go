package nemesis

import (
	"context"
	"errors"
	"testing"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/faults"
	"eraftkdb/e2e/chaos/workload"
)

// refused is a planned change that cannot be done.
type refused struct{}

func (refused) Kind() string                 { return "refused" }
func (refused) Victims() []*cluster.Server   { return nil }
func (refused) Planned()                     {}
func (refused) Inject(context.Context) error { return errors.New("no") }
func (refused) Heal(context.Context) error   { return nil }

func TestRefusedFaultsAreRecorded(t *testing.T) {
	n := &Nemesis{load: workload.New(workload.Options{}), env: faults.NewEnv(nil, nil, nil), say: t.Logf}
	for _, alone := range []bool{true, false} {
		if _, ok := n.inject(context.Background(), refused{}, 0, alone); ok {
			t.Error("it happened")
		}
		if e := n.Events[len(n.Events)-1]; e.Refused != "no" || e.Alone != alone || e.Planned != alone {
			t.Errorf("alone: %v: %+v", alone, e)
		}
	}
}

func TestHitsProxies(t *testing.T) {
	kv, proxy := &cluster.Server{Kind: cluster.KV}, &cluster.Server{Kind: cluster.Proxy}
	if hitsProxies([]*cluster.Server{kv}) || !hitsProxies([]*cluster.Server{kv, proxy}) || !hitsProxies(nil) {
		t.Error("wrong")
	}
}

func TestTenMinutesHaveEveryGrayFault(t *testing.T) {
	for elapsed, want := range map[time.Duration]int{time.Second: 1, 501 * time.Second: len(grayFaults), time.Hour: len(grayFaults)} {
		if got := GrayDue(elapsed, 10*time.Minute, GrayEvery); got != want {
			t.Errorf("%d gray faults are due after %v", got, elapsed)
		}
	}
	if GrayDue(time.Hour, time.Hour, 0) != 0 {
		t.Error("gray faults are due without a period")
	}
}
