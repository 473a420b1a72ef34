"""Jobs per second of a queue in database 0, with the producer and the worker of its test in e2e/clients."""

import contextlib
import os
import time

from e2e import harness
from e2e.bench.clients import NotMeasured
from e2e.clients import queues
from e2e.clients.programs import Journal, Program
from e2e.harness.cluster import Failure

_BACKLOG = 60  # jobs that were fed and have not run
_WARM_UP_JOBS = 110  # A proxy learns about a script in its first 100 calls.
_STEP_S = 0.01
_LONGEST_PAUSE_S = 60


class _Feeder:
    """Keeps the producer busy with empty jobs."""

    def __init__(self, journal, programs):
        self._journal = journal
        self._programs = programs
        self._fed = 0
        self.ran = 0

    def feed_until(self, done):
        progress = time.monotonic()
        while not done():
            for program in self._programs:
                program.check_running()
            numbers = range(self._fed, self.ran + _BACKLOG)
            self._programs[0].process.stdin.write(b"".join(b"%d\n" % (10 * n + queues.PLAIN_DIGIT) for n in numbers))
            self._fed += len(numbers)
            time.sleep(_STEP_S)
            if (ran := self._journal.count("ran")) > self.ran:
                self.ran, progress = ran, time.monotonic()
            elif time.monotonic() - progress > _LONGEST_PAUSE_S:
                raise NotMeasured(f"no job ran for {_LONGEST_PAUSE_S} s, see {self._programs[-1].log}")


def _run(cluster, feeder, seconds):
    before, first, began = cluster.costs(), feeder.ran, time.monotonic()
    feeder.feed_until(lambda: time.monotonic() - began >= seconds and feeder.ran > first)
    jobs, took = feeder.ran - first, time.monotonic() - began
    return {"ops": jobs, "seconds": took, "ops_per_s": jobs / took, "per_op": cluster.costs_per_op(before, jobs)}


def _measure(test, cluster, queue, seconds, rounds):
    (path := test.work / "journal").unlink(missing_ok=True)
    journal, url = Journal(path), f"redis://127.0.0.1:{cluster.port}/0"
    env = dict(os.environ, **queue.env, PRODUCER_URL=url, WORKER_URL=url, JOURNAL=str(path))
    with contextlib.ExitStack() as stack:
        programs = [stack.enter_context(Program(test, name, argv, env)) for name, argv in (("producer", queue.producer), ("worker", queue.worker))]
        feeder = _Feeder(journal, programs)
        feeder.feed_until(lambda: feeder.ran >= _WARM_UP_JOBS)
        runs = [_run(cluster, feeder, seconds) for _ in range(rounds)]
        for program in programs:
            if found := queue.complaint.search(program.output()):
                raise NotMeasured(f"the {program.name} logged {found[0]!r}")
        return runs


def measure(test, cluster, make_queue, seconds, rounds):
    """Returns a run for each round. `make_queue` is one of queues.ALL."""
    try:
        return _measure(test, cluster, make_queue(test), seconds, rounds)
    except (Failure, harness.Skip) as error:
        raise NotMeasured(f"{make_queue.__name__}: {error}") from None
