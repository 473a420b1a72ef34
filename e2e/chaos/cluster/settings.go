package cluster

import (
	"fmt"
	"math/rand"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
)

// The range of op-memory. It is small, so that scripts and the expiries of a quiet stretch reach it.
const (
	leastOpMemoryKiB = 1 << 10
	mostOpMemoryKiB  = 3 << 10
)

// No result and no stored byte may depend on these settings of kdb-kv.
var localSettings = []struct {
	flag   string
	values []string
}{
	{"--block-cache", []string{"1MiB", "8MiB", "64MiB"}},
	{"--memtable", []string{"2MiB", "4MiB", "8MiB"}},
	{"--record-cache", []string{"0", "64KiB", "1MiB", "32MiB"}},
	{"--key-cache", []string{"0", "16KiB", "16MiB"}},
	{"--value-cache", []string{"0", "64KiB", "16MiB"}},
	{"--log-cache", []string{"1MiB", "4MiB", "32MiB"}},
	{"--max-in-flight", []string{"1MiB", "16MiB", "256MiB"}},
	{"--reader-threads", []string{"1", "2", "4"}},
}

// drawSettings returns the flags for one start of a kdb-kv.
func drawSettings(random *rand.Rand) []string {
	opMemory := fmt.Sprintf("%dKiB", leastOpMemoryKiB+random.Intn(mostOpMemoryKiB-leastOpMemoryKiB+1))
	flags := []string{"--op-memory", opMemory}
	for _, setting := range localSettings {
		flags = append(flags, setting.flag, setting.values[random.Intn(len(setting.values))])
	}
	return flags
}

// Release is what a server runs.
type Release struct {
	Binaries string // directory of the servers' programs
	Leases   bool   // every kdb-kv has lease-reads
}

var levelRange = regexp.MustCompile(`out of range: \d+ to (\d+)`)

// NewestLevel returns the newest apply level that the release knows. Its kdb-kv names that when it refuses a higher one.
func (r Release) NewestLevel() (int, error) {
	program := filepath.Join(r.Binaries, "kdb-kv")
	out, err := exec.Command(program, "--max-apply-level", "1000000").CombinedOutput()
	found := levelRange.FindSubmatch(out)
	if found == nil {
		return 0, fmt.Errorf("%s does not name its newest apply level: %v: %s", program, err, out)
	}
	return strconv.Atoi(string(found[1]))
}
