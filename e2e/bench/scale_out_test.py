"""Tests of the part scale_out, with made-up clusters, cgroups and figures."""

import contextlib
import pathlib
import tempfile
import unittest
from unittest import mock

from e2e.bench import cgroup, report, scale_out, scale_out_report
from e2e.bench.clients import NotMeasured


def runs(*rates):
    return [{"ops_per_s": rate, "kv_cores": 0.1, "proxy_cores": 0.25} for rate in rates]


def made_up():
    return {"groups": {"SET": {"1": runs(90, 100, 500), "2": runs(200), "4": runs(470)},
                       "MSET of 10": {"1": runs(10), "2": runs(7), "4": runs(12)}},
            "one_connection": {"one pipeline of DEL": {"kdb": runs(50), "baseline": runs(100)}}}


class ReportTest(unittest.TestCase):
    def test_ratios_of_medians_meet_aims_and_no_musts(self):
        verdicts = report.verdicts([], {}, scale_out_report.targets(made_up()))
        self.assertEqual([(v["value"], v["met_aim"], v["met_must"]) for v in verdicts], [(4.7, True, None), (1.2, False, None), (0.5, True, None)])

    def test_tables(self):
        text = "\n".join(scale_out_report.lines(made_up()))
        self.assertIn("| MSET of 10 | 10 | 0.70x | 1.20x | >= 1.5x: missed | 0.10 / 0.25 |", text)
        self.assertIn("| one pipeline of DEL | 50 | 100 | 0.50x | >= 0.4x: met |", text)

    def test_the_headline_gives_one_decimal(self):
        steps = {"groups": {"SET": {"1": runs(100), "4": runs(354)}, "MSET of 10": {"1": runs(100), "4": runs(179)}}}
        self.assertRegex(scale_out_report.headline(steps)[0], r"about 3\.5 times as many SETs .* reaches about 1\.8 times\.")

    def test_no_figures_give_no_text_for_the_manual(self):
        self.assertEqual((scale_out_report.page_lines({}), scale_out_report.headline({})), ([], []))


class LoadsTest(unittest.TestCase):
    def test_groups_get_equal_ranges(self):
        self.assertEqual([scale_out.slots_of(gid, 4) for gid in (1, 2, 3, 4)], ["0-255", "256-511", "512-767", "768-1023"])

    def test_the_callers_are_as_their_title_says(self):
        load = scale_out.ONE_CONNECTION[-1]
        deletes = sum(command.startswith("DEL ") for command in load.commands)
        self.assertEqual((len(load.commands) * load.depth, deletes / len(load.commands)), (200, 0.05))


class StepsTest(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.said, self.seen = [], []
        self.enterContext(mock.patch.object(scale_out.Bench, "_cluster", self.cluster))
        self.enterContext(mock.patch.object(cgroup, "cpu_groups", self.shares))
        self.enterContext(mock.patch.object(scale_out.procfs, "sample", lambda _: {"cpu_s": 1}))
        self.client = self.enterContext(mock.patch.object(scale_out, "group_run", side_effect=self.note_run))

    @staticmethod
    def cluster(_bench, name, groups):
        processes = {f"kv-{n}": {"kind": "kv", "pid": 100 + n} for n in range(groups)} | {"proxy-0": {"kind": "proxy", "pid": 7}}
        cluster = mock.Mock(port=name, **{"processes.return_value": processes})
        cluster.name = name
        return contextlib.nullcontext(cluster)

    def shares(self, count):
        for n in range(count):
            (self.dir / str(n)).mkdir(exist_ok=True)
        return contextlib.nullcontext([cgroup.CpuGroup(self.dir / str(n), 2) for n in range(count)])

    def read(self, name):
        return [path.read_text() for path in sorted(self.dir.glob(f"*/{name}"))]

    def note_run(self, _client, port, commands, _counted, connections, *_, **__):
        self.seen.append((port, commands[0].split()[0], connections, self.read("cpu.max")))
        return {"ops_per_s": 1}

    def measure(self, chosen, builds=("kdb",), named=True, repeats=1):
        bench = scale_out.Bench(dict.fromkeys(builds), self.dir, 0, None, 1, repeats, self.said.append)
        return list(bench.measure(chosen, named))

    def test_each_kv_server_has_its_own_limit_while_the_load_runs(self):
        (figures, failures), = self.measure("MSET")
        self.assertEqual((list(figures["groups"]["MSET of 10"]), failures), (["1", "2", "4"], []))
        self.assertEqual(self.seen, [("kdb", "MSET", 50 * groups, ["1000 10000"] * groups) for groups in (1, 2, 4)])
        self.assertEqual((self.read("cgroup.procs"), self.read("cpu.max")), (["100", "101", "102", "103"], ["max 10000"] * 4))

    def test_builds_take_turns_and_deleted_keys_exist(self):
        self.measure("of DEL$", builds=("kdb", "baseline"), repeats=2)
        self.assertEqual([run[:3] for run in self.seen],
                         [(name, command, 1) for name in ("kdb", "baseline", "baseline", "kdb") for command in ("SET", "DEL")])

    def test_one_connection_needs_a_baseline(self):
        self.assertEqual(self.measure("callers"), [])
        self.assertIn("--baseline", self.said[0])

    def test_an_error_reply_is_no_figure(self):
        self.client.side_effect = NotMeasured("-TIMEOUT")
        self.assertEqual(self.measure("MSET", named=False), [({}, ["scale_out, groups: -TIMEOUT"])])

    def test_a_missing_cgroup_fails_only_a_named_part(self):
        self.enterContext(mock.patch.object(cgroup, "cpu_groups", side_effect=cgroup.Unavailable("no group")))
        self.assertEqual([self.measure("MSET", named=named) for named in (False, True)], [[], [({}, ["scale_out, groups: no group"])]])


class CpuGroupTest(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_the_files_of_version_1(self):
        group = cgroup.CpuGroup(self.dir, 1)
        for cores, quota in ((0.1, "1000"), (None, "-1")):
            group.set_limit(cores)
            self.assertEqual([(self.dir / f"cpu.cfs_{name}_us").read_text() for name in ("quota", "period")], [quota, "10000"])

    def test_groups_are_made_beneath_the_own_one_and_removed(self):
        (self.dir / "cpu/box").mkdir(parents=True)
        (self.dir / "cgroup").write_text("4:memory:/\n1:cpu,cpuacct:/box\n0::/\n")
        (self.dir / "mountinfo").write_text(f"2 0 0:2 / {self.dir}/cpu rw - cgroup cgroup rw,cpu,cpuacct\n")
        with mock.patch.object(cgroup, "remove") as remove, cgroup.cpu_groups(2, proc=self.dir) as groups:
            self.assertEqual([group.path for group in groups], sorted((self.dir / "cpu/box").iterdir()))
        self.assertEqual(remove.call_count, 2)


if __name__ == "__main__":
    unittest.main()
