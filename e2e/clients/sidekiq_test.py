"""Sidekiq's jobs survive killed servers and moving slots, in database 0 of three groups: ruby/."""

from e2e import harness
from e2e.clients import disturbance, queues


def main(test):
    disturbance.run_untagged_jobs(test, queues.sidekiq(test))


if __name__ == "__main__":
    harness.run(main)
