"""Tables and aims for the standalone, slow syncs and slow reads."""

import statistics
from collections.abc import Callable
from operator import itemgetter
from typing import Any

from e2e.bench import points, slow_points
from e2e.bench.tables import NAMES, Target, leader_us, number, ratio, table, times

Run = dict[str, Any]
BySystem = dict[str, list[Run]]
Figure = Callable[[Run], float | None]

_RATE, _P50, _CACHED = itemgetter("ops_per_s"), itemgetter("p50_ms"), itemgetter("cached_p99_ms")


def _entries(run: Run) -> float | None:
    return ratio(run["processes"][run["leader"]].get("entries"), run["all_ops"])


def _all_processes_us(run: Run) -> float | None:
    return ratio(1e6 * sum(process["cpu_s"] for process in run["processes"].values()), run["all_ops"])


# Part -> its caption, and its columns.
_PARTS: dict[str, tuple[str, dict[str, Figure]]] = {
    "standalone": ("The standalone", {"ops/s": _RATE, "p99 ms": lambda run: run.get("p99_ms"), "CPU µs": _all_processes_us}),
    "slow_syncs": (f"Syncs of {slow_points.SYNC_MS} ms",
                   {"ops/s": _RATE, "p50 ms": _P50, "p99 ms": itemgetter("p99_ms"), "log entries each": _entries, "CPU µs": leader_us}),
    "slow_reads": (f"Reads of {slow_points.READ_MS} ms, one replica",
                   {"ops/s": _RATE, "reads each": itemgetter("reads_per_op"), "reads in flight": itemgetter("in_flight"),
                    "cached GET, p99 ms": _CACHED, "CPU µs": leader_us}),
}
PARTS = tuple(_PARTS)
# Part, point, words, figure, the peer by whose figure ours is divided, and the aim.
_AIMS: tuple[tuple[str, str, str, Figure, str | None, Target], ...] = (
    ("slow_reads", slow_points.COLD_GET, "ops/s over Kvrocks", _RATE, "kvrocks", Target(None, 1.5)),
    ("slow_reads", slow_points.COLD_APPEND, "ops/s over Kvrocks", _RATE, "kvrocks", Target(None, 2)),
    ("slow_reads", slow_points.COLD_GET, "a cached GET's p99 in ms", _CACHED, None, Target(None, 5, most=True)),
    ("slow_reads", slow_points.COLD_APPEND, "a cached GET's p99 in ms", _CACHED, None, Target(None, 5, most=True)),
    ("slow_syncs", slow_points.POP, "p50 over Redis", _P50, "redis", Target(None, 1.6, most=True)),
    ("slow_syncs", slow_points.POP, "log entries a job", _entries, None, Target(None, 1.2, most=True)),
    ("standalone", points.BUSY_BULLMQ, "the standalone's ops/s over Redis", _RATE, "redis", Target(None, 0.9)),
    ("speed", "ZADD c=50 -P 16", "the leader's CPU over Redis's", leader_us, "redis", Target(None, 2, most=True)),
)


def _median(by_system: BySystem, name: str, figure: Figure) -> float | None:
    values = [value for run in by_system.get(name, ()) if (value := figure(run)) is not None]
    return statistics.median(values) if values else None


def aims(summary: dict[str, Any], build: str) -> list[tuple[str, str, float | None, Target]]:
    """Returns words, unit, value and target for the system named `build`."""
    found = []
    for part, title, words, figure, peer, target in _AIMS:
        if by_system := summary.get(part, {}).get(title):
            value = _median(by_system, build, figure)
            found.append((f"{title}, {words}", "x" if peer else "", ratio(value, _median(by_system, peer, figure)) if peer else value, target))
    return found


def lines(part: str, figures: dict[str, BySystem]) -> list[str]:
    """Returns the summary's section, with a row for each system."""
    caption, columns = _PARTS[part]
    body = [[title, NAMES[name], *(number(_median(by_system, name, figure)) for figure in columns.values()),
             times(ratio(_median(by_system, "kdb", _RATE), _median(by_system, name, _RATE)))]
            for title, by_system in figures.items() for name in NAMES if name in by_system]
    return [f"## {caption}", "", *table(["point", "system", *columns, "ERaftKDB's rate over it"], body)]


def page_lines(part: str, figures: dict[str, BySystem]) -> list[str]:
    """Returns the manual's table, with the peers in brackets. It is empty if this build has no figures.

    The standalone gets ratios instead, because the manual already has the peers' figures for its points.
    """
    caption, columns = _PARTS[part]
    peers = [name for name in ("redis", "kvrocks") if any(by_system.get(name) for by_system in figures.values())]
    if part == "standalone":
        body = [[title, *(number(_median(by_system, "kdb", figure)) for figure in columns.values()),
                 *(times(ratio(_median(by_system, "kdb", _RATE), _median(by_system, name, _RATE))) for name in peers)]
                for title, by_system in figures.items() if by_system.get("kdb")]
        return table([caption, *columns, *(f"rate / {NAMES[name]}" for name in peers)], body) if body else []

    def cell(by_system: BySystem, figure: Figure) -> str:
        theirs = [_median(by_system, name, figure) for name in peers]
        return number(_median(by_system, "kdb", figure)) + (f" ({'; '.join(map(number, theirs))})" if any(theirs) else "")

    body = [[title, *(cell(by_system, figure) for figure in columns.values())] for title, by_system in figures.items() if by_system.get("kdb")]
    beside = f" ({'; '.join(NAMES[name] for name in peers)})" if peers else ""
    return table([caption + beside, *columns], body) if body else []
