"""Verifies and restores each kept backup with today's programs. With --add NAME it writes a new one instead."""

import hashlib
import json
import pathlib
import re
import tarfile
import time

from e2e.harness import run
from e2e.harness.backups import EmptyServers, Tool, fill, keys_of, rest_of, run_all
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.two_groups import CheckingClient, expect, two_groups
from e2e.releases.contents import documents
from e2e.releases.sharing import check_sharing, fill_databases, write_sharing
from e2e.releases.timers import check_timers, write_timers

HERE = pathlib.Path(__file__).resolve().parent


def contents(client):
    digests = {f"{database} {key!r}": hashlib.sha256(repr(value).encode()).hexdigest() for (database, key), value in keys_of(client).items()}
    return {"keys": digests, "rest": repr(rest_of(client)[:3]), "login": repr(client.run("AUTH", "app", "secret"))}


def anonymous(info):
    info.uid, info.gid, info.uname, info.gname = 0, 0, "", ""
    return info


def expire_and_watch(client):
    """A replay that deletes fields at another entry than the servers did has another rev, and then drops these transactions."""
    for key in ("near", "far"):
        run_all(client, [("HSET", f"{{{key}}}login", "token", 1, "user", 2), ("HPEXPIRE", f"{{{key}}}login", 200, "FIELDS", 1, "token"),
                         ("SET", f"{{{key}}}brief", 1, "PX", 200)])
        wait_for("the expiry", lambda key=key: client.run("HLEN", f"{{{key}}}login") == b":1", 20)
    time.sleep(1)  # the field is hidden at once, and deleted a little later
    for key in ("near", "far") * 10:
        client.check(f"WATCH {{{key}}}paid", b"+OK")
        expect("a watched transaction", bool(run_all(client, [("MULTI",), ("INCR", f"{{{key}}}paid"), ("EXEC",)])[-1]), True)


def hashes_of(output):
    return int(re.search(r"(\d+) hashes match", output)[1])


def add(test):
    with two_groups(test, range(0, 1024, 3), ["--hash-check=1s"]) as cluster:
        tool = Tool(test, test.work / "store", ",".join(p["address"] for p in cluster.processes("meta")))
        with CheckingClient(cluster) as client:
            fill(client, elements=300)
            run_all(client, documents("backup"))
            timers = {"backup": write_timers(client, "backup")}
            expected = {"sharing": write_sharing(cluster.ctl_until_done, client), "timers": timers, "backup": contents(client)}
        archive = tool.start("archive", "--interval", "1s")
        wait_for("a backup", lambda: tool.objects("backups"), 60)
        with CheckingClient(cluster) as client:
            client.check("FLUSHALL", b"+OK")
            fill(client, elements=200)
            cluster.ctl_until_done("shard", "move", "2", "0-511")
            run_all(client, [("MULTI",), ("INCR", "far"), ("INCR", "far"), ("EXEC",), ("EVAL", "redis.call('set', KEYS[1], 1)", 1, "near")])
            fill_databases(client)
            expire_and_watch(client)
            run_all(client, documents("newest"))
            timers["newest"] = write_timers(client, "newest")
            expected["newest"] = contents(client)
        time.sleep(6)  # for a hash check after the last write, and its verdict
        archive.terminate()
        tool.finish(archive)
    expected["hashes"] = hashes_of(tool.run("verify", "--deep"))
    (tool.store / "expected.json").write_text(json.dumps(expected, indent=1))
    with tarfile.open(HERE / "backups" / f"{test.args.add}.tar.xz", "x:xz") as kept:
        kept.add(tool.store, "store", filter=anonymous)


def restore_all(test):
    if test.args.add:
        return add(test)
    archives = sorted(HERE.glob("backups/*.tar.xz"))
    if not archives:
        raise Failure("no backup is kept")
    for archive in archives:
        with tarfile.open(archive) as kept:
            kept.extractall(test.work / archive.name)
        tool = Tool(test, test.work / archive.name / "store")
        expected = json.loads((tool.store / "expected.json").read_text())
        verified = tool.run("verify", "--deep", "--any-architecture")
        expect(f"{archive.name}: hashes", hashes_of(verified), expected.get("hashes", 0))
        expect(f"{archive.name}: a warning in {verified!r}", "could not be checked" in verified, not expected.get("hashes"))
        for point, choice in (("backup", ["--backup", tool.objects("backups")[0].name]), ("newest", [])):
            with EmptyServers(test, f"{archive.name}-{point}", (1, 1, 1)) as target:
                tool.run("restore", *target.flags, *choice, "--any-architecture")
                with target.client() as client:
                    if "sharing" in expected:
                        check_sharing(target.ctl, client, expected["sharing"])
                    found = contents(client)
                if "timers" in expected:
                    with target.client() as client:
                        check_timers(client, expected["timers"][point])
            expect(f"{archive.name}, {point}: keys that differ", set(found["keys"].items()) ^ set(expected[point]["keys"].items()), set())
            expect(f"{archive.name}, {point}", found, expected[point])
    return test.add(backups=len(archives))


run(restore_all, lambda parser: parser.add_argument("--add", metavar="NAME", help="keep a backup of this build under that name"))
