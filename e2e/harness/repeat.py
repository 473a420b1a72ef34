"""Runs process tests round after round with drawn seeds, to find flaky ones. A failure counts, whatever later rounds do.

Options that are not listed here go to ctest. Without -R or -L, it runs the quick process tests.
"""

import argparse
import collections
import os
import pathlib
import shutil
import subprocess
import sys
import time
from xml.etree import ElementTree

PREFIX = "process."


def verdict_of(case: ElementTree.Element) -> str:
    """ctest also lists a test that it could not start as skipped, but with another message."""
    if case.get("status") == "run":
        return "passed"
    skip = case.find("skipped")
    return "skipped" if skip is not None and skip.get("message", "").startswith("SKIP_") else "failed"


def keep_failures(report: pathlib.Path, runs: pathlib.Path) -> dict[str, str]:
    """Returns the verdicts of ctest's JUnit report by test. Each failure gets a folder beside the report, with its output and run directory."""
    verdicts = {}
    for case in ElementTree.parse(report).iter("testcase"):
        name = case.attrib["name"].removeprefix(PREFIX)
        verdicts[name] = verdict_of(case)
        if verdicts[name] == "failed":
            (kept := report.parent / name).mkdir()
            (kept / "output.txt").write_text(case.findtext("system-out", ""))
            if (runs / name).exists():
                shutil.move(runs / name, kept / "run")
    return verdicts


def play_round(build: pathlib.Path, folder: pathlib.Path, options: list[str]) -> dict[str, str]:
    folder.mkdir(parents=True)
    report = folder / "report.xml"
    argv = ["ctest", "--test-dir", str(build), "--output-junit", str(report), "--no-tests=error",
            "--test-output-size-failed", str(1 << 30), *options]
    with open(folder / "ctest.txt", "wb") as log:
        code = subprocess.run(argv, env={"KDB_TEST_SEED": "", **os.environ}, stdout=log, stderr=log, check=False).returncode
    verdicts = keep_failures(report, build / "e2e/runs") if report.exists() else {}
    if not verdicts or (code != 0 and "failed" not in verdicts.values()):
        sys.exit(f"ctest ended with {code} and named no failed test: see {folder / 'ctest.txt'}")
    return verdicts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="CMake's build directory")
    parser.add_argument("--rounds", type=int, default=10)
    args, options = parser.parse_known_args()
    if not any(option.startswith(("-R", "-L")) for option in options):
        options += ["-L", "quick", "-L", "process"]
    build = args.build.resolve()
    kept = build / "e2e/repeats" / time.strftime("%Y%m%d-%H%M%S")
    total: collections.Counter[str] = collections.Counter()
    for number in range(1, args.rounds + 1):
        began, folder = time.monotonic(), kept / f"round-{number}"
        verdicts = play_round(build, folder, options)
        total.update(verdicts.values())
        print(f"round {number}: {len(verdicts)} tests in {time.monotonic() - began:.0f} s; so far {dict(total)}", flush=True)
        for name, verdict in verdicts.items():
            if verdict != "passed":
                print(f"  {name} failed: {folder / name}" if verdict == "failed" else f"  {name} was skipped", flush=True)
    return 1 if total["failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
