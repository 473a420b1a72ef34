package commands

import (
	"fmt"
	"strings"
)

// This command would destroy the keys that Porcupine judges. It is sent only before those exist.
const destroysAll = "flushall"

// These commands act on whole databases. They are never sent in database 0, which has the judged keys.
var wholeDatabase = map[string]bool{"flushdb": true, "swapdb": true}

// step is one command of a form, with its placeholders.
type step struct {
	words []string
	aside bool // it is sent later, on another connection
}

// form is a parsed form of pkg/testing/commands/forms.txt, which describes the marks of its steps.
type form struct {
	text    string
	command string // the name of its row, or "" if the table has none
	steps   []step
	main    int // the step with that command
}

func parseForm(text string, table Table) form {
	parts := strings.Split(text, ";")
	f := form{text: text, main: len(parts) - 1}
	for i, part := range parts {
		part = strings.TrimSpace(part)
		if strings.HasPrefix(part, "*") {
			f.main = i
		}
		f.steps = append(f.steps, step{words: strings.Fields(strings.TrimLeft(part, "*&")), aside: strings.HasPrefix(part, "&")})
	}
	f.command = table.nameOf(f.steps[f.main].words)
	return f
}

// newDeck returns the forms of the table's commands. It fails if a write command has none.
func newDeck(table Table, texts []string) ([]form, error) {
	var deck []form
	covered := map[string]bool{}
	for _, text := range texts {
		// The table of the previous release lacks the newer commands.
		if f := parseForm(text, table); f.command != "" {
			deck = append(deck, f)
			covered[f.command] = true
		}
	}
	var missing []string
	for _, name := range table.Writes() {
		if !covered[name] {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("these write commands have no form in pkg/testing/commands/forms.txt: %s", strings.Join(missing, ", "))
	}
	return deck, nil
}

// around returns the form with other steps in place of its main one.
func (f form) around(steps ...[]string) form {
	changed := form{text: f.text, main: -1, steps: append([]step{}, f.steps[:f.main]...)}
	for _, words := range steps {
		changed.steps = append(changed.steps, step{words: words})
	}
	changed.steps = append(changed.steps, f.steps[f.main+1:]...)
	return changed
}

func (f form) inTransaction() form {
	return f.around([]string{"WATCH", "$K"}, []string{"MULTI"}, f.steps[f.main].words, []string{"EXEC"})
}

func (f form) inScript() form {
	return f.around(append([]string{"EVAL", "$relay", "1", "$K"}, f.steps[f.main].words...))
}

// nests reports whether the form's command can be put into a transaction or a script.
func (f form) nests(table Table) bool {
	return table[f.command].HasKeys && f.command != "watch"
}
