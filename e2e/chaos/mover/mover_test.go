package mover

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"eraftkdb/e2e/chaos/cluster"
)

// fake answers `moves` with the given text, and `shard query` with group 2 as the owner of the slots 256 to `last`.
func fake(moves string, last int) *Mover {
	m := New(func(_ context.Context, _ time.Duration, args ...string) (string, error) {
		if args[len(args)-1] == "query" {
			return fmt.Sprintf(`[{"gid": 1, "slots": [{"first": 0, "last": 255}, {"first": %d, "last": 1023}]},
				{"gid": 2, "slots": [{"first": 256, "last": %d}]}]`, last+1, last), nil
		}
		return moves, nil
	}, func() time.Duration { return 0 }, 1)
	m.pause = 0
	return m
}

func TestAStepCountsTheSlotsWithAnotherOwner(t *testing.T) {
	before, _ := fake("{}", 600).settle(context.Background())
	m := fake("{}", 640)
	if _, err := m.step(context.Background(), Move, before); err != nil || m.Steps[0].Slots != 40 {
		t.Errorf("steps %v, error %v", m.Steps, err)
	}
}

func TestASlotThatShouldStayFailsTheRun(t *testing.T) {
	_, err := fake("{}", 500).step(context.Background(), Rebalance, owners{})
	if err == nil || !strings.Contains(err.Error(), "slot 501 belongs to group 1") {
		t.Errorf("error %v", err)
	}
}

func TestAMoveThatDoesNotEndFailsTheRun(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	err := fake(`{"moves": [{"waits_for": "room"}]}`, 600).Run(ctx, nil)
	if err == nil || !strings.Contains(err.Error(), "room") {
		t.Errorf("error %v", err)
	}
}

func TestOnlyMovingSlotsAreChosen(t *testing.T) {
	m := fake("{}", 600)
	for i := 0; i < 1000; i++ {
		var first, last int
		args := m.chooseMove(owners{})
		if _, err := fmt.Sscanf(args[3], "%d-%d", &first, &last); err != nil || first < cluster.FirstMoving || last >= cluster.Slots {
			t.Fatalf("%v: %v", args, err)
		}
	}
}
