"""Groups lose their majority under load, with mutual TLS, and kdbctl rescue fills their slots into new groups from a survivor. Every
write that was acknowledged before the reported time is there, and the other group's client sees no error."""

import json
import re
import time

from e2e.harness import run
from e2e.harness.backups import expect_keys, fill, keys_of, rest_of, run_all
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import Deployment, await_replicas, kill, start, wipe
from e2e.harness.ledger import Ledger, key_in_slot
from e2e.harness.rescues import ACCEPT, await_fenced, await_load, await_no_leader, check_end, check_time, check_writes, rescue, rescue_args
from e2e.harness.two_groups import OK, expect

HEALTHY, EXPOSED = 3, (100, 600, 1023)  # slots
BRIEF, WATCHED, LASTING = key_in_slot(700, "brief"), key_in_slot(701, "watched"), key_in_slot(702, "brief")


def without_ledgers(keys):
    return {name: value for name, value in keys.items() if not name[1].startswith((b"ledger", b"watched:", b"brief:"))}


def two_of_three(test, cluster, gid):
    """The leader and a follower lose their disks. Their servers, at the old addresses, become members of the new group."""
    with cluster.client() as client, cluster.client() as watcher:
        with Ledger(cluster, (HEALTHY, *EXPOSED)) as ledger:
            began = time.time()
            await_load(ledger, cluster.groups[gid])
            run_all(client, [("SET", WATCHED, "old"), ("SET", BRIEF, "v", "PX", 1000), ("SET", LASTING, "v", "EX", 3600)])
            expiry = client.run("PEXPIRETIME", LASTING)
            watcher.run("WATCH", WATCHED)
            await_replicas(cluster.groups[gid])  # the survivor must have these keys
            *lost, survivor = cluster.leader_first(gid)
            wipe(lost)
            lost_at = time.time()
            target = cluster.empty_group(1)
            cluster.groups[target] += lost
            await_no_leader(cluster, gid)
            command = rescue_args(cluster, [gid], target)
            status, plan = shown(test, cluster, ["status"]), shown(test, cluster, command)
            check_consent(cluster, gid, command)
            consent = re.search(r"--whole-until=\S+", plan)[0]
            printed, later = shown(test, cluster, [*command, consent, ACCEPT]), shown(test, cluster, ["status"])
            ledger.await_writes()
        report = check_end(cluster, [gid])
        check_time(report, began, lost_at)
        check_writes(ledger, report, lost_at)
        ledger.check_undisturbed([HEALTHY])
        await_fenced([survivor])
        expect(f"the hint in {status}", f"kdbctl rescue {gid}" in status, True)
        for text in (plan, printed, later):
            expect(f"the slots and the copy in {text}", "64-1023" in text and survivor.address in text, True)
        expect(f"the time in {printed}", report["whole_until"] in printed, True)
        expect("a key that expired meanwhile", client.run("GET", BRIEF), None)
        expect("the expiry time of a key that lives on", client.run("PEXPIRETIME", LASTING), expiry)
        client.run("SET", WATCHED, "new")
        expect("a transaction after a change", watcher.pipeline([("MULTI",), ("SET", WATCHED, "wrong"), ("EXEC",)])[-1], None)
        expect("the next one", watcher.pipeline([("WATCH", WATCHED), ("MULTI",), ("SET", WATCHED, "right"), ("EXEC",)])[-1], [OK])
    version = cluster.ask("status")["catalog_version"]
    json.loads(cluster.ctl("-o", "json", *rescue_args(cluster, [gid], target), ACCEPT))
    expect("the catalog after a repeated command", cluster.ask("status")["catalog_version"], version)
    kill([survivor])
    return target


def check_consent(cluster, gid, command):
    """A rescue that would lose more than was accepted does not begin."""
    for until, words in (("2100-01-01T00:00:00Z", "asks for 2100-01-01"), ("1000000/1", "asks for 1000000/1"), ("now", "write --whole-until like")):
        result = cluster.try_ctl(*command, f"--whole-until={gid}={until}", ACCEPT)
        expect(f"a refusal in {result.stderr}", (result.returncode != 0, words in result.stderr), (True, True))
    expect("the rescue after refusals", cluster.ask("status")["rescue"], None)


def shown(test, cluster, args):
    """Returns the output, and also adds it to the test's log."""
    began = time.monotonic()
    result = cluster.try_ctl(*args)
    test.say(f"$ kdbctl {' '.join(args)}\n{result.stderr}{result.stdout}({time.monotonic() - began:.1f} s)")
    expect("the exit code", result.returncode, 0)
    return result.stdout


def leader_survives(cluster, gid):
    """Its log ends with writes that it never acknowledged. The new group has five members."""
    with Ledger(cluster, (HEALTHY, *EXPOSED)) as ledger:
        began = time.time()
        await_load(ledger, cluster.groups[gid])
        survivor, *lost = cluster.leader_first(gid)
        kill(lost)
        lost_at = time.time()
        report = rescue(cluster, ledger, [gid], target := cluster.empty_group(5))
    check_time(report, began, lost_at)
    expect("lost writes, although the leader survived", check_writes(ledger, report, lost_at), 0)
    ledger.check_undisturbed([HEALTHY])
    kill([survivor])
    return target


def three_of_five(cluster, gid):
    """One of the two survivors is far behind."""
    with Ledger(cluster, (HEALTHY, *EXPOSED)) as ledger:
        *lost, behind, current = cluster.leader_first(gid)
        kill([behind])
        began = time.time()
        await_load(ledger, [*lost, current])
        kill(lost)
        lost_at = time.time()
        start([behind])
        report = rescue(cluster, ledger, [gid], target := cluster.empty_group(1))
    expect(f"the copy in {report}", current.address in report["groups"][0]["copy"], True)
    check_time(report, began, lost_at)
    check_writes(ledger, report, lost_at)
    ledger.check_undisturbed([HEALTHY])
    kill([behind, current])
    return target


def learner_survives(cluster, gid):
    """The learner is not promoted, because it counts its disk as full."""
    start([learner := cluster.server("kv", "learner", disk_limit=1)])
    cluster.ctl("member", "add", gid, learner.address)
    wait_for("the learner's keys", lambda: learner.metric("kdb_apply_keys") > 0, 60, step=0.1)
    with Ledger(cluster, (HEALTHY, *EXPOSED)) as ledger:
        began = time.time()
        await_load(ledger, [*cluster.groups[gid], learner])
        kill(cluster.groups[gid])
        lost_at = time.time()
        report = rescue(cluster, ledger, [gid], cluster.empty_group(1))
    expect(f"the copy in {report}", report["groups"][0]["copy"].startswith("learner"), True)
    check_time(report, began, lost_at)
    check_writes(ledger, report, lost_at)
    ledger.check_undisturbed([HEALTHY])


def rescues(test):
    with Deployment(test, tls=True) as cluster:
        cluster.add_group(1, "0-63")
        gid = cluster.add_group(3, "64-1023")
        with cluster.client() as client:
            fill(client)
            keys, rest = keys_of(client), rest_of(client)
            gid = two_of_three(test, cluster, gid)
            expect_keys("after one rescue", without_ledgers(keys_of(client)), keys)
            learner_survives(cluster, three_of_five(cluster, leader_survives(cluster, gid)))
            expect_keys("after four rescues", without_ledgers(keys_of(client)), keys)
            expect("scripts, functions, settings and users", rest_of(client), rest)
            expect("a function in a rescued slot", client.run("FCALL", "hello", 1, WATCHED), b"hello")


run(rescues)
