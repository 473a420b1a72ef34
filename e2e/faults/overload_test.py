"""A group that stands still delays only its own clients. Bulk loaders get back-pressure, and clients that leave do not pile up."""

import concurrent.futures
import contextlib
import signal

from e2e.harness import instrumented, procfs, run
from e2e.harness.cluster import PATIENCE_S, wait_for
from e2e.harness.deployment import Deployment
from e2e.harness.ledger import key_in_slot
from e2e.harness.redis_client import Client, command
from e2e.harness.two_groups import OK, expect

MEMORY_MIB = 128
LOADERS, COMMANDS, VALUE = 8, 1000, b"v" * 8000  # four times max-queued
LEAVERS = {500: 8000, 20_000: 2000}  # clients by the size of their value; they exceed max-clients, and then max-input-total
DROPPED = "kdb_proxy_dropped_commands_total"
STALLED, HEALTHY = key_in_slot(0, "stalled"), key_in_slot(1023, "healthy")


@contextlib.contextmanager
def stalled_group(cluster):
    """At the end of the stall, the other group must serve an old and a new client."""
    with cluster.client() as old:
        cluster.groups[1][0].signal(signal.SIGSTOP)
        try:
            yield
            with cluster.client() as new:
                for client in [old, new] * 10:
                    expect("the healthy group", client.pipeline([("SET", HEALTHY, 1), ("GET", HEALTHY), ("PING",)]), [OK, b"1", b"+PONG"])
            used = procfs.anonymous_bytes(cluster.proxies[0].process.pid) >> 20
            expect(f"the proxy's {used} MiB are within its limit", used < instrumented.memory(MEMORY_MIB), True)
        finally:
            cluster.groups[1][0].signal(signal.SIGCONT)


def bulk_loaders(cluster, proxy):
    def load(number):
        with Client(proxy.port, instrumented.seconds(PATIENCE_S)) as client:
            return client.pipeline([("RPUSH", f"{{{STALLED}}}{number}", VALUE)] * COMMANDS)

    with concurrent.futures.ThreadPoolExecutor(LOADERS) as pool:
        with stalled_group(cluster):
            results = pool.map(load, range(LOADERS))
            wait_for("loaders that wait in line", lambda: proxy.metric("kdb_proxy_clients_in_line") >= LOADERS // 2, 30)
        for replies in results:
            expect("a loader's replies", replies, [b":%d" % (n + 1) for n in range(COMMANDS)])


def send_and_leave(cluster, key, count, size):
    for number in range(count):
        with cluster.client() as client:
            if number % 100 == 0:  # also keeps the listener's backlog short
                expect("a new client", client.run("PING"), b"+PONG")
            client.send(command("RPUSH", key, b"v" * size))


def leavers(cluster, proxy):
    with cluster.client() as client:
        send_and_leave(cluster, "unhindered", 300, 10)
        wait_for("the commands of clients that have left", lambda: client.run("LLEN", "unhindered") == b":300", 30)
        with stalled_group(cluster):
            for size, count in LEAVERS.items():
                send_and_leave(cluster, STALLED, count, size)
        wait_for("each command to run or to count as dropped",
                 lambda: int(client.run("LLEN", STALLED)[1:]) + proxy.metric(DROPPED) == sum(LEAVERS.values()), 30, step=0.1)
        expect("clients in line", proxy.metric("kdb_proxy_clients_in_line"), 0)
        expect("commands were dropped", proxy.metric(DROPPED) > 0, True)


def overload(test):
    cluster = Deployment(test)
    [proxy] = cluster.proxies
    proxy.wrapper = ["env", f"KDB_MEMORY_LIMIT={MEMORY_MIB}MiB"]
    proxy.flags += [f"--deadline={PATIENCE_S}s", "--max-clients=4000", "--io-threads=1"]
    with cluster:
        cluster.add_group(1, "0-511")
        cluster.add_group(1, "512-1023")
        with cluster.client() as client:
            wait_for("both groups", lambda: client.pipeline([("DEL", STALLED), ("DEL", HEALTHY)]) == [b":0"] * 2, 30)
        for scene in (bulk_loaders, leavers):
            test.say(scene.__name__)
            scene(cluster, proxy)


run(overload)
