package history

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"
)

// Family says what a subject is: which verbs it has and what they do.
type Family string

// The families. A subject is a key, the two keys of a pair in one slot, or the accounts of a bank in several groups.
const (
	Register Family = "register" // Set, Get, Delete
	Counter  Family = "counter"  // Increment, Get
	Log      Family = "log"      // Append, Get
	Pair     Family = "pair"     // SetBoth, GetBoth, DeleteBoth, SetFirst, SetSecond
	Bank     Family = "bank"     // BankVerbs
)

// Verb is a command.
type Verb string

// The verbs.
const (
	Get        Verb = "GET"
	Set        Verb = "SET"
	Delete     Verb = "DEL"
	Increment  Verb = "INCR"
	Append     Verb = "APPEND"
	SetBoth    Verb = "MSET"
	GetBoth    Verb = "MGET"
	DeleteBoth Verb = "DEL both"
	SetFirst   Verb = "SET first"
	SetSecond  Verb = "SET second"

	TransferByMulti      Verb = "transfer by MULTI"
	TransferByWatch      Verb = "transfer by WATCH"
	TransferByScript     Verb = "transfer by a script"
	TransferToUndeclared Verb = "transfer to an undeclared key"
	Audit                Verb = "audit"   // reads all accounts in one transaction
	Deposit              Verb = "deposit" // a plain INCRBY
	Balance              Verb = "balance" // a plain GET
)

// BankVerbs are the verbs of the family Bank.
var BankVerbs = []Verb{TransferByMulti, TransferByWatch, TransferByScript, TransferToUndeclared, Audit, Deposit, Balance}

// Reads is true of verbs that change nothing.
func (v Verb) Reads() bool { return v == Get || v == GetBoth || v == Audit || v == Balance }

// ReadOf is the verb that reads all of a subject.
func ReadOf(family Family) Verb {
	switch family {
	case Pair:
		return GetBoth
	case Bank:
		return Audit
	}
	return Get
}

// None stands for a key that does not exist. Values have neither parentheses nor bars.
const None = "(nil)"

// Both is a pair's state, and the result of GetBoth.
func Both(first, second string) string { return first + "|" + second }

func initial(family Family) string {
	switch family {
	case Pair:
		return Both(None, None)
	case Bank:
		return Balances(make([]int64, AccountsPerBank)...)
	}
	return None
}

// apply specifies all families but Bank: what a command makes of a subject, and what it answers.
func apply(state string, verb Verb, argument string) (next, result string) {
	switch verb {
	case Get, GetBoth:
		return state, state
	case Set:
		return argument, "OK"
	case Delete:
		if state == None {
			return None, "0"
		}
		return None, "1"
	case Increment:
		n, _ := strconv.ParseInt(state, 10, 64) // of None: 0
		next = strconv.FormatInt(n+1, 10)
		return next, next
	case Append:
		next = strings.TrimPrefix(state, None) + argument
		return next, strconv.Itoa(len(next))
	}
	first, second, _ := strings.Cut(state, "|")
	switch verb {
	case SetBoth:
		return Both(argument, argument), "OK"
	case DeleteBoth:
		return Both(None, None), strconv.Itoa(2 - strings.Count(state, None))
	case SetFirst:
		return Both(argument, second), "OK"
	case SetSecond:
		return Both(first, argument), "OK"
	}
	return state, fmt.Sprintf("unknown verb %s", verb)
}

// model is for porcupine, which calls Step with an Operation as input and nothing as output.
func model(family Family) porcupine.Model {
	step := apply
	if family == Bank {
		step = applyToBank
	}
	return porcupine.Model{
		Init: func() interface{} { return initial(family) },
		Step: func(state, input, _ interface{}) (bool, interface{}) {
			op := input.(Operation)
			next, result := step(state.(string), op.Verb, op.Argument)
			return op.Return == Open || result == op.Result, next
		},
		DescribeOperation: func(input, _ interface{}) string {
			op := input.(Operation)
			if op.Return == Open {
				return fmt.Sprintf("%s %s: ?", op.Verb, op.Argument)
			}
			return fmt.Sprintf("%s %s: %s", op.Verb, op.Argument, op.Result)
		},
		DescribeState: func(state interface{}) string { return state.(string) },
	}
}
