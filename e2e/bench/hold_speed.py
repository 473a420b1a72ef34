"""Measures another client's latency while the keys of a hold on expiry are deleted. `make test` does not run it.

    python3 -m e2e.bench.hold_speed --build build/release [--keys N] [--replicas N]
"""

import argparse
import time
from collections.abc import Callable

from e2e.harness import Test, run
from e2e.harness.cluster import Cluster, wait_for
from e2e.harness.two_groups import OK, CheckingClient, expect

KEYS_PER_PIPELINE = 2000
SETTLE_SECONDS = 5
USUAL_SECONDS = 10
PAUSE_SECONDS = 0.001


def latencies(client: CheckingClient, done: Callable[[], bool]) -> dict[str, float]:
    """Sends SET and GET in turn, and returns percentiles in milliseconds."""
    times: list[float] = []
    while not done():
        for n in range(100):
            began = time.perf_counter()
            client.run(*(("GET", "probe") if n % 2 else ("SET", "probe", n)))
            times.append((time.perf_counter() - began) * 1000)
            time.sleep(PAUSE_SECONDS)
    times.sort()
    return {"calls": len(times), **{name: round(times[int(q * (len(times) - 1))], 2) for name, q in (("p50", 0.5), ("p99", 0.99), ("max", 1))}}


def usual(client: CheckingClient) -> dict[str, float]:
    end = time.monotonic() + USUAL_SECONDS
    return latencies(client, lambda: time.monotonic() > end)


def hold_speed(test: Test) -> None:
    cluster = Cluster(test.build, test.work / "cluster")
    cluster.demo_flags += ["--replicas", str(test.args.replicas)]
    with cluster, CheckingClient(cluster) as client:
        wait_for("a hold", lambda: client.run("CONFIG", "SET", "expiry-hold", 3600) == OK, 20)
        for first in range(0, test.args.keys, KEYS_PER_PIPELINE):
            writes = [("SET", f"key:{n}", "v" * 60, "PX", 1) for n in range(first, min(first + KEYS_PER_PIPELINE, test.args.keys))]
            expect("the writes", client.pipeline(writes), [OK] * len(writes))
        time.sleep(SETTLE_SECONDS)
        test.say(f"during the hold: {usual(client)}")
        client.check("CONFIG SET expiry-hold 0", OK)
        began = time.monotonic()
        figures = latencies(client, lambda: client.run("DBSIZE") == b":1")
        test.say(f"while {test.args.keys} keys are deleted, for {time.monotonic() - began:.0f} s: {figures}")
        test.say(f"afterwards: {usual(client)}")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--replicas", type=int, default=3)


if __name__ == "__main__":
    run(hold_speed, add_arguments)
