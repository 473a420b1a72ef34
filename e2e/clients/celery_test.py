"""Celery's tasks and their results survive killed servers and moving slots, in database 0 of three groups: python/celery_app.py."""

from e2e import harness
from e2e.clients import disturbance, queues


def main(test):
    # A worker that reconnects puts back the tasks that it has not acknowledged.
    disturbance.run_untagged_jobs(test, queues.celery(test), at_least_once=True)


if __name__ == "__main__":
    harness.run(main)
