package report

import (
	"fmt"
	"math"
	"time"

	"eraftkdb/e2e/chaos/nemesis"
	"eraftkdb/e2e/chaos/workload"
)

const (
	grayGrace  = 15 * time.Second
	grayWindow = 5 * time.Second
)

// GrayTargets judges each gray fault by the time in which the fault still lasted.
func GrayTargets(events []nemesis.Event, load *workload.Load) []Target {
	var targets []Target
	for _, e := range events {
		if e.Gray {
			targets = append(targets, rateTarget(e, load))
		}
		if e.Wrong != "" {
			targets = append(targets, Target{What: e.Kind, Found: e.Wrong})
		}
	}
	return targets
}

func rateTarget(e nemesis.Event, load *workload.Load) Target {
	target := Target{What: fmt.Sprintf("%s: half the usual writes after %s", e.Kind, grayGrace), Found: "the machine stood still", Timed: true}
	usual, lowest := load.Acks.Rate(e.Groups[0], e.From-nemesis.GrayCalm, e.From), math.Inf(1)
	for from := e.From + grayGrace; from < e.From+nemesis.GrayHold; from += grayWindow {
		if load.Stalls.Within(from, from+grayWindow) < time.Second {
			lowest = math.Min(lowest, load.Acks.Rate(e.Groups[0], from, from+grayWindow))
			target.Found, target.Met = fmt.Sprintf("%.0f of %.0f a second", lowest, usual), usual > 0 && lowest >= usual/2
		}
	}
	return target
}
