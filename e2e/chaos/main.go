// kdb-chaos runs an ERaftKDB cluster of real processes under load and faults, and judges what clients saw.
//
//	kdb-chaos run --build build/release --minutes 3     the report is in DIR/report.md and report.json
//	kdb-chaos run --upgrade-from OLD --binaries NEW     a rolling upgrade instead of the faults
//	kdb-chaos run --only-commands                       sends each form of each command once
//	kdb-chaos check HISTORY                             judges a kept history again
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"eraftkdb/e2e/chaos/history"
	"eraftkdb/e2e/chaos/nemesis"
	"eraftkdb/e2e/chaos/sandbox"
)

const (
	exitFailed = 1
	exitUsage  = 2
)

func main() {
	if len(os.Args) < 2 {
		usage()
	}
	switch os.Args[1] {
	case "run":
		os.Exit(runCommand(os.Args[2:]))
	case "check":
		os.Exit(checkCommand(os.Args[2:]))
	}
	usage()
}

func usage() {
	fmt.Fprintln(os.Stderr, "usage: kdb-chaos run [flags]; kdb-chaos check HISTORY; see kdb-chaos run --help")
	os.Exit(exitUsage)
}

func parse(args []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("kdb-chaos run", flag.ExitOnError)
	flags.StringVar(&o.build, "build", "build/release", "CMake's build directory")
	flags.StringVar(&o.binaries, "binaries", "", "directory of the servers' programs (default: power_off in --build, whose disks forget what was not synced, and can stall)")
	flags.StringVar(&o.dir, "dir", "build/chaos", "where the report goes, and data and logs while it runs; it is emptied first")
	flags.StringVar(&o.old, "upgrade-from", "", "directory of the previous release's programs: start with these, and upgrade to --binaries (default: bin in --build) instead of injecting faults")
	flags.BoolVar(&o.onlyCommands, "only-commands", false, "only check that every write command has a form, and that every form succeeds")
	minutes := flags.Float64("minutes", 3, "of the faults")
	flags.DurationVar(&o.grayEvery, "gray-every", nemesis.GrayEvery, "add one gray fault of 30 s for each such period; 0 adds none")
	flags.Int64Var(&o.seed, "seed", time.Now().UnixNano()%1e9, "of all choices")
	flags.BoolVar(&o.loopback, "loopback", false, "without namespaces of its own: no partitions, no full disks")
	flags.BoolVar(&o.judged, "judge", false, "fail when clients wait for longer than they may; for a machine that does nothing else")
	flags.BoolVar(&o.keep, "keep", false, "keep the history of a success, too")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	o.length = time.Duration(*minutes * float64(time.Minute))
	if o.old != "" && o.onlyCommands {
		return o, errors.New("--upgrade-from and --only-commands exclude each other")
	}
	if o.old != "" || o.onlyCommands {
		o.grayEvery = 0
	}
	if o.binaries == "" && o.old != "" {
		o.binaries = filepath.Join(o.build, "bin")
	} else if o.binaries == "" {
		o.binaries, o.slowDisks = filepath.Join(o.build, "power_off"), true
	}
	o.ctl = filepath.Join(o.binaries, "kdbctl")
	if _, err := os.Stat(o.ctl); err != nil {
		o.ctl = filepath.Join(o.build, "bin", "kdbctl")
	}
	for _, path := range []*string{&o.build, &o.binaries, &o.dir, &o.ctl, &o.old} {
		if *path == "" {
			continue
		}
		absolute, err := filepath.Abs(*path)
		if err != nil {
			return o, err
		}
		*path = absolute
	}
	if _, err := os.Stat(o.drawer()); err != nil {
		return o, fmt.Errorf("build the target kdb-draw, or name another --build: %w", err)
	}
	if _, err := os.Stat(o.clockLibrary()); o.clockLibrary() != "" && err != nil {
		return o, fmt.Errorf("build the target wrong_clock, or name another --build: %w", err)
	}
	return o, checkPrograms(o.old, o.binaries)
}

// checkPrograms fails if a server's program is missing, so that an upgrade does not find that out halfway.
func checkPrograms(directories ...string) error {
	for _, directory := range directories {
		for _, program := range []string{"kdb-kv", "kdb-meta", "kdb-proxy"} {
			if _, err := os.Stat(filepath.Join(directory, program)); directory != "" && err != nil {
				return fmt.Errorf("%s is not a directory with the servers' programs: %w", directory, err)
			}
		}
	}
	return nil
}

func runCommand(args []string) int {
	o, err := parse(args)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return exitUsage
	}
	if o.loopback {
		o.unconfined = "--loopback was given"
	} else if !sandbox.Inside() {
		code, err := sandbox.Run(append(args, fmt.Sprintf("--seed=%d", o.seed)))
		if err == nil {
			return code
		}
		o.unconfined = err.Error()
	} else if err := sandbox.Prepare(); err != nil {
		sandbox.Refuse(err)
		return exitFailed
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()
	return newRun(o).play(ctx)
}

func checkCommand(args []string) int {
	if len(args) != 1 {
		usage()
	}
	operations, err := history.Read(args[0])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return exitUsage
	}
	verdict := history.Check(operations, filepath.Dir(args[0]))
	fmt.Printf("%d operations on %d subjects, %d open\n", verdict.Operations, verdict.Subjects, verdict.Open)
	for _, violation := range verdict.Violations {
		fmt.Println("FAILED:", violation)
	}
	if len(verdict.Violations) > 0 {
		return exitFailed
	}
	fmt.Println("ok")
	return 0
}
