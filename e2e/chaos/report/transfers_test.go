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

func TestAnAbortNeedsAConcurrentWriteToAWatchedAccount(t *testing.T) {
	op := func(verb history.Verb, argument string, call, end int64) history.Operation {
		return history.Operation{Subject: "bank", Family: history.Bank, Verb: verb, Argument: argument, Call: call, Return: end}
	}
	aborted := []history.Operation{op(history.TransferByWatch, "0>1:5", 10, 20)}
	opening := op(history.TransferByMulti, "0>1:5", 1, 2)
	for other, explains := range map[history.Operation]bool{
		op(history.TransferByScript, "1>2:5", 5, 11):  true,
		op(history.Deposit, "2>0:5", 5, history.Open): true,
		op(history.Deposit, "0>2:5", 12, 13):          false,
		op(history.Balance, "2>0:5", 12, 13):          false,
		op(history.TransferByMulti, "0>1:5", 5, 9):    false,
		op(history.TransferByMulti, "0>1:5", 21, 22):  false,
	} {
		if target := ConflictsTarget(aborted, []history.Operation{opening, other}); target.Met != explains {
			t.Errorf("beside %+v: %s", other, target.Found)
		}
	}
	if target := ConflictsTarget(aborted, nil); !target.Met {
		t.Errorf("with absent accounts: %s", target.Found)
	}
}
