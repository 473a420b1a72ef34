package kube

import (
	"fmt"
	"sort"
	"strings"

	"github.com/redis/go-redis/v9"

	"eraftkdb/e2e/kube/kind"
)

// The databases that fill writes to and readKeys reads.
var databases = []int{0, 3}

// connect reaches a database of any cluster in the namespace, by its NodePort.
func (e *env) connect(name string, db int) *redis.Client {
	e.Helper()
	node, err := e.cluster.NodeAddress(e.ctx, e.doomed)
	if err != nil {
		e.Fatal(err)
	}
	var service kind.Service
	e.get(&service, "service", name+"-proxy")
	client := redis.NewClient(&redis.Options{Addr: fmt.Sprintf("%s:%d", node, service.NodePort("redis")), DB: db,
		Password: string(e.secret(name + "-connection")["password"]), ReadTimeout: removal, MaxRetries: -1})
	e.Cleanup(func() { client.Close() })
	e.until(recovery, name+" answers", func() string {
		if err := client.DBSize(e.ctx).Err(); err != nil {
			return err.Error()
		}
		return ""
	})
	return client
}

// fill writes this many keys of each type into each database. Some expire, but not during a case.
func (e *env) fill(name, prefix string, count int) {
	e.Helper()
	for _, db := range databases {
		pipe := e.connect(name, db).Pipeline()
		for i := 0; i < count; i++ {
			key := func(kind string) string { return fmt.Sprintf("%s:%s:%d", prefix, kind, i) }
			pipe.Do(e.ctx, "set", key("string"), strings.Repeat(fmt.Sprint(db, i), 50))
			pipe.Do(e.ctx, "set", key("expiring"), i, "ex", 86400)
			pipe.Do(e.ctx, "hset", key("hash"), "a", i, "b", db)
			pipe.Do(e.ctx, "rpush", key("list"), i, db, "x")
			pipe.Do(e.ctx, "sadd", key("set"), i, "x")
			pipe.Do(e.ctx, "zadd", key("zset"), i, "a", 0.5, "b")
			pipe.Do(e.ctx, "xadd", key("stream"), "*", "n", i)
		}
		if _, err := pipe.Exec(e.ctx); err != nil {
			e.Fatal(err)
		}
	}
}

// keySet maps "database/key" to the key's expiry time and DUMP.
type keySet map[string]string

// readKeys reads all keys of a cluster that nobody writes to.
func (e *env) readKeys(name string) keySet {
	e.Helper()
	all := keySet{}
	for _, db := range databases {
		client := e.connect(name, db)
		pipe := client.Pipeline()
		var keys []string
		scan := client.Scan(e.ctx, 0, "", 1000).Iterator()
		for scan.Next(e.ctx) {
			keys = append(keys, scan.Val())
			pipe.Do(e.ctx, "pexpiretime", scan.Val())
			pipe.Do(e.ctx, "dump", scan.Val())
		}
		replies, err := pipe.Exec(e.ctx)
		if scan.Err() != nil || err != nil {
			e.Fatalf("the keys of %s cannot be read: %v, %v", name, scan.Err(), err)
		}
		for i, key := range keys {
			all[fmt.Sprintf("%d/%s", db, key)] = fmt.Sprintf("%v %q", replies[2*i].(*redis.Cmd).Val(), replies[2*i+1].(*redis.Cmd).Val())
		}
	}
	return all
}

// expectKeys ends the case unless the cluster has exactly these keys.
func (e *env) expectKeys(name string, want keySet) {
	e.Helper()
	got := e.readKeys(name)
	var wrong []string
	for key, value := range want {
		if got[key] != value {
			wrong = append(wrong, fmt.Sprintf("%s is [%.200s], not [%.200s]", key, got[key], value))
		}
	}
	for key := range got {
		if want[key] == "" {
			wrong = append(wrong, key+" should not exist")
		}
	}
	if len(wrong) > 0 {
		sort.Strings(wrong)
		e.Fatalf("%d keys of %s are wrong; the first: %s", len(wrong), name, wrong[0])
	}
	e.Logf("%s has all %d keys, and no others", name, len(want))
}
