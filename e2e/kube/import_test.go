package kube

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

const (
	redisImage    = "kdb-e2e/redis:debian"
	redisPassword = "old $(secret) p@ss"
	importedKeys  = 5000
)

// The container `writer` counts until it finds /tmp/move. It gives up a write that the pause holds.
const redisObjects = `
apiVersion: v1
kind: Service
metadata: {name: redis}
spec: {selector: {app: redis}, ports: [{port: 6379}]}
---
apiVersion: v1
kind: Pod
metadata: {name: redis, labels: {app: redis}}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - &redis
      name: redis
      image: ` + redisImage + `
      imagePullPolicy: Never
      command: [redis-server, --dir, /tmp, --requirepass, $(REDISCLI_AUTH), --enable-debug-command, local]
      env: [{name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: redis, key: password}}}]
      resources: {requests: {cpu: 25m}}
      readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 2}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - <<: *redis
      name: writer
      command: [sh, -c, "until [ -e /tmp/move ]; do timeout 5 redis-cli incr counter; sleep 0.3; done; echo moved; sleep 1h"]
`

// importFromRedis follows the manual while a client writes to the source. The Job's pod is killed once.
func importFromRedis(e *env) {
	e.installChart("--set=proxy.service.type=NodePort,shards.count=2,shards.replicas=1,meta.replicas=1,proxy.replicas=1")
	e.startRedis()
	e.askRedis("debug", "populate", fmt.Sprint(importedKeys))
	e.askRedis("expire", "key:1", "3600")
	e.awaitReady("my", recovery)

	const section = "Live migration on Kubernetes"
	page := e.read("migrate.md", "=1h", "="+recovery.String())
	page.follow(section, 0)
	if _, err := strconv.Atoi(e.kubectl("get", "kdb", "my", "--output=jsonpath={.status.import.lagBytes}")); err != nil {
		e.Errorf("the status has no lag: %v", err)
	}
	_, err := page.try(`kubectl patch kdb my --dry-run=server --type=merge --patch='{"spec": {"import": {"step": "Done"}}}'`)
	if err == nil || !strings.Contains(err.Error(), "clients may not move yet") {
		e.Fatalf("Done before the switch: %v", err)
	}
	e.Log(e.kubectl("logs", "job/my-import"))
	for _, pod := range e.pods("job-name=my-import") {
		pod := pod
		if err := e.cluster.Kill(e.ctx, &pod); err != nil {
			e.Fatal(err)
		}
	}

	// The block has Prepare and Switch. The writer is no worker, so it goes on until the pause.
	page.follow(section, 1)
	if _, err := page.try(`kubectl patch kdb my --dry-run=server --type=merge --patch='{"spec": {"import": {"step": "Abandon"}}}'`); err == nil ||
		!strings.Contains(err.Error(), "clients may have moved") {
		e.Fatalf("Abandon after the switch: %v", err)
	}
	e.kubectl("exec", "redis", "--container=writer", "--", "touch", "/tmp/move")
	e.until(recovery, "the writer has left the source", func() string {
		if last := e.kubectl("logs", "redis", "--container=writer", "--tail=1"); last != "moved\n" {
			return "it says " + last
		}
		return ""
	})
	page.follow(section, 2)
	e.Log(e.kubectl("logs", "job/my-import"))
	e.Log(e.kubectl("get", "events", "--field-selector=involvedObject.kind=KDBCluster"))

	client := e.connectTo(0)
	counter, size, ttl := client.Get(e.ctx, "counter"), client.DBSize(e.ctx), client.TTL(e.ctx, "key:1")
	if want := e.askRedis("get", "counter"); counter.Val() != want || size.Val() != importedKeys+1 || ttl.Val() <= 0 {
		e.Errorf("the source has counted to %s; the cluster has %s, %s, %s", want, counter, size, ttl)
	}
	e.Log(e.kubectl("exec", "my-meta-0", "--", "kdb-backup", "compare", "--from=redis:6379", "--from-password="+redisPassword,
		"--to=my-proxy:6379", "--to-password="+e.password()))

	importOneDatabase(e, page, section)
	if size := client.DBSize(e.ctx); size.Val() != importedKeys+1 {
		e.Errorf("the second migration has changed database 0: %s", size)
	}
	e.upgradeChart("--reuse-values", "--set=import.from=")
	e.kubectl("wait", "job/my-import", "--for=delete", "--timeout=2m")
}

// importOneDatabase moves database 1 of the same source into database 2. It abandons the first try.
func importOneDatabase(e *env, page *reader, section string) {
	const keys = 100
	e.askRedis("flushall") // the Job does not pause a source that has keys in other databases
	e.askRedis("-n", "1", "debug", "populate", fmt.Sprint(keys))
	step := func(name, phase string) {
		e.upgradeChart("--reuse-values", "--set=import.databases=1=2,import.step="+name)
		e.kubectl("wait", "kdb/my", "--for=jsonpath={.status.import.phase}="+phase, "--timeout="+recovery.String())
	}
	step("Follow", "CaughtUp")
	step("Abandon", "Abandoned")
	e.Log(e.kubectl("logs", "job/my-import"))
	client := e.connectTo(2)
	if size := client.DBSize(e.ctx); size.Err() != nil || size.Val() != 0 {
		e.Fatalf("the abandoned migration has left keys: %s", size)
	}
	step("Follow", "CaughtUp")
	page.follow(section, 1, 2)
	e.Log(e.kubectl("logs", "job/my-import"))
	if size := client.DBSize(e.ctx); size.Val() != keys {
		e.Errorf("database 2 should have %d keys: %s", keys, size)
	}
}

// startRedis runs Debian's Redis, so that it needs no other image than the one that `make image` starts from.
func (e *env) startRedis() {
	e.Helper()
	base := os.Getenv("BASE")
	if base == "" {
		base = "debian:bookworm-slim"
	}
	e.feed("FROM "+base+"\nRUN apt-get update && apt-get install -y --no-install-recommends redis-server\n",
		"docker", "build", "--tag", redisImage, "-")
	e.run("kind", "load", "docker-image", redisImage, "--name", e.cluster.Name)
	e.kubectl("create", "secret", "generic", "redis", "--from-literal=password="+redisPassword)
	e.feed(redisObjects, "kubectl", "--namespace="+e.namespace, "apply", "-f", "-")
	e.kubectl("wait", "pod/redis", "--for=condition=Ready", "--timeout="+recovery.String())
}

func (e *env) askRedis(command ...string) string {
	e.Helper()
	return strings.TrimSpace(e.kubectl(append([]string{"exec", "redis", "--container=redis", "--", "redis-cli", "-e"}, command...)...))
}
