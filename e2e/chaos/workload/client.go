package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"eraftkdb/e2e/chaos/history"
)

// Outcome of an operation, as far as its client can know.
type Outcome int

// The outcomes.
const (
	Done    Outcome = iota
	Unknown         // may have been executed, or may yet be
	Refused         // was not executed, and will not be
	Wrong           // an answer that nobody may get
)

const (
	dialLimit    = time.Second
	patience     = 15 * time.Second // longer than the proxies' deadline, so that they have the last word
	impatience   = 2 * time.Second
	afterRefusal = 50 * time.Millisecond
	leastWait    = 5 * time.Second // of a proxy, before it gives a command up: its deadline, less what clocks may err

	// A connection lasts between one and two of these: then clients whose proxy was away come back to it.
	shortestConnection = 5 * time.Second
)

// habits of a client.
type habits struct {
	limit     time.Duration // of one command
	readsOnly bool          // nothing that waits for a majority keeps it from seeing what a former leader answers
}

// client is one application thread with a connection of its own. Not thread-safe.
type client struct {
	habits
	load     *Load
	redis    *redis.Client
	proxy    atomic.Value // string: whom the connection goes to
	random   *rand.Rand
	number   int // in histories; another one after every open operation, for a client does one thing at a time
	name     string
	sequence int
}

func newClient(load *Load, proxies []string, seed int64, name string, h habits) *client {
	c := &client{habits: h, load: load, random: rand.New(rand.NewSource(seed)), number: load.nextNumber(), name: name}
	c.redis = redis.NewClient(&redis.Options{Dialer: c.dialAny(proxies), Password: load.password, PoolSize: 1, MaxRetries: -1,
		ConnMaxLifetime: shortestConnection + time.Duration(c.random.Int63n(int64(shortestConnection))),
		ReadTimeout:     h.limit, WriteTimeout: h.limit, PoolTimeout: 2 * h.limit})
	return c
}

// dialAny connects to the first proxy that accepts, as the address of a Kubernetes Service does.
func (c *client) dialAny(proxies []string) func(ctx context.Context, network, _ string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialLimit}
	return func(ctx context.Context, network, _ string) (connection net.Conn, err error) {
		for _, proxy := range c.load.readyFirst(proxies) {
			if connection, err = dialer.DialContext(ctx, network, proxy); err == nil {
				c.proxy.Store(proxy)
				return connection, nil
			}
		}
		return nil, err
	}
}

// reads reports whether the client may only read now.
func (c *client) reads() bool { return c.readsOnly || c.load.Quiet() }

// run works on the pool's subjects until the context ends.
func (c *client) run(ctx context.Context, pool *subjects) {
	defer c.redis.Close()
	for ctx.Err() == nil {
		pause := time.Duration(c.random.Int63n(int64(c.load.think)))
		if s := pool.pick(c.random, c.reads()); s != nil && c.operate(s) == Refused {
			pause = afterRefusal
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// operate draws one operation on a subject that was entered, and performs it.
func (c *client) operate(s *subject) Outcome { return c.perform(s, c.next(s)) }

// perform sends the operation, records it, and leaves the subject.
func (c *client) perform(s *subject, op history.Operation) Outcome {
	op.Call = c.load.now()
	result, err := c.send(s, op)
	op.Return = c.load.now()
	if errors.Is(err, redis.TxFailedErr) {
		c.load.countConflict(op)
		s.leave(nil)
		return Done
	}
	outcome, reason := Classify(err)
	if untimely := c.load.untimely(op, reason); untimely != "" {
		outcome, reason = Wrong, untimely
	}
	if outcome == Done && !op.Verb.Reads() && op.Verb != history.Delete && op.Verb != history.DeleteBoth { // a full disk permits deletions
		c.load.Acks.Add(c.proxy.Load().(string), s.group, time.Duration(op.Return))
	}
	c.load.count(op, outcome, reason, err)
	switch {
	case outcome == Done:
		op.Result = result
		s.leave(&op)
	case outcome == Refused || op.Verb.Reads():
		s.leave(nil)
	default:
		op.Return = history.Open
		s.leave(&op)
		c.number = c.load.nextNumber()
	}
	return outcome
}

var verbs = map[history.Family][]history.Verb{
	history.Register: {history.Get, history.Get, history.Set, history.Set, history.Set, history.Delete},
	history.Counter:  {history.Get, history.Increment, history.Increment},
	history.Log:      {history.Get, history.Append, history.Append},
	history.Pair:     {history.GetBoth, history.GetBoth, history.SetBoth, history.SetBoth, history.SetFirst, history.SetSecond, history.DeleteBoth},
	history.Bank:     history.BankVerbs,
}

func (c *client) next(s *subject) history.Operation {
	choices := verbs[s.family]
	op := history.Operation{Subject: s.name, Family: s.family, Client: c.number, Verb: choices[c.random.Intn(len(choices))]}
	if c.reads() {
		op.Verb = history.ReadOf(s.family)
	}
	switch op.Verb {
	case history.Set, history.SetBoth, history.SetFirst, history.SetSecond, history.Append:
		c.sequence++
		op.Argument = fmt.Sprintf("%s.%d,", c.name, c.sequence)
	}
	if s.family == history.Bank && op.Verb != history.Audit {
		op.Argument = drawPayment(c.random).String()
	}
	return op
}

func (c *client) send(s *subject, op history.Operation) (string, error) {
	if s.family == history.Bank {
		return c.sendToBank(s.keys, op)
	}
	ctx, key := context.Background(), s.keys[0]
	switch op.Verb {
	case history.Get:
		value, err := c.redis.Get(ctx, key).Result()
		if errors.Is(err, redis.Nil) {
			return history.None, nil
		}
		return value, err
	case history.Set, history.SetFirst:
		return c.redis.Set(ctx, key, op.Argument, 0).Result()
	case history.SetSecond:
		return c.redis.Set(ctx, s.keys[1], op.Argument, 0).Result()
	case history.Delete, history.DeleteBoth:
		return number(c.redis.Del(ctx, s.keys...).Result())
	case history.Increment:
		return number(c.redis.Incr(ctx, key).Result())
	case history.Append:
		return number(c.redis.Append(ctx, key, op.Argument).Result())
	case history.SetBoth:
		return c.redis.MSet(ctx, key, op.Argument, s.keys[1], op.Argument).Result()
	case history.GetBoth:
		return both(c.redis.MGet(ctx, s.keys...).Result())
	}
	return "", fmt.Errorf("unknown verb %s", op.Verb)
}

func number(n int64, err error) (string, error) { return fmt.Sprint(n), err }

func both(values []interface{}, err error) (string, error) {
	if err != nil {
		return "", err
	}
	var texts []string
	for _, value := range values {
		switch value := value.(type) {
		case nil:
			texts = append(texts, history.None)
		case string:
			texts = append(texts, value)
		}
	}
	if len(texts) != 2 || len(values) != 2 {
		return "", fmt.Errorf("two keys are read as %v", values)
	}
	return history.Both(texts[0], texts[1]), nil
}

// Errors that clients may get, but not at any time: see untimely.
const (
	timedOut = "TIMEOUT"
	unknown  = "UNKNOWN"
	full     = "OOM"
	noAnswer = "no answer in time"
)

const broken = "connection broken"

// LostPatience is what counts have for a client that gave an answer up, unlike errors that a server sends.
const LostPatience = "unknown: " + noAnswer

// Classify says what an error means, and its short name for counting.
func Classify(err error) (Outcome, string) {
	var reply redis.Error
	var network *net.OpError
	var late interface{ Timeout() bool }
	var errno syscall.Errno // without its net.OpError when the handshake met it
	switch {
	case err == nil:
		return Done, ""
	case errors.As(err, &reply):
		code, text, _ := strings.Cut(reply.Error(), " ")
		switch code {
		case timedOut:
			// This one may come early: after something stood still a proxy may believe its group's time to be less than it is
			// (pkg/routing/log_time_estimate.h).
			if strings.Contains(text, "after its deadline") {
				return Refused, "TIMEOUT by the group's time"
			}
			return Refused, code
		case full:
			return Refused, code
		case unknown:
			return Unknown, code
		}
		return Wrong, reply.Error()
	case errors.As(err, &network) && network.Op == "dial":
		return Refused, "cannot connect"
	case errors.As(err, &late) && late.Timeout():
		return Unknown, noAnswer
	case errors.As(err, &network) || errors.As(err, &errno) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return Unknown, broken
	}
	return Wrong, err.Error() // a reply that go-redis cannot read
}
