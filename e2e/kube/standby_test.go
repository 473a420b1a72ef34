package kube

import "time"

// The manual says that a standby takes over within a minute.
const switchoverLimit = time.Minute

// maintainStandby repairs, restarts and upgrades a standby. The primary gets new keys before each step.
func maintainStandby(e *env) {
	const pods = 5 // a meta server, three kv servers and the replayer
	next := e.image + "-next"
	e.run("docker", "tag", e.image, next)
	defer e.atEnd([]string{"docker", "image", "rm", next})
	e.run("kind", "load", "docker-image", next, "--name", e.cluster.Name)

	e.inTwoRegions(2, func(west, east *region) {
		east.installStandby("my", west, "--set=shards.replicas=3")
		east.awaitTrue("my", "Standby")
		east.awaitWhole(pods)
		east.awaitStatus("standby.primary", west.id("my"))
		east.awaitField("kdb/my", ".status.standby.time")
		if proxies := east.pods(component("proxy")); len(proxies) != 0 {
			e.Errorf("the standby runs %d proxies", len(proxies))
		}

		west.fill("my", "repair", 20)
		east.loseVolume("my-shard-1-1")
		east.awaitWhole(pods)
		east.awaitStatus("members", "4/4")

		west.fill("my", "restart", 20)
		old := east.podUIDs(ofMy)
		east.kubectl("delete", "pods", "--selector="+ofMy, "--wait=false")
		east.awaitReplaced(old)
		east.awaitWhole(pods)
		east.awaitCaughtUp()

		west.fill("my", "upgrade", 20)
		old = east.podUIDs(ofMy)
		east.change("my", "image="+next)
		east.awaitReplaced(old)
		east.awaitWhole(pods)

		keys := west.readKeys("my")
		west.demote(east)
		west.awaitDemoted(east)
		east.promote("my", "Planned")
		east.awaitPromoted("my")
		east.expectKeys("my", keys)
		east.until(recovery, "the replayer and its volume are gone", func() string {
			return east.kubectl("get", "statefulsets,pods,persistentvolumeclaims", "--selector="+component("standby"), "--output=name")
		})
	})
}

// switchOverAndBack moves a cluster from one group in the west to two in the east, and back.
func switchOverAndBack(e *env) {
	e.inTwoRegions(1, func(west, east *region) {
		password, ca := west.password(), west.secret("my-connection")["ca.crt"]
		expectLogins := func(r *region) {
			r.awaitReply(password, "OK", "set", "served-by", r.namespace)
			r.awaitUser("app", "secret", "PONG", "ping")
			if _, err := r.servedCertificate(ca); err != nil {
				e.Errorf("clients of the first primary do not trust %s: %v", r.namespace, err)
			}
		}
		west.awaitReply(password, "OK", "acl", "setuser", "app", "on", ">secret", "~*", "+@all")
		east.copyLogins(west)
		east.installStandby("my", west, east.archive(), "--set=shards.count=2")
		east.awaitTrue("my", "Standby")
		east.awaitStatus("standby.loginWarnings", "")

		// The writer stays with the west throughout, so a write that a second primary accepts is missing in the east.
		writer := west.startLedger(west.groups(), 1)
		east.promote("my", "Planned")
		east.awaitCaughtUp()
		if proxies := east.pods(component("proxy")); len(proxies) != 0 {
			e.Fatalf("the standby runs %d proxies before the demotion", len(proxies))
		}
		writer.awaitWrite()
		begin := time.Now()
		west.demote(east)
		east.awaitPromoted("my")
		e.bound("the demotion to a successor that serves", time.Since(begin), switchoverLimit)
		west.awaitDemoted(east)
		expectLogins(east)

		west.rollBack()
		east.rollBack()
		west.awaitDemoted(east)
		east.awaitPromoted("my")
		e.sleep(aftermath) // in which the operator may undo nothing
		west.awaitDemoted(east)
		expectLogins(east)
		writer.e = east.env
		end := time.Now()
		writer.finish(end, end)

		west.uninstallChart()
		west.until(2*deletionLimit, "the old primary is gone", func() string {
			return west.left("kdb,pods,secrets,configmaps,persistentvolumeclaims")
		})
		east.awaitTrue("my", "BackupHealthy")
		west.copyLogins(east)
		west.installStandby("my", east)
		west.awaitTrue("my", "Standby")
		east.fill("my", "east", 20)
		keys := east.readKeys("my")
		east.demote(west)
		west.promote("my", "Planned")
		west.awaitPromoted("my")
		east.awaitDemoted(west)
		west.expectKeys("my", keys)
		expectLogins(west)
	})
}

// drillAndFailOver uses up a second standby in a drill. It then promotes the first one by force, while the primary still serves.
func drillAndFailOver(e *env) {
	e.inTwoRegions(1, func(west, east *region) {
		keys := west.readKeys("my")
		east.installStandby("my", west)
		east.installStandby("drill", west, east.archive(), "--set=backup.archive=false,backup.schedule=")
		east.awaitCaughtUp() // so the archive has all keys
		east.awaitTrue("drill", "Standby")
		east.promote("drill", "Drill")
		east.awaitPromoted("drill")
		east.expectKeys("drill", keys)
		east.fill("drill", "drill", 1)
		east.run(e.helm, "uninstall", "drill", "--namespace="+east.namespace)

		// The archiver looks for a fence after each upload. So a fence of the drill would stop the next writes.
		east.awaitCaughtUp()
		west.fill("my", "late", 20)
		keys = west.readKeys("my")
		east.awaitCaughtUp()

		east.promote("my", "Forced")
		east.awaitPromoted("my")
		east.expectKeys("my", keys)
		west.awaitDemoted(east)
		east.awaitReply(east.password(), "OK", "set", "served-by", east.namespace)
	})
}
