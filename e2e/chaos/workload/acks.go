package workload

import (
	"sort"
	"sync"
	"time"
)

// AnyProxy stands for all of them together.
const AnyProxy = ""

// Acks are the times of acknowledged writes, by group and by way of which proxy. Thread-safe.
type Acks struct {
	mu    sync.Mutex
	times map[route][]time.Duration // ascending
}

type route struct {
	proxy string
	group int
}

// Add an acknowledgement.
func (a *Acks) Add(proxy string, group int, at time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.times == nil {
		a.times = map[route][]time.Duration{}
	}
	for _, way := range []route{{proxy, group}, {AnyProxy, group}} {
		times := append(a.times[way], at)
		for i := len(times) - 1; i > 0 && times[i] < times[i-1]; i-- {
			times[i], times[i-1] = times[i-1], times[i]
		}
		a.times[way] = times
	}
}

// LongestGap is the longest time without an acknowledged write of the group, of those that begin in [from, to]; one that goes on
// until `now` counts as long as it is. What came before `from` does not count.
func (a *Acks) LongestGap(proxy string, group int, from, to, now time.Duration) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	times := a.times[route{proxy, group}]
	last, longest := from, time.Duration(0)
	for i := sort.Search(len(times), func(i int) bool { return times[i] > from }); ; i++ {
		next := now
		if i < len(times) {
			next = times[i]
		}
		if next-last > longest {
			longest = next - last
		}
		if last = next; i >= len(times) || last > to {
			return longest
		}
	}
}

// Rate returns the group's acknowledged writes per second in (from, to].
func (a *Acks) Rate(group int, from, to time.Duration) float64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	times := a.times[route{AnyProxy, group}]
	upTo := func(at time.Duration) int { return sort.Search(len(times), func(i int) bool { return times[i] > at }) }
	return float64(upTo(to)-upTo(from)) / (to - from).Seconds()
}

// Since is true when a write of the group was acknowledged after that time.
func (a *Acks) Since(proxy string, group int, at time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	times := a.times[route{proxy, group}]
	return len(times) > 0 && times[len(times)-1] > at
}
