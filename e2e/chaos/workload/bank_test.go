package workload

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/history"
)

func TestAccountsHaveNoTagsAndLieInAllGroups(t *testing.T) {
	keys := accountKeys("bank", cluster.Moving, cluster.GroupOfSlot)
	groups := map[int]bool{}
	for _, key := range keys {
		groups[cluster.GroupOfSlot(slotOf(key))] = true
	}
	if len(groups) != cluster.Moving || strings.Contains(strings.Join(keys, ""), "{") {
		t.Errorf("%v are in the groups %v", keys, groups)
	}
}

func TestSpreadPairsLieInTwoGroupsAndHaveNamesOfTheirOwn(t *testing.T) {
	load := New(Options{Groups: cluster.Moving, GroupOf: cluster.GroupOfSlot})
	load.banks = load.subjects.banks()
	for i := 0; i < 10; i++ {
		load.SpreadPairs()
	}
	names := map[string]bool{}
	for _, s := range load.allSubjects() {
		if names[s.name] || s.group == allGroups && cluster.GroupOfSlot(slotOf(s.keys[0])) == cluster.GroupOfSlot(slotOf(s.keys[1])) {
			t.Errorf("%s has the keys %v", s.name, s.keys)
		}
		names[s.name] = true
	}
}

func TestThereAreNoBanksUnlessTransfersStart(t *testing.T) {
	for _, s := range New(Options{Groups: cluster.Moving, GroupOf: cluster.GroupOfSlot}).allSubjects() {
		if s.family == history.Bank {
			t.Errorf("%s exists", s.name)
		}
	}
}

// serveConflicts fails every transaction, as after a change of a watched key.
func serveConflicts(connection net.Conn) {
	defer connection.Close()
	replies := map[string]string{"hello": "%0", "setinfo": "+OK", "watch": "+OK", "unwatch": "+OK", "get": "$-1", "multi": "+OK",
		"set": "+QUEUED", "exec": "*-1"}
	for words := bufio.NewScanner(connection); words.Scan(); {
		if reply, ok := replies[strings.ToLower(words.Text())]; ok {
			_, _ = io.WriteString(connection, reply+"\r\n")
		}
	}
}

func TestConflictIsNeitherATransferNorAFailure(t *testing.T) {
	load := New(Options{})
	c := newClient(load, []string{listen(t, serveConflicts)}, 1, "c", habits{limit: patience})
	defer c.redis.Close()
	bank := newSubjects(Options{Groups: 1, GroupOf: oneGroup}).create(history.Bank, allGroups)
	bank.enter(false)
	c.perform(bank, history.Operation{Family: history.Bank, Verb: history.TransferByWatch, Argument: drawPayment(c.random).String()})
	if len(bank.operations) > 0 || len(load.failures) > 0 || load.Counts()[conflict] != 1 || len(load.Conflicts()) != 1 {
		t.Errorf("recorded %v, counted %v", bank.operations, load.Counts())
	}
}

func TestOnlyWatchMayLoseItsConnectionInAPlannedChange(t *testing.T) {
	for _, verb := range history.BankVerbs {
		load := New(Options{})
		load.count(history.Operation{Verb: verb}, Unknown, broken, io.EOF)
		if failures := load.FailuresWithin(0, 1); (len(failures) == 0) != (verb == history.TransferByWatch) {
			t.Errorf("%s: %v", verb, failures)
		}
	}
}
