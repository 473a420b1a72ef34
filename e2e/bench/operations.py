"""Times a fail-over, a new member, a move of half the slots, a backup and a restore, and what writing clients notice of them."""

import pathlib
import subprocess
import time
from collections.abc import Callable, Generator, Iterator
from typing import Any

from e2e.bench import bulk, footprint, scale
from e2e.bench.clients import NotMeasured, RespConnection
from e2e.bench.move import Writers
from e2e.bench.systems import Kdb, running
from e2e.harness import Test
from e2e.harness.backups import EmptyServers, Tool
from e2e.harness.pod import POD

WRITERS, RATE = 10, 500
_TIMEOUT_S = 1800
_QUIET_S = 5


def _require_keys(port: int, keys: int) -> None:
    with RespConnection(port) as connection:
        if (found := int(connection.run("DBSIZE")[1:])) != keys:
            raise NotMeasured(f"the cluster has {found:,} keys instead of {keys:,}")


def _run_tool(tool: Tool, *arguments: str) -> None:
    with tool.start(*arguments) as process:
        try:
            output = process.communicate(timeout=_TIMEOUT_S)[0]
        except subprocess.TimeoutExpired as error:
            raise NotMeasured(f"kdb-backup {arguments[0]} did not end within {_TIMEOUT_S} s") from error
        finally:
            process.kill()
    if process.returncode != 0:
        raise NotMeasured(f"kdb-backup {arguments[0]}: {output.strip()[-300:]}")


def _fail_over(cluster: Kdb, writers: Writers) -> Iterator[tuple[str, dict[str, Any]]]:
    kill: dict[str, Any] = {}
    run = writers.during(lambda: kill.update(footprint.kill_leader(cluster, writers.keys)))
    yield "fail-over, until writes are served", run | {"seconds": kill["write_s"]}
    yield "until the killed leader is ready again", {"seconds": kill["ready_s"]}
    with RespConnection(cluster.port) as connection:
        connection.run("DEL", "probe")  # footprint.Prober wrote it


def _new_member(cluster: Kdb, writers: Writers) -> dict[str, Any]:
    addresses, leader = {member["address"] for member in cluster.members()}, cluster.leader()
    follower = next(name for name, process in cluster.processes().items() if process["address"] in addresses and name != leader)
    scale.wipe(cluster, follower)
    return writers.during(lambda: scale.replace(cluster, follower, _TIMEOUT_S))


def _restore(test: Test, tool: Tool, keys: int) -> dict[str, Any]:
    with EmptyServers(test, "restored", (3,), env=POD) as target:
        began = time.monotonic()
        _run_tool(tool, "restore", *target.flags)
        target.client().close()
        _require_keys(target.port, keys)
        return {"seconds": time.monotonic() - began}


def measure(cluster: Kdb, test: Test, binary: pathlib.Path, keys: int,
            say: Callable[[str], None]) -> Generator[tuple[str, dict[str, Any]], None, None]:
    """Starts `cluster`, which has two groups, and yields each step's title and figures. The servers have the default pod's sizes."""
    writers = Writers(str(binary), cluster.port, keys, WRITERS, rate=RATE, value_bytes=bulk.VALUE_BYTES)
    cluster.env = POD
    with running(cluster):
        yield "load", bulk.load(cluster, keys, say)
        cluster.settle(2, _TIMEOUT_S)
        yield "no operation", writers.during(lambda: time.sleep(_QUIET_S))
        yield from _fail_over(cluster, writers)
        yield "new member, until it votes", _new_member(cluster, writers)
        tool = Tool(test, test.work / "store", ",".join(p["address"] for p in cluster.processes().values() if p["kind"] == "meta"))
        yield "backup", writers.during(lambda: _run_tool(tool, "create"))
        yield "move of half the slots", writers.during(lambda: cluster.rebalance(_TIMEOUT_S))
        _require_keys(cluster.port, keys)
    yield "restore to three new replicas", _restore(test, tool, keys)
