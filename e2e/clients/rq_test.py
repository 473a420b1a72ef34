"""RQ's jobs and their results survive killed servers and moving slots, in database 0 of three groups: python/rq_app.py."""

from e2e import harness
from e2e.clients import disturbance, queues


def main(test):
    disturbance.run_untagged_jobs(test, queues.rq(test))


if __name__ == "__main__":
    harness.run(main)
