"""Dramatiq runs the jobs of a killed worker, in database 0 of three groups. Its script calls KEYS for that: python/dramatiq_app.py."""

import os

from e2e import harness
from e2e.clients import packages, queues
from e2e.clients.programs import Journal, Program
from e2e.harness.cluster import wait_for
from e2e.harness.three_groups import three_groups
from e2e.harness.two_groups import CheckingClient, expect

JOBS = 20
APP = [*queues.PYTHON, queues.HERE / "python/dramatiq_app.py"]
HEARTBEATS = "dramatiq:__heartbeats__"


def main(test):
    journal = Journal(test.work / "journal")
    env = dict(os.environ, PYTHONPATH=str(packages.python(test)), JOURNAL=str(journal.path))
    with three_groups(test) as cluster, CheckingClient(cluster) as client:
        env["PRODUCER_URL"], env["WORKER_URL"] = (f"redis://127.0.0.1:{port}/0" for port in cluster.redis_ports())
        with Program(test, "producer", APP, env) as producer:
            producer.process.stdin.write(b"".join(b"%d\n" % n for n in range(JOBS)))
            producer.process.stdin.close()
            producer.await_success()
        with Program(test, "stuck", [*APP, "stuck"], env) as stuck:
            wait_for("a job at the first worker", lambda: stuck.check_running() or "took a job" in stuck.output(), 30)
            stuck.process.kill()
        dead = client.run("ZRANGE", HEARTBEATS, 0, -1)
        with Program(test, "worker", [*APP, "worker"], env) as worker:
            def recovered():
                worker.check_running()
                expect("the worker's complaints", worker.output()[-300:], "")
                return set(journal.jobs("ran")) == set(range(JOBS)) and not any(client.run("ZMSCORE", HEARTBEATS, *dead))

            wait_for("all jobs have run, and the dead worker is forgotten", recovered, 60, step=0.1)


if __name__ == "__main__":
    harness.run(main)
