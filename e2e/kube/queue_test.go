package kube

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	queueWorkers = 3
	// The producer pauses at this backlog, so that the queue drains quickly at the end.
	queueBacklog = 50
	queuePause   = 20 * time.Millisecond
	jobsPerPhase = 200
)

// finishJob declares only the worker's list. It builds the other keys itself, as the scripts of BullMQ and RQ do.
var finishJob = redis.NewScript(`
local job = 'job:' .. ARGV[1]
local payload = redis.call('get', job)
if payload ~= 'payload ' .. ARGV[1] then return redis.error_reply(job .. ' has ' .. tostring(payload)) end
if redis.call('lrem', KEYS[1], 0, ARGV[1]) ~= 1 then return redis.error_reply(job .. ' is not active once') end
redis.call('del', job)
return redis.call('hincrby', 'queue:done', ARGV[1], 1)`)

// jobQueue is one producer and a few workers in database 0. None of its keys has a tag.
type jobQueue struct {
	client             *redis.Client // it must not retry
	enqueued, finished atomic.Int64
	closed, stopped    atomic.Bool // closed ends the producer, and stopped ends the workers too
	failure            atomic.Pointer[error]
	running            sync.WaitGroup
}

// scaleBeneathQueue goes from one group to three and back, while the queue works.
func scaleBeneathQueue(e *env) {
	s := e.startScaling(fewKeys)
	q := startQueue(e.ctx, s.client)
	defer q.stop()
	e.awaitJobs(q, q.finished.Load()+jobsPerPhase)
	s.scale(3)
	e.awaitJobs(q, q.finished.Load()+jobsPerPhase)
	e.until(recovery, "kdbctl shows the queue's rounds", func() string {
		var rounds struct{ Patterns []struct{ Command string } }
		e.kdbctl(&rounds, "rounds")
		if len(rounds.Patterns) == 0 {
			return "it shows none"
		}
		return ""
	})
	e.Log(e.kubectl("exec", "my-meta-0", "--", "kdbctl", "rounds"))
	s.scale(1)
	e.awaitJobs(q, q.finished.Load()+jobsPerPhase)

	q.closed.Store(true)
	e.until(recovery, "the queue is empty", func() string { return e.jobsLeft(q, q.enqueued.Load()) })
	q.stop()
	if err := q.check(e.ctx); err != nil {
		e.Error(err)
	}
	e.Logf("%d jobs", q.finished.Load())
	s.finish()
}

func (e *env) awaitJobs(q *jobQueue, count int64) {
	e.Helper()
	e.until(recovery, fmt.Sprintf("%d jobs are done", count), func() string { return e.jobsLeft(q, count) })
}

// jobsLeft is empty once this many jobs are done. It ends the case if a client had an error.
func (e *env) jobsLeft(q *jobQueue, count int64) string {
	e.Helper()
	if err := q.failure.Load(); err != nil {
		e.Fatal(*err)
	}
	if done := q.finished.Load(); done < count {
		return fmt.Sprintf("%d of %d jobs are done", done, count)
	}
	return ""
}

func startQueue(ctx context.Context, client *redis.Client) *jobQueue {
	q := &jobQueue{client: client}
	q.repeat(func() error { return q.produce(ctx) })
	for i := 0; i < queueWorkers; i++ {
		active := activeList(i)
		q.repeat(func() error { return q.work(ctx, active) })
	}
	return q
}

func activeList(worker int) string { return fmt.Sprintf("active:%d", worker) }

// repeat runs the step in the background until the queue stops, or the step fails.
func (q *jobQueue) repeat(step func() error) {
	q.running.Add(1)
	go func() {
		defer q.running.Done()
		for !q.stopped.Load() {
			if err := step(); err != nil {
				q.failure.CompareAndSwap(nil, &err)
				return
			}
		}
	}()
}

func (q *jobQueue) stop() {
	q.stopped.Store(true)
	q.running.Wait()
}

func (q *jobQueue) produce(ctx context.Context) error {
	time.Sleep(queuePause)
	if q.enqueued.Load()-q.finished.Load() >= queueBacklog {
		return nil
	}
	// The job counts before closed is read. So a reader that has closed the queue misses no job.
	id := q.enqueued.Add(1)
	if q.closed.Load() {
		q.enqueued.Add(-1)
		return nil
	}
	if _, err := q.client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.LPush(ctx, "queue:waiting", id)
		p.Set(ctx, fmt.Sprintf("job:%d", id), fmt.Sprintf("payload %d", id), 0)
		return nil
	}); err != nil {
		return fmt.Errorf("enqueueing job %d: %w", id, err)
	}
	return nil
}

func (q *jobQueue) work(ctx context.Context, active string) error {
	id, err := q.client.LMove(ctx, "queue:waiting", active, "RIGHT", "LEFT").Result()
	if errors.Is(err, redis.Nil) {
		time.Sleep(queuePause)
		return nil
	}
	if err != nil {
		return fmt.Errorf("taking a job: %w", err)
	}
	if err := finishJob.Run(ctx, q.client, []string{active}, id).Err(); err != nil {
		return fmt.Errorf("finishing job %s: %w", id, err)
	}
	q.finished.Add(1)
	return nil
}

// check needs a stopped queue. No client had an error, each job was done once, and nothing else is left.
func (q *jobQueue) check(ctx context.Context) error {
	if err := q.failure.Load(); err != nil {
		return *err
	}
	done, err := q.client.HGetAll(ctx, "queue:done").Result()
	if err != nil {
		return err
	}
	keys := []string{"queue:waiting"}
	for i := 0; i < queueWorkers; i++ {
		keys = append(keys, activeList(i))
	}
	for id := int64(1); id <= q.enqueued.Load(); id++ {
		name := strconv.FormatInt(id, 10)
		if done[name] != "1" {
			return fmt.Errorf("job %d was done %q times", id, done[name])
		}
		keys = append(keys, "job:"+name)
	}
	left, err := q.client.Exists(ctx, keys...).Result()
	if err == nil && left > 0 {
		return fmt.Errorf("%d keys of the queue are left", left)
	}
	return err
}
