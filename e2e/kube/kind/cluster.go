// Package kind reaches a kind cluster as a user does: by kubectl, helm, kind and docker.
package kind

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	controlPlane = "control-plane"
	mostTries    = 3
)

// Cluster is thread-safe.
type Cluster struct {
	Name       string
	kubeconfig string
}

// Open finds a running cluster. helm is the program's name or path. All commands use a kubeconfig of its own, kept in directory:
// the user's may point elsewhere.
func Open(ctx context.Context, name, helm, directory string) (*Cluster, error) {
	for _, tool := range []string{"docker", "kind", "kubectl", helm} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil, fmt.Errorf("%s is not in PATH", tool)
		}
	}
	c := &Cluster{Name: name, kubeconfig: filepath.Join(directory, "kubeconfig")}
	names, err := c.Run(ctx, "", "kind", "get", "clusters")
	if err != nil {
		return nil, err
	}
	if !contains(strings.Fields(names), name) {
		return nil, fmt.Errorf("there is no kind cluster named %s: run make kind-up", name)
	}
	config, err := c.Run(ctx, "", "kind", "get", "kubeconfig", "--name", name)
	if err != nil {
		return nil, err
	}
	return c, os.WriteFile(c.kubeconfig, []byte(config), 0o600)
}

func contains(words []string, word string) bool {
	for _, w := range words {
		if w == word {
			return true
		}
	}
	return false
}

// Run returns what a command prints. An error has the command and what it said on standard error.
func (c *Cluster) Run(ctx context.Context, input string, argv ...string) (string, error) {
	command := exec.CommandContext(ctx, argv[0], argv[1:]...)
	var out, errs bytes.Buffer
	command.Stdin, command.Stdout, command.Stderr = strings.NewReader(input), &out, &errs
	command.Env = append(os.Environ(), "KUBECONFIG="+c.kubeconfig)
	if err := command.Run(); err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return out.String(), &CommandError{argv, strings.TrimSpace(errs.String()), err}
	}
	return out.String(), nil
}

// CommandError is the end of a command that failed.
type CommandError struct {
	Argv   []string
	Stderr string
	Err    error
}

func (e *CommandError) Error() string {
	return fmt.Sprintf("%s: %v: %s", strings.Join(e.Argv, " "), e.Err, e.Stderr)
}

func (e *CommandError) Unwrap() error { return e.Err }

// IsNotFound is true of the error of a kubectl that found no such object.
func IsNotFound(err error) bool {
	var failed *CommandError
	return errors.As(err, &failed) && strings.Contains(failed.Stderr, "(NotFound)")
}

// Get decodes the JSON that `kubectl get` prints. A busy API server may fail to answer now and then: it is asked again.
func (c *Cluster) Get(ctx context.Context, into interface{}, args ...string) error {
	for try := 1; ; try++ {
		out, err := c.Run(ctx, "", append([]string{"kubectl", "get", "-o", "json"}, args...)...)
		if err == nil {
			return json.Unmarshal([]byte(out), into)
		}
		if IsNotFound(err) || ctx.Err() != nil || try == mostTries {
			return err
		}
	}
}

// NodeAddress is one at which this machine reaches the cluster's NodePorts: that of a worker if there is one, and not that of a
// node in except, which has names separated by spaces.
func (c *Cluster) NodeAddress(ctx context.Context, except string) (string, error) {
	var nodes Nodes
	if err := c.Get(ctx, &nodes, "nodes"); err != nil {
		return "", err
	}
	others := nodes.Items[:0]
	for _, node := range nodes.Items {
		if !contains(strings.Fields(except), node.Metadata.Name) {
			others = append(others, node)
		}
	}
	nodes.Items = others
	return nodes.address()
}

// Start runs a command until the context ends. The returned function waits for that.
func (c *Cluster) Start(ctx context.Context, output io.Writer, argv ...string) (wait func() error, err error) {
	command := exec.CommandContext(ctx, argv[0], argv[1:]...)
	command.Stdout, command.Stderr = output, output
	command.Env = append(os.Environ(), "KUBECONFIG="+c.kubeconfig)
	return command.Wait, command.Start()
}

// Crash ends a pod's containers by SIGKILL, so that they cannot hand anything over. The kubelet starts them again.
func (c *Cluster) Crash(ctx context.Context, pod *Pod) error {
	for _, container := range pod.Status.ContainerStatuses {
		id := strings.TrimPrefix(container.ContainerID, "containerd://")
		if _, err := c.Run(ctx, "", "docker", "exec", pod.Spec.NodeName, "ctr", "--namespace", "k8s.io", "tasks", "kill",
			"--signal", "SIGKILL", id); err != nil {
			return err
		}
	}
	return nil
}

// Kill crashes a pod's containers and then deletes the pod.
func (c *Cluster) Kill(ctx context.Context, pod *Pod) error {
	if err := c.Crash(ctx, pod); err != nil {
		return err
	}
	_, err := c.Run(ctx, "", "kubectl", "delete", "pod", "--namespace", pod.Metadata.Namespace, pod.Metadata.Name, "--force",
		"--grace-period=0", "--wait=false")
	return err
}
