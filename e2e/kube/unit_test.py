"""The unit tests of the Kubernetes cases' own code. They need no cluster."""

import os
import pathlib

from e2e import harness
from e2e.clients import go_program


def main(_):
    os.environ.pop("KDB_KIND_CLUSTER", None)  # with it, the cases would run
    go_program.unit_tests(pathlib.Path(__file__).parent)


if __name__ == "__main__":
    harness.run(main)
