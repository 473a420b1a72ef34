package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const alertLimit = 3 * time.Minute

const prometheusConfig = `
global: {scrape_interval: 5s, evaluation_interval: 5s}
rule_files: [%q]
scrape_configs:
  - job_name: eraftkdb
    file_sd_configs: [{files: [%q], refresh_interval: 2s}]
`

// monitor is a Prometheus on this machine. It reaches the pods through `kubectl proxy`, with the labels that a PodMonitor gives them.
type monitor struct {
	e          *env
	web, proxy string // addresses
	targets    string // a file
}

func (e *env) freeAddress() string {
	e.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		e.Fatal(err)
	}
	defer listener.Close()
	return listener.Addr().String()
}

// background runs a program until the case ends.
func (e *env) background(argv ...string) {
	e.Helper()
	ctx, cancel := context.WithCancel(e.ctx)
	wait, err := e.cluster.Start(ctx, io.Discard, argv...)
	if err != nil {
		cancel()
		e.Fatal(err)
	}
	e.Cleanup(func() {
		cancel()
		e.Logf("%s has ended: %v", argv[0], wait())
	})
}

func (e *env) write(path, text string) {
	e.Helper()
	if err := os.WriteFile(path+".new", []byte(text), 0o644); err != nil {
		e.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		e.Fatal(err)
	}
}

func (e *env) startMonitor() *monitor {
	dir := e.TempDir()
	m := &monitor{e: e, web: e.freeAddress(), proxy: e.freeAddress(), targets: filepath.Join(dir, "targets.json")}
	m.discover()
	config := filepath.Join(dir, "prometheus.yaml")
	e.write(config, fmt.Sprintf(prometheusConfig, filepath.Join(e.root, "charts/eraftkdb-operator/files/alerts.yaml"), m.targets))
	_, port, _ := strings.Cut(m.proxy, ":")
	e.background("kubectl", "proxy", "--port="+port)
	e.background("prometheus", "--config.file="+config, "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+m.web)
	return m
}

// discover lists the running pods as targets, as Prometheus would in Kubernetes.
func (m *monitor) discover() {
	var operators podList
	m.e.get(&operators, "--namespace="+operatorNamespace, "pods")
	var targets []spec
	for _, pod := range append(m.e.pods(ofMy), operators.Items...) {
		if pod.Status.Phase != "Running" {
			continue
		}
		name, namespace := pod.Metadata.Name, pod.Metadata.Namespace
		labels := spec{"namespace": namespace, "pod": name, "instance": name, "container": pod.Status.ContainerStatuses[0].Name,
			"__metrics_path__": fmt.Sprintf("/api/v1/namespaces/%s/pods/%s:9080/proxy/metrics", namespace, name)}
		for _, label := range []string{"app.kubernetes.io/name", "app.kubernetes.io/instance", "app.kubernetes.io/component", "kdb.eraft.io/group"} {
			labels[strings.NewReplacer(".", "_", "/", "_").Replace(label)] = pod.Metadata.Labels[label]
		}
		targets = append(targets, spec{"targets": []string{m.proxy}, "labels": labels})
	}
	text, err := json.Marshal(targets)
	if err != nil {
		m.e.Fatal(err)
	}
	m.e.write(m.targets, string(text))
}

// await returns when a query has a result.
func (m *monitor) await(limit time.Duration, query string) time.Duration {
	m.e.Helper()
	return m.e.until(limit, query, func() string {
		m.discover()
		answer, err := http.PostForm("http://"+m.web+"/api/v1/query", map[string][]string{"query": {query}})
		if err != nil {
			return err.Error()
		}
		defer answer.Body.Close()
		var reply struct {
			Data struct {
				Result []json.RawMessage `json:"result"`
			} `json:"data"`
		}
		if err := json.NewDecoder(answer.Body).Decode(&reply); err != nil || len(reply.Data.Result) == 0 {
			m.e.sleep(2 * pollStep)
			return fmt.Sprintf("no result: %s, %v", answer.Status, err)
		}
		return ""
	})
}

// alertOnLostGroup deletes all pods of the shard group for good, so that their series are absent.
func alertOnLostGroup(e *env) {
	e.create(nil)
	m := e.startMonitor()
	ours := fmt.Sprintf("namespace=%q", e.namespace)
	m.await(recovery, fmt.Sprintf(`count(up{%s} == 1) == %d and sum(kdb_cluster_members_healthy{cluster_%s}) == 6`, ours, allPods, ours))
	m.await(recovery, fmt.Sprintf(`absent(ALERTS{%s, severity="critical"})`, ours))
	e.patch(spec{"paused": true})
	e.kubectl("delete", "statefulset", "my-shard-1")
	const firing = `ALERTS{%s, alertname=%q, alertstate="firing", severity="critical"}`
	e.bound("group deleted to critical alert", m.await(2*alertLimit, fmt.Sprintf(firing, ours, "KdbClusterUnavailable")), alertLimit)
	m.await(alertLimit, fmt.Sprintf(firing, ours, "KdbGroupWithoutLeader"))
}
