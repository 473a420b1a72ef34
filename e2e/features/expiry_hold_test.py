"""The hold on expiry at two groups, across a fail-over, a move, restarts and a restore."""

import signal
import time

from e2e.harness import run
from e2e.harness.backups import EmptyServers, Tool
from e2e.harness.cluster import Cluster, wait_for
from e2e.harness.two_groups import OK, CheckingClient, await_groups, await_rounds, expect, slot_of

KEYS = [f"key:{n}" for n in range(100)]


def servers_of(cluster, gid):
    return [member["name"] for member in cluster.members(gid)]


def restart(cluster, names):
    cluster.wait_restarted(cluster.signal(names, signal.SIGTERM))
    cluster.wait_ready()


def refusals(cluster, client):
    for value in ("-1", "604801", "1e3", "soon"):
        client.refused(f"CONFIG SET expiry-hold {value}", b"-ERR")
    client.check("ACL SETUSER app on nopass ~* +@all -config", OK)
    with CheckingClient(cluster) as app:
        app.check("AUTH app x", OK)
        app.refused("CONFIG SET expiry-hold 60", b"-NOPERM")
        app.refused("kdb.sethold for 60", b"-ERR")
    client.check("CONFIG GET expiry-hold", [b"expiry-hold", b"0"])


def write_late(client):
    """The writes follow the hold in one pipeline."""
    client.check("SET gone v PX 1", OK)
    wait_for("an expired key", lambda: client.run("GET", "gone") is None, 10)
    writes = [("CONFIG", "SET", "expiry-hold", 600), *(("SET", key, "v", "PXAT", 1) for key in [*KEYS, "near"])]
    expect("late writes", client.pipeline(writes), [OK] * len(writes))
    client.check("HSET hash due 1 renewed 2", b":2")
    client.check("HPEXPIREAT hash 1 FIELDS 2 due renewed", [b":1", b":1"])
    client.check("RENAME near far", OK)


def expect_held(client):
    expect("held keys", client.run("EXISTS", "gone", "far", *KEYS), b":%d" % (len(KEYS) + 1))
    client.check("HLEN hash", b":2")


def expect_shown(cluster):
    with CheckingClient(cluster, 1) as other:
        # INFO waits only half a second for the groups.
        stats = wait_for("the hold in INFO", lambda: (info := other.info("stats")).get("expiry_hold_seconds", "0") != "0" and info, 20)
        expect("INFO", (400 < int(stats["expiry_hold_seconds"]) <= 600, stats["expiry_hold_uneven"]), (True, "0"))
    status = cluster.ctl("status").stdout
    expect(status, "expiry is paused in groups 1,2 for " in status, True)
    end = cluster.metric(cluster.leader(2)["name"], "kdb_expiry_hold_end_timestamp_seconds")
    expect(f"the metric's end {end}", 400 < end - time.time() <= 601, True)


def restore(test, cluster):
    tool = Tool(test, test.work / "store", ",".join(process["address"] for process in cluster.processes("meta")))
    tool.run("create")
    tool.finish(tool.start("export", "held.rdb"), words=f"{len(KEYS) + 2} keys in the file are due")
    with EmptyServers(test, "restored", (1,)) as target:
        tool.finish(tool.start("restore", *target.flags), words="is now paused until")
        with target.client() as client:
            expect("restored keys", client.run("EXISTS", "gone", *KEYS), b":%d" % len(KEYS))


def ends_by_itself(client):
    client.check(f"PERSIST {KEYS[0]}", b":1")
    client.check("PEXPIRE far 600000", b":1")
    client.check("HPERSIST hash FIELDS 1 renewed", [b":1"])
    client.check("CONFIG SET expiry-hold 1", OK)
    wait_for("the deletion of the keys that are due", lambda: client.run("DBSIZE") == b":3", 30)
    client.check(f"EXISTS {KEYS[0]} far", b":2")
    client.check("HKEYS hash", [b"renewed"])
    client.check("CONFIG GET expiry-hold", [b"expiry-hold", b"0"])


def expiry_hold(test):
    with Cluster(test.build, test.work / "cluster", proxies=2, groups=2) as cluster:
        cluster.ctl_until_done("shard", "move", "2", str(slot_of("far")))
        await_groups(cluster)
        await_rounds(cluster, ["near", "far"])
        with CheckingClient(cluster) as client:
            refusals(cluster, client)
            write_late(client)
            expect_shown(cluster)
            cluster.wait_restarted(cluster.kill([cluster.leader(1)["name"]]))
            cluster.ctl_until_done("shard", "move", "2", ",".join({str(slot_of(key)) for key in KEYS[:50]}))
            expect_held(client)
            restart(cluster, servers_of(cluster, 2))
            expect_held(client)
            restore(test, cluster)
            ends_by_itself(client)


if __name__ == "__main__":
    run(expiry_hold)
