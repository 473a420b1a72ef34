"""Runs kdbctl standalone."""

import functools
import json
import os
import subprocess

from e2e.harness import instrumented, procfs
from e2e.harness.cluster import Failure, die_with_parent, free_ports, wait_for
from e2e.harness.redis_client import Client
from e2e.harness.two_groups import expect


@functools.cache
def _reserved_port():
    return free_ports()


class Standalone:
    """A context manager. The servers die with the supervisor."""

    CHOOSES_PORTS = False  # otherwise its servers get ports that this test has reserved
    DISK_FLAGS: tuple[str, ...] = ("--kv-flag=--disk-warn=100", "--kv-flag=--disk-full=100")  # this machine's disk may be nearly full

    def __init__(self, test, name, port, *args, env=None, conf=None):
        self.test, self.dir, self.port = test, test.work / name, port
        self.log = test.work / f"{self.dir.name}-{test.random.randrange(1 << 32)}.log"
        own = {key: value for key, value in os.environ.items() if not key.startswith(("KDB_PASSWORD", "KDB_BIND"))}
        if not self.CHOOSES_PORTS:
            own["KDB_INTERNAL_PORT"] = str(_reserved_port())
        command = [test.build / "bin/kdbctl", "standalone", *([conf] if conf else []), "--dir", self.dir, "--port", str(port),
                   *self.DISK_FLAGS, *args]
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, env=own | (env or {}), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            preexec_fn=die_with_parent)

    def __enter__(self):
        wait_for(f"the start (see {self.log})", lambda: "Ready to accept" in self.output() or self.process.poll() is not None, 30)
        if self.process.poll() is not None:
            raise Failure(f"it did not start: {self.output()}")
        return self

    def __exit__(self, *_):
        self.kill()

    def kill(self) -> None:
        """Returns when its servers have released their locks. The next start would wait only a second for that."""
        if self.process.poll() is not None:
            return
        servers = self.servers()
        self.process.kill()
        self.process.wait()
        wait_for("the end of the servers", lambda: not any(map(procfs.running, servers.values())), 10)

    def output(self):
        return self.log.read_text()

    def exit_code(self):
        return self.process.wait(instrumented.seconds(30))

    def stop(self):
        self.process.terminate()
        expect(f"the exit code (see {self.log})", self.exit_code(), 0)

    def refused(self, words):
        if self.exit_code() == 0 or words not in self.output() or self.output().count("\n") != 1:
            raise Failure(f"no refusal in one line with {words!r}: {self.output()}")

    def client(self):
        return Client(self.port, instrumented.seconds(30))

    def run(self, *commands):
        with self.client() as client:
            return client.pipeline(commands)

    def state(self):
        return json.loads((self.dir / "standalone.json").read_text())

    def servers(self):
        """Returns their process ids by program."""
        return procfs.children(self.process.pid)

    def healthy(self):
        return subprocess.run([self.test.build / "bin/kdbctl", "health", "--dir", self.dir], capture_output=True,
                              timeout=instrumented.seconds(30), check=False).returncode == 0


def files_of(directory):
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in directory.rglob("*")}
