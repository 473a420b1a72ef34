"""Every kv and meta server is restarted (SIGTERM) under load, one after another, each when all are ready again: nobody notices. A
gap is the longest time without an acknowledged write from SIGTERM until the server is back and all is quiet.
"""

import signal
import time

from e2e.harness import percentiles, run
from e2e.harness.bystanders import Bystanders, gap_arguments
from e2e.harness.cluster import Cluster


def restart(test, cluster, clients, name):
    begin = time.monotonic()
    cluster.wait_restarted(cluster.signal([name], signal.SIGTERM))
    cluster.wait_ready()
    gap = clients.gap_since(begin)
    test.say(f"{name}: restarted in {time.monotonic() - begin:.1f} s, longest gap {gap:.0f} ms")
    return gap


def rolling(test):
    gaps = []
    with Cluster(test.build, test.work / "cluster", proxies=2) as cluster:
        with Bystanders(test, cluster, connections=4) as clients:
            for _ in range(test.args.rounds):
                servers = cluster.names("kv") + cluster.names("meta")
                test.random.shuffle(servers)
                gaps += [restart(test, cluster, clients, name) for name in servers]
    test.summary.update(restarts=len(gaps), gap_ms=percentiles(gaps))
    clients.judge_planned(gaps)


run(rolling, gap_arguments(rounds=1))
