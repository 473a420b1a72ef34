package kube

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"eraftkdb/e2e/chaos/workload"
)

const (
	ledgerPause    = 10 * time.Millisecond
	ledgerPatience = 2 * time.Second
)

// ledger writes new keys to the slots that one group has at first, and remembers when each was acknowledged.
type ledger struct {
	e    *env
	gid  int
	stop func()

	mu   sync.Mutex
	keys []string
	acks []time.Time
}

// startLedger returns when the group has acknowledged a write.
func (e *env) startLedger(groups []group, gid int) *ledger {
	e.Helper()
	client := redis.NewClient(&redis.Options{Addr: e.address(), Password: e.password(), MaxRetries: -1,
		DialTimeout: ledgerPatience, ReadTimeout: ledgerPatience})
	ctx, cancel := context.WithCancel(e.ctx)
	done := make(chan struct{})
	l := &ledger{e: e, gid: gid, stop: func() { cancel(); <-done }}
	e.Cleanup(l.stop)
	go func() {
		defer close(done)
		defer client.Close()
		for i := 0; ctx.Err() == nil; i++ {
			key := workload.TagIn(fmt.Sprintf("ledger:%d:%d", gid, i), gid, func(slot int) int { return ownerOf(groups, slot) })
			if client.Set(ctx, key, key, 0).Err() == nil {
				l.mu.Lock()
				l.keys, l.acks = append(l.keys, key), append(l.acks, time.Now())
				l.mu.Unlock()
			}
			time.Sleep(ledgerPause)
		}
	}()
	l.awaitWrite()
	return l
}

// awaitWrite waits for one more acknowledgement.
func (l *ledger) awaitWrite() {
	l.e.Helper()
	since := time.Now()
	l.e.until(recovery, fmt.Sprintf("the slots of group %d take a write", l.gid), func() string {
		l.mu.Lock()
		defer l.mu.Unlock()
		if len(l.acks) > 0 && l.acks[len(l.acks)-1].After(since) {
			return ""
		}
		return "they do not"
	})
}

// finish stops writing, and reads all back. Only writes that were acknowledged between the two times may be missing.
func (l *ledger) finish(from, to time.Time) {
	e := l.e
	e.Helper()
	l.stop()
	pipe := e.connect("my", 0).Pipeline()
	for _, key := range l.keys {
		pipe.Get(e.ctx, key)
	}
	replies, err := pipe.Exec(e.ctx)
	if err != nil && err != redis.Nil {
		e.Fatal(err)
	}
	before, excused, wrong := 0, 0, 0
	for i, key := range l.keys {
		if l.acks[i].Before(from) {
			before++
		}
		value, err := replies[i].(*redis.StringCmd).Result()
		switch {
		case value == key:
		case err == redis.Nil && l.acks[i].After(from) && l.acks[i].Before(to):
			excused++
		default:
			if wrong++; wrong == 1 {
				e.Errorf("%s was acknowledged at %s, and is %q: %v", key, l.acks[i].UTC().Format(time.RFC3339Nano), value, err)
			}
		}
	}
	if before == 0 {
		e.Errorf("group %d acknowledged no write before %s", l.gid, from)
	}
	e.Logf("group %d acknowledged %d writes, %d of them before %s; %d were lost as reported, and %d are wrong", l.gid, len(l.keys),
		before, from.UTC().Format(time.RFC3339Nano), excused, wrong)
}
