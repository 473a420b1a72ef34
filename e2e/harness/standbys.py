"""A standby on empty servers, with its replayer, and the replies of a demoted primary."""

import json
import subprocess
import time
from typing import Any, Optional, Sequence

from e2e.harness import Test, instrumented
from e2e.harness.backups import EmptyServers, Tool
from e2e.harness.cluster import Cluster, Failure, die_with_parent, free_ports, metric, wait_for
from e2e.harness.redis_client import Client, ErrorReply


def is_readonly(reply: Any) -> bool:
    return isinstance(reply, ErrorReply) and reply.startswith(b"-READONLY")


def await_serving(cluster: Cluster, serving: bool) -> None:
    """Returns when all proxies serve the tags near and far, or when all refuse them."""
    def all_agree() -> bool:
        for port in cluster.redis_ports():
            with Client(port, cluster.reply_s) as client:
                replies = client.pipeline([("DEL", "{near}none"), ("DEL", "{far}none")])
            if not all(reply == b":0" if serving else is_readonly(reply) for reply in replies):
                return False
        return True

    wait_for("service" if serving else "-READONLY", all_agree, 60, step=0.1)


class Standby(EmptyServers):
    """Replays the archive of the cluster `primary` from the tool's store. `more` are further flags of the replayer.

    `env` is for the servers.
    """

    def __init__(self, test: Test, name: str, replicas: tuple[int, ...], tool: Tool, primary: str, more: Sequence[str] = (),
                 env: Optional[dict[str, str]] = None) -> None:
        super().__init__(test, name, replicas, env=env)
        self.tool, self.http, self.scratch, self.log = tool, f"127.0.0.1:{free_ports()}", self.dir / "replayer", self.dir / "replayer.log"
        self.args = ["standby", *self.flags, "--cluster", primary, "--scratch", str(self.scratch), *more]
        self.replayer: Optional[subprocess.Popen[bytes]] = None

    def __enter__(self) -> "Standby":
        super().__enter__()
        self.start_replayer()
        return self

    def __exit__(self, *_: Any) -> None:
        self.kill_replayer()
        super().__exit__()

    def start_replayer(self) -> None:
        with open(self.log, "ab") as log:
            self.replayer = subprocess.Popen([self.test.build / "bin/kdb-backup", *self.args, "--http", self.http], env=self.tool.env,
                                             stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)

    def kill_replayer(self) -> None:
        if self.replayer:
            self.replayer.kill()
            self.replayer.wait()

    def reached(self) -> float:
        """Returns the time of the standby's recovery point, or 0."""
        if self.replayer is None or self.replayer.poll() is not None:
            raise Failure(f"the replayer has ended: {self.log.read_text()[-2000:]}")
        return float(metric(self.http, "kdb_standby_timestamp_seconds") or 0)

    def catch_up(self) -> None:
        """Waits until the standby has all that was written so far."""
        now = time.time()
        wait_for(f"the standby's catching up (see {self.log})", lambda: self.reached() > now, 180, step=0.2)

    def status(self) -> dict[str, Any]:
        return dict(json.loads(self.ctl("--json", "status")))

    def problem(self) -> str:
        """Returns the problem that the replayer last reported, or an empty string."""
        return str((self.status()["standby"]["replayer"] or {}).get("problem", ""))

    def promote(self, *flags: str) -> None:
        self.ctl("promote", *flags)
        if self.replayer is None or self.replayer.wait(instrumented.seconds(120)) != 0:
            raise Failure(f"the replayer failed after the promotion: {self.log.read_text()[-2000:]}")
