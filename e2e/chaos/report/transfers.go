package report

import (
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
