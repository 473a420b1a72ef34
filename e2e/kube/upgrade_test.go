package kube

import (
	"context"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"eraftkdb/e2e/kube/kind"
)

const (
	oldCommit  = "57686c5"
	oldTag     = "0.1.0-" + oldCommit
	oldImage   = "eraftkdb/eraftkdb:" + oldTag
	buildLimit = time.Hour

	// OpenShift gives a namespace ids of this kind.
	randomID = 1000680000
)

func (s *suite) oldCheckout() string { return filepath.Join(s.root, "build", "release-"+oldCommit) }

func (s *suite) buildOldRelease(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), buildLimit)
	defer cancel()
	for _, argv := range [][]string{
		{"./old_release.sh", oldCommit, s.oldCheckout(), oldImage},
		{"kind", "load", "docker-image", oldImage, "--name", s.cluster.Name},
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

// upgradeFromOldRelease follows the manual. The new operator runs under a random user id.
func upgradeFromOldRelease(e *env) {
	defer e.useOperator(e.root)
	e.useOperator(e.oldCheckout(), "--set=image.tag="+oldTag)
	e.run(e.helm, "install", "my", filepath.Join(e.oldCheckout(), "charts", "eraftkdb"), "--namespace="+e.namespace,
		"--set=proxy.service.type=NodePort,image="+oldImage)
	e.awaitWhole(allPods)
	t := e.startTraffic()
	old := e.podUIDs(ofMy)

	e.useOperator(e.root, "--set-json=podSecurityContext="+e.json(spec{"runAsUser": randomID, "runAsGroup": 0}))
	e.until(recovery, "the new operator has written a status", func() string {
		if kind.ConditionOf(e.kdb("my").Status.Conditions, "Stalled").Status == "" {
			return "not yet"
		}
		return e.kdb("my").Unfinished()
	})
	e.sleep(aftermath)
	if now := e.podUIDs(ofMy); !reflect.DeepEqual(now, old) || e.kdb("my").Unfinished() != "" {
		e.Fatalf("the new operator restarts pods: %v were %v; %s", now, old, e.kdb("my").Unfinished())
	}

	e.upgradeChart("--set=proxy.service.type=NodePort")
	e.awaitReplaced(old)
	e.awaitWhole(allPods)
	if version := e.kdb("my").Status.Version; !strings.HasSuffix(e.image, ":"+version) {
		e.Errorf("the servers of %s run version %s", e.image, version)
	}
	if left := strings.Fields(e.left("networkpolicies,configmaps")); len(left) != 1 {
		e.Errorf("an upgraded cluster should have its identity, but no policy and no old settings: %v", left)
	}
	t.finish()
	t.noErrors()
}
