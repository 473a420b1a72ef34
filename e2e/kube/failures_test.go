package kube

import (
	"fmt"
	"strings"
	"testing"

	"eraftkdb/e2e/kube/report"
)

// failures is global because TestMain has no other way to get them from a test.
var failures report.Failures

// TestMain prints after go test's own list of all cases, so that even a short tail of the output explains a failure.
func TestMain(m *testing.M) {
	m.Run()
	fmt.Print(failures.String())
}

// Error, Errorf, Fatal and Fatalf are those of testing.T, and also keep the message for the end of the output.
func (e *env) Error(args ...interface{}) {
	e.Helper()
	failures.Add(strings.TrimPrefix(e.namespace, "e2e-"), fmt.Sprintln(args...))
	e.T.Error(args...)
}

func (e *env) Errorf(format string, args ...interface{}) {
	e.Helper()
	e.Error(fmt.Sprintf(format, args...))
}

func (e *env) Fatal(args ...interface{}) {
	e.Helper()
	e.Error(args...)
	e.FailNow()
}

func (e *env) Fatalf(format string, args ...interface{}) {
	e.Helper()
	e.Fatal(fmt.Sprintf(format, args...))
}
