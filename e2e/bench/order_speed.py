"""The cost of order and of atomic commands on three groups, beside an older build.

    python3 -m e2e.bench.order_speed --build build/release --baseline OLD_BUILD [--cases REGEX]
"""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import pathlib
import re
import shlex
import statistics
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Optional

from e2e import harness
from e2e.bench import tables
from e2e.bench.clients import VALUE_BYTES, NotMeasured, RespConnection, group_run, load_keys
from e2e.bench.systems import Kdb, running
from e2e.clients import packages
from e2e.harness.cluster import GROUP_PORTS, PORTS, Failure, free_ports
from e2e.harness.three_groups import GROUPS, SLOTS, group_of, tag_in

_KEYS = 20_000
_PROXIES = 3
_BYSTANDER_RATE = 500
_VALUE = "x" * VALUE_BYTES
_SET, _GET = f"SET @key {_VALUE}", "GET @key"
_MSET, _MGET = "MSET" + f" @key {_VALUE}" * 10, "MGET" + " @key" * 10
_PROVEN = '''EVAL "return redis.call('incr', KEYS[1])" 1 count:@number'''
_UNPROVEN = '''EVAL "return redis.call('incr', KEYS[1] .. '')" 1 count:@number'''
_TAGS = [tag_in(gid, "queue") for gid in GROUPS]
_FIGURES = {"ops_per_s": "ops/s", "cpu_us": "server CPU, µs/op", "get_p50_ms": "others' GET, p50 ms", "get_p99_ms": "others' GET, p99 ms"}

Run = dict[str, float]


@dataclasses.dataclass(frozen=True)
class Side:
    """The cluster of one build, and the loads that run on it."""

    test: harness.Test
    cluster: Kdb

    def _send(self, commands: Sequence[str], connections: int, proxies: int, rate: int = 0) -> Any:
        ports = ",".join(str(self.cluster.port + n) for n in range(proxies))
        return group_run(_find_client(self.test.args), ports, commands, len(commands), connections, self.test.args.seconds, rate,
                         warm_up_s=0.2, keys=_KEYS)

    def load(self, commands: Sequence[str], connections: int = 50, proxies: int = 1) -> Run:
        before = self.cluster.cpu_s()
        run = self._send(commands, connections, proxies)
        return {"ops_per_s": run["ops_per_s"], "cpu_us": (self.cluster.cpu_s() - before) / run["all_ops"] * 1e6}

    def scripts(self, command: str) -> Run:
        """An older proxy is slow in the first 100 calls of a script, so those are not measured."""
        with RespConnection(self.cluster.port) as connection:
            connection.pipeline([shlex.split(command)] * 110)
        return self.load([command] * 50, connections=1)

    def beside_readers(self, command: str) -> Run:
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            readers = pool.submit(self._send, [_GET], 30, _PROXIES, _BYSTANDER_RATE)
            return self.load([command], proxies=_PROXIES) | {f"get_{name}": readers.result()[name] for name in ("p50_ms", "p99_ms")}

    def jobs(self, queues: Sequence[str], proxy: int = 0, parent: str = "") -> Run:
        argv = ["node", pathlib.Path(__file__).with_name("order_queues.js"), self.cluster.port + proxy, self.test.args.seconds, parent, *queues]
        return dict(json.loads(packages.run("BullMQ", list(map(str, argv)), 60 + self.test.args.seconds, env=packages.node(self.test))))


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    run: Callable[[Side], Run]
    aims: dict[str, str] = dataclasses.field(default_factory=dict)  # for the ratio, by figure
    baseline: Optional[Callable[[Side], Run]] = None  # if the older build runs another load


_SAME_CPU = {"cpu_us": "<= 1.03"}
# A proxy remembers how a script behaved, so each kind of queue has its own.
CASES = (
    Case("SET", lambda side: side.load([_SET]), _SAME_CPU),
    Case("GET", lambda side: side.load([_GET]), _SAME_CPU),
    Case("SET -P 16", lambda side: side.load([_SET] * 16), _SAME_CPU),
    Case("GET -P 16", lambda side: side.load([_GET] * 16), _SAME_CPU),
    Case("MGET of 10", lambda side: side.load([_MGET]), {"ops_per_s": ">= 0.5"}),
    Case("MSET of 10", lambda side: side.load([_MSET]), {"ops_per_s": ">= 0.35"}),
    Case("MSET of 10, three proxies", lambda side: side.beside_readers(_MSET)),
    Case("50 scripts, proven", lambda side: side.scripts(_PROVEN), {"ops_per_s": ">= 0.9"}),
    Case("50 scripts, not proven", lambda side: side.scripts(_UNPROVEN), {"ops_per_s": ">= 0.33"}),
    Case("BullMQ, tagged", lambda side: side.jobs(_TAGS[:1]), {"ops_per_s": ">= 0.95"}),
    Case("BullMQ, two tagged", lambda side: side.jobs(_TAGS[:2]), {"ops_per_s": ">= 0.7"}),
    Case("BullMQ, after a flow (baseline: none)", lambda side: side.jobs(_TAGS[:1], 1, _TAGS[2]), {"ops_per_s": ">= 0.95"},
         baseline=lambda side: side.jobs(_TAGS[:1], 1)),
    Case("BullMQ, untagged", lambda side: side.jobs(["plain"], 2), {"ops_per_s": ">= 1"}),
    Case("bulk RPUSH", lambda side: side.load(["RPUSH list:@number x"] * 200, 1)),
    Case("bulk SET+RPUSH", lambda side: side.load([_SET, "RPUSH queue x"] * 100, 1)),
    Case("bulk LPUSH+LTRIM", lambda side: side.load([line for n in range(100) for line in (f"LPUSH feed:{n} x", f"LTRIM feed:{n} 0 9")], 1)),
)


def _find_client(args: argparse.Namespace) -> pathlib.Path:
    for build in (args.build, args.baseline):
        if (path := pathlib.Path(build, "e2e/bench/resp_group_bench")).exists():
            return path
    raise Failure("neither build has resp_group_bench: build the target bench_clients")


@contextlib.contextmanager
def _side(test: harness.Test, name: str, build: pathlib.Path) -> Iterator[Side]:
    port = free_ports(PORTS + GROUP_PORTS * (len(GROUPS) - 1))
    with running(Kdb(test.work / name, port, build, name, len(GROUPS), test.args.replicas, _PROXIES)) as cluster:
        for gid in GROUPS[1:]:
            cluster.ctl("--timeout=120", "shard", "move", str(gid), ",".join(str(slot) for slot in range(SLOTS) if group_of(slot) == gid))
        load_keys(port, _KEYS)
        yield Side(test, cluster)


def _measure(case: Case, ours: Side, older: Side, repeats: int) -> Iterator[list[str]]:
    """Yields a row for each figure. The order changes in each repeat, so that a drift of the machine favours neither build."""
    new: list[Run] = []
    old: list[Run] = []
    turns = [(case.run, ours, new), (case.baseline or case.run, older, old)]
    for _ in range(repeats):
        for load, side, runs in turns:
            runs.append(load(side))
        turns.reverse()
    for figure in new[0]:
        now, before = (statistics.median(run[figure] for run in runs) for runs in (new, old))
        ratios = " ".join(_ratio(a[figure], b[figure]) for a, b in zip(new, old))
        yield [case.name, _FIGURES[figure], tables.number(now), tables.number(before), _ratio(now, before), case.aims.get(figure, ""), ratios]


def _ratio(now: float, before: float) -> str:
    return str(tables.times(now / before if before else None))


def main(test: harness.Test) -> None:
    cases = [case for case in CASES if re.search(test.args.cases, case.name)]
    if not cases:
        raise Failure(f"no case matches {test.args.cases!r}")
    rows: list[list[str]] = []
    failures = []
    with _side(test, "ours", test.build) as ours, _side(test, "baseline", test.args.baseline.resolve()) as older:
        for case in cases:
            test.say(case.name)
            try:
                rows += _measure(case, ours, older, test.args.repeats)
            except (NotMeasured, Failure) as error:
                failures.append(f"{case.name}: {error}")
    print("\n".join(tables.table(["case", "figure", "median", "baseline", "ratio", "aim", "each repeat"], rows)))
    if failures:
        raise Failure("; ".join(failures))


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--baseline", type=pathlib.Path, required=True, help="the older build's directory")
    parser.add_argument("--cases", default="", help="a regular expression that selects from: " + "; ".join(case.name for case in CASES))
    parser.add_argument("--seconds", type=float, default=1.5, help="of one run")
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--replicas", type=int, default=3, help="of each group")


if __name__ == "__main__":
    harness.run(main, add_arguments)
