// Package report is the table at the end of a run.
package report

import (
	"fmt"
	"strings"
	"time"
)

// Case is a row. Not thread-safe.
type Case struct {
	Name       string
	Passed     bool
	Took       time.Duration
	Loaded     bool          // clients worked meanwhile: else the next three say nothing
	Operations int           // acknowledged
	Errors     int           // answers that clients did not get, for whatever reason
	Gap        time.Duration // the longest without an acknowledged write in a shard group
	Figures    []Figure
}

// Figure that has to hold.
type Figure struct {
	What         string
	Found, Limit time.Duration
}

// Met is whether it holds.
func (f Figure) Met() bool { return f.Found <= f.Limit }

func (f Figure) String() string {
	return fmt.Sprintf("%s: %s, at most %s", f.What, seconds(f.Found), seconds(f.Limit))
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

// Markdown is the table, and below it what each case measured.
func Markdown(cases []*Case) string {
	var b strings.Builder
	b.WriteString("| case | | seconds | operations | errors | longest gap |\n| --- | --- | ---: | ---: | ---: | ---: |\n")
	for _, c := range cases {
		verdict, operations, errors, gap := "ok", "-", "-", "-"
		if !c.Passed {
			verdict = "**FAILED**"
		}
		if c.Loaded {
			operations, errors, gap = fmt.Sprint(c.Operations), fmt.Sprint(c.Errors), seconds(c.Gap)
		}
		fmt.Fprintf(&b, "| %s | %s | %.0f | %s | %s | %s |\n", c.Name, verdict, c.Took.Seconds(), operations, errors, gap)
	}
	b.WriteString("\n")
	for _, c := range cases {
		for _, f := range c.Figures {
			missed := ""
			if !f.Met() {
				missed = " **missed**"
			}
			fmt.Fprintf(&b, "- %s: %s%s\n", c.Name, f, missed)
		}
	}
	return b.String()
}

// Tally says how many passed.
func Tally(cases []*Case) string {
	passed := 0
	for _, c := range cases {
		if c.Passed {
			passed++
		}
	}
	return fmt.Sprintf("%d passed, %d failed", passed, len(cases)-passed)
}
