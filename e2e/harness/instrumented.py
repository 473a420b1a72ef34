"""Limits of time and memory, which sanitizers and a busy machine widen, and what servers say as they crash."""

import math
import os
import pathlib
import re
import sys

SLOWDOWN = float(os.environ.get("KDB_SLOWDOWN", "1"))  # ctest sets it; 1: the build that limits are meant for
TIMED = bool(os.environ.get("KDB_TIMED"))  # e2e/faults/run sets it: the test has the machine to itself
BENCHMARK = pathlib.Path(sys.argv[0]).parent.name == "bench"
HANG_S = 60  # a step of a few seconds takes this long only if it hangs
_SANITIZER = r"ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|: runtime error: "
_ABORT = r"check failed: |terminate called"


def seconds(usual):
    return usual * SLOWDOWN


def limit(timed_seconds):
    """How long a step may take. On a machine that may be busy, only a hang fails."""
    return timed_seconds if TIMED else max(timed_seconds, HANG_S)


def memory(usual):
    """Shadow memory and quarantines have no part in what a server needs."""
    return usual if SLOWDOWN == 1 else math.inf


def reports(directory, aborts=True):
    """The first line of every report of a sanitizer, and with `aborts` of every abort, in the logs below `directory`."""
    report = re.compile(f"{_SANITIZER}|{_ABORT}" if aborts else _SANITIZER)
    found = []
    for log in sorted(directory.rglob("*.log")):
        with open(log, encoding="utf-8", errors="replace") as lines:
            found += [f"{log}: {line.strip()}" for line in lines if report.search(line)]
    return found
