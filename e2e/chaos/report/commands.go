package report

import (
	"fmt"
	"strings"

	"eraftkdb/e2e/chaos/commands"
	"eraftkdb/e2e/chaos/nemesis"
)

// CommandsTarget is missed if a write command of the table was never drawn, or never succeeded.
func CommandsTarget(s commands.Summary) Target {
	found := fmt.Sprintf("%d of %d", s.Writes.Succeeded, s.Writes.Rows)
	if len(s.Missed) > 0 {
		found += "; not " + strings.Join(s.Missed, ", ")
	}
	return Target{What: "every write command is drawn and succeeds", Found: found, Met: len(s.Missed) == 0}
}

// OpMemoryTarget is missed if no command reached that limit.
func OpMemoryTarget(s commands.Summary) Target {
	return Target{What: "commands reach op-memory", Found: fmt.Sprintf("%d times", s.OpMemory), Met: s.OpMemory > 0}
}

// UpgradeTarget is missed if a member is not at the newest apply level.
func UpgradeTarget(u nemesis.Upgraded) Target {
	return Target{What: "every member reaches the newest apply level", Met: u.Reached,
		Found: fmt.Sprintf("from %d to %d", u.From, u.To)}
}

// EqualTarget is missed unless the last hash check covered all replicas.
func EqualTarget(compared bool) Target {
	found := "not shown"
	if compared {
		found = "all members"
	}
	return Target{What: "hashes are equal at the end, and no member was quarantined", Found: found, Met: compared}
}

func (r *Report) commands(p printer) {
	s := r.Commands
	if s == nil {
		return
	}
	p("\n## Commands\n\nOther clients drew %d times from the server's command table. %d draws succeeded: the reply was neither an error nor null.\n",
		s.Draws.Drawn, s.Draws.Succeeded)
	p("| commands and subcommands | in the table | drawn | succeeded |\n| --- | ---: | ---: | ---: |")
	p("| that write | %d | %d | %d |", s.Writes.Rows, s.Writes.Drawn, s.Writes.Succeeded)
	p("| all | %d | %d | %d |", s.All.Rows, s.All.Drawn, s.All.Succeeded)
}
