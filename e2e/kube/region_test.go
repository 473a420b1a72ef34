package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"eraftkdb/e2e/kube/kind"
)

// region is a namespace that stands for a region. Its main cluster is `my`.
type region struct {
	*env
	store string // the values of the bucket that both regions share, as JSON
}

// inTwoRegions gives `play` the case's namespace and a second one. The west has a primary with keys and an archive.
func (e *env) inTwoRegions(groups int, play func(west, east *region)) {
	store := e.json(spec{"url": "s3://backups/shop", "endpoint": e.startS3(), "credentialsSecretName": "s3"})
	other := *e
	other.namespace, other.dir = e.namespace+"-east", filepath.Join(e.dir, "east")
	west, east := &region{e, store}, &region{&other, store}
	east.makeNamespace()
	defer func() {
		if e.Failed() {
			west.explain()
			east.explain()
			if err := os.MkdirAll(east.dir, 0o755); err != nil {
				e.Error(err)
			}
			east.keep()
		}
		ctx, cancel := context.WithTimeout(context.Background(), namespaceLimit)
		defer cancel()
		if _, err := e.cluster.Run(ctx, "", "kubectl", "delete", "namespace", east.namespace, "--wait=false"); err != nil {
			e.Error(err)
		}
	}()
	for _, r := range []*region{west, east} {
		r.kubectl("create", "secret", "generic", "s3", "--from-literal=AWS_ACCESS_KEY_ID="+s3Key,
			"--from-literal=AWS_SECRET_ACCESS_KEY="+s3Secret)
	}
	west.install("my", west.archive(), fmt.Sprintf("--set=shards.count=%d", groups))
	west.awaitReady("my", recovery)
	west.fill("my", "first", 100)
	west.awaitTrue("my", "BackupHealthy")
	play(west, east)
}

// explain prints the status of the region's clusters, and the end of the logs of its replayers and archivers.
func (r *region) explain() {
	ctx, cancel := context.WithTimeout(context.Background(), keepLimit)
	defer cancel()
	logs := func(component string) []string {
		return []string{"logs", "--selector=app.kubernetes.io/component=" + component, "--prefix", "--tail=40", "--ignore-errors"}
	}
	for _, args := range [][]string{
		{"get", "pods"},
		{"get", "kdb", `--output=jsonpath={range .items[*]}{.metadata.name}: {.status}{"\n"}{end}`},
		{"exec", "my-meta-0", "--", "kdbctl", "--timeout=5", "status"},
		logs("standby"), append(logs("standby"), "--previous"), logs("backup"),
	} {
		out, err := r.cluster.Run(ctx, "", append([]string{"kubectl", "--namespace=" + r.namespace}, args...)...)
		if err != nil {
			out += err.Error()
		}
		r.Logf("%s: kubectl %s\n%s", r.namespace, strings.Join(args, " "), out)
	}
}

// archive is the option that turns the archiver on.
func (r *region) archive() string {
	return `--set-json=backup={"schedule": "", "store": ` + r.store + "}"
}

// install makes a release with one replica of everything, unless the options ask for more.
func (r *region) install(name string, options ...string) {
	r.Helper()
	r.run(append([]string{r.helm, "install", name, filepath.Join(r.root, "charts", "eraftkdb"), "--namespace=" + r.namespace,
		"--set=proxy.service.type=NodePort,deletionPolicy=Delete," + oneReplica}, options...)...)
}

func (r *region) installStandby(name string, primary *region, options ...string) {
	r.Helper()
	r.install(name, append(options, "--set-json=standby.store="+r.store,
		"--set-string=standby.scratch.size=1Gi,standby.clusterID="+primary.id("my"))...)
}

// change sets values of a release, and keeps the others.
func (r *region) change(name, values string) {
	r.Helper()
	r.run(r.helm, "upgrade", name, filepath.Join(r.root, "charts", "eraftkdb"), "--namespace="+r.namespace, "--reuse-values",
		"--set-string="+values)
}

// copyLogins gives the next cluster `my` the password and the CA of the other region's cluster.
func (r *region) copyLogins(from *region) {
	r.Helper()
	for _, name := range []string{"my-auth", "my-authority"} {
		var secret spec
		from.get(&secret, "secret", name)
		secret["metadata"] = spec{"name": name, "labels": secret["metadata"].(map[string]interface{})["labels"]}
		r.feed(r.json(secret), "kubectl", "--namespace="+r.namespace, "create", "--filename=-")
	}
}

func (r *region) id(name string) string {
	r.Helper()
	return r.awaitField("kdb/"+name, ".status.clusterID")
}

// awaitTrue waits for a condition that is about the newest spec.
func (r *region) awaitTrue(name, condition string) {
	r.Helper()
	r.until(recovery, fmt.Sprintf("%s in %s has the condition %s", name, r.namespace, condition), func() string {
		kdb := r.kdb(name)
		found := kind.ConditionOf(kdb.Status.Conditions, condition)
		if found.Status == "True" && kdb.Status.ObservedGeneration == kdb.Metadata.Generation {
			return ""
		}
		return fmt.Sprintf("%s; %s", found, kdb.Trouble())
	})
}

// awaitCaughtUp waits until the standby `my` has all that was written so far. The status of the KDBCluster is too coarse for that.
func (r *region) awaitCaughtUp() {
	r.Helper()
	written := time.Now()
	r.awaitTrue("my", "Standby")
	r.until(recovery, "the standby in "+r.namespace+" has caught up", func() string {
		var status struct {
			Standby struct {
				Replayer struct {
					Point             time.Time
					Activity, Problem string
				}
			}
		}
		out, err := r.cluster.Run(r.ctx, "", "kubectl", "--namespace="+r.namespace, "exec", "my-meta-0", "--", "kdbctl", "--output=json", "status")
		if err == nil {
			err = json.Unmarshal([]byte(out), &status)
		}
		if err == nil && status.Standby.Replayer.Point.After(written) {
			return ""
		}
		return fmt.Sprintf("%+v, %v", status.Standby.Replayer, err)
	})
}

func (r *region) promote(name, mode string) {
	r.Helper()
	r.change(name, "standby.promote.mode="+mode+",standby.promote.clusterID="+r.id(name))
}

func (r *region) demote(successor *region) {
	r.Helper()
	r.change("my", "demote.clusterID="+r.id("my")+",demote.successor="+successor.id("my"))
}

// awaitPromoted waits until the cluster serves clients.
func (r *region) awaitPromoted(name string) {
	r.Helper()
	r.awaitTrue(name, "Available")
	r.awaitReady(name, recovery)
	if promoted := r.awaitField("kdb/"+name, ".status.standby.promoted"); promoted != "true" {
		r.Fatalf("%s serves clients, but status.standby.promoted is %s", name, promoted)
	}
}

// awaitDemoted waits until `my` has stored its final point, and refuses reads and writes.
func (r *region) awaitDemoted(successor *region) {
	r.Helper()
	r.awaitTrue("my", "Demoted")
	r.awaitReady("my", recovery)
	r.awaitStatus("demotion.successor", successor.id("my"))
	r.awaitField("kdb/my", ".status.demotion.finalTime")
	r.awaitReply(r.password(), "READONLY", "get", "first:string:0")
	r.awaitReply(r.password(), "READONLY", "set", "refused", "yes")
}
