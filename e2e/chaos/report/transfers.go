package report

import (
	"fmt"

	"eraftkdb/e2e/chaos/history"
)

// TransfersTarget is missed unless every verb of a bank was acknowledged. A WATCH that always fails would pass the judge.
func TransfersTarget(operations []history.Operation) Target {
	counts := map[string]int{}
	for _, op := range operations {
		if op.Family == history.Bank && op.Return != history.Open {
			counts[string(op.Verb)]++
		}
	}
	return Target{What: "every kind of operation on accounts succeeds", Found: Counts(counts), Met: len(counts) == len(history.BankVerbs)}
}

// ConflictsTarget is missed if EXEC answered null without a cause.
func ConflictsTarget(conflicts, operations []history.Operation) Target {
	bySubject := map[string][]history.Operation{}
	for _, op := range operations {
		bySubject[op.Subject] = append(bySubject[op.Subject], op)
	}
	target := Target{What: "WATCH aborts only after a concurrent write", Found: fmt.Sprintf("%d aborts, each with a cause", len(conflicts)), Met: true}
	for _, op := range conflicts {
		if !history.HasCause(op, bySubject[op.Subject]) {
			target.Found, target.Met = fmt.Sprintf("nothing explains the abort of %+v", op), false
		}
	}
	return target
}
