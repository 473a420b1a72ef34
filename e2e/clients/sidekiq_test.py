#!/usr/bin/env python3
"""Sidekiq's jobs survive killed leaders and moving slots: ruby/."""

import pathlib
import re
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "faults"))  # harness, cluster

import disturbance
import harness
import packages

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
