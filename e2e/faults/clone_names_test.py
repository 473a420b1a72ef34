"""A machine that maps its member's name to itself may be a clone. That clone stays out, and rightful servers get in."""

import shutil
import subprocess

from e2e.harness import namespaces, run
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import Deployment, kill, start, stop
from e2e.harness.redis_client import ErrorReply
from e2e.harness.two_groups import expect

NAME = "meta.test"
# The test's network delivers all three locally, but only an interface's address counts as this machine's.
OWN_IP, META_IP, KV_IP = "10.8.0.1", "10.9.0.1", "10.9.0.2"
LOOPBACK = "127.0.1.1"


def hosts_file(test, ip):
    path = test.work / f"hosts-{ip}"
    if not path.exists():
        path.write_text(f"127.0.0.1 localhost\n{ip} {NAME}\n")
    return str(path)


class Machines(Deployment):
    """Meta has a name. It resolves that name to `at_home`, and all other programs resolve it to `elsewhere`."""

    def __init__(self, test, name, at_home, elsewhere, kv_ip):
        namespaces.mount("--bind", hosts_file(test, elsewhere), "/etc/hosts")  # for kdbctl
        self.at_home, self.elsewhere, self.kv_ip = at_home, elsewhere, kv_ip
        super().__init__(test, name)

    def server(self, kind, name, disk_limit=100):
        server = super().server(kind, name, disk_limit)
        if kind != "proxy":
            server.flags += ["--tls", "off"]
            server.listen = f"0.0.0.0:{server.port}"
            server.address = f"{NAME if kind == 'meta' else self.kv_ip}:{server.port}"
        hosts = hosts_file(self.test, self.at_home if kind == "meta" else self.elsewhere)
        server.wrapper = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
        return server


def ask(cluster, *command):
    with cluster.client() as client:
        return client.run(*command)


def restart_meta(cluster):
    stop(cluster.meta)
    start(cluster.meta)
    cluster.ctl("shard", "query")


def one_machine(test):
    with Machines(test, "one", LOOPBACK, LOOPBACK, OWN_IP) as cluster:
        cluster.add_group(1, "0-1023")
        restart_meta(cluster)


def check_clone(test, original, ip):
    """Meta has no other member, so no leader contradicts the clone."""
    clone = Machines(test, f"clone-{ip}", ip, ip, KV_IP)
    meta, port = clone.meta[0], original.meta[0].port
    meta.address = meta.listen = f"{ip}:{port}"
    clone.proxies[0].flags = ["--meta", f"{NAME}:{port}", "--deadline", "500ms"]
    shutil.copytree(original.meta[0].data, meta.data)
    try:
        start(clone.meta)
        start(clone.proxies)
        wait_for("the refusal", lambda: "maps to itself" in clone.try_ctl("--timeout=1", "shard", "query").stderr, 30)
        expect("FLUSHALL in the clone fails", isinstance(ask(clone, "FLUSHALL"), ErrorReply), True)
    finally:
        kill(clone.servers)
    expect("the original's key", ask(original, "GET", "key"), b"original")


def two_machines(test):
    with Machines(test, "two", LOOPBACK, META_IP, KV_IP) as original:
        original.add_group(1, "0-1023")
        expect("SET", ask(original, "SET", "key", "original"), b"+OK")
        restart_meta(original)
        stop(original.meta)
        for ip in (LOOPBACK, OWN_IP):
            check_clone(test, original, ip)


def names(test):
    namespaces.require_packet_filter()
    for change in (["address", "add", f"{OWN_IP}/32"], ["route", "add", "local", "10.9.0.0/24"]):
        subprocess.run(["ip", *change, "dev", "lo"], check=True, stdin=subprocess.DEVNULL)
    for scene in (one_machine, two_machines):
        test.say(scene.__name__)
        scene(test)


if __name__ == "__main__":
    namespaces.enter("mount", "net")
    run(names)
