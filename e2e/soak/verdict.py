"""Decides whether the figures of a run stayed flat, and whether a server failed to write."""

import re
import statistics
from collections.abc import Mapping, Sequence

MOST_GROWTH = 1.25
_EARLY, _LATE = slice(1, 4), slice(-3, None)  # the first cycle only warms up
LEAST_CYCLES = 7  # with fewer, the early and the late cycles overlap
_FAILED_WRITES = ("Compaction error: IO error", "No space left on device")
_ROLE_OR_RESERVE = re.compile(r"(\w+) of group \d+ in term|all writes are refused")

Series = Mapping[str, Sequence[float]]  # by title, one value for each cycle


def ceiling(values: Sequence[float]) -> float | None:
    """Returns the limit for the mean of the last cycles, or None if the run is too short to have one."""
    return MOST_GROWTH * statistics.fmean(values[_EARLY]) if len(values) >= LEAST_CYCLES else None


def has_grown(values: Sequence[float]) -> bool:
    limit = ceiling(values)
    return limit is not None and statistics.fmean(values[_LATE]) > limit


def problems(series: Series) -> list[str]:
    """A figure that is always 0 fails too, because it would hide any growth."""
    found = []
    for title, values in series.items():
        if not any(values):
            found.append(f"{title}: not measured")
        elif has_grown(values):
            found.append(f"{title}: grew from {statistics.fmean(values[_EARLY]):.1f} to {statistics.fmean(values[_LATE]):.1f}")
    return found


def failed_writes(log: str) -> set[str]:
    """A follower may enter its reserve: "One full server does not block its group" (docs/operations-reference.md).

    Clients must not notice that, and e2e/faults/disk_test.py tests the next failover."""
    found = {f"logged {words!r}" for words in _FAILED_WRITES if words in log}
    role = ""
    for event in _ROLE_OR_RESERVE.finditer(log):
        role = event[1] or role
        if not event[1] and role == "leader":
            found.add("refused all writes as the leader")
    return found
