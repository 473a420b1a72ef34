"""A running `kdb-backup import --follow`."""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from e2e.harness import procfs
from e2e.harness.cluster import Failure, die_with_parent, wait_for

SWITCHED, STOPPED, DIFFERENT, NEEDS_RESTART, LATE_WRITE = range(5)  # its exit codes
SCANS, PAUSED, MAY_MOVE = "copying by SCAN", "paused the source", "clients may move to"
WAIT_S = 180


class Tool:
    """Its output goes to `log`, and its report beside it."""

    def __init__(self, argv: Sequence[object], log: pathlib.Path, env: Mapping[str, str]) -> None:
        self.log = log
        with open(log, "wb") as file:
            self.process = subprocess.Popen([*map(str, argv), "--report", str(log.with_suffix(".json"))], env={**os.environ, **env},
                                            stdin=subprocess.PIPE, stdout=file, stderr=file, bufsize=0, preexec_fn=die_with_parent)

    def output(self) -> str:
        return self.log.read_text()

    def report(self) -> Any:
        return json.loads(self.log.with_suffix(".json").read_text())

    def ended(self) -> bool:
        return self.process.poll() is not None

    def enter(self, word: str) -> None:
        assert self.process.stdin is not None
        self.process.stdin.write(f"{word}\n".encode())

    def until(self, what: str, condition: Callable[[], object]) -> None:
        """Fails if the tool ends first."""
        wait_for(f"{what} (see {self.log})", lambda: self.ended() or condition(), WAIT_S)
        if self.ended() and not condition():
            raise Failure(f"the tool ended with {self.process.returncode} before {what}:\n{self.output()[-2000:]}")

    def prints(self, words: str, times: int = 1) -> "Tool":
        self.until(repr(words), lambda: self.output().count(words) >= times)
        return self

    def ends(self, code: int, *words: str) -> str:
        """Returns the output, which must have all of `words`."""
        wait_for(f"the end of the tool (see {self.log})", self.ended, WAIT_S)
        absent = [some for some in words if some not in self.output()]
        if self.process.returncode != code or absent:
            raise Failure(f"the tool ended with {self.process.returncode}; expected {code} and {absent}:\n{self.output()[-2000:]}")
        return self.output()

    def prepare(self) -> None:
        times = self.output().count("prepared;") + 1
        self.enter("prepare")
        self.prints("prepared;", times)

    def switch(self) -> float:
        """Returns the seconds from the pause until clients could move."""
        self.enter("switch")
        self.prints(MAY_MOVE)
        return float(re.findall(r"\(([\d.]+) s after", self.output())[-1])

    def confirm(self) -> None:
        self.enter("done")
        self.ends(SWITCHED, "switched:")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def peak_mib(self) -> float:
        return round(float(procfs.peak_rss_bytes(self.process.pid)) / (1 << 20), 1)

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        self.process.send_signal(signal.SIGSTOP)
        self.until("its stop", lambda: procfs.halted(self.process.pid))
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)
