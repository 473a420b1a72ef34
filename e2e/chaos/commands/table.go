// Package commands has clients that draw from the server's command table. Their keys are their own, and no model judges their
// replies: they fill the replicas with every kind of data, so that the comparison of the replicas covers the whole product.
package commands

import (
	"fmt"
	"sort"
	"strings"
)

// Row is a command or a subcommand.
type Row struct {
	Writes  bool // it has the flag "write", or may change one of its keys, as EVAL does
	HasKeys bool
}

// Table has the rows by name, such as "set" and "xgroup|create".
type Table map[string]Row

// The positions in one command's part of the reply to COMMAND.
const (
	nameAt        = 0
	flagsAt       = 2
	keySpecsAt    = 8
	subcommandsAt = 9
)

// ParseTable reads the RESP2 reply to COMMAND. A command with subcommands has no row of its own.
func ParseTable(reply interface{}) (Table, error) {
	table := Table{}
	if err := table.add(list(reply)); err != nil {
		return nil, err
	}
	if len(table.Writes()) == 0 {
		return nil, fmt.Errorf("COMMAND lists no write command among %d commands", len(table))
	}
	return table, nil
}

func (t Table) add(commands []interface{}) error {
	for _, command := range commands {
		info := list(command)
		if len(info) <= subcommandsAt {
			return fmt.Errorf("COMMAND describes a command as %v", command)
		}
		if subcommands := list(info[subcommandsAt]); len(subcommands) > 0 {
			if err := t.add(subcommands); err != nil {
				return err
			}
			continue
		}
		specs := list(info[keySpecsAt])
		t[fmt.Sprint(info[nameAt])] = Row{Writes: has(info[flagsAt], "write") || has(specs, "RW") || has(specs, "OW") || has(specs, "RM"),
			HasKeys: len(specs) > 0}
	}
	return nil
}

// list returns nil if the reply is not an array.
func list(reply interface{}) []interface{} {
	elements, _ := reply.([]interface{})
	return elements
}

// has looks for a word at any depth of a reply.
func has(reply interface{}, word string) bool {
	for _, element := range list(reply) {
		if has(element, word) {
			return true
		}
	}
	text, ok := reply.(string)
	return ok && text == word
}

// Writes returns the names of the write commands, sorted.
func (t Table) Writes() []string {
	var names []string
	for name, row := range t {
		if row.Writes {
			names = append(names, name)
		}
	}
	sort.Strings(names)
	return names
}

// nameOf returns the name of the row that these words call, or "" if there is none.
func (t Table) nameOf(words []string) string {
	for count := 1; count <= 2 && count <= len(words); count++ {
		name := strings.ToLower(strings.Join(words[:count], "|"))
		if _, ok := t[name]; ok {
			return name
		}
	}
	return ""
}
