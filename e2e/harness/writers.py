"""As many writes as a proxy takes."""

import random
import threading

from e2e.harness import instrumented
from e2e.harness.cluster import Failure
from e2e.harness.redis_client import Client, command

CONNECTIONS = 50
PIPELINE = 16
VALUE_BYTES = 1024
KEYS = 20_000


class Writers:
    """Connections that write as fast as they get answers, from entry to exit."""

    def __init__(self, port):
        self.port = port
        self.commands = [command("SET", f"key:{i}", random.randbytes(VALUE_BYTES)) for i in range(KEYS)]
        self.written = 0
        self.wrong = None
        self.over = threading.Event()
        self.threads = [threading.Thread(target=self._run, daemon=True) for _ in range(CONNECTIONS)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        for thread in self.threads:
            thread.join()

    def _run(self):
        try:
            with Client(self.port, timeout=instrumented.seconds(30)) as client:
                self._write(client)
        except Exception as e:  # a client sees it
            self.wrong = e

    def _write(self, client):
        while not self.over.is_set():
            client.send(b"".join(random.choices(self.commands, k=PIPELINE)))
            for _ in range(PIPELINE):
                if (reply := client.reply()) != b"+OK":
                    self.wrong = reply
                    return
            self.written += PIPELINE

    def check(self):
        if self.wrong is not None:
            raise Failure(f"a client got {self.wrong!r}")
        if not self.written:
            raise Failure("nothing was written, nothing is proved")
