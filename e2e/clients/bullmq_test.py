"""BullMQ's jobs, flows and events survive killed leaders and moving slots: node/bullmq.js."""

import pathlib
import re

from e2e import harness
from e2e.clients import disturbance, packages

APP = pathlib.Path(__file__).resolve().with_name("node") / "bullmq.js"


def main(test):
    disturbance.run_jobs(
        test, database=1, producer=["node", APP], worker=["node", APP, "worker"],
        env={"NODE_PATH": packages.node(test)["NODE_PATH"]},
        complaint=re.compile(r".*(ERROR: |IMPORTANT!).*"))


if __name__ == "__main__":
    harness.run(main)
