#!/usr/bin/env python3
"""dashboards.py ROOT: checks the Grafana dashboards and alert rules of charts/eraftkdb-operator.

Every query may use only metrics of pkg/obs/metrics.txt, recorded series, and `up`. Variables of queries exist, and panels have a
unit and ids of their own. No stat looks healthy without data. Each alert has a test, and a runbook_url that leads to a heading.
"""

import json
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import Any

import yaml  # type: ignore[import]  # Debian has no stubs for it

import links

CHART = pathlib.Path("charts/eraftkdb-operator")
METRICS = pathlib.Path("pkg/obs/metrics.txt")
ALERT_TESTS = pathlib.Path("charts/testdata/alerts_test.yaml")
PARTS_OF_HISTOGRAM = re.compile(r"_(bucket|sum|count)$")

STRINGS = re.compile(r'"(?:[^"\\]|\\.)*"')
LABELS = re.compile(r"\{[^}]*\}|\[[^]]*\]|\b(?:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)")
NAMES = re.compile(r"(?<![\w$.:])[a-zA-Z_][\w:]*(?![\w:]|\s*\()")
OPERATORS = {"and", "or", "unless", "bool", "offset", "by", "without"}
VARIABLES = re.compile(r"\$\{?([a-zA-Z_]\w*)")


def metrics_of(query: str) -> set[str]:
    """The metrics that a PromQL query reads."""
    return set(NAMES.findall(LABELS.sub(" ", STRINGS.sub('""', query)))) - OPERATORS


def unknown_metrics(query: str, known: set[str]) -> Iterator[str]:
    for metric in sorted(metrics_of(query)):
        if metric not in known and PARTS_OF_HISTOGRAM.sub("", metric) not in known:
            yield f"no such metric: {metric}"


def stat_faults(panel: dict[str, Any]) -> Iterator[str]:
    """The ways in which a stat would hide that its series are absent."""
    if any("vector(" in target["expr"] for target in panel["targets"]):
        yield "vector() shows a number where there is no data"
    if not all(target.get("instant") for target in panel["targets"]):
        yield "needs an instant query, or it shows an old value"
    steps = panel["fieldConfig"].get("defaults", {}).get("thresholds", {}).get("steps", [{"color": "green"}])
    if steps[0]["color"] == "green":
        yield "its base colour makes No data green"


def dashboard_faults(dashboard: dict[str, Any], known: set[str]) -> Iterator[str]:
    """What is wrong with a dashboard."""
    variables = {variable["name"] for variable in dashboard["templating"]["list"]}
    panels = dashboard["panels"]
    if len({panel["id"] for panel in panels}) < len(panels):
        yield "two panels have the same id"
    for panel in panels:
        if panel["type"] == "row":
            if "repeat" in panel and panel["repeat"] not in variables:
                yield f"{panel['title']}: no such variable: {panel['repeat']}"
            continue
        if '"unit"' not in json.dumps(panel["fieldConfig"]) and panel["type"] != "state-timeline":
            yield f"{panel['title']}: no unit"
        if panel["type"] == "stat":
            yield from (f"{panel['title']}: {fault}" for fault in stat_faults(panel))
        for target in panel["targets"]:
            used = {name for name in VARIABLES.findall(target["expr"]) if not name.startswith("__")}
            faults = [f"no such variable: {name}" for name in sorted(used - variables)]
            for fault in [*faults, *unknown_metrics(target["expr"], known)]:
                yield f"{panel['title']}: {fault}"


def alert_faults(rule: dict[str, Any], known: set[str], root: pathlib.Path, tests: str) -> Iterator[str]:
    """What is wrong with an alert rule. `tests` is the text of promtool's tests."""
    yield from unknown_metrics(rule["expr"], known)
    if not rule.get("for") or "severity" not in rule["labels"]:
        yield "needs `for` and a severity"
    if not re.search(rf"alertname(: |=\"){rule['alert']}\b", tests):
        yield "has no test"
    runbook = rule["annotations"].get("runbook_url", "")
    if not runbook.startswith("docs/alerts.md#"):
        yield "needs a runbook_url to a section of docs/alerts.md"
    elif fault := links.fault(root / "README.md", runbook):
        yield f"{runbook}: {fault}"


def main() -> int:
    root = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else ".")
    known = {line.split(":")[0] for line in (root / METRICS).read_text().splitlines()} | {"up"}
    rules = [rule for group in yaml.safe_load((root / CHART / "files/alerts.yaml").read_text())["groups"] for rule in group["rules"]]
    known |= {rule["record"] for rule in rules if "record" in rule}
    tests = (root / ALERT_TESTS).read_text()
    faults = []
    dashboards = sorted((root / CHART / "dashboards").glob("*.json"))
    for path in dashboards:
        faults += [f"{path.name}: {fault}" for fault in dashboard_faults(json.loads(path.read_text()), known)]
    for rule in rules:
        if "record" in rule:
            faults += [f"{rule['record']}: {fault}" for fault in unknown_metrics(rule["expr"], known)]
        else:
            faults += [f"{rule['alert']}: {fault}" for fault in alert_faults(rule, known, root, tests)]
    print("\n".join(faults) if faults else f"dashboards: {len(dashboards)} dashboards and {len(rules)} rules use listed metrics")
    return 1 if faults or not dashboards else 0


if __name__ == "__main__":
    sys.exit(main())
