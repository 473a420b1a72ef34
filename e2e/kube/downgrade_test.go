package kube

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
)

// The operator passes the last two of these settings by environment.
const newerSettings = "--set=proxy.service.type=NodePort,config.kv.block-cache=32MB,config.meta.finalize-after=2h," +
	"config.proxy.disable-commands=FLUSHALL"

// awaitStatus waits for a value in the status of `my`. An absent field is empty.
func (e *env) awaitStatus(field, want string) {
	e.Helper()
	e.until(recovery, fmt.Sprintf("status.%s is %q", field, want), func() string {
		if found := e.kubectl("get", "kdb/my", "--output=jsonpath={.status."+field+"}"); found != want {
			return fmt.Sprintf("it is %q", found)
		}
		return ""
	})
}

// expectImage checks all pods and templates of `my`.
func (e *env) expectImage(want string) {
	e.Helper()
	images := e.kubectl("get", "pods", "--selector="+ofMy, "--output=jsonpath={.items[*].spec.containers[0].image}") + " " +
		e.kubectl("get", "statefulsets,deployments", "--selector="+ofMy, "--output=jsonpath={.items[*].spec.template.spec.containers[0].image}")
	if found := strings.Fields(images); len(found) <= allPods || strings.Count(images, want) != len(found) {
		e.Fatalf("all pods and templates should have %s: %s", want, images)
	}
}

// awaitRelease waits for the end of a rolling restart.
func (e *env) awaitRelease(image, version string) {
	e.Helper()
	e.awaitReady("my", 2*recovery)
	e.awaitWhole(allPods)
	e.expectImage(image)
	e.awaitStatus("version", version)
}

// undoUpgrade runs `helm rollback` to the previous release before and after finalization. The operator is the new one throughout.
func undoUpgrade(e *env) {
	old, version := previousServers, e.image[strings.LastIndex(e.image, ":")+1:]
	e.run(e.helm, "install", "my", filepath.Join(e.checkout(old), "charts", "eraftkdb"), "--namespace="+e.namespace,
		newerSettings, "--set=image="+old.image())
	e.awaitRelease(old.image(), old.version)
	t := e.startTraffic()

	e.upgradeChart(newerSettings, "--set=config.meta.finalize-after=never")
	e.awaitRelease(e.image, version)
	e.awaitStatus("upgrade.waitsFor", "Manual")
	e.awaitStatus("upgrade.rollbackPossible", "true")
	e.awaitStatus("upgrade.rollbackTo", old.version)

	e.rollBack()
	e.awaitRelease(old.image(), old.version)
	e.awaitStatus("upgrade.finalized", "true")
	e.awaitStatus("featureVersion", "15")
	t.awaitWrites(t.Now())

	e.upgradeChart(newerSettings)
	e.awaitRelease(e.image, version)
	e.awaitField("kdb/my", ".status.upgrade.finalizesAt")
	e.kubectl("exec", "my-meta-0", "--", "kdbctl", "upgrade", "finalize", "--yes")
	e.rollBackTooLate()

	t.awaitWrites(t.Now())
	t.boundGap("upgrades and rollbacks", 0, lostLeaderGap)
	t.finish()
	t.noErrors()
	if err := e.connect("my", 0).FlushAll(e.ctx).Err(); err == nil || !strings.HasPrefix(err.Error(), "NOPERM") {
		e.Errorf("FLUSHALL should be disabled: %v", err)
	}
}

// rollBackTooLate expects that neither the rollback nor the way forward restarts a pod.
func (e *env) rollBackTooLate() {
	pods := e.podUIDs(ofMy)
	e.rollBack()
	e.awaitStalled("ImageTooOld")
	e.awaitStatus("featureVersion", "16")
	e.awaitStatus("workingImage", e.image)
	e.awaitStatus("upgrade.rollbackPossible", "false")
	e.sleep(aftermath)
	e.expectImage(e.image)

	e.upgradeChart(newerSettings)
	e.awaitWhole(allPods)
	if now := e.podUIDs(ofMy); !reflect.DeepEqual(now, pods) {
		e.Errorf("the refused rollback has restarted pods: %v were %v", now, pods)
	}
}
