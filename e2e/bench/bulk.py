"""Loads gigabytes of strings whose values do not compress."""

import array
import binascii
import collections
import itertools
import os
import time
from collections.abc import Callable, Iterator
from typing import Any

from e2e.bench.clients import NotMeasured
from e2e.harness.redis_client import Client

VALUE_BYTES = 1024
_SLOTS = 1024
_PER_COMMAND, _IN_FLIGHT = 250, 6
_PATIENCE_S = 300
_PROGRESS_S = 30


def keys_for(gigabytes: float) -> int:
    return max(1, round(gigabytes * 1e9 / VALUE_BYTES))


def by_slot(keys: int) -> Iterator[int]:
    """Returns the keys' numbers in the order of ERaftKDB's slots."""
    slots = [array.array("I") for _ in range(_SLOTS)]
    for number in range(keys):
        slots[(binascii.crc_hqx(b"key:%012d" % number, 0) >> 4) % _SLOTS].append(number)
    return itertools.chain.from_iterable(slots)


def _commands(numbers: Iterator[int]) -> Iterator[bytes]:
    while batch := list(itertools.islice(numbers, _PER_COMMAND)):
        values = os.urandom(len(batch) * VALUE_BYTES)
        pairs = [b"$16\r\nkey:%012d\r\n$%d\r\n%b\r\n" % (number, VALUE_BYTES, values[i * VALUE_BYTES:(i + 1) * VALUE_BYTES])
                 for i, number in enumerate(batch)]
        yield b"".join([b"*%d\r\n$4\r\nMSET\r\n" % (2 * len(batch) + 1), *pairs])


def load(system: Any, keys: int, say: Callable[[str], None]) -> dict[str, float]:
    """Each system gets the keys in the order in which it stores them, which spares it most compactions.

    A stall can outlast the proxy's deadline, so a failed command is counted and sent again."""
    began = progressed = reported = time.monotonic()
    commands = _commands(iter(range(keys)) if system.name == "kvrocks" else by_slot(keys))
    waiting: collections.deque[bytes] = collections.deque()
    done = errors = 0
    with Client(system.port, _PATIENCE_S) as client:
        while True:
            for command in itertools.islice(commands, _IN_FLIGHT - len(waiting)):
                client.send(command)
                waiting.append(command)
            if not waiting:
                return {"seconds": time.monotonic() - began, "errors": errors}
            reply, now = client.reply(), time.monotonic()
            if reply == b"+OK":
                waiting.popleft()
                done, progressed = done + _PER_COMMAND, now
            elif now - progressed > _PATIENCE_S:
                raise NotMeasured(f"the load fails with {reply!r}")
            else:
                errors += 1
                time.sleep(0.1)
                client.send(waiting[0])
                waiting.rotate(-1)
            if now - reported > _PROGRESS_S:
                reported = now
                say(f"{system.name}: {done:,} of {keys:,} keys are loaded; last reply {reply!r}")
