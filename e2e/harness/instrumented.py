"""What servers say as they crash; and those built with sanitizers, for which all takes more time and memory."""

import math
import os
import re

SLOWDOWN = float(os.environ.get("KDB_SLOWDOWN", "1"))  # ctest sets it; 1: the build that limits are meant for
_SANITIZER = r"ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|: runtime error: "
_ABORT = r"check failed: |terminate called"


def seconds(limit):
    return limit * SLOWDOWN


def memory(limit):
    """Shadow memory and quarantines have no part in what a server needs."""
    return limit if SLOWDOWN == 1 else math.inf


def reports(directory, aborts=True):
    """The first line of every report of a sanitizer, and with `aborts` of every abort, in the logs below `directory`."""
    report = re.compile(f"{_SANITIZER}|{_ABORT}" if aborts else _SANITIZER)
    found = []
    for log in sorted(directory.rglob("*.log")):
        with open(log, encoding="utf-8", errors="replace") as lines:
            found += [f"{log}: {line.strip()}" for line in lines if report.search(line)]
    return found
