"""A follower whose entries the leader has cut catches up by a snapshot, under load, whatever is killed meanwhile.

The log is kept short, the state is made large and its transfer slow, so that there is time to kill the one who fetches and
the one who serves. At the end the follower leads, and every key is read from it.
"""

import pathlib
import re
import signal

from e2e.harness import Load, run
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.snapshots import FLAGS, Fetched, catch_up, fill

MISSED_MIB = 24  # by a follower that falls behind


def fall_behind(cluster, follower):
    """Stops it until it needs what the leader has cut. Returns what it fetches from then on."""
    fetched = Fetched(cluster, follower)
    cluster.signal([follower], signal.SIGSTOP)
    fill(cluster.redis_ports()[0], "fill", MISSED_MIB)

    def cut():
        return cluster.metric(cluster.leader()["name"], "kdb_raft_log_bytes") < MISSED_MIB << 20

    wait_for("the leader's log being cut", cut, 30, step=0.1)
    cluster.signal([follower], signal.SIGCONT)
    return fetched


def start_fetching(cluster, follower):
    """Returns in the middle of a transfer. On a busy machine, the test may miss one."""
    for _ in range(3):
        fetched = fall_behind(cluster, follower)
        wait_for(f"{follower} fetching", lambda: fetched.megabytes() > 1, 60)
        if not fetched.installed():
            return fetched
        catch_up(cluster, follower, fetched)
    raise Failure("the snapshot was fetched too fast to be disturbed: nothing is proved")


def outdate_while_it_fetches(test, cluster, follower):
    """The leader cuts the log behind the snapshot. The next snapshot keeps what is unchanged."""
    for _ in range(3):  # a compaction or a new leader may leave nothing to keep
        start_fetching(cluster, follower)
        log = pathlib.Path(cluster.process(follower)["log"])
        start = log.read_bytes().rindex(b"fetching snapshot")
        seconds = catch_up(cluster, follower, fall_behind(cluster, follower))
        lines = log.read_bytes()[start:].partition(b"installed the snapshot")[0]
        present: dict[bytes, int] = {}
        for snapshot_id, count in re.findall(rb"fetching snapshot (\w+) .* (\d+) already present", lines):
            present.setdefault(snapshot_id, int(count))
        if kept := max(present.values()) - next(iter(present.values())):
            test.say(f"{follower} kept {kept >> 20} MiB for a newer snapshot, and caught up in {seconds:.1f} s")
            return
    raise Failure("every snapshot was fetched from its beginning")


def kill_while_it_fetches(test, cluster, follower):
    """The one who fetches, or the one who serves."""
    fetched = start_fetching(cluster, follower)
    victim = test.random.choice([follower, cluster.leader()["name"]])
    megabytes = fetched.megabytes()
    killed = cluster.kill([victim])
    cluster.wait_restarted(killed)
    seconds = catch_up(cluster, follower, fetched)
    test.say(f"killed {victim} when {follower} had {megabytes:.0f} MiB, it caught up in {seconds:.1f} s")


def snapshot(test):
    with Cluster(test.build, test.work / "cluster", proxies=2, kv_flags=FLAGS) as cluster:
        load = Load(test, cluster, "load").start()
        try:
            fill(cluster.redis_ports()[0], "base", 48)
            leader = cluster.leader()["name"]
            follower = test.random.choice([n for n in cluster.names("kv") if n != leader])
            outdate_while_it_fetches(test, cluster, follower)
            for _ in range(test.args.rounds):
                kill_while_it_fetches(test, cluster, follower)
            summary = load.stop()
        finally:
            load.abandon()
        wait_for(f"{follower} with the leader", lambda: cluster.lag_of(follower) == 0, 60)
        load.read_back()
        load.check()
        cluster.wait_ready()
        cluster.make_leader(follower)
        load.read_back()
        load.check()
    test.summary.update(rounds=test.args.rounds, load=summary)


if __name__ == "__main__":
    run(snapshot, lambda parser: parser.add_argument("--rounds", type=int, default=3))
