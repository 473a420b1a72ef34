// Package mover keeps slots moving between the groups, whatever else happens to the cluster.
package mover

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"time"

	"eraftkdb/e2e/chaos/cluster"
)

const (
	callLimit   = 3 * time.Second
	pollStep    = 200 * time.Millisecond
	leastSlots  = 32                    // in one move
	cancelAfter = 60 * time.Millisecond // at most; about as long as a move takes
)

// The kinds of steps.
const (
	Move      = "shard move"
	Cancel    = "shard move, then moves cancel"
	Rebalance = "rebalance"
)

var menu = []string{Move, Move, Move, Cancel, Rebalance}

// Admin runs kdbctl; see cluster.Cluster.Admin.
type Admin func(ctx context.Context, limit time.Duration, args ...string) (string, error)

// Step lasts from one command until no slot moves any more.
type Step struct {
	Kind     string
	From, To time.Duration // in the run
	Slots    int           // that have another owner afterwards
}

// Mover is not thread-safe.
type Mover struct {
	admin  Admin
	now    func() time.Duration
	random *rand.Rand
	pause  time.Duration
	pinned bool

	Steps []Step
}

// New makes a mover whose choices follow from the seed. `now` is the time in the run.
func New(admin Admin, now func() time.Duration, seed int64) *Mover {
	return &Mover{admin: admin, now: now, random: rand.New(rand.NewSource(seed)), pause: pollStep}
}

// Run takes steps until `stop` is closed, and finishes the last one. It fails if ctx ends before that.
func (m *Mover) Run(ctx context.Context, stop <-chan struct{}) error {
	before, err := m.settle(ctx)
	for err == nil {
		select {
		case <-stop:
			return nil
		case <-time.After(m.pause):
		}
		before, err = m.step(ctx, menu[m.random.Intn(len(menu))], before)
	}
	return err
}

// step ignores errors of its commands: faults may refuse or interrupt them. The owners afterwards say what was done.
func (m *Mover) step(ctx context.Context, kind string, before owners) (owners, error) {
	step := Step{Kind: kind, From: m.now()}
	switch kind {
	case Move:
		_, _ = m.admin(ctx, callLimit, m.chooseMove(before)...)
	case Cancel:
		_, _ = m.admin(ctx, callLimit, append(m.chooseMove(before), "--no-wait")...)
		cluster.Sleep(ctx, time.Duration(m.random.Int63n(int64(cancelAfter))))
		_, _ = m.admin(ctx, callLimit, "moves", "cancel")
	case Rebalance:
		if m.pin(ctx) {
			_, _ = m.admin(ctx, callLimit, "rebalance")
		}
	}
	after, err := m.settle(ctx)
	if err != nil {
		return after, err
	}
	for slot, owner := range after {
		if home := cluster.GroupOfSlot(slot); owner == 0 || home != cluster.Moving && owner != home {
			return after, fmt.Errorf("after %s, slot %d belongs to group %d", kind, slot, owner)
		}
		if owner != before[slot] {
			step.Slots++
		}
	}
	step.To = m.now()
	m.Steps = append(m.Steps, step)
	return after, nil
}

// pin keeps a rebalance away from the slots that must stay, some of which are busy databases. It returns whether they are safe.
func (m *Mover) pin(ctx context.Context) bool {
	const share = cluster.FirstMoving / cluster.Groups
	for group := 1; group <= cluster.Groups && !m.pinned; group++ {
		slots := fmt.Sprintf("%d-%d", (group-1)*share, group*share-1)
		if _, err := m.admin(ctx, callLimit, "shard", "move", fmt.Sprint(group), slots, "--pin"); err != nil {
			return false
		}
	}
	m.pinned = true
	return true
}

// chooseMove picks a range of the moving slots, and a group that lacks its first slot.
func (m *Mover) chooseMove(now owners) []string {
	count := leastSlots + m.random.Intn(cluster.Slots-cluster.FirstMoving-leastSlots+1)
	first := cluster.FirstMoving + m.random.Intn(cluster.Slots-cluster.FirstMoving-count+1)
	return []string{"shard", "move", fmt.Sprint(now[first]%cluster.Groups + 1), fmt.Sprintf("%d-%d", first, first+count-1)}
}

type owners [cluster.Slots]int

// settle waits until no slot moves, and returns the owners.
func (m *Mover) settle(ctx context.Context) (owners, error) {
	for {
		found, err := m.look(ctx)
		if err == nil {
			return found, nil
		}
		select {
		case <-ctx.Done():
			return found, fmt.Errorf("moves did not end: %w", err)
		case <-time.After(m.pause):
		}
	}
}

func (m *Mover) look(ctx context.Context) (found owners, err error) {
	text, err := m.admin(ctx, callLimit, "-o", "json", "moves")
	if err != nil {
		return found, err
	}
	var state struct {
		Moves   []json.RawMessage
		PlanDue bool `json:"plan_due"`
	}
	if err := json.Unmarshal([]byte(text), &state); err != nil {
		return found, fmt.Errorf("kdbctl moves: %w", err)
	}
	if len(state.Moves) > 0 || state.PlanDue {
		return found, fmt.Errorf("kdbctl moves: %s", text)
	}
	if text, err = m.admin(ctx, callLimit, "-o", "json", "shard", "query"); err != nil {
		return found, err
	}
	var groups []struct {
		Gid   int
		Slots []struct{ First, Last int }
	}
	if err := json.Unmarshal([]byte(text), &groups); err != nil {
		return found, fmt.Errorf("kdbctl shard query: %w", err)
	}
	for _, group := range groups {
		for _, slots := range group.Slots {
			for slot := slots.First; slot <= slots.Last; slot++ {
				found[slot] = group.Gid
			}
		}
	}
	return found, nil
}
