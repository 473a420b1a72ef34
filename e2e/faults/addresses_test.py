"""A member is the process at its registered address. A running copy of its disk stays out, and a pod with a new address gets in."""

import shutil

from e2e.faults.dns_failover_test import use_name_server
from e2e.harness import namespaces, run
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import Deployment, await_probe, await_replicas, kill, start
from e2e.harness.ledger import Ledger
from e2e.harness.name_server import ADDRESS
from e2e.harness.two_groups import expect

DOMAIN = "cluster.local"
GATEWAY = "127.0.2.1"
FIRST_UNIX_GROUP = 40_000


def ip_of(server):
    return server.listen.split(":")[0]


def name_of(server):
    return f"{server.name}.db.test.svc"


class Pods(Deployment):
    """Each kv server has a name, an /etc/hosts, and an IP address from which its connections come."""

    def __init__(self, test):
        self.names = use_name_server(test).names
        (test.work / "resolv.conf").write_text(f"nameserver {ADDRESS}\nsearch test.svc.{DOMAIN} svc.{DOMAIN} {DOMAIN}\noptions ndots:5\n")
        self.sources = {}  # IP addresses by Unix group
        self.gateway = None  # the source of all new connections
        super().__init__(test)

    def server(self, kind, name, disk_limit=100):
        server = super().server(kind, name, disk_limit)
        server.flags += ["--tls", "off"]  # a server cannot find the user behind a translated address
        if kind == "kv":
            server.address = f"{name_of(server)}:{server.port}"
            self.give_new_ip(server)
            self.publish(server)
        return server

    def give_new_ip(self, server):
        number = len(self.sources) + 1
        server.unix_group, server.listen = FIRST_UNIX_GROUP + number, f"127.0.1.{number}:{server.port}"
        self.sources[server.unix_group] = ip_of(server)
        (hosts := server.data.with_suffix(".hosts")).write_text(f"{ip_of(server)} {name_of(server)}.{DOMAIN} {server.name}\n")
        server.wrapper = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]
        namespaces.filter_packets("nat hook postrouting priority 100",
                                  [f"meta skgid {group} snat to {self.gateway or ip}" for group, ip in self.sources.items()])

    def publish(self, server):
        self.names[f"{name_of(server)}.{DOMAIN}"] = ip_of(server)


def await_all_members(cluster, ledger):
    ledger.await_writes()
    await_replicas(cluster.groups[1])
    await_probe(cluster.groups[1], "/readyz")


def running_copy(cluster, ledger):
    def second_runs():
        return {m["address"]: m["second_runs"] for m in cluster.ask("status")["members"] if m["second_runs"]}

    original, copy = cluster.leader_first(1)[0], cluster.server("kv", "copy")
    copy.port = original.port
    cluster.give_new_ip(copy)
    kill([original])
    shutil.copytree(original.data, copy.data)
    ledger.await_writes()
    committed = max(server.metric("kdb_raft_commit_index") for server in cluster.groups[1] if server is not original)
    start([copy])
    ledger.await_writes(3)
    start([original])
    await_all_members(cluster, ledger)
    wait_for("the copy in the status", lambda: second_runs() == {original.address: [ip_of(copy)]}, 30, step=0.2)
    expect("the copy has new entries", copy.metric("kdb_raft_commit_index") >= committed, False)
    expect("the copy is ready", copy.answers("/readyz"), False)
    kill([copy])
    wait_for("a status without the copy", lambda: not second_runs(), 30, step=0.2)


def late_dns(cluster, ledger):
    """The name server still answers with the old address."""
    moved = cluster.leader_first(1)[1]
    kill([moved])
    ledger.await_writes()
    cluster.give_new_ip(moved)
    start([moved])
    await_replicas(cluster.groups[1])
    cluster.publish(moved)
    await_all_members(cluster, ledger)


def nat(cluster, ledger):
    """No source address leads back to a member, so the moved member needs DNS. The failover then needs that member's vote."""
    members = cluster.groups[1]
    kill(members)
    cluster.gateway = GATEWAY
    cluster.give_new_ip(members[0])
    start(members)
    ledger.await_writes(1)
    cluster.publish(members[0])
    await_all_members(cluster, ledger)
    kill(cluster.leader_first(1)[:1])
    ledger.await_writes()


def member_addresses(test):
    namespaces.require_packet_filter()
    with Pods(test) as cluster:
        cluster.add_group(3, "0-1023")
        with Ledger(cluster, [1]) as ledger:
            await_all_members(cluster, ledger)
            for scene in (running_copy, late_dns, nat):
                test.say(scene.__name__)
                scene(cluster, ledger)
        ledger.check({}, 0)


if __name__ == "__main__":
    namespaces.enter("mount", "net")
    run(member_addresses)
