"""Today's programs on a demoted cluster of an earlier release, and on its standby. The replayer was killed before the primary's last
writes, so those writes are only in the store.

With --add NAME it keeps such a pair of this build instead.
"""

import contextlib
import json
import os
import shutil
import struct
import tarfile
import time
from unittest import mock

from e2e.harness import play_all, preload, run
from e2e.harness.backups import Archive, Tool, fill, run_all
from e2e.harness.cluster import Failure, NotYet, wait_for
from e2e.harness.deployment import Deployment, addresses, kill
from e2e.harness.rescues import seconds_of
from e2e.harness.standbys import Standby, is_readonly
from e2e.harness.two_groups import OK, expect
from e2e.releases.cluster_test import HERE, TRANSACTION, contents, read_counter, started
from e2e.releases.contents import documents
from e2e.releases.keep import pack
from e2e.releases.timers import check_timers, write_timers

PRIMARY_GROUPS = {1: "0-511", 2: "512-1023"}
STANDBY_SERVERS = {"meta": 0, "kv-1-0": 1}  # and their groups


def write_part(client, part):
    """Returns the description of the whole cluster."""
    run_all(client, documents(part))
    wait_for("commands across groups", lambda: isinstance(client.pipeline(TRANSACTION)[-1], list), 20)
    return {"timers": write_timers(client, part), "counter": read_counter(client), "contents": contents(client)}


def add(test):
    kept = HERE / "standbys" / f"{test.args.add}.tar.xz"
    if kept.exists():
        raise Failure(f"{kept} exists: what a release wrote does not change")
    with Deployment(test) as primary:
        for slots in PRIMARY_GROUPS.values():
            primary.add_group(1, slots)
        tool, expected = Tool(test, test.work / "store", addresses(primary.meta)), {"primary": primary.ask("status")["cluster"]}
        with primary.client() as client:
            fill(client, elements=300)
        with Archive(tool) as archive:
            archive.log_to(test.work / "archive.log")
            archive.catch_up()
            with Standby(test, "standby", (1,), tool, expected["primary"]) as standby, primary.client() as client:
                standby.catch_up()
                expected["replayed"] = write_part(client, "replayed")
                standby.catch_up()
                standby.kill_replayer()
                expected["final"] = write_part(client, "final")
                primary.ctl("demote", "--successor", standby.status()["cluster"], "--yes")
                expected["demotion"] = primary.ask("status")["demotion"]
        kill(primary.servers)
    shutil.rmtree(standby.scratch / "kdb-standby/temp")  # a start deletes it
    directories = {"meta": primary.meta[0].data, **{f"kv-{gid}": primary.groups[gid][0].data for gid in PRIMARY_GROUPS}}
    directories |= {f"standby/{name}": standby.dir / name for name in (*STANDBY_SERVERS, standby.scratch.name)}
    kept.parent.mkdir(exist_ok=True)
    pack(kept, {**directories, "store": tool.store}, expected)
    test.say(f"{kept}: {kept.stat().st_size} bytes")


def tell_address(standby, name, gid):
    address = standby.addresses[name][0]
    try:
        return standby.ctl("member", "--server", address, "update", str(gid), "1", address) is not None
    except Failure as error:
        raise NotYet(str(error)) from error


def later_clocks(test, final_point):
    """Returns the variables that set the programs' clocks past the archive's time. A replayer whose clock is set back must wait."""
    behind_s = seconds_of(final_point) + 60 - time.time()
    if behind_s <= 0:
        return {}
    (shift := test.work / "clock").write_bytes(struct.pack("q", int(behind_s * 1000)))
    return {**preload.variables(test.build, "wrong_clock"), "WRONG_CLOCK_FILE": str(shift)}


@contextlib.contextmanager
def started_pair(test, archive, scene):
    """Yields the primary, the standby and the description. The replayer does not run yet."""
    with tarfile.open(archive) as kept:
        expected = json.load(kept.extractfile("expected.json"))
    with contextlib.ExitStack() as stack:
        stack.enter_context(mock.patch.dict(os.environ, later_clocks(test, expected["demotion"]["final_point"])))
        primary = stack.enter_context(started(test, archive, f"{archive.name}-{scene}", PRIMARY_GROUPS))
        standby = stack.push(Standby(test, f"{primary.dir.name}/standby", (1,), Tool(test, primary.dir / "store"), expected["primary"]))
        for name, gid in STANDBY_SERVERS.items():
            standby.start(name)
            wait_for(f"the new address of {name}", lambda name=name, gid=gid: tell_address(standby, name, gid), 30, step=0.1)
        expect("the roles", (primary.ask("status")["role"], standby.status()["role"]), ("demoted", "standby"))
        yield primary, standby, expected


def check_part(client, expected):
    wait_for("service", lambda: not is_readonly(client.run("EXISTS", "none")), 60, step=0.1)
    found = contents(client)
    expect("keys that differ", set(found["keys"].items()) ^ set(expected["contents"]["keys"].items()), set())
    expect("scripts, functions and settings", found["rest"], expected["contents"]["rest"])
    expect("the transactions", read_counter(client), expected["counter"])
    check_timers(client, expected["timers"])
    expect("a write", client.run("SET", "written-today", 1), OK)


def switch_over(test, archive):
    with started_pair(test, archive, "switchover") as (primary, standby, expected):
        expect("the successor", primary.ask("status")["demotion"]["successor"], expected["demotion"]["successor"])
        with primary.client() as client:
            expect("the demoted cluster answers -READONLY", is_readonly(client.run("SET", "late", 1)), True)
        standby.start_replayer()
        standby.promote()
        expect(f"the replayer has copied all data again, see {standby.log}", "restoring the primary's" in standby.log.read_text(), False)
        with standby.client() as client:
            check_part(client, expected["final"])
        primary.refused("promot", "demote", "--undo", "--successor-meta", standby.meta)


def lose_the_store(test, archive):
    """The replayer's volume alone has the data of a forced promotion. The primary still has its later writes."""
    with started_pair(test, archive, "failover") as (primary, standby, expected):
        primary.ctl("demote", "--undo", "--successor-meta", standby.meta)
        with primary.client() as client:
            check_part(client, expected["final"])
        shutil.rmtree(standby.tool.store)
        standby.start_replayer()
        standby.promote("--accept-data-loss", "--yes")
        with standby.client() as client:
            check_part(client, expected["replayed"])


def standbys(test):
    if test.args.add:
        return add(test)
    archives = sorted(HERE.glob("standbys/*.tar.xz"))
    if not archives:
        raise Failure("no standby is kept")
    return play_all(test, [lambda scene=scene, archive=archive: scene(test, archive) for archive in archives for scene in (switch_over, lose_the_store)])


if __name__ == "__main__":
    run(standbys, lambda parser: parser.add_argument("--add", metavar="NAME", help="keep a standby of this build under that name"))
