"""Rescues with a backup store: the archive is newer than the survivor, or no member is left. Without a store, --empty gives up the
keys. Times before and after a rescue can be restored."""

import time

from e2e.harness import run
from e2e.harness.backups import Archive, EmptyServers, Tool, expect_keys, fill, keys_of, rest_of
from e2e.harness.deployment import Deployment, addresses, kill, start
from e2e.harness.ledger import Ledger
from e2e.harness.rescues import ACCEPT, LOAD_S, await_no_leader, check_time, check_writes, rescue, rescue_args
from e2e.harness.two_groups import expect, slot_of

HEALTHY, EXPOSED = 3, (100, 1023)  # slots


def from_store(cluster, archive, gid, size, survivors=()):
    """`survivors` miss the last writes. Returns the new group, which has `size` members."""
    with Ledger(cluster, (HEALTHY, *EXPOSED)) as ledger:
        kill(survivors)
        began = time.time()
        ledger.await_writes(LOAD_S)
        archive.catch_up()
        kill(cluster.groups[gid])
        lost_at = time.time()
        if survivors:
            start(survivors)
        report = rescue(cluster, ledger, [gid], target := cluster.empty_group(size), more=["--store", archive.tool.store])
    expect(f"the copy in {report}", "backup store" in report["groups"][0]["copy"], True)
    check_time(report, began, lost_at)
    check_writes(ledger, report, lost_at)
    ledger.check_undisturbed([HEALTHY])
    kill(survivors)
    return target


def without_a_copy(cluster, gid):
    with cluster.client() as client:
        keys = keys_of(client, [0])
        with Ledger(cluster, (HEALTHY, *EXPOSED)) as ledger:
            ledger.await_writes()
            kill(cluster.groups[gid])
            lost_at = time.time()
            target = cluster.empty_group(1)
            await_no_leader(cluster, gid)
            cluster.refused("--empty", *rescue_args(cluster, [gid], target), ACCEPT)
            expect("the group is abandoned by a refused command", gid in cluster.ask("status")["abandoned"], False)
            report = rescue(cluster, ledger, [gid], target, more=["--empty"])
        expect("the report", [(part["source"], part["slots"]) for part in report["parts"]], [("EMPTY", "64-1023")])
        check_writes(ledger, report, lost_at)
        ledger.check_undisturbed([HEALTHY])
        written = {writer.key.encode() for writer in ledger.writers.values()}
        left = {name: value for name, value in keys_of(client, [0]).items() if name[1] not in written}
        expect_keys("after --empty", left, {name: value for name, value in keys.items() if slot_of(name[1]) < 64})
        expect("a function in an empty slot", client.run("FCALL", "hello", 1, ledger.writers[EXPOSED[0]].key), b"hello")


def check_restore(test, tool, name, moment, keys):
    with EmptyServers(test, name, (1,)) as servers:
        tool.run("restore", *servers.flags, "--at", moment)
        with servers.client() as client:
            expect_keys(f"the restore of the time {name}", keys_of(client), keys)


def rescues(test):
    with Deployment(test) as cluster:
        cluster.add_group(1, "0-63")
        gid = cluster.add_group(3, "64-1023")
        tool = Tool(test, test.work / "store", addresses(cluster.meta))
        tool.store.mkdir()
        with cluster.client() as client, Archive(tool) as archive:
            fill(client, 200)
            before, keys, rest = archive.catch_up(), keys_of(client), rest_of(client)
            gid = from_store(cluster, archive, gid, 3, survivors=cluster.leader_first(gid)[2:])
            gid = from_store(cluster, archive, gid, 1)  # all three are lost
            gid = from_store(cluster, archive, gid, 1)  # one of one
            after, later_keys = archive.catch_up(), keys_of(client)
            expect_keys("after three rescues", {name: later_keys.get(name) for name in keys}, keys)
            expect("scripts, functions, settings and users", rest_of(client), rest)
        tool.run("verify")
        check_restore(test, tool, "before", before, keys)
        check_restore(test, tool, "after", after, later_keys)
        without_a_copy(cluster, gid)


run(rescues)
