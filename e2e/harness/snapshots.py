"""Followers that need a snapshot."""

import random
import time

from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import Client

# A kv whose log is short, and whose snapshots take their time.
FLAGS = ["--log-keep=0", "--log-hold=8MiB", "--flush-log=1MiB", "--segment-size=1MiB",
         "--snapshot-rate=16MiB"]
VALUE = random.randbytes(64 << 10)
CAUGHT_UP = 1000  # entries behind the leader, under load


def fill(port, prefix, megabytes):
    """Writes that much through a proxy."""
    with Client(port) as client:
        for i in range(megabytes * 16):
            if (reply := client.run("SET", f"{prefix}:{i}", VALUE)) != b"+OK":
                raise Failure(f"SET {prefix}:{i}: {reply}")


class Fetched:
    """What a server has fetched since this was made. Its counters begin anew with its process."""

    def __init__(self, cluster, name):
        self.cluster = cluster
        self.name = name
        self.pid = cluster.process(name)["pid"]
        self.before = {family: cluster.metric(name, family)
                       for family in ("kdb_snapshot_fetched_bytes_total", "kdb_snapshots_installed_total")}

    def _since(self, family):
        now = self.cluster.metric(self.name, family)
        return now - self.before[family] if self.cluster.process(self.name)["pid"] == self.pid else now

    def megabytes(self):
        return self._since("kdb_snapshot_fetched_bytes_total") / (1 << 20)

    def installed(self):
        return self._since("kdb_snapshots_installed_total")


def catch_up(cluster, follower, fetched, timeout=90):
    """By a snapshot: what is missing are few entries, though large ones."""
    start = time.monotonic()

    def caught_up():
        lag = cluster.lag_of(follower) if fetched.installed() else None
        return lag is not None and lag < CAUGHT_UP

    wait_for(f"{follower} catching up by a snapshot under load", caught_up, timeout, step=0.1)
    return time.monotonic() - start
