"""The parts on single nodes, slow disks and large data: which systems each one runs, and with which settings."""

import argparse
import contextlib
import dataclasses
import pathlib
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

from e2e.bench import bulk, cgroup, mixed, mixed_report, operations, points, slow_points, speed
from e2e.bench.clients import NotMeasured
from e2e.bench.standalone import Standalone
from e2e.bench.systems import BASELINE_OFFSET, KVROCKS_OFFSET, REDIS_OFFSET, Kdb, Kvrocks, Redis
from e2e.harness import Test
from e2e.harness.cluster import Failure
from e2e.harness.pod import POD, POD_MIB
from e2e.harness.slow_disk import SlowDisk

Results = Iterator[tuple[dict[str, Any], list[str]]]  # figures and failures

SYSTEMS = ("kdb", speed.BASELINE, "redis", "kvrocks")
GIGABYTES = {"small_memory": 1.3, "compactions": 10, "operations": 2}
SECONDS = {"small_memory": 20, "compactions": 900}
_LIMIT_MIB = {"small_memory": 128, "compactions": POD_MIB}
_QUICK_GIGABYTES, _QUICK_SECONDS = 0.05, 3


def _remove_data(directory: pathlib.Path) -> None:
    """Keeps the logs of the servers and of RocksDB, which explain stalls."""
    for path in list(directory.rglob("*")):
        is_text = path.name.startswith("LOG") or (path.suffix == ".log" and not path.stem.isdigit())
        if path.is_file() and not is_text:
            path.unlink()


@dataclasses.dataclass(frozen=True)
class Parts:
    """Each public method is a part of bench.py, whose `options` and `about` it takes."""

    options: argparse.Namespace
    about: dict[str, Any]
    say: Callable[[str], None]

    def standalone(self) -> Results:
        systems = [*self._peers("standalone", ("kvrocks", "redis")), *self._ours("standalone", Standalone)]
        yield from self._in_turn(points.plain(((1, 1), (points.CONNECTIONS, 1))), systems, lambda system: system.preload(), flush=True)
        (work := self.options.dir / "queues").mkdir(exist_ok=True)
        queue = points.QueuePoint(points.BUSY_BULLMQ, Test(argparse.Namespace(build=self.options.build, seed=0), work))
        yield from self._in_turn([queue], [*self._peers("standalone", ("redis",)), *self._ours("standalone", Standalone)], None, flush=True)

    def slow_syncs(self) -> Results:
        systems = [*self._peers("slow_syncs", ("redis",)), *self._ours("slow_syncs", Kdb, proxies=2)]
        yield from self._in_turn(slow_points.sync_points(self._client("group"), self._slow_disks(systems)), systems, None)

    def slow_reads(self) -> Results:
        systems = [*self._peers("slow_reads", ("kvrocks",), slow_points.KVROCKS_SMALL_CACHES),
                   *self._ours("slow_reads", Kdb, replicas=1, kv_flags=slow_points.SMALL_CACHES)]
        yield from self._in_turn(slow_points.cold_points(self._client("group"), self._slow_disks(systems)), systems,
                                 lambda system: slow_points.load_cold(system, self.say))

    def small_memory(self) -> Results:
        """The limit holds for all processes of the standalone, as in a container."""
        def standalone(directory: pathlib.Path, port: int, build: pathlib.Path, name: str) -> Standalone:
            node = Standalone(directory, port, build, name)
            node.env = {"KDB_MEMORY_LIMIT": f"{_LIMIT_MIB['small_memory']}MiB"}
            return node

        yield from self._under_limit("small_memory", "kdbctl", standalone)

    def compactions(self) -> Results:
        """The limit holds for the kv server, as in a pod. The proxy only has a pod's sizes."""
        def one_replica(directory: pathlib.Path, port: int, build: pathlib.Path, name: str) -> Kdb:
            cluster = Kdb(directory, port, build, name, replicas=1)
            cluster.env = POD
            return cluster

        yield from self._under_limit("compactions", "kdb-kv", one_replica)

    def operations(self) -> Results:
        gigabytes = self._gigabytes("operations")
        for name, build in self._builds().items():
            directory, steps = self.options.dir / "operations" / name, {}
            if directory.exists():
                shutil.rmtree(directory)
            cluster = Kdb(directory / "source", self.options.port, build, name, groups=2)
            test = Test(argparse.Namespace(build=build, seed=0), directory)
            try:
                with contextlib.closing(operations.measure(cluster, test, self._client("move"), bulk.keys_for(gigabytes), self.say)) as results:
                    for title, figures in results:
                        self.say(f"{name}: {title}: {figures['seconds']:.1f} s")
                        steps[title] = figures
                        yield {name: {"gigabytes": gigabytes, "steps": steps}}, []
            except (NotMeasured, Failure, OSError) as error:
                yield self._failure(f"operations, {name}: {error}")
            finally:
                _remove_data(directory)

    def _client(self, kind: str) -> pathlib.Path:
        return self.options.build / f"e2e/bench/resp_{kind}_bench"

    def _gigabytes(self, part: str) -> float:
        return self.options.gigabytes or (_QUICK_GIGABYTES if self.options.quick else GIGABYTES[part])

    def _failure(self, text: str) -> tuple[dict[str, Any], list[str]]:
        self.say(f"not measured: {text}")
        return {}, [text]

    def _wanted(self, name: str) -> bool:
        return name in self.options.systems and (name != "kvrocks" or self.options.has_kvrocks)

    def _builds(self) -> dict[str, pathlib.Path]:
        builds = {"kdb": self.options.build, speed.BASELINE: self.options.baseline}
        return {name: build for name, build in builds.items() if build and self._wanted(name)}

    def _ours(self, part: str, kind: Callable[..., Any], **settings: Any) -> list[Any]:
        return [kind(self.options.dir / part / name, self.options.port + place * BASELINE_OFFSET, build, name, **settings)
                for place, (name, build) in enumerate(self._builds().items())]

    def _peers(self, part: str, names: tuple[str, ...], kvrocks_settings: dict[str, int] | None = None) -> list[Any]:
        directory, port = self.options.dir / part, self.options.port
        peers = (Kvrocks(directory / "kvrocks", port + KVROCKS_OFFSET, self.options.kvrocks, kvrocks_settings),
                 Redis(directory / "redis", port + REDIS_OFFSET, self.options.redis))
        return [peer for peer in peers if peer.name in names and self._wanted(peer.name)]

    def _slow_disks(self, systems: list[Any]) -> slow_points.Disks:
        disks = {system.name: SlowDisk(self.options.build, self.options.dir / f"{system.name}.disk") for system in systems}
        for system in systems:
            system.env = disks[system.name].env
        return disks

    def _in_turn(self, candidates: list[Any], systems: list[Any], load: Callable[[Any], None] | None, flush: bool = False) -> Results:
        if not (chosen := [point for point in candidates if re.search(self.options.points, point.title)]):
            return
        family = points.Family(chosen, load=load, flush=flush)
        with contextlib.closing(speed.measure(family, systems, self.about["rounds"], self.about["seconds"], self.say)) as results:
            for title, runs, failures in results:
                yield {title: runs}, failures
        for system in systems:
            _remove_data(system.directory)

    def _under_limit(self, part: str, program: str, kind: Callable[..., Any]) -> Results:
        """Runs one system after the other. `program` is the one of ours that starts under the limit."""
        options, limit_mib, gigabytes = self.options, _LIMIT_MIB[part], self._gigabytes(part)
        seconds = options.duration or (_QUICK_SECONDS if options.quick else SECONDS[part])
        programs = {name: build / "bin" / program for name, build in self._builds().items()}
        if self._wanted("kvrocks"):
            programs["kvrocks"] = options.kvrocks
        for name, path in programs.items():
            directory = options.dir / part / name
            try:
                with cgroup.limited(limit_mib) as group, tempfile.TemporaryDirectory(dir=options.dir) as build:
                    confined = group.confine(path, pathlib.Path(build, "bin"))
                    system = (Kvrocks(directory, options.port, confined, mixed.kvrocks_settings(limit_mib)) if name == "kvrocks" else
                              kind(directory, options.port, pathlib.Path(build), name))
                    run = mixed.measure(system, group, self._client("mix"), bulk.keys_for(gigabytes), seconds, self.say)
                directory.with_suffix(".csv").write_text(mixed_report.timeline_csv(run))
                yield {name: run | {"gigabytes": gigabytes, "limit_mib": limit_mib}}, [f"{part}, {name}: {text}" for text in mixed_report.faults(run)]
            except (NotMeasured, OSError) as error:
                if isinstance(error, cgroup.Unavailable) and part not in options.named_parts:
                    self.say(f"{part} is left out: {error}")
                    return
                yield self._failure(f"{part}, {name}: {error}")
            finally:
                _remove_data(directory)
