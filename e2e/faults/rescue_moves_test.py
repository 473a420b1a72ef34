"""The source of a move loses its majority midway, and then the target of another one. Each survivor has missed the whole move, so its
slot records contradict those of the live group. Every slot ends with one owner."""

import time

from e2e.harness import run
from e2e.harness.backups import run_all
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import Deployment, kill, slots_in, start
from e2e.harness.ledger import Ledger
from e2e.harness.rescues import Background, await_load, check_writes, rescue
from e2e.harness.two_groups import expect

KEYS = 6000
HEALTHY, MOVING = 3, "64-1023"
WRITTEN = (HEALTHY, 64, 130, 200, 500, 1023)


def value_of(number):
    return b"%07d," % number * 100


def check_keys(cluster):
    with cluster.client() as client:
        values = run_all(client, [("GET", f"data:{n}") for n in range(KEYS)])
        expect("keys with a wrong value", [n for n, value in enumerate(values) if value != value_of(n)], [])


def lose_in_a_move(cluster, source, target, lost):
    """Returns the new group, and the report's slots by their source."""
    with Ledger(cluster, WRITTEN) as ledger:
        await_load(ledger, cluster.groups[lost])
        *majority, survivor = cluster.leader_first(lost)
        kill([survivor])
        receiver = cluster.leader_first(target)[0]
        had = receiver.metric("kdb_apply_owned_slots")
        move = Background(cluster, "shard", "move", target, MOVING)
        wait_for("two portions", lambda: receiver.metric("kdb_apply_owned_slots") >= had + 128, 60, step=0.002)
        kill(majority)
        lost_at = time.time()
        expect("moves under way at the loss", len(cluster.ask("moves")["moves"]), 1)
        start([survivor])
        report = rescue(cluster, ledger, [lost], new := cluster.empty_group(1))
    move.says("a group was abandoned")
    check_writes(ledger, report, lost_at)
    ledger.check_undisturbed([HEALTHY])
    check_keys(cluster)
    wait_for("the end of the cancelled move", lambda: not cluster.ask("moves")["moves"], 30, step=0.2)
    kill([survivor])
    cluster.test.say(f"move from group {source} to {target}: {report['parts']}")
    return new, {kind: {slot for part in report["parts"] if part["source"] == kind for slot in slots_in(part["slots"])}
                 for kind in ("COPY", "HANDED_OVER")}


def rescues(test):
    with Deployment(test) as cluster:
        cluster.add_group(1, "0-63")
        source, target = cluster.add_group(3, MOVING), cluster.add_group(1)
        with cluster.client() as client:
            run_all(client, [("SET", f"data:{n}", value_of(n)) for n in range(KEYS)])
        _, slots = lose_in_a_move(cluster, source, target, lost=source)
        expect("the copy gives the last slot, but not the first", (1023 in slots["COPY"], 64 in slots["COPY"]), (True, False))

        cluster.ctl("shard", "move", target, MOVING)
        source, target = target, cluster.add_group(3)
        new, slots = lose_in_a_move(cluster, source, target, lost=target)
        expect("the source gives back the first slot, and keeps the last", (64 in slots["HANDED_OVER"], 1023 in slots["HANDED_OVER"]), (True, False))

        cluster.ctl("shard", "move", new, MOVING)
        check_keys(cluster)


run(rescues)
