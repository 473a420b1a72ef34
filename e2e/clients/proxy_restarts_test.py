"""Celery and ioredis have a worker at each of two proxies, which restart in turn. No worker ends, and every job runs."""

import contextlib
import signal

from e2e import harness
from e2e.clients import disturbance, packages, queues
from e2e.harness.cluster import Cluster

JOBS_PER_STEP = 20


def main(test):
    celery = queues.celery(test)
    node, node_env = ["node", queues.HERE / "node/brpop.js"], {"NODE_PATH": packages.node(test)["NODE_PATH"]}
    with Cluster(test.build, test.work / "cluster", proxies=2) as cluster, contextlib.ExitStack() as stack:
        def start(name, producer, worker, env, complaint):
            return stack.enter_context(disturbance.running(test, cluster, 0, producer, worker, env, complaint, prefix=f"{name}-",
                                                           per_step=JOBS_PER_STEP, at_both_proxies=True))

        tasks = start("celery", celery.producer, celery.worker, dict(celery.env, SERVER_RESTARTS="1"), celery.complaint)
        jobs = start("ioredis", node, [*node, "worker"], node_env, None)
        for proxy in cluster.names("proxy"):
            cluster.wait_restarted(cluster.signal([proxy], signal.SIGTERM))
            cluster.wait_ready(names=[proxy])
            for queue in (tasks, jobs):
                queue.await_more(f"the restart of {proxy}")
            test.say(f"after the restart of {proxy}, {tasks.journal.count('ran')} tasks and {jobs.journal.count('ran')} jobs have run")
    disturbance.check_runs(test, tasks, at_least_once=True)  # a worker that reconnects puts back its unacknowledged tasks
    disturbance.check_runs(test, jobs, at_least_once=False)


if __name__ == "__main__":
    harness.run(main)
