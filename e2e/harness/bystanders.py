"""Clients that are busy while something is done to the cluster, and should notice as little as possible."""

import collections
import time

from e2e.harness import Load, instrumented, percentiles
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.prober import Prober


class Bystanders:
    """kdb-load and a prober of each proxy, from entry to exit; then all that they saw is checked."""

    def __init__(self, test, cluster, name="load", connections=8):
        self.test = test
        self.cluster = cluster
        self.load = Load(test, cluster, name, connections)
        self.probers = [Prober(port) for port in cluster.redis_ports()]
        self.summary = None  # of the load, after the exit

    def __enter__(self):
        self.load.start()
        for prober in self.probers:
            prober.start()
        time.sleep(1)
        return self

    def __exit__(self, kind, value, trace):
        try:
            if kind is None:
                self.summary = self.load.stop()
        finally:
            self.load.abandon()
            for prober in self.probers:
                prober.stop()
        if kind is None:
            self.load.read_back()
            self.load.check()
            if errors := sum((prober.errors() for prober in self.probers), collections.Counter()):
                raise Failure(f"clients saw errors: {dict(errors)}")

    def gap_since(self, begin):
        """The longest time without an acknowledged write by way of any one proxy, in ms, until one that is sent from now on."""
        now = time.monotonic()
        return max(p.longest_gap(begin, wait_for("a write", lambda p=p: p.first_ok_after(now), 30)) for p in self.probers) * 1000

    def judge_planned(self, gaps):
        """Of what was planned clients see nothing but gaps, below --limit-ms at the 99th percentile."""
        if self.summary["unknown"] or self.summary["refused"]:
            raise Failure(f"clients saw errors: {self.summary}")
        limit, p99 = self.test.args.limit_ms, percentiles(gaps)["p99"]
        if limit is not None and p99 >= instrumented.seconds(limit):
            raise Failure(f"the 99th percentile of the gaps is {p99:.0f} ms")


def judge_leaderless(gaps, limit_ms):
    """Of the gaps that the loss of a leader made 1 %, or one of a short run, may be longer than --limit-ms: up to the proxy's
    deadline, for then clients see errors.
    """
    late = [round(gap) for gap in gaps if limit_ms is not None and gap > instrumented.seconds(limit_ms)]
    if len(late) > max(1, len(gaps) / 100):
        raise Failure(f"of {len(gaps)} gaps these were longer than {limit_ms:.0f} ms: {late}")


def gap_arguments(rounds):
    """Of a test that ends with one of the judges."""
    def add(parser):
        parser.add_argument("--rounds", type=int, default=rounds)
        parser.add_argument("--limit-ms", type=float, help="judge the gaps; without it, errors alone")
    return add
