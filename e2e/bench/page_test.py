"""Tests of the manual's tables and chart, and of the reports on growth, with made-up summaries."""

import pathlib
import shutil
import tempfile
import unittest
from xml.etree import ElementTree

from e2e.bench import builds, chart, growth_report, page, report, scale_out_test

SVG = "{http://www.w3.org/2000/svg}"


def repeats(*rates, **more):
    return [{"round": number, "ops_per_s": rate, "all_ops": 1000, "load_before": 0.5, "disk": {"p50_ms": 0.25, "p99_ms": 1},
             "leader": "kv-0", "processes": {"kv-0": {"cpu_s": 0.5, "context_switches": 10}}, **more} for number, rate in enumerate(rates, 1)]


def timed(*rates):
    return repeats(*rates, p50_ms=1, p99_ms=2.5)


def cases(small, large):
    return {"small": [{"cpu_us": us} for us in small], "large": [{"cpu_us": us} for us in large]}


def logged(entries, p50_ms):
    return repeats(200, 200, 200, p50_ms=p50_ms, p99_ms=9, processes={"kv-0": {"cpu_s": 0.1, "entries": entries}, "kv-1": {"cpu_s": 7}})


def cold(*rates, in_flight):
    return repeats(*rates, in_flight=in_flight, reads_per_op=1, cached_p99_ms=40 / in_flight)


def mixed_run(*longest_ms):
    """The run has a second for each argument, and a sample of the first second only."""
    kind = {"ops": 300, "p50_ms": 1, "p99_ms": 8, "max_ms": max(longest_ms), "timeline": [{"ops": 100, "p99_ms": 8, "max_ms": ms} for ms in longest_ms]}
    return {"gigabytes": 1.3, "limit_mib": 128, "seconds": len(longest_ms), "began_at": 60, "get": kind, "set": kind, "errors": 0,
            "first_error": "", "kills": 0, "cpu_s": 0.03, "load": {"seconds": 9, "errors": 0, "settle_s": 2}, "before": {},
            "samples": [{"second": 0, "anonymous_bytes": 90 << 20, "disk_bytes": 1_500_000_000}]}


def made_up():
    kills = [{"write_s": s, "ready_s": 9} for s in (3, 1, 2)]
    return {
        "about": {"quick": False, "all_points": True, "date": "d", "commit": "c", "build": builds.SHIPPED,
                  "cpu": "Some CPU", "cores": 4, "kernel": "6", "rounds": 3, "seconds": 2,
                  "file_system": {"type": "ext4", "device": "/dev/vda"}, "redis": "Redis server v=7.4.7", "etcd": "etcd Version: 3.4.23",
                  "kvrocks": "kvrocks version 2.14.0 (commit 2f)", "baseline": "v1"},
        "speed": {"SET c=50": {"kvrocks": timed(100, 200, 300), "redis": timed(1000, 2000, 9000), "kdb": timed(5000, 1100, 10)},
                  "GET c=50": {"kvrocks": timed(4000, 4000, 4000), "redis": timed(4000, 4000, 4000), "kdb": timed(3000, 3000, 3000)},
                  "BullMQ": {"redis": repeats(100, 100, 100), "kdb": repeats(70, 70, 70), "baseline": repeats(40, 40, 40)},
                  "KV API put c=50": {"etcd": timed(10, 10, 10), "kdb": timed(35, 35, 35)}},
        "growth": {"library": {"title": "FCALL", "systems": {"kdb": cases((10, 20, 90), (5, 28, 30)), "baseline": cases([10], [310])}},
                   "catalog": {"title": "catalog bytes", "systems": {"kdb": 250_000_000, "baseline": 4_400_000_000}}},
        "footprint": {"healthy_ms": [700], "idle_connection_bytes": 2048, "memory": {"kv-0": {"rss": 300 << 20}},
                      "kill": {"one": kills, "all": kills[:1]}},
        "standalone": {"GET c=1": {"kvrocks": timed(5, 5, 5), "redis": timed(9, 9, 9), "kdb": timed(1, 3, 8)}},
        "slow_syncs": {"push to blocked pop": {"redis": timed(400, 400, 400), "kdb": logged(1100, 1.7), "baseline": logged(3000, 2.8)}},
        "slow_reads": {"cold GET c=50": {"kvrocks": cold(40, 40, 40, in_flight=5), "kdb": cold(80, 70, 90, in_flight=20),
                                         "baseline": cold(10, 10, 10, in_flight=1)}},
        "small_memory": {"kdb": mixed_run(150, 20, 400), "kvrocks": mixed_run(10, 20, 200)},
        "scale_out": scale_out_test.made_up(), "snapshot": {}, "not_measured": [],
        "finished": ["speed", "growth", "footprint", "standalone", "slow_syncs", "slow_reads", "small_memory", "scale_out"]}


class SummaryTest(unittest.TestCase):
    def setUp(self):
        self.summary = made_up()
        self.rows = report.compare(self.summary["speed"])
        self.summary["verdicts"] = report.verdicts(self.rows, {}, growth_report.targets(self.summary["growth"]))

    def test_aims_are_no_musts(self):
        judged = {v["figure"]: (v["value"], v["met_must"], v["met_aim"]) for v in self.summary["verdicts"]}
        self.assertEqual([judged[figure] for figure in ("BullMQ, ops/s over redis", "GET c=50, ops/s over kvrocks", "FCALL", "catalog bytes")],
                         [(0.7, None, True), (0.75, None, False), (1.4, None, True), (250, None, False)])

    def test_before_and_after(self):
        text = report.markdown(self.summary, self.rows)
        for row in ("| BullMQ | 0.40x | 0.70x | >= 0.65x: pass |", "| FCALL | 31x | 1.40x | <= 1.5x: pass |",
                    "| catalog bytes | 4,400 MB | 250 MB | <= 200 MB: FAIL |", "| FCALL | kdb | 20 | 28 | 1.40x |"):
            self.assertIn(row, text)


class PageTest(unittest.TestCase):
    """Works on copies of the real pages, so it fails if they lose a marker."""

    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "docs").mkdir()
        for path in (page.PAGE, page.CHART, page.README):
            shutil.copy(page.ROOT / path, self.root / path)
        self.summary = made_up()

    def files(self):
        return [(self.root / path).read_text() for path in (page.PAGE, page.CHART, page.README)]

    def test_every_block_gets_the_medians(self):
        self.assertEqual(page.refresh(self.root, self.summary), ["crossing"])
        manual, picture, readme = self.files()
        for words in ("| SET c=50 | 1,100 | 1.00 / 2.50 | 2,000 | 0.55x | 200 | 500 (500) |", "| BullMQ | 70 | - | 100 | 0.70x | - |",
                      "| KV API put c=50 | 35 | 1.00 / 2.50 | 10 | 1.00 / 2.50 | 3.50x |", "| FCALL | 28 | 20 | 1.40x |", "Catalog bytes: 250 MB",
                      "of the leader | 2.0 s |", "all three kv servers | 3.0 s |", "Redis 7.4.7, Kvrocks 2.14.0 and etcd 3.4.23.",
                      "lowest at SET c=50, and highest at GET c=50"):
            self.assertEqual(manual.count(words), 1, words)
        self.assertIn("SET c=50: 0.55, Kvrocks 0.10; GET c=50: 0.75, Kvrocks 1.00; BullMQ: 0.70<", picture)
        self.assertIn("1,100 SET/s and 3,000 GET/s to 50 connections, on 4 cores", readme)
        self.assertRegex(readme, r"the median of 3 workloads is about 0\.7 times as fast, and the worst 0\.55 times")
        self.assertRegex(manual, r"Over 3 workloads, the median rate is 0\.70 times .* the lowest is 0\.55 times")

    def test_peers_stand_in_brackets_and_the_older_build_is_left_out(self):
        page.refresh(self.root, self.summary)
        for row in ("| rate / Redis | rate / Kvrocks |", "| GET c=1 | 3 | 2.5 | 500 | 0.33x | 0.60x |",
                    "| cold GET c=50 | 80 (40) | 1 (1) | 20 (5) | 2 (8) |",
                    "| push to blocked pop | 200 (400) | 1.7 (1) | 9 (2.5) | 1.1 | 100 (500) |", "| ERaftKDB | 200 | 8 | 8 | 50 |"):
            self.assertIn(row, self.files()[0])

    def test_both_pages_show_scale_out(self):
        page.refresh(self.root, self.summary)
        manual, _, readme = self.files()
        self.assertIn("| SET | 100 | linear | linear |", manual)
        self.assertRegex(readme, "about 4 times as many SETs .* gains little or nothing")

    def test_failed_runs_keep_their_blocks(self):
        self.summary["small_memory"]["kdb"]["kills"] = 1
        self.summary["slow_reads"]["cold GET c=50"]["kdb"].pop()
        self.assertEqual(page.refresh(self.root, self.summary), ["slow_reads", "small_memory", "crossing"])

    def test_only_the_blocks_change(self):
        text = "a\n<!-- bench:x -->\nold\n<!-- /bench -->\nb\n<!-- bench:y -->\nother\n<!-- /bench -->\n"
        changed = page.with_block(text, "x", ["new", ""])
        self.assertEqual(changed, text.replace("old", "\nnew\n"))
        self.assertEqual(page.with_block(changed, "x", ["new", ""]), changed)

    def test_a_lost_marker_is_refused(self):
        for text in ("none", "<!-- bench:x -->\n", "<!-- bench:x -->\ntext\n<!-- bench:y -->\n<!-- /bench -->"):
            with self.assertRaisesRegex(page.Unfit, "markers"):
                page.with_block(text, "x", ["new"])

    def test_short_and_partial_runs_are_refused(self):
        before = self.files()
        for change in ({"quick": True}, {"rounds": 2}, {"all_points": False}):
            with self.assertRaisesRegex(page.Unfit, "3 repeats"):
                page.refresh(self.root, self.summary | {"about": self.summary["about"] | change})
        self.assertEqual(self.files(), before)

    def test_figures_of_fewer_repeats_are_left_out(self):
        self.summary["speed"]["BullMQ"]["kdb"].pop()
        self.summary["speed"]["SET c=50"]["kvrocks"].pop()
        page.refresh(self.root, self.summary)
        self.assertNotIn("| BullMQ | 70 |", self.files()[0])
        self.assertIn("| 2,000 | 0.55x | - |", self.files()[0])

    def test_the_page_names_the_build_once_and_again_for_a_table_of_another_build(self):
        page.refresh(self.root, self.summary)
        self.assertIn(f"etcd 3.4.23. Measured with {builds.SHIPPED}.", self.files()[0])
        self.assertNotIn("Measured with", self.block("footprint"))
        page.refresh(self.root, self.summary | {"finished": ["footprint"], "about": self.summary["about"] | {"build": builds.PLAIN}})
        self.assertIn(builds.PLAIN, self.block("footprint"))

    def test_the_build_is_read_from_its_directory(self):
        self.assertEqual(builds.describe(self.root), "an unknown build")
        for kind, profile, words in (("Release", "", builds.PLAIN), ("Release", "/p/merged", builds.SHIPPED),
                                     ("Release", "generate", "instrumented"), ("Debug", "", "Debug")):
            (self.root / "CMakeCache.txt").write_text(f"CMAKE_BUILD_TYPE:STRING={kind}\nKDB_PGO:STRING={profile}\n")
            self.assertIn(words, builds.describe(self.root))

    def test_the_table_of_more_groups_has_the_comparisons_with_one_group(self):
        row = {"point": "BullMQ", "against": "one group", "figure": "ops_per_s", "runs": repeats(8, 9, 7), "others": repeats(10, 10, 10)}
        page.refresh(self.root, self.summary | {"finished": ["crossing"], "crossing": [row, row | {"against": "SET c=1"}]})
        self.assertEqual(self.block("crossing").count("| BullMQ | 0.80 |"), 1)

    def block(self, name):
        return self.files()[0].partition(f"<!-- bench:{name} -->")[2].partition("<!-- /bench -->")[0]

    def test_blocks_of_unfinished_parts_stay(self):
        before = self.files()
        kept = page.refresh(self.root, self.summary | {"finished": []})
        self.assertEqual(kept, ["machine", "rates", "kv-api", "growth", "footprint", "headline", "standalone", "slow_syncs", "slow_reads",
                                "small_memory", "scale_out", "scale_out_headline", "crossing"])
        self.assertEqual(self.files(), before)


class ChartTest(unittest.TestCase):
    def setUp(self):
        self.tree = ElementTree.fromstring(chart.svg("a < b", ("ours", "theirs"), [("x & y", 0.5, None), ("z", 0.25, 4)]))

    def lengths(self, kind):
        """Of the bars after the legend's, as shares of the distance to the line at 1."""
        one = float(self.tree.find(f"{SVG}line[@class='one']").get("x1"))
        return [round(float(bar.get("width")) / (one - float(bar.get("x"))), 2) for bar in self.tree.findall(f"{SVG}rect[@class='{kind}']")[1:]]

    def test_bars_are_to_scale(self):
        self.assertEqual(self.lengths("ours"), [0.5, 0.25])

    def test_a_cut_bar_shows_its_figure(self):
        self.assertEqual(self.lengths("peer"), [1.5])
        self.assertIn("4.0", [text.text for text in self.tree.iter(f"{SVG}text")])

    def test_text_alternative(self):
        self.assertEqual([self.tree.findtext(SVG + tag) for tag in ("title", "desc")], ["a < b", "x & y: 0.50; z: 0.25, theirs 4.00"])

    def test_a_background_lies_under_everything(self):
        first = self.tree.find(f"{SVG}rect")
        self.assertEqual((first.get("class"), f"0 0 {float(first.get('width')):.0f} {first.get('height')}"), ("page", self.tree.get("viewBox")))


if __name__ == "__main__":
    unittest.main()
