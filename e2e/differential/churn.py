"""Clients that write and delete keys all the while."""

import threading

from e2e.harness.cluster import Failure
from e2e.harness.redis_client import Client, command

LASTING = 2000
PASSING = 2000
WRITERS = 3


def key(kind, number):
    return b"%s:{%d}:%d" % (kind, number % 97, number)


class Churn:
    """Writers and deleters of passing keys, until stopped."""

    def __init__(self, ports, seed_of):
        self.stopped = threading.Event()
        self.changes = 0
        self.errors = []
        self.lock = threading.Lock()
        self.threads = [threading.Thread(target=self._run, args=(ports[i % len(ports)], seed_of()))
                        for i in range(WRITERS)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, kind, value, trace):
        self.stopped.set()
        for thread in self.threads:
            thread.join()

    def check(self):
        if self.errors:
            raise Failure(f"a writer got {self.errors[0]!r}")
        if not self.changes:
            raise Failure("nothing changed meanwhile, nothing is proved")

    def _run(self, port, rng):
        try:
            with Client(port) as connection:
                self._write(connection, rng)
        except Exception as e:  # a writer sees it
            with self.lock:
                self.errors.append(e)

    def _write(self, connection, rng):
        while not self.stopped.is_set():
            commands = [self._change(rng, key(b"passing", rng.randrange(PASSING))) for _ in range(50)]
            # Lasting keys are overwritten and get an expiry, too: they stay.
            commands.append([b"SET", key(b"lasting", rng.randrange(LASTING)), b"%d" % rng.randrange(1000)])
            commands.append([b"EXPIRE", key(b"lasting", rng.randrange(LASTING)), b"100000"])
            connection.send(b"".join(command(*args) for args in commands))
            replies = connection.raw_replies(len(commands))
            with self.lock:
                self.changes += len(replies)
                self.errors += [r for r in replies if r.startswith(b"-")]

    @staticmethod
    def _change(rng, name):
        return [[b"SET", name, b"v"], [b"DEL", name], [b"SET", name, b"v", b"PX", b"50"], [b"UNLINK", name]][rng.randrange(4)]
