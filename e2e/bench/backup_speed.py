"""Measures backups, the archive and restores on two groups, and what they cost the clients."""

import argparse
import os
import re
import statistics
import subprocess
import time
from typing import Any

from e2e.harness import Test, run
from e2e.harness.backups import EmptyServers, Tool, run_all
from e2e.harness.cluster import Cluster, Failure, http, wait_for
from e2e.harness.redis_client import Client

VALUE_BYTES = 500
BATCH = 200


def load(test: Test, port: int, numbers: range) -> None:
    """The values are random hex digits."""
    with Client(port) as client:
        for first in range(0, len(numbers), BATCH):
            values = test.random.randbytes(VALUE_BYTES // 2 * BATCH).hex()
            pairs = [(f"key:{n:012}", values[i * VALUE_BYTES:(i + 1) * VALUE_BYTES]) for i, n in enumerate(numbers[first:first + BATCH])]
            run_all(client, [("MSET", *(word for pair in pairs for word in pair))])


def set_rate(test: Test, port: int, requests: int, depth: int = 1) -> float:
    argv = ["redis-benchmark", "-p", str(port), "-t", "set", "-n", str(requests), "-c", "50", "-P", str(depth), "-r", str(test.args.keys),
            "-d", str(VALUE_BYTES), "--csv"]
    result = subprocess.run(argv, capture_output=True, text=True, timeout=600, check=False)
    if result.returncode != 0:
        raise Failure(f"redis-benchmark: {result.stderr.strip()}")
    return float(result.stdout.splitlines()[-1].split(",")[1].strip('"'))


def timed(tool: Tool, *args: Any) -> dict[str, Any]:
    began, process = time.monotonic(), tool.start(*args)
    assert process.stdout is not None
    output = process.stdout.read()
    _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        raise Failure(f"kdb-backup {args}: {output}")
    return {"seconds": round(time.monotonic() - began, 1), "MiB of memory": usage.ru_maxrss >> 10, "said": output.splitlines()[-1]}


def holds_ms(cluster: Cluster) -> float:
    """Returns the mean."""
    text = "".join(http(process["admin"], "/metrics")[1] for process in cluster.processes("kv"))
    seconds, count = (sum(map(float, re.findall(rf"^kdb_backup_hold_seconds_{part} (\S+)", text, re.MULTILINE))) for part in ("sum", "count"))
    return round(1000 * seconds / count, 1)


def cost_for_clients(test: Test, cluster: Cluster, tool: Tool) -> None:
    requests = int(set_rate(test, cluster.port, 20_000) * test.args.seconds)
    backup, archive = [], []
    for _ in range(test.args.rounds):
        plain = set_rate(test, cluster.port, requests)
        process = tool.start("create", "--full")
        backup.append(set_rate(test, cluster.port, requests) / plain)
        test.add(backups_that_outlasted_the_load=int(process.poll() is None))
        tool.finish(process)
    known, process = len(tool.objects("backups")), tool.start("archive")
    wait_for("the archive's first backup", lambda: len(tool.objects("backups")) > known, 600, step=0.5)
    for _ in range(test.args.rounds):
        process.terminate()
        tool.finish(process)
        plain = set_rate(test, cluster.port, requests)
        marks, process = len(tool.objects("marks")), tool.start("archive", "--interval", "2s")
        wait_for("the archive to catch up", lambda before=marks: len(tool.objects("marks")) > before, 600, step=0.2)
        archive.append(set_rate(test, cluster.port, requests) / plain)
    process.terminate()
    tool.finish(process)
    test.summary["SET/s"] = {"plain": round(plain), "during a backup": round(statistics.median(backup), 2),
                             "with the archive": round(statistics.median(archive), 2), "mean hold in ms": holds_ms(cluster)}
    newest = tool.objects("backups")[-1].name
    test.summary["replay"] = {"SETs": 2 * requests * test.args.rounds, "without them": timed(tool, "verify", "--deep", "--backup", newest),
                              "with them": timed(tool, "verify", "--deep")}


def measure(test: Test) -> None:
    with Cluster(test.build, test.work / "cluster", groups=2) as cluster:
        cluster.ctl_until_done("shard", "move", "2", "512-1023", timeout=60)
        load(test, cluster.port, range(test.args.keys))
        time.sleep(test.args.settle)
        tool = Tool(test, test.work / "store", ",".join(p["address"] for p in cluster.processes("meta")))
        test.summary["first backup"] = timed(tool, "create")
        load(test, cluster.port, range(0, test.args.keys, 100))
        test.summary["after 1 % changed"] = timed(tool, "create")
        test.summary["verify --deep"] = timed(tool, "verify", "--deep")
        test.summary["export"] = timed(tool, "export", "dump.rdb")
        (test.work / "dump.rdb").unlink()
        with EmptyServers(test, "target", (3, 3)) as target:
            restore = test.summary["restore"] = timed(tool, "restore", *target.flags)
            restore["MB/s"] = round(test.args.keys * (VALUE_BYTES + 16) / 1e6 / restore["seconds"], 1)
        cost_for_clients(test, cluster, tool)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--keys", type=int, default=2_000_000)
    parser.add_argument("--settle", type=float, default=20, help="seconds for compactions after the load")
    parser.add_argument("--seconds", type=float, default=4, help="of each run of redis-benchmark")
    parser.add_argument("--rounds", type=int, default=3)


run(measure, add_arguments)
