"""Under as many writes as the cluster takes, a follower that was stopped and a new member catch up at the same time.

Each may fetch two snapshots at most: the log behind the first must be there when it is installed. No client sees an error.
"""

import signal
import time

from e2e.harness import run
from e2e.harness.cluster import Cluster, Failure, metric, wait_for
from e2e.harness.members import Server, member, voters
from e2e.harness.snapshots import Fetched, catch_up, fill
from e2e.harness.writers import VALUE_BYTES, Writers

# What the members miss while they fetch and install is many times log-keep.
FLAGS = ["--log-keep=1MiB", "--flush-log=4MiB", "--segment-size=4MiB", "--snapshot-rate=32MiB"]
MOST_SNAPSHOTS = 2


def stop_until_behind(cluster, follower, writers):
    """Until the log of its next leader begins behind what it has: followers hold theirs for nobody."""
    fetched = Fetched(cluster, follower)
    cluster.signal([follower], signal.SIGSTOP)
    before = writers.written

    def successor():
        """The other follower, once its log is smaller than what was written since."""
        written = (writers.written - before) * VALUE_BYTES
        leader = cluster.leader()["name"]
        return next((m for m in cluster.members() if m["name"] not in (leader, follower)
                     and cluster.metric(m["name"], "kdb_raft_log_bytes") < written), None)

    next_leader = wait_for("a follower's log being cut", successor, 60, step=0.1)
    cluster.ctl_until_done("transfer-leader", "1", str(next_leader["id"]))
    cluster.signal([follower], signal.SIGCONT)
    return fetched


def both_catch_up(test):
    with Cluster(test.build, test.work / "cluster", kv_flags=FLAGS) as cluster:
        fill(cluster.port, "base", 64)
        leader = cluster.leader()["name"]
        follower = test.random.choice([n for n in cluster.names("kv") if n != leader])
        newcomer = Server(cluster, 3)
        try:
            newcomer.start()
            with Writers(cluster.port) as writers:
                fetched = stop_until_behind(cluster, follower, writers)
                start, written = time.monotonic(), writers.written
                member(cluster, "add", 1, newcomer.address)
                wait_for("the new member voting", lambda: newcomer.address in voters(cluster), 60, step=0.2)
                joined = time.monotonic() - start
                catch_up(cluster, follower, fetched)
                seconds = time.monotonic() - start
                rate = (writers.written - written) / seconds
            writers.check()
            snapshots = {follower: fetched.installed(), newcomer.name: metric(newcomer.admin, "kdb_snapshots_installed_total")}
        finally:
            newcomer.kill()
    test.say(f"{rate:.0f} writes/s; a new member voted after {joined:.1f} s, all had caught up after {seconds:.1f} s; snapshots: {snapshots}")
    test.summary.update(writes_per_s=round(rate), joined_s=round(joined, 1), caught_up_s=round(seconds, 1), snapshots=snapshots)
    if min(snapshots.values()) < 1:
        raise Failure(f"one did not need a snapshot, nothing is proved: {snapshots}")
    if max(snapshots.values()) > MOST_SNAPSHOTS:
        raise Failure(f"the log behind a snapshot was gone when it was installed: {snapshots}")


if __name__ == "__main__":
    run(both_catch_up)
