"""Runs a framework's programs (programs.py) on several shard groups while servers are killed and every slot moves."""

import contextlib
import os
import threading

from e2e.clients.programs import WAIT_S, Journal, Program
from e2e.harness import procfs
from e2e.harness.cluster import Cluster, Failure, wait_for

LOW, HIGH = "0-511", "512-1023"  # database 1 lives in slot 64
JOBS_PER_STEP = 40
JOBS_PER_S = 50
BACKLOG = 25  # limits the jobs that wait, so that workers on a slow machine keep up
BURST = 15  # jobs that keep a proxy busy while it is killed
STRIPE = 128  # slots in a row that one of three groups owns; this separates Sidekiq's two queues
PRODUCERS_PROXY, WORKERS_PROXY = "proxy-0", "proxy-1"


def move(cluster, gid, slots, *options):
    result = cluster.ctl("shard", "move", *options, str(gid), slots, timeout=WAIT_S)
    if result.returncode != 0:
        raise Failure(f"moving slots {slots} to group {gid}: {result.stderr.strip()}")


@contextlib.contextmanager
def two_groups(test, kv_flags=()):
    """A cluster with two proxies. Group 1 owns the LOW slots, and group 2 the HIGH ones."""
    with Cluster(test.build, test.work / "cluster", proxies=2, groups=2, kv_flags=kv_flags) as cluster:
        move(cluster, 2, HIGH)
        yield cluster


def _stripes(third):
    """Every third stripe of slots. `third` is 1, 2 or 3, and that group owns them at first."""
    return ",".join(f"{first}-{first + STRIPE - 1}" for first in range((third - 1) * STRIPE, 1024, 3 * STRIPE))


class Jobs:
    """Gives job numbers to the producer in the background. Leaving the context closes the producer's input."""

    def __init__(self, journal, programs, per_step):
        self._per_step = per_step
        self._backlog = min(BACKLOG, per_step)
        self.journal = journal
        self.programs = programs
        self.in_doubt = set()  # The producer may have sent these twice, because it lost a reply.
        self._fed = 0
        self._burst = threading.Event()
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._feed)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stop.set()
        self._thread.join()

    def _feed(self):
        with contextlib.suppress(BrokenPipeError), self.programs[0].process.stdin as pipe:  # check_running() reports its end
            while not self._stop.wait(1 / JOBS_PER_S):
                count = BURST if self._burst.is_set() else int(self._fed - self.journal.count("ran") < self._backlog)
                pipe.write(b"".join(b"%d\n" % (self._fed + n + 1) for n in range(count)))
                self._fed += count
                if count == BURST:
                    self._burst.clear()

    def last_sent(self):
        return max(self.journal.jobs("sent"), default=0)

    def burst(self):
        """Returns while the producer is sending many jobs in a row."""
        before = self._fed
        self._burst.set()
        self._await("a burst of jobs", lambda: self.last_sent() > before + 2, step=0.001)

    def await_more(self, what):
        """Waits until jobs that are sent from now on have run."""
        earlier = self.journal.jobs("sent").keys()
        self._await(f"{self._per_step} jobs after {what}", lambda: len(self.journal.jobs("ran").keys() - earlier) >= self._per_step, step=0.05)

    def _await(self, what, condition, step):
        def holds():
            for program in self.programs:
                program.check_running()
            return condition()

        wait_for(what, holds, WAIT_S, step)


def run_jobs(test, database, producer, worker=None, env=None, complaint=None, afterwards=None):
    """On two groups. Fails unless every acknowledged job runs exactly once.

    `producer` and `worker` are command lines; a producer may have its workers built in. The worker must end cleanly on SIGTERM.
    `complaint` is a regular expression that the output of neither may match: workers log errors and go on.
    `afterwards` gets the cluster when the jobs are done.
    """
    with two_groups(test) as cluster:
        jobs = _play(test, cluster, database, producer, worker, env, complaint, two_group_steps())
        if afterwards:
            afterwards(cluster)
    check_runs(test, jobs, at_least_once=False)


def run_untagged_jobs(test, queue, at_least_once=False, recovers_jobs=False):
    """As run_jobs, for a queues.Queue in database 0 of three groups. The producer's proxy is killed too.

    Most workers lose a job if the reply to their pop is lost, as they do on Redis. So only a queue that `recovers_jobs` also
    loses the worker's proxy.
    """
    steps = [*([_kill_workers_proxy] if recovers_jobs else []), _kill_producers_proxy, _kill_leader(1), _rotate_slots, _kill_leader(3),
             _kill_leader_in_move(2, 3, _stripes(1))]
    with Cluster(test.build, test.work / "cluster", proxies=2, groups=3) as cluster:
        for gid in (2, 3):
            move(cluster, gid, _stripes(gid))
        jobs = _play(test, cluster, 0, queue.producer, queue.worker, queue.env, queue.complaint, steps)
        _check_rounds(test, cluster)
    check_runs(test, jobs, at_least_once)


def two_group_steps():
    """Each step gets the cluster and the Jobs, and returns what it has done."""
    return [_kill_leader(1), _swap_slots, _kill_leader_in_move(2, 1, LOW)]


def _play(test, cluster, database, producer, worker, env, complaint, steps):
    with running(test, cluster, database, producer, worker, env, complaint) as jobs:
        for step in steps:
            what = step(cluster, jobs)
            jobs.await_more(what)
            test.say(f"after {what}, {jobs.journal.count('ran')} jobs have run")
    return jobs


@contextlib.contextmanager
def running(test, cluster, database, producer, worker, env, complaint, prefix="", per_step=JOBS_PER_STEP, at_both_proxies=False):
    """Yields the Jobs once some have run, and waits for all of them at the end. `prefix` keeps the files of two queues apart.

    With `at_both_proxies`, a second worker uses the producer's proxy.
    """
    journal = Journal(test.work / f"{prefix}journal")
    urls = [f"redis://127.0.0.1:{port}/{database}" for port in cluster.redis_ports()]
    env = dict(os.environ, **(env or {}), PRODUCER_URL=urls[0], WORKER_URL=urls[1], JOURNAL=str(journal.path))
    with contextlib.ExitStack() as stack:
        programs = [stack.enter_context(Program(test, prefix + name, argv, env))
                    for name, argv in (("producer", producer), ("worker", worker)) if argv]
        if at_both_proxies:
            programs.append(stack.enter_context(Program(test, f"{prefix}second-worker", worker, dict(env, WORKER_URL=urls[0]))))
        with Jobs(journal, programs, per_step) as jobs:
            jobs.await_more("the start")
            yield jobs
        programs[0].await_success()
        _await_rest(journal)
        for program in programs[1:]:
            program.check_running()
            program.process.terminate()
            program.await_success()
        for program in programs:
            if complaint and (found := complaint.search(program.output())):
                raise Failure(f"the {program.name} logged {found[0]!r}, see {program.log}")


def _kill_leader(gid):
    def step(cluster, _):
        cluster.wait_restarted(cluster.kill([cluster.leader(gid)["name"]]))
        cluster.leader(gid)
        return f"the loss of group {gid}'s leader"

    return step


def _kill_producers_proxy(cluster, jobs):
    jobs.burst()
    before = jobs.last_sent()
    killed = cluster.kill([PRODUCERS_PROXY])
    wait_for("the end of the proxy", lambda: not procfs.running(killed[PRODUCERS_PROXY]), WAIT_S, step=0.001)
    jobs.in_doubt.update(range(before + 1, jobs.last_sent() + 2))
    cluster.wait_restarted(killed)
    return "the loss of the producer's proxy"


def _kill_workers_proxy(cluster, jobs):
    jobs.burst()
    cluster.wait_restarted(cluster.kill([WORKERS_PROXY]))
    return "the loss of the worker's proxy"


def _swap_slots(cluster, _):
    move(cluster, 2, LOW)
    move(cluster, 1, HIGH)
    return "a move of every slot"


def _rotate_slots(cluster, _):
    for third in (1, 2, 3):
        move(cluster, third % 3 + 1, _stripes(third))
    return "a move of every slot"


def _kill_leader_in_move(source, target, slots):
    def step(cluster, _):
        leader = cluster.leader(source)["name"]
        move(cluster, target, slots, "--no-wait")
        killed = cluster.kill([leader])
        move(cluster, target, slots)
        cluster.wait_restarted(killed)
        cluster.leader(source)  # the move may have ended before the kill, and then nothing has waited for the election
        return f"the loss of group {source}'s leader during a move"

    return step


def _await_rest(journal):
    try:
        wait_for("the remaining jobs", lambda: not journal.waiting(), WAIT_S, step=0.05)
    except Failure as e:
        raise Failure(f"{e}: acknowledged jobs never ran: {journal.waiting()}") from None


def _check_rounds(test, cluster):
    """Commands have crossed groups, and they have left nothing behind."""
    crossed = sum(cluster.metric(name, "kdb_proxy_rounds_ops_total") for name in cluster.names("proxy"))
    test.add(crossed=int(crossed))
    if not crossed:
        raise Failure("no command has used keys of several groups")
    cluster.wait_ready(names=cluster.names("kv"))  # the last one that was killed may not serve metrics yet
    for gauge in ("kdb_loans_open", "kdb_loans_decisions"):
        wait_for(f"{gauge} to reach 0", lambda g=gauge: not any(cluster.metric(name, g) for name in cluster.names("kv")), WAIT_S, step=0.1)


def check_runs(test, jobs, at_least_once):
    sent, ran = jobs.journal.jobs("sent"), jobs.journal.jobs("ran")
    repeated = {job for job, count in ran.items() if count > 1}
    test.add(jobs=len(sent), repeated=len(repeated))
    if unsent := sorted(ran.keys() - sent.keys()):
        raise Failure(f"jobs ran that were never acknowledged: {unsent}")
    if not at_least_once and (unexplained := sorted(repeated - jobs.in_doubt)):
        raise Failure(f"jobs ran more than once: {unexplained}")
