package kube

import "regexp"

// cloneInto creates copies of objects in another namespace, as a backup tool restores them. `edit` may change each copy.
func (e *env) cloneInto(namespace, kinds string, edit func(name string, object spec)) {
	e.Helper()
	var list struct{ Items []spec }
	e.get(&list, kinds, "--selector="+ofMy)
	for _, object := range list.Items {
		old := object["metadata"].(map[string]interface{})
		object["metadata"] = spec{"name": old["name"], "labels": old["labels"]}
		delete(object, "status")
		edit(old["name"].(string), object)
		e.feed(e.json(object), "kubectl", "--namespace="+namespace, "create", "--filename=-")
	}
}

// copyVolume copies a PVC's directory on its node. It returns the new volume's name, and the commands that remove the copy.
func (e *env) copyVolume(claim string) (string, [][]string) {
	e.Helper()
	original := e.kubectl("get", "pvc", claim, "--output=jsonpath={.spec.volumeName}")
	node := e.kubectl("get", "pvc", claim, `--output=jsonpath={.metadata.annotations.volume\.kubernetes\.io/selected-node}`)
	path := e.kubectl("get", "pv", original, "--output=jsonpath={.spec.hostPath.path}{.spec.local.path}")
	name, copied := original+"-copy", path+"-copy"
	e.run("docker", "exec", node, "cp", "-a", path, copied)
	var volume struct{ Spec spec }
	e.get(&volume, "pv", original)
	e.feed(e.json(spec{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": spec{"name": name}, "spec": volume.Spec.with(
		spec{"claimRef": nil, "local": nil, "hostPath": spec{"path": copied}, "persistentVolumeReclaimPolicy": "Retain"})}),
		"kubectl", "create", "--filename=-")
	return name, [][]string{{"kubectl", "delete", "pv", name}, {"docker", "exec", node, "rm", "-r", copied}}
}

// awaitSecondProcess waits until the status names a copy of a meta server. Those copies serve no catalog, so the copies of the shard
// groups never start.
func (e *env) awaitSecondProcess() {
	e.Helper()
	const set = "my-meta"
	line := regexp.MustCompile(" at " + set + `-\S+ a second process`)
	e.until(recovery, "the status names a second process in "+set, func() string {
		if status := e.kubectl("exec", "my-meta-0", "--", "kdbctl", "status"); !line.MatchString(status) {
			return status
		}
		return ""
	})
}

// runCopiedVolumes starts copies of all volumes in a second namespace, and crashes the originals' leaders.
func runCopiedVolumes(e *env) {
	second := *e
	second.namespace += "-second"
	second.makeNamespace()
	var removals [][]string
	defer func() {
		second.removeNamespace()
		e.atEnd(removals...)
	}()
	// Each of these defaults would keep the copies away from the originals.
	open := spec{"tls": spec{"cluster": false}, "networkPolicy": spec{"enabled": false}}
	e.create(open)
	e.patch(spec{"hibernate": true})
	e.kubectl("wait", "pods", "--selector="+ofMy, "--for=delete", "--timeout=3m")
	e.cloneInto(second.namespace, "configmaps,secrets", func(string, spec) {})
	e.cloneInto(second.namespace, "persistentvolumeclaims", func(name string, claim spec) {
		volume, removal := e.copyVolume(name)
		claim["spec"].(map[string]interface{})["volumeName"] = volume
		removals = append(removals, removal...)
	})
	e.patch(spec{"hibernate": false})
	e.awaitWhole(allPods)
	t := e.startTraffic()
	claims := e.claimUIDs()

	second.apply("my", open)
	for _, gid := range []int{1, 0} {
		e.awaitSecondProcess()
		if err := e.cluster.Crash(e.ctx, e.leader(gid)); err != nil {
			e.Fatal(err)
		}
		e.sleep(aftermath)
		e.awaitWhole(allPods)
	}
	for _, pod := range second.pods(ofMy + ",app.kubernetes.io/component in (meta,shard)") {
		if pod.Ready() {
			e.Errorf("the copy of %s knows a leader", pod.Metadata.Name)
		}
	}
	second.awaitReason("my", "NamespaceChanged", recovery)
	e.expectClaims(claims)
	t.awaitWrites(t.Now())
	t.finish()
}
