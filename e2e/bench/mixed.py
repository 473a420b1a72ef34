"""GET and SET on far more data than a memory limit holds, with a record of each second."""

import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import Any

from e2e.bench import bulk
from e2e.bench.cgroup import MemoryGroup
from e2e.bench.clients import NotMeasured
from e2e.bench.points import CONNECTIONS
from e2e.bench.systems import metrics, running
from e2e.harness import procfs
from e2e.harness.cluster import die_with_parent

READ_PERCENT = 90
_SETTLE_TIMEOUT_S = 1800
_MEMORY_SAMPLE_S = 0.1


def kvrocks_settings(limit_mib: int) -> dict[str, int]:
    """Kvrocks does not look at its limit. Its cache gets a quarter of it, and its four memtables another."""
    return {"rocksdb.block_cache_size": limit_mib // 4, "rocksdb.write_buffer_size": limit_mib // 16}


def _disk_bytes(directory: pathlib.Path) -> int:
    """A file with several links counts once."""
    blocks = {}
    for parent, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # a compaction has removed it
                status = os.stat(os.path.join(parent, name))
                blocks[status.st_ino] = status.st_blocks
    return 512 * sum(blocks.values())


def _rocksdb(admin: str | None) -> dict[str, float]:
    values = metrics(admin) if admin else {}
    return {name.removeprefix("kdb_rocksdb_"): value for name, value in values.items() if name.startswith("kdb_rocksdb_")}


def _peak_anonymous_bytes(group: MemoryGroup, until: float) -> int:
    peak = group.anonymous_bytes()
    while (left := until - time.monotonic()) > 0:
        time.sleep(min(left, _MEMORY_SAMPLE_S))
        peak = max(peak, group.anonymous_bytes())
    return peak


def _run(system: Any, group: MemoryGroup, argv: list[str], say: Callable[[str], None]) -> dict[str, Any]:
    """Returns the client's figures, and a sample of the server from the end of each second."""
    pids, admin = system.node_pids(), system.admin(system.leader())
    cpu_s, before = sum(map(procfs.cpu_seconds, pids)), _rocksdb(admin)
    samples: list[dict[str, float]] = []
    with tempfile.TemporaryFile() as output, subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=output, preexec_fn=die_with_parent) as client:
        began, began_at = time.monotonic(), time.time()
        try:
            while client.poll() is None:
                second = int(time.monotonic() - began)
                samples.append({"second": second, "anonymous_bytes": _peak_anonymous_bytes(group, began + second + 1),
                                "disk_bytes": _disk_bytes(system.directory), **_rocksdb(admin)})
                if second % 60 == 59:
                    say(f"{system.name}: {samples[-1]}")
        finally:
            client.kill()
        if client.returncode != 0:
            raise NotMeasured(f"resp_mix_bench failed ({client.returncode})")
        output.seek(0)
        return json.load(output) | {"began_at": began_at, "before": before, "samples": samples, "kills": group.kills(),
                                    "cpu_s": sum(map(procfs.cpu_seconds, pids)) - cpu_s if all(map(procfs.running, pids)) else None}


def measure(system: Any, group: MemoryGroup, binary: pathlib.Path, keys: int, seconds: int, say: Callable[[str], None]) -> dict[str, Any]:
    """Starts `system`, whose storage server runs in `group`. The limit holds for the load too, or the page cache would keep the data."""
    options = {"port": system.port, "connections": CONNECTIONS, "keys": keys, "value-bytes": bulk.VALUE_BYTES,
               "read-percent": READ_PERCENT, "seconds": seconds}
    try:
        with running(system):
            load = bulk.load(system, keys, say)
            say(f"{system.name}: {keys:,} keys loaded in {load['seconds']:.0f} s")
            loaded = time.monotonic()
            system.settle(2, _SETTLE_TIMEOUT_S)
            load["settle_s"] = time.monotonic() - loaded
            return _run(system, group, [str(binary), *(f"--{name}={value}" for name, value in options.items())], say) | {"load": load}
    except (NotMeasured, OSError) as error:
        if group.kills():
            raise NotMeasured(f"the kernel killed it for lack of memory: {error}") from error
        raise
