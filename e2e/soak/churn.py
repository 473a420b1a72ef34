"""Clients that keep replacing their data at a fixed rate, so that its size stays the same."""

import itertools
import random
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Any

from e2e.harness.backups import run_all
from e2e.harness.cluster import DataLost, Failure
from e2e.harness.redis_client import Client, ErrorReply, command
from e2e.harness.two_groups import SLOTS_PER_DATABASE, slot_of

Command = tuple[Any, ...]

CACHE_DATABASE = 2
CACHE_SLOT = CACHE_DATABASE * SLOTS_PER_DATABASE
NOISE = random.Random(0).randbytes(8 << 20)  # values are slices of it, and do not compress
_PATIENCE_S = 120
_BATCH = 50  # keys


def keys(prefix: str) -> Iterator[str]:
    """Yields keys for database 0. None is in the cache's slot, which changes its group."""
    return (key for n in itertools.count() if slot_of(key := f"{prefix}:{n}") != CACHE_SLOT)


class Churn:
    """One client. Its commands are idempotent and are repeated until they succeed, so it knows what the cluster must have."""

    DATABASE = 0
    SHARE = 0.0  # of the bytes that all clients send

    def __init__(self, port: int, seed: float) -> None:
        self.random = random.Random(seed)
        self.client = Client(port, _PATIENCE_S)
        self.commands = self.sent_bytes = 0
        self.refusals: list[tuple[float, bytes]] = []  # all errors, with their monotonic times
        self.insist([("SELECT", self.DATABASE)])

    def load(self) -> None:
        """Brings the data to its steady size."""

    def step(self) -> None:
        raise NotImplementedError

    def verify(self, client: Client) -> None:
        """Raises DataLost unless `client`, which has selected the database, sees all acknowledged writes."""

    def run(self, total_bytes_per_s: float, stop: threading.Event) -> None:
        pause = 0.0
        while not stop.wait(pause):
            began, before = time.monotonic(), self.sent_bytes
            self.step()
            pause = began + (self.sent_bytes - before) / (self.SHARE * total_bytes_per_s) - time.monotonic()

    def insist(self, commands: Sequence[Command]) -> list[Any]:
        request, deadline = b"".join(command(*words) for words in commands), time.monotonic() + _PATIENCE_S
        while True:
            self.client.send(request)
            replies = [self.client.reply() for _ in commands]
            if not (errors := {reply for reply in replies if isinstance(reply, ErrorReply)}):
                self.commands += len(commands)
                self.sent_bytes += len(request)
                return replies
            self.refusals += [(time.monotonic(), error) for error in errors]
            if time.monotonic() > deadline:
                raise Failure(f"{type(self).__name__} got errors for {_PATIENCE_S} s: {errors}")
            time.sleep(0.5)

    def draw(self, size: int) -> slice:
        start = self.random.randrange(len(NOISE) - size)
        return slice(start, start + size)


class Values(Churn):
    """Overwrites and deletes strings. It reads each one first, because the write would hide a loss."""

    SHARE = 0.5
    _SIZES = {100: 0.05, 2000: 0.3, 50_000: 0.45, 1_000_000: 0.2}  # with their shares of the bytes
    _DELETED = 0.1

    def __init__(self, port: int, seed: float, total_bytes: float) -> None:
        super().__init__(port, seed)
        self._stored: dict[str, slice | None] = {}
        self._batches: list[tuple[int, list[str]]] = []
        names = keys("value")
        for size, share in self._SIZES.items():
            count = max(1, min(_BATCH, 100_000 // size))
            batches = max(1, round(total_bytes * share / (1 - self._DELETED) / size / count))
            self._batches += [(size, list(itertools.islice(names, count))) for _ in range(batches)]
        # A loss in the cache would look like an eviction, so a few values migrate with it.
        tag = next(n for n in itertools.count() if slot_of(str(n)) == CACHE_SLOT)
        self._batches += [(100, [f"{{{tag}}}:{batch}:{n}" for n in range(_BATCH)]) for batch in range(4)]

    def load(self) -> None:
        for size, names in self._batches:
            self._write(size, names)

    def step(self) -> None:
        size, names = self.random.choice(self._batches)
        self._compare(names, self.insist([("GET", name) for name in names]))
        self._write(size, names)

    def verify(self, client: Client) -> None:
        for _, names in self._batches:
            self._compare(names, run_all(client, [("GET", name) for name in names]))

    def _write(self, size: int, names: list[str]) -> None:
        parts = {name: None if self.random.random() < self._DELETED else self.draw(size) for name in names}
        self.insist([("SET", name, NOISE[part]) if part else ("DEL", name) for name, part in parts.items()])
        self._stored |= parts

    def _compare(self, names: list[str], values: list[Any]) -> None:
        for name, value in zip(names, values):
            part = self._stored[name]
            if value != (NOISE[part] if part else None):
                raise DataLost(f"{name} lacks its last acknowledged write")


class Queue(Churn):
    """Adds jobs at one end of a sorted set, and removes them at the other."""

    DATABASE, SHARE = 9, 0.05
    _LENGTH = 2000
    _head = 0

    def load(self) -> None:
        self._add(0, self._LENGTH)

    def step(self) -> None:
        self._compare(self.insist([("ZRANGE", "queue", 0, _BATCH - 1)])[0], _BATCH)
        self._add(self._head + self._LENGTH, _BATCH)
        self._head += _BATCH
        self.insist([("ZREMRANGEBYSCORE", "queue", 0, self._head - 1)])

    def verify(self, client: Client) -> None:
        self._compare(client.run("ZRANGE", "queue", 0, -1), self._LENGTH)

    def _add(self, first: int, count: int) -> None:
        self.insist([("ZADD", "queue", n, f"{n:0200}") for n in range(first, first + count)])

    def _compare(self, jobs: list[bytes], count: int) -> None:
        if list(map(int, jobs)) != list(range(self._head, self._head + count)):
            raise DataLost(f"the queue does not have the {count} jobs from {self._head} on")


class Cache(Churn):
    """Adds keys to a full database, which evicts as many."""

    DATABASE, SHARE = CACHE_DATABASE, 0.4

    def __init__(self, port: int, seed: float, limit_bytes: int) -> None:
        super().__init__(port, seed)
        self._limit_bytes = limit_bytes

    def load(self) -> None:
        while self.sent_bytes < self._limit_bytes:
            self.step()

    def step(self) -> None:
        self.insist([("SET", self.random.getrandbits(64), NOISE[self.draw(2000)], "EX", 86400) for _ in range(10)])


class Expiries(Churn):
    """Deletes keys long before they expire, which leaves tombstones in the expiry index. Other keys expire at once."""

    DATABASE, SHARE = 1, 0.05

    def step(self) -> None:
        brief, *names = (self.random.getrandbits(64) for _ in range(_BATCH))
        self.insist([*(("SET", name, "v", "EX", 86400) for name in names), ("DEL", *names), ("SET", brief, "v", "PX", 100)])
