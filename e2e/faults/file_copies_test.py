"""The directories of running servers are copied file by file, and later put back. The steps that their message names bring the
cluster back to service, first with a healthy meta group, and then with copies of meta too."""

import re
import shutil
import signal
import time

from e2e.harness import run
from e2e.harness.cluster import http, wait_for
from e2e.harness.damage import ShortLogs, await_cut_log, await_quarantine, await_settled, write_values
from e2e.harness.deployment import addresses, await_replicas, kill, start, stop, wipe
from e2e.harness.ledger import Ledger
from e2e.harness.rescues import ACCEPT, await_load, await_no_leader, check_end, check_time, check_writes, rescue_args
from e2e.harness.two_groups import OK, expect

STEPS = "docs/disaster-recovery.md#start-from-file-copies"


def copy_of(server):
    return server.data.with_suffix(".copy")


def begin_copy(server):
    """The server pauses, so that only `finish_copy` decides which files disagree."""
    server.signal(signal.SIGSTOP)
    shutil.copytree(server.data, copy_of(server))
    server.signal(signal.SIGCONT)


def finish_copy(server, late):
    """Replaces the stopped server's directory with its copy, which gets the file or folder `late` only now."""
    if (copy_of(server) / late).is_dir():
        shutil.rmtree(copy_of(server) / late)
    (server.data / late).replace(copy_of(server) / late)
    shutil.rmtree(server.data)
    copy_of(server).rename(server.data)


def expect_advice(servers, command):
    for server in servers:
        await_quarantine(server)
        said = http(server.admin, "/readyz")[1]
        expect(f"the steps in {said!r}", command in said and STEPS in said, True)


def rescue_by_the_plan(cluster, gid):
    """Returns the new group and the report."""
    args = rescue_args(cluster, [gid], target := cluster.empty_group(3))
    consent = re.search(rf"add (--whole-until=\S+) ({ACCEPT})", cluster.ctl(*args))
    cluster.ctl(*args, *consent.groups())
    report = check_end(cluster, [gid])
    kill(cluster.groups[gid])
    return target, report


def expect_service(cluster, values):
    with cluster.client() as client:
        wait_for("a write", lambda: client.run("SET", "later", 1) == OK, 30)
        expect("all values are there", client.pipeline([("GET", key) for key in values]) == list(values.values()), True)


def shard_group(cluster, gid):
    """`tar` reads log/end after the segments. One copy also lacks a table, as if a compaction had deleted that file meanwhile."""
    members = cluster.groups[gid]
    with Ledger(cluster, [3, 1023]) as ledger:
        began = time.time()
        await_load(ledger, members)
        for server in members:
            await_cut_log(server)
            await_settled(server.data, server.name)
            begin_copy(server)
        await_load(ledger, members)
    stop(members)
    for server in members:
        finish_copy(server, "log/end")
    max((members[2].data / "state").glob("*.sst"), key=lambda path: path.stat().st_size).unlink()
    start(members)
    expect_advice(members, "kdbctl rescue")
    await_no_leader(cluster, gid)
    target, report = rescue_by_the_plan(cluster, gid)
    check_time(report, began, time.time())
    check_writes(ledger, report, time.time())
    return target


def whole_cluster(cluster, gid):
    """Each kv server's state is newer than its log."""
    members = cluster.groups[gid]
    for server in [*members, *cluster.meta]:
        begin_copy(server)
    with cluster.client() as client:
        wait_for("a write", lambda: client.run("SET", "later", 2) == OK, 30)
    cluster.ctl("shard", "move", gid, 7, "--pin")  # an entry in the log of meta
    await_replicas(members)
    await_replicas(cluster.meta)
    kill(cluster.proxies)
    for servers, late in ((members, "state"), (cluster.meta, "log/end")):
        stop(servers)
        for server in servers:
            finish_copy(server, late)
    start([*cluster.meta, *members])
    expect_advice(cluster.meta, "kdbctl recover")
    expect_advice(members, "kdbctl rescue")
    wipe(cluster.meta)
    cluster.ctl("recover", "--meta", addresses(cluster.meta), "--kv", members[0].address, "--lost", gid, ACCEPT)
    rescue_by_the_plan(cluster, gid)
    start(cluster.proxies)


def file_copies(test):
    with ShortLogs(test, metas=3) as cluster:
        gid = cluster.add_group(3, "0-1023")
        with cluster.client() as client:
            values = write_values(client, test.random)
        gid = shard_group(cluster, gid)
        expect_service(cluster, values)
        test.say("the copies of a shard group serve again")
        whole_cluster(cluster, gid)
        expect_service(cluster, values)


run(file_copies)
