#!/usr/bin/env python3
"""Every write command of the server's table has a form in commands/forms.go, and every form succeeds."""

import pathlib
import subprocess
import sys

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / name) for name in ("faults", "clients")]

import go_program
import harness
from cluster import Failure, die_with_parent


def commands(test):
    program = go_program.build(test, ".", module=pathlib.Path(__file__).parent)
    work = test.work / "run"
    code = subprocess.run([program, "run", "--only-commands", "--binaries", test.build / "bin", "--build", test.build, "--dir", work,
                           "--seed", str(test.args.seed)], stdin=subprocess.DEVNULL, preexec_fn=die_with_parent, check=False).returncode
    if code != 0:
        raise Failure(f"exit code {code}, see {work}/report.md")


if __name__ == "__main__":
    harness.run(commands)
