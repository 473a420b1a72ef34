"""A Redis server as a process of the test's own."""

import os
import pathlib
import shutil
import subprocess

from e2e.harness import instrumented, missing
from e2e.harness.cluster import Failure, die_with_parent, free_ports, wait_for
from e2e.harness.redis_client import Client

# The strictest setting: every write is synced before its reply.
DURABLE = {"save": "", "appendonly": "yes", "appendfsync": "always"}
# For comparisons. Like our proxy, it takes values up to 16 MiB. With a high hz, short timeouts of blocking commands end on time.
# A hash keeps the order of its fields only as a listpack.
REFERENCE = {"save": "", "appendfsync": "always", "maxclients": "10000", "proto-max-bulk-len": "16777216", "hz": "500",
             "hash-max-listpack-value": "1000"}


def redis_7_0():
    return _installed("redis", "7.0")


def redis_7_4():
    return _installed("redis", "7.4")


def redis_8():
    return _installed("redis", "8.8")


def valkey_9():
    return _installed("valkey", "9.1")


def _installed(name, version):
    """Returns the program that make has installed from conda-forge, or the system's if it has that version."""
    from_conda = pathlib.Path(__file__).resolve().parents[2] / f"build/tools/{name}-{version}/bin/{name}-server"
    for program in filter(None, map(shutil.which, (from_conda, f"{name}-server"))):
        if f"v={version}." in subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout:
            return pathlib.Path(program)
    raise missing(f"{name.capitalize()} {version}")


class RedisServer:
    """Use it as a context manager, or call start() and stop(). It loads the data that `directory` holds."""

    def __init__(self, program, directory, settings, port=None, own_session=False, env=None):
        """With `own_session`, Ctrl-C does not reach the server."""
        self.dir = pathlib.Path(directory)
        self.port = port or free_ports(1)
        self.log = self.dir / f"redis-{self.port}.log"
        settings = {"bind": "127.0.0.1", "port": self.port, "dir": self.dir, **settings}
        self.argv = [program, *(word for name, value in settings.items() for word in (f"--{name}", str(value)))]
        self.own_session = own_session
        self.env = os.environ | (env or {})
        self.process = None

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        self.dir.mkdir(parents=True, exist_ok=True)
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(self.argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.env,
                                            start_new_session=self.own_session, preexec_fn=die_with_parent)
        try:
            wait_for(f"an answer of {self.argv[0]} (see {self.log})", self._answers, 60)
        except Failure:
            self.stop()
            raise

    def stop(self):
        if self.process is None:
            return
        self.process.terminate()
        try:
            self.process.wait(instrumented.seconds(30))
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.process = None

    def _answers(self):
        if self.process.poll() is not None:
            raise Failure(f"{self.argv[0]} ended with {self.process.returncode}: {self.log.read_text(errors='replace')[-1000:]}")
        with Client(self.port) as client:
            return client.run("PING") == b"+PONG"
