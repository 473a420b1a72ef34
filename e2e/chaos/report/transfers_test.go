package report

import (
	"testing"

	"eraftkdb/e2e/chaos/history"
)

func TestEveryKindOfTransferMustSucceed(t *testing.T) {
	var operations []history.Operation
	for _, verb := range history.BankVerbs {
		operations = append(operations, history.Operation{Family: history.Bank, Verb: verb, Return: 1})
	}
	if target := TransfersTarget(operations); !target.Met {
		t.Errorf("missed with %s", target.Found)
	}
	operations[0].Return = history.Open
	if target := TransfersTarget(operations); target.Met {
		t.Errorf("met with %s", target.Found)
	}
}
