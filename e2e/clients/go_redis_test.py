"""A session of go-redis, RESP2 and RESP3, also with its cluster client: go/main.go."""

import subprocess

from e2e import harness
from e2e.clients import cluster_mode, go_program
from e2e.harness.cluster import Cluster, Failure


def main(test):
    client = go_program.build(test, ".")
    with Cluster(test.build, test.work / "cluster") as cluster, cluster_mode.proxy(test, cluster) as port:
        address = f"127.0.0.1:{cluster.redis_ports()[0]}"
        result = subprocess.run([client, address, f"127.0.0.1:{port}"], capture_output=True, text=True, timeout=150, check=False)
        if result.returncode != 0:
            raise Failure(result.stderr.strip())


if __name__ == "__main__":
    harness.run(main)
