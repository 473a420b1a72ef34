package commands

import (
	"context"
	"fmt"
	"strings"
	"time"

	"eraftkdb/e2e/chaos/cluster"
)

// Each expiry of a field rewrites three records with the hash's name. With this name, the steps of one stretch write about 14 MB in
// each group. That is more than any replica's op-memory.
const (
	longName   = 40 << 10
	longFields = 120
)

// ARGV has the time in ms over which everything expires, and the number of fields of KEYS[1]. Small hashes and keys expire, too.
const expiringScript = `
local length, fields = tonumber(ARGV[1]), tonumber(ARGV[2])
for i = 1, fields do
  local ms = math.ceil(length * i / fields)
  for _, hash in ipairs({KEYS[1], KEYS[2] .. 'hash-' .. i % 10}) do
    redis.call('hset', hash, i, ms)
    redis.call('hpexpire', hash, ms, 'fields', 1, i)
  end
  redis.call('set', KEYS[2] .. i, 1, 'px', ms)
end
return redis.call('hset', KEYS[1], 'stays', 1)`

// SetExpiries gives each group, and the moving slots, fields and keys that expire one after another for the next `length`.
// The cluster must be healthy.
func (l *Load) SetExpiries(ctx context.Context, length time.Duration) error {
	for group := 1; group <= cluster.Moving; group++ {
		prefix := l.keyIn(group, "expiring-")
		hash := prefix + "long"
		if group != cluster.Moving {
			hash += strings.Repeat("g", longName)
		}
		if err := l.insist(ctx, "EVAL", expiringScript, 2, hash, prefix, length.Milliseconds(), longFields); err != nil {
			return fmt.Errorf("setting the expiries of {%s}: %w", l.tagOf(group), err)
		}
	}
	return nil
}

// WriteLargeValue writes 128 KiB to a key of the group.
func (l *Load) WriteLargeValue(ctx context.Context, group int) error {
	return l.insist(ctx, "SET", l.keyIn(group, "large-value"), strings.Repeat("v", 128<<10))
}

func (l *Load) tagOf(group int) string { return l.places[2*(group-1)].tag }

func (l *Load) keyIn(group int, name string) string { return "{" + l.tagOf(group) + "}" + name }

// insist repeats a command that may be executed twice, through one proxy after another.
func (l *Load) insist(ctx context.Context, args ...interface{}) (err error) {
	for try := 0; try < tourTries; try++ {
		if err = l.pools[try%len(l.pools)][0].Do(ctx, args...).Err(); err == nil || ctx.Err() != nil {
			break
		}
		cluster.Sleep(ctx, retryPause)
	}
	return err
}
