"""A closed loop of Redis clients that runs for a given time.

redis-benchmark cannot send a random index: it pads its random numbers with zeros, and no server reads those as integers."""

import contextlib
import dataclasses
import math
import select
import socket
import time
from typing import Callable

from e2e.bench.clients import NotMeasured

_REPLY_TIMEOUT_S = 60


@dataclasses.dataclass(frozen=True)
class Load:
    """`request` returns `commands` encoded commands. Their replies must always have `lines` lines in all."""

    request: Callable[[], bytes]
    lines: int = 1
    commands: int = 1


class Replies:
    """Finds the end of a pipeline's replies by counting lines. No value may contain a newline or begin with a minus."""

    def __init__(self, lines):
        self._missing = lines
        self._at_line_start = True

    def complete_after(self, data):
        if not data:
            raise NotMeasured("the server closed a connection")
        error = 0 if self._at_line_start and data.startswith(b"-") else data.find(b"\n-")
        if error >= 0:
            raise NotMeasured(f"error reply: {data[error:].strip().splitlines()[0].decode(errors='replace')}")
        self._at_line_start = data.endswith(b"\n")
        self._missing -= data.count(b"\n")
        if self._missing < 0:
            raise NotMeasured("a reply has more lines than expected")
        return self._missing == 0


def percentile(values, share):
    """By nearest rank."""
    return sorted(values)[max(math.ceil(len(values) * share), 1) - 1]


def run(port, load, connections, pipeline, seconds=math.inf, ops=math.inf):
    """Sends for `seconds`, or until `ops` commands are sent. Then it waits for the remaining replies."""
    pipelined = max(pipeline // load.commands, 1)
    waiting, sent = {}, 0
    with contextlib.ExitStack() as stack:
        poller = stack.enter_context(select.epoll())
        sockets = {}
        for _ in range(connections):
            client = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            poller.register(client, select.EPOLLIN)
            sockets[client.fileno()] = client

        def send(fd):
            nonlocal sent
            sockets[fd].sendall(b"".join([load.request() for _ in range(pipelined)]))
            waiting[fd] = Replies(load.lines * pipelined)
            sent += pipelined * load.commands

        began = time.monotonic()
        for fd in sockets:
            send(fd)
        while waiting:
            events = poller.poll(_REPLY_TIMEOUT_S)
            if not events:
                raise NotMeasured(f"no complete reply within {_REPLY_TIMEOUT_S} s")
            goes_on = time.monotonic() - began < seconds
            for fd, _ in events:
                if fd not in waiting:
                    raise NotMeasured("the server closed a connection, or sent more lines than expected")
                if waiting[fd].complete_after(sockets[fd].recv(1 << 16)):
                    del waiting[fd]
                    if goes_on and sent < ops:
                        send(fd)
        took = time.monotonic() - began
    return {"ops": sent, "seconds": took, "ops_per_s": sent / took}
