"""BullMQ, Sidekiq and RQ each fill a database until it refuses their jobs. Their workers then run every job, at the same limit.

Only a running worker of RQ does that. A new one cannot start, and must leave all jobs in the queue.
"""

import os
import subprocess

from e2e import harness
from e2e.clients import disturbance, queues
from e2e.clients.programs import WAIT_S
from e2e.harness.cluster import Failure
from e2e.harness.limits import MIB, Database
from e2e.harness.two_groups import OK, expect


def counts_of(test, argv, env):
    result = subprocess.run(argv, env=env, cwd=test.work, capture_output=True, text=True, timeout=WAIT_S)
    if result.returncode != 0:
        raise Failure(f"{argv} ended with {result.returncode}: {result.stderr[-3000:]}")
    return [int(word) for word in result.stdout.splitlines()[-1].split()]


def main(test):
    frameworks = {"BullMQ": (["node", queues.HERE / "node/bullmq_drain.js"], queues.bullmq(test).env),
                  "Sidekiq": (["ruby", queues.HERE / "ruby/drain.rb"], queues.sidekiq(test).env)}
    rq, rq_env = [*queues.PYTHON, queues.HERE / "python/rq_drain.py"], queues.rq(test).env
    with disturbance.two_groups(test) as cluster, Database(cluster, 1) as database:
        database.limit(MIB, "refuse")
        env = os.environ | {"QUEUE_URL": f"redis://127.0.0.1:{cluster.port}/1"}
        for name, (program, extra) in frameworks.items():
            [sent] = counts_of(test, [*program, "fill"], env | extra)
            database.await_full()
            expect(f"the jobs that {name} ran", counts_of(test, [*program, "drain"], env | extra), [sent])
            test.say(f"{name} drained {sent} jobs")
            database.check("FLUSHDB", OK)
        for step, outcome in (("drain", "a running worker of RQ ran"), ("start", "a new worker of RQ left")):
            sent, kept = counts_of(test, [*rq, step], env | rq_env)
            database.await_full()
            expect(f"the jobs that {outcome}", kept, sent)
            test.say(f"{outcome} {sent} jobs")
            database.check("FLUSHDB", OK)


if __name__ == "__main__":
    harness.run(main)
