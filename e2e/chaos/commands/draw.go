package commands

import (
	"fmt"
	"math/rand"
	"regexp"
	"strings"
	"time"
)

// All clients share few keys and members, so their commands meet and the data stay small.
const (
	keysPerType = 3
	members     = 400
	manyMembers = 150 // enough for a collection to leave its key's record
)

// place is where a draw's keys are: all of them are in one slot.
type place struct {
	database int
	other    int // a database that is usually in the same shard group, for MOVE, COPY and SWAPDB
	tag      string
}

// fills has a command for each type that creates its key.
var fills = []string{
	"APPEND $str $v",
	"SETBIT $bits $offset 1",
	"PFADD $hll $m",
	"HSET $hash $m $v",
	"RPUSH $list $v",
	"SADD $set $m",
	"ZADD $zset $score $m",
	"GEOADD $geo $lon $lat $m",
	"XADD $stream * $m $v",
}

// The script stores what could differ between replicas: random numbers, the time, arithmetic and the order of a table.
const scriptBody = `
local x = math.random() * 1000
local seen = {}
for _, member in ipairs(redis.call('srandmember', KEYS[2], 5)) do seen[member] = x % 0.1 end
redis.call('hset', KEYS[1], ARGV[1], cjson.encode({seen, redis.call('time'), redis.call('hlen', KEYS[1])}))
redis.call('hpexpire', KEYS[1], ARGV[2], 'fields', 1, ARGV[1])
return redis.call('zadd', KEYS[3], math.sqrt(x), ARGV[1])`

// This script writes blocks of 64 KiB and deletes them again. It often needs more than the leader's op-memory.
const hungryScript = `
local block = string.rep('x', 65536)
for i = 1, ARGV[1] do redis.call('set', KEYS[1] .. i, block) end
for i = 1, ARGV[1] do redis.call('del', KEYS[1] .. i) end
return 1`

var constants = map[string]string{
	"script": scriptBody,
	"hungry": hungryScript,
	"reader": "return redis.call('scard', KEYS[1])",
	"relay":  "return redis.call(unpack(ARGV))",
}

// draw gives the placeholders of one form their values. A placeholder keeps its value in all steps.
type draw struct {
	place
	client string
	random *rand.Rand
	fill   []string
	values map[string]string // "reply" is the last reply that was a string
}

func newDraw(p place, client string, random *rand.Rand) *draw {
	return &draw{place: p, client: client, random: random, fill: strings.Fields(fills[random.Intn(len(fills))]),
		values: map[string]string{"reply": ""}}
}

var placeholder = regexp.MustCompile(`\$[a-z]+2?`)

// expand returns a step's arguments.
func (d *draw) expand(words []string) []interface{} {
	var args []interface{}
	for _, word := range words {
		switch word {
		case "$fill":
			args = append(args, d.expand(d.fill)...)
		case "$join":
			args = append(args, d.expand(strings.Fields("XGROUP CREATE $stream $group 0 MKSTREAM"))...)
		case "$many", "$pairs":
			for i := d.random.Intn(manyMembers); i >= 0; i-- {
				if word == "$pairs" {
					args = append(args, fmt.Sprint(d.random.Intn(members)))
				}
				args = append(args, d.choose("m"))
			}
		default:
			args = append(args, placeholder.ReplaceAllStringFunc(word, func(found string) string { return d.value(found[1:]) }))
		}
	}
	return args
}

func (d *draw) value(name string) string {
	if _, known := d.values[name]; !known {
		d.values[name] = d.choose(name)
	}
	return d.values[name]
}

func (d *draw) between(least, most int) int { return least + d.random.Intn(most-least+1) }

func (d *draw) choose(name string) string {
	base := strings.TrimSuffix(name, "2")
	switch base {
	case "str", "num", "float", "bits", "hll", "hash", "list", "set", "zset", "geo", "stream":
		return d.key(base, name != base)
	case "any": // the key that $fill creates
		return d.value(d.fill[1][1:] + name[len(base):])
	case "own": // a key that no other client uses, and that the form leaves empty
		return fmt.Sprintf("{%s}%s-%d", d.tag, d.client, d.random.Int31())
	case "m":
		member := d.random.Intn(members)
		return fmt.Sprintf("m%d%s", member, strings.Repeat("-", member%50))
	case "v":
		return strings.Repeat(fmt.Sprintf("%x.", d.random.Int31()), d.between(1, 30))
	case "group", "consumer":
		return fmt.Sprint(base, d.between(1, 2))
	case "name":
		return d.client
	case "library":
		return fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function(KEYS, ARGV) %s end)", d.client, d.client, scriptBody)
	}
	if text, ok := constants[name]; ok {
		return text
	}
	return fmt.Sprint(d.number(name))
}

// key returns one of the type's keys. The second key of a draw is never the first.
func (d *draw) key(kind string, second bool) string {
	number := d.random.Intn(keysPerType)
	key := func(number int) string { return fmt.Sprintf("{%s}%s-%d", d.tag, kind, number%keysPerType) }
	if second && key(number) == d.value(kind) {
		number++
	}
	return key(number)
}

func (d *draw) number(name string) interface{} {
	switch name {
	case "n":
		return d.between(1, 9)
	case "offset":
		return d.random.Intn(1 << d.between(4, 17))
	case "blocks":
		return d.between(12, 72)
	case "s":
		return d.between(1, 20)
	case "ms":
		return d.between(20, 1<<d.between(7, 14))
	case "at":
		return time.Now().Unix() + int64(d.between(-1, 20))
	case "atms":
		return time.Now().UnixMilli() + int64(d.between(-100, 20000))
	case "score":
		return float64(d.between(-9999, 9999)) / 70
	case "lon", "lat":
		return 40 + 6*d.random.Float64()
	case "db":
		return d.database
	case "otherdb":
		return d.other
	}
	panic("a form has the unknown placeholder $" + name)
}
