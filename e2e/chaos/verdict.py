"""What a run of chaos means for ctest."""

import json

from e2e import harness
from e2e.harness.cluster import Failure


def judge(code, work):
    """Skip: nothing is wrong, but this machine permits no partitions. The report names lesser things that it left out."""
    if code != 0:
        raise Failure(f"exit code {code}, see {work}/report.md")
    for skipped in json.loads((work / "report.json").read_text()).get("skipped", []):
        if skipped.startswith("partitions"):
            raise harness.Skip(f"all is well, but for what was left out: {skipped}")
