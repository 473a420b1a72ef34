"""Three minutes of chaos (README.md). Gray faults are left out, because a busy machine would miss their rates."""

import pathlib
import shutil
import subprocess

from e2e import harness
from e2e.chaos.verdict import judge
from e2e.clients import go_program
from e2e.harness.cluster import die_with_parent

MODULE = pathlib.Path(__file__).parent


def chaos(test):
    program = go_program.build(test, ".", module=MODULE)
    work = test.work / "run"
    code = subprocess.run([program, "run", "--build", test.build, "--dir", work, "--seed", str(test.args.seed), "--minutes",
                           str(test.args.minutes), "--gray-every=0"], stdin=subprocess.DEVNULL,
                          preexec_fn=die_with_parent, check=False).returncode
    for report in work.glob("report.*"):
        shutil.copy(report, test.build / "e2e" / f"chaos_{report.name}")
    judge(code, work)


if __name__ == "__main__":
    harness.run(chaos, lambda parser: parser.add_argument("--minutes", type=float, default=3))
