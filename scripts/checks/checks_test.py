#!/usr/bin/env python3
"""Tests of the scripts that check a change: tidy.py, sanitize_changed.py, skipped.py, .ci/affects and .ci/run. Each test has a small repository."""

import contextlib
import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest

import sanitize_changed
import skipped
import tidy_unit

ROOT = pathlib.Path(__file__).resolve().parents[2]


class Repository(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="a space "))).resolve()
        self.enterContext(contextlib.chdir(self.root))
        subprocess.run(["git", "init", "--quiet"], check=True, capture_output=True)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def commit(self):
        subprocess.run(["git", "add", "--all"], check=True)
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false",
                        "commit", "--quiet", "--allow-empty", "--message=test"], check=True)


@unittest.skipUnless(shutil.which(tidy_unit.CLANG_TIDY), "needs the clang-tidy of `make lint`")
class TidyTest(Repository):
    def setUp(self):
        super().setUp()
        for name in (".clang-tidy", "scripts/checks/tidy.py", "scripts/checks/tidy_unit.py", "scripts/tidy_scope.cc"):
            self.write(name, (ROOT / name).read_text())
        self.write("pkg/p/h.h", "#pragma once\n")

    def tidy(self, *options, **sources):
        entries = []
        for name, text in sources.items():
            self.write(f"pkg/p/{name}.cc", '#include "pkg/p/h.h"\n' + text)
            path = f"{self.root}/pkg/p/{name}.cc"
            command = shlex.join(["c++", f"-I{self.root}", "-o", f"p.dir/{name}.o", "-c", path])
            entries.append({"directory": str(self.root), "file": path, "command": command})
        self.write("build/compile_commands.json", json.dumps(entries))
        done = subprocess.run([sys.executable, "-B", "scripts/checks/tidy.py", "--fast", *options, "build", "pkg/"], text=True, check=False,
                              capture_output=True, env=os.environ | {"XDG_CACHE_HOME": str(self.root / "cache")})
        return done.returncode, done.stdout + done.stderr

    def expect(self, result, code, *texts):
        self.assertEqual(result[0], code, result[1])
        for text in texts:
            self.assertIn(text, result[1])

    def test_a_finding_has_the_position_in_its_source(self):
        self.expect(self.tidy(a="\n\nvoid A() {}\n", b="void bad_name() {}\n"), 1, "pkg/p/b.cc:2:6: error: invalid case style")

    def test_checks_of_the_main_file_see_every_source(self):
        self.expect(self.tidy(a="namespace n {}\n", b="namespace unused = n;\n"), 1, "pkg/p/b.cc:2:", "misc-unused-alias-decls")

    def test_an_include_is_a_duplicate_only_within_one_source(self):
        self.expect(self.tidy(a="", b=""), 0)
        self.expect(self.tidy(c='#include "pkg/p/h.h"\n'), 1, "pkg/p/c.cc:2:", "readability-duplicate-include")

    def test_sources_that_use_the_same_name_are_still_checked(self):
        same = "namespace {\nvoid Same() {}\n}\n"
        result = self.tidy(a=same, b=same + "void bad_name() {}\n")
        self.expect(result, 1, "pkg/p/b.cc:5:6", "1 files with findings")
        self.assertNotIn("redefinition", result[1])

    def test_a_source_that_does_not_compile_fails(self):
        self.expect(self.tidy(a="", b="int a = missing;\n"), 1, "undeclared identifier", "1 files with findings")

    def test_only_clean_results_are_kept(self):
        self.expect(self.tidy(a="", b="void bad_name() {}\n"), 1, "2 to check")
        self.expect(self.tidy(a="", b="void bad_name() {}\n"), 1, "1 to check")

    def test_a_changed_header_is_checked_again(self):
        self.expect(self.tidy(a=""), 0)
        self.write("pkg/p/h.h", "#pragma once\nvoid bad_name();\n")
        self.expect(self.tidy(a=""), 1, "pkg/p/h.h:2:6")

    def test_files_out_of_reach_fail(self):
        self.write("pkg/p/alone.h", "#pragma once\n")
        self.write("pkg/p/alone.cc", "")
        self.expect(self.tidy(a=""), 1, "alone.h: error: not checked", "alone.cc: error: not checked")

    def test_files_that_are_left_when_the_time_is_over_fail(self):
        self.expect(self.tidy("--seconds=-1", a=""), 1, "pkg/p/a.cc: error: not checked within")


class SanitizeTest(Repository):
    def test_packages_with_unit_tests_come_by_changed_lines(self):
        for name, options in {"small": "", "large": "DEPS x", "same": "", "sim": "LABEL sim", "untested": ""}.items():
            self.write(f"pkg/{name}/CMakeLists.txt", f"kdb_package({name} {options})\n")
            self.write(f"pkg/{name}/{'a' if name == 'untested' else 'a_test'}.cc", "")
        self.commit()
        for name, lines in {"small/a_test.cc": 1, "large/new.h": 2, "same/README.md": 3, "sim/a.cc": 3, "untested/a.cc": 3}.items():
            self.write(f"pkg/{name}", "\n" * lines)
        self.assertEqual([package.name for package in sanitize_changed.changed_packages("HEAD")], ["large", "small"])

    def test_a_subfolder_counts_for_its_package_and_a_move_for_none(self):
        for name in ("changed", "moved"):
            self.write(f"pkg/{name}/CMakeLists.txt", f"kdb_package({name})\n")
            self.write(f"pkg/{name}/part/a_test.cc", f"{name}\n")
        self.commit()
        self.write("pkg/changed/part/a_test.cc", "other\n")
        shutil.move("pkg/moved/part", "pkg/moved/piece")
        self.commit()
        self.assertEqual([package.name for package in sanitize_changed.changed_packages("HEAD~1")], ["changed"])

    def test_the_end_of_the_time_is_no_failure_and_hides_none(self):
        passed = " 1/3 Test  #7: p.1_of_3 ......   Passed  20.01 sec\n"
        aborted = " 2/3 Test  #8: p.2_of_3 .......Subprocess aborted***Exception:   0.10 sec\n"
        self.assertFalse(sanitize_changed.found_fault(None, passed))
        self.assertTrue(sanitize_changed.found_fault(8, passed + aborted))
        self.assertTrue(sanitize_changed.found_fault(None, aborted))
        self.assertTrue(sanitize_changed.found_fault(8, "No tests were found!!!\n"))

    def test_only_packages_with_threads_get_tsan(self):
        for name, text, presets in (("pure", "int a;", ["fuzz"]), ("shared", "int a ABSL_GUARDED_BY(mutex_);", ["fuzz", "tsan"])):
            self.write(f"pkg/{name}/part/a.h", text)
            self.assertEqual(sanitize_changed.presets(sanitize_changed.Package(name, pathlib.Path("pkg", name))), presets)

    def test_tsan_comes_after_asan_of_all_packages(self):
        self.write("a/a.h", "std::thread")
        self.write("b/b.h", "")
        a, b = (sanitize_changed.Package(name, pathlib.Path(name)) for name in "ab")
        self.assertEqual(sanitize_changed.plan([a, b]), [(a, "fuzz"), (b, "fuzz"), (a, "tsan")])

    def test_a_slow_package_leaves_time_for_the_others(self):
        for seconds_left, runs_left, seconds in ((300, 20, 60), (300, 2, 150), (200, 1, 200), (10, 20, 10)):
            self.assertEqual(sanitize_changed.share(300, seconds_left, runs_left), seconds)


class SkippedTest(unittest.TestCase):
    def test_skipped_cases_of_each_runner_come_by_reason(self):
        log = """1/3 Test: exec.1_of_2
[ RUN      ] A.Passes
[       OK ] A.Passes (0 ms)
[ RUN      ] A.Compares
a_test.cc:7: Skipped
Redis 7.4 is missing
[  SKIPPED ] A.Compares (0 ms)
[  SKIPPED ] 1 test, listed below:
[  SKIPPED ] A.Compares
2/3 Test: process.follow
  "verdict": "skipped: Redis 7.4 is missing",
3/3 Test: scripts.checks_test
test_one (__main__.TidyTest.test_one) ... skipped 'needs clang-tidy'
test_two (__main__.TidyTest.test_two) ... skipped 'needs clang-tidy'
"""
        self.assertEqual(skipped.report(log), ["skipped 2 in exec, process.follow: Redis 7.4 is missing",
                                               "skipped 2 in scripts.checks_test: needs clang-tidy"])

    def test_a_script_names_the_part_that_it_skipped(self):
        log = "1/1 Test: manifests.up_to_date\nmanifests: skipped: helm is missing\n"
        self.assertEqual(skipped.report(log), ["skipped 1 in manifests.up_to_date: helm is missing"])


class AffectsTest(Repository):
    def stages(self, base="HEAD~1"):
        codes = {stage: subprocess.run([ROOT / ".ci/affects", stage, base], check=False).returncode
                 for stage in ("package", "fuzz", "kubernetes", "lint")}
        self.assertLessEqual(set(codes.values()), {0, 3})
        return " ".join(stage for stage, code in codes.items() if code == 0)

    def test_each_kind_of_file(self):
        self.commit()
        for name, stages in {"docs/a.md": "fuzz lint", "pkg/kv/a_test.cc": "fuzz lint", "operator/a.cc": "fuzz kubernetes lint",
                             "pkg/testing/a.h": "fuzz lint", "cmake/packaging/postinst": "package fuzz lint",
                             "pkg/kv/a.cc": "package fuzz kubernetes lint", "unknown": "package fuzz kubernetes lint"}.items():
            self.write(name, "text")
            self.commit()
            self.assertEqual(self.stages(), stages, name)

    def test_a_file_that_moved_counts_at_its_old_place(self):
        self.write("pkg/kv/a.cc", "text")
        self.commit()
        shutil.move("pkg/kv/a.cc", "pkg/kv/a_test.cc")
        self.commit()
        self.assertEqual(self.stages(), "package fuzz kubernetes lint")

    def test_without_a_base_all_stages_run(self):
        self.commit()
        for base in ("", "1" * 40):
            self.assertEqual(self.stages(base), "package fuzz kubernetes lint")


class RunTest(Repository):
    def run_ci(self, minutes, fails="nothing"):
        """Returns the exit code of .ci/run and the first target of each call of make, apart from those in the background."""
        shutil.copytree(ROOT / ".ci", ".ci")
        self.write("build/calls", "")
        self.write("bin/make", f'#!/bin/sh\n[ "$1" = DEPS=skip ] || echo "$1" >>build/calls\ncase "$*" in *{fails}*) exit 1 ;; esac\n')
        for name in ("bin/cmake", ".ci/kubernetes"):
            self.write(name, "#!/bin/sh\n")
        for name in ("bin/make", "bin/cmake"):
            os.chmod(name, 0o755)
        self.commit()
        environment = os.environ | {"PATH": f"{self.root}/bin:{os.environ['PATH']}", "HOME": str(self.root), "CI_BASE": "",
                                    "CI_MINUTES": str(minutes)}
        done = subprocess.run([".ci/run"], env=environment, capture_output=True, text=True, check=False)
        self.output = done.stdout
        return done.returncode, " ".join((self.root / "build/calls").read_text().split())

    def test_all_stages_run_if_there_is_time(self):
        self.assertEqual(self.run_ci(70), (0, "test-deps lint build package-test test-clients test-quarter fuzz sanitize-changed test"))
        self.assertIn("left out for lack of time: nothing", self.output)

    def test_stages_that_do_not_fit_are_named(self):
        self.assertEqual(self.run_ci(22), (0, "test-deps lint build package-test test-clients fuzz sanitize-changed test"))
        self.assertIn("left out for lack of time: kubernetes quarter", self.output)

    def test_lint_the_build_and_the_tests_always_run(self):
        self.assertEqual(self.run_ci(0), (0, "test-deps lint build test"))

    def test_a_lint_failure_comes_first(self):
        self.assertEqual(self.run_ci(70, fails="lint"), (1, "test-deps lint"))

    def test_a_failed_build_with_sanitizers_ends_the_run(self):
        self.assertEqual(self.run_ci(70, fails="fuzzers"), (1, "test-deps lint build package-test test-clients test-quarter"))


if __name__ == "__main__":
    unittest.main(verbosity=2)  # skipped.py reads the reasons
