"""kdbctl rescue is killed after each of its steps, and two runs at once finish it. Both lost members come back before, during and
after a rescue: before it they are a majority again, and later they never serve."""

import shlex
import signal
import time

from e2e.harness import run
from e2e.harness.backups import expect_keys, fill, keys_of, run_all
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import Deployment, kill, start
from e2e.harness.ledger import Ledger, key_in_slot
from e2e.harness.rescues import (ACCEPT, LOAD_S, Background, await_fenced, await_load, await_no_leader, check_end, check_time, check_writes,
                                 rescue_args)
from e2e.harness.two_groups import expect

HEALTHY, EXPOSED = 3, (64, 600, 1023)  # slots


def come_back_before(cluster, gid, target):
    with Ledger(cluster, (HEALTHY, *EXPOSED)) as ledger:
        ledger.await_writes()
        kill(lost := cluster.leader_first(gid)[:2])
        await_no_leader(cluster, gid)
        cluster.ctl(*rescue_args(cluster, [gid], target))
        start(lost)
        cluster.leader_first(gid)
        cluster.refused("needs no quorum-loss recovery", *rescue_args(cluster, [gid], target), ACCEPT)
        ledger.await_writes()
    ledger.check({}, 0)


def check_commands(cluster, gid, returned):
    """While the group is abandoned, commands say so at once. A command that waited would end with a timeout."""
    with cluster.client() as client:
        expect("a read", client.run("GET", key_in_slot(EXPOSED[0], "any"))[:12], b"-CLUSTERDOWN")
    resume = f"kdbctl rescue {gid} {ACCEPT}"
    for args in (["status"], ["moves"], ["member", "list"]):
        text = cluster.ctl(*args)
        expect(f"the rescue in {text}", f"group {gid} is ABANDONED" in text and f"960 slots left. If it has stopped: {resume}" in text, True)
    expect("the old members", {m["role"] for m in cluster.ask("status")["members"] if m["group"] == gid}, {"abandoned"})
    expect("compared groups", gid in [group["group"] for group in cluster.ask("compare")], False)
    cluster.ctl("report", cluster.dir / "report.tar.gz")
    for args in (["member", "list", gid], ["member", "remove", gid, 1], ["compare", gid], ["transfer-leader", gid, 1], ["cordon", gid, 1],
                 ["member", "--server", returned.address, "list", gid]):
        cluster.refused("abandoned", *args)
    for args in (["rebalance"], ["rebalance", "--dry-run"], ["shard", "move", 1, 100], ["shard", "leave", gid]):
        cluster.refused("rescue", *args)


def kill_at_each_step(cluster, gid, target):
    with Ledger(cluster, (HEALTHY, *EXPOSED)) as ledger:
        began = time.time()
        await_load(ledger, cluster.groups[gid])
        *lost, survivor = cluster.leader_first(gid)
        kill(lost)
        lost_at = time.time()
        args = [*rescue_args(cluster, [gid], target), ACCEPT]
        cluster.proxies[1].signal(signal.SIGSTOP)  # the fill waits for it
        first = Background(cluster, *args)
        wait_for("the fence", lambda: survivor.metric("kdb_abandoned"), 30, step=0.005)
        first.end()
        Background(cluster, *args).says("waiting for").end(signal.SIGINT)
        expect("the chosen copy", survivor.address in cluster.ask("status")["rescue"]["groups"][0]["copy"], True)
        start(lost)
        await_fenced([survivor, *lost])
        check_commands(cluster, gid, lost[0])
        cluster.proxies[1].signal(signal.SIGCONT)

        receiver = cluster.leader_first(target)[0]  # a follower may lag until the fill has ended
        Background(cluster, *args).says("filling slots").end()
        filling = Background(cluster, *args)
        wait_for("the first slots", lambda: receiver.metric("kdb_apply_owned_slots"), 60, step=0.002)
        filling.end()
        under_way = cluster.ask("status")["rescue"]
        expect("a rescue after the last kill", under_way is not None, True)
        cluster.test.say(f"killed with {under_way['slots_left']} slots left")
        cluster.ctl(*shlex.split(under_way["resume"])[1:], "--scratch", cluster.dir / "scratch")
        ledger.await_writes()
    report = check_end(cluster, [gid])
    check_time(report, began, lost_at)
    check_writes(ledger, report, lost_at)
    ledger.check_undisturbed([HEALTHY])
    kill([survivor, *lost])


def two_at_once(cluster, gid, target):
    """Afterwards the old members come back while meta is down. The survivor fences them, and no write goes to them."""
    with Ledger(cluster, (HEALTHY, *EXPOSED)) as ledger:
        began = time.time()
        await_load(ledger, cluster.groups[gid])
        *lost, survivor = cluster.leader_first(gid)
        kill(lost)
        lost_at = time.time()
        for one in [Background(cluster, *rescue_args(cluster, [gid], target), ACCEPT) for _ in range(2)]:
            one.succeeds()
        ledger.await_writes()  # the proxy needs meta to learn the new owner
        kill(cluster.meta)
        start(lost)
        ledger.await_writes(LOAD_S)
        start(cluster.meta)
        await_fenced([survivor, *lost])
        kill(lost)
        start(lost)
        await_fenced(lost)
        ledger.await_writes()
    report = check_end(cluster, [gid])
    check_time(report, began, lost_at)
    check_writes(ledger, report, lost_at)
    ledger.check_undisturbed([HEALTHY])


def rescues(test):
    with Deployment(test, proxies=2) as cluster:
        cluster.add_group(1, "0-63")
        gid = cluster.add_group(3, "64-1023")
        with cluster.client() as client:
            fill(client, 200)
            run_all(client, [("SET", f"data:{n}", b"%07d," % n * 100) for n in range(2000)])
            keys = keys_of(client)
            come_back_before(cluster, gid, target := cluster.empty_group(3))
            kill_at_each_step(cluster, gid, target)
            two_at_once(cluster, target, cluster.empty_group(1))
            expect_keys("after both rescues", {name: value for name, value in keys_of(client).items() if not name[1].startswith(b"ledger")}, keys)


run(rescues)
