package kube

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	s3Key    = "KDBTESTKEYID"
	s3Secret = "kdb-test-secret"
)

// startS3 runs SeaweedFS in a container beside the nodes, so that it outlives every namespace. It has the bucket `backups`.
// The result is its endpoint.
func (e *env) startS3() string {
	e.Helper()
	weed, err := filepath.EvalSymlinks(filepath.Join(e.root, "build", "tools", "seaweedfs", "bin", "weed"))
	if err != nil {
		e.Fatalf("SeaweedFS is missing: run make s3-test-deps: %v", err)
	}
	// If the suite runs in a container, the engine sees the checkout, but not the temporary directory.
	users := filepath.Join(e.suite.dir, "s3.json")
	user := spec{"name": "test", "credentials": []spec{{"accessKey": s3Key, "secretKey": s3Secret}}, "actions": []string{"Admin"}}
	if err := os.WriteFile(users, []byte(e.json(spec{"identities": []spec{user}})), 0o644); err != nil {
		e.Fatal(err)
	}
	// The program is static, so any image will do. A new server holds all writes for 15 s if it wants more than one volume.
	id := strings.TrimSpace(e.run("docker", "run", "--detach", "--rm", "--network=kind", "--tmpfs=/tmp:mode=1777",
		"--volume="+weed+":/weed:ro", "--volume="+users+":/s3.json:ro", "--env=WEED_MASTER_VOLUME_GROWTH_COPY_1=1", e.image,
		"/weed", "server", "-dir=/tmp", "-ip=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=1024",
		"-volume.max=32", "-volume.minFreeSpace=0", "-s3", "-s3.ip.bind=0.0.0.0", "-s3.port=8333", "-s3.port.iceberg=0",
		"-s3.config=/s3.json"))
	e.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), removal)
		defer cancel()
		if _, err := e.cluster.Run(ctx, "", "docker", "rm", "--force", id); err != nil {
			e.Error(err)
		}
	})
	address := strings.TrimSpace(e.run("docker", "inspect", "--format={{.NetworkSettings.Networks.kind.IPAddress}}", id))
	if address == "" {
		e.Fatal("SeaweedFS has ended")
	}
	endpoint := fmt.Sprintf("http://%s:8333", address)
	e.until(recovery, "S3 has the bucket", func() string {
		_, err := e.cluster.Run(e.ctx, "", "curl", "--disable", "--silent", "--show-error", "--fail", "--noproxy", "*",
			"--max-time", "30", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", s3Key+":"+s3Secret,
			"--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "--request", "PUT", endpoint+"/backups")
		if err != nil {
			return err.Error()
		}
		return ""
	})
	return endpoint
}
