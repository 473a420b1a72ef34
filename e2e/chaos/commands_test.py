"""Every write command of the server's table has a form in pkg/testing/commands/forms.txt, and every form succeeds."""

import pathlib
import subprocess

from e2e import harness
from e2e.clients import go_program
from e2e.harness.cluster import Failure, die_with_parent


def commands(test):
    program = go_program.build(test, ".", module=pathlib.Path(__file__).parent)
    work = test.work / "run"
    code = subprocess.run([program, "run", "--only-commands", "--binaries", test.build / "bin", "--build", test.build, "--dir", work,
                           "--seed", str(test.args.seed)], stdin=subprocess.DEVNULL, preexec_fn=die_with_parent, check=False).returncode
    if code != 0:
        raise Failure(f"exit code {code}, see {work}/report.md")


if __name__ == "__main__":
    harness.run(commands)
