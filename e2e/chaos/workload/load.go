package workload

import (
	"context"
	"fmt"
	"math"
	"math/rand"
	"sync"
	"sync/atomic"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/history"
)

const (
	clientsPerProxy = 12
	tellersPerProxy = 4 // clients that work on banks
	readers         = 8 // of the last reading
	readLimit       = 60 * time.Second
	mostWrong       = 20 // messages kept

	longestInCalm = time.Second // of an operation: what had taken longer when a fault began had suffered from another

	// Clients and proxies give nothing up within a second: shorter stalls explain no error. Longer ones do for as long as a group then
	// may lack a leader.
	leastExcuse = 500 * time.Millisecond
	afterStall  = 3 * time.Second
)

// DefaultThink is the longest pause of a client between two operations.
const DefaultThink = 30 * time.Millisecond

// Options of a load.
type Options struct {
	Proxies  []string // their addresses
	Password string   // empty: none
	Seed     int64
	Prefix   string             // of all keys: loads of one cluster must differ in it
	Groups   int                // shard groups, 1 to Groups; 0: one
	GroupOf  func(slot int) int // that owns a slot; nil: group 1 owns all
	Think    time.Duration      // the longest pause of a client between operations; 0: DefaultThink
}

// Load is the clients. Thread-safe, but for Start, StartTransfers, Stop, End and ReadAll.
type Load struct {
	Acks    *Acks
	Stalls  *Stalls
	Proxies []string // their addresses; may change only while no clients run

	password string
	think    time.Duration
	begin    time.Time
	end      time.Duration // in the run, of the load; 0: not yet
	random   *rand.Rand
	subjects *subjects
	banks    *subjects // nil until StartTransfers
	numbers  int64
	ctx      context.Context // ends the clients
	cancel   context.CancelFunc
	running  sync.WaitGroup

	fullUntil atomic.Int64 // in the run: no operation that began later may be answered -OOM
	quiet     atomic.Bool
	unready   sync.Map // a bool for each proxy's address

	mu        sync.Mutex
	counts    map[string]int // by outcome and reason
	failures  []Failure
	wrong     []string
	conflicts []history.Operation
}

// Failure is an operation that did not get its answer.
type Failure struct {
	Call, Return time.Duration
	Reason       string
}

// New makes a load on the proxies. The run begins now: all times count from here.
func New(o Options) *Load {
	if o.Think == 0 {
		o.Think = DefaultThink
	}
	if o.Groups == 0 {
		o.Groups = 1
	}
	if o.GroupOf == nil {
		o.GroupOf = func(int) int { return 1 }
	}
	return &Load{Acks: &Acks{}, Stalls: &Stalls{}, Proxies: o.Proxies, password: o.Password, think: o.Think, begin: time.Now(),
		random: rand.New(rand.NewSource(o.Seed)), subjects: newSubjects(o), counts: map[string]int{}}
}

// Now is the time in the run.
func (l *Load) Now() time.Duration { return time.Since(l.begin) }

var kinds = []habits{{limit: patience}, {limit: cluster.Scaled(impatience)}, {limit: cluster.Scaled(impatience), readsOnly: true}}

func (l *Load) now() int64 { return int64(l.Now()) }

func (l *Load) nextNumber() int { return int(atomic.AddInt64(&l.numbers, 1)) }

// Start runs the clients until Stop. Two thirds of them are impatient: they give an answer up long before the proxy does. Half of
// these only read.
func (l *Load) Start() {
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.running.Add(1)
	go func() {
		defer l.running.Done()
		l.Stalls.watch(l.ctx, l.Now)
	}()
	for i := 0; i < clientsPerProxy*len(l.Proxies); i++ {
		l.startClient(i, kinds[i%len(kinds)], l.subjects)
	}
}

// StartTransfers adds clients that move amounts between accounts in different groups. Call it once, between Start and Stop.
// These clients have no other work, so they do not change the gaps of the groups.
func (l *Load) StartTransfers() {
	l.banks = l.subjects.banks()
	for i := 0; i < tellersPerProxy*len(l.Proxies); i++ {
		l.startClient(clientsPerProxy*len(l.Proxies)+i, kinds[i%len(kinds)], l.banks)
	}
}

// SpreadPairs lets the clients of StartTransfers also use pairs of keys in different groups. Call it after StartTransfers.
func (l *Load) SpreadPairs() { l.banks.add(history.Pair, allGroups) }

// Transfers reports whether StartTransfers was called.
func (l *Load) Transfers() bool { return l.banks != nil }

func (l *Load) startClient(i int, h habits, pool *subjects) {
	ctx, c := l.ctx, newClient(l, l.proxiesOf(i), l.random.Int63(), fmt.Sprintf("c%d", i+1), h)
	l.running.Add(1)
	go func() {
		defer l.running.Done()
		c.run(ctx, pool)
	}()
}

func (l *Load) allSubjects() []*subject {
	all := append([]*subject{}, l.subjects.all...)
	if l.banks != nil {
		all = append(all, l.banks.all...)
	}
	return all
}

// proxiesOf a client: its own first, so that all have clients.
func (l *Load) proxiesOf(client int) []string {
	own := client % len(l.Proxies)
	return append(append([]string{}, l.Proxies[own:]...), l.Proxies[:own]...)
}

// Stop ends the clients; what is under way is waited for.
func (l *Load) Stop() {
	l.end = l.Now()
	l.cancel()
	l.running.Wait()
}

// End is when Stop was called; until then, now.
func (l *Load) End() time.Duration {
	if l.end == 0 {
		return l.Now()
	}
	return l.end
}

// SetQuiet begins or ends a time in which all clients only read.
func (l *Load) SetQuiet(quiet bool) { l.quiet.Store(quiet) }

// Quiet reports whether clients only read now.
func (l *Load) Quiet() bool { return l.quiet.Load() }

// SetReady reports a proxy's readiness probe. New connections prefer proxies that are ready, and open connections stay.
func (l *Load) SetReady(proxy string, ready bool) { l.unready.Store(proxy, !ready) }

func (l *Load) readyFirst(proxies []string) []string {
	var ready, rest []string
	for _, proxy := range proxies {
		if unready, _ := l.unready.Load(proxy); unready == true {
			rest = append(rest, proxy)
		} else {
			ready = append(ready, proxy)
		}
	}
	return append(ready, rest...)
}

// DisksFill says that disks are full on purpose, until DisksHaveRoom: -OOM is an answer meanwhile.
func (l *Load) DisksFill() { l.fullUntil.Store(math.MaxInt64) }

// DisksHaveRoom says that they have again, and that their groups know.
func (l *Load) DisksHaveRoom() { l.fullUntil.CompareAndSwap(math.MaxInt64, l.now()) }

// untimely says what is wrong with an answer that is right at other times; empty: nothing.
func (l *Load) untimely(op history.Operation, reason string) string {
	switch reason {
	case timedOut, unknown:
		if op.Return-op.Call < int64(leastWait) {
			return reason + " before the deadline"
		}
	case full:
		if op.Call > l.fullUntil.Load() {
			return reason + " while no disk is full"
		}
	}
	return ""
}

func (l *Load) count(op history.Operation, outcome Outcome, reason string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[label(outcome, reason)]++
	// A proxy that stops closes a connection after any reply. Between WATCH and EXEC the client cannot switch to another one.
	if outcome == Done || op.Verb == history.TransferByWatch && reason == broken {
		return
	}
	l.failures = append(l.failures, Failure{time.Duration(op.Call), time.Duration(op.Return), label(outcome, reason)})
	if outcome == Wrong && len(l.wrong) < mostWrong {
		took := time.Duration(op.Return - op.Call).Round(time.Millisecond)
		l.wrong = append(l.wrong, fmt.Sprintf("%s on a %s was answered %q after %s", op.Verb, op.Family, err, took))
	}
}

const conflict = "not executed: a watched key changed"

func (l *Load) countConflict(op history.Operation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[conflict]++
	l.conflicts = append(l.conflicts, op)
}

// Conflicts returns the transfers whose EXEC answered null.
func (l *Load) Conflicts() []history.Operation {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]history.Operation(nil), l.conflicts...)
}

func label(outcome Outcome, reason string) string {
	switch outcome {
	case Done:
		return "ok"
	case Unknown:
		return "unknown: " + reason
	case Refused:
		return "refused: " + reason
	}
	return "wrong: " + reason
}

// Counts are the operations so far, by outcome and reason.
func (l *Load) Counts() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	copied := map[string]int{}
	for k, v := range l.counts {
		copied[k] = v
	}
	return copied
}

// Wrong answers that clients got.
func (l *Load) Wrong() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]string{}, l.wrong...)
}

// FailuresWithin counts, by reason, the failures of operations that were under way between two times, but for what an earlier fault or
// a stall explains.
func (l *Load) FailuresWithin(from, to time.Duration) map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	counts := map[string]int{}
	for _, f := range l.failures {
		underWay := f.Call >= from-longestInCalm && f.Call <= to && f.Return >= from
		if underWay && l.Stalls.Within(f.Call-afterStall, f.Return) < leastExcuse {
			counts[f.Reason]++
		}
	}
	return counts
}

// ReadAll reads every subject that there ever was once more, until each has an answer: what was acknowledged is there now, or it
// is lost. The cluster must be well, and the clients stopped.
func (l *Load) ReadAll() error {
	work := make(chan *subject)
	var failed int64
	var wg sync.WaitGroup
	deadline := time.Now().Add(readLimit)
	for i := 0; i < readers; i++ {
		c := newClient(l, l.proxiesOf(i), 0, "reader", habits{limit: patience})
		wg.Add(1)
		go func() {
			defer wg.Done()
			defer c.redis.Close()
			for s := range work {
				if !c.readLast(s, deadline) {
					atomic.AddInt64(&failed, 1)
				}
			}
		}()
	}
	all := l.allSubjects()
	for _, s := range all {
		work <- s
	}
	close(work)
	wg.Wait()
	if failed > 0 {
		return fmt.Errorf("%d of %d subjects could not be read at the end", failed, len(all))
	}
	return nil
}

func (c *client) readLast(s *subject, deadline time.Time) bool {
	for {
		op := history.Operation{Subject: s.name, Family: s.family, Client: c.number, Verb: history.ReadOf(s.family), Call: c.load.now()}
		result, err := c.send(s, op)
		if err == nil {
			op.Result, op.Return = result, c.load.now()
			s.operations = append(s.operations, op)
			return true
		}
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(afterRefusal)
	}
}

// History is all operations that may have been executed, in order of subjects. The clients must have stopped.
func (l *Load) History() []history.Operation {
	var all []history.Operation
	for _, s := range l.allSubjects() {
		all = append(all, s.operations...)
	}
	return all
}
