"""Runs a framework's programs on two shard groups while leaders are killed and every slot moves.

The programs find these in their environment:

  PRODUCER_URL, WORKER_URL  the same database at two proxies
  JOURNAL                   a file. They append "sent N" when job N is acknowledged, and "ran N" when it has run

The producer reads job numbers from standard input, one a line. After the last one it checks the framework's own state, and ends.
"""

import collections
import contextlib
import os
import subprocess
import threading

from e2e.harness import instrumented
from e2e.harness.cluster import Cluster, Failure, die_with_parent, wait_for

LOW, HIGH = "0-511", "512-1023"  # database 1 lives in slot 64
JOBS_PER_STEP = 40
JOBS_PER_S = 50
BACKLOG = 50  # limits the jobs that wait, so that workers on a slow machine keep up
WAIT_S = 120


def move(cluster, gid, slots, *options):
    result = cluster.ctl("shard", "move", *options, str(gid), slots, timeout=WAIT_S)
    if result.returncode != 0:
        raise Failure(f"moving slots {slots} to group {gid}: {result.stderr.strip()}")


@contextlib.contextmanager
def two_groups(test):
    """A cluster with two proxies. Group 1 owns the LOW slots, and group 2 the HIGH ones."""
    with Cluster(test.build, test.work / "cluster", proxies=2, groups=2) as cluster:
        move(cluster, 2, HIGH)
        yield cluster


class Program:
    """A process in the background that writes to a log. Leaving the context ends it."""

    def __init__(self, test, name, argv, env):
        self.name = name
        self.log = test.work / f"{name}.out"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, bufsize=0, stdout=log, stderr=log, env=env, cwd=test.work,
                                            preexec_fn=die_with_parent)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()  # lets a worker end its children
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(instrumented.seconds(10))
        self.process.kill()
        self.process.wait()

    def output(self):
        return self.log.read_text(errors="replace")

    def check_running(self):
        if self.process.poll() is not None:
            raise Failure(f"the {self.name} ended early with {self.process.returncode}: {self.output()[-3000:]}")

    def await_success(self):
        wait_for(f"the end of the {self.name} (see {self.log})", lambda: self.process.poll() is not None, WAIT_S)
        if self.process.returncode != 0:
            raise Failure(f"the {self.name} ended with {self.process.returncode}: {self.output()[-3000:]}")


class Journal:
    """Follows the file JOURNAL. Thread-safe."""

    def __init__(self, path):
        self.path = path
        self.lock = threading.Lock()
        self.offset = 0
        self.counts = {"sent": collections.Counter(), "ran": collections.Counter()}
        path.touch()

    def jobs(self, verb):
        """How often each job is listed with this verb."""
        with self.lock, open(self.path, "rb") as file:
            file.seek(self.offset)
            for line in file.read().split(b"\n")[:-1]:  # the last line may be incomplete
                self.offset += len(line) + 1
                word, number = line.decode().split()
                self.counts[word][int(number)] += 1
            return self.counts[verb].copy()

    def waiting(self):
        return sorted(self.jobs("sent").keys() - self.jobs("ran").keys())


@contextlib.contextmanager
def _feeding(producer, journal):
    """Gives job numbers to the producer in the background, and closes its input at the end."""
    stop = threading.Event()

    def feed():
        fed = 0
        with contextlib.suppress(BrokenPipeError), producer.process.stdin as pipe:  # check_running() reports a producer that ended
            while not stop.wait(1 / JOBS_PER_S):
                if fed - len(journal.jobs("ran")) < BACKLOG:
                    fed += 1
                    pipe.write(b"%d\n" % fed)

    thread = threading.Thread(target=feed)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def run_jobs(test, database, producer, worker=None, env=None, complaint=None, at_least_once=False, afterwards=None):
    """Fails unless every acknowledged job runs exactly once, or `at_least_once`.

    `producer` and `worker` are command lines; a producer may have its workers built in. The worker must end cleanly on SIGTERM.
    `complaint` is a regular expression that the output of neither may match: workers log errors and go on.
    `afterwards` gets the cluster when the jobs are done.
    """
    journal = Journal(test.work / "journal")
    with two_groups(test) as cluster, contextlib.ExitStack() as stack:
        urls = [f"redis://127.0.0.1:{port}/{database}" for port in cluster.redis_ports()]
        env = dict(os.environ, **(env or {}), PRODUCER_URL=urls[0], WORKER_URL=urls[1], JOURNAL=str(journal.path))
        programs = [stack.enter_context(Program(test, name, argv, env))
                    for name, argv in (("producer", producer), ("worker", worker)) if argv]
        with _feeding(programs[0], journal):
            _await_jobs("the start", journal, programs)
            for step in (_kill_leader, _swap_slots, _kill_leader_in_move):
                what = step(cluster)
                _await_jobs(what, journal, programs)
                test.say(f"after {what}, {len(journal.jobs('ran'))} jobs have run")
        programs[0].await_success()
        _await_rest(journal)
        for program in programs[1:]:
            program.check_running()
            program.process.terminate()
            program.await_success()
        for program in programs:
            if complaint and (found := complaint.search(program.output())):
                raise Failure(f"the {program.name} logged {found[0]!r}, see {program.log}")
        if afterwards:
            afterwards(cluster)
    _check_runs(test, journal, at_least_once)


def _kill_leader(cluster):
    cluster.wait_restarted(cluster.kill([cluster.leader(1)["name"]]))
    cluster.leader(1)
    return "the loss of group 1's leader"


def _swap_slots(cluster):
    move(cluster, 2, LOW)
    move(cluster, 1, HIGH)
    return "a move of every slot"


def _kill_leader_in_move(cluster):
    leader = cluster.leader(2)["name"]
    move(cluster, 1, LOW, "--no-wait")
    killed = cluster.kill([leader])
    move(cluster, 1, LOW)
    cluster.wait_restarted(killed)
    cluster.leader(2)  # the move may have ended before the kill, and then nothing has waited for the election
    return "the loss of group 2's leader during a move"


def _await_jobs(what, journal, programs):
    """Waits until jobs that are sent from now on have run."""
    earlier = journal.jobs("sent").keys()

    def enough():
        for program in programs:
            program.check_running()
        return len(journal.jobs("ran").keys() - earlier) >= JOBS_PER_STEP

    wait_for(f"{JOBS_PER_STEP} jobs after {what}", enough, WAIT_S, step=0.05)


def _await_rest(journal):
    try:
        wait_for("the remaining jobs", lambda: not journal.waiting(), WAIT_S, step=0.05)
    except Failure as e:
        raise Failure(f"{e}: acknowledged jobs never ran: {journal.waiting()}") from None


def _check_runs(test, journal, at_least_once):
    sent, ran = journal.jobs("sent"), journal.jobs("ran")
    repeated = sorted(job for job, count in ran.items() if count > 1)
    test.add(jobs=len(sent), repeated=len(repeated))
    if unsent := sorted(ran.keys() - sent.keys()):
        raise Failure(f"jobs ran that were never acknowledged: {unsent}")
    if repeated and not at_least_once:
        raise Failure(f"jobs ran more than once: {repeated}")
