"""The snapshot part: a replica's disk is lost, and a new member takes its place while clients go on writing and reading."""

import concurrent.futures
import os
import pathlib
import random
import shutil
import signal
import statistics
import time

from e2e.bench.clients import NotMeasured, RedisBenchmark, RespConnection
from e2e.bench.systems import metrics, wait_for
from e2e.harness.cluster import http

MIB = 1 << 20
VALUE_BYTES = 64 << 10
CONNECTIONS = 8
KINDS = ("set", "get")
RUN_S = 3
BASELINE_RUNS = 4  # before, and as many after: RocksDB works off what it was given at times of its own
_TIMEOUT_S = 300


def fill(port, prefix, mebibytes, window=32):
    """SETs values that do not compress."""
    count = mebibytes * MIB // VALUE_BYTES
    with RespConnection(port) as connection:
        for start in range(0, count, window):
            numbers = range(start, min(start + window, count))
            connection.set_all([(f"{prefix}:{i}", random.randbytes(VALUE_BYTES)) for i in numbers])


def _wipe(cluster, name):
    """kill -9; it comes back at its old address with nothing on its disk."""
    old = cluster.processes()[name]
    os.kill(old["pid"], signal.SIGSTOP)
    data = pathlib.Path(old["data"])
    lost = data.rename(f"{data}.lost")
    os.kill(old["pid"], signal.SIGKILL)
    wait_for(f"{name} on an empty disk",
             lambda: cluster.processes()[name]["pid"] not in (0, old["pid"]) and http(old["admin"], "/startupz")[0] == 200)
    shutil.rmtree(lost)


def _replace(cluster, name):
    """Seconds until the new member votes."""
    address = cluster.processes()[name]["address"]
    member = next(m["id"] for m in cluster.members() if m["address"] == address)
    start = time.monotonic()
    cluster.ctl(f"--timeout={_TIMEOUT_S}", "member", "replace", "1", str(member), address, "--wait")
    return time.monotonic() - start


def measure(cluster, mebibytes, say):
    """On `cluster`, which is not running yet and is stopped at the end. Returns the figures."""
    cluster.start()
    try:
        fill(cluster.port, "state", mebibytes)
        say(f"snapshot: {mebibytes} MiB are there")
        benchmarks = {kind: RedisBenchmark(kind, CONNECTIONS, 1) for kind in KINDS}
        requests = {kind: benchmarks[kind].calibrate(cluster.port, RUN_S) for kind in KINDS}

        def run():
            return {kind: benchmarks[kind].run(cluster.port, requests[kind]) for kind in KINDS}

        without, during = [run() for _ in range(BASELINE_RUNS)], []
        leader = cluster.leader()
        victim = next(name for name, p in cluster.processes().items() if p["kind"] == "kv" and name != leader)
        _wipe(cluster, victim)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            replaced = pool.submit(_replace, cluster, victim)
            while not replaced.done():
                during.append(run())
            seconds = replaced.result()
        counters = metrics(cluster.processes()[victim]["admin"])
        if not counters.get("kdb_snapshots_installed_total"):
            raise NotMeasured(f"{victim} was replaced without a snapshot")
        without += [run() for _ in range(BASELINE_RUNS)]
    finally:
        cluster.stop()
    megabytes = counters["kdb_snapshot_fetched_bytes_total"] / counters["kdb_snapshots_installed_total"] / 1e6
    figures = {"mb": round(megabytes), "seconds": round(seconds, 1), "mb_per_s": round(megabytes / seconds, 1),
               "without": without, "during": during}
    say(f"snapshot: {figures['mb']} MB in {figures['seconds']} s")
    for kind in KINDS:
        say(f"snapshot: {kind.upper()} p99 of runs without {[run[kind]['p99_ms'] for run in without]} ms, "
            f"during {[run[kind]['p99_ms'] for run in during]} ms")
    return figures


def summary(figures):
    """The figures that have a target: name -> value, or None."""
    if not figures:
        return {**{f"snapshot_{kind}_p99_ratio": None for kind in KINDS}, "replaced_mb_per_s": None}

    def ratio(kind):
        without, during = (statistics.mean(run[kind]["p99_ms"] for run in figures[when]) for when in ("without", "during"))
        return during / without

    return {**{f"snapshot_{kind}_p99_ratio": ratio(kind) for kind in KINDS}, "replaced_mb_per_s": figures["mb_per_s"]}
