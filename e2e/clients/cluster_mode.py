"""One more proxy for a running cluster, with redis-mode=cluster."""

import contextlib
import subprocess

from e2e.harness import instrumented
from e2e.harness.cluster import Failure, die_with_parent, fetch, free_ports, wait_for


@contextlib.contextmanager
def proxy(test, cluster, announce_host=None, crashes=False):
    """Yields its Redis port. With `announce_host` it announces that name instead of its socket's address. With `crashes` it ends by SIGKILL."""
    port = free_ports(2)
    admin = f"127.0.0.1:{port + 1}"
    meta = ",".join(server["address"] for server in cluster.processes("meta"))
    argv = [cluster.binaries / "kdb-proxy", f"--listen=127.0.0.1:{port}", f"--admin-listen={admin}", f"--meta={meta}",
            "--redis-mode=cluster", *([f"--cluster-announce={announce_host}:{port}"] if announce_host else [])]
    path = test.work / "cluster_mode_proxy.log"
    with open(path, "ab") as log:
        process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=cluster.env, preexec_fn=die_with_parent)
    try:
        wait_for(f"a proxy in cluster mode (see {path})", lambda: fetch(admin, "/readyz")[0] == 200, 60)
        yield port
        if crashes:
            return
        process.terminate()
        if process.wait(instrumented.seconds(30)) != 0:
            raise Failure(f"the proxy in cluster mode ended with {process.returncode}, see {path}")
    finally:
        process.kill()
        process.wait()
