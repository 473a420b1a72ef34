package commands

import (
	"bufio"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"strings"
)

// place is where a draw's keys are: all of them are in one slot.
type place struct {
	database int
	other    int // a database that is usually in the same shard group, for MOVE, COPY and SWAPDB
	tag      string
}

// readForms returns the forms of the class "chaos" in pkg/testing/commands/forms.txt. The program is kdb-draw.
func readForms(program string) ([]string, error) {
	out, err := exec.Command(program, "forms", "chaos").Output()
	if err != nil {
		return nil, fmt.Errorf("reading the forms: %w", err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n"), nil
}

// drawer is a running kdb-draw. It is not thread-safe.
type drawer struct {
	process *exec.Cmd
	forms   io.WriteCloser
	lines   *bufio.Reader
}

func startDrawer(program string, seed int64) (*drawer, error) {
	process := exec.Command(program, "draw", "chaos", fmt.Sprint(seed))
	process.Stderr = os.Stderr
	forms, err := process.StdinPipe()
	if err != nil {
		return nil, err
	}
	lines, err := process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &drawer{process, forms, bufio.NewReader(lines)}, process.Start()
}

func (d *drawer) close() {
	d.forms.Close()
	_ = d.process.Wait() // draw has reported an early end
}

// draw returns the words of each step of the form.
func (d *drawer) draw(f form) ([][]string, error) {
	var steps []string
	for _, s := range f.steps {
		steps = append(steps, strings.Join(s.words, " "))
	}
	if _, err := fmt.Fprintln(d.forms, strings.Join(steps, "; ")); err != nil {
		return nil, fmt.Errorf("kdb-draw has ended: %w", err)
	}
	line, err := d.lines.ReadString('\n')
	if err != nil {
		return nil, fmt.Errorf("kdb-draw has ended: %w", err)
	}
	return parseDrawn(strings.TrimSuffix(line, "\n"))
}

func parseDrawn(line string) (steps [][]string, err error) {
	for _, step := range strings.Split(line, "\t") {
		words := strings.Split(step, " ")
		for i := range words {
			if words[i], err = url.PathUnescape(words[i]); err != nil {
				return nil, err
			}
		}
		steps = append(steps, words)
	}
	return steps, nil
}

// arguments fills in what only the run knows. `reply` is the last reply that was a string.
func (p place) arguments(words []string, client, reply string) []interface{} {
	replacer := strings.NewReplacer("%tag%", p.tag, "%db%", fmt.Sprint(p.database), "%other%", fmt.Sprint(p.other), "%client%", client,
		"%reply%", reply)
	var args []interface{}
	for _, word := range words {
		args = append(args, replacer.Replace(word))
	}
	return args
}
