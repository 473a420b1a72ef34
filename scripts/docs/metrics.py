#!/usr/bin/env python3
"""Checks the tables of docs/metrics.md against the code; --write generates them.

A metric is a string literal "kdb_..." or "process_..." followed by its help text, as an argument or as the next constant. Counters, and only
they, end in _total; latencies end in _seconds.

In the page, each table follows a line `<!-- metrics: PREFIX... -->`. A metric goes into the table with the longest matching prefix.

The page marks the metrics in UNSTABLE. No alert, dashboard or other page may name one of them.
"""

import pathlib
import re
import sys

STRING = r'"((?:[^"\\]|\\.)*)"'
NAME = r'"((?:kdb|process)_[a-z0-9_]+)"'
METRIC = re.compile(NAME + r'\s*[,;]\s*(?:constexpr char \w+\[\] =\s*)?((?:' + STRING + r'\s*)+)')
TABLE = re.compile(r"^<!-- metrics: (.*) -->\n(?:\n(?:\|.*\n)+)?", re.MULTILINE)
PAGE = pathlib.Path("docs/metrics.md")
# Only developers need these metrics, so a release may rename or remove them.
UNSTABLE = frozenset("""
    kdb_admin_connections_displaced_total kdb_apply_batches_total kdb_apply_entries_total kdb_apply_log_time_seconds kdb_apply_repeats_total
    kdb_apply_sessions kdb_apply_write_entries kdb_meta_catalog_sent_bytes_total kdb_meta_catalogs_sent_total
    kdb_proxy_answer_timeouts_total kdb_proxy_arriving_reply_bytes kdb_proxy_batch_ops kdb_proxy_batches_total kdb_proxy_script_tries_total
    kdb_proxy_sessions_expired_total kdb_proxy_sessions_opened_total kdb_proxy_shard_connects_total kdb_pubsub_feeds
    kdb_raft_aborted_proposals_total kdb_raft_append_seconds kdb_raft_apply_entries kdb_raft_apply_seconds kdb_raft_entries_per_fsync
    kdb_raft_flushes_total kdb_raft_last_index kdb_raft_late_ticks_total kdb_raft_log_disk_reads_total kdb_raft_mailbox_seconds
    kdb_raft_messages_dropped_total kdb_raft_messages_sent_total kdb_raft_read_index_seconds kdb_raft_reads_per_round
    kdb_raft_received_dropped_total kdb_raft_refused_proposals_total kdb_raft_streams_opened_total kdb_read_ops_total kdb_read_seconds
    kdb_read_ticks_total kdb_server_connections_accepted_total kdb_shard_batches_refused_total kdb_shard_prefetch_dropped_entries_total
    kdb_shard_prefetched_commands_total kdb_shard_read_seconds kdb_shard_reply_bytes kdb_shard_request_bytes kdb_shard_streams
    kdb_snapshot_copies_total
""".split())
# The files from which users learn of metrics, besides PAGE.
FOR_USERS = ("README.md", "docs/*.md", "charts/eraftkdb-operator/dashboards/*.json", "charts/eraftkdb-operator/files/alerts.yaml")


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


def with_marks(metrics: dict[str, str], unstable: frozenset[str]) -> dict[str, str]:
    """Marks the rows of unstable metrics. e2e/releases/names.py reads the mark."""
    return {name: row.removesuffix(" |\n") + ". **Unstable** |\n" if name in unstable else row for name, row in metrics.items()}


def check_unstable(root: pathlib.Path, metrics: dict[str, str], unstable: frozenset[str]) -> list[str]:
    errors = [f"scripts/docs/metrics.py: UNSTABLE has {name}, which is no metric" for name in sorted(unstable - metrics.keys())]
    for path in sorted(path for pattern in FOR_USERS for path in root.glob(pattern)):
        named = set(re.findall(r"\b(kdb_\w+?)(?:_bucket|_count|_sum)?\b", TABLE.sub("", path.read_text())))
        errors += [f"{path.relative_to(root)}: names the unstable metric {name}" for name in sorted(named & unstable)]
    return errors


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
    errors += check_unstable(pathlib.Path("."), metrics, UNSTABLE)
    page, unplaced = with_tables(PAGE.read_text(), with_marks(metrics, UNSTABLE))
    errors += [f"{PAGE}: no table has a prefix of {name}" for name in unplaced]
    if "--write" in sys.argv:
        PAGE.write_text(page)
    if page != PAGE.read_text():
        errors.append(f"{PAGE} differs from the code: run scripts/docs/metrics.py --write")
    print("\n".join(errors) if errors else f"metrics: {len(metrics)} listed, all in the code")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
