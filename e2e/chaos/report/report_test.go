package report

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"eraftkdb/e2e/chaos/commands"
	"eraftkdb/e2e/chaos/nemesis"
	"eraftkdb/e2e/chaos/workload"
)

func TestSpread(t *testing.T) {
	var values []time.Duration
	for i := 100; i >= 1; i-- {
		values = append(values, time.Duration(i)*time.Millisecond)
	}
	if got := SpreadOf(values); got != (Spread{100, 50, 99, 100}) {
		t.Errorf("%+v", got)
	}
	if got := SpreadOf(nil).String(); got != "-" {
		t.Error(got)
	}
}

func TestKinds(t *testing.T) {
	load := workload.New(workload.Options{Proxies: []string{"127.0.0.1:1"}})
	second := func(n int) time.Duration { return time.Duration(n) * time.Second }
	kinds := KindsOf([]nemesis.Event{
		{Kind: "kill -9 of a leader", Groups: []int{1}, Alone: true},
		{Kind: "kill -9 of a leader", Groups: []int{1}, From: second(1), To: second(2)},
		{Kind: "leader transfer", Alone: true, Planned: true},
		{Kind: "leader transfer"},
		{Kind: "leader transfer", Refused: "no leader"},
		{Kind: "member replaced", Voted: second(3)},
		{Kind: "member replaced"},
	}, load)
	if len(kinds) != 3 || kinds[0].Count != 2 || kinds[0].Measured != 1 || kinds[1].Refused != 1 || !kinds[1].Planned {
		t.Errorf("%+v", kinds)
	}
	if got := kinds[2].Votes; got != (Spread{1, 3000, 3000, 3000}) {
		t.Errorf("the new member voted after %v", got)
	}
}

// A change that fails may disturb clients as well.
func TestPlannedChangeThatIsRefused(t *testing.T) {
	load := workload.New(workload.Options{Proxies: []string{"127.0.0.1:1"}}) // nobody listens
	load.Start()
	for len(load.Counts()) == 0 {
		time.Sleep(time.Millisecond)
	}
	load.Stop()
	load.Stalls = &workload.Stalls{} // of a busy machine
	kinds := KindsOf([]nemesis.Event{
		{Kind: "leader transfer", Groups: []int{1}, To: load.Now(), Alone: true, Planned: true, Refused: "timed out"},
		{Kind: "leader transfer", Groups: []int{1}, To: load.Now(), Refused: "in a storm"},
	}, load)
	if k := kinds[0]; k.Refused != 2 || k.Count != 0 || k.Measured != 0 || k.Gap.Count != 1 || len(k.Errors) == 0 {
		t.Errorf("%+v", k)
	}
	if got := TargetsOf(kinds)[1]; got.What != "leader transfer: client errors" || got.Met {
		t.Errorf("%+v", got)
	}
}

// A machine that stood still explains a gap, not every error.
func TestPlannedChangeWhileTheMachineStoodStill(t *testing.T) {
	load := workload.New(workload.Options{Proxies: []string{"127.0.0.1:1"}}) // nobody listens
	load.Start()
	for len(load.Counts()) == 0 {
		time.Sleep(time.Millisecond)
	}
	load.Stop()
	load.Stalls = &workload.Stalls{}
	load.Stalls.Add(0, 300*time.Millisecond)
	kinds := KindsOf([]nemesis.Event{{Kind: "leader transfer", Groups: []int{1}, To: load.Now(), Alone: true, Planned: true}}, load)
	if k := kinds[0]; k.Stalled != 1 || k.Gap.Count != 0 || len(k.Errors) == 0 {
		t.Errorf("%+v", k)
	}
	if got := TargetsOf(kinds)[0]; got.What != "leader transfer: client errors" || got.Met {
		t.Errorf("%+v", got)
	}
}

func TestGapIsThatOfTheSlowestProxy(t *testing.T) {
	load := workload.New(workload.Options{Proxies: []string{"a", "b"}})
	for at := time.Duration(0); at < 10*time.Second; at += 10 * time.Millisecond {
		load.Acks.Add("a", 1, at)
	}
	load.Acks.Add("b", 1, 5*time.Second)
	event := nemesis.Event{Groups: []int{1}, To: time.Second, Alone: true}
	if got := longestGap(event, load); got != 5*time.Second {
		t.Errorf("%v without a write by way of b", got)
	}
	event.Proxies = true
	if got := longestGap(event, load); got != 10*time.Millisecond {
		t.Errorf("%v, though b may have been a victim", got)
	}
}

// What comes later, as the judging, is not the cluster's doing.
func TestGapsEndWithTheLoad(t *testing.T) {
	load := workload.New(workload.Options{})
	load.Start()
	load.Stop()
	if got := longestGap(nemesis.Event{Groups: []int{1}}, load); got != load.End() || got >= load.Now() {
		t.Errorf("%v, the load ended after %v", got, load.End())
	}
}

func TestTargets(t *testing.T) {
	kinds := []Kind{
		{Name: "SIGSTOP of a leader", Measured: 1, Gap: Spread{1, 3000, 3001, 3001}},
		{Name: "leader transfer", Measured: 2, Planned: true, Gap: Spread{2, 90, 200, 200}, Errors: map[string]int{"unknown": 2}},
		{Name: "member replaced", Planned: true, Count: 1},
		{Name: "meta down", Measured: 1},
	}
	got := append(TargetsOf(kinds), RoundTargets(kinds)...)
	want := []Target{
		{"SIGSTOP of a leader: write gap p99 <= 3000 ms", "3001 ms of 1", false, true},
		{"leader transfer: write gap p99 <= 200 ms", "200 ms of 2", true, true},
		{"leader transfer: client errors", "2 unknown", false, false},
		{"member replaced: client errors", "0", true, false},
		{"kill -9 of a leader: measured in every round", "never", false, false},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
	// A machine that stood still each time is no news about the cluster.
	if got := RoundTargets([]Kind{{Name: "leader transfer", Measured: 1}, {Name: "kill -9 of a leader", Stalled: 3}}); !got[0].Timed {
		t.Errorf("%+v", got)
	}
}

func TestMarkdownSaysLoudlyWhatIsMissing(t *testing.T) {
	r := Report{Verdict: "FAILED", Failures: []string{"a write is lost"}, Skipped: []string{"partitions: no namespaces"}}
	for _, want := range []string{"# Chaos run: FAILED", "**FAILED**: a write is lost", "**SKIPPED**: partitions: no namespaces"} {
		if !strings.Contains(r.Markdown(), want) {
			t.Errorf("%q is not in\n%s", want, r.Markdown())
		}
	}
}

func TestQuietStretchIsNoOutage(t *testing.T) {
	kinds := KindsOf([]nemesis.Event{{Kind: nemesis.QuietStretch, Groups: []int{1}, To: time.Minute, Quiet: true}}, workload.New(workload.Options{}))
	if k := kinds[0]; k.Count != 1 || k.Gap.Count != 0 || k.Storm.Count != 0 {
		t.Errorf("%+v", k)
	}
}

func TestWriteCommandThatNeverSucceededMissesItsTarget(t *testing.T) {
	s := commands.Summary{Writes: commands.Coverage{Rows: 2, Count: commands.Count{Drawn: 1, Succeeded: 1}}, Missed: []string{"del"}}
	if got := CommandsTarget(s); got.Met || got.Timed || got.Found != "1 of 2; not del" {
		t.Errorf("%+v", got)
	}
	if text := (&Report{Commands: &s}).Markdown(); !strings.Contains(text, "| that write | 2 | 1 | 1 |") {
		t.Error(text)
	}
}
