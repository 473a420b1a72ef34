"""A cluster that was started from copies of the disks never reaches the original. Moved and translated addresses still work."""

import shutil

from e2e.harness import run
from e2e.harness.backups import Tool
from e2e.harness.cluster import free_ports, wait_for
from e2e.harness.deployment import Deployment, addresses, await_probe, kill, start, stop
from e2e.harness.redis_client import ErrorReply
from e2e.harness.slow_links import SlowLinks
from e2e.harness.standalone import Standalone
from e2e.harness.two_groups import expect

COPY = "runs on a copy of a disk"
ELSEWHERE = "does not lead to this server"
MOVING = "still missing: group 1"
ADVICE = "restore a backup"


def members_of(cluster):
    return cluster.meta + cluster.groups[1]


def ask(cluster, *command):
    with cluster.client() as client:
        return client.run(*command)


def listed_addresses(cluster):
    return sorted(member["address"] for member in cluster.ask("status")["members"])


def clone_of(test, original):
    """Its settings name only its own addresses. Nothing of it runs yet."""
    size = len(original.meta)
    clone = Deployment(test, f"clone-{size}", metas=size)
    clone.groups[1] = [clone.server("kv", f"kv-1-{n}") for n in range(size)]
    clone.proxies[0].flags += ["--kv", addresses(clone.groups[1]), "--deadline", "500ms"]
    for source, target in zip(members_of(original), members_of(clone)):
        shutil.copytree(source.data, target.data)
    return clone


def await_refusal(clone, words):
    def is_named():
        error = clone.try_ctl("--timeout=1", "user", "delete", "app").stderr
        return words in error and ADVICE in error

    wait_for(f"kdbctl's refusal with {words!r}", is_named, 30)


def check_clone_is_refused(test, original, clone):
    tool = Tool(test, clone.dir / "store", addresses(clone.meta))
    backup = tool.start("create")
    cause = COPY if len(clone.meta) > 1 else MOVING
    await_refusal(clone, cause)
    expect("FLUSHALL in the clone fails", isinstance(ask(clone, "FLUSHALL"), ErrorReply), True)
    wait_for("the cause in the proxy's log", lambda: cause in clone.proxies[0].log.read_text(), 30)
    for gid, copies in ((0, clone.meta), (1, clone.groups[1])):
        number = next(m["id"] for m in original.ask("member", "list", gid)["members"]
                      if m["address"] == (original.meta if gid == 0 else original.groups[1])[0].address)
        original.refused("still runs at", "member", "update", gid, number, copies[0].address)
    if len(clone.meta) == 1:
        kv = clone.groups[1][0]
        clone.refused("still runs at", "member", "--server", kv.address, "update", 1, 1, kv.address)
    recover(clone, COPY, "--moved", "--accept-data-loss")
    tool.finish(backup, 1, ADVICE)


def recover(clone, refusal, *more):
    """The clone's own meta servers do not count as survivors, because the catalog does not name them."""
    empty = clone.server("meta", f"empty-{len(clone.servers)}")
    start([empty])
    clone.refused(refusal, "--timeout=2", "recover", "--meta", empty.address, "--kv", clone.groups[1][0].address, *more)


def check_repairs_do_not_help(clone):
    """The original is down, and somebody tries to make the clone work."""
    lost = ["--lost", "1"] if len(clone.meta) > 1 else []
    recover(clone, "their disks may be copies", *lost, "--accept-data-loss")
    recover(clone, "repeat this command with --accept-data-loss", *lost, "--moved")
    if len(clone.meta) > 1:
        return
    meta = clone.meta[0]
    add = ("--timeout=1", "member", "--server", meta.address, "add", 0, clone.servers[-1].address)
    clone.refused(ELSEWHERE, *add)
    clone.ctl("member", "update", 0, 1, meta.address)
    await_refusal(clone, MOVING)
    clone.refused(MOVING, *add)
    kill(clone.meta)
    start(clone.meta)
    await_refusal(clone, MOVING)


def check_move(original, clone):
    """With its last address updated, the clone is a cluster of its own, like one that has moved."""
    before = listed_addresses(original)
    kill(members_of(original))
    kv = clone.groups[1][0]
    clone.ctl("member", "--server", kv.address, "update", 1, 1, kv.address)
    start(members_of(original))
    wait_for("the moved cluster's data", lambda: ask(clone, "GET", "key") == b"original", 30)
    expect("FLUSHALL in the moved cluster", ask(clone, "FLUSHALL"), b"+OK")
    wait_for("the original's key", lambda: ask(original, "GET", "key") == b"original", 30)
    expect("the original's addresses", listed_addresses(original), before)


def cloned_cluster(test, size):
    with Deployment(test, f"original-{size}", metas=size) as original:
        original.add_group(size, "0-1023")
        expect("SET", ask(original, "SET", "key", "original"), b"+OK")
        expect("ACL SETUSER", ask(original, "ACL", "SETUSER", "app"), b"+OK")
        before = listed_addresses(original)
        stop(members_of(original))
        clone = clone_of(test, original)
        try:
            start(members_of(clone))
            start(clone.proxies)
            await_refusal(clone, ELSEWHERE)
            check_repairs_do_not_help(clone)
            start(members_of(original))
            await_probe(members_of(original), "/readyz")
            check_clone_is_refused(test, original, clone)
            expect("the original's key", ask(original, "GET", "key"), b"original")
            expect("the original's users", sorted(ask(original, "ACL", "USERS")), [b"app", b"default"])
            expect("the original's addresses", listed_addresses(original), before)
            if size == 1:
                check_move(original, clone)
        finally:
            kill(clone.servers)


def copied_standalone(test):
    """The copy is a database of its own, although the original runs on the ports in its catalog."""
    port, other = free_ports(), free_ports()
    with Standalone(test, "one", port) as original:
        original.run(("SET", "key", "original"))
        original.stop()
    shutil.copytree(original.dir, test.work / "two")
    with Standalone(test, "one", port) as original:
        # The original's catalog is now the newer one.
        original.run(*[("ACL", "SETUSER", f"user-{n}") for n in range(10)])
        for value in (b"first start", b"second start"):
            with Standalone(test, "two", other) as copy:
                expect("the copy", copy.run(("SET", "key", value), ("GET", "key"), ("ACL", "USERS")), [b"+OK", value, [b"default"]])
                expect("the original", original.run(("ACL", "SETUSER", "later"), ("GET", "key")), [b"+OK", b"original"])
                copy.stop()


def translated_address(test):
    """The catalog names meta by a relay. When that relay fails, the proxy still learns that a user is deleted."""
    cluster = Deployment(test, "translated")
    cluster.dir.mkdir()
    with SlowLinks(0) as links:
        try:
            relay = links.to(cluster.meta[0].address)
            cluster.proxies[0].flags = ["--meta", relay]
            start(cluster.meta)
            cluster.ctl("bootstrap", relay)
            cluster.add_group(1, "0-1023")
            stop(cluster.meta)
            start(cluster.meta)
            start(cluster.proxies)
            await_probe(cluster.proxies, "/readyz")
            wait_for("the new user", lambda: ask(cluster, "ACL", "SETUSER", "gone", "on", ">secret") == b"+OK", 30)
            expect("the login", ask(cluster, "AUTH", "gone", "secret"), b"+OK")
            links.cut()
            cluster.try_ctl("user", "delete", "gone")  # it may report the proxy as silent
            wait_for("the end of the login", lambda: ask(cluster, "AUTH", "gone", "secret") != b"+OK", 30, step=0.1)
        finally:
            kill(cluster.servers)


def clones(test):
    for size in (1, 3):
        test.say(f"groups of {size}")
        cloned_cluster(test, size)
    for scene in (copied_standalone, translated_address):
        test.say(scene.__name__)
        scene(test)


if __name__ == "__main__":
    run(clones)
