"""Servers that are 150 ms apart, each way: more than a continent. A proxy starts from far away, serves, and finds a new leader; a new
member is added and catches up by a snapshot; kdbctl works. Where nothing answers, the proxy's log says what fails.
"""

import pathlib
import subprocess
import time

from e2e.harness import instrumented, run
from e2e.harness.cluster import Cluster, Failure, die_with_parent, http, wait_for
from e2e.harness.members import Server, member, members
from e2e.harness.redis_client import Client
from e2e.harness.slow_links import SlowLinks
from e2e.harness.snapshots import FLAGS, fill

DELAY = 0.15  # seconds, each way


class Proxy:
    """One more, on the ports of a second one of `kdbctl demo`, which starts from these meta servers alone."""

    def __init__(self, cluster, meta):
        template = cluster.process("proxy-0")
        self.port = cluster.port + 1
        self.admin = f"127.0.0.1:{int(template['admin'].rsplit(':', 1)[1]) + 1}"
        self.log = pathlib.Path(cluster.dir) / "logs" / "proxy-far.log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [template["argv"][0], "--listen", f"127.0.0.1:{self.port}", "--admin-listen", self.admin, "--meta", ",".join(meta),
                 f"--deadline={instrumented.HANG_S}s"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()

    def ready(self):
        return http(self.admin, "/readyz")[0] == 200


def timed(what, test, limit, action):
    start = time.monotonic()
    action()
    seconds = time.monotonic() - start
    test.say(f"{what}: {seconds:.1f} s")
    if seconds > instrumented.limit(limit):
        raise Failure(f"{what} took {seconds:.1f} s, more than {instrumented.limit(limit)} s")


def status(cluster, meta):
    """By kdbctl, which knows only these meta servers."""
    result = subprocess.run([cluster.build / "bin" / "kdbctl", "--meta", ",".join(meta), "status"], stdin=subprocess.DEVNULL,
                            capture_output=True, text=True, timeout=60, check=False)
    if result.returncode != 0 or "leader" not in result.stdout:
        raise Failure(f"kdbctl status: {result.stdout}{result.stderr}")


def move_away(cluster, links):
    """All members of the shard group are far from everybody, each other included. Returns {address: name of the process}."""
    names = {p["address"]: p["name"] for p in cluster.processes("kv")}
    far = {m["id"]: (links.to(m["address"]), names[m["address"]]) for m in members(cluster)}
    for number, (address, _) in far.items():
        member(cluster, "update", 1, number, address)
    return dict(far.values())


def expect_set(client, key, value):
    if (reply := client.run("SET", key, value)) != b"+OK":
        raise Failure(f"SET {key}: {reply}")


def unreachable(test, cluster):
    """Nobody listens where the proxy is told that meta is."""
    nobody = f"127.0.0.1:{cluster.port + 69}"
    with Proxy(cluster, [nobody]) as proxy:
        wait_for("the proxy saying why it is not ready",
                 lambda: f"cannot connect to {nobody}: Connection refused" in proxy.log.read_text(), 20)


def far(test):
    with Cluster(test.build, test.work / "cluster", kv_flags=FLAGS) as cluster, SlowLinks(DELAY) as links:
        unreachable(test, cluster)
        fill(cluster.redis_ports()[0], "base", 16)
        meta = [links.to(p["address"]) for p in cluster.processes("meta")]
        timed("kdbctl status", test, 5, lambda: status(cluster, meta))
        names = move_away(cluster, links)
        with Proxy(cluster, meta) as proxy:
            timed("start of the proxy", test, 5, lambda: wait_for("the proxy", proxy.ready, 30))
            with Client(proxy.port) as client:
                timed("first SET", test, 5, lambda: expect_set(client, "a", "1"))
                timed("second SET", test, 3, lambda: expect_set(client, "a", "2"))
                cluster.kill([names[cluster.leader()["address"]]])
                timed("SET while the leader is killed", test, 10, lambda: expect_set(client, "a", "3"))
                newcomer = Server(cluster, 3).start()
                try:
                    member(cluster, "add", 1, links.to(newcomer.address), "--wait")
                    timed("SET with the new member", test, 3, lambda: expect_set(client, "a", "4"))
                finally:
                    newcomer.kill()


if __name__ == "__main__":
    run(far)
