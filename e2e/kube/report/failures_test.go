package report

import (
	"fmt"
	"strings"
	"testing"
)

func TestFailuresHasTheFirstErrorsOnOneLineEach(t *testing.T) {
	var f Failures
	if got := f.String(); got != "" {
		t.Error(got)
	}
	for _, message := range []string{"two\n\tlines\n", "b", "c", "d"} {
		f.Add("grow", message)
	}
	f.Add("charts", "helm "+strings.Repeat("é", 1000)+" refused")
	want := "charts, error 1 of 1: helm " + strings.Repeat("é", 145) + " ... " + strings.Repeat("é", 142) + ` refused
grow, error 1 of 4: two lines
grow, error 2 of 4: b
grow, error 3 of 4: c
`
	if got := f.String(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestFailuresNamesEveryCaseInFewLines(t *testing.T) {
	for count, want := range map[int]int{5: 15, 6: 12, 8: 8, 20: 20} {
		var f Failures
		for i := 0; i < 3*count; i++ {
			f.Add(fmt.Sprint(i/3), "error")
		}
		if got := strings.Count(f.String(), "\n"); got != want {
			t.Errorf("%d cases: %d lines, want %d", count, got, want)
		}
	}
}
