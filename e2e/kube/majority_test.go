package kube

import (
	"errors"
	"os/exec"
	"strings"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/chaos/workload"
	"eraftkdb/e2e/kube/kind"
)

// loseMajorityAndRestore deletes two of the second group's three volumes while the first group takes writes. Then it restores
// the cluster in both ways, and tries what users do with such a release.
func loseMajorityAndRestore(e *env) {
	r := e.read("backup.md", "https://s3.example.com", e.startS3(), "--timeout=1h", "--timeout="+recovery.String(),
		"install my charts/eraftkdb", "install my charts/eraftkdb --set proxy.service.type=NodePort,meta.replicas=1,proxy.replicas=1",
		"helm install copy", "helm install copy --set proxy.service.type=NodePort,"+oneReplica)
	r.variables = []string{"AWS_ACCESS_KEY_ID=" + s3Key, "AWS_SECRET_ACCESS_KEY=" + s3Secret}
	r.run("helm install my charts/eraftkdb --set shards.count=2")
	e.awaitReady("my", recovery)
	e.fill("my", "first", 20)
	keys := e.readKeys("my")
	e.awaitReply(e.password(), "OK", "acl", "setuser", "default", "on", ">chosen", "~*", "&*", "+@all")
	r.follow(backupSection, 0, 1)
	r.open(disasterPage).follow(restoreSection, 0)

	groups := e.groups()
	late := workload.TagIn("late", 1, func(slot int) int { return ownerOf(groups, slot) })
	e.loseMajority()
	e.awaitReply(e.password(), "OK", "set", late, "written")
	e.sleep(cluster.Scaled(archiveLag))
	r.run("helm uninstall my")

	r.restoreToFailure(keys)
	r.reuseKeptVolumes()
	r.run(`helm uninstall copy --wait
kubectl delete pvc --selector=app.kubernetes.io/instance=copy
helm install copy charts/eraftkdb -f restore.yaml --set restore.allowStale=true`)
	e.awaitReady("copy", recovery)
	if value, err := e.connect("copy", 0).GetDel(e.ctx, late).Result(); value != "written" {
		e.Errorf("with allowStale, the healthy group's last write is %q: %v", value, err)
	}
	e.expectKeys("copy", keys)
}

func (e *env) loseMajority() {
	e.kubectl("delete", "pvc", "data-my-shard-2-0", "data-my-shard-2-1", "--wait=false")
	e.kubectl("delete", "pod", "my-shard-2-0", "my-shard-2-1")
	took := e.awaitMessage("my", "Stalled", "NoMajority", "data-my-shard-2-0 is empty", "data-my-shard-2-1 is empty", "acceptDataLoss")
	e.bound("two pods deleted, to a message that names their new volumes", took, 2*conditionLimit)
	// kdbctl must not crash when it exits during gRPC's handshakes with the empty servers.
	for i := 0; i < 5; i++ {
		_, err := e.cluster.Run(e.ctx, "", "kubectl", "--namespace="+e.namespace, "exec", "my-meta-0", "--", "kdbctl", "status")
		var exit *exec.ExitError
		if errors.As(err, &exit) && exit.ExitCode() > 128 {
			e.Errorf("kdbctl status has crashed: %v", err)
		}
	}
}

// restoreToFailure restores without allowStale, after a mistake in the store's name.
func (r *reader) restoreToFailure(keys keySet) {
	e := r.e
	r.run("helm install copy charts/eraftkdb -f restore.yaml --set restore.store.url=s3://backups/other")
	e.awaitMessage("copy", "Ready", "RestoreFailed", "spec.restore.store names")
	r.run("helm upgrade copy charts/eraftkdb --reuse-values -f restore.yaml")
	e.awaitMessage("copy", "Ready", "Healthy", "newer writes", "spec.restore.allowStale", "redefined the user default")
	e.expectKeys("copy", keys) // with the password of copy-connection

	r.run("helm upgrade copy charts/eraftkdb --set proxy.service.type=NodePort," + oneReplica + "\nhelm rollback copy")
	for _, change := range []string{"store.url=s3://backups/other", "allowStale=true", "backup=other"} {
		if _, err := r.try("helm upgrade copy charts/eraftkdb --reuse-values --set restore." + change); err == nil ||
			!strings.Contains(err.Error(), "create another KDBCluster") {
			e.Errorf("%s would restore nothing, but is not refused for that: %v", change, err)
		}
	}
	e.awaitReady("copy", recovery)
}

func (r *reader) reuseKeptVolumes() {
	e := r.e
	restored := e.awaitField("kdb/copy", ".status.restored.time")
	r.run("helm uninstall copy --wait\nhelm install copy charts/eraftkdb -f restore.yaml --set restore.store.url=s3://backups/other")
	e.awaitMessage("copy", "Stalled", "RestoreRefused", "s3://backups/shop")
	r.run("helm upgrade copy charts/eraftkdb --reuse-values -f restore.yaml")
	e.awaitMessage("copy", "Ready", "Healthy", "nothing was restored", restored)
	e.awaitField("kdb/copy", ".status.restored.keptVolumes")
}

// awaitMessage waits until a condition has this reason, and a message with all of these parts.
func (e *env) awaitMessage(name, condition, reason string, parts ...string) time.Duration {
	e.Helper()
	var found kind.Condition
	took := e.until(recovery, condition+" of "+name+" has the reason "+reason, func() string {
		found = kind.ConditionOf(e.kdb(name).Status.Conditions, condition)
		for _, part := range parts {
			if found.Reason != reason || !strings.Contains(found.Message, part) {
				return found.String()
			}
		}
		return ""
	})
	e.Log(found)
	return took
}
