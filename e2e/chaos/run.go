package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/commands"
	"eraftkdb/e2e/chaos/history"
	"eraftkdb/e2e/chaos/locks"
	"eraftkdb/e2e/chaos/mover"
	"eraftkdb/e2e/chaos/nemesis"
	"eraftkdb/e2e/chaos/report"
	"eraftkdb/e2e/chaos/workload"
)

// A history with fewer acknowledged operations proves nothing.
const leastOperations = 1000

// For the last move, once all faults are healed.
var lastMoveLimit = cluster.Scaled(60 * time.Second)

type options struct {
	build, binaries, dir string
	ctl                  string
	old                  string // the programs that an upgrade begins with; empty: the run injects faults
	onlyCommands         bool
	length               time.Duration
	grayEvery            time.Duration // 0: no gray faults
	seed                 int64
	keep, loopback       bool
	slowDisks            bool
	judged               bool   // by times, too
	unconfined           string // why there are no namespaces; empty: there are
}

// drawer is the program that draws commands. It belongs to this checkout, whichever servers run.
func (o options) drawer() string { return filepath.Join(o.build, "bin", "kdb-draw") }

// clockLibrary makes the clocks of any release's servers wrong. It is empty for a run without faults.
func (o options) clockLibrary() string {
	if o.old != "" || o.onlyCommands {
		return ""
	}
	return filepath.Join(o.build, "e2e", "harness", "libwrong_clock.so")
}

// run is one run from an empty directory to its report.
type run struct {
	options
	started time.Time
	report  report.Report
	cluster *cluster.Cluster
	load    *workload.Load
	drawing *commands.Load
	nemesis *nemesis.Nemesis
	mover   *mover.Mover

	fatalLogs map[string]bool
	holds     []locks.Hold
	upgraded  nemesis.Upgraded
	compared  bool // the last hash check found all replicas equal

	mu       sync.Mutex
	failures []string
}

func newRun(o options) *run {
	return &run{options: o, started: time.Now(), fatalLogs: map[string]bool{}}
}

func (r *run) say(format string, args ...interface{}) {
	fmt.Printf("[%s] %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (r *run) fail(format string, args ...interface{}) {
	text := fmt.Sprintf(format, args...)
	r.say("FAILED: %s", text)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, text)
}

func (r *run) failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.failures) > 0
}

// play returns the exit code.
func (r *run) play(ctx context.Context) int {
	r.say("%s; servers of %s", r.rerun(), r.binaries)
	if err := r.prepare(); err != nil {
		r.fail("%v", err)
		return exitFailed
	}
	defer r.cluster.KillAll()
	if err := r.cluster.Start(ctx); err != nil {
		r.fail("%v", err)
	} else if err := r.tour(ctx); err != nil {
		r.fail("%v", err)
	} else if r.onlyCommands {
		for _, form := range r.drawing.Strays() {
			r.fail("the command of the form %q is not in the table", form)
		}
	} else {
		r.harm(ctx)
		r.judge(ctx)
	}
	return r.finish()
}

// tour makes both loads, and sends every form once. That includes FLUSHALL, so it comes before the judged clients start.
func (r *run) tour(ctx context.Context) (err error) {
	proxies := r.cluster.ProxyAddresses()
	r.load = workload.New(workload.Options{Proxies: proxies, Seed: r.seed, Groups: cluster.Moving, GroupOf: cluster.GroupOfSlot})
	if r.drawing, err = commands.New(ctx, commands.Options{Proxies: proxies, Seed: r.seed, Program: r.drawer(), Quiet: r.load.Quiet}); err != nil {
		return err
	}
	return r.drawing.Tour(ctx)
}

func (r *run) prepare() error {
	if err := os.RemoveAll(r.dir); err != nil {
		return err
	}
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	var network cluster.Network = cluster.Loopback{Reason: r.unconfined}
	var err error
	if r.unconfined == "" {
		if network, err = cluster.NewNamespaces(cluster.Hosts()); err != nil {
			return err
		}
	}
	r.skips(network)
	if r.grayEvery > 0 && (r.unconfined != "" || !r.slowDisks) {
		r.skip("gray faults: they need namespaces, and the servers of power_off")
		r.grayEvery = 0
	}
	release := cluster.Release{Binaries: r.binaries, Leases: r.seed%2 != 0}
	if r.old != "" {
		release = cluster.Release{Binaries: r.old}
	}
	r.cluster, err = cluster.New(cluster.Options{Release: release, Seed: r.seed, Ctl: r.ctl,
		Dir: filepath.Join(r.dir, "cluster"), SmallDisks: r.unconfined == "", SlowDisks: r.slowDisks, Named: r.grayEvery > 0,
		ClockLibrary: r.clockLibrary(), OnEnd: func(what string) { r.fail("%s", what) }}, network)
	return err
}

// skips says loudly what this machine does not permit.
func (r *run) skips(network cluster.Network) {
	wires, why := network.Wires()
	if wires == nil {
		r.skip("partitions, packet loss and delay, full disks: %s", why)
	} else if err := wires.CanDelay(); err != nil {
		r.skip("packet delay: %v", err)
	}
}

func (r *run) skip(format string, args ...interface{}) {
	text := fmt.Sprintf(format, args...)
	r.say("SKIPPED: %s", text)
	r.report.Skipped = append(r.report.Skipped, text)
}

// harm runs the loads and the moves, with faults or with an upgrade.
func (r *run) harm(ctx context.Context) {
	r.nemesis = nemesis.New(r.cluster, r.load, r.drawing, r.seed, r.say)
	r.load.Start()
	r.drawing.Start()
	finishMoves := r.startMoves(ctx)
	r.load.StartTransfers()
	r.load.SpreadPairs()
	if r.old == "" {
		locking := locks.Start(locks.Options{Proxies: r.cluster.ProxyAddresses(), Seed: r.seed, Now: r.load.Now, Quiet: r.load.Quiet})
		r.rounds(ctx)
		r.judgeLocks(locking)
	} else if err := r.nemesis.Upgrade(ctx, r.old, r.binaries, &r.upgraded); err != nil {
		r.fail("%v", err)
	}
	finishMoves()
	r.load.Stop()
	r.drawing.Stop()
}

// rounds injects faults for the time that was asked for. It ends early at the first failure.
func (r *run) rounds(ctx context.Context) {
	began := time.Now()
	deadline := began.Add(r.length)
	for ctx.Err() == nil && !r.failed() && time.Now().Before(deadline) {
		if err := r.nemesis.Round(ctx, deadline); err != nil {
			r.fail("%v", err)
		} else if err := r.nemesis.Gray(ctx, nemesis.GrayDue(time.Since(began), r.length, r.grayEvery)); err != nil {
			r.fail("%v", err)
		}
		r.say("operations: %s", report.Counts(r.load.Counts()))
		r.scanLogs()
	}
}

func (r *run) judgeLocks(locking *locks.Load) {
	holds, wrong := locking.Stop()
	r.holds = holds
	for _, violation := range append(wrong, locks.Judge(holds)...) {
		r.fail("%s", violation)
	}
}

// startMoves moves slots in the background. The function that it returns waits for the last move.
func (r *run) startMoves(ctx context.Context) func() {
	r.mover = mover.New(r.cluster.Admin, r.load.Now, r.seed)
	ctx, cancel := context.WithCancel(ctx)
	stop, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		if err := r.mover.Run(ctx, stop); err != nil {
			r.fail("%v", err)
		}
	}()
	return func() {
		defer cancel()
		close(stop)
		defer time.AfterFunc(lastMoveLimit, cancel).Stop()
		<-ended
	}
}

// judge reads all back, has the replicas compared, ends the servers, and asks the checkers.
func (r *run) judge(ctx context.Context) {
	if ctx.Err() != nil {
		r.fail("interrupted")
	}
	for _, wrong := range append(r.load.Wrong(), r.drawing.Summary().Wrong...) {
		r.fail("a client got what nobody may get: %s", wrong)
	}
	if !r.failed() {
		if err := r.load.ReadAll(); err != nil {
			r.fail("%v", err)
		}
		r.compare(ctx)
		for _, err := range r.cluster.Stop() {
			r.fail("%v", err)
		}
	}
	r.scanLogs()
	operations := r.load.History()
	r.report.Operations = r.load.Counts()
	if ok := r.report.Operations["ok"]; !r.failed() && ok < leastOperations {
		r.fail("%d operations were acknowledged: fewer than %d prove nothing", ok, leastOperations)
	}
	r.say("judging %d operations", len(operations))
	verdict := history.Check(operations, r.dir)
	for _, violation := range verdict.Violations {
		r.fail("%s", violation)
	}
	r.report.Subjects, r.report.Checked, r.report.Open = verdict.Subjects, verdict.Operations, verdict.Open
	r.keepHistory(operations)
}

func (r *run) compare(ctx context.Context) {
	if err := r.cluster.CheckQuarantine(); err != nil {
		r.fail("%v", err)
	} else if filling := r.cluster.FillingDisks(); len(filling) > 0 {
		r.skip("the last comparison of replicas: the disks of %s fill up", strings.Join(filling, ", "))
	} else if err := r.cluster.AwaitCompared(ctx); err != nil {
		r.fail("%v", err)
	} else {
		r.compared = true
	}
}

func (r *run) keepHistory(operations []history.Operation) {
	if !r.failed() && !r.keep {
		return
	}
	path := filepath.Join(r.dir, "history.jsonl.gz")
	if err := history.Write(path, operations); err != nil {
		r.fail("%v", err)
	}
	r.report.Recheck = fmt.Sprintf("cd e2e/chaos && go run . check %s", path)
}

// These log lines fail the run: critical ones, replicas that differ, quarantines, failed checks, sanitizers and aborts. A log also
// shows a quarantine whose server was replaced later.
var fatal = regexp.MustCompile(`^\S+Z C |the group's hash check: |is in quarantine|check failed: |ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|` +
	`: runtime error: |terminate called`)

// scanLogs fails the run with the first fatal line of each log. It skips logs that have failed it before.
func (r *run) scanLogs() {
	logs, _ := filepath.Glob(filepath.Join(r.cluster.Dir, "logs", "*.log"))
	for _, path := range logs {
		if r.fatalLogs[path] {
			continue
		}
		file, err := os.Open(path)
		if err != nil {
			r.fail("%v", err)
			continue
		}
		lines := bufio.NewScanner(file)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			if fatal.MatchString(lines.Text()) {
				r.fail("%s: %s", filepath.Base(path), lines.Text())
				r.fatalLogs[path] = true
				break
			}
		}
		file.Close()
	}
}

// measure is about the faults: how long they kept clients waiting, and that nobody notices what is planned.
func (r *run) measure() {
	stalls, total := r.load.Stalls.All()
	r.report.Stalls, r.report.Stalled = stalls, total.Seconds()
	r.report.Kinds = report.KindsOf(r.nemesis.Events, r.load)
	r.report.Moves = report.MovesOf(r.mover.Steps, r.nemesis.Events, r.load)
	r.report.Recovery = report.SpreadOf(r.nemesis.Recoveries)
	targets := append(report.TargetsOf(r.report.Kinds), report.MovesTarget(r.report.Moves))
	if r.old == "" {
		targets = append(append(targets, report.RoundTargets(r.report.Kinds)...), report.OpMemoryTarget(*r.report.Commands), report.LocksTarget(r.holds))
	} else {
		targets = append(targets, report.UpgradeTarget(r.upgraded), report.EqualTarget(r.compared))
	}
	targets = append(targets, report.GrayTargets(r.nemesis.Events, r.load)...)
	if r.load.Transfers() {
		targets = append(targets, report.TransfersTarget(r.load.History()), report.ConflictsTarget(r.load.Conflicts(), r.load.History()))
	}
	r.report.Targets = append(r.report.Targets, targets...)
}

func (r *run) checkTargets() {
	if r.failed() {
		return // before its time: the report says what was missed
	}
	for _, t := range r.report.Targets {
		if !t.Met && (r.judged || !t.Timed) {
			r.fail("%s: %s", t.What, t.Found)
		}
	}
}

// finish writes the report and returns the exit code.
func (r *run) finish() int {
	if r.drawing != nil {
		r.drawing.Close()
		summary := r.drawing.Summary()
		r.report.Commands, r.report.Targets = &summary, []report.Target{report.CommandsTarget(summary)}
	}
	if r.nemesis != nil {
		r.measure()
	}
	r.checkTargets()
	r.report.Verdict = "ok"
	r.report.Failures = r.failures
	if r.failed() {
		r.report.Verdict = "FAILED"
	}
	r.report.Started, r.report.Seconds, r.report.Seed = r.started, time.Since(r.started).Seconds(), r.seed
	r.report.Versions = r.versions()
	r.report.Cluster = fmt.Sprintf("%d kdb-meta, %d groups of %d kdb-kv, %d kdb-proxy, each on a host of its own",
		cluster.Members, cluster.Groups, cluster.Members, cluster.Proxies)
	r.report.Rerun = r.rerun()
	if err := r.report.Write(r.dir); err != nil {
		r.fail("%v", err)
	}
	fmt.Println(r.report.Markdown())
	r.say("%s; report: %s", r.report.Verdict, filepath.Join(r.dir, "report.md"))
	if r.failed() {
		r.cluster.KillAll()
		if err := r.cluster.SaveDisks(filepath.Join(r.dir, "disks")); err != nil {
			r.say("not all data of kv servers are kept: %v", err)
		}
		r.say("kept: %s", r.dir)
		return exitFailed
	}
	return 0
}

func (r *run) rerun() string {
	switch {
	case r.onlyCommands:
		return "ctest --test-dir build/release -R process.chaos_commands"
	case r.old != "":
		return fmt.Sprintf("make upgrade-test OLD=%s NEW=%s SEED=%d", r.old, r.binaries, r.seed)
	case r.grayEvery == 0:
		return fmt.Sprintf("make chaos MINUTES=%g SEED=%d GRAY_EVERY=0", r.length.Minutes(), r.seed)
	}
	return fmt.Sprintf("make chaos MINUTES=%g SEED=%d", r.length.Minutes(), r.seed)
}

func (r *run) versions() []string {
	versions := []string{runtime.Version(), fmt.Sprintf("%d processors", runtime.NumCPU())}
	if r.old != "" {
		if out, err := exec.Command(filepath.Join(r.old, "kdb-kv"), "--version").Output(); err == nil {
			versions = append(versions, "upgraded from "+strings.TrimSpace(string(out)))
		}
	}
	for _, argv := range [][]string{{filepath.Join(r.binaries, "kdb-kv"), "--version"}, {"uname", "-sr"},
		{"git", "-C", r.build, "log", "-1", "--format=commit %h"}} {
		if out, err := exec.Command(argv[0], argv[1:]...).Output(); err == nil {
			versions = append(versions, strings.TrimSpace(string(out)))
		}
	}
	return versions
}
