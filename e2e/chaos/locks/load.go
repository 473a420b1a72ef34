package locks

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/workload"
)

const (
	locksPerGroup = 3
	shortestTTL   = 500 * time.Millisecond
	longestTTL    = 5 * time.Second
	pause         = 150 * time.Millisecond // between two commands of a client
	replyLimit    = 15 * time.Second       // longer than the proxies' deadline
	mostWrong     = 20                     // messages kept
)

// Options of a load.
type Options struct {
	Proxies []string
	Seed    int64
	Now     func() time.Duration // the time in the run
	Quiet   func() bool          // while it is true, nobody takes a lock
}

// Load has one client for each lock at each proxy. The locks lie in each group, and in the moving slots.
type Load struct {
	options Options
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	holds []Hold
	wrong []string
}

// Start runs the clients until Stop.
func Start(o Options) *Load {
	ctx, cancel := context.WithCancel(context.Background())
	l, random := &Load{options: o, cancel: cancel}, rand.New(rand.NewSource(o.Seed))
	for i := 0; i < locksPerGroup*cluster.Moving; i++ {
		group := 1 + i%cluster.Moving
		key := "{" + workload.TagIn(fmt.Sprintf("lock-%d", i), group, cluster.GroupOfSlot) + "}"
		for _, proxy := range o.Proxies {
			c := &client{load: l, key: key, moves: group == cluster.Moving, random: rand.New(rand.NewSource(random.Int63())),
				redis: redis.NewClient(&redis.Options{Addr: proxy, PoolSize: 1, MaxRetries: -1, ReadTimeout: replyLimit})}
			l.running.Add(1)
			go func() {
				defer l.running.Done()
				c.run(ctx)
			}()
		}
	}
	return l
}

// Stop waits for the clients. It returns their holds, and the replies that nobody may get.
func (l *Load) Stop() ([]Hold, []string) {
	l.cancel()
	l.running.Wait()
	return l.holds, l.wrong
}

// succeeded reports whether a command got its reply.
func (l *Load) succeeded(err error) bool {
	if errors.Is(err, redis.Nil) {
		return true
	}
	outcome, reason := workload.Classify(err)
	l.mu.Lock()
	defer l.mu.Unlock()
	if outcome == workload.Wrong && len(l.wrong) < mostWrong {
		l.wrong = append(l.wrong, "a command on a lock was answered "+reason)
	}
	return outcome == workload.Done
}

// client is not thread-safe.
type client struct {
	load   *Load
	redis  *redis.Client
	random *rand.Rand
	key    string
	moves  bool
}

func (c *client) run(ctx context.Context) {
	defer c.redis.Close()
	for ; ctx.Err() == nil; cluster.Sleep(ctx, pause) {
		if c.load.options.Quiet() {
			continue
		}
		if h, ok := c.acquire(); ok {
			c.keep(ctx, &h)
			c.load.mu.Lock()
			c.load.holds = append(c.load.holds, h)
			c.load.mu.Unlock()
		}
	}
}

// acquire is false also if the outcome is unknown. Such a lock has no holder, and expires.
func (c *client) acquire() (Hold, bool) {
	ttl := (shortestTTL + time.Duration(c.random.Int63n(int64(longestTTL-shortestTTL)))).Truncate(time.Millisecond)
	h := Hold{Key: c.key, Owner: fmt.Sprintf("%016x", c.random.Uint64()), Moves: c.moves, TTL: ttl, Sent: c.load.options.Now()}
	err := c.redis.Do(context.Background(), "SET", h.Key, h.Owner, "NX", "PX", ttl.Milliseconds()).Err()
	h.Acked = c.load.options.Now()
	return h, c.load.succeeded(err) && err == nil
}

// keep looks at the lock until its TTL is over. It releases half of the locks before that.
func (c *client) keep(ctx context.Context, h *Hold) {
	now := c.load.options.Now
	until := h.Sent + time.Duration(c.random.Int63n(2*int64(h.TTL)))
	for ; ctx.Err() == nil && now() < h.Sent+h.TTL; cluster.Sleep(ctx, pause) {
		if now() >= until && !c.load.options.Quiet() {
			h.Released = now()
			c.load.succeeded(c.redis.Do(context.Background(), "DELEX", h.Key, "IFEQ", h.Owner).Err())
			return
		}
		if left, ok := c.look(h); ok {
			h.Looks = append(h.Looks, Look{now(), left})
		}
	}
}

// look returns the lock's remaining TTL, or 0 if its owner has lost it.
func (c *client) look(h *Hold) (time.Duration, bool) {
	ctx, transaction := context.Background(), c.redis.TxPipeline()
	owner, left := transaction.Get(ctx, h.Key), transaction.PTTL(ctx, h.Key)
	if _, err := transaction.Exec(ctx); !c.load.succeeded(err) {
		return 0, false
	}
	if owner.Val() != h.Owner {
		return 0, true
	}
	return left.Val(), true
}
