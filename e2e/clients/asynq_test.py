#!/usr/bin/env python3
"""asynq's tasks survive killed leaders and moving slots: go/asynq. Its keys are tagged, so it uses the sharded database 0."""

import pathlib
import re
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "faults"))  # harness, cluster

import disturbance
import go_program
import harness


def main(test):
    program = go_program.build(test, "./asynq")
    disturbance.run_jobs(test, database=0, producer=[program, "produce"], worker=[program, "work"],
                         complaint=re.compile(r".* (WARN|ERROR): .*"))


if __name__ == "__main__":
    harness.run(main)
