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
_HARMLESS = "WARNING: Your Redis instance will evict"  # Sidekiq logs this on Kvrocks, whose INFO names no eviction policy


class _Feeder:
    """Keeps the producer busy with empty jobs."""

    def __init__(self, journal, programs, complaint, backlog: int):
        self._backlog = backlog
        self._complaint = complaint
        self._journal = journal
        self._programs = programs
        self._fed = 0
        self.ran = 0

    def run(self, seconds):
        """Feeds jobs for `seconds`. Then it waits for the backlog, which would disturb the next run."""
        first, began = self.ran, time.monotonic()
        self.feed_until(lambda: time.monotonic() - began >= seconds and self.ran > first)
        jobs, took = self.ran - first, time.monotonic() - began
        self.feed_until(lambda: self.ran == self._fed, draining=True)
        for program in self._programs:
            if found := self._complaint.search(program.output().replace(_HARMLESS, "")):
                raise NotMeasured(f"the {program.name} logged {found[0]!r}")
        return {"ops": jobs, "all_ops": self.ran - first, "seconds": took, "ops_per_s": jobs / took}

    def feed_until(self, done, draining: bool = False):
        backlog = 0 if draining else self._backlog
        progress = time.monotonic()
        while not done():
            for program in self._programs:
                program.check_running()
            numbers = range(self._fed, self.ran + backlog)
            self._programs[0].process.stdin.write(b"".join(b"%d\n" % (10 * n + queues.PLAIN_DIGIT) for n in numbers))
            self._fed += len(numbers)
            time.sleep(_STEP_S)
            if (ran := self._journal.count("ran")) > self.ran:
                self.ran, progress = ran, time.monotonic()
            elif time.monotonic() - progress > _LONGEST_PAUSE_S:
                raise NotMeasured(f"no job ran for {_LONGEST_PAUSE_S} s, see {self._programs[-1].log}")


@contextlib.contextmanager
def running(test, system, make_queue, concurrency: int = 0):
    """Starts the programs, and yields their feeder. `make_queue` is one of queues.ALL. Several systems may have theirs at once.

    `concurrency` replaces the default of BullMQ's producer and worker."""
    try:
        queue = make_queue(test)
        (path := test.work / f"{system.name}.journal").unlink(missing_ok=True)
        journal, url = Journal(path), f"redis://127.0.0.1:{system.port}/0"
        env = dict(os.environ, **queue.env, PRODUCER_URL=url, WORKER_URL=url, JOURNAL=str(path), CONCURRENCY=str(concurrency))
        with contextlib.ExitStack() as stack:
            programs = [stack.enter_context(Program(test, f"{system.name}-{role}", argv, env))
                        for role, argv in (("producer", queue.producer), ("worker", queue.worker))]
            feeder = _Feeder(journal, programs, queue.complaint, _BACKLOG + 2 * concurrency)
            feeder.feed_until(lambda: feeder.ran >= _WARM_UP_JOBS)
            yield feeder
    except (Failure, harness.Skip) as error:
        raise NotMeasured(f"{make_queue.__name__}: {error}") from None


def measure(test, cluster, make_queue, seconds, repeats):
    """Returns a run for each repeat, with the cluster's costs per job."""
    runs = []
    with running(test, cluster, make_queue) as feeder:
        for _ in range(repeats):
            before = cluster.costs()
            run = feeder.run(seconds)
            runs.append(run | {"per_op": cluster.costs_per_op(before, run["all_ops"])})
    return runs
