"""Runs the loads of loads.py slowly, and retries only during a demotion: any other error or a broken connection fails the test."""

import concurrent.futures
import contextlib
import random
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from e2e.harness import instrumented
from e2e.harness.cluster import wait_for
from e2e.harness.redis_client import Client, ErrorReply
from e2e.harness.two_groups import expect
from e2e.releases.loads import LOADS, Load, Step

LONGEST_REST_S = 0.5  # between two steps of a load
RETRY_S = 0.1  # after -READONLY


def requests_of(step: Step) -> Iterator[list[tuple[object, ...]]]:
    """Yields each transaction as a whole, and each other command alone."""
    request: list[tuple[object, ...]] = []
    for words, _ in step:
        request.append(words)
        if request[0][0] != "MULTI" or words[0] == "EXEC":
            yield request
            request = []


class Traffic:
    """Each run continues the loads where the last run ended. Use an object from one thread."""

    def __init__(self, ports: Sequence[int]) -> None:
        self.steps = dict.fromkeys(LOADS, 0)  # the acknowledged ones
        self._ports = list(ports)
        self._waits: list[float] = []
        self._tasks: list[concurrent.futures.Future[None]] = []
        self._expects_demotion = False
        self._refused: set[Load] = set()

    def _insist(self, load: Load, client: Client, request: list[tuple[object, ...]]) -> list[Any]:
        """-READONLY promises that a request had no effect, so the replies of its repetition must still fit the step."""
        while True:
            replies = client.pipeline(request)
            if not self._expects_demotion or not any(isinstance(reply, ErrorReply) and reply.startswith(b"-READONLY") for reply in replies):
                return replies
            self._refused.add(load)
            time.sleep(RETRY_S)

    def _step(self, load: Load, client: Client) -> None:
        step = load(self.steps[load] + 1)
        sent = time.monotonic()
        if self._expects_demotion:
            replies = [reply for request in requests_of(step) for reply in self._insist(load, client, request)]
        else:
            replies = client.pipeline([words for words, _ in step])
        self._waits.append(time.monotonic() - sent)
        for (words, wanted), reply in zip(step, replies):
            found = reply.split()[0] if isinstance(reply, ErrorReply) else reply
            if found not in (list(wanted) if isinstance(wanted, set) else [wanted]):
                expect(f"{time.strftime('%T')}, step {self.steps[load] + 1} of {load.__name__}, {words[:2]}", reply, wanted)
        self.steps[load] += 1

    def _work(self, load: Load, stop: threading.Event) -> None:
        while not stop.is_set():
            ports = self._ports
            with Client(ports[LOADS.index(load) % len(ports)], instrumented.seconds(30)) as client:
                while not stop.wait(random.uniform(0, LONGEST_REST_S)) and ports is self._ports:
                    self._step(load, client)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(len(LOADS)) as pool:
            self._tasks = [pool.submit(self._work, load, stop) for load in LOADS]
            try:
                self.await_steps()
                yield
                self.await_steps()
            finally:
                stop.set()
                for task in self._tasks:
                    task.result()

    def _await(self, what: str, holds: Callable[[Load], bool]) -> None:
        def done() -> bool:
            for task in self._tasks:
                if task.done():
                    task.result()
            return all(map(holds, LOADS))

        wait_for(what, done, 60)

    def await_steps(self) -> None:
        """Returns when each load has finished a step that began after this call."""
        before = dict(self.steps)
        self._await("a step of each load", lambda load: self.steps[load] > before[load] + 1)

    @contextlib.contextmanager
    def through_demotion(self) -> Iterator[None]:
        """The running loads repeat each request that gets -READONLY. The block must leave the cluster serving."""
        self._expects_demotion = True
        try:
            self.await_steps()
            yield
            self.await_steps()
        finally:
            self._expects_demotion = False

    def await_refusals(self) -> None:
        """Returns when each load has got -READONLY after this call."""
        self._refused.clear()
        self._await("-READONLY for each load", self._refused.__contains__)

    def check(self) -> None:
        """Runs one more step of each load, between two runs."""
        for load in LOADS:
            with Client(self._ports[0], instrumented.seconds(30)) as client:
                self._step(load, client)

    def branch(self, port: int) -> "Traffic":
        """Returns the traffic for a copy of the present data."""
        other = Traffic([port])
        other.steps = dict(self.steps)
        return other

    @contextlib.contextmanager
    def avoiding(self, port: int) -> Iterator[None]:
        """Moves the clients to the other proxies, because a proxy that stops closes its connections."""
        ports = self._ports
        self._ports = [other for other in ports if other != port]
        self.await_steps()
        yield
        self._ports = list(ports)

    def longest_pause_ms(self) -> int:
        """Returns the longest time that a step has taken since the last call."""
        self.await_steps()
        waits, self._waits = self._waits, []
        return round(1000 * max(waits))
