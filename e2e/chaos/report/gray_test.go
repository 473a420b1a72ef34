package report

import (
	"testing"
	"time"

	"eraftkdb/e2e/chaos/nemesis"
	"eraftkdb/e2e/chaos/workload"
)

func TestGrayFaultsAreJudgedWhileTheyLast(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		from, to     time.Duration // no write is acknowledged in this part of the fault
		stalled, met bool
	}{
		"service returns in time":          {0, 15 * s, false, true},
		"service returns late":             {0, 19 * s, false, false},
		"service returns with the healing": {0, 30 * s, false, false},
		"service fails again":              {25 * s, 30 * s, false, false},
		"the machine stands still once":    {26 * s, 30 * s, true, true},
		"nothing is measured":              {0, 30 * s, true, false},
	} {
		load := workload.New(workload.Options{})
		for at := -nemesis.GrayCalm; at < time.Minute; at += s / 10 {
			if at < c.from || at > c.to {
				load.Acks.Add("a", 1, at)
			}
		}
		if c.stalled {
			load.Stalls.Add(c.from, c.to)
		}
		if got := GrayTargets([]nemesis.Event{{}, {Gray: true, Groups: []int{1}}}, load); len(got) != 1 || got[0].Met != c.met {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestAFailedCheckIsNotExcusedByABusyMachine(t *testing.T) {
	if got := GrayTargets([]nemesis.Event{{Wrong: "the copy votes"}}, nil); len(got) != 1 || got[0].Met || got[0].Timed {
		t.Errorf("%+v", got)
	}
}
