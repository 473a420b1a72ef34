"""Measures a full cache under constant writes: its size, its rate, and another database's latency. `make test` does not run it.

    python3 -m e2e.bench.cache_speed --build build/release [--value BYTES] [--pipeline N] [--expiry same|mixed] [--script]

Each round sends the same SETs of new keys to a database without a limit, and then to the cache. All databases are in one group.
"""

import argparse
import statistics
import subprocess
import time

from e2e.harness import Test, percentiles, run
from e2e.harness.cluster import Cluster, Failure, die_with_parent
from e2e.harness.limits import MIB, Database

NEIGHBOUR, CACHE, UNLIMITED = 1, 2, 3
KEY = "key:__rand_int__"
KEY_BYTES = 2 * len(KEY) + 32  # what a key counts beside its value
EXPIRIES: dict[str, list[str]] = {"none": [], "same": ["EX", "86400"], "mixed": ["PX", "1__rand_int__"]}
SCRIPT = "return redis.call('set', KEYS[1], unpack(ARGV))"
PAUSE_SECONDS = 0.001


def probe(neighbour: Database) -> list[float]:
    """Returns the milliseconds of a few SETs and GETs."""
    times = []
    for line, reply in [("SET probe v", b"+OK"), ("GET probe", b"v")] * 5:
        began = time.perf_counter()
        neighbour.check(line, reply)
        times.append((time.perf_counter() - began) * 1000)
        time.sleep(PAUSE_SECONDS)
    return times


def write(test: Test, target: Database, neighbour: Database, requests: int) -> dict[str, float]:
    """The size comes from the count of keys, not from the server's estimate. An error reply ends redis-benchmark."""
    args = test.args
    command = ["EVAL", SCRIPT, "1"] if args.script else ["SET"]
    argv = ["redis-benchmark", "-p", target.cluster.port, "--dbnum", target.number, "-c", 50, "-P", args.pipeline, "-n", requests,
            "-r", 2_000_000_000, "--csv", *command, KEY, test.random.randbytes(args.value // 2).hex(), *EXPIRIES[args.expiry]]
    times, counts = [], []
    log = test.work / "benchmark.out"
    with open(log, "wb") as out, subprocess.Popen(list(map(str, argv)), stdout=out, stderr=out, preexec_fn=die_with_parent) as writer:
        while writer.poll() is None:
            times += probe(neighbour)
            counts.append(target.count())
    if writer.returncode != 0:
        raise Failure(f"redis-benchmark: {log.read_text()}")
    return {"rate": float(log.read_text().splitlines()[-1].split('","')[1]), "p99": percentiles(times)["p99"],
            "size": round(max(counts) * (args.value + KEY_BYTES) / (args.limit * MIB), 2)}


def main(test: Test) -> None:
    args = test.args
    with (Cluster(test.build, test.work / "cluster") as cluster, Database(cluster, NEIGHBOUR) as neighbour,
          Database(cluster, CACHE) as cache, Database(cluster, UNLIMITED) as unlimited):
        cache.limit(args.limit * MIB, "evict")
        idle = percentiles([ms for _ in range(50) for ms in probe(neighbour)])["p99"]
        filling = write(test, cache, neighbour, int(1.3 * args.limit * MIB / (args.value + KEY_BYTES)))
        rounds = []
        for _ in range(args.rounds):
            plain, full = (write(test, target, neighbour, int(filling["rate"] * args.seconds)) for target in (unlimited, cache))
            test.say(f"without a limit: {plain}; the cache: {full}")
            rounds.append((plain, full))
    test.summary |= {"largest size / limit": max(filling["size"], *(full["size"] for _, full in rounds)), "p99 without writers": idle}
    for name in ("rate", "p99"):
        test.summary[name] = statistics.median(full[name] for _, full in rounds)
        test.summary[f"{name} / without a limit"] = round(statistics.median(full[name] / plain[name] for plain, full in rounds), 2)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--limit", type=int, default=16, help="MiB")
    parser.add_argument("--value", type=int, default=1024, help="bytes")
    parser.add_argument("--pipeline", type=int, default=1)
    parser.add_argument("--expiry", choices=EXPIRIES, default="none", help="the keys' times to live")
    parser.add_argument("--script", action="store_true", help="write through EVAL")
    parser.add_argument("--seconds", type=float, default=2, help="for each half of a round")
    parser.add_argument("--rounds", type=int, default=3)


if __name__ == "__main__":
    run(main, add_arguments)
