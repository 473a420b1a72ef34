"""A follower that was stopped for long catches up from the log, and disturbs nobody meanwhile.

That it was behind, and that the log made up for it, is measured: it is stopped until it misses a given number of entries, and then
the same process applies as many one by one, without ever being told that it needs a snapshot.
"""

import signal
import time

from e2e.harness import SHORT_PAUSE_MS, Load, run
from e2e.harness.cluster import Cluster, Failure, wait_for

CAUGHT_UP = 1000  # entries behind the leader, under load


def snapshots_needed(cluster):
    return sum(cluster.metric(name, "kdb_raft_snapshot_needed_total") for name in cluster.names("kv"))


def slow_follower(test):
    with Cluster(test.build, test.work / "cluster", proxies=2) as cluster:
        load = Load(test, cluster, "load", pause_ms=SHORT_PAUSE_MS).start()
        try:
            leader = cluster.leader()["name"]
            follower = test.random.choice([n for n in cluster.names("kv") if n != leader])
            process = cluster.process(follower)["pid"]
            applied_before = cluster.metric(follower, "kdb_apply_entries_total")
            cluster.signal([follower], signal.SIGSTOP)
            before = cluster.leader()["applied"]
            stopped = time.monotonic()
            missed = wait_for(f"{follower} missing {test.args.missed} entries",
                              lambda: (n := cluster.leader()["applied"] - before) >= test.args.missed and n, 120, step=0.5)
            cluster.signal([follower], signal.SIGCONT)
            start = time.monotonic()

            def caught_up():
                lag = cluster.lag_of(follower)
                return lag is not None and lag < CAUGHT_UP

            wait_for(f"{follower} catching up under load", caught_up, 60)
            seconds = time.monotonic() - start
            summary = load.stop()
        finally:
            load.abandon()
        wait_for(f"{follower} with the leader", lambda: cluster.lag_of(follower) == 0, 30)
        applied = cluster.metric(follower, "kdb_apply_entries_total") - applied_before
        if cluster.process(follower)["pid"] != process:
            raise Failure(f"{follower} was replaced by another process")
        if needed := snapshots_needed(cluster):
            raise Failure(f"the log did not do: a snapshot was needed {needed:.0f} times")
        load.read_back()
        load.check()
        # What it caught up with is right: it leads, and every key is read from it.
        cluster.make_leader(follower)
        load.read_back()
        load.check()
    test.summary.update(stopped_s=round(start - stopped, 1), entries_missed=missed, entries_applied=applied,
                        caught_up_s=round(seconds, 2))
    test.say(f"{follower} missed {missed} entries and caught up in {seconds:.2f} s; load {summary}")
    if applied < missed:
        raise Failure(f"{follower} missed {missed} entries and applied only {applied:.0f}")
    if summary["unknown"] or summary["refused"]:
        raise Failure(f"clients were disturbed: {summary}")


run(slow_follower, lambda parser: parser.add_argument("--missed", type=int, default=2000, help="entries, at least"))
