"""The producer and the worker of a framework, and the journal in which they list their jobs.

The programs find these in their environment:

  PRODUCER_URL, WORKER_URL  the same database, usually at two proxies
  JOURNAL                   a file. They append "sent N" when job N is acknowledged, and "ran N" when it has run
  JOB_S                     optional, for Sidekiq, Celery and BullMQ. A job appends "began N", and then takes this many seconds
  SERVER_RESTARTS           optional, for Celery. The worker prepares for a server that refuses connections for a while

The producer reads job numbers from standard input, one a line. After the last one it checks the framework's own state, and ends.
"""

import collections
import contextlib
import pathlib
import subprocess
import threading
from typing import Any, Sequence

from e2e.harness import Test, instrumented
from e2e.harness.cluster import Failure, die_with_parent, wait_for

WAIT_S = 120


class Program:
    """A process in the background that writes to a log. Leaving the context ends it."""

    def __init__(self, test: Test, name: str, argv: Sequence[Any], env: dict[str, str]) -> None:
        self.name = name
        self.log = test.work / f"{name}.out"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, bufsize=0, stdout=log, stderr=log, env=env, cwd=test.work,
                                            preexec_fn=die_with_parent)

    def __enter__(self) -> "Program":
        return self

    def __exit__(self, *_: Any) -> None:
        self.process.terminate()  # lets a worker end its children
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(instrumented.seconds(10))
        self.process.kill()
        self.process.wait()

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def _excerpt(self) -> str:
        """Keeps both ends of the output: Ruby names an error before its backtrace, and Python after it."""
        text = self.output()
        return text if len(text) <= 4000 else f"{text[:1500]}\n...\n{text[-2500:]}"

    def check_running(self) -> None:
        if self.process.poll() is not None:
            raise Failure(f"the {self.name} ended early with {self.process.returncode}: {self._excerpt()}")

    def await_success(self) -> None:
        wait_for(f"the end of the {self.name} (see {self.log})", lambda: self.process.poll() is not None, WAIT_S)
        if self.process.returncode != 0:
            raise Failure(f"the {self.name} ended with {self.process.returncode}: {self._excerpt()}")


class Journal:
    """Follows the file JOURNAL. Thread-safe."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.lock = threading.Lock()
        self.offset = 0
        self.counts: dict[str, collections.Counter[int]] = {verb: collections.Counter() for verb in ("sent", "began", "ran")}
        path.touch()

    def jobs(self, verb: str) -> collections.Counter[int]:
        """How often each job is listed with this verb."""
        with self.lock:
            self._follow_locked()
            return self.counts[verb].copy()

    def count(self, verb: str) -> int:
        """How many different jobs are listed with this verb."""
        with self.lock:
            self._follow_locked()
            return len(self.counts[verb])

    def _follow_locked(self) -> None:
        with open(self.path, "rb") as file:
            file.seek(self.offset)
            for line in file.read().split(b"\n")[:-1]:  # the last line may be incomplete
                self.offset += len(line) + 1
                word, number = line.decode().split()
                self.counts[word][int(number)] += 1

    def waiting(self) -> list[int]:
        return sorted(self.jobs("sent").keys() - self.jobs("ran").keys())
