"""Clients that append numbers to lists, and note when each was acknowledged. So a test can tell which writes a rescue may lose."""

import concurrent.futures
import itertools
import threading
import time
from collections.abc import Iterable, Mapping
from typing import Any

from e2e.harness import instrumented
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.deployment import Deployment
from e2e.harness.redis_client import ErrorReply
from e2e.harness.two_groups import slot_of

PAUSE_S = 0.01 if instrumented.TIMED else 0.03  # between two writes of a client
REPLY_DELAY_S = 1.5  # a client may read a reply this long after its group was lost
NOT_EXECUTED = (b"-TIMEOUT", b"-CLUSTERDOWN")


def key_in_slot(slot: int, name: str) -> str:
    return next(key for number in itertools.count() if slot_of(key := f"{name}:{number}") == slot)


class Writer:
    def __init__(self, key: str) -> None:
        self.key = key
        self.acknowledged: list[tuple[int, float, float]] = []  # the number, and the times of its request and reply
        self.in_doubt: set[int] = set()
        self.errors: set[bytes] = set()

    def work(self, cluster: Deployment, stop: threading.Event) -> None:
        with cluster.client() as client:
            for number in itertools.count():
                sent = time.time()
                reply = client.run("RPUSH", self.key, number)
                if not isinstance(reply, ErrorReply):
                    self.acknowledged.append((number, sent, time.time()))
                elif reply.startswith(b"-UNKNOWN"):
                    self.in_doubt.add(number)
                elif not reply.startswith(NOT_EXECUTED):
                    raise Failure(f"RPUSH {self.key} got {reply!r}")
                if isinstance(reply, ErrorReply):
                    self.errors.add(bytes(reply))
                if stop.wait(PAUSE_S):
                    return

    def check(self, stored: list[int], start: float, end: float) -> int:
        """Only writes that were sent before `end` and acknowledged after `start` may be missing. Returns how many are."""
        if stored != sorted(set(stored)):
            raise Failure(f"{self.key} has a number twice, or out of order")
        if strange := set(stored) - self.in_doubt - {number for number, _, _ in self.acknowledged}:
            raise Failure(f"{self.key} has writes that were refused: {sorted(strange)}")
        there = set(stored)
        missing = [write for write in self.acknowledged if write[0] not in there]
        if wrong := [(number, at) for number, sent, at in missing if sent > end or not start <= at <= end + REPLY_DELAY_S]:
            raise Failure(f"{self.key} lacks {len(wrong)} writes, such as {wrong[0]}; only those from {start} to {end} may be lost")
        return len(missing)


class Ledger:
    """Writes to each of these slots, from entry to exit."""

    _numbers = itertools.count()

    def __init__(self, cluster: Deployment, slots: Iterable[int]) -> None:
        name = f"ledger{next(self._numbers)}"
        self.cluster = cluster
        self.writers = {slot: Writer(key_in_slot(slot, name)) for slot in slots}
        self._stop = threading.Event()
        self._pool = concurrent.futures.ThreadPoolExecutor(len(self.writers))
        self._tasks: list[concurrent.futures.Future[None]] = []

    def __enter__(self) -> "Ledger":
        self._tasks = [self._pool.submit(writer.work, self.cluster, self._stop) for writer in self.writers.values()]
        return self

    def __exit__(self, kind: Any, *_: Any) -> None:
        self._stop.set()
        self._pool.shutdown()
        for task in self._tasks if kind is None else ():
            task.result()

    def await_writes(self, seconds: float = 0) -> None:
        """Returns when every slot has taken writes for that long from now on."""
        def written_since(moment: float) -> bool:
            for task in self._tasks:
                if task.done():
                    task.result()
            return all(writer.acknowledged and writer.acknowledged[-1][1] > moment for writer in self.writers.values())

        now = time.time()
        wait_for("a write to every slot", lambda: written_since(now), 60)
        later = time.time() + seconds
        wait_for("more writes to every slot", lambda: written_since(later), 60)

    def check(self, whole_until: Mapping[int, float], abandoned: float) -> int:
        """A slot of `whole_until` may lack the writes from its time until `abandoned`. Returns how many are missing."""
        with self.cluster.client() as client:
            return sum(writer.check([int(n) for n in client.run("LRANGE", writer.key, 0, -1)], whole_until.get(slot, float("inf")), abandoned)
                       for slot, writer in self.writers.items())

    def check_undisturbed(self, slots: Iterable[int]) -> None:
        for slot in slots:
            if errors := self.writers[slot].errors:
                raise Failure(f"slot {slot} is in a healthy group, but its client got {errors}")
