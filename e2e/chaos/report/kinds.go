package report

import (
	"fmt"
	"sort"
	"time"

	"eraftkdb/e2e/chaos/nemesis"
	"eraftkdb/e2e/chaos/workload"
)

// What clients see of a fault may come a little later.
const aftermath = time.Second

// Figures that must hold.
const (
	lostLeaderGap = 3 * time.Second
	plannedGap    = 200 * time.Millisecond
)

// Faults that a group answers with another leader.
var lostLeader = map[string]bool{
	"kill -9 of a leader":                 true,
	"SIGSTOP of a leader":                 true,
	"leader isolated":                     true,
	"leader and a proxy cut off together": true,
	"leader sends, does not hear":         true,
	"leader hears, cannot send":           true,
	"disk of a leader stalls":             true,
}

// KindsOf sums events up by kind, with what the load saw of them.
func KindsOf(events []nemesis.Event, load *workload.Load) []Kind {
	kinds := map[string]*Kind{}
	alone, storm, votes := map[string][]time.Duration{}, map[string][]time.Duration{}, map[string][]time.Duration{}
	for _, e := range events {
		k := kinds[e.Kind]
		if k == nil {
			k = &Kind{Name: e.Kind, Errors: map[string]int{}, Reasons: map[string]int{}}
			kinds[e.Kind] = k
		}
		if e.Planned { // refused or not: clients may not notice the attempt either
			k.Planned = true
			for reason, count := range load.FailuresWithin(e.From, e.To+aftermath) {
				k.Errors[reason] += count
			}
		}
		stalled := load.Stalls.Within(e.From, e.To+aftermath) > 0
		if e.Refused != "" {
			k.Refused++
			k.Reasons[e.Refused]++
			if e.Planned && !stalled {
				alone[e.Kind] = append(alone[e.Kind], longestGap(e, load))
			}
			continue
		}
		k.Count++
		if e.Voted > 0 {
			votes[e.Kind] = append(votes[e.Kind], e.Voted)
		}
		switch {
		case e.Quiet: // No client wrote, so the time without a write is no outage.
		case stalled:
			k.Stalled++
		case e.Alone:
			k.Measured++
			alone[e.Kind] = append(alone[e.Kind], longestGap(e, load))
		default:
			storm[e.Kind] = append(storm[e.Kind], longestGap(e, load))
		}
	}
	var all []Kind
	for name, k := range kinds {
		k.Gap, k.Storm, k.Votes = SpreadOf(alone[name]), SpreadOf(storm[name]), SpreadOf(votes[name])
		all = append(all, *k)
	}
	sort.Slice(all, func(i, j int) bool { return all[i].Name < all[j].Name })
	return all
}

// longestGap by way of any proxy; when a fault alone spares the proxies, by way of the one that took the longest.
func longestGap(e nemesis.Event, load *workload.Load) time.Duration {
	to, proxies := e.To, []string{workload.AnyProxy}
	if e.Alone {
		to += aftermath
		if !e.Proxies {
			proxies = load.Proxies
		}
	}
	longest := time.Duration(0)
	for _, group := range e.Groups {
		for _, proxy := range proxies {
			if gap := load.Acks.LongestGap(proxy, group, e.From, to, load.End()); gap > longest {
				longest = gap
			}
		}
	}
	return longest
}

// limitOf the gap that k may cause; 0: none is promised.
func limitOf(k Kind) time.Duration {
	switch {
	case lostLeader[k.Name]:
		return lostLeaderGap
	case k.Planned:
		return plannedGap
	}
	return 0
}

// TargetsOf compares kinds with the figures that must hold.
func TargetsOf(kinds []Kind) []Target {
	var targets []Target
	for _, k := range kinds {
		if limit := limitOf(k); limit > 0 && k.Gap.Count > 0 {
			targets = append(targets, gapTarget(k, limit))
		}
		if k.Planned {
			targets = append(targets, Target{What: k.Name + ": client errors", Found: Counts(k.Errors), Met: len(k.Errors) == 0})
		}
	}
	return targets
}

// RoundTargets has a missed target for each kind that every round must measure, and that none did.
func RoundTargets(kinds []Kind) []Target {
	var targets []Target
	byName := map[string]Kind{}
	for _, k := range kinds {
		byName[k.Name] = k
	}
	for _, name := range nemesis.EveryRound {
		if k := byName[name]; k.Measured == 0 {
			targets = append(targets, Target{What: name + ": measured in every round", Found: "never", Timed: k.Stalled > 0})
		}
	}
	return targets
}

func gapTarget(k Kind, limit time.Duration) Target {
	return Target{What: fmt.Sprintf("%s: write gap p99 <= %d ms", k.Name, limit.Milliseconds()),
		Found: fmt.Sprintf("%.0f ms of %d", k.Gap.P99, k.Gap.Count), Met: k.Gap.P99 <= float64(limit.Milliseconds()), Timed: true}
}
