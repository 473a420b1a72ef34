"""Servers whose data soon lies only in tables, and single bytes that flip there."""

import hashlib
import os
import pathlib
import random

from e2e.harness.backups import run_all
from e2e.harness.cluster import fetch, wait_for
from e2e.harness.deployment import Deployment, Server
from e2e.harness.redis_client import Client

SHORT_LOG = ["--memtable=1MiB", "--flush-log=1MiB", "--log-keep=0", "--segment-size=1MiB"]


class ShortLogs(Deployment):
    LOG_FLAGS = SHORT_LOG


def write_values(client: Client, rng: random.Random, count: int = 1000, size: int = 4000) -> dict[str, bytes]:
    """Random bytes do not compress, so most of a table is values."""
    values = {f"key:{n}": rng.randbytes(size) for n in range(count)}
    run_all(client, [("SET", key, value) for key, value in values.items()])
    return values


def await_cut_log(server: Server) -> None:
    first = server.data / "log" / f"{1:016x}.wal"
    wait_for(f"{server.name} to cut its log", lambda: not first.exists(), 30, step=0.1)


def flip(path: pathlib.Path, offset: int) -> None:
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 4]), offset)


def await_settled(data: pathlib.Path, name: str) -> list[pathlib.Path]:
    """Returns the server's tables, once no compaction is about to replace them."""
    seen: list[list[pathlib.Path]] = []

    def settled() -> bool:
        seen.append(sorted((data / "state").glob("*.sst")))
        return len(seen) > 3 and all(tables == seen[-1] for tables in seen[-4:])

    wait_for(f"the tables of {name} to settle", settled, 30, step=0.2)
    return seen[-1]


def flip_in_table(server: Server) -> None:
    """Flips one bit in the middle of its largest table."""
    table = max(await_settled(server.data, server.name), key=lambda path: path.stat().st_size)
    flip(table, table.stat().st_size // 2)


def await_quarantine(server: Server) -> None:
    wait_for(f"{server.name} in quarantine", lambda: "in quarantine" in fetch(server.admin, "/readyz")[1], 60, step=0.1)


def digests(directory: pathlib.Path, pattern: str = "**/*") -> dict[pathlib.Path, bytes]:
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in directory.glob(pattern) if path.is_file()}
