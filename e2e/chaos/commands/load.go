package commands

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
	clients        = 4
	longestThink   = 40 * time.Millisecond
	asideDelay     = 10 * time.Millisecond
	patience       = 15 * time.Second // longer than the proxies' deadline
	tourTries      = 20               // of a form: a key may expire between two steps, and a new proxy may not know its groups yet
	retryPause     = 100 * time.Millisecond
	reconnectPause = 500 * time.Millisecond // so that a client does not use up its deck while its proxy is down
	nestEvery      = 3                      // one draw in this many is repeated in a transaction or a script

	databases = 16
)

// Options of a load.
type Options struct {
	Proxies []string // their addresses
	Seed    int64
	Program string      // the path of kdb-draw
	Quiet   func() bool // the clients send nothing while it returns true
}

// Load is the clients. Its methods must not run concurrently.
type Load struct {
	table   Table
	forms   []string
	deck    []form
	drawers []*drawer // one for each client
	places  []place   // for each group and for the moving slots: one in database 0, then one in another database
	pools   []map[int]*redis.Client
	quiet   func() bool
	random  *rand.Rand
	tally   tally

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// New asks the first proxy for its command table. It fails if a write command has no form.
func New(ctx context.Context, o Options) (*Load, error) {
	l := &Load{places: newPlaces(), quiet: o.Quiet, random: rand.New(rand.NewSource(o.Seed)), tally: tally{counts: map[string]Count{}}}
	for i, proxy := range o.Proxies {
		pools := map[int]*redis.Client{}
		for _, p := range l.places {
			if pools[p.database] == nil {
				// The first proxy's clients speak RESP2, the second's RESP3.
				pools[p.database] = redis.NewClient(&redis.Options{Addr: proxy, DB: p.database, Protocol: 2 + i%2, MaxRetries: -1,
					PoolSize: 4 * clients, DialTimeout: time.Second, ReadTimeout: patience, WriteTimeout: patience})
			}
		}
		l.pools = append(l.pools, pools)
	}
	reply, err := l.pools[0][0].Do(ctx, "COMMAND").Result()
	if err == nil {
		l.table, err = ParseTable(reply)
	}
	if err == nil {
		l.forms, err = readForms(o.Program)
	}
	if err == nil {
		l.deck, err = newDeck(l.table, l.forms)
	}
	for err == nil && len(l.drawers) < clients {
		var d *drawer
		if d, err = startDrawer(o.Program, l.random.Int63()); err == nil {
			l.drawers = append(l.drawers, d)
		}
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("the command table: %w", err)
	}
	return l, nil
}

func newPlaces() []place {
	var places []place
	for group := 1; group <= cluster.Moving; group++ {
		database := 1
		for cluster.GroupOfSlot(database*cluster.Slots/databases) != group {
			database++
		}
		tag := workload.TagIn("table", group, cluster.GroupOfSlot)
		places = append(places, place{0, database, tag}, place{database, database + 1, tag})
	}
	return places
}

// Close ends the connections and the drawers.
func (l *Load) Close() {
	for _, d := range l.drawers {
		d.close()
	}
	for _, pools := range l.pools {
		for _, pool := range pools {
			pool.Close()
		}
	}
}

// Strays returns the forms whose command is not in the table.
func (l *Load) Strays() []string {
	var strays []string
	for _, text := range l.forms {
		if parseForm(text, l.table).command == "" {
			strays = append(strays, text)
		}
	}
	return strays
}

// Tour sends every form until it succeeds. It deletes all keys, so no other load may have begun. The cluster must be healthy.
func (l *Load) Tour(ctx context.Context) error {
	c := l.newClient(0)
	for _, f := range l.deck {
		err := c.play(ctx, f, l.places[1])
		// A form is only repeated after a clear refusal. A FLUSHALL with an unknown outcome could still take effect later.
		for try := 1; try < tourTries && refused(err); try++ {
			cluster.Sleep(ctx, retryPause)
			err = c.play(ctx, f, l.places[1])
		}
		l.tally.count(f.command, err)
		if err != nil && !overOpMemory(err) {
			return fmt.Errorf("the form %q failed on an idle cluster: %w", f.text, err)
		}
	}
	return nil
}

func refused(err error) bool {
	outcome, _ := workload.Classify(err)
	return isReply(err) && outcome != workload.Unknown && !overOpMemory(err)
}

// isReply is true for an error reply and for null. The connection is still usable then.
func isReply(err error) bool {
	var reply redis.Error
	return errors.As(err, &reply)
}

// Start runs the clients until Stop. The counts begin anew, so that each command must also succeed among the faults. The exception
// is the command that only Tour may send.
func (l *Load) Start() {
	l.tally = tally{counts: map[string]Count{destroysAll: l.tally.counts[destroysAll]}}
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	for i := 0; i < clients; i++ {
		c := l.newClient(i)
		l.running.Add(1)
		go func() {
			defer l.running.Done()
			c.run(ctx)
		}()
	}
}

// Stop waits for the forms that are under way.
func (l *Load) Stop() {
	l.cancel()
	l.running.Wait()
}

// Summary returns the counts so far.
func (l *Load) Summary() Summary { return l.tally.summary(l.table) }

// client is not thread-safe.
type client struct {
	load   *Load
	name   string
	pools  map[int]*redis.Client // by database
	drawer *drawer
	random *rand.Rand
}

func (l *Load) newClient(i int) *client {
	return &client{load: l, name: fmt.Sprint("client", i+1), pools: l.pools[i%len(l.pools)], drawer: l.drawers[i],
		random: rand.New(rand.NewSource(l.random.Int63()))}
}

// run goes through the deck again and again, each time in another order, so that no form depends on luck.
func (c *client) run(ctx context.Context) {
	for {
		for _, at := range c.random.Perm(len(c.load.deck)) {
			c.think(ctx)
			if ctx.Err() != nil {
				return
			}
			if f := c.load.deck[at]; f.command != destroysAll {
				c.draw(f)
			}
		}
	}
}

func (c *client) think(ctx context.Context) {
	cluster.Sleep(ctx, time.Duration(c.random.Int63n(int64(longestThink))))
	for c.load.quiet() && ctx.Err() == nil {
		cluster.Sleep(ctx, longestThink)
	}
}

func (c *client) draw(f form) {
	ctx := context.Background()
	err := c.play(ctx, f, c.placeFor(f))
	c.load.tally.count(f.command, err)
	if err != nil && !isReply(err) {
		time.Sleep(reconnectPause)
	} else if f.nests(c.load.table) && c.random.Intn(nestEvery) == 0 {
		nested := []form{f.inTransaction(), f.inScript()}[c.random.Intn(2)]
		_ = c.play(ctx, nested, c.placeFor(f)) // Some commands are refused there. Only plain calls count.
	}
}

func (c *client) placeFor(f form) place {
	for {
		if p := c.load.places[c.random.Intn(len(c.load.places))]; p.database != 0 || !wholeDatabase[f.command] {
			return p
		}
	}
}

// play sends the steps on one connection. It returns the error of the main step, or of the connection. Other steps may get error
// replies: other clients change the same keys, and faults go on.
func (c *client) play(ctx context.Context, f form, p place) (result error) {
	drawn, err := c.drawer.draw(f)
	if err != nil {
		c.load.tally.unreadable(f, err)
		return err
	}
	pool, reply := c.pools[p.database], ""
	connection := pool.Conn()
	defer connection.Close()
	var asides sync.WaitGroup
	defer asides.Wait()
	for i, s := range f.steps {
		command := redis.NewCmd(ctx, p.arguments(drawn[i], c.name, reply)...)
		if s.aside {
			asides.Add(1)
			time.AfterFunc(asideDelay, func() {
				defer asides.Done()
				_ = pool.Process(ctx, command) // If it fails, the main step times out and returns null.
			})
			continue
		}
		err := connection.Process(ctx, command)
		if err != nil && !isReply(err) {
			if outcome, _ := workload.Classify(err); outcome == workload.Wrong && ctx.Err() == nil {
				c.load.tally.unreadable(f, err)
			}
			return err
		}
		if text, ok := command.Val().(string); ok && text != "OK" && text != "QUEUED" {
			reply = text
		}
		if i == f.main {
			result = err
		}
	}
	return result
}
