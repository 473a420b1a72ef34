"""Django's cache overflows a database that evicts, beside BullMQ and RQ in one that refuses, while leaders are killed and slots move.

Every job runs exactly once, no client gets an error, and the disks hold only a part of what was written.
"""

import contextlib
import functools
import os

from e2e import harness
from e2e.clients import disturbance, packages, queues
from e2e.clients.programs import WAIT_S, Program
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.limits import KIB, MIB, MOST_OVER, Database

QUEUES, CACHE = 1, 2  # always in the same group
JOBS_PER_STEP = 5  # at least, after Django's writes; RQ is slow on a busy machine
LIMIT = 8 * MIB
DISK = 64 * MIB  # for each kv server, with its log
SMALL_BUFFERS = ["--memtable=4MiB", "--record-cache=2MiB", "--flush-log=4MiB", "--log-keep=4MiB", "--segment-size=4MiB"]


def disk_use(folder):
    sizes = {}
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # a compaction has removed it
                status = os.stat(os.path.join(parent, name))
                sizes[status.st_ino] = status.st_size
    return sum(sizes.values())


class Overflow:
    """Watches the cache and the disks while Django writes."""

    def __init__(self, test, cache, django):
        self.test, self.cache, self.django = test, cache, django
        self.most_bytes = self.most_disk = 0

    def written_mib(self):
        self.django.check_running()
        return self.django.output().count("\n")

    def disk(self):
        cluster = self.cache.cluster
        return max(disk_use(cluster.dir / name) for name in cluster.names("kv"))

    def await_more(self, what):
        def reached(goal):
            self.most_bytes = max(self.most_bytes, self.cache.count() * self.test.args.page_kib * KIB)
            self.most_disk = max(self.most_disk, self.disk())
            return self.written_mib() >= goal

        before = self.written_mib()
        for more in range(1, self.test.args.mib + 1):
            wait_for("another MiB of pages", functools.partial(reached, before + more), WAIT_S, step=0.1)
        wait_for(f"disks below {DISK // MIB} MiB after {what}", lambda: self.disk() < DISK, WAIT_S, step=0.1)
        self.test.say(f"after {what}: {self.written_mib()} MiB written, {self.cache.count()} pages kept, {self.disk() // MIB} MiB of disk")

    def finish(self):
        self.test.add(written_mib=self.written_mib(), most_disk_mib=self.most_disk // MIB, most_of_limit=round(self.most_bytes / LIMIT, 2))
        self.django.process.terminate()
        self.django.await_success()
        if not LIMIT / 2 < self.most_bytes <= MOST_OVER * LIMIT:
            raise Failure(f"the cache held up to {self.most_bytes} bytes, and its limit is {LIMIT}")


def main(test):
    frameworks = {"bullmq-": queues.bullmq(test), "rq-": queues.rq(test)}
    with disturbance.two_groups(test, SMALL_BUFFERS) as cluster, Database(cluster, QUEUES) as durable, Database(cluster, CACHE) as cache:
        durable.limit("1GiB", "refuse")
        cache.limit(LIMIT, "evict")
        env = dict(os.environ, PYTHONPATH=str(packages.python(test)), CACHE_URL=f"redis://127.0.0.1:{cluster.port}/{CACHE}",
                   PAGE_BYTES=str(test.args.page_kib * KIB))
        with contextlib.ExitStack() as stack:
            all_jobs = [stack.enter_context(disturbance.running(test, cluster, QUEUES, q.producer, q.worker, q.env, q.complaint,
                                                                prefix, JOBS_PER_STEP))
                        for prefix, q in frameworks.items()]
            django = stack.enter_context(Program(test, "django", [*queues.PYTHON, queues.HERE / "python/django_cache.py"], env))
            overflow = Overflow(test, cache, django)
            overflow.await_more("the start")
            for step in disturbance.two_group_steps():
                what = step(cluster, all_jobs[0])
                overflow.await_more(what)
                for jobs in all_jobs:
                    jobs.await_more(what)
            overflow.finish()
        for jobs in all_jobs:
            disturbance.check_runs(test, jobs, at_least_once=False)
        cluster.ctl_until_done("compare")


def add_arguments(parser):
    parser.add_argument("--mib", type=int, default=25, help="that Django writes at least, at the start and after each of three faults")
    parser.add_argument("--page-kib", type=int, default=8, choices=(1, 8, 64), help="the size of a cached value")


if __name__ == "__main__":
    harness.run(main, add_arguments)
