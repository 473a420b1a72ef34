package kube

import (
	"fmt"
	"strings"
	"time"

	"eraftkdb/e2e/chaos/cluster"
)

const defaultDeadline = 10 * time.Second

// writeLargeValues fills the caches of default pods, and then has many clients write values of 16 MB at once.
func writeLargeValues(e *env) {
	// redis-benchmark ends at its first error, and a slow machine needs long for three copies of such a value.
	deadline := fmt.Sprintf("%.0fs", cluster.Scaled(defaultDeadline).Seconds())
	e.create(spec{"config": spec{"proxy": spec{"deadline": deadline}}})
	t := e.startTraffic()
	host, port, _ := strings.Cut(e.address(), ":")
	for _, load := range []string{
		"-t set,get -d 4000 -r 100000 -n 100000 -P 16",
		"-t set -d 16000000 -c 40 -n 40 -r 10",
		"-t set -d 16000000 -c 80 -n 80",
	} {
		argv := append([]string{"redis-benchmark", "-h", host, "-p", port, "-a", e.password(), "--csv"}, strings.Fields(load)...)
		e.Logf("%s\n%s", load, e.run(argv...))
	}
	t.awaitWrites(t.Now())
	t.finish()
	for _, pod := range e.pods(ofMy) {
		if pod.Restarts() > 0 {
			e.Errorf("%s was restarted", pod.Metadata.Name)
		}
	}
}
