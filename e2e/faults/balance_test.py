"""Five databases go from one group to three by weight, while the leaders of the source and of meta are killed. Then two of them grow
in one group: pins hold them, the balancer parts them, and it names the one that is too heavy. No client sees an error."""

import collections
import json
import signal
import time

from e2e.harness import run
from e2e.harness.backups import run_all
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.prober import Prober
from e2e.harness.redis_client import Client
from e2e.releases.stored import compare, slots_by_group

DATABASES = range(1, 6)
KEYS = 2000
PATIENCE_S = 120


def asked(cluster, *args):
    return json.loads(cluster.ctl_until_done("-o", "json", *args, timeout=PATIENCE_S))


def show(test, cluster, *args):
    text = cluster.ctl_until_done(*args, timeout=PATIENCE_S)
    test.say(f"$ kdbctl {' '.join(args)}\n{text}")
    return text


def homes(cluster):
    """{database: gid}"""
    groups = slots_by_group(asked(cluster, "shard", "query"))
    return {database: gid for gid, slots in groups.items() for database in DATABASES if 64 * database in slots}


def await_databases(cluster, counts):
    wait_for(f"{counts} databases in the groups", lambda: sorted(collections.Counter(homes(cluster).values()).values()) == counts,
             PATIENCE_S, step=0.2)


def in_database(cluster, database, commands):
    with Client(cluster.port, PATIENCE_S) as client:
        return run_all(client, [("SELECT", database), *commands])[1:]


def await_state(cluster, state):
    def reached():
        status = asked(cluster, "balance", "status")
        return status if status["state"] == state else None

    return wait_for(f"the balancer's state {state}", reached, PATIENCE_S, step=0.3)


def dry_run(test, cluster):
    def even():
        groups = asked(cluster, "rebalance", "--dry-run")["weights"]
        return groups and all(0.1 * groups[0]["before"]["bytes"] < g["after"]["bytes"] < 0.5 * groups[0]["before"]["bytes"] for g in groups)

    wait_for("a plan that spreads the bytes", even, PATIENCE_S)
    compare("a table of weights", "SIZE" in show(test, cluster, "rebalance", "--dry-run"), True)
    compare("moves after a dry run", asked(cluster, "moves")["moves"], [])


def scale_out(test, cluster):
    """Group 3 is stopped, so the plan cannot end before the leaders are killed."""
    stopped = [p["name"] for p in cluster.processes("kv") if p["group"] == 3]
    leaders = [cluster.leader(gid)["name"] for gid in (0, 1)]
    cluster.signal(stopped, signal.SIGSTOP)
    try:
        plan = asked(cluster, "rebalance", "--no-wait")
        compare("a plan by weight", plan["by_weight"], True)
        wait_for("slots in group 2", lambda: slots_by_group(asked(cluster, "shard", "query"))[2], PATIENCE_S)
        killed = cluster.kill(leaders)
    finally:
        cluster.signal(stopped, signal.SIGCONT)
    cluster.wait_restarted(killed)
    wait_for("the end of the moves", lambda: not asked(cluster, "moves")["moves"], PATIENCE_S, step=0.2)
    await_databases(cluster, [1, 2, 2])
    if "spread by weight over groups 1,2,3 already" not in show(test, cluster, "rebalance"):
        raise Failure("a repeated rebalance moved slots")


def balance(test, cluster):
    """The balancer ignores the bytes of a cluster below 32 MiB."""
    compare("the state at first", asked(cluster, "balance")["state"], "OFF")
    where = homes(cluster)
    gid = collections.Counter(where.values()).most_common(1)[0][0]
    large, small = (database for database in DATABASES if where[database] == gid)
    for database, count in ((large, 1000), (small, 300)):
        in_database(cluster, database, [("SET", f"file:{n}", test.random.randbytes(30_000)) for n in range(count)])
    show(test, cluster, "shard", "move", str(gid), f"{64 * large},{64 * small}", "--pin")
    show(test, cluster, "balance", "on")
    await_state(cluster, "SLOT_TOO_HEAVY")
    compare("the groups of pinned databases", [homes(cluster)[database] for database in (large, small)], [gid, gid])
    show(test, cluster, "shard", "unpin", str(64 * small))
    wait_for(f"the move of database {small}", lambda: homes(cluster)[small] != gid, PATIENCE_S, step=0.3)
    status = await_state(cluster, "SLOT_TOO_HEAVY")
    show(test, cluster, "balance", "status")
    compare("the heavy database and the pins", (status["too_heavy"]["database"], status["pinned"]), (large, str(64 * large)))
    compare("a reason names the database", any(f"(database {small})" in move["reason"] for move in status["moves"]), True)
    show(test, cluster, "balance", "off")
    compare("the state at last", asked(cluster, "balance")["state"], "OFF")


def by_weight(test):
    cluster = Cluster(test.build, test.work / "cluster", groups=3, patient=True)
    cluster.demo_flags += ["--meta-flag=--balance-after=1s", "--meta-flag=--balance-rest=1s"]
    with cluster:
        for database in DATABASES:
            in_database(cluster, database, [("SET", f"key:{n}", f"{database}:{n}") for n in range(KEYS)])
        dry_run(test, cluster)
        prober = Prober(cluster.port)
        prober.start()
        try:
            scale_out(test, cluster)
            ended = time.monotonic()
            wait_for("a write after the moves", lambda: prober.first_ok_after(ended), PATIENCE_S)
        finally:
            prober.stop()
        compare("the errors of a client", dict(prober.errors()), {})
        balance(test, cluster)
        for database in DATABASES:
            compare(f"database {database}", in_database(cluster, database, [("GET", f"key:{n}") for n in range(KEYS)]),
                    [b"%d:%d" % (database, n) for n in range(KEYS)])


run(by_weight)
