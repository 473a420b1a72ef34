package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eraftkdb/e2e/chaos/cluster"
	"eraftkdb/e2e/kube/kind"
	"eraftkdb/e2e/kube/report"
)

const (
	pollStep = 500 * time.Millisecond

	removal        = 2 * time.Minute
	namespaceLimit = 3 * time.Minute
)

// recovery limits a wait that has no bound of its own.
var recovery = cluster.Scaled(4 * time.Minute)

// env is what a case works with. Its methods end the test rather than return errors.
type env struct {
	*testing.T
	*suite
	ctx       context.Context
	namespace string
	dir       string // for what is kept of a failure
	row       *report.Case
	traffic   *traffic // nil before there is any
	service   string   // by which clients outside connect; empty: my-proxy
	doomed    string   // nodes by which they must not connect, separated by spaces
}

// makeNamespace is strict: every pod must meet the restricted Pod Security Standard.
func (e *env) makeNamespace() {
	e.removeNamespace()
	e.run("kubectl", "create", "namespace", e.namespace)
	e.run("kubectl", "label", "namespace", e.namespace, "pod-security.kubernetes.io/enforce=restricted")
}

// removeNamespace runs after the case's time may have ended, too.
func (e *env) removeNamespace() {
	ctx, cancel := context.WithTimeout(context.Background(), namespaceLimit)
	defer cancel()
	if _, err := e.cluster.Run(ctx, "", "kubectl", "delete", "namespace", e.namespace, "--ignore-not-found", "--wait=false"); err != nil {
		e.Errorf("the namespace cannot be deleted: %v", err)
		return
	}
	var namespace kind.Namespace
	for {
		err := e.cluster.Get(ctx, &namespace, "namespace", e.namespace)
		if kind.IsNotFound(err) {
			return
		}
		if ctx.Err() != nil {
			e.Errorf("the namespace is still there after %s: %v, %v", namespaceLimit, err, namespace.Status.Conditions)
			return
		}
		time.Sleep(pollStep)
	}
}

func (e *env) run(argv ...string) string {
	e.Helper()
	return e.feed("", argv...)
}

// feed gives the command an input.
func (e *env) feed(input string, argv ...string) string {
	e.Helper()
	out, err := e.cluster.Run(e.ctx, input, argv...)
	if err != nil {
		e.Fatal(err)
	}
	return out
}

// script runs one of the repository's own tests and logs what it says.
func (e *env) script(path string, args ...string) {
	e.Helper()
	out, err := e.cluster.Run(e.ctx, "", append([]string{filepath.Join(e.root, path)}, args...)...)
	e.Logf("%s:\n%s", path, out)
	if err != nil {
		e.Fatal(err)
	}
}

// kubectl works in the case's namespace.
func (e *env) kubectl(args ...string) string {
	e.Helper()
	return e.run(append([]string{"kubectl", "--namespace=" + e.namespace}, args...)...)
}

// get decodes objects: of the case's namespace, unless the arguments have another one.
func (e *env) get(into interface{}, args ...string) {
	e.Helper()
	if err := e.cluster.Get(e.ctx, into, append([]string{"--namespace=" + e.namespace}, args...)...); err != nil {
		e.Fatal(err)
	}
}

// until waits for an empty answer and returns how long that took.
func (e *env) until(limit time.Duration, what string, trouble func() string) time.Duration {
	e.Helper()
	for begin := time.Now(); ; {
		last := trouble()
		took := time.Since(begin)
		if last == "" {
			e.Logf("%s, after %.1f s", what, took.Seconds())
			return took
		}
		if took > limit {
			e.Fatalf("not within %s: %s: %s", limit, what, last)
		}
		e.sleep(pollStep)
	}
}

func (e *env) sleep(d time.Duration) {
	e.Helper()
	select {
	case <-e.ctx.Done():
		e.Fatal("the case takes too long: ", e.ctx.Err())
	case <-time.After(d):
	}
}

// bound records a figure; the case goes on when it is missed, and fails. KDB_SLOWDOWN, which says how much slower than usual servers
// are, multiplies the limit.
func (e *env) bound(what string, found, limit time.Duration) {
	e.Helper()
	figure := report.Figure{What: what, Found: found, Limit: cluster.Scaled(limit)}
	e.row.Figures = append(e.row.Figures, figure)
	if !figure.Met() {
		e.Errorf("missed: %s", figure)
	}
}

// spec of a KDBCluster, as in its YAML.
type spec map[string]interface{}

// with is a copy with other values.
func (s spec) with(more spec) spec {
	merged := spec{}
	for _, part := range []spec{s, more} {
		for key, value := range part {
			merged[key] = value
		}
	}
	return merged
}

// reachable clusters serve clients outside.
var reachable = spec{"proxy": spec{"service": spec{"type": "NodePort"}}}

// manifest has the product's image unless the spec names one; "image": nil: none.
func (e *env) manifest(name string, s spec) string {
	s = spec{"image": e.image}.with(s)
	if s["image"] == nil {
		delete(s, "image")
	}
	return e.json(spec{"apiVersion": "kdb.eraft.io/v1alpha1", "kind": "KDBCluster", "metadata": spec{"name": name}, "spec": s})
}

func (e *env) json(object spec) string {
	text, err := json.Marshal(object)
	if err != nil {
		e.Fatal(err)
	}
	return string(text)
}

func (e *env) apply(name string, s spec) {
	e.Helper()
	e.feed(e.manifest(name, s), "kubectl", "--namespace="+e.namespace, "apply", "-f", "-")
}

// kdb is a KDBCluster as the API server has it.
func (e *env) kdb(name string) *kind.KDB {
	e.Helper()
	var kdb kind.KDB
	e.get(&kdb, "kdb", name)
	return &kdb
}

// awaitReady waits for a cluster that is as its newest spec wants it.
func (e *env) awaitReady(name string, limit time.Duration) time.Duration {
	e.Helper()
	return e.until(limit, name+" is Ready", func() string { return e.kdb(name).Trouble() })
}

// create makes the cluster `my`, which clients outside can reach.
func (e *env) create(s spec) {
	e.Helper()
	e.apply("my", reachable.with(s))
	e.awaitReady("my", recovery)
}

type podList struct {
	Items []kind.Pod `json:"items"`
}

func (e *env) pods(selector string) []kind.Pod {
	e.Helper()
	var pods podList
	e.get(&pods, "pods", "--selector="+selector)
	return pods.Items
}

const ofMy = "app.kubernetes.io/instance=my"

// component is a selector of pods of the cluster `my`.
func component(name string) string { return ofMy + ",app.kubernetes.io/component=" + name }

// awaitWhole waits until this many pods of the cluster `my` are there and ready, and no others, and the operator agrees.
func (e *env) awaitWhole(count int) time.Duration {
	e.Helper()
	took := e.until(recovery, fmt.Sprintf("%d pods are ready", count), func() string {
		pods := e.pods(ofMy)
		var waiting []string
		for i := range pods {
			if !pods[i].Ready() {
				waiting = append(waiting, pods[i].Metadata.Name)
			}
		}
		if len(pods) == count && len(waiting) == 0 {
			return ""
		}
		return fmt.Sprintf("%d pods, not ready: %s", len(pods), strings.Join(waiting, ", "))
	})
	return took + e.awaitReady("my", recovery)
}
