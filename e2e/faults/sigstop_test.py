"""The leader is stopped (SIGSTOP) for 5 s, then goes on: another takes over meanwhile, and the old one misleads nobody. A gap is the
longest time without an acknowledged write from SIGSTOP until the old leader is back and all is quiet.
"""

import signal
import time

from e2e.harness import instrumented, percentiles, run
from e2e.harness.bystanders import Bystanders, gap_arguments, judge_leaderless
from e2e.harness.cluster import Cluster, Failure, wait_for

STOPPED_S = 5


def stop_leader(test, cluster, number):
    with Bystanders(test, cluster, f"r{number}") as clients:
        leader = cluster.leader()["name"]
        cluster.signal([leader], signal.SIGSTOP)
        start = time.monotonic()
        time.sleep(instrumented.seconds(STOPPED_S))
        # A write that was sent in the first second may have been answered by the old leader.
        wait_for("a write under another leader", lambda: all(p.first_ok_after(start + 1) for p in clients.probers), 30)
        cluster.signal([leader], signal.SIGCONT)
        cluster.wait_ready()
        time.sleep(1)
        gap = clients.gap_since(start)
    test.say(f"stop {number}: {leader}, gap {gap:.0f} ms; load {clients.summary}")
    return gap


def sigstop(test):
    with Cluster(test.build, test.work / "cluster", proxies=2) as cluster:
        pids = {p["name"]: p["pid"] for p in cluster.processes()}
        gaps = [stop_leader(test, cluster, number) for number in range(test.args.rounds)]
        if {p["name"]: p["pid"] for p in cluster.processes()} != pids:
            raise Failure("a server died")
    test.summary.update(stops=len(gaps), gap_ms=percentiles(gaps))
    judge_leaderless(gaps, test.args.limit_ms)


run(sigstop, gap_arguments(rounds=3))
