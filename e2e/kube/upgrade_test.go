package kube

import (
	"context"
	"path/filepath"
	"reflect"
	"testing"
	"time"
)

const (
	buildLimit = time.Hour

	// OpenShift gives a namespace ids of this kind.
	randomID = 1000680000
)

// release is an earlier commit that the cases upgrade from.
type release struct{ version, commit, variant string }

var (
	previousRelease = release{"0.10.0", "0d8d1067", ""}
	// This image takes the programs of `make previous-release`, so it lacks that release's operator.
	previousServers = release{previousRelease.version, previousRelease.commit, "-servers"}
)

func (r release) tag() string   { return r.version + "-" + r.commit + r.variant }
func (r release) image() string { return "eraftkdb/eraftkdb:" + r.tag() }

func (s *suite) checkout(r release) string {
	return filepath.Join(s.root, "build", "release-"+r.commit)
}

// buildRelease gives the nodes the release's image. old_release.sh explains `base`, which may be empty.
func (s *suite) buildRelease(t *testing.T, r release, base string) {
	ctx, cancel := context.WithTimeout(context.Background(), buildLimit)
	defer cancel()
	for _, argv := range [][]string{
		{"./old_release.sh", r.commit, s.checkout(r), r.image(), base},
		{"kind", "load", "docker-image", r.image(), "--name", s.cluster.Name},
	} {
		if _, err := s.cluster.Run(ctx, "", argv...); err != nil {
			t.Fatal(err)
		}
	}
}

func (e *env) useOperator(checkout string, options ...string) {
	e.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), recovery)
	defer cancel()
	if _, err := e.installOperator(ctx, checkout, options...); err != nil {
		e.Fatal(err)
	}
}

// installRelease replaces the operator with that of an earlier release, and installs `my` from that release's chart and image.
func (e *env) installRelease(r release, options ...string) {
	e.Helper()
	e.useOperator(e.checkout(r), "--set=image.tag="+r.tag())
	e.run(append([]string{e.helm, "install", "my", filepath.Join(e.checkout(r), "charts", "eraftkdb"), "--namespace=" + e.namespace,
		"--set=proxy.service.type=NodePort,image=" + r.image()}, options...)...)
}

// A new operator may restart the archiver.
const serversAndProxies = ofMy + ",app.kubernetes.io/component in (meta,shard,proxy)"

// expectSamePods gives a new operator time to act. It must keep these pods, and have nothing left to do.
func (e *env) expectSamePods(old map[string]string) {
	e.Helper()
	e.sleep(aftermath)
	if now := e.podUIDs(serversAndProxies); !reflect.DeepEqual(now, old) || e.kdb("my").Unfinished() != "" {
		e.Fatalf("the new operator restarts pods: %v were %v; %s", now, old, e.kdb("my").Unfinished())
	}
}

// upgradePreviousOperator upgrades only the operator. Its cluster has TLS, a NetworkPolicy, an archive, and settings that
// the two operators pass in different ways. The new operator runs under a random user id.
func upgradePreviousOperator(e *env) {
	defer e.useOperator(e.root)
	e.makeStore("backups")
	e.installRelease(previousRelease, "--set=backup.store.claimName=backups,backup.schedule=,tls.cluster=true", newerSettings,
		"--set=config.proxy.max-bulk=8MB")
	e.awaitWhole(allPods + 1)
	t := e.startTraffic()
	old := e.podUIDs(serversAndProxies)

	e.useOperator(e.root, "--set-json=podSecurityContext="+e.json(spec{"runAsUser": randomID, "runAsGroup": 0}))
	// The field returns once the new operator has made a pass.
	e.kubectl("patch", "kdb/my", "--subresource=status", "--type=merge", `--patch={"status": {"version": null}}`)
	e.awaitField("kdb/my", ".status.version")
	e.until(recovery, "the new operator has finished", func() string { return e.kdb("my").Unfinished() })
	e.expectSamePods(old)
	e.awaitStatus("featureVersion", "15")
	e.awaitStatus("upgrade.finalized", "true")
	e.awaitWhole(allPods + 1)
	t.finish()
	t.noErrors()
}
