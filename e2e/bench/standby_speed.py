"""Measures a standby of two groups: its lag under load, the replayer's memory, and how long writes stop in a switchover.

    python3 -m e2e.bench.standby_speed --build build/release [--gigabytes N]
"""

import argparse
import concurrent.futures
import json
import os
import random
import statistics
import threading
import time
import types

from e2e.bench import bulk
from e2e.harness import Test, procfs, run
from e2e.harness.backups import Archive, Tool, run_all
from e2e.harness.cluster import Cluster, DataLost, Failure, wait_for
from e2e.harness.pod import MIB, POD
from e2e.harness.redis_client import Client
from e2e.harness.standbys import Standby
from e2e.harness.two_groups import OK, await_groups, expect

_CONNECTIONS, _PIPELINE = 10, 10
_STAMP = b"write:%012d"
_CHECKS_AT_ONCE = 1000
_SAMPLE_S = 0.1
_TIMEOUT_S = 1800


class Writer:
    """Overwrites random keys at a fixed rate until the cluster is demoted. No other writer has these keys."""

    def __init__(self, numbers: range, rate: float, seed: int) -> None:
        self.numbers, self.rate, self.random = numbers, rate, random.Random(seed)
        self.stamps: dict[bytes, bytes] = {}  # by key: how the last acknowledged value begins
        self.acknowledged = self.errors = 0
        self.acknowledged_at = 0.0

    def run(self, port: int, stop: threading.Event) -> None:
        with Client(port) as client:
            began, sent = time.monotonic(), 0
            while not stop.wait(max(0, began + sent / self.rate - time.monotonic())):
                writes = [(b"key:%012d" % self.random.choice(self.numbers), _STAMP % (sent + n)) for n in range(_PIPELINE)]
                sent += _PIPELINE
                replies = client.pipeline([("SET", key, stamp + os.urandom(bulk.VALUE_BYTES - len(stamp))) for key, stamp in writes])
                for (key, stamp), reply in zip(writes, replies):
                    if reply == OK:
                        self.stamps[key], self.acknowledged_at = stamp, time.monotonic()
                        self.acknowledged += 1
                    elif not reply.startswith(b"-READONLY"):
                        self.errors += 1
                # One group may close before the other one, which still acknowledges writes.
                if all(reply.startswith(b"-READONLY") for reply in replies):
                    return

    def count_lost(self, client: Client) -> int:
        """A key may have a later value only if a write ended with an error."""
        keys, lost = list(self.stamps), 0
        for first in range(0, len(keys), _CHECKS_AT_ONCE):
            part = keys[first:first + _CHECKS_AT_ONCE]
            for key, found in zip(part, run_all(client, [("GETRANGE", key, 0, len(_STAMP % 0) - 1) for key in part])):
                is_later = self.errors > 0 and found.startswith(b"write:") and found > self.stamps[key]
                lost += found != self.stamps[key] and not is_later
        return lost


def peak_mib(pid: int, stop: threading.Event) -> int:
    """Samples until the process ends. The kernel's count for a child that has ended would include the memory of this script."""
    peak = 0
    while not stop.wait(_SAMPLE_S):
        try:
            peak = procfs.peak_rss_bytes(pid)
        except (KeyError, FileNotFoundError, ProcessLookupError):
            break
    return peak // MIB


def measure_lag(test: Test, east: Standby, writers: list[Writer]) -> None:
    began, before = time.monotonic(), sum(writer.acknowledged for writer in writers)
    lags = []
    while time.monotonic() - began < test.args.seconds:
        reached = east.reached()
        lags.append(time.time() - reached)
        time.sleep(_SAMPLE_S)
    test.summary["SET/s"] = round((sum(writer.acknowledged for writer in writers) - before) / (time.monotonic() - began))
    test.summary["lag_s"] = {"median": round(statistics.median(lags), 1), "max": round(max(lags), 1)}


def switch_over(test: Test, west: Cluster, east: Standby) -> float:
    """Takes the guide's steps, one after the other. Returns the time at which the new primary acknowledged its first write."""
    successor, began = east.status()["cluster"], time.monotonic()
    demotion = west.ctl("demote", "--successor", successor, "--yes", timeout=_TIMEOUT_S)
    if demotion.returncode != 0:
        raise Failure(f"kdbctl demote: {demotion.stderr.strip()}")
    demoted = time.monotonic()
    east.ctl("promote")
    promoted = time.monotonic()
    with east.client() as client:
        wait_for("the first write", lambda: client.run("MSET", "{near}first", 1, "{far}first", 1) == OK, 60, step=0.01)
    served = time.monotonic()
    test.summary["steps_s"] = {"demote": round(demoted - began, 1), "promote": round(promoted - demoted, 1),
                               "proxy": round(served - promoted, 1)}
    return served


def follow_and_take_over(test: Test, west: Cluster, east: Standby, keys: int) -> list[Writer]:
    writers = [Writer(range(n, keys, _CONNECTIONS), test.args.rate / _CONNECTIONS, test.random.getrandbits(32)) for n in range(_CONNECTIONS)]
    began, stop = time.monotonic(), threading.Event()
    assert east.replayer is not None
    with concurrent.futures.ThreadPoolExecutor(_CONNECTIONS + 1) as pool:
        try:
            memory = pool.submit(peak_mib, east.replayer.pid, stop)
            wait_for("the standby's first point", east.reached, _TIMEOUT_S, step=0.2)
            test.summary["fill_s"] = round(time.monotonic() - began, 1)
            east.catch_up()
            test.say("the standby has caught up")
            running = [pool.submit(writer.run, west.port, stop) for writer in writers]
            measure_lag(test, east, writers)
            expect("writers that ended before the demotion", [each.result() for each in running if each.done()], [])
            served = switch_over(test, west, east)
            for each in running:
                each.result(_TIMEOUT_S)
            test.summary["writes_stop_s"] = round(served - max(writer.acknowledged_at for writer in writers), 1)
            test.summary["replayer_peak_mib"] = memory.result(_TIMEOUT_S)
        finally:
            stop.set()
    return writers


def check_writes(test: Test, east: Standby, writers: list[Writer], keys: int) -> None:
    with east.client() as client:
        lost = sum(writer.count_lost(client) for writer in writers)
        test.summary["writes"] = {"acknowledged": sum(writer.acknowledged for writer in writers),
                                  "errors": sum(writer.errors for writer in writers), "lost": lost}
        if lost:
            raise DataLost(f"{lost} keys lack their last acknowledged value")
        expect("errors other than -READONLY", test.summary["writes"]["errors"], 0)
        expect("the number of keys", client.run("DBSIZE"), b":%d" % (keys + 2))


def standby_speed(test: Test) -> None:
    keys = max(bulk.keys_for(test.args.gigabytes), _CONNECTIONS)
    test.summary["gigabytes"] = test.args.gigabytes
    west = Cluster(test.build, test.work / "west", groups=test.args.groups, env=POD)
    west.demo_flags = ["--replicas", str(test.args.replicas)]
    with west:
        west.ctl_until_done("rebalance", timeout=_TIMEOUT_S)
        await_groups(west)
        test.summary["load_s"] = round(bulk.load(types.SimpleNamespace(name="kdb", port=west.port), keys, test.say)["seconds"])
        tool = Tool(test, test.work / "store", ",".join(process["address"] for process in west.processes("meta")))
        with Archive(tool, interval="10s") as archive:
            archive.log_to(test.work / "archive.log")
            wait_for("the archive's first backup", lambda: archive.metric("window_end_timestamp_seconds"), _TIMEOUT_S, step=0.5)
            test.say("the archive has a backup")
            primary = json.loads(west.ctl_until_done("--json", "status"))["cluster"]
            with Standby(test, "east", (test.args.replicas,) * 2, tool, primary, env=POD) as east:
                check_writes(test, east, follow_and_take_over(test, west, east, keys), keys)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--gigabytes", type=float, default=2)
    parser.add_argument("--groups", type=int, default=2, help="of the primary, 2 to 10")
    parser.add_argument("--rate", type=int, default=5000, help="SETs a second")
    parser.add_argument("--seconds", type=float, default=68, help="of load; the default puts the switchover late between two uploads")
    parser.add_argument("--replicas", type=int, default=1, help="of each group, on both sides")


run(standby_speed, add_arguments)
