package kube

import "strings"

// moveMembers starts a cluster on one node. Its pods then spread, and its members take another storage class.
func moveMembers(e *env) {
	const class = "e2e-other"
	workers := e.workers()
	uncordon := append([]string{"kubectl", "uncordon"}, workers[1:]...)
	defer e.atEnd(uncordon, []string{"kubectl", "delete", "storageclass", class, "--ignore-not-found"})
	e.run(append([]string{"kubectl", "cordon"}, workers[1:]...)...)
	e.create(nil)
	e.run(uncordon...)
	t := e.startTraffic()

	e.spreadAgain()
	e.awaitWhole(allPods)

	e.patch(spec{"shards": spec{"storage": spec{"className": class, "size": "5Gi"}}})
	e.awaitStalled("StorageClassMissing")
	e.feed(e.json(spec{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": spec{"name": class},
		"provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer"}), "kubectl", "apply", "--filename=-")
	e.awaitReason("my", "MovingMembers", recovery)
	for moved := 1; moved <= 3; moved++ {
		e.until(recovery, "another member has its new volume", func() string {
			claims := e.kubectl("get", "persistentvolumeclaims", "--selector="+component("shard"),
				"--output=jsonpath={range .items[*]}{.spec.storageClassName} {.status.capacity.storage};{end}")
			if strings.Count(claims, class+" 5Gi;") < moved {
				return "the claims are " + claims
			}
			return ""
		})
	}
	e.awaitWhole(allPods)
	t.finish()
	t.noErrors()
}
