#!/usr/bin/env python3
"""Unit tests of manual.py."""

import pathlib
import tempfile
import unittest

import manual

HELP = """The proxy.
Usage: kdb-proxy [OPTIONS]

Options:
  -h,--help                   Print this help message and exit
  --config TEXT               YAML file of settings
  --listen                    host:port [127.0.0.1:6379]
  --meta                      host:port of meta servers, comma-separated
  --drain                     How long to wait [3600s]
"""
PAGE = """# Configuration

| values | examples |
| --- | --- |
| sizes | `128MiB` |

## All servers

| setting | default | |
| --- | --- | --- |
| listen | kv 127.0.0.1:8088, proxy 127.0.0.1:6379 | |

## kdb-kv and kdb-proxy

| setting | default | |
| --- | --- | --- |
| meta, drain | none, 1h | |

## kdb-kv

| setting | default | |
| --- | --- | --- |
| memtable | 64MiB | |
"""


class SettingsTest(unittest.TestCase):
    def errors(self, page: str) -> list[str]:
        with tempfile.TemporaryDirectory() as folder:
            program = pathlib.Path(folder) / "kdb-proxy"
            program.write_text(f"#!/bin/sh\ncat <<'end'\n{HELP}end\n")
            program.chmod(0o755)
            return [error.removeprefix("docs/configuration.md: kdb-proxy: ") for error in manual.check_settings(page, program)]

    def test_the_page_is_right(self) -> None:
        self.assertEqual(self.errors(PAGE), [])

    def test_a_setting_is_missing_or_unknown(self) -> None:
        self.assertEqual(self.errors(PAGE.replace("| listen", "| port")), ["lacks listen", "there is no port"])

    def test_a_default_is_wrong(self) -> None:
        self.assertEqual(self.errors(PAGE.replace("none, 1h", "a:1, 1h").replace("proxy 127.0.0.1:6379", "proxy :6379")),
                         ["listen is 127.0.0.1:6379 by default, not :6379", "meta is empty by default, not a:1"])


class CommandsTest(unittest.TestCase):
    ROWS = ('kStrings.Read("get", 2), kStrings\n  .Write("append", 3), kConnection.Other("client", -2), kConnection.Other("ping", -1),'
            'kConnection.Other("client|no-evict", 3), kConnection.Other("client|help", 2)')
    PAGE = ("# Commands\n\n| family | commands |\n| --- | --- |\n| strings | APPEND GET |\n"
            "| connection | PING, CLIENT NO-EVICT |\n\nSET is not in the table.\n")

    def test_the_table_is_generated(self) -> None:
        self.assertEqual(manual.with_command_table(self.PAGE.replace("GET", "SET"), self.ROWS), self.PAGE)

    def test_a_stale_table_and_a_new_family_are_found(self) -> None:
        self.assertEqual(manual.check_commands(self.PAGE, self.ROWS), [])
        self.assertIn("out of date", manual.check_commands(self.PAGE.replace("GET", "SET"), self.ROWS)[0])
        self.assertIn("lacks Vectors", manual.check_commands(self.PAGE, self.ROWS + 'kVectors.Read("vcard", 2)')[0])


class MetricsTest(unittest.TestCase):
    def test_metrics(self) -> None:
        listing = "kdb_raft_term: Current term\nkdb_disk_level: 0: enough space\n"
        self.assertEqual(manual.check_metrics("`kdb_raft_*` and `kdb_disk_level{kdb_eraft_io_group=\"1\"} > 0`", listing), [])
        self.assertEqual(manual.check_metrics("kdb_wal_* kdb_disk_lev kdb_raft_term", listing),
                         ["kdb_disk_lev: no such metric", "kdb_wal_*: no such metric"])


class ReasonsTest(unittest.TestCase):
    def test_reasons(self) -> None:
        sources = 'return Wait("Creating", "x"); return Problem{\n  "DiskFull", text}; return a ? "QuotaExceeded" : "PodsRefused";'
        page = "| reason | what to do |\n| --- | --- |\n| Creating, PodsRefused | wait |\n| DiskFull | A |\n\n| Gone | |\n"
        self.assertEqual(manual.check_reasons(page, sources), [])
        self.assertEqual(manual.check_reasons(page.replace("DiskFull", "DiskLost"), sources),
                         ["docs/kubernetes-reference.md: lacks the reason DiskFull",
                          "docs/kubernetes-reference.md: there is no reason DiskLost"])


class ListsTest(unittest.TestCase):
    def test_commands_of_kdbctl(self) -> None:
        usage = "Options:\n  --meta TEXT\n\nSubcommands:\n  shard      Groups\n  get        Print\n  log-level  Change\n             it\n"
        page = ("# Operations\n\n| command | |\n| --- | --- |\n| `kdbctl shard ...` | `join` |\n| `kdbctl get`, `log-level` | |\n\n"
                "| `kdbctl other` | |\n")
        self.assertEqual(manual.check_kdbctl(page, usage), [])
        self.assertEqual(manual.check_kdbctl(page, usage.replace("get", "join")),
                         ["docs/operations.md: kdbctl: lacks join", "docs/operations.md: kdbctl: there is no get"])

    def test_packages(self) -> None:
        pkg = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (pkg / "README.md").write_text("# Packages\n\n| layer | package |\n| --- | --- |\n| A | [kv](kv/README.md) |\n| | base |\n| | old |\n")
        for name in ("kv", "kv/store", "base", "testing/sim"):
            (pkg / name).mkdir(parents=True)
            (pkg / name / "CMakeLists.txt").touch()
        (pkg / "kv/moves").mkdir()
        self.assertEqual(manual.check_packages(pkg), ["pkg/README.md: lacks kv/store", "pkg/README.md: there is no old"])


if __name__ == "__main__":
    unittest.main()
