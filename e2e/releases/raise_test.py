"""Today's programs raise kept groups of three to the floor: with a member missing, and through kills during the raise.

With --add it keeps such groups of this build instead, which must be of release 0.9.0.
"""

import contextlib
import json
import socket
import tarfile

from e2e.harness import play_all, run
from e2e.harness.backups import fill
from e2e.harness.cluster import LAST_PORT, PORTS, Failure, wait_for
from e2e.harness.deployment import Deployment, await_probe, await_replicas, kill, start
from e2e.harness.two_groups import expect
from e2e.releases.cluster_test import HERE, contents
from e2e.releases.keep import pack
from e2e.releases.upgrades import FLOOR, PREVIOUS_RELEASE, await_floor

ARCHIVE = HERE / "groups/0.9.0.tar.xz"
COUNTER = "acknowledged"  # the only key that changes
# A server's log has these words right before its raise, and right after it.
ELECTED, RAISED = "leader of ", "is in force"


class FixedPorts(Deployment):
    """Members without a quorum cannot get new addresses, so the kept ones need their ports. No other test takes these."""

    @staticmethod
    def _reserve_ports():
        return iter(range(LAST_PORT, LAST_PORT + PORTS))


@contextlib.contextmanager
def fixed_ports():
    """Waits for other runs on this machine that use the kept groups."""
    with socket.socket(socket.AF_UNIX) as lock:
        def locked():
            with contextlib.suppress(OSError):
                lock.bind(f"\0kdb-test-ports-{LAST_PORT}")
                return True
            return False

        wait_for(f"the ports from {LAST_PORT} on", locked, 600, step=0.5)
        yield


def kept_contents(client):
    found = contents(client)
    return {**found, "keys": {name: digest for name, digest in found["keys"].items() if COUNTER not in name}}


def add(test):
    if ARCHIVE.exists():
        raise Failure(f"{ARCHIVE} exists: what a release wrote does not change")
    with fixed_ports(), FixedPorts(test, metas=3) as cluster:
        members = cluster.groups[cluster.add_group(3, "0-1023")]
        await_probe(cluster.proxies, "/readyz")
        with cluster.client() as client:
            fill(client, elements=30)
            expected = {"contents": kept_contents(client), "counter": 0}
        await_replicas(members)
        expect("the feature versions", {server.metric("kdb_apply_level") for server in members}, {FLOOR - 1})
    ARCHIVE.parent.mkdir(exist_ok=True)
    pack(ARCHIVE, {server.name: server.data for server in cluster.meta + members}, expected)
    test.say(f"{ARCHIVE}: {ARCHIVE.stat().st_size} bytes")


@contextlib.contextmanager
def kept_groups(test, name):
    """Yields the servers, of which none runs yet, and the description of their data."""
    with fixed_ports():
        cluster = FixedPorts(test, name, metas=3)
        cluster.groups[1] = [cluster.server("kv", f"kv-1-{n}") for n in range(3)]
        with tarfile.open(ARCHIVE) as kept:
            kept.extractall(cluster.dir)
        try:
            yield cluster, json.loads((cluster.dir / "expected.json").read_text())
        finally:
            kill(cluster.servers)


def check_kept(cluster, expected):
    """Also writes, and notes that write in `expected`."""
    with cluster.client() as client:
        wait_for("a read", lambda: client.run("EXISTS", "none") == b":0", 60)
        expect("the kept data", kept_contents(client), expected["contents"])
        expected["counter"] += 1
        expect("a write", client.run("INCR", COUNTER), b":%d" % expected["counter"])


def check_members(cluster, expected, numbers):
    """These members of meta and of the group must run."""
    meta, members = ([group[n] for n in numbers] for group in (cluster.meta, cluster.groups[1]))
    await_floor([server.admin for server in members])
    await_probe([*meta, *members, *cluster.proxies], "/readyz")
    expect("the oldest release that reads the catalog", cluster.ask("status")["upgrade"]["rollback_to"], PREVIOUS_RELEASE)
    check_kept(cluster, expected)


def members_of(cluster, *numbers):
    return [group[n] for group in (cluster.meta, cluster.groups[1]) for n in numbers]


def serve_and_complete(cluster, expected, present, missing):
    start(cluster.proxies)
    check_members(cluster, expected, present)
    start(members_of(cluster, missing))
    check_members(cluster, expected, range(3))
    expect("kdbctl compare", {group["result"] for group in cluster.ask("compare")}, {"equal"})


def one_missing(test):
    with kept_groups(test, "one-missing") as (cluster, expected):
        start(members_of(cluster, 1))
        expect("a member without a quorum is below the floor", cluster.groups[1][1].metric("kdb_apply_level") < FLOOR, True)
        start(members_of(cluster, 2))
        serve_and_complete(cluster, expected, (1, 2), 0)


def killed(test, words):
    """Two members of each group are killed when one logs these words. Only one of them comes back, with the third member."""
    with kept_groups(test, f"killed-{words.split()[-1]}") as (cluster, expected):
        for pair in (cluster.meta[:2], cluster.groups[1][:2]):
            for server in pair:
                server.start()
            wait_for(f"{words!r} in the log of {pair[0].name} or {pair[1].name}",
                     lambda pair=pair: any(words in server.log.read_text() for server in pair), 60, step=0.0005)
            kill(pair)
        returning = test.random.randrange(2)
        start(members_of(cluster, returning, 2))
        serve_and_complete(cluster, expected, (returning, 2), 1 - returning)


def raises(test):
    if test.args.add:
        return add(test)
    return play_all(test, [lambda: one_missing(test), lambda: killed(test, ELECTED), lambda: killed(test, RAISED)])


if __name__ == "__main__":
    run(raises, lambda parser: parser.add_argument("--add", action="store_true", help="keep the groups of this build"))
