"""kdbctl rescue refuses bad input, names the cause, and changes nothing: the group comes back afterwards with all its keys."""

import os
import shutil
import subprocess
from unittest import mock

from e2e.harness import preload, run
from e2e.harness.backups import Tool
from e2e.harness.deployment import Deployment, addresses, await_probe, kill, start
from e2e.harness.ledger import Ledger
from e2e.harness.rescues import ACCEPT, await_no_leader, rescue_args
from e2e.harness.two_groups import expect

HEALTHY, EXPOSED = 3, 600  # slots


def other_store(test):
    with Deployment(test, "other") as other:
        other.add_group(1, "0-1023")
        tool = Tool(test, test.work / "store", addresses(other.meta))
        tool.store.mkdir()
        tool.run("create")
    return tool.store


def bad_input(cluster, gid, target, survivor, store):
    good = rescue_args(cluster, [gid], target)
    bare = rescue_args(cluster, [gid])
    silent = cluster.server("kv", "silent")
    for words, args in (("there is no group 9", rescue_args(cluster, [9], target)),
                        ("group 0 is the meta group", rescue_args(cluster, [0], target)),
                        ("by their ids", rescue_args(cluster, ["two"], target)),
                        ("group 1 has a leader", rescue_args(cluster, [1, gid], target)),
                        ("needs a new group", bare),
                        ("group 1 has data", [*bare, "--to", "1"]),
                        ("has data of group", [*bare, "--to", f"9={survivor.address}"]),
                        ("ids are never used again", [*bare, "--to", f"{gid}={addresses(cluster.groups[target])}"]),
                        ("does not answer", [*bare, "--to", f"9={silent.address}"]),
                        ("has room for", rescue_args(cluster, [gid], cluster.empty_group(1, disk_limit=1))),
                        ("another cluster", [*good, "--store", store]),
                        ("belong to cluster", [*good, "--cluster", "other"]),
                        ("--unknown", [*good, "--unknown"])):
        cluster.refused(words, *args, ACCEPT)
    with mock.patch.dict(os.environ, preload.variables(cluster.test.build, "used_disk")):
        cluster.refused("scratch", *good, "--keep-free", "99", ACCEPT)
    cluster.refused("name the lost groups", "rescue")


def ways_to_run(test, cluster, gid):
    """Only prints plans."""
    def plan(program, *before, after=(), **variables):
        return subprocess.run([program, *before, *rescue_args(cluster, [gid]), *after], env=dict(os.environ, **variables),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)

    kdbctl, meta, no_files = test.build / "bin/kdbctl", addresses(cluster.meta), str(test.work / "no-files")
    alone = shutil.copy(kdbctl, test.work)
    for result in (plan(kdbctl, KDB_META=meta),
                   plan(kdbctl, after=["--meta", meta], KDB_META=cluster.server("meta", "silent-meta").address),
                   plan(kdbctl, "--meta", meta, "--tls-dir", "", KDB_TLS_DIR=no_files),
                   plan(alone, KDB_META=meta, PATH=str(kdbctl.parent))):
        expect(f"a plan from {result}", (result.returncode, "Nothing was changed" in result.stdout), (0, True))
    result = plan(alone, KDB_META=meta, PATH=no_files)
    expect(f"the missing program in {result}", (result.returncode, "needs the program kdb-backup" in result.stderr), (1, True))
    expect("the help", ACCEPT in cluster.ctl("rescue", "--help"), True)


def refusals(test):
    store = other_store(test)
    with Deployment(test) as cluster:
        cluster.add_group(1, "0-63")
        gid, target = cluster.add_group(3, "64-1023"), cluster.empty_group(1)
        with Ledger(cluster, (HEALTHY, EXPOSED)) as ledger:
            ledger.await_writes()
            *lost, survivor = cluster.leader_first(gid)
            kill(lost[:1])
            cluster.refused("needs no quorum-loss recovery", *rescue_args(cluster, [gid], target), ACCEPT)
            kill(lost)
            await_no_leader(cluster, gid)
            before = cluster.ask("status")["catalog_version"]
            bad_input(cluster, gid, target, survivor, store)
            ways_to_run(test, cluster, gid)
            expect("the catalog's version", cluster.ask("status")["catalog_version"], before)
            start(lost)
            await_probe(cluster.groups[gid], "/readyz")
            ledger.await_writes()
        ledger.check({}, 0)
        ledger.check_undisturbed([HEALTHY])


run(refusals)
