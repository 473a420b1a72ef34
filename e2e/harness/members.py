"""kdbctl member, and servers beside those that `kdbctl demo` runs."""

import json
import pathlib
import subprocess

from e2e.harness import instrumented
from e2e.harness.cluster import Failure, die_with_parent, fetch, http, wait_for


class Server:
    """One more kv server than `kdbctl demo` has, on ports that the demo keeps for more replicas."""

    def __init__(self, cluster, number):
        self.template = cluster.process("kv-0")
        self.name = f"kv-{number}"
        self.data = pathlib.Path(cluster.dir) / self.name
        self.log = pathlib.Path(cluster.dir) / "logs" / f"{self.name}.log"
        self.process = None
        self.move(number)

    def move(self, number):
        """To the ports of another replica, from the next start on."""
        self.address, self.admin = (self._port(kind, number) for kind in ("address", "admin"))

    def _port(self, kind, number):
        host, port = self.template[kind].rsplit(":", 1)
        return f"{host}:{int(port) + number}"

    def start(self):
        mine = {"--listen": self.address, "--admin-listen": self.admin, "--data-dir": self.data, "--instance": self.name}
        words = self.template["argv"]
        argv = [mine.get(before, word) for before, word in zip([None, *words], words)]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            preexec_fn=die_with_parent)
        wait_for(f"{self.name} started", lambda: fetch(self.admin, "/startupz")[0] == 200, 20)
        return self

    def ready(self):
        return http(self.admin, "/readyz")[0] == 200

    def kill(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def stop(self):
        self.process.terminate()
        if self.process.wait(instrumented.seconds(20)) != 0:
            raise Failure(f"{self.name} did not end cleanly, see {self.log}")


def ask(cluster, *args, silent=False):
    """kdbctl member. Up to a second after a server is back the leader may still say that it does not answer; `silent`: it is
    right.
    """
    def answered():
        result = cluster.ctl("--timeout=60", "member", *map(str, args), timeout=70)
        return None if not silent and "start it first; nothing was changed" in result.stderr else result

    return wait_for(f"an answer of the server in kdbctl member {args}", answered, 20, step=0.1)


def member(cluster, *args):
    """Fails unless kdbctl member succeeds."""
    result = ask(cluster, *args)
    if result.returncode != 0:
        raise Failure(f"kdbctl member {args}: {result.stderr.strip()}")
    return result.stdout


def members(cluster, gid=1):
    """As the group's leader sees them; while there is none, it waits for one."""
    return json.loads(cluster.ctl_until_done("-o", "json", "member", "list", str(gid)))["members"]


def voters(cluster, gid=1):
    """{address: id}."""
    return {m["address"]: m["id"] for m in members(cluster, gid) if m["role"] == "voter"}
