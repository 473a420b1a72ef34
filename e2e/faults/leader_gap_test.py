"""The leader is killed: writes resume within --limit-ms in 99 of 100 kills. A gap is the longest time without an
acknowledged write from SIGKILL until the killed server is back and all is quiet.
"""

import time

from e2e.harness import percentiles, run
from e2e.harness.bystanders import gap_arguments, judge_leaderless
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.prober import Prober


def leader_gap(test):
    gaps = []
    with Cluster(test.build, test.work / "cluster") as cluster:
        prober = Prober(cluster.port)
        prober.start()
        try:
            cluster.wait_ready()
            settle(test, prober)
            for number in range(test.args.rounds):
                gaps.append(kill_leader(test, cluster, prober, number))
        finally:
            prober.stop()
            test.summary.update(kills=len(gaps), writes=len(prober.probes), errors=dict(prober.errors()),
                                gap_ms=percentiles(gaps))
    judge_leaderless(gaps, test.args.limit_ms)
    if prober.errors():
        raise Failure(f"clients saw errors: {dict(prober.errors())}")


def settle(test, prober):
    """Returns when a write was acknowledged after a while without faults."""
    time.sleep(test.random.uniform(0.5, 1.5))
    now = time.monotonic()
    return wait_for("a write", lambda: prober.first_ok_after(now), 30)


def kill_leader(test, cluster, prober, number):
    leader = cluster.leader()
    killed = cluster.kill([leader["name"]])
    start = time.monotonic()
    cluster.wait_restarted(killed)
    cluster.wait_ready()
    gap = prober.longest_gap(start, settle(test, prober)) * 1000
    test.say(f"kill {number}: {leader['name']} of term {leader['term']}, gap {gap:.0f} ms")
    return gap


if __name__ == "__main__":
    run(leader_gap, gap_arguments(rounds=10))
