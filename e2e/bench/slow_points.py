"""The points on a slow disk. They have the same `runs` as those of points.py."""

import concurrent.futures
import dataclasses
import os
import pathlib
import time
from collections.abc import Callable, Iterator
from typing import Any

from e2e.bench import bulk
from e2e.bench.clients import VALUE_BYTES, NotMeasured, RespConnection, group_run
from e2e.bench.closed_loop import percentile
from e2e.bench.points import CONNECTIONS, title
from e2e.harness.redis_client import command
from e2e.harness.slow_disk import SlowDisk

Run = dict[str, Any]
Meter = Callable[[Callable[[], Run]], Run]
Disks = dict[str, SlowDisk]  # by the system's name

SYNC_MS, READ_MS = 1.5, 1
POP, COLD_GET, COLD_APPEND = "push to blocked pop", title("cold GET"), title("cold APPEND")
# Both systems get 13 MiB of caches and memtables of 4 MiB, for 100 MB of strings and as much in hashes.
SMALL_CACHES = ("--block-cache=8MiB", "--value-cache=2MiB", "--key-cache=1MiB", "--record-cache=2MiB", "--memtable=4MiB")
KVROCKS_SMALL_CACHES = {"rocksdb.block_cache_size": 13, "rocksdb.write_buffer_size": 4}
_STRINGS = 100_000
_HASHES = 320  # each has as many fields
_WARM_UP_S = 0.3
_TIME_TO_BLOCK_S = 0.015
_CACHED_CONNECTIONS, _CACHED_RATE = 10, 200


@dataclasses.dataclass(frozen=True)
class SyncPoint:
    """Runs `load(system, seconds)` while syncs are slow."""

    title: str
    disks: Disks
    load: Callable[[Any, float], Run]

    def runs(self, system: Any, seconds: float, meter: Meter) -> Iterator[Run]:
        disk = self.disks[system.name]
        disk.delay_syncs(SYNC_MS)
        while True:
            disk.reset_counts()
            run = meter(lambda: self.load(system, seconds))
            if not disk.counts().syncs:
                raise NotMeasured("no sync reached the slow disk")
            yield run


def _jobs(push: tuple[Any, ...], producer_port: int, worker_port: int, seconds: float) -> Run:
    """Times one job after the other, from sending the push until the worker has it. The rate leaves out the pauses between jobs."""
    times_ms: list[float] = []
    with RespConnection(producer_port) as producer, RespConnection(worker_port) as worker:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            job = b"%d" % len(times_ms)
            worker.send(command("BRPOP", "jobs", 0))
            time.sleep(_TIME_TO_BLOCK_S)
            began = time.perf_counter()
            producer.send(command(*push, job))
            popped = worker.reply()
            times_ms.append((time.perf_counter() - began) * 1000)
            producer.reply()
            if popped != [b"jobs", job]:
                raise NotMeasured(f"the worker got {popped!r} instead of job {job!r}")
    return {"all_ops": len(times_ms), "ops_per_s": 1000 * len(times_ms) / sum(times_ms), "p50_ms": percentile(times_ms, 0.5),
            "p99_ms": percentile(times_ms, 0.99)}


def sync_points(binary: pathlib.Path, disks: Disks) -> list[SyncPoint]:
    """ERaftKDB needs two proxies for them."""
    def sets(connections: int) -> SyncPoint:
        return SyncPoint(title("SET", connections), disks, lambda system, seconds: group_run(
            binary, system.port, (f"SET @key {'x' * VALUE_BYTES}",), 1, connections, seconds, warm_up_s=_WARM_UP_S))

    def pops(name: str, push: tuple[Any, ...], worker_at: int = 0) -> SyncPoint:
        return SyncPoint(name, disks, lambda system, seconds: _jobs(push, system.port, system.ports()[worker_at], seconds))

    return [sets(1), sets(CONNECTIONS), pops(POP, ("LPUSH", "jobs")), pops(f"{POP}, two proxies", ("LPUSH", "jobs"), worker_at=-1),
            pops(f"scripted {POP}", ("EVAL", "return redis.call('LPUSH', KEYS[1], ARGV[1])", 1, "jobs"))]


@dataclasses.dataclass(frozen=True)
class ColdPoint:
    """Clients send `command` for records that the caches lack, while a few others read one cached key."""

    title: str
    binary: pathlib.Path
    disks: Disks
    command: str
    keys: int

    def runs(self, system: Any, seconds: float, meter: Meter) -> Iterator[Run]:
        disk = self.disks[system.name]
        disk.delay_reads(READ_MS)
        while True:
            yield meter(lambda: self._run(system.port, disk, seconds))

    def _run(self, port: int, disk: SlowDisk, seconds: float) -> Run:
        disk.reset_counts()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            beside = pool.submit(group_run, self.binary, port, ("GET @key",), 1, _CACHED_CONNECTIONS, seconds, _CACHED_RATE,
                                 warm_up_s=_WARM_UP_S, keys=1, refuse_empty=True)
            run = group_run(self.binary, port, (self.command,), 1, CONNECTIONS, seconds, warm_up_s=_WARM_UP_S, keys=self.keys,
                            refuse_empty=True)
        cached, counts = beside.result(), disk.counts()
        if not counts.reads:
            raise NotMeasured("no read reached the slow disk")
        return run | {"cached_p99_ms": cached["p99_ms"], "in_flight": counts.mean_in_flight,
                      "peak_in_flight": counts.peak_in_flight, "reads_per_op": counts.reads / run["all_ops"]}


def load_cold(system: Any, say: Callable[[str], None]) -> None:
    with RespConnection(system.port) as connection:
        for number in range(_HASHES):
            connection.run("HSET", f"hash:{number}", *(word for field in range(_HASHES) for word in (f"m{field:012}", os.urandom(bulk.VALUE_BYTES))))
    if errors := bulk.load(system, _STRINGS, say)["errors"]:
        say(f"{system.name}: {errors} commands of the load were sent again")


def cold_points(binary: pathlib.Path, disks: Disks) -> list[ColdPoint]:
    """APPEND comes last, because it changes the tables."""
    return [ColdPoint(COLD_GET, binary, disks, "GET @key", _STRINGS),
            ColdPoint(title("cold HGET"), binary, disks, "HGET hash:@number @member", _HASHES),
            ColdPoint(COLD_APPEND, binary, disks, "APPEND @key x", _STRINGS)]
