"""A change of a user holds at a proxy before the OK, or a revocation says that it may not: while meta servers are frozen, while the
proxy is cut off from meta, and after meta's leader has changed. A killed proxy gives no error.
"""

import signal
import time

from e2e.harness import namespaces, run
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import Deployment, await_probe, kill
from e2e.harness.two_groups import OK, expect

SILENCE_S = 11  # longer than meta believes a proxy's last message


def cut(cluster, verdict):
    """Applies `verdict` to what the second proxy sends to meta. None: nothing is filtered."""
    rules = [f"meta skgid {cluster.proxies[1].unix_group} tcp dport {meta.port} {verdict}" for meta in cluster.meta]
    namespaces.filter_packets("filter hook output priority 0", rules if verdict else [])


def expect_unconfirmed(cluster, *args):
    cluster.refused(f":{cluster.proxies[1].port} has not confirmed it", "--timeout=60", "user", *args)


def frozen_meta_servers(cluster):
    for number, meta in enumerate(cluster.meta):
        with cluster.client(0) as first, cluster.client(1) as second:
            meta.signal(signal.SIGSTOP)
            cluster.ctl("user", "set", f"new{number}", "on nopass")
            expect(f"logins while {meta.name} is frozen", [client.run("AUTH", f"new{number}", "any") for client in (first, second)], [OK, OK])
            meta.signal(signal.SIGCONT)


def silent_proxy(cluster):
    cut(cluster, "drop")
    time.sleep(SILENCE_S)
    expect_unconfirmed(cluster, "set", "app", "on -del")
    cluster.ctl("user", "set", "other", "on nopass")
    cut(cluster, None)
    with cluster.client() as client:
        wait_for("the confirmation", lambda: client.run("ACL", "SETUSER", "app", "-del") == OK, 30)


def reset_connection(cluster):
    cut(cluster, "reject with tcp reset")
    expect_unconfirmed(cluster, "set", "app", "on -set")
    expect_unconfirmed(cluster, "delete", "other")
    with cluster.client(1) as client:
        expect("a write at the proxy that is cut off", client.run("SET", "key", "value"), OK)


def new_leader(cluster):
    """The proxy is still cut off. The new leader has heard neither of it nor of the earlier revocations."""
    leader = next(m["address"] for m in cluster.ask("status")["members"] if m["group"] == 0 and m["role"] == "leader")
    kill([meta for meta in cluster.meta if meta.address == leader])
    expect_unconfirmed(cluster, "set", "new0", "off")
    expect_unconfirmed(cluster, "set", "app", "on -set")
    expect_unconfirmed(cluster, "delete", "other")
    with cluster.client() as client:
        expect("a repeated ACL DELUSER", client.run("ACL", "DELUSER", "other")[:25], b"-ERR the change is stored")


def killed_proxy(cluster):
    kill([cluster.proxies[1]])
    with cluster.client() as client:
        wait_for("no error for a killed proxy", lambda: client.run("ACL", "SETUSER", "app", "-get") == OK, 5)
        expect("the deletion of a missing user", client.run("ACL", "DELUSER", "other", "no name"), b":0")


def revocations(test):
    namespaces.require_packet_filter()
    cluster = Deployment(test, metas=3, proxies=2)
    cluster.proxies[1].unix_group = 40_001
    with cluster:
        cluster.add_group(1, "0-1023")
        await_probe(cluster.proxies, "/readyz")
        cluster.ctl("user", "set", "app", "on nopass ~* +@all")
        for step in (frozen_meta_servers, silent_proxy, reset_connection, new_leader, killed_proxy):
            step(cluster)
            test.say(step.__name__)


if __name__ == "__main__":
    namespaces.enter("net")
    run(revocations)
