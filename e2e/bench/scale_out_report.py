"""The tables and the aims of the part `scale_out`."""

import statistics
from collections.abc import Iterator, Sequence

from e2e.bench.scale_out import CORES, GROUPS, ONE_CONNECTION, SHARED, Figures, Load, Run
from e2e.bench.speed import BASELINE
from e2e.bench.tables import Target, number, table, times

_ONE, _MOST = str(GROUPS[0]), str(GROUPS[-1])
Steps = dict[str, Figures]


def _median(runs: Sequence[Run], figure: str = "ops_per_s") -> float:
    return statistics.median(run[figure] for run in runs)


def _ratio(runs: dict[str, list[Run]], column: str, other: str) -> float:
    return _median(runs[column]) / _median(runs[other])


def _measured(figures: Figures, loads: Sequence[Load]) -> Iterator[tuple[Load, dict[str, list[Run]]]]:
    return ((load, figures[load.title]) for load in loads if load.title in figures)


def _aim(load: Load, value: float) -> str:
    return f">= {load.aim}x: {'met' if value >= load.aim else 'missed'}"


def targets(steps: Steps) -> list[tuple[str, str, float, Target]]:
    comparisons = (("groups", SHARED, f"{_MOST} groups over one", _MOST, _ONE),
                   ("one_connection", ONE_CONNECTION, "over the older build", "kdb", BASELINE))
    return [(f"{load.title}, {words}", "x", _ratio(runs, column, other), Target(must=None, aim=load.aim))
            for step, loads, words, column, other in comparisons for load, runs in _measured(steps.get(step, {}), loads)]


def _growth(load: Load, runs: dict[str, list[Run]]) -> list[str]:
    return [load.title, number(_median(runs[_ONE])), *(times(_ratio(runs, str(groups), _ONE)) for groups in GROUPS[1:])]


_GROWTH_HEADER = ["load", "ops/s on one group", *(f"{groups} groups" for groups in GROUPS[1:])]


def _page_row(load: Load, runs: dict[str, list[Run]]) -> list[str]:
    """Claims no more than linear growth, because the excess is noise."""
    ratios = {groups: _ratio(runs, str(groups), _ONE) for groups in GROUPS[1:]}
    return [load.title, number(_median(runs[_ONE])), *("linear" if ratio >= groups else times(ratio) for groups, ratio in ratios.items())]


def page_lines(steps: Steps) -> list[str]:
    rows = [_page_row(load, runs) for load, runs in _measured(steps.get("groups", {}), SHARED)]
    return table(_GROWTH_HEADER, rows) if rows else []


def headline(steps: Steps) -> list[str]:
    """Gives one decimal, and claims no more than linear growth."""
    ratios = {load.title: round(min(_ratio(runs, _MOST, _ONE), GROUPS[-1]), 1) for load, runs in _measured(steps.get("groups", {}), SHARED)}
    if not {"SET", "MSET of 10"} <= ratios.keys():
        return []
    mset = f"reaches about {ratios['MSET of 10']:g} times" if ratios["MSET of 10"] >= 1.5 else "gains little or nothing"
    return [f"If the kv servers' CPU is the limit, {_MOST} shard groups serve about {ratios['SET']:g} times as many SETs as one group. "
            f"An MSET of 10 keys spans groups, and {mset}. "
            f"This was measured on one machine, with {CORES} cores for each kv server.", ""]


def lines(steps: Steps) -> list[str]:
    text = ["## Scale-out", ""]
    if "groups" in steps:
        text += [f"Each group has one kv server with {CORES} cores. The last column shows whether that limit held the largest cluster back.", ""]
        text += table([*_GROWTH_HEADER, "aim", "cores of the busiest kv server / the proxy"],
                      [[*_growth(load, runs), _aim(load, _ratio(runs, _MOST, _ONE)),
                        " / ".join(f"{_median(runs[_MOST], figure):.2f}" for figure in ("kv_cores", "proxy_cores"))]
                       for load, runs in _measured(steps["groups"], SHARED)])
    if "one_connection" in steps:
        text += table([f"one connection, {_MOST} groups", "ops/s", "the older build", "ratio", "aim"],
                      [[load.title, number(_median(runs["kdb"])), number(_median(runs[BASELINE])), times(_ratio(runs, "kdb", BASELINE)),
                        _aim(load, _ratio(runs, "kdb", BASELINE))] for load, runs in _measured(steps["one_connection"], ONE_CONNECTION)])
    return text
