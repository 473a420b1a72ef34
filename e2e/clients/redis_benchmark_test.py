"""redis-benchmark runs all of its default tests on two shard groups without an error."""

import csv
import subprocess

from e2e import harness
from e2e.clients import disturbance
from e2e.harness import instrumented
from e2e.harness.cluster import Failure

TESTS = {"PING_INLINE", "PING_MBULK", "SET", "GET", "INCR", "LPUSH", "RPUSH", "LPOP", "RPOP", "SADD", "HSET", "SPOP", "ZADD",
         "ZPOPMIN", "LRANGE_100", "LRANGE_300", "LRANGE_500", "LRANGE_600", "MSET"}


def main(test):
    with disturbance.two_groups(test) as cluster:
        for options in ([], ["-r", "1000"]):  # random keys reach both groups
            argv = ["redis-benchmark", "-p", str(cluster.redis_ports()[0]), "-n", "700", "--csv", *options]
            result = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                                    timeout=instrumented.seconds(120))
            if result.returncode != 0 or result.stderr:
                raise Failure(f"{' '.join(argv)} ended with {result.returncode}: {result.stderr.strip()}")
            finished = {row["test"].split()[0] for row in csv.DictReader(result.stdout.splitlines())}
            if missing := TESTS - finished:
                raise Failure(f"{' '.join(argv)} has no result for {sorted(missing)}")


if __name__ == "__main__":
    harness.run(main)
