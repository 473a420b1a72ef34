"""The scale part: the same load on two clusters in turn, one with ten times the keys of the other.

In its section `snapshot`, a replica's disk is lost, and a new member takes its place while clients go on writing and reading.
"""

import concurrent.futures
import contextlib
import os
import pathlib
import random
import re
import shutil
import signal
import statistics
import time

from e2e.bench import footprint
from e2e.bench.clients import NotMeasured, RedisBenchmark, RespConnection, load_keys
from e2e.bench.systems import metrics, wait_for
from e2e.harness import procfs
from e2e.harness.cluster import http

KEYS = 10_000_000
FACTOR = 10
# Title -> test, pipeline, requests of a repeat for every ten keys of the larger cluster. Three repeats of pipelined SETs replace
# enough of its keys to cause a compaction.
POINTS = {
    "SET c=50 -P 16": ("set", 16, 3.0),
    "SET c=50": ("set", 1, 0.2),
    "GET c=50 -P 16": ("get", 16, 1.5),
    "GET c=50": ("get", 1, 0.3),
}
_CONNECTIONS = 50
_WARM_UP = 4.0  # as the requests above: GETs that are not measured, and fill the caches
_BEFORE_KILL = 0.5  # SETs that a restart applies again

_MIB = 1 << 20
_STATE_VALUE_BYTES = 64 << 10
_SNAPSHOT_CONNECTIONS = 8
_KINDS = ("set", "get")
_RUN_S = 3
_BASELINE_RUNS = 4  # before, and as many after: RocksDB works off what it was given at times of its own
_REPLACE_TIMEOUT_S = 300


def _run(cluster, keys, test, pipeline, requests):
    before = cluster.cpu_s()
    run = RedisBenchmark(test, _CONNECTIONS, pipeline, keys).run(cluster.port, int(requests))
    cluster.settle()
    return {**run, "cpu_s": round(cluster.cpu_s() - before, 3)}


def allowed_bytes(log):
    """The sum of the sizes in a kv server's log; there can be two memtables."""
    mib = {name: int(size) for name, size in re.findall(r"([a-z-]+-cache|memtable) (\d+) MiB", log)}
    if "memtable" not in mib:
        raise NotMeasured("the log of a kv server does not have its sizes")
    return (sum(mib.values()) + mib["memtable"]) << 20


def memory(cluster):
    """The highest RSS that a kv server has had, and what its settings allow, in bytes."""
    servers = [process for process in cluster.processes().values() if process["kind"] == "kv"]
    return {"peak": max(procfs.peak_rss_bytes(server["pid"]) for server in servers),
            "allowed": allowed_bytes(pathlib.Path(servers[0]["log"]).read_text(errors="replace"))}


def _measure(clusters, repeats, say):
    sizes = list(clusters)
    unit = max(sizes) / 10
    runs = {title: {keys: [] for keys in sizes} for title in POINTS}
    warm = False
    for title, (test, pipeline, requests) in POINTS.items():
        if test == "get" and not warm:
            warm = True
            for keys, cluster in clusters.items():
                _run(cluster, keys, "get", 16, _WARM_UP * unit)
        for number in range(repeats):
            for keys in sizes[::-1] if number % 2 else sizes:
                run = _run(clusters[keys], keys, test, pipeline, requests * unit)
                runs[title][keys].append(run)
                say(f"{title:15} {keys:>10,} keys {run['ops_per_s']:9.0f}/s  p99 {run['p99_ms']:.3f} ms")
    large = clusters[max(sizes)]
    peak = memory(large)
    kill = {}
    for name, how in (("one", footprint.kill_leader), ("all", footprint.kill_all)):
        RedisBenchmark("set", _CONNECTIONS, 16, max(sizes)).run(large.port, int(_BEFORE_KILL * unit))
        kill[name] = how(large, max(sizes))
    say(f"memory: {peak}; kill: {kill}")
    return {"keys": sizes, "runs": {title: list(by_keys.values()) for title, by_keys in runs.items()},
            "memory": peak, "kill": kill}


def measure(small, large, keys, repeats, say):
    """On two clusters that are not running yet and are stopped at the end; `large` gets `keys` keys."""
    clusters = {keys // FACTOR: small, keys: large}
    with contextlib.ExitStack() as stack:
        for count, cluster in clusters.items():
            stack.callback(cluster.stop)
            cluster.start()
            began = time.monotonic()
            load_keys(cluster.port, count, chunk=5000)
            say(f"{count:,} keys loaded in {time.monotonic() - began:.0f} s")
            cluster.settle()
        return _measure(clusters, repeats, say)


def totals(runs):
    """Over all repeats, not their median: a compaction falls into only one of them."""
    ops = sum(run["ops"] for run in runs)
    return {"ops_per_s": ops / sum(run["seconds"] for run in runs), "cpu_us": sum(run["cpu_s"] for run in runs) / ops * 1e6}


def summary(figures):
    """The figures that have a target: name -> value."""
    if not figures:
        return {}
    times = {f"scale {title}": totals(small)["ops_per_s"] / totals(large)["ops_per_s"]
             for title, (small, large) in figures["runs"].items()}
    kills = {f"scale_kill_{name}_s": max(kill["write_s"], kill["ready_s"]) for name, kill in figures["kill"].items()}
    return {**times, "scale_memory": figures["memory"]["peak"] / figures["memory"]["allowed"], **kills}


def _fill_state(port, prefix, mebibytes, window=32):
    """SETs values that do not compress."""
    count = mebibytes * _MIB // _STATE_VALUE_BYTES
    with RespConnection(port) as connection:
        for start in range(0, count, window):
            numbers = range(start, min(start + window, count))
            connection.set_all([(f"{prefix}:{i}", random.randbytes(_STATE_VALUE_BYTES)) for i in numbers])


def wipe(cluster, name):
    """kill -9; it comes back at its old address with nothing on its disk."""
    old = cluster.processes()[name]
    os.kill(old["pid"], signal.SIGSTOP)
    data = pathlib.Path(old["data"])
    lost = data.rename(f"{data}.lost")
    os.kill(old["pid"], signal.SIGKILL)
    wait_for(f"{name} on an empty disk",
             lambda: cluster.processes()[name]["pid"] not in (0, old["pid"]) and http(old["admin"], "/startupz")[0] == 200)
    shutil.rmtree(lost)


def replace(cluster, name, timeout_s=_REPLACE_TIMEOUT_S):
    """Seconds until the new member votes."""
    address = cluster.processes()[name]["address"]
    member = next(m["id"] for m in cluster.members() if m["address"] == address)
    start = time.monotonic()
    cluster.ctl(f"--timeout={timeout_s}", "member", "replace", "1", str(member), address, "--wait")
    return time.monotonic() - start


def measure_snapshot(cluster, mebibytes, say):
    """On `cluster`, which is not running yet and is stopped at the end. Returns the figures."""
    cluster.start()
    try:
        _fill_state(cluster.port, "state", mebibytes)
        say(f"snapshot: {mebibytes} MiB are there")
        benchmarks = {kind: RedisBenchmark(kind, _SNAPSHOT_CONNECTIONS, 1) for kind in _KINDS}
        requests = {kind: benchmarks[kind].calibrate(cluster.port, _RUN_S) for kind in _KINDS}

        def run():
            return {kind: benchmarks[kind].run(cluster.port, requests[kind]) for kind in _KINDS}

        without, during = [run() for _ in range(_BASELINE_RUNS)], []
        leader = cluster.leader()
        victim = next(name for name, p in cluster.processes().items() if p["kind"] == "kv" and name != leader)
        wipe(cluster, victim)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            replaced = pool.submit(replace, cluster, victim)
            while not replaced.done():
                during.append(run())
            seconds = replaced.result()
        counters = metrics(cluster.processes()[victim]["admin"])
        if not counters.get("kdb_snapshots_installed_total"):
            raise NotMeasured(f"{victim} was replaced without a snapshot")
        without += [run() for _ in range(_BASELINE_RUNS)]
    finally:
        cluster.stop()
    megabytes = counters["kdb_snapshot_fetched_bytes_total"] / counters["kdb_snapshots_installed_total"] / 1e6
    figures = {"mb": round(megabytes), "seconds": round(seconds, 1), "mb_per_s": round(megabytes / seconds, 1),
               "without": without, "during": during}
    say(f"snapshot: {figures['mb']} MB in {figures['seconds']} s")
    for kind in _KINDS:
        say(f"snapshot: {kind.upper()} p99 of runs without {[run[kind]['p99_ms'] for run in without]} ms, "
            f"during {[run[kind]['p99_ms'] for run in during]} ms")
    return figures


def snapshot_summary(figures):
    """The figures that have a target: name -> value, or None."""
    if not figures:
        return {**{f"snapshot_{kind}_p99_ratio": None for kind in _KINDS}, "replaced_mb_per_s": None}

    def ratio(kind):
        without, during = (statistics.mean(run[kind]["p99_ms"] for run in figures[when]) for when in ("without", "during"))
        return during / without

    return {**{f"snapshot_{kind}_p99_ratio": ratio(kind) for kind in _KINDS}, "replaced_mb_per_s": figures["mb_per_s"]}
