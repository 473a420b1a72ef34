package kube

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"eraftkdb/e2e/chaos/cluster"
)

const counterKey = "n"

// archiveLastWrite stops a cluster in both planned ways while a client counts. After hibernation, a restore has the last
// acknowledged write. An uninstall stops the servers together with the archive, so the writes after its last mark may be missing.
func archiveLastWrite(e *env) {
	r := e.read("backup.md")
	install := func(name, options string) {
		r.run(fmt.Sprintf("helm install %s charts/eraftkdb --set proxy.service.type=NodePort,%s,%s >/dev/null", name, oneReplica, options))
		e.awaitReady(name, recovery)
	}
	e.makeStore("first")
	e.makeStore("second")
	install("my", "backup.store.claimName=first,backup.schedule=")
	_, last := e.countUntilStopped("my", func() { r.run("helm upgrade my charts/eraftkdb --reuse-values --set hibernate=true >/dev/null") })
	install("copy", "restore.store.claimName=first,backup.store.claimName=second,backup.schedule=")
	e.expectCount("copy", last, "hibernation")

	marked, _ := e.countUntilStopped("copy", func() { r.run("helm uninstall copy") })
	install("again", "restore.store.claimName=second")
	e.expectCount("again", marked, "helm uninstall")
}

// makeStore makes a claim for backups.
func (e *env) makeStore(name string) {
	e.Helper()
	e.feed(e.json(spec{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": spec{"name": name},
		"spec": spec{"accessModes": []string{"ReadWriteOnce"}, "resources": spec{"requests": spec{"storage": "1Gi"}}}}),
		"kubectl", "--namespace="+e.namespace, "apply", "-f", "-")
}

// countUntilStopped increments a counter from before stop until the cluster has no pods. It returns a reply that
// came a mark before stop, and the last reply.
func (e *env) countUntilStopped(name string, stop func()) (marked, final int64) {
	e.Helper()
	e.kubectl("wait", "kdb/"+name, "--for=condition=BackupHealthy", "--timeout="+recovery.String())
	client := e.connect(name, 0)
	ctx, cancel := context.WithCancel(e.ctx)
	var last atomic.Int64
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			if reply, err := client.Incr(ctx, counterKey).Result(); err == nil {
				last.Store(reply)
			}
			time.Sleep(ledgerPause)
		}
	}()
	defer func() {
		cancel()
		client.Close() // ends a call that waits for a pod that is gone
		<-done
	}()
	e.sleep(markPause)
	marked = last.Load()
	e.sleep(cluster.Scaled(markPause))
	before := last.Load()
	stop()
	e.until(recovery, name+" has no pods", func() string {
		return e.kubectl("get", "pods", "--selector=app.kubernetes.io/instance="+name, "--field-selector=status.phase!=Succeeded", "--output=name")
	})
	if last.Load() == before {
		e.Fatalf("no write was acknowledged while %s stopped", name)
	}
	return marked, last.Load()
}

// expectCount allows a higher count, because the last write may have got no reply.
func (e *env) expectCount(name string, last int64, stop string) {
	e.Helper()
	got, err := e.connect(name, 0).Get(e.ctx, counterKey).Int64()
	if err != nil || got < last {
		e.Errorf("a reply before %s was %d, but the restore has %d: %v", stop, last, got, err)
		return
	}
	e.Logf("a reply before %s was %d, and the restore has %d", stop, last, got)
}
