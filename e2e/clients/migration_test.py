"""Sidekiq, BullMQ and Celery move from Redis by the steps of docs/migrate.md, while their workers hold long jobs.

Each job begins once and ends once, with PSYNC and without it. Only a job that Celery finished and still left in the source runs again.
"""

import collections
import functools
import itertools
import os
import re
import time

from e2e import harness
from e2e.clients import queues
from e2e.clients.programs import WAIT_S, Journal, Program
from e2e.follow.providers import NO_PAUSE, restricted, without_commands
from e2e.follow.stage import staged
from e2e.follow.tool import PAUSED, SCANS
from e2e.harness.cluster import wait_for
from e2e.harness.two_groups import expect

FRAMEWORKS = ("Sidekiq", "BullMQ", "Celery")
PSYNC, SCAN, SHARED = SOURCES = ("psync", "scan", "scan-into-2")  # the last one cannot be paused either
LONG_JOB_S = 3
# The last digit makes a job plain, urgent or delayed. These come in turn.
DIGITS = (queues.PLAIN_DIGIT, 2, 0, 3)


def celery_jobs(source):
    """Returns the jobs in the queues of Celery."""
    lists = [key for key in source.run("KEYS", "*") if source.run("TYPE", key) == b"+list"]
    messages = [message for key in lists for message in source.run("LRANGE", key, 0, -1)]
    return collections.Counter(int(re.search(rb'"argsrepr": "[(\[](\d+)', message)[1]) for message in messages)


class Application:
    """Starts a framework's programs at one address after another, with one journal."""

    def __init__(self, stage, name, queue):
        self.stage, self.name, self.queue = stage, name, queue
        self.journal = Journal(stage.path("journal"))
        self.numbers = (10 * n + digit for n, digit in enumerate(itertools.cycle(DIGITS)))
        self.programs = []
        self.repeats = collections.Counter()  # finished jobs that the framework has left in the source

    def start(self, role, url, job_s=0):
        env = os.environ | self.queue.env | {"PRODUCER_URL": url, "WORKER_URL": url, "JOURNAL": str(self.journal.path), "JOB_S": str(job_s)}
        program = Program(self.stage.test, self.stage.path(f"{self.name}-{role}").name, getattr(self.queue, role), env)
        self.programs.append(self.stage.stack.enter_context(program))
        return program

    def wait(self, what, program, condition):
        wait_for(f"{what} (see {program.log})", lambda: program.check_running() or condition(), WAIT_S)

    def send(self, producer, jobs):
        total = self.journal.count("sent") + jobs
        producer.process.stdin.write("".join(f"{number}\n" for number in itertools.islice(self.numbers, jobs)).encode())
        self.wait("the producer's jobs", producer, lambda: self.journal.count("sent") == total)

    def held(self):
        return self.journal.count("began") - self.journal.count("ran")

    def stop_gracefully(self, worker):
        """The signal comes just after a job has begun."""
        began = self.journal.count("began")
        self.wait("another job", worker, lambda: self.journal.count("began") > began)
        self.stage.test.add(held_at_the_stop=self.held())
        worker.process.terminate()
        worker.await_success()
        expect("jobs that the stopped worker left unfinished", self.held(), 0)

    def note_repeats(self, source):
        """A stopping Celery worker can lose the late acknowledgement of a finished job, and then queues that job again."""
        if self.name != "Celery":
            return
        left = celery_jobs(source)
        self.repeats = left & self.journal.jobs("ran")
        expect("the other jobs in the source", sorted((left - self.repeats).elements()), self.journal.waiting())
        self.stage.test.add(repeats_in_the_source=self.repeats.total())

    def done(self):
        return not self.journal.jobs("sent") + self.repeats - self.journal.jobs("ran")

    def check(self):
        for verb in ("began", "ran"):
            expect(f"how often the jobs of {self.name} {verb}", self.journal.jobs(verb), self.journal.jobs("sent") + self.repeats)
        for program in self.programs:
            expect(f"a complaint in {program.log}", self.queue.complaint.search(program.output()), None)
        self.stage.test.add(jobs=self.journal.count("ran"))


def migrate(stage, name, kind):
    source = without_commands(stage) if kind == SCAN else stage.source()
    flags = ("--db", "0=2") if kind == SHARED else ()
    old, new = f"redis://127.0.0.1:{source.port}/0", f"redis://127.0.0.1:{stage.ours.port}/{2 if flags else 0}"
    application = Application(stage, name, queues.ALL[name](stage.test))
    producer, worker = application.start("producer", old), application.start("worker", old, LONG_JOB_S)
    application.send(producer, 40)
    application.wait("the first job", worker, application.held)

    tool = stage.caught_up(restricted(NO_PAUSE, source) if kind == SHARED else source, *flags)
    application.send(producer, 10)
    tool.prepare()
    application.stop_gracefully(worker)
    application.note_repeats(source)
    application.send(producer, 10)
    tool.switch()
    expect("a scan and a pause", (SCANS in tool.output(), PAUSED in tool.output()), (kind != PSYNC, kind != SHARED))
    stage.compare(source, 0, "no differences", flags=flags)
    stage.test.add(moved_jobs=len(application.journal.waiting()))

    producer.process.kill()  # it is idle, and would check the old queue at the end of its input
    producer, worker = application.start("producer", new), application.start("worker", new)
    application.send(producer, 10)
    tool.confirm()
    application.wait("all jobs", worker, application.done)
    producer.process.stdin.close()
    producer.await_success()
    worker.process.terminate()
    worker.await_success()
    application.check()


def main(test):
    def play(name, kind):
        test.say(f"{name}, {kind}")
        start = time.monotonic()
        with stage.scene():
            migrate(stage, name, kind)
        test.summary[f"{name}_{kind}_s"] = round(time.monotonic() - start, 1)

    with staged(test) as stage:
        harness.play_all(test, [functools.partial(play, name, kind) for name in test.args.frameworks for kind in test.args.sources])


def add_arguments(parser):
    parser.add_argument("--frameworks", nargs="+", choices=FRAMEWORKS, default=FRAMEWORKS)
    parser.add_argument("--sources", nargs="+", choices=SOURCES, default=SOURCES)


if __name__ == "__main__":
    harness.run(main, add_arguments)
