package report

import (
	"fmt"
	"strings"
	"sync"
)

const (
	mostLines      = 15
	mostPerCase    = 3
	longestMessage = 300 // characters
)

// Failures are the error messages of all cases. Thread-safe.
type Failures struct {
	mu       sync.Mutex
	names    []string // in the order of their first errors
	messages map[string][]string
}

// Add an error of the case with this name.
func (f *Failures) Add(name, message string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.messages == nil {
		f.messages = map[string][]string{}
	}
	if f.messages[name] == nil {
		f.names = append(f.names, name)
	}
	f.messages[name] = append(f.messages[name], message)
}

// String has a line for each of the first errors of every case. The more cases failed, the fewer lines each gets.
func (f *Failures) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	perCase := mostPerCase
	for perCase > 1 && perCase*len(f.names) > mostLines {
		perCase--
	}
	var b strings.Builder
	// The earliest case comes last, where a tail keeps it: it may have caused the others to fail.
	for i := len(f.names) - 1; i >= 0; i-- {
		messages := f.messages[f.names[i]]
		for n := 0; n < len(messages) && n < perCase; n++ {
			fmt.Fprintf(&b, "%s, error %d of %d: %s\n", f.names[i], n+1, len(messages), oneLine(messages[n]))
		}
	}
	return b.String()
}

// oneLine cuts the middle out of a long message, because a failed command's own words are at the end.
func oneLine(message string) string {
	line := []rune(strings.Join(strings.Fields(message), " "))
	if len(line) <= longestMessage {
		return string(line)
	}
	return string(line[:longestMessage/2]) + " ... " + string(line[len(line)-longestMessage/2:])
}
