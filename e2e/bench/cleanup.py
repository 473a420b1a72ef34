"""The time to delete a huge key, and what other clients feel of the cleanup that follows."""

import time

from e2e.bench.clients import NotMeasured, RespConnection
from e2e.bench.closed_loop import percentile
from e2e.bench.systems import metrics

_QUIET_SETS = 1000
_BURST = 20
_OVER_AFTER_S = 1.0
_TIMEOUT_S = 300


def timed_ms(connection, *words):
    began = time.perf_counter()
    connection.run(*words)
    return (time.perf_counter() - began) * 1000


def lone_sets_ms(connection, count):
    return [timed_ms(connection, "SET", "bystander", n) for n in range(count)]


def delete(cluster, *words):
    """Runs DEL or LTRIM, and then one SET after the other until the cleanup is over.

    The cleanup has no metric, but its steps are log entries. A burst of SETs counts if the log grew by more than its length."""
    admin = cluster.processes()[cluster.leader()]["admin"]

    def entries():
        return metrics(admin)["kdb_raft_entries_per_fsync_sum"]

    with RespConnection(cluster.port) as connection:
        quiet, during = lone_sets_ms(connection, _QUIET_SETS), []
        logged = entries() + 1
        command_ms = timed_ms(connection, *words)
        began = last_step = time.monotonic()
        while time.monotonic() - last_step < _OVER_AFTER_S:
            if time.monotonic() - began > _TIMEOUT_S:
                raise NotMeasured(f"the cleanup after {words[0]} did not end within {_TIMEOUT_S} s")
            burst, expected = lone_sets_ms(connection, _BURST), logged + _BURST
            logged = entries()
            if logged > expected:
                during += burst
                last_step = time.monotonic()
    return {"command_ms": command_ms, "cleanup_s": last_step - began, "sets": len(during), "quiet_p99_ms": percentile(quiet, 0.99),
            "p99_ms": percentile(during, 0.99) if during else None}
