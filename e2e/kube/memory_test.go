package kube

import (
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"eraftkdb/e2e/chaos/cluster"
)

const (
	largeWriters = 80
	largeBytes   = 16000000
	largeLimit   = 5 * time.Minute
)

// writeLargeValues fills the caches of default pods, and then has many clients write values of 16 MB at once.
func writeLargeValues(e *env) {
	e.create(nil)
	t := e.startTraffic()
	host, port, _ := strings.Cut(e.address(), ":")
	e.Log(e.run("redis-benchmark", "-h", host, "-p", port, "-a", e.password(), "--csv", "-t", "set,get", "-d", "4000", "-r", "100000",
		"-n", "100000", "-P", "16"))
	limit := cluster.Scaled(largeLimit)
	client := redis.NewClient(&redis.Options{Addr: e.address(), Password: e.password(), MaxRetries: -1, PoolSize: largeWriters,
		ReadTimeout: limit, WriteTimeout: limit})
	defer client.Close()
	value := make([]byte, largeBytes)
	results := make(chan error)
	for i := 0; i < largeWriters; i++ {
		key := fmt.Sprint("large:", i)
		go func() { results <- client.Set(e.ctx, key, value, 0).Err() }()
	}
	late := 0
	for i := 0; i < largeWriters; i++ {
		err := <-results
		// A slow machine can need more than the deadline for three copies of such a value.
		if err != nil && cluster.Scaled(1) > 1 && (strings.HasPrefix(err.Error(), "TIMEOUT") || strings.HasPrefix(err.Error(), "UNKNOWN")) {
			late++
		} else if err != nil {
			e.Error(err)
		}
	}
	e.Logf("%d of %d writes were late", late, largeWriters)
	t.awaitWrites(t.Now())
	t.finish()
	for _, pod := range e.pods(ofMy) {
		if pod.Restarts() > 0 {
			e.Errorf("%s was restarted", pod.Metadata.Name)
		}
	}
}
