"""One of three clocks is an hour slow. A lock is taken while that clock is one of only two, after a failover or a restart of all
members. The third member's return must not shorten the lock. Without any anchor, the leader warns."""

import struct
import time

from e2e.harness import run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.deployment import Deployment, addresses, await_probe, kill, start
from e2e.harness.two_groups import OK, expect

IDLE_S = 2
LOCK_S = 3
EARLY_S = 0.05
DOUBT = "replicated clock may be behind"


def await_write(client):
    wait_for("a write", lambda: client.run("SET", "any", 1) == OK, 60)


def check_lock(test, what, client, missing):
    await_write(client)
    sent = time.monotonic()
    expect("the lock", client.run("SET", "lock", "v", "NX", "EX", LOCK_S), OK)
    start([missing])
    wait_for("the lock's end", lambda: client.run("EXISTS", "lock") == b":0", 60, step=0.02)
    lived_s = time.monotonic() - sent
    test.say(f"{what}: a lock of {LOCK_S} s lasted {lived_s:.2f} s")
    if lived_s < LOCK_S - EARLY_S:
        raise Failure(f"{what}: the lock expired early")
    await_probe([missing], "/readyz")


def leader_other_than(cluster, server):
    leader = cluster.leader_first(1)[0]
    if leader is not server:
        return leader
    cluster.try_ctl("transfer-leader", 1, 1)
    return None


def warned(servers):
    return any(DOUBT in server.log.read_text() for server in servers)


def main(test):
    shift = test.work / "shift"
    shift.write_bytes(struct.pack("<q", 0))
    with Deployment(test) as cluster:
        servers = cluster.groups[1] = [cluster.server("kv", f"kv-{n}") for n in range(3)]
        slow = servers[2]
        slow.program, slow.wrapper = test.build / "shifted_clock/kdb-kv", ["env", f"KDB_CLOCK_SHIFT_FILE={shift}"]
        start(servers)
        cluster.ctl("shard", "join", 1, addresses(servers))
        await_probe(servers, "/readyz")
        cluster.ctl("shard", "move", 1, "0-1023")
        missing = wait_for("a leader with a right clock", lambda: leader_other_than(cluster, slow), 60)
        # A group's first leader has no anchor, so it would rightly warn if it heard the slow clock first.
        kill([slow])
        shift.write_bytes(struct.pack("<q", -3600))
        start([slow])
        await_probe([slow], "/readyz")
        others = [server for server in servers if server is not missing]
        with cluster.client() as client:
            await_write(client)
            time.sleep(IDLE_S)
            kill([missing])
            check_lock(test, "after a failover", client, missing)

            kill(servers)
            time.sleep(IDLE_S)
            start(others)
            check_lock(test, "after a restart of all members", client, missing)
            expect("a warning despite anchors", warned(servers), False)

            kill(servers)
            (others[0].data / "anchor").unlink()
            (others[1].data / "anchor").write_bytes(b"damaged")
            time.sleep(IDLE_S)
            start(others)
            await_write(client)
            wait_for("the warning in the log", lambda: warned(others), 30)
            wait_for("the warning in the status", lambda: DOUBT in cluster.try_ctl("status").stdout, 30, step=0.2)
            start([missing])
            wait_for("the warning's end", lambda: DOUBT not in cluster.try_ctl("status").stdout, 30, step=0.2)
            expect("the expired lock", client.run("EXISTS", "lock"), b":0")


run(main)
