package history

import (
	"fmt"
	"strconv"
	"strings"
)

// AccountsPerBank is how many keys a subject of the family Bank has. One operation may use several of them, so a linearizable
// history of the bank is a strictly serializable history of its keys.
const AccountsPerBank = 4

// Payment is the argument of a bank's verbs. Accounts count from 0. Deposit and Balance use only To.
type Payment struct {
	From, To int
	Amount   int64
}

const paymentFormat = "%d>%d:%d"

func (p Payment) String() string { return fmt.Sprintf(paymentFormat, p.From, p.To, p.Amount) }

// ParsePayment is the inverse of String.
func ParsePayment(text string) (p Payment, err error) {
	if _, err = fmt.Sscanf(text, paymentFormat, &p.From, &p.To, &p.Amount); err != nil {
		return p, fmt.Errorf("the payment %q: %w", text, err)
	}
	if p.From < 0 || p.From >= AccountsPerBank || p.To < 0 || p.To >= AccountsPerBank {
		return p, fmt.Errorf("the payment %q names an unknown account", text)
	}
	return p, nil
}

// Balances formats a bank's state, and every result of its verbs. A missing key counts as 0, and a balance may be negative.
func Balances(values ...int64) string {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = strconv.FormatInt(value, 10)
	}
	return strings.Join(texts, "|")
}

// applyToBank specifies the verbs of a bank. A transfer answers the new balances of both accounts.
func applyToBank(state string, verb Verb, argument string) (next, result string) {
	if verb == Audit {
		return state, state
	}
	p, err := ParsePayment(argument)
	if err != nil {
		return state, err.Error()
	}
	var balances []int64
	for _, text := range strings.Split(state, "|") {
		value, _ := strconv.ParseInt(text, 10, 64) // Balances wrote it.
		balances = append(balances, value)
	}
	switch verb {
	case Balance:
		return state, Balances(balances[p.To])
	case Deposit:
		balances[p.To] += p.Amount
		return Balances(balances...), Balances(balances[p.To])
	case TransferByMulti, TransferByWatch, TransferByScript, TransferToUndeclared:
		balances[p.From] -= p.Amount
		balances[p.To] += p.Amount
		return Balances(balances...), Balances(balances[p.From], balances[p.To])
	}
	return state, fmt.Sprintf("unknown verb %s", verb)
}

// HasCause reports whether a transfer by WATCH may have been aborted. That needs a concurrent write to one of its accounts. An account that
// nobody has written yet excuses it too, because the history does not say which slots lost keys: "A watched key that does not exist can
// also abort the transaction when another key of its slot is deleted" (docs/guarantees.md).
func HasCause(aborted Operation, operations []Operation) bool {
	watched, err := ParsePayment(aborted.Argument)
	if err != nil || aborted.Verb != TransferByWatch {
		return false
	}
	for _, account := range []int{watched.From, watched.To} {
		exists := false
		for _, op := range operations {
			if op.Subject != aborted.Subject || op.Call > aborted.Return || !writesAccount(op, account) {
				continue
			}
			if op.Return >= aborted.Call {
				return true
			}
			exists = true
		}
		if !exists {
			return true
		}
	}
	return false
}

func writesAccount(op Operation, account int) bool {
	p, err := ParsePayment(op.Argument)
	return err == nil && !op.Verb.Reads() && (p.To == account || p.From == account && op.Verb != Deposit)
}
