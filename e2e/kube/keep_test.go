package kube

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

const keepLimit = 2 * time.Minute

// Secrets are left out.
const kinds = "kdb,kdbusers,kdbbackups,cronjobs,jobs,statefulsets,deployments,replicasets,pods,services,endpointslices,configmaps,poddisruptionbudgets,persistentvolumeclaims"

// keep saves what explains a failure: logs of all pods, events, objects.
func (e *env) keep() {
	ctx, cancel := context.WithTimeout(context.Background(), keepLimit)
	defer cancel()
	save := func(file string, argv ...string) {
		out, err := e.cluster.Run(ctx, "", argv...)
		if err != nil {
			out += "\n" + err.Error() + "\n"
		}
		if err := os.WriteFile(filepath.Join(e.dir, file), []byte(out), 0o644); err != nil {
			e.Error(err)
		}
	}
	for _, namespace := range []string{e.namespace, operatorNamespace} {
		in := "--namespace=" + namespace
		save(namespace+".txt", "kubectl", "get", in, "--output=wide", kinds)
		save(namespace+".yaml", "kubectl", "get", in, "--output=yaml", kinds)
		save(namespace+"-events.txt", "kubectl", "get", in, "events", "--sort-by=.metadata.creationTimestamp")
		save(namespace+"-pods.txt", "kubectl", "describe", in, "pods")
		var pods podList
		if err := e.cluster.Get(ctx, &pods, in, "pods"); err != nil {
			e.Error(err)
		}
		for _, pod := range pods.Items {
			save(pod.Metadata.Name+".log", "kubectl", "logs", in, pod.Metadata.Name, "--all-containers", "--timestamps")
			if pod.Restarts() > 0 {
				save(pod.Metadata.Name+"-previous.log", "kubectl", "logs", in, pod.Metadata.Name, "--all-containers", "--timestamps", "--previous")
			}
		}
	}
	e.Logf("logs, events and objects are kept in %s", e.dir)
}
