"""A cluster of the last release without moves is upgraded under load, one server after another. Then its slots move.

A move is refused, with the reason, while an old server is left. At the end every key, script and the key events setting are as they
were, and the load has lost no acknowledged write.

With --old DIR the servers begin as the programs there. Without it they are today's programs throughout, and kdb-kv only pretends to know
apply level 2, as in e2e/faults/upgrade_test.py.
"""

import json
import pathlib
import time

from e2e.faults import upgrade_test
from e2e.harness import Load, run
from e2e.harness.cluster import Cluster, Failure, NotYet, wait_for
from e2e.releases.contents import JOURNAL_KEYS, filler, flushed, journal_block, unflushed
from e2e.releases.stored import check_stored, compare, connect, read_stored, slots_by_group, write

LEVEL_WITHOUT_MOVES = 2
MOVE_TIMEOUT_S = 180
FEWEST_SLOTS = 256


def arguments(parser):
    upgrade_test.arguments(parser)
    parser.add_argument("--filler", type=int, default=JOURNAL_KEYS, help="more keys; with the default, replicas write a look-up journal")


def slots(cluster):
    return slots_by_group(json.loads(cluster.ctl_until_done("-o", "json", "shard", "query")))


def check_refused(test, cluster, when):
    before = slots(cluster)

    def refused():
        reply = cluster.ctl("rebalance", "--no-wait")
        if reply.returncode == 0:
            raise Failure(f"{when}, a rebalance was accepted: {reply.stdout.strip()}")
        if "release" not in reply.stderr or "upgrade" not in reply.stderr:  # just after a restart, there may be other reasons
            raise NotYet(reply.stderr.strip())
        return reply.stderr.strip()

    said = wait_for(f"{when}, a refusal that asks for the upgrade", refused, 20, step=0.2)
    if cluster.ctl("shard", "move", "2", "0-9", "--no-wait").returncode == 0:
        raise Failure(f"{when}, a move was accepted")
    compare(f"{when}, the slots", slots(cluster), before)
    test.say(f"{when}: {said}")


def upgrade_servers(test, cluster):
    """The first server of group 1 is killed, so today's program applies the old one's log, with its look-up journal."""
    servers = cluster.names("kv")
    killed = servers[0]
    test.random.shuffle(servers)
    for name in (*cluster.names("meta"), *servers):
        check_refused(test, cluster, f"before the upgrade of {name}")
        if name == killed:
            cluster.wait_restarted(cluster.kill([name]))
            cluster.wait_ready()
        else:
            upgrade_test.restart(cluster, name)
    for name in cluster.names("proxy"):
        upgrade_test.restart(cluster, name)


def move(test, cluster, owners, *words):
    """Repeats the start: meta learns of a finished upgrade from the groups' next reports.

    `owners` are the groups that have slots afterwards. A rebalance places slots by load, so their numbers vary.
    """
    def ended():
        moving = json.loads(cluster.ctl_until_done("-o", "json", "moves"))["moves"]
        return not moving and {gid for gid, owned in slots(cluster).items() if owned} == owners

    began = time.monotonic()
    cluster.ctl_until_done(*words, "--no-wait")
    wait_for(f"the end of {' '.join(words)}", ended, MOVE_TIMEOUT_S, step=0.5)
    test.say(f"{' '.join(words)}: {time.monotonic() - began:.1f} s")


def check_data(cluster, expected):
    with connect(cluster.port) as client:
        of_load = len(client.run("KEYS", "load:*"))
    check_stored(cluster.port, expected, of_load)


def fill(test, cluster):
    """Returns the description of the data."""
    write(cluster.port, [*flushed(0), *unflushed(), *filler(test.args.filler)])  # at time 0, keys that expire soon are gone at once
    if test.args.filler >= JOURNAL_KEYS:
        write(cluster.port, [journal_block()])
        data = pathlib.Path(cluster.processes("kv")[0]["data"])
        wait_for("a look-up journal", lambda: any(data.glob("lookups/*")), 60, step=0.2)
    return read_stored(cluster.port, test.args.filler)


def upgrade_and_move(test):
    release = upgrade_test.Release(test, LEVEL_WITHOUT_MOVES)
    flags = ["--hash-check=5s", f"--config={release.settings}"]
    with Cluster(test.build, test.work / "cluster", binaries=release.programs, proxies=2, kv_flags=flags, groups=2) as cluster:
        expected = fill(test, cluster)
        load = Load(test, cluster, "load")
        try:
            load.start()
            release.upgrade()
            upgrade_servers(test, cluster)
            move(test, cluster, {1, 2}, "rebalance")
            if (fewest := min(map(len, slots(cluster).values()))) < FEWEST_SLOTS:
                raise Failure(f"the rebalance of evenly spread keys left a group with {fewest} slots")
            load.stop()
        finally:
            load.abandon()
        check_data(cluster, expected)
        # Now the second group alone answers for everything, scripts without keys included.
        move(test, cluster, {2}, "shard", "move", "2", "0-1023")
        check_data(cluster, expected)
        load.read_back()
        load.check()
        upgrade_test.check_hashes(cluster)


if __name__ == "__main__":
    run(upgrade_and_move, arguments)
