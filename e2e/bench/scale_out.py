"""The part scale_out: what more shard groups add when the kv servers are the limit, and what the order of deletes costs one connection.

Each step returns title -> column -> runs, with one run for each repeat.
"""

import contextlib
import dataclasses
import pathlib
import re
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from e2e.bench import cgroup
from e2e.bench.clients import VALUE_BYTES, NotMeasured, group_run
from e2e.bench.speed import BASELINE, in_turn
from e2e.bench.systems import Kdb, running
from e2e.harness import cluster as demo
from e2e.harness import procfs
from e2e.harness.three_groups import SLOTS

GROUPS = (1, 2, 4)
CORES = 0.1  # of each kv server; four of them leave most of two cores to the proxy and the clients
SECONDS = 4
PORTS_PER_BUILD = demo.PORTS + demo.GROUP_PORTS * (GROUPS[-1] - 1)
_CONNECTIONS_PER_GROUP = 50
_PIPELINE = 1000
_DELETED_PIPELINES = 200
_FILL_TIMEOUT_S = 120
_MOVE_TIMEOUT_S = 120
_VALUE = "x" * VALUE_BYTES
_SET, _GET = f"SET @key {_VALUE}", "GET @key"

Run = dict[str, float]
Figures = dict[str, dict[str, list[Run]]]


@dataclasses.dataclass(frozen=True)
class Load:
    """Each connection keeps `depth` copies of `commands` in flight. `aim` is for the ratio that the load's table shows."""

    title: str
    aim: float
    commands: Sequence[str]
    depth: int = 1
    fill: Sequence[str] = ()  # creates the keys that the commands delete


SHARED = (
    Load("SET", 4.6, [_SET]),
    Load("SET -P 16", 4.8, [_SET] * 16),
    Load("MGET of 10", 1.4, ["MGET" + " @key" * 10]),
    Load("MSET of 10", 1.5, ["MSET" + f" @key {_VALUE}" * 10]),
    Load("a script on two keys", 2, ['''EVAL "redis.call('set', KEYS[1], 1) return redis.call('set', KEYS[2], 1)" 2 @key @key''']),
)
ONE_CONNECTION = (
    Load("one pipeline of SET", 0.95, [_SET] * _PIPELINE),
    Load("one pipeline of DEL", 0.4, ["DEL old:@next"] * _PIPELINE, fill=[f"SET old:@next {_VALUE}"] * _PIPELINE),
    Load("one pipeline of DEL and HSET", 0.25, ["DEL hash:@number", f"HSET @same field {_VALUE}"] * (_PIPELINE // 2)),
    Load("200 callers, 5 % deletes", 0.5, [*[_SET, _GET] * 4, "INCR counter", _SET, *[_SET, _GET] * 4, "INCR counter", "DEL @key"], depth=10),
)


def slots_of(gid: int, groups: int) -> str:
    return f"{SLOTS * (gid - 1) // groups}-{SLOTS * gid // groups - 1}"


@dataclasses.dataclass(frozen=True)
class Bench:
    builds: dict[str, pathlib.Path]  # "kdb", and perhaps BASELINE
    directory: pathlib.Path
    port: int
    client: pathlib.Path
    seconds: float
    repeats: int
    say: Callable[[str], None]

    def measure(self, chosen: str, named: bool) -> Iterator[tuple[dict[str, Figures], list[str]]]:
        """Yields each step's figures and failures, for the loads whose title matches. Unless `named`, a missing cgroup is no failure."""
        for name, step, loads in (("groups", self.groups, SHARED), ("one_connection", self.one_connection, ONE_CONNECTION)):
            if not (wanted := [load for load in loads if re.search(chosen, load.title)]):
                continue
            try:
                if figures := step(wanted):
                    yield {name: figures}, []
            except (NotMeasured, OSError) as error:
                left_out = isinstance(error, cgroup.Unavailable) and not named
                self.say(f"{'left out' if left_out else 'not measured'}: scale_out, {name}: {error}")
                if not left_out:
                    yield {}, [f"scale_out, {name}: {error}"]

    def groups(self, loads: Sequence[Load]) -> Figures:
        """The columns are numbers of groups. One cluster runs at a time."""
        figures: Figures = {load.title: {} for load in loads}
        for groups in GROUPS:
            with cgroup.cpu_groups(groups) as shares, self._cluster("kdb", groups) as cluster, _limited(cluster, shares):
                for load in loads:
                    runs = [self._run(cluster, load, _CONNECTIONS_PER_GROUP * groups) for _ in range(self.repeats)]
                    figures[load.title][str(groups)] = runs
        return figures

    def one_connection(self, loads: Sequence[Load]) -> Figures:
        """The columns are builds. No server has a limit."""
        if BASELINE not in self.builds:
            self.say("the loads of one connection are left out: they need --baseline")
            return {}
        figures: Figures = {load.title: {name: [] for name in self.builds} for load in loads}
        with contextlib.ExitStack() as stack:
            clusters = [stack.enter_context(self._cluster(name, GROUPS[-1])) for name in self.builds]
            for load in loads:
                for number in range(1, self.repeats + 1):
                    for cluster in in_turn(clusters, number):
                        figures[load.title][cluster.name].append(self._run(cluster, load, connections=1))
        return figures

    @contextlib.contextmanager
    def _cluster(self, name: str, groups: int) -> Iterator[Kdb]:
        port = self.port + PORTS_PER_BUILD * (name == BASELINE)
        with running(Kdb(self.directory / name, port, self.builds[name], name, groups, replicas=1)) as cluster:
            for gid in range(2, groups + 1):
                cluster.ctl("--timeout", str(_MOVE_TIMEOUT_S), "shard", "move", str(gid), slots_of(gid, groups))
            cluster.preload()
            yield cluster

    def _run(self, cluster: Kdb, load: Load, connections: int) -> Run:
        """Adds the cores that the proxy and the busiest kv server used, which show what limited the rate."""
        options: dict[str, Any] = {"warm_up_s": 1, "depth": load.depth}
        if load.fill:
            options |= {"warm_up_s": 0, "limit": _DELETED_PIPELINES}
            group_run(self.client, cluster.port, load.fill, len(load.fill), connections, _FILL_TIMEOUT_S, **options)
        processes = cluster.processes().values()
        before, began = [procfs.sample(process["pid"])["cpu_s"] for process in processes], time.monotonic()
        run = group_run(self.client, cluster.port, load.commands, len(load.commands), connections, self.seconds, **options)
        seconds = time.monotonic() - began
        cores = [(process["kind"], (procfs.sample(process["pid"])["cpu_s"] - cpu_s) / seconds) for process, cpu_s in zip(processes, before)]
        self.say(f"{load.title:30} {cluster.name:8} c={connections:<3} {run['ops_per_s']:9.0f}/s")
        return dict(run) | {f"{kind}_cores": max(used for other, used in cores if other == kind) for kind in ("kv", "proxy")}


@contextlib.contextmanager
def _limited(cluster: Kdb, shares: Sequence[cgroup.CpuGroup]) -> Iterator[None]:
    """The limits end with the block, so that the servers stop quickly."""
    servers = [process["pid"] for process in cluster.processes().values() if process["kind"] == "kv"]
    try:
        for pid, share in zip(servers, shares, strict=True):
            share.add(pid)
            share.set_limit(CORES)
        yield
    finally:
        for share in shares:
            share.set_limit(None)
