package kube

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"eraftkdb/e2e/kube/kind"
)

// A proxy that is no part of the cluster. It has neither a certificate nor the password.
const strangerPod = `
apiVersion: v1
kind: Pod
metadata: {name: stranger}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: stranger
      image: %s
      imagePullPolicy: Never
      command: [kdb-proxy, "--listen=127.0.0.1:6379", "--kv-listen=127.0.0.1:6380", "--meta=my-meta:8080", "--kv=my-shards:8088"]
      resources: {limits: {memory: 512Mi}, requests: {memory: 64Mi}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
`

// switchTLSOn uses a cluster without a NetworkPolicy, so that only TLS keeps a stranger out.
func switchTLSOn(e *env) {
	const unfenced = "--set=proxy.service.type=NodePort,networkPolicy.enabled=false"
	e.installChart(unfenced, "--set=tls.cluster=false,tls.clients=Disabled")
	e.feed(fmt.Sprintf(strangerPod, e.image), "kubectl", "--namespace="+e.namespace, "apply", "-f", "-")
	e.awaitWhole(allPods)
	e.awaitSecure("ClusterTLSOff")
	e.awaitReply(e.password(), "OK", "set", "k", "classified")
	e.until(recovery, "without TLS, the stranger reads from the kv servers", func() string {
		if out, err := e.asStranger("get", "k"); !strings.Contains(out, "classified") {
			return fmt.Sprintf("%q, %v", out, err)
		}
		return ""
	})

	t := e.startTraffic()
	e.upgradeChart(unfenced, "--set=tls.cluster=true,tls.clients=Optional")
	for _, step := range []string{"dial", "require"} {
		e.awaitTLSStatus("cluster", step)
	}
	e.awaitWhole(allPods)
	e.awaitSecure("PlainClientsAllowed")
	// An upgrade that forgets the values keeps TLS on.
	e.upgradeChart(unfenced)
	e.awaitMessage("my", "Secure", "PlainClientsAllowed", "spec.tls.cluster was removed", "spec.tls.clients was removed")
	t.finish()
	t.noErrors()

	for _, command := range [][]string{{"get", "k"}, {"--meta=my-meta:8080", "shard", "query"}} {
		if out, err := e.asStranger(command...); err == nil || strings.Contains(out, "classified") {
			e.Errorf("the stranger still gets an answer to %v: %q", command, out)
		}
	}
	e.Log(e.kubectl("exec", "my-meta-0", "--", "kdbctl", "status"))
	if reply := e.redisCLI("REDISCLI_AUTH="+e.password(), "get", "k"); reply != "classified" {
		e.Errorf("redis-cli --tls gets %q", reply)
	}
}

func (e *env) asStranger(args ...string) (string, error) {
	return e.cluster.Run(e.ctx, "", append([]string{"kubectl", "--namespace=" + e.namespace, "exec", "stranger", "--", "kdbctl",
		"--proxy=127.0.0.1:6380", "--timeout=5"}, args...)...)
}

// redisCLI connects with the CA of the connection Secret, as the manual has it, but by the NodePort.
func (e *env) redisCLI(variable string, args ...string) string {
	e.Helper()
	ca := filepath.Join(e.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, e.secret("my-connection")["ca.crt"], 0o600); err != nil {
		e.Fatal(err)
	}
	host, port, _ := strings.Cut(e.address(), ":")
	return strings.TrimSpace(e.run(append([]string{"env", variable, "redis-cli", "--tls", "--cacert", ca, "-h", host, "-p", port}, args...)...))
}

func (e *env) secret(name string) map[string][]byte {
	e.Helper()
	var secret struct {
		Data map[string][]byte `json:"data"`
	}
	e.get(&secret, "secret", name)
	return secret.Data
}

func (e *env) awaitSecure(reason string) {
	e.Helper()
	e.until(recovery, "Secure has the reason "+reason, func() string {
		if secure := kind.ConditionOf(e.kdb("my").Status.Conditions, "Secure"); secure.Reason != reason {
			return "it is " + secure.String()
		}
		return ""
	})
}

// awaitTLSStatus waits for a field of status.tls.
func (e *env) awaitTLSStatus(field, want string) {
	e.Helper()
	e.until(recovery, fmt.Sprintf("status.tls.%s is %q", field, want), func() string {
		if got := e.kubectl("get", "kdb", "my", "--output=jsonpath={.status.tls."+field+"}"); got != want {
			return fmt.Sprintf("it is %q; %s", got, kind.ConditionOf(e.kdb("my").Status.Conditions, "Secure"))
		}
		return ""
	})
}

// renewAndRotate replaces all certificates and then the CA, under load and without a restart.
func renewAndRotate(e *env) {
	e.create(spec{"tls": spec{"clientOverlap": "0s"}})
	e.awaitSecure("PlainClientsAllowed")
	t := e.startTraffic()
	pods := e.podUIDs(ofMy)
	oldCA := e.secret("my-connection")["ca.crt"]
	served, err := e.servedCertificate(oldCA)
	if err != nil {
		e.Fatal(err)
	}

	// The case cannot wait half a year. A lost Secret is issued again in the same way.
	e.kubectl("delete", "secret", "my-certificates")
	e.until(recovery, "the proxies have a new certificate of the same CA", func() string {
		if now, err := e.servedCertificate(oldCA); err != nil || bytes.Equal(now, served) {
			return fmt.Sprintf("they have not: %v", err)
		}
		return ""
	})

	e.patch(spec{"tls": spec{"caGeneration": 1}})
	e.until(recovery, "the rotation has begun", func() string {
		if bytes.Equal(e.secret("my-certificates")["ca.crt"], oldCA) {
			return "the servers trust only the old CA"
		}
		return ""
	})
	e.killOperatorPod()
	e.Logf("the operator was killed at the step %q", e.secret("my-certificates")["rotation"])
	newCA := e.secret("my-authority")["tls.crt"]
	e.until(recovery, "only the new CA is left", func() string {
		files := e.secret("my-certificates")
		if len(files["rotation"]) > 0 || !bytes.Equal(files["ca.crt"], newCA) || !bytes.Equal(e.secret("my-connection")["ca.crt"], newCA) {
			return kind.ConditionOf(e.kdb("my").Status.Conditions, "Secure").String()
		}
		return ""
	})
	if _, err := e.servedCertificate(newCA); err != nil {
		e.Errorf("a client with the new CA: %v", err)
	}
	if _, err := e.servedCertificate(oldCA); err == nil {
		e.Error("the proxies still have a certificate of the old CA")
	}
	e.awaitWhole(allPods)
	e.Log(e.kubectl("exec", "my-meta-0", "--", "kdbctl", "status"))
	if now := e.podUIDs(ofMy); !reflect.DeepEqual(now, pods) {
		e.Errorf("pods have restarted: %v were %v", now, pods)
	}
	t.awaitWrites(t.Now())
	t.finish()
	t.noErrors()
}

// servedCertificate shakes hands with a proxy, and checks its certificate for the name of the Service.
func (e *env) servedCertificate(ca []byte) ([]byte, error) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: roots, ServerName: "my-proxy." + e.namespace + ".svc", MinVersion: tls.VersionTLS12}}
	connection, err := dialer.DialContext(e.ctx, "tcp", e.address())
	if err != nil {
		return nil, err
	}
	defer connection.Close()
	return connection.(*tls.Conn).ConnectionState().PeerCertificates[0].Raw, nil
}
