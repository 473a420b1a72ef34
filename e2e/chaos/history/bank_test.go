package history

import "testing"

const illegal = "not linearizable"

var transferVerbs = []Verb{TransferByMulti, TransferByWatch, TransferByScript, TransferToUndeclared}

// transfer moves 5 from account 0 to account 1.
func transfer(verb Verb, result string, call, end int64) Operation {
	return op(Bank, verb, Payment{From: 0, To: 1, Amount: 5}.String(), result, call, end)
}

func audit(result string, call, end int64) Operation { return op(Bank, Audit, "", result, call, end) }

func balance(account int, result string, call, end int64) Operation {
	return op(Bank, Balance, Payment{To: account}.String(), result, call, end)
}

func TestTransfersAddUp(t *testing.T) {
	for _, verb := range transferVerbs {
		expectOK(t, audit("0|0|0|0", 0, 1), transfer(verb, "-5|5", 2, 3), op(Bank, Deposit, Payment{To: 1, Amount: 2}.String(), "7", 4, 5),
			transfer(verb, "-10|12", 6, 7), balance(0, "-10", 8, 9), audit("-10|12|0|0", 10, 11))
	}
}

func TestOpenTransferHappensLateOrNever(t *testing.T) {
	open := transfer(TransferByMulti, "", 1, Open)
	expectOK(t, open, audit("0|0|0|0", 2, 3))
	expectOK(t, open, audit("0|0|0|0", 2, 3), audit("-5|5|0|0", 4, 5))
}

func TestHalfTransferIsFound(t *testing.T) {
	for _, verb := range transferVerbs {
		expectViolation(t, illegal, transfer(verb, "", 1, Open), audit("0|5|0|0", 2, 3))
		expectViolation(t, illegal, transfer(verb, "-5|5", 1, 4), audit("-5|0|0|0", 2, 3))
		// Each key alone is linearizable here.
		expectViolation(t, illegal, transfer(verb, "-5|5", 1, 6), balance(1, "5", 2, 3), balance(0, "0", 4, 5))
	}
}

func TestStaleTransferIsFound(t *testing.T) {
	for _, verb := range transferVerbs {
		// This is serializable, but not strictly.
		expectViolation(t, illegal, transfer(verb, "-5|5", 1, 2), audit("0|0|0|0", 3, 4))
		// Both transfers began with the same balances.
		expectViolation(t, illegal, transfer(verb, "-5|5", 1, 4), transfer(verb, "-5|5", 2, 3))
	}
}

func TestDoubledTransferIsFound(t *testing.T) {
	for _, verb := range transferVerbs {
		expectViolation(t, illegal, transfer(verb, "-5|5", 1, 2), audit("-10|10|0|0", 3, 4))
		expectViolation(t, illegal, transfer(verb, "", 1, Open), audit("-10|10|0|0", 3, 4))
	}
}

func TestBadPaymentIsRefused(t *testing.T) {
	for _, text := range []string{"", "0>1", "0>4:1", "-1>0:1"} {
		if p, err := ParsePayment(text); err == nil {
			t.Errorf("%q is read as %v", text, p)
		}
	}
}
