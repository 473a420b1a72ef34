#!/usr/bin/env python3
"""Unit tests of metrics.py."""

import pathlib
import tempfile
import unittest

import metrics

HEAD = "\n| Metric | Type | Meaning |\n| --- | --- | --- |\n"


def registered(source: str) -> tuple[dict[str, str], list[str]]:
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        (root / "pkg").mkdir()
        (root / "pkg/a.cc").write_text(source)
        return metrics.registered(root)


class MetricsTest(unittest.TestCase):
    def test_reads_types_and_help_from_arguments_and_constants(self) -> None:
        rows, errors = registered('''constexpr char kA[] = "kdb_a"; constexpr char kAHelp[] = "A"; AddSizes(kA, kAHelp);
            AddCounter("kdb_b_total", "Two " "parts"); AddGauge("kdb_c_seconds", "C."); AddLatency("kdb_d_seconds", "D");''')
        self.assertEqual(errors, [])
        self.assertEqual(list(rows.values()), ["| `kdb_a` | histogram | A |\n", "| `kdb_b_total` | counter | Two parts |\n",
                                               "| `kdb_c_seconds` | gauge | C |\n", "| `kdb_d_seconds` | histogram | D |\n"])

    def test_refuses_wrong_names_and_missing_help(self) -> None:
        for source in ('AddCounter("kdb_a", "A")', 'AddGauge("kdb_a_total", "A")', 'AddGauge("kdb_a", help)'):
            self.assertEqual(len(registered(source)[1]), 1, source)

    def test_the_longest_prefix_chooses_the_table_and_prose_stays(self) -> None:
        rows = {"kdb_ab": "| ab |\n", "kdb_a": "| a |\n", "kdb_x": "| x |\n"}
        page, unplaced = metrics.with_tables("<!-- metrics: kdb_a -->\n\n| old |\n\nText\n\n<!-- metrics: kdb_ab -->\n", rows)
        self.assertEqual(page, f"<!-- metrics: kdb_a -->\n{HEAD}| a |\n\nText\n\n<!-- metrics: kdb_ab -->\n{HEAD}| ab |\n")
        self.assertEqual(unplaced, ["kdb_x"])
        self.assertEqual(metrics.with_tables(page, rows)[0], page)

    def test_only_unstable_metrics_are_marked(self) -> None:
        self.assertEqual(metrics.with_marks({"kdb_a": "| a | A |\n", "kdb_b": "| b | B |\n"}, frozenset({"kdb_a"})),
                         {"kdb_a": "| a | A. **Unstable** |\n", "kdb_b": "| b | B |\n"})

    def test_an_unstable_metric_exists_and_only_its_table_names_it(self) -> None:
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / "docs").mkdir()
        (root / "docs/metrics.md").write_text(f"<!-- metrics: kdb_ -->\n{HEAD}| `kdb_a` |\n| `kdb_b` |\n\nSee `kdb_a_total`.\n")
        (root / "docs/alerts.md").write_text("rate(kdb_b_bucket[5m])")
        self.assertEqual(metrics.check_unstable(root, {"kdb_a": "", "kdb_b": ""}, frozenset({"kdb_a", "kdb_b", "kdb_c"})),
                         ["scripts/docs/metrics.py: UNSTABLE has kdb_c, which is no metric", "docs/alerts.md: names the unstable metric kdb_b"])


if __name__ == "__main__":
    unittest.main()
