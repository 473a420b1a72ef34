#!/usr/bin/env python3
"""Unit tests of manual.py and manual_blocks.py."""

import os
import pathlib
import tempfile
import unittest
from unittest import mock

import manual
import manual_blocks

HELP = """A server.

Usage: server [OPTIONS]

Options:
  -h, --help        Show this help
  --config FILE     YAML file of settings
  --listen ADDRESS  Where to listen [:{}]
"""
TICK, META = "  --tick DURATION  A tick [50ms]\n", "  --meta LIST  Meta servers\n"
USAGES = {"kdb-kv": HELP.format(1) + TICK + META + "  --memtable SIZE  A buffer [15MiB]\n", "kdb-meta": HELP.format(2) + TICK,
          "kdb-proxy": HELP.format(3) + META}


def body(table: str) -> list[str]:
    return table.split("\n")[2:]


class SettingsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.page = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "page.md"
        self.blocks = manual_blocks.settings_blocks(USAGES, {"memtable"})
        self.page.write_text("".join(f"Prose.\n<!-- generated:{name} -->\n<!-- /generated -->\n" for name in self.blocks))
        manual.update(self.page, self.blocks, write=True)

    def assert_stale_after(self, old: str, new: str) -> None:
        self.page.write_text(changed := self.page.read_text().replace(old, new))
        self.assertIn("out of date", manual.update(self.page, self.blocks, write=False)[0])
        self.assertEqual(self.page.read_text(), changed)

    def test_the_page_is_right(self) -> None:
        self.assertEqual(manual.update(self.page, self.blocks, write=False), [])
        self.assertEqual(self.page.read_text().count("Prose."), len(self.blocks))

    def test_a_setting_is_missing_or_unknown(self) -> None:
        self.assert_stale_after("`listen`", "`port`")
        with self.assertRaisesRegex(ValueError, "no setting cache"):
            manual_blocks.settings_blocks(USAGES, {"cache"})

    def test_a_default_is_wrong(self) -> None:
        self.assert_stale_after("50ms", "60ms")

    def test_a_lost_marker_is_refused(self) -> None:
        with self.assertRaisesRegex(ValueError, "needs the generated blocks"):
            manual_blocks.with_blocks(self.page.read_text().replace("<!-- /generated -->", "", 1), self.blocks)

    def test_shared_settings_are_listed_once(self) -> None:
        self.assertEqual({name: body(table) for name, table in self.blocks.items()}, {
            "all-servers": ["| `listen` | kv `:1`, meta `:2`, proxy `:3` | Where to listen |"],
            "kdb-kv-and-kdb-meta": ["| `tick` | `50ms` | A tick |"],
            "kdb-kv": ["| `memtable` | `15MiB` ([varies](#memory)) | A buffer |", "| `meta` |  | Meta servers |"],
            "kdb-meta": [], "kdb-proxy": ["| `meta` |  | Meta servers |"]})

    def test_help_does_not_depend_on_the_caller(self) -> None:
        program = self.page.with_name("program")
        program.write_text('#!/bin/sh\necho "$* $KDB_MEMORY_LIMIT$KDB_META"\n')
        program.chmod(0o755)
        with mock.patch.dict(os.environ, KDB_MEMORY_LIMIT="1GiB", KDB_META="a:1"):
            self.assertEqual(manual.help_of(program, ["get"]), "get --help 512MiB\n")

    def test_plain_text_is_not_taken_for_markdown(self) -> None:
        self.assertEqual(body(manual_blocks.table(["a"], [[manual_blocks.prose("a*\n <b> c|d `e*` --f-g")]])),
                         [r"| a\* &lt;b> c\|d `e*` `--f-g` |"])


class FieldsTest(unittest.TestCase):
    def test_fields(self) -> None:
        item = {"required": ["id"], "properties": {"id": {"enum": [1, 3], "description": "Id."}}}
        fields = {"on": {"type": "boolean", "default": False, "description": "On."}, "groups": {"items": item, "description": "All."},
                  "podTemplate": {"default": {}, "description": "Pods.", **item}}
        self.assertEqual(body(manual_blocks.field_table(fields, {})),
                         ["| `on` | boolean; default `false` | On. |", "| `groups` | list | All. |",
                          "| `groups[].id` | `1`, `3`; required | Id. |", "| `podTemplate` | [podTemplate](#podtemplate) | Pods. |"])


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

    def test_a_marker_names_no_metric(self) -> None:
        self.assertEqual(manual.check_metrics("<!-- metrics: kdb_a_ -->", ""), [])

    def test_the_series_of_a_histogram(self) -> None:
        self.assertEqual(manual.check_metrics("kdb_a_seconds_sum kdb_b_count", "kdb_a_seconds"), ["kdb_b_count: no such metric"])


class ReasonsTest(unittest.TestCase):
    def test_reasons(self) -> None:
        sources = 'return Wait("Creating", "x"); return Problem{\n  "DiskFull", text}; return a ? "QuotaExceeded" : "PodsRefused";'
        page = "| reason | what to do |\n| --- | --- |\n| Creating, PodsRefused | wait |\n| DiskFull | A |\n\n| Gone | |\n"
        self.assertEqual(manual.check_reasons(page, sources), [])
        self.assertEqual(manual.check_reasons(page.replace("DiskFull", "DiskLost"), sources),
                         ["docs/kubernetes-reference.md: lacks the reason DiskFull",
                          "docs/kubernetes-reference.md: there is no reason DiskLost"])


class FloorTest(unittest.TestCase):
    HEADER = 'inline constexpr FeatureVersions kFloor{.meta = 8, .groups = 15, .release = "0.10.0"};'

    def test_older_releases_and_feature_versions_are_found(self) -> None:
        for text in ("Proxies of 0.9.0.", "`v0.3.1-minimal`", "Feature version 14", "[feature version](a.md#b) 13", "apply level 7",
                     "below feature version 15"):
            self.assertEqual(len(manual.check_floor(text, self.HEADER)), 1, text)

    def test_the_floor_and_other_numbers_are_allowed(self) -> None:
        text = "0.10.0, 0.11.0, Redis 7.0.1.2, 10.0.0.2, 0.0.0.0, 0.25 s, feature version 15, below feature version 16"
        self.assertEqual(manual.check_floor(text, self.HEADER), [])

    def test_a_header_without_the_floor_is_refused(self) -> None:
        with self.assertRaisesRegex(ValueError, "cannot read kFloor"):
            manual.check_floor("", "")


class ListsTest(unittest.TestCase):
    def test_commands_of_kdbctl(self) -> None:
        usages = {"kdbctl": "Usage: kdbctl COMMAND\n\nInspect:\n  log-level  Show\n\nOptions:\n  --json  As JSON\n",
                  "log-level": "Show\n\nOptions:\n  --json  As JSON\n  --wait TIME  Wait [1s]\n\nExamples:\n  kdbctl log-level  # safe\n"}
        self.assertEqual(list(manual_blocks.command_sections(lambda command: usages[command[-1]], ["kdbctl"], set())), [
            "## kdbctl", "```\nUsage: kdbctl COMMAND\n```",
            "| Inspect | description |\n| --- | --- |\n| [`log-level`](#kdbctl-log-level) | Show |",
            "| Options | description |\n| --- | --- |\n| `--json` | As JSON |", "### kdbctl log-level", "Show",
            "| Options | description |\n| --- | --- |\n| `--wait TIME` | Wait (default `1s`) |", "```sh\nkdbctl log-level  # safe\n```"])

    def test_a_long_table_of_options_is_shown_once(self) -> None:
        long, short = (manual_blocks.table(["S3"], [["x"]] * rows) for rows in (7, 1))
        self.assertEqual(manual_blocks.cli_block(["## a b", long, short, "## a c", long, short]).split("\n\n"),
                         ["## a b", long, short, "## a c", "S3: see the table of [a b](#a-b).", short])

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
