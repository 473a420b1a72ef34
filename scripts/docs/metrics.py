#!/usr/bin/env python3
"""Checks the tables of docs/metrics.md against the code; --write generates them.

A metric is a string literal "kdb_..." or "process_..." followed by its help text, as an argument or as the next constant. Counters, and only
they, end in _total; latencies end in _seconds.

In the page, each table follows a line `<!-- metrics: PREFIX... -->`. A metric goes into the table with the longest matching prefix.
"""

import pathlib
import re
import sys

STRING = r'"((?:[^"\\]|\\.)*)"'
NAME = r'"((?:kdb|process)_[a-z0-9_]+)"'
METRIC = re.compile(NAME + r'\s*[,;]\s*(?:constexpr char \w+\[\] =\s*)?((?:' + STRING + r'\s*)+)')
TABLE = re.compile(r"^<!-- metrics: (.*) -->\n(?:\n(?:\|.*\n)+)?", re.MULTILINE)
PAGE = pathlib.Path("docs/metrics.md")


def type_of(name: str, source: str) -> str:
    """Returns the Prometheus type of a metric that `source` registers."""
    spellings = "|".join([f'"{name}"', *re.findall(rf'(\w+)\[\] =\s*"{name}"', source)])
    if re.search(rf"Add(?:Latency|Sizes)\(\s*(?:{spellings}),", source):
        return "histogram"
    return "counter" if name.endswith("_total") else "gauge"


def registered(root: pathlib.Path) -> tuple[dict[str, str], list[str]]:
    """Returns each metric's table row by name, and the violations of the naming rules."""
    metrics, errors = {}, []
    for path in sorted(path for folder in ("pkg", "operator", "cmd") for path in root.glob(f"{folder}/**/*.[ch]*")):
        if path.name.endswith(("_test.cc", "_test.h")):
            continue
        text = path.read_text()
        found = METRIC.findall(text)
        for name in set(re.findall(NAME, text)) - {match[0] for match in found}:
            errors.append(f"{path}: {name} has no help text after it")
        for name, help_text, _ in found:
            metrics[name] = f"| `{name}` | {type_of(name, text)} | {''.join(re.findall(STRING, help_text)).rstrip('.')} |\n"
        for name in re.findall(r'AddCounter\(\s*"([^"]+)"', text):
            if not name.endswith("_total"):
                errors.append(f"{path}: {name}: a counter's name ends in _total")
        for name in re.findall(r'Add(?:Gauge|Latency|Sizes)\(\s*"([^"]+)"', text):
            if name.endswith("_total"):
                errors.append(f"{path}: {name}: only a counter's name ends in _total")
    return metrics, errors


def with_tables(page: str, metrics: dict[str, str]) -> tuple[str, list[str]]:
    """Returns the page with new tables, and the metrics that fit no table."""
    prefixes = " ".join(TABLE.findall(page)).split()
    prefix_of = {name: max(filter(name.startswith, prefixes), key=len, default="") for name in sorted(metrics)}

    def table(match: re.Match[str]) -> str:
        rows = "".join(metrics[name] for name, prefix in prefix_of.items() if prefix in match[1].split())
        return f"<!-- metrics: {match[1]} -->\n\n| Metric | Type | Meaning |\n| --- | --- | --- |\n{rows}"

    return TABLE.sub(table, page), [name for name, prefix in prefix_of.items() if not prefix]


def main() -> int:
    metrics, errors = registered(pathlib.Path("."))
    page, unplaced = with_tables(PAGE.read_text(), metrics)
    errors += [f"{PAGE}: no table has a prefix of {name}" for name in unplaced]
    if "--write" in sys.argv:
        PAGE.write_text(page)
    if page != PAGE.read_text():
        errors.append(f"{PAGE} differs from the code: run scripts/docs/metrics.py --write")
    print("\n".join(errors) if errors else f"metrics: {len(metrics)} listed, all in the code")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
