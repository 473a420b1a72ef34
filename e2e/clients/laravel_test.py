"""Laravel's Redis queue survives killed leaders and moving slots: php/queue.php."""

import pathlib
import re

from e2e import harness
from e2e.clients import disturbance, packages

PROGRAM = pathlib.Path(__file__).resolve().with_name("php") / "queue.php"


def main(test):
    packages.tool("php", "php-cli")
    disturbance.run_jobs(test, database=1, producer=["php", PROGRAM, "produce"], worker=["php", PROGRAM, "work"],
                         complaint=re.compile(r"unexpected: .*"))


if __name__ == "__main__":
    harness.run(main)
