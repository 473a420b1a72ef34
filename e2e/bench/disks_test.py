"""Tests of the reports on slow disks and large data, of the bulk load, and of memory limits on made-up hierarchies."""

import pathlib
import subprocess
import tempfile
import types
import unittest
import unittest.mock

from e2e.bench import bench, bulk, cgroup, disk_parts, mixed_report, report, systems
from e2e.bench.page_test import made_up, repeats
from e2e.harness.redis_client import decode


class ReportTest(unittest.TestCase):
    def setUp(self) -> None:
        self.summary = made_up() | {"verdicts": []}
        self.ours = self.summary["small_memory"]["kdb"]

    def expect(self, *rows: str) -> None:
        text = report.markdown(self.summary, [])
        for row in rows:
            self.assertIn(row, text)

    def test_aims_before_and_after(self) -> None:
        self.expect("ops/s over Kvrocks | 0.25 | 2 | >= 1.5: pass |", "a cached GET's p99 in ms | 40 | 2 | <= 5: pass |",
                    "p50 over Redis | 2.8 | 1.7 | <= 1.6: FAIL |", "log entries a job | 3 | 1.1 | <= 1.2: pass |",
                    "| cold GET c=50 | the older build | 10 | 1 | 1 | 40 | 500 | 8.00x |")

    def test_the_standalone_counts_the_cpu_of_all_processes(self) -> None:
        runs = repeats(1, p99_ms=2, all_ops=1e6, processes={"kv-0": {"cpu_s": 4}, "proxy": {"cpu_s": 3}})
        self.summary["standalone"] = {"point": {"kdb": runs}}
        self.expect("| point | ERaftKDB | 1 | 2 | 7 |")

    def test_a_missing_peer_gives_no_verdict(self) -> None:
        del self.summary["slow_reads"]["cold GET c=50"]["kvrocks"]
        self.expect("ops/s over Kvrocks | - | - | >= 1.5: - |")

    def test_a_run_with_errors_gives_no_verdict(self) -> None:
        self.summary["compactions"] = self.summary["small_memory"]
        self.expect("the longest GET over Kvrocks's | - | 2 | <= 1.5: FAIL |")
        self.ours |= {"errors": 2, "first_error": "no reply"}
        self.expect("the longest GET over Kvrocks's | - | - | <= 1.5: - |")
        self.assertEqual(mixed_report.faults(self.ours), ["2 errors, such as: no reply"])

    def test_the_longest_stall_comes_first_with_its_time(self) -> None:
        self.expect("| ERaftKDB | 2 | 00:01:02 | 400 | 400 | - | - |\n| ERaftKDB | 0 | 00:01:00 | 150 |", "over 100 ms | 2 | 1 |")

    def test_write_stalls_of_the_load_stand_apart(self) -> None:
        self.ours["before"]["write_stall_seconds_total"] = 5
        self.ours["samples"][0]["write_stall_seconds_total"] = 7
        self.expect("| RocksDB's write stalls, s | 2 | - |", "| write stalls in the load, s | 5 | - |")

    def test_the_timeline_keeps_seconds_without_a_sample(self) -> None:
        self.assertEqual(mixed_report.timeline_csv(self.ours).splitlines()[1:3],
                         ["0,00:01:00,100,8,150,100,8,150,94371840,1500000000", "1,00:01:01,100,8,20,100,8,20,,"])

    def test_operations(self) -> None:
        steps = {"move": {"seconds": 30, "longest_ms": [5, 70], "errors": 1, "first_error": "-ERR no"}, "restore": {"seconds": 80}}
        self.summary["operations"] = {"kdb": {"gigabytes": 2, "steps": steps}}
        self.expect("| move | ERaftKDB | 2 | 30 | 70 | 1 -ERR no |\n| restore | ERaftKDB | 2 | 80 | - | - |")


class BulkTest(unittest.TestCase):
    def test_every_key_arrives_although_a_command_fails(self) -> None:
        self.enterContext(unittest.mock.patch("time.sleep"))
        client = self.enterContext(unittest.mock.patch.object(bulk, "Client")).return_value.__enter__.return_value
        client.reply.side_effect = [b"-ERR late", *[b"+OK"] * 9]
        figures = bulk.load(types.SimpleNamespace(name="kdb", port=0), 2001, print)
        keys = [word.value for call in client.send.call_args_list[1:] for word in decode(call.args[0]).value[1::2]]
        self.assertEqual((sorted(keys), figures["errors"]), ([b"key:%012d" % n for n in range(2001)], 1))


class ErrorsTest(unittest.TestCase):
    def test_errors_of_all_proxies_count(self) -> None:
        self.enterContext(unittest.mock.patch.object(systems, "Cluster")).return_value.processes.return_value = [{"admin": "a"}, {"admin": "b"}]
        self.enterContext(unittest.mock.patch.object(systems, "metrics", return_value={"kdb_proxy_error_replies_total": 3}))
        self.assertEqual(systems.Kdb("unused", 0, None, proxies=2).errors(), 6)


class CgroupTest(unittest.TestCase):
    MOUNTS = ("1 0 0:1 / /cg/unified rw - cgroup2 cgroup2 rw\n2 0 0:2 / /cg/cpu rw - cgroup cgroup rw,cpu\n"
              "3 0 0:3 /box /cg/memory rw shared:1 - cgroup cgroup rw,memory\n")

    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.dir / name).write_text(text)

    def test_the_own_group_of_each_version(self) -> None:
        for groups, path, version in (("4:memory:/box/a\n0::/b\n", "/cg/memory/a", 1), ("0::/b\n", "/cg/unified/b", 2)):
            self.assertEqual(cgroup.own_group(groups, self.MOUNTS, "memory"), (pathlib.Path(path), version))
        with self.assertRaisesRegex(cgroup.Unavailable, "not mounted"):
            cgroup.own_group("4:memory:/elsewhere\n", self.MOUNTS, "memory")

    def test_the_files_of_version_2(self) -> None:
        self.write({"memory.swap.max": "max", "memory.stat": "anon 7\nfile 9\n", "memory.events": "oom 3\noom_kill 1\n"})
        group = cgroup.MemoryGroup(self.dir, 2)
        group.set_limit(1)
        self.assertEqual([(self.dir / name).read_text() for name in ("memory.max", "memory.swap.max")], ["1048576", "0"])
        self.assertEqual((group.anonymous_bytes(), group.kills()), (7, 1))

    def test_a_shared_group_of_version_2_stays_as_it_is(self) -> None:
        files = {"cgroup": "0::/\n", "mountinfo": f"1 0 0:1 / {self.dir} rw - cgroup2 cgroup2 rw\n", "cgroup.subtree_control": "",
                 "cgroup.procs": "1\n2\n"}
        self.write(files)
        with self.assertRaisesRegex(cgroup.Unavailable, "cannot make a memory cgroup.*other processes"):
            self.enterContext(cgroup.limited(128, proc=self.dir))
        self.assertEqual({path.name: path.read_text() for path in self.dir.iterdir()}, files)

    def test_a_missing_group_fails_only_a_named_part(self) -> None:
        self.enterContext(unittest.mock.patch.object(cgroup, "limited", side_effect=cgroup.Unavailable("no group")))
        for argv, expected in (("", []), ("--only small_memory", [({}, ["small_memory, kdb: no group"])])):
            said: list[str] = []
            options = bench.parse_options(["--dir", str(self.dir), "--systems", "kdb", *argv.split()])
            self.assertEqual(list(disk_parts.Parts(options, {}, said.append).small_memory()), expected)
            self.assertIn("no group", said[0])

    def test_a_group_is_removed_once_it_is_empty(self) -> None:
        self.write({"cgroup.procs": "7\n"})
        with (unittest.mock.patch("time.sleep", lambda _: self.write({"cgroup.procs": ""})),
              unittest.mock.patch.object(pathlib.Path, "rmdir") as rmdir):
            rmdir.side_effect = lambda: self.assertEqual((self.dir / "cgroup.procs").read_text(), "")
            cgroup.remove(self.dir)
        rmdir.assert_called_once()

    def test_a_program_runs_only_inside_its_group(self) -> None:
        (program := self.dir / "bin/a shell").parent.mkdir()
        program.symlink_to("/bin/sh")
        argv = [str(cgroup.MemoryGroup(self.dir / "group", 1).confine(program, self.dir / "confined")), "-c", "echo $$"]
        self.assertEqual(subprocess.run(argv, capture_output=True, check=False).stdout, b"")
        (self.dir / "group").mkdir()
        self.assertEqual(subprocess.check_output(argv), (self.dir / "group/cgroup.procs").read_bytes())


if __name__ == "__main__":
    unittest.main()
