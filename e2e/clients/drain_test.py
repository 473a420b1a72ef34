"""BullMQ, Sidekiq and RQ each fill a database until it refuses their jobs. Their workers then run every job, at the same limit."""

import os
import subprocess

from e2e import harness
from e2e.clients import disturbance, queues
from e2e.clients.programs import WAIT_S
from e2e.harness.cluster import Failure
from e2e.harness.limits import MIB, Database
from e2e.harness.two_groups import OK, expect


def count_of(test, argv, env):
    result = subprocess.run(argv, env=env, cwd=test.work, capture_output=True, text=True, timeout=WAIT_S)
    if result.returncode != 0:
        raise Failure(f"{argv} ended with {result.returncode}: {result.stderr[-3000:]}")
    return int(result.stdout.split()[-1])


def main(test):
    frameworks = {"BullMQ": (["node", queues.HERE / "node/bullmq_drain.js"], queues.bullmq(test).env),
                  "Sidekiq": (["ruby", queues.HERE / "ruby/drain.rb"], queues.sidekiq(test).env),
                  "RQ": ([*queues.PYTHON, queues.HERE / "python/rq_drain.py"], queues.rq(test).env)}
    with disturbance.two_groups(test) as cluster, Database(cluster, 1) as database:
        database.limit(MIB, "refuse")
        for name, (program, extra) in frameworks.items():
            env = os.environ | extra | {"QUEUE_URL": f"redis://127.0.0.1:{cluster.port}/1"}
            sent = count_of(test, [*program, "fill"], env)
            database.await_full()
            expect(f"the jobs that {name} ran", count_of(test, [*program, "drain"], env), sent)
            test.say(f"{name} drained {sent} jobs")
            database.check("FLUSHDB", OK)


if __name__ == "__main__":
    harness.run(main)
