"""The scale part: the same load on two clusters in turn, one with ten times the keys of the other."""

import contextlib
import pathlib
import re
import time

from e2e.bench import footprint
from e2e.bench.clients import NotMeasured, RedisBenchmark, load_keys
from e2e.harness import procfs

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
