"""Sidekiq's jobs survive killed leaders and moving slots: ruby/."""

import pathlib
import re

from e2e import harness
from e2e.clients import disturbance, packages

RUBY = pathlib.Path(__file__).resolve().with_name("ruby")


def main(test):
    packages.tool("sidekiq", "ruby-sidekiq")
    disturbance.run_jobs(
        test, database=1,
        producer=["ruby", RUBY / "producer.rb"],
        worker=["sidekiq", "--require", RUBY / "jobs.rb", "--concurrency", "4", "--queue", "urgent", "--queue", "default"],
        complaint=re.compile(r".*( ERROR: |Redis::\w*Error|WARNING).*"))


if __name__ == "__main__":
    harness.run(main)
