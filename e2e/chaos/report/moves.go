package report

import (
	"fmt"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/mover"
	"eraftkdb/e2e/chaos/nemesis"
	"eraftkdb/e2e/chaos/workload"
)

// A group may still elect a leader for this long after a fault was healed.
const moveAftermath = lostLeaderGap

// MoveKind sums up the mover's steps of one kind.
type MoveKind struct {
	Name    string `json:"name"`
	Count   int    `json:"count"`
	Moved   int    `json:"moved"`   // steps that moved slots; only these count below
	Slots   int    `json:"slots"`   // in all steps
	Faulted int    `json:"faulted"` // steps that met a fault
	Took    Spread `json:"took_ms"`
	Gap     Spread `json:"gap_ms"` // of writes to the moving slots, in steps that met no fault
}

// MovesOf sums steps up by kind, with what the load saw of them.
func MovesOf(steps []mover.Step, events []nemesis.Event, load *workload.Load) []MoveKind {
	var kinds []MoveKind
	for _, name := range []string{mover.Move, mover.Cancel, mover.Rebalance} {
		kind := MoveKind{Name: name}
		var took, gaps []time.Duration
		for _, step := range steps {
			if step.Kind != name {
				continue
			}
			if kind.Count++; step.Slots == 0 {
				continue
			}
			kind.Moved++
			kind.Slots += step.Slots
			took = append(took, step.To-step.From)
			if metFault(step, events) {
				kind.Faulted++
			} else if step.To < load.End() && load.Stalls.Within(step.From, step.To) == 0 {
				gaps = append(gaps, load.Acks.LongestGap(workload.AnyProxy, cluster.Moving, step.From, step.To, load.End()))
			}
		}
		kind.Took, kind.Gap = SpreadOf(took), SpreadOf(gaps)
		kinds = append(kinds, kind)
	}
	return kinds
}

func metFault(step mover.Step, events []nemesis.Event) bool {
	for _, e := range events {
		if e.From <= step.To && step.From <= e.To+moveAftermath {
			return true
		}
	}
	return false
}

// MovesTarget is missed by a run in which no slot moved.
func MovesTarget(kinds []MoveKind) Target {
	slots := 0
	for _, k := range kinds {
		slots += k.Slots
	}
	return Target{What: "slots move during the run", Found: fmt.Sprintf("%d slots", slots), Met: slots > 0}
}

func (r *Report) moves(p printer) {
	p("\n## Moves\n\nSlots %d to %d move between the groups during the whole run. A step lasts from its command until no slot moves. The gap is",
		cluster.FirstMoving, cluster.Slots-1)
	p("the longest time without an acknowledged write to these slots, in steps that met no fault. In ms, p50 / p99 / max.\n")
	p("| step | times | moved slots | of these, met a fault | slots | duration | gap |\n| --- | ---: | ---: | ---: | ---: | --- | --- |")
	for _, k := range r.Moves {
		p("| %s | %d | %d | %d | %d | %s | %s |", k.Name, k.Count, k.Moved, k.Faulted, k.Slots, k.Took, k.Gap)
	}
}
