"""Celery's tasks and their results survive killed leaders and moving slots: python/celery_app.py."""

import pathlib
import re
import sys

from e2e import harness
from e2e.clients import disturbance, packages

APP = pathlib.Path(__file__).resolve().with_name("python") / "celery_app.py"


def main(test):
    folder = packages.python(test)
    python = [sys.executable, "-B"]
    disturbance.run_jobs(
        test, database=1,
        producer=[*python, APP],
        worker=[*python, "-m", "celery", "--app", APP.stem, "worker", "--concurrency", "2", "--queues", "urgent,celery"],
        env={"PYTHONPATH": f"{folder}:{APP.parent}"},
        complaint=re.compile(r".*(ResponseError|CRITICAL).*"),
        at_least_once=True)  # a worker that reconnects puts back the tasks that it has not acknowledged


if __name__ == "__main__":
    harness.run(main)
