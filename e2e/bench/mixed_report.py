"""Tables, timelines and aims for the runs on large data: those under a memory limit, and the timed operations."""

import csv
import datetime
import io
from typing import Any

from e2e.bench import mixed, operations
from e2e.bench.tables import NAMES, Target, number, ratio, table

Run = dict[str, Any]

PARTS = ("small_memory", "compactions")
_KINDS = ("get", "set")
_STALL_MS = 100
_LISTED_STALLS = 10
_PAGE_COLUMNS = ("ops/s", "GET p99 ms", "SET p99 ms", "CPU µs")


def faults(run: Run) -> list[str]:
    """Returns the reasons why a run's figures are not valid."""
    return ([f"{run['errors']:,} errors, such as: {run['first_error']}"] * bool(run["errors"])
            + [f"{run['kills']} processes were killed for lack of memory"] * bool(run["kills"]))


def timeline(run: Run) -> list[dict[str, Any]]:
    """Returns a row for each second. A command belongs to the second in which it was sent. A slow server can miss a sample."""
    samples = {sample["second"]: sample for sample in run["samples"]}
    return [{"second": second, "utc": f"{datetime.datetime.fromtimestamp(run['began_at'] + second, datetime.timezone.utc):%H:%M:%S}",
             **{f"{kind}_{name}": run[kind]["timeline"][second][name] for kind in _KINDS for name in ("ops", "p99_ms", "max_ms")},
             **samples.get(second, {})} for second in range(run["seconds"])]


def timeline_csv(run: Run) -> str:
    rows, text = timeline(run), io.StringIO()
    writer = csv.DictWriter(text, list(dict.fromkeys(name for row in rows for name in row)), lineterminator="\n")
    writer.writeheader()
    writer.writerows(rows)
    return text.getvalue()


def _longest_ms(row: dict[str, Any]) -> float:
    return max(row["get_max_ms"], row["set_max_ms"])


def _stalls(run: Run) -> list[dict[str, Any]]:
    """The longest comes first."""
    return sorted((row for row in timeline(run) if _longest_ms(row) > _STALL_MS), key=_longest_ms, reverse=True)


def _figures(run: Run) -> dict[str, float | None]:
    def peak(name: str, unit: float = 1) -> float | None:
        return ratio(max((sample[name] for sample in run["samples"] if name in sample), default=None), unit)

    ops = sum(run[kind]["ops"] for kind in _KINDS)
    figures = {"ops/s": ops / run["seconds"], "CPU µs": ratio(run["cpu_s"], ops / 1e6)}
    for kind in _KINDS:
        verb = kind.upper()
        figures |= {f"{verb}/s": run[kind]["ops"] / run["seconds"], f"{verb} p50 ms": run[kind]["p50_ms"],
                    f"{verb} p99 ms": run[kind]["p99_ms"], f"longest {verb}, ms": run[kind]["max_ms"]}
    stalled, stalled_before = peak("write_stall_seconds_total"), run["before"].get("write_stall_seconds_total")
    return figures | {
        f"seconds with a command over {_STALL_MS} ms": len(_stalls(run)), "errors": run["errors"], "kills for lack of memory": run["kills"],
        "peak anonymous memory, MiB": peak("anonymous_bytes", 1 << 20), "peak disk use, GB": peak("disk_bytes", 1e9),
        "RocksDB's write stalls, s": None if stalled is None or stalled_before is None else stalled - stalled_before,
        "peak compaction debt, MB": peak("compaction_debt_bytes", 1e6), "most files in level 0": peak("level0_files"),
        "load, s": run["load"]["seconds"], "errors in the load": run["load"]["errors"], "write stalls in the load, s": stalled_before,
        "idle after the load, s": run["load"]["settle_s"]}


def _caption(runs: dict[str, Run]) -> str:
    run = next(iter(runs.values()))
    return f"{run['gigabytes']:g} GB in {run['limit_mib']} MiB, {mixed.READ_PERCENT} % reads, {run['seconds']} s"


def lines(part: str, runs: dict[str, Run]) -> list[str]:
    columns = [_figures(run) for run in runs.values()]
    stalls = [[NAMES[name], str(row["second"]), row["utc"],
               *(number(row.get(column)) for column in ("get_max_ms", "set_max_ms", "write_stall", "level0_files"))]
              for name, run in runs.items() for row in _stalls(run)[:_LISTED_STALLS]]
    return [f"## {_caption(runs)}", "",
            *table(["figure", *(NAMES[name] for name in runs)], [[words, *(number(column[words]) for column in columns)] for words in columns[0]]),
            *(table(["longest stalls", "second", "UTC", "GET ms", "SET ms", "write stall", "files in level 0"], stalls) if stalls else []),
            f"Each second's figures are in {part}/SYSTEM.csv.", ""]


def page_lines(runs: dict[str, Run]) -> list[str]:
    """Returns the manual's table. It is empty unless this build has valid figures."""
    valid = {name: _figures(runs[name]) for name in ("kdb", "kvrocks") if name in runs and not faults(runs[name])}
    body = [[NAMES[name], *(number(figures[column]) for column in _PAGE_COLUMNS)] for name, figures in valid.items()]
    return table([_caption(runs), *_PAGE_COLUMNS], body) if "kdb" in valid else []


def aims(summary: dict[str, Any], build: str) -> list[tuple[str, str, float | None, Target]]:
    """Returns words, unit, value and target for the system named `build`."""
    if not (runs := summary.get("compactions")):
        return []
    ours, theirs = (runs[name]["get"] if name in runs and not faults(runs[name]) else {} for name in (build, "kvrocks"))
    return [(f"{_caption(runs)}: {words} over Kvrocks's", "x", ratio(ours.get(key), theirs.get(key)), Target(None, aim, most=True))
            for words, key, aim in (("GET's p99", "p99_ms", 1), ("the longest GET", "max_ms", 1.5))]


def operations_lines(figures: dict[str, Any]) -> list[str]:
    body = [[title, NAMES[name], f"{build['gigabytes']:g}", number(step["seconds"]), number(max(step.get("longest_ms", ()), default=None)),
             f"{number(step.get('errors'))} {step.get('first_error', '')}".strip()]
            for name, build in figures.items() for title, step in build["steps"].items()]
    return ["## Operations on three replicas", "", *table(["step", "system", "GB", "s", "longest pause, ms", "errors"], body),
            f"{operations.WRITERS} clients send {operations.RATE} SETs a second in all. A restore has no clients.", ""]
