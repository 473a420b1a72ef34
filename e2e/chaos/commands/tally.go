package commands

import (
	"fmt"
	"strings"
	"sync"
)

const mostWrong = 20 // messages kept

// Count is how often a command was drawn, and how often it then got neither an error nor null.
type Count struct {
	Drawn     int `json:"drawn"`
	Succeeded int `json:"succeeded"`
}

// Coverage counts the rows of the table.
type Coverage struct {
	Rows int `json:"rows"`
	Count
}

// Summary is what the clients did.
type Summary struct {
	All       Coverage         `json:"all"`
	Writes    Coverage         `json:"writes"`
	Missed    []string         `json:"missed,omitempty"` // write commands that never succeeded
	Draws     Count            `json:"draws"`
	OpMemory  int              `json:"op_memory"` // commands that op-memory stopped
	ByCommand map[string]Count `json:"by_command"`
	Wrong     []string         `json:"wrong,omitempty"` // replies that a client could not read
}

// tally is thread-safe.
type tally struct {
	mu       sync.Mutex
	counts   map[string]Count
	opMemory int
	wrong    []string
}

func (c *Count) add(drawn, succeeded bool) {
	if drawn {
		c.Drawn++
	}
	if succeeded {
		c.Succeeded++
	}
}

func (t *tally) count(command string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	count := t.counts[command]
	count.add(true, err == nil)
	t.counts[command] = count
	if overOpMemory(err) {
		t.opMemory++
	}
}

func overOpMemory(err error) bool { return err != nil && strings.Contains(err.Error(), "(op-memory)") }

func (t *tally) unreadable(f form, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.wrong) < mostWrong {
		t.wrong = append(t.wrong, fmt.Sprintf("%s: %v", f.text, err))
	}
}

func (t *tally) summary(table Table) Summary {
	t.mu.Lock()
	defer t.mu.Unlock()
	writes := table.Writes()
	s := Summary{All: Coverage{Rows: len(table)}, Writes: Coverage{Rows: len(writes)}, OpMemory: t.opMemory,
		ByCommand: map[string]Count{}, Wrong: append([]string{}, t.wrong...)}
	for name, count := range t.counts {
		s.ByCommand[name] = count
		s.All.add(true, count.Succeeded > 0)
		s.Draws.Drawn += count.Drawn
		s.Draws.Succeeded += count.Succeeded
	}
	for _, name := range writes {
		count := t.counts[name]
		s.Writes.add(count.Drawn > 0, count.Succeeded > 0)
		if count.Succeeded == 0 {
			s.Missed = append(s.Missed, fmt.Sprintf("%s (drawn %d times)", name, count.Drawn))
		}
	}
	return s
}
