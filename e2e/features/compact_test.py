"""`kdbctl compact` frees deleted data on every member of a group, and names the members that it cannot reach."""

import contextlib
import json
import subprocess

from e2e.harness import Test, deployment, run
from e2e.harness.backups import run_all
from e2e.harness.cluster import free_ports, wait_for
from e2e.harness.deployment import Deployment, Server
from e2e.harness.standalone import Standalone
from e2e.harness.two_groups import expect

KEYS, VALUE_BYTES = 4000, 2000
DELETED = range(0, KEYS, 8)  # too few for a server to compact on its own


def table_bytes(server: Server) -> int:
    while True:
        with contextlib.suppress(FileNotFoundError):
            return sum(table.stat().st_size for table in server.data.glob("state/*.sst"))


def free_space(test: Test, cluster: Deployment, servers: list[Server]) -> None:
    with cluster.client() as client:
        run_all(client, [("SET", n, test.random.randbytes(VALUE_BYTES)) for n in range(KEYS)])
        deployment.await_replicas(servers)
        deployment.stop(servers)  # flushes
        deployment.start(servers)
        deployment.await_probe(servers, "/readyz")
        goals = {server: table_bytes(server) - 0.9 * len(DELETED) * VALUE_BYTES for server in servers}
        run_all(client, [("DEL", *DELETED)])
        deployment.await_replicas(servers)
        test.say(cluster.ctl("compact", 1))
        wait_for("smaller tables", lambda: all(table_bytes(server) < goal for server, goal in goals.items()), 60)
        wait_for("empty queues", lambda: not any(server.metric("kdb_rocksdb_reclaim_queued_tables") for server in servers), 60)
        expect("the other keys", client.run("EXISTS", *range(KEYS)), b":%d" % (KEYS - len(DELETED)))
    expect("an audit line", "audit: /kdb.shardpb.Admin/Compact" in servers[0].log.read_text(), True)


def refusals(test: Test, cluster: Deployment, servers: list[Server]) -> None:
    cluster.refused("there is no group 7", "compact", 7)
    cluster.refused("not another", "compact", 1, "--cluster", "another")
    deployment.kill(servers[1:])
    members = json.loads(cluster.refused("2 of 3 members did not start", "-o", "json", "compact", 1))["members"]
    test.say(json.dumps(members))
    expect("the members that started", [member["address"] for member in members if member["started"]], [servers[0].address])
    cluster.tls_flags = ["--tls-dir", f"{cluster.certs}/proxy"]
    test.say(cluster.refused("3 of 3 members did not start", "compact", 1))


def compact(test: Test) -> None:
    with Deployment(test, tls=True) as cluster:
        servers = cluster.groups[cluster.add_group(3, "0-1023")]
        deployment.await_probe(cluster.proxies, "/readyz")
        free_space(test, cluster, servers)
        cluster.ctl("compact", 0)
        refusals(test, cluster, servers)
    with Standalone(test, "standalone", free_ports()) as standalone:
        subprocess.run([test.build / "bin/kdbctl", "--meta", standalone.state()["meta"], "compact", "1"], check=True, timeout=60)


run(compact)
