"""Four job queues whose keys have no hash tags. Their tests and `make bench` run the same programs.

The last digit of a job's number chooses its options, such as a delay or a failure. Jobs that end in PLAIN_DIGIT have none.
"""

import dataclasses
import pathlib
import re
import sys
from typing import Any

from e2e.clients import packages
from e2e.harness import Test

HERE = pathlib.Path(__file__).resolve().parent
PYTHON = [sys.executable, "-B"]
PLAIN_DIGIT = 5


@dataclasses.dataclass(frozen=True)
class Queue:
    """Command lines as programs.py describes them. The producer repeats a job if its connection breaks."""

    producer: list[Any]
    worker: list[Any]
    complaint: re.Pattern[str]  # must not match their output
    env: dict[str, str] = dataclasses.field(default_factory=dict)


def sidekiq(_: Test) -> Queue:
    packages.tool("sidekiq", "ruby-sidekiq")
    return Queue(["ruby", HERE / "ruby/producer.rb"],
                 ["sidekiq", "--require", HERE / "ruby/jobs.rb", "--concurrency", "4", "--queue", "urgent", "--queue", "default"],
                 re.compile(r".*( ERROR: |Redis::\w*Error|WARNING).*"))


def celery(test: Test) -> Queue:
    app = HERE / "python/celery_app.py"
    return Queue([*PYTHON, app],
                 [*PYTHON, "-m", "celery", "--app", app.stem, "worker", "--concurrency", "2", "--queues", "urgent,celery"],
                 re.compile(r".*(ResponseError|CRITICAL).*"), {"PYTHONPATH": f"{packages.python(test)}:{app.parent}"})


def rq(test: Test) -> Queue:
    program = [*PYTHON, HERE / "python/rq_app.py"]
    return Queue(program, [*program, "worker"], re.compile(r".*ResponseError.*"), {"PYTHONPATH": str(packages.python(test))})


def bullmq(test: Test) -> Queue:
    program = ["node", HERE / "node/bullmq.js"]
    return Queue(program, [*program, "worker"], re.compile(r".*(ERROR: |IMPORTANT!).*"), {"NODE_PATH": packages.node(test)["NODE_PATH"]})


ALL = {"Sidekiq": sidekiq, "Celery": celery, "RQ": rq, "BullMQ": bullmq}
