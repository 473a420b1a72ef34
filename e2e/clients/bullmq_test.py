"""BullMQ's jobs, flows and events survive killed servers and moving slots, in database 0 of three groups: node/bullmq.js."""

from e2e import harness
from e2e.clients import disturbance, queues


def main(test):
    disturbance.run_untagged_jobs(test, queues.bullmq(test), recovers_jobs=True)


if __name__ == "__main__":
    harness.run(main)
