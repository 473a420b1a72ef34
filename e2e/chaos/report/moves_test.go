package report

import (
	"testing"
	"time"

	"eraftkdb/e2e/chaos/mover"
	"eraftkdb/e2e/chaos/nemesis"
	"eraftkdb/e2e/chaos/workload"
)

func TestMovesAreSummedUpByKind(t *testing.T) {
	steps := []mover.Step{
		{Kind: mover.Move, From: time.Second, To: 2 * time.Second, Slots: 40},
		{Kind: mover.Move, From: 9 * time.Second, To: 12 * time.Second, Slots: 2},
		{Kind: mover.Cancel, From: 12 * time.Second, To: 13 * time.Second},
	}
	kinds := MovesOf(steps, []nemesis.Event{{From: 10 * time.Second, To: 11 * time.Second}}, workload.New(workload.Options{}))
	if k := kinds[0]; k.Count != 2 || k.Slots != 42 || k.Faulted != 1 || k.Took.Max != 3000 {
		t.Errorf("moves: %+v", k)
	}
	if k := kinds[1]; k.Count != 1 || k.Moved != 0 {
		t.Errorf("cancels: %+v", k)
	}
	if !MovesTarget(kinds).Met || MovesTarget(kinds[1:]).Met {
		t.Error("the target must be met only if slots moved")
	}
}
