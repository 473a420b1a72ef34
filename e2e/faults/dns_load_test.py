"""Names as in Kubernetes: a search list with ndots:5, and an upstream DNS server that never answers. kdbctl works, a group that is
away causes few queries, and kdbctl recover outlasts dead name servers.
"""

import subprocess
import threading
import time

from e2e.faults.dns_failover_test import KV_PORT, REDIS_PORT, Pods
from e2e.harness import Skip, namespaces, run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.name_server import NameServer
from e2e.harness.prober import Prober

ZONE = "cluster.local"
KVS = [f"kv-{i}" for i in range(3)]
MAX_QUERIES_PER_S = 5
BACK_OFF_S, COUNT_S = 6, 6
DEAD_S = 4  # longer than one call of kdbctl recover may take


class KubePods(Pods):
    """Each pod has its own name server, which counts its queries."""

    domain = "db.shop.svc"
    search_suffix = f".{ZONE}"

    def __init__(self, test):
        super().__init__(test, {})
        self.servers = {}
        namespaces.mount("--bind", str(self.resolv_conf("kdbctl")), "/etc/resolv.conf")

    def resolv_conf(self, name):
        path = self.test.work / f"{name}.resolv.conf"
        if name not in self.servers:
            address = f"127.0.2.{len(self.servers) + 1}"
            self.servers[name] = server = NameServer(self.test.args.seed, address, zone=ZONE)
            server.names = self.names
            server.start()
            path.write_text(f"nameserver {address}\nsearch shop.svc.{ZONE} svc.{ZONE} {ZONE} corp.test\noptions ndots:5\n")
        return path

    def command(self, name, program):
        script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
        return ["unshare", "--mount", "sh", "-c", script, self.resolv_conf(name), *super().command(name, program)]

    def expect(self, text, *args):
        argv = [self.test.build / "bin" / "kdbctl", *args]
        result = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if text not in result.stdout + result.stderr:
            raise Failure(f"no '{text}' in {result}")


def kdbctl_finds_names(pods):
    pods.expect("leader", "--meta", pods.meta, "status")
    missing = f"nobody.{pods.domain}:1"
    pods.expect(f"cannot connect to {missing}: Domain name not found", "--timeout=2", "--meta", missing, "status")
    pods.names[pods.full_name("six")] = "::1"
    pods.expect("cannot connect to [::1]:1", "--timeout=2", "--meta", f"six.{pods.domain}:1", "status")


def group_away(test, pods, prober):
    for name in KVS:
        pods.kill(name)
        del pods.names[pods.full_name(name)]
    time.sleep(BACK_OFF_S)
    start, before = time.monotonic(), {name: pods.servers[name].queries for name in ("meta-0", "proxy-0")}
    time.sleep(COUNT_S)
    rates = {name: round((pods.servers[name].queries - count) / (time.monotonic() - start), 1) for name, count in before.items()}
    test.summary.update(queries_per_s=rates)
    if not 0 < max(rates.values()) <= MAX_QUERIES_PER_S:
        raise Failure(f"queries a second with a group away: {rates}")
    start = time.monotonic()
    for name in KVS:
        pods.start_kv(name)
    wait_for("a write to the group at its new addresses", lambda: prober.first_ok_after(start), 30)
    test.summary.update(served_again_s=round(time.monotonic() - start, 1))


def recover_meta(pods):
    """The servers find the new meta server at another address, through channels that they had before."""
    pods.kill("meta-0")
    pods.start_meta("new-meta-0")
    pods.servers["kdbctl"].mode = "dead"
    threading.Timer(DEAD_S, setattr, (pods.servers["kdbctl"], "mode", "ok")).start()
    pods.expect("OK: meta is recovered", "--timeout=60", "recover", "--meta", pods.meta, "--kv", f"kv-0.{pods.domain}:{KV_PORT}",
                "--accept-data-loss")


def dns_load(test):
    if not namespaces.inside():
        raise Skip("no mount and network namespaces: root and unshare are needed")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True, stdin=subprocess.DEVNULL)
    pods = KubePods(test)
    prober = Prober(REDIS_PORT)
    try:
        pods.found()
        pods.wait_ready()
        kdbctl_finds_names(pods)
        prober.start()
        wait_for("a write", lambda: prober.first_ok_after(0), 30)
        group_away(test, pods, prober)
        prober.stop()
        recover_meta(pods)
        pods.wait_ready()
        pods.stop()
    finally:
        pods.abandon()


if __name__ == "__main__":
    namespaces.enter("mount", "net")
    run(dns_load)
