"""With `lease-reads`, a leader reads without its followers. After SIGSTOP its lease is over, although it has counted no ticks."""

import select
import signal
import time
from contextlib import contextmanager

from e2e.harness import run
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.redis_client import Client, command

LONGER_THAN_A_LEASE_S = 0.5


def lease_reads(cluster, name):
    return cluster.metric(name, "kdb_raft_lease_reads_total")


def leader_with_lease(cluster, client):
    def found():
        name = cluster.leader()["name"]
        before = lease_reads(cluster, name)
        for _ in range(100):
            client.run("GET", "key")
        return lease_reads(cluster, name) >= before + 90 and name

    return wait_for("reads by lease", found, 30)


@contextmanager
def stopped(cluster, names):
    cluster.signal(names, signal.SIGSTOP)
    try:
        yield
    finally:
        cluster.signal(names, signal.SIGCONT)


def expect(client, value):
    if (reply := client.reply()) != value:
        raise Failure(f"the reply is {reply}, not {value}")


def read_from_a_deposed_leader(cluster, reader, writer):
    """The reader's proxy is stopped, too, so it still takes the old leader for the leader."""
    leader = leader_with_lease(cluster, reader)
    with stopped(cluster, [leader, cluster.names("proxy")[0]]):
        writer.send(command("SET", "key", "new"))
        expect(writer, b"+OK")
        reader.send(command("GET", "key"))
    expect(reader, b"new")


def read_from_a_lone_leader(cluster, reader):
    """No message tells this leader what happened while it was stopped. Only its clock does."""
    leader = leader_with_lease(cluster, reader)
    with stopped(cluster, [name for name in cluster.names("kv") if name != leader]):
        with stopped(cluster, [leader]):
            time.sleep(LONGER_THAN_A_LEASE_S)
            reader.send(command("GET", "key"))
        if select.select([reader.socket], [], [], LONGER_THAN_A_LEASE_S)[0]:
            raise Failure(f"{leader} answered alone after its lease: {reader.reply()}")
    expect(reader, b"new")


def lease(test):
    with Cluster(test.build, test.work / "cluster", proxies=2, kv_flags=["--lease-reads=true"]) as cluster:
        first, second = cluster.redis_ports()
        with Client(first) as reader, Client(second) as writer:
            writer.send(command("SET", "key", "old"))
            expect(writer, b"+OK")
            read_from_a_deposed_leader(cluster, reader, writer)
            read_from_a_lone_leader(cluster, reader)
            leader = leader_with_lease(cluster, reader)
            successor = next(name for name in cluster.names("kv") if name != leader)
            cluster.make_leader(successor)
            test.say(f"after a transfer, {leader_with_lease(cluster, reader)} reads by lease")


run(lease)
