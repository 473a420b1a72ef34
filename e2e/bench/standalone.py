"""`kdbctl standalone` as a system under test."""

import pathlib

from e2e.bench.clients import KEYS, NotMeasured, load_keys
from e2e.bench.systems import System, force_flush, metrics, wait_for
from e2e.harness import procfs


class Standalone(System):
    """It has default settings, and takes its internal ports from those after `port`."""

    def __init__(self, directory: pathlib.Path, port: int, build: pathlib.Path, name: str) -> None:
        super().__init__(directory)
        self.port, self.name, self._build = port, name, build

    def start(self) -> None:
        self._fresh_directory()
        self._spawn("kdbctl", [self._build / "bin/kdbctl", "standalone", "--dir", self.directory / "data", "--bind", "127.0.0.1",
                               "--port", str(self.port), "--internal-port", str(self.port + 1)])
        wait_for("the standalone is ready", self._ready)

    def _ready(self) -> bool:
        self.check_running()
        return b"Ready to accept" in (self.directory / "kdbctl.log").read_bytes()

    def stop(self) -> None:
        pids = self.pids().values()
        super().stop()
        wait_for("the standalone's servers end", lambda: not any(map(procfs.running, pids)))

    def pids(self) -> dict[str, int]:
        own = super().pids()
        return own | {name.removeprefix("kdb-"): pid for parent in own.values() for name, pid in procfs.children(parent).items()}

    def node_pids(self) -> list[int]:
        return list(self.pids().values())

    def admin(self, name: str) -> str:
        if (pid := self.pids().get(name)) is None:
            raise NotMeasured(f"the standalone's {name} server is not running")
        return pathlib.Path(f"/proc/{pid}/cmdline").read_text().partition("--admin-listen=")[2].partition("\0")[0]

    def leader(self) -> str:
        return "kv"

    def preload(self) -> None:
        load_keys(self.port, KEYS)

    def flush(self) -> None:
        force_flush(self)

    def errors(self) -> float:
        return metrics(self.admin("proxy")).get("kdb_proxy_error_replies_total", 0)

    def counters(self) -> dict[str, dict[str, float]]:
        return {}
