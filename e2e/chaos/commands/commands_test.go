package commands

import (
	"errors"
	"fmt"
	"math/rand"
	"reflect"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"eraftkdb/e2e/chaos/cluster"
)

type array = []interface{}

// info is one command's part of the reply to COMMAND. An empty keyFlag means that it has no keys.
func info(name, flag, keyFlag string, subcommands ...interface{}) array {
	specs := array{}
	if keyFlag != "" {
		specs = array{array{"flags", array{keyFlag}}}
	}
	return array{name, int64(-1), array{flag}, int64(0), int64(0), int64(0), array{}, array{}, specs, subcommands}
}

func TestTableFindsWritesAmongSubcommandsAndScripts(t *testing.T) {
	table, err := ParseTable(array{info("get", "readonly", "RO"), info("eval", "noscript", "RW"), info("flushall", "write", ""),
		info("xgroup", "", "", info("xgroup|create", "write", "RW"), info("xgroup|help", "stale", ""))})
	want := Table{"get": {false, true}, "eval": {true, true}, "flushall": {true, false}, "xgroup|create": {true, true}, "xgroup|help": {}}
	if err != nil || !reflect.DeepEqual(table, want) {
		t.Errorf("%v, %v", table, err)
	}
}

func TestTableWithoutWritesIsRefused(t *testing.T) {
	for _, reply := range []interface{}{nil, "OK", array{array{"set"}}, array{info("get", "readonly", "RO")}} {
		if table, err := ParseTable(reply); err == nil {
			t.Errorf("%v is read as %v", reply, table)
		}
	}
}

func TestWriteCommandNeedsAFormOfItsOwn(t *testing.T) {
	table := Table{"set": {Writes: true}, "del": {Writes: true}, "xgroup|create": {Writes: true}, "get": {}}
	texts := []string{"DEL $str; SET $str $v", "*XGROUP CREATE $stream $group 0; GET $str", "NEWER $str"}
	if _, err := newDeck(table, texts); err == nil || !strings.HasSuffix(err.Error(), ": del") {
		t.Errorf("%v", err)
	}
	if deck, err := newDeck(table, append(texts, "DEL $str")); err != nil || len(deck) != 3 {
		t.Errorf("%v, %v", deck, err)
	}
}

func TestNestingKeepsTheOtherSteps(t *testing.T) {
	f := parseForm("SET a b; *INCR a; DEL a", Table{})
	for want, nested := range map[string]form{
		"[SET a b][WATCH $K][MULTI][INCR a][EXEC][DEL a]": f.inTransaction(),
		"[SET a b][EVAL $relay 1 $K INCR a][DEL a]":       f.inScript(),
	} {
		got := ""
		for _, s := range nested.steps {
			got += fmt.Sprint(s.words)
		}
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestDrawnStepsGetTheirPlaceAndTheReply(t *testing.T) {
	steps, err := parseDrawn("set {%25tag%25}%25client%25 a%20+%0a \tx %25db%25 %25other%25 %25reply%25")
	if err != nil || len(steps) != 2 {
		t.Fatalf("%q, %v", steps, err)
	}
	for i, want := range []array{{"set", "{t}ann", "a +\n", ""}, {"x", "1", "2", "%tag%"}} {
		if got := (place{1, 2, "t"}).arguments(steps[i], "ann", "%tag%"); !reflect.DeepEqual(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestJudgedDatabaseIsNeverFlushedOrSwapped(t *testing.T) {
	c := &client{load: &Load{places: newPlaces()}, random: rand.New(rand.NewSource(1))}
	for i := 0; i < 100; i++ {
		for _, command := range []string{"flushdb", "swapdb"} {
			if p := c.placeFor(form{command: command}); p.database == 0 || p.other == 0 {
				t.Fatalf("%s in %+v", command, p)
			}
		}
	}
}

func TestOtherDatabaseIsInTheSameGroup(t *testing.T) {
	for i, p := range newPlaces() {
		if group := cluster.GroupOfSlot(p.other * cluster.Slots / databases); group != i/2+1 {
			t.Errorf("%+v: group %d", p, group)
		}
	}
}

func TestSummaryNamesWritesThatNeverSucceeded(t *testing.T) {
	counts := tally{counts: map[string]Count{}}
	counts.count("set", nil)
	counts.count("get", nil)
	counts.count("lpop", redis.Nil)
	counts.count("lpop", errors.New("ERR nothing was written: 'lpop' needs more than 1 MiB (op-memory)"))
	s := counts.summary(Table{"set": {Writes: true}, "lpop": {Writes: true}, "del": {Writes: true}, "get": {}, "ping": {}})
	if s.Writes != (Coverage{3, Count{2, 1}}) || s.All != (Coverage{5, Count{3, 2}}) || s.Draws != (Count{4, 2}) || s.OpMemory != 1 {
		t.Errorf("%+v", s)
	}
	if want := []string{"del (drawn 0 times)", "lpop (drawn 2 times)"}; !reflect.DeepEqual(s.Missed, want) {
		t.Errorf("%v", s.Missed)
	}
}
