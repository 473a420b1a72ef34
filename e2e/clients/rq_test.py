"""RQ's jobs and their results survive killed leaders and moving slots: python/rq_app.py."""

import pathlib
import re
import sys

from e2e import harness
from e2e.clients import disturbance, packages

APP = pathlib.Path(__file__).resolve().with_name("python") / "rq_app.py"


def main(test):
    folder = packages.python(test)
    program = [sys.executable, "-B", APP]
    disturbance.run_jobs(test, database=1, producer=program, worker=[*program, "worker"], env={"PYTHONPATH": str(folder)},
                         complaint=re.compile(r".*ResponseError.*"))


if __name__ == "__main__":
    harness.run(main)
