package workload

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/history"
)

type replyError string

func (e replyError) Error() string { return string(e) }
func (replyError) RedisError()     {}

func TestClassify(t *testing.T) {
	cases := []struct {
		err  error
		want Outcome
	}{
		{nil, Done},
		{replyError("TIMEOUT no leader"), Refused},
		{replyError("OOM the disk is full"), Refused},
		{replyError("UNKNOWN the connection broke"), Unknown},
		{replyError("ERR syntax error"), Wrong},
		{&net.OpError{Op: "dial", Err: errors.New("refused")}, Refused},
		{&net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}, Unknown},
		{os.ErrDeadlineExceeded, Unknown},
		{&net.OpError{Op: "read", Err: net.ErrClosed}, Unknown},
		{os.NewSyscallError("read", syscall.ECONNRESET), Unknown},
		{io.EOF, Unknown},
		{io.ErrUnexpectedEOF, Unknown},
		{errors.New(`redis: can't parse int reply: "+OK"`), Wrong},
	}
	for _, c := range cases {
		if got, _ := Classify(c.err); got != c.want {
			t.Errorf("%v: %v, want %v", c.err, got, c.want)
		}
	}
}

func TestLongestGap(t *testing.T) {
	acks := &Acks{}
	for _, at := range []time.Duration{10, 20, 90, 80, 100} {
		acks.Add("a", 1, at)
	}
	cases := []struct{ group, from, to, now, want int }{
		{1, 0, 15, 200, 10},    // 0-10, 10-20
		{1, 15, 30, 200, 60},   // begins within, ends later
		{1, 50, 60, 200, 30},   // what came before does not count
		{1, 95, 300, 250, 150}, // still going on
		{2, 0, 100, 120, 120},
	}
	for _, c := range cases {
		got := acks.LongestGap(AnyProxy, c.group, time.Duration(c.from), time.Duration(c.to), time.Duration(c.now))
		if got != time.Duration(c.want) {
			t.Errorf("group %d, %d to %d: %d, want %d", c.group, c.from, c.to, got, c.want)
		}
	}
}

func TestAcksSince(t *testing.T) {
	acks := &Acks{}
	acks.Add("a", 1, 20)
	acks.Add("a", 1, 10)
	acks.Add("b", 2, 30)
	if !acks.Since(AnyProxy, 1, 19) || acks.Since(AnyProxy, 1, 20) || !acks.Since(AnyProxy, 2, 29) {
		t.Error("by any proxy")
	}
	if !acks.Since("a", 1, 19) || acks.Since("a", 1, 20) || acks.Since("b", 1, 0) || acks.Since("a", 2, 0) {
		t.Error("by one")
	}
}

func TestBoth(t *testing.T) {
	if got, err := both([]interface{}{"x", nil}, nil); err != nil || got != history.Both("x", history.None) {
		t.Errorf("%q, %v", got, err)
	}
	for _, values := range [][]interface{}{{"x"}, {"x", int64(1)}, {"x", "y", "z"}, {"x", "y", int64(1)}} {
		if got, err := both(values, nil); err == nil {
			t.Errorf("%v is taken for %q", values, got)
		}
	}
}

func TestStalls(t *testing.T) {
	stalls := &Stalls{}
	stalls.Add(10, 20)
	stalls.Add(30, 35)
	cases := []struct{ from, to, want time.Duration }{{0, 9, 0}, {0, 10, 10}, {15, 16, 10}, {20, 29, 10}, {21, 29, 0}, {20, 30, 15}}
	for _, c := range cases {
		if got := stalls.Within(c.from, c.to); got != c.want {
			t.Errorf("%d to %d: %d, want %d", c.from, c.to, got, c.want)
		}
	}
}

func TestFailuresWithin(t *testing.T) {
	const second, minute = time.Second, time.Minute
	cases := []struct {
		call, end time.Duration
		stall     time.Duration // that begins a second before the call
		want      int
	}{
		{minute + second, minute + 2*second, 0, 1},
		{minute - second/2, minute + second, 0, 1},          // under way at the beginning
		{minute - 2*second, minute + second, 0, 0},          // held up before it
		{minute - second/2, minute - 1, 0, 0},               // over
		{2*minute + 1, 3 * minute, 0, 0},                    // later
		{minute + second, minute + 2*second, second / 4, 1}, // a short stall explains nothing
		{minute + second, minute + 2*second, second, 0},
	}
	for _, c := range cases {
		load := New(Options{})
		load.Stalls.Add(c.call-second, c.call-second+c.stall)
		load.count(history.Operation{Call: int64(c.call), Return: int64(c.end)}, Unknown, unknown, nil)
		if got := load.FailuresWithin(minute, 2*minute)["unknown: UNKNOWN"]; got != c.want {
			t.Errorf("from %s to %s, %s of them stalled: %d, want %d", c.call, c.end, c.stall, got, c.want)
		}
	}
}

func oneGroup(int) int { return 1 }

func TestSubjectsKeysAreInItsGroup(t *testing.T) {
	if slot := slotOf("123456789"); slot != (0x31C3&16383)>>4 {
		t.Errorf("slot %d", slot)
	}
	for number := 1; number < 50; number++ {
		for group := 1; group <= cluster.Groups; group++ {
			s := newSubject(fmt.Sprint(number), history.Pair, group, cluster.GroupOfSlot)
			tag := s.keys[1][1 : len(s.keys[1])-len("}second")]
			if cluster.GroupOfSlot(slotOf(tag)) != group {
				t.Errorf("%s is not in group %d", tag, group)
			}
		}
	}
}

// Else the histories of two loads are one that is not linearizable.
func TestLoadsWithDifferentPrefixesShareNoKey(t *testing.T) {
	keys := map[string]bool{}
	for _, prefix := range []string{"", "a-", "b-"} {
		for _, s := range New(Options{Prefix: prefix, Groups: cluster.Groups, GroupOf: cluster.GroupOfSlot}).subjects.all {
			for _, key := range s.keys {
				if keys[key] {
					t.Errorf("%s is used twice", key)
				}
				keys[key] = true
			}
		}
	}
	if len(keys) != 3*cluster.Groups*(len(liveFamilies)+1) {
		t.Errorf("%d keys", len(keys))
	}
}

func TestSubjectIsReplacedWhenWorn(t *testing.T) {
	s := newSubject("register", history.Register, 1, oneGroup)
	for i := 0; i < mostOpen; i++ {
		if s.worn() || !s.enter(false) {
			t.Fatalf("worn after %d open operations", i)
		}
		s.leave(&history.Operation{Return: history.Open})
	}
	if !s.worn() {
		t.Error("not worn")
	}
}

func TestClientsOnlyReadWhileItIsQuiet(t *testing.T) {
	load := New(Options{})
	c := newClient(load, nil, 1, "c", habits{limit: patience})
	defer c.redis.Close()
	for _, quiet := range []bool{true, false} {
		load.SetQuiet(quiet)
		writes := false
		for i := 0; i < 100; i++ {
			writes = writes || !c.next(load.subjects.all[0]).Verb.Reads()
		}
		if writes == quiet {
			t.Errorf("quiet: %v, writes: %v", quiet, writes)
		}
	}
}

func TestNewConnectionsPreferReadyProxies(t *testing.T) {
	load := New(Options{Proxies: []string{"a", "b"}})
	for _, ready := range []bool{false, true} {
		load.SetReady("a", ready)
		if got := load.readyFirst(load.Proxies); len(got) != 2 || (got[0] == "a") != ready {
			t.Errorf("a is ready: %v; the order is %v", ready, got)
		}
	}
}
