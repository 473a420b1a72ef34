"""asynq's tasks survive killed leaders and moving slots: go/asynq. Its keys are tagged, so it uses the sharded database 0."""

import re

from e2e import harness
from e2e.clients import disturbance, go_program


def main(test):
    program = go_program.build(test, "./asynq")
    disturbance.run_jobs(test, database=0, producer=[program, "produce"], worker=[program, "work"],
                         complaint=re.compile(r".* (WARN|ERROR): .*"))


if __name__ == "__main__":
    harness.run(main)
