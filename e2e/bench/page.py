"""Writes the figures of a run of `make bench` into docs/performance.md, its chart and the README.

Each block between `<!-- bench:NAME -->` and `<!-- /bench -->` is replaced. A block stays as it is if the run did not finish its part.
"""

import argparse
import json
import pathlib
import re
import statistics
import sys
from typing import Any

sys.dont_write_bytecode = True  # no __pycache__ beside the sources

from e2e.bench import chart, crossing_report, disk_report, footprint, growth_report, mixed_report, report, scale_out_report
from e2e.bench.tables import number, table, times

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE, CHART, README = "docs/performance.md", "docs/performance.svg", "README.md"
REPEATS = 3
SIZING_BLOCKS = ("growth", "crossing")  # the block "machine" does not describe them


class Unfit(Exception):
    """The run has no valid figures, or a page lacks a marker."""


def _version(text):
    return re.search(r"\d+(\.\d+)+", text)[0]


def _complete(figures):
    """Leaves out what a failure has cut short."""
    return {title: {name: runs if len(runs) >= REPEATS else [] for name, runs in by_system.items()}
            for title, by_system in figures.items()}


def _rows(summary):
    return [row for row in report.compare(_complete(summary["speed"])) if row["ratio"]]


def _beside(rows, other):
    return [row for row in rows if row["other"] == other]


def _overall(rows):
    """One point's ratio is too noisy for a summary."""
    ratios = [row["ratio"] for row in rows]
    return (f"Over {len(ratios)} workloads, the median rate is {statistics.median(ratios):.2f} times that of one Redis "
            f"with `appendfsync always`, and the lowest is {min(ratios):.2f} times.")


def _rates(rows):
    lowest, highest = (pick(rows, key=lambda row: row["ratio"]) for pick in (min, max))
    alternative = (f"Bar chart of the table below, as shares of Redis's rate. ERaftKDB's is lowest at {lowest['point']}, "
                   f"and highest at {highest['point']}.")
    body = [[row["point"], report.rate(row["ours"]), report.latencies(row["ours"]), report.rate(row["theirs"]), times(row["ratio"]),
             report.rate(row["kvrocks"]), report.leader_cpu(row)] for row in rows]
    return [_overall(rows), "", f"![{alternative}]({pathlib.Path(CHART).name})", "",
            *table(["point", "ops/s", "p50 / p99 ms", "Redis", "ratio", "Kvrocks", "CPU µs (Redis)"], body)]


def chart_of(rows):
    bars = [(row["point"], row["ratio"], row["kvrocks"] and row["kvrocks"]["ops_per_s"] / row["theirs"]["ops_per_s"]) for row in rows]
    return chart.svg("Operations per second, over those of one Redis that syncs every write", ("ERaftKDB", "Kvrocks"), bars)


def _kv_api(rows):
    return table(["point", "ops/s", "p50 / p99 ms", "etcd", "its p50 / p99 ms", "ratio", "CPU µs (etcd)"],
                 [[row["point"], report.rate(row["ours"]), report.latencies(row["ours"]), report.rate(row["theirs"]),
                   report.latencies(row["theirs"]), times(row["ratio"]), report.leader_cpu(row)] for row in rows])


def _growth(figures):
    ours = {step: (row["title"], row["systems"]["kdb"]) for step, row in figures.items()}
    lines = table(["CPU per command", "large case, µs", "small case, µs", "ratio"],
                  [[title, *(number(growth_report.cpu_us(runs[case])) for case in ("large", "small")), growth_report.cell(step, runs)]
                   for step, (title, runs) in ours.items() if step != "catalog"])
    if "catalog" in ours:
        title, count = ours["catalog"]
        lines += [f"{title.capitalize()}: {growth_report.cell('catalog', count)}, to all kv servers together.", ""]
    return lines


def _served_again_s(figures, killed):
    return statistics.median(run["write_s"] for run in figures["kill"][killed])


def _footprint(figures):
    single = footprint.summary(figures)
    return table(["measurement", "result"], [[f"a kv server with {footprint.KEYS:,} keys of 64 bytes", f"{number(single['kv_rss_mib'])} MiB"],
                            ["an idle client connection, in the proxy", f"{single['idle_connection_kib']:.1f} KiB"],
                            ["servers on empty directories are healthy after", f"{single['healthy_s']:.1f} s"],
                            ["writes are served again after `kill -9` of the leader", f"{_served_again_s(figures, 'one'):.1f} s"],
                            ["the same after `kill -9` of all three kv servers", f"{_served_again_s(figures, 'all'):.1f} s"]])


def _build(about: dict[str, Any]) -> str:
    return f"Measured with {about['build']}."


def _machine(about, rows):
    sync = statistics.median(row["ours"]["disk"]["p50_ms"] for row in rows)
    kvrocks = f", Kvrocks {_version(about['kvrocks'])}" if about["kvrocks"] else ""
    return [f"The figures are medians of {about['rounds']} repeats of about {about['seconds']} s. The machine has {about['cores']} cores "
            f"({about['cpu']}) and {about['file_system']['type']}, where a small fdatasync takes {sync:.2f} ms. "
            f"The peers are Redis {_version(about['redis'])}{kvrocks} and etcd {_version(about['etcd'])}. {_build(about)}", ""]


def _roughly(figure: float) -> str:
    """Keeps one digit, or two after a leading 1. The noise between runs supports no more."""
    digits = 2 if f"{figure:e}".startswith("1") else 1
    return f"{float(f'{figure:.{digits}g}'):,.10g}"


def _headline(about, rows):
    by_title = {row["point"]: row for row in rows}
    if not {"SET c=50", "GET c=50"} <= by_title.keys():
        return None
    sets, gets = (_roughly(by_title[title]["ours"]["ops_per_s"]) for title in ("SET c=50", "GET c=50"))
    ratios = [row["ratio"] for row in _beside(rows, "redis")]
    text = (f"Three replicas serve about {sets} SET/s and {gets} GET/s to 50 connections, on {about['cores']} cores that clients and "
            f"servers share. Compared with one Redis that syncs every write, the median of {len(ratios)} workloads is about "
            f"{_roughly(statistics.median(ratios))} times as fast, and the worst {min(ratios):.2f} times.")
    if {"BullMQ", "Sidekiq"} <= by_title.keys():
        text += (f" The job queue BullMQ reaches about {_roughly(by_title['BullMQ']['ratio'])} of its rate on that Redis, "
                 f"and Sidekiq {_roughly(by_title['Sidekiq']['ratio'])}.")
    return [text, ""]


def blocks(summary):
    """Returns (page, name of the block) -> its lines. They are empty or None if the run lacks that part."""
    about = summary["about"]
    if about["quick"] or about["rounds"] < REPEATS or not about["all_points"]:
        raise Unfit(f"the page takes only runs of {REPEATS} repeats or more, without --quick, --points, --aims or --systems")
    summary = summary | {part: {} for part in ("speed", "growth", "footprint", "small_memory", "scale_out", "crossing", *disk_report.PARTS)
                         if part not in summary["finished"]}
    rows = _rows(summary)
    redis, etcd = _beside(rows, "redis"), _beside(rows, "etcd")
    has_footprint = {"memory", "idle_connection_bytes", "kill"} <= summary["footprint"].keys()
    return {(PAGE, "machine"): redis and _machine(about, redis), (PAGE, "rates"): redis and _rates(redis),
            (PAGE, "kv-api"): etcd and _kv_api(etcd), (PAGE, "growth"): summary["growth"] and _growth(summary["growth"]),
            (PAGE, "footprint"): _footprint(summary["footprint"]) if has_footprint else None, (README, "headline"): _headline(about, rows),
            **{(PAGE, part): disk_report.page_lines(part, _complete(summary[part])) for part in disk_report.PARTS},
            (PAGE, "small_memory"): mixed_report.page_lines(summary["small_memory"]),
            (PAGE, "scale_out"): scale_out_report.page_lines(summary["scale_out"]),
            (README, "scale_out_headline"): scale_out_report.headline(summary["scale_out"]),
            (PAGE, "crossing"): crossing_report.page_lines(summary["crossing"])}


def with_block(text, name, lines):
    start, end = f"<!-- bench:{name} -->\n", "<!-- /bench -->"
    before, _, rest = text.partition(start)
    old, found, after = rest.partition(end)
    if not found or "<!-- bench:" in old:
        raise Unfit(f"the markers of the block {name} are missing")
    return before + start + "\n".join(["", *lines, end]) + after


def refresh(root, summary):
    """Returns the names of the blocks that stay as they were. Writes nothing if it raises Unfit."""
    files, kept = {path: (root / path).read_text() for path in (PAGE, README)}, []
    for (path, name), lines in blocks(summary).items():
        if lines:
            # The block "machine" comes first. A table from another build than that block's names its own.
            described = _build(summary["about"]) in files[PAGE].partition("<!-- /bench -->")[0] and name not in SIZING_BLOCKS
            if path == PAGE and name != "machine" and not described:
                lines = [*lines, _build(summary["about"]), ""]
            files[path] = with_block(files[path], name, lines)
        else:
            kept.append(name)
    if "rates" not in kept:
        files[CHART] = chart_of(_beside(_rows(summary), "redis"))
    for path, text in files.items():
        (root / path).write_text(text)
    return kept


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("summary", type=pathlib.Path, nargs="?", default=ROOT / "build/bench/summary.json")
    try:
        summary = json.loads(parser.parse_args().summary.read_text())
        kept = refresh(ROOT, summary)
    except (Unfit, OSError, json.JSONDecodeError) as error:
        print(f"page: {error}", file=sys.stderr)
        return 1
    for failure in summary["not_measured"]:
        print(f"page: left out: {failure}", file=sys.stderr)
    for name in kept:
        print(f"page: the block {name} keeps its old figures: the run lacks them", file=sys.stderr)
    return 0


if __name__ == "__main__":
    sys.exit(main())
