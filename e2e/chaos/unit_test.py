"""The unit tests of the chaos program. They need no servers."""

import pathlib

from e2e import harness
from e2e.clients import go_program

if __name__ == "__main__":
    harness.run(lambda _: go_program.unit_tests(pathlib.Path(__file__).parent))
