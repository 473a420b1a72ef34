"""A proxy that cannot reach one leader logs that address. It leaves the Service, but only while another proxy reaches all groups."""

import time

from e2e.harness import namespaces, run
from e2e.harness.cluster import SLOW_TICKS, SMALL_SEGMENTS, http, wait_for
from e2e.harness.deployment import Deployment, await_probe, kill
from e2e.harness.ledger import key_in_slot
from e2e.harness.two_groups import expect

WATCH_S = 5  # longer than a proxy takes to hear from meta


class SteadyLeaders(Deployment):
    LOG_FLAGS = [*SMALL_SEGMENTS, SLOW_TICKS]  # an election would end the fault


def cut(proxies, leader):
    namespaces.filter_packets("filter hook output priority 0", [f"meta skgid {proxy.unix_group} tcp dport {leader.port} drop" for proxy in proxies])


def unready(proxy):
    return http(proxy.admin, "/readyz")[0] == 503


def reads(cluster, slot):
    with cluster.client() as client:
        return client.run("GET", key_in_slot(slot, "key")) is None


def closes_after_timeout(cluster):
    with cluster.client() as client:
        expect("a read in the silent group", client.run("GET", key_in_slot(0, "key"))[:8], b"-TIMEOUT")
        try:
            return client.run("PING") != b"+PONG"
        except ConnectionError:
            return True


def all_are_cut_off(cluster, leader):
    proxies = cluster.proxies
    logged = {proxy: len(proxy.log.read_text()) for proxy in proxies}
    cut(proxies, leader)
    wait_for("the leader's address in the logs", lambda: all(leader.address in p.log.read_text()[logged[p]:] for p in proxies), 30, step=0.2)
    end = time.monotonic() + WATCH_S
    while time.monotonic() < end:
        expect("unready proxies, although no proxy is better", [proxy.name for proxy in proxies if unready(proxy)], [])
        time.sleep(0.2)
    expect("a ready proxy closes its client", closes_after_timeout(cluster), False)


def proxy_cut(test):
    namespaces.require_packet_filter()
    cluster = SteadyLeaders(test, proxies=2)
    victim, other = cluster.proxies
    victim.unix_group, other.unix_group = 40_001, 40_002
    victim.flags.append("--deadline=3s")
    with cluster:
        cluster.add_group(3, "0-511")
        cluster.add_group(1, "512-1023")
        await_probe(cluster.proxies, "/readyz")
        leader = cluster.leader_first(1)[0]
        all_are_cut_off(cluster, leader)

        cut([victim], leader)
        wait_for("an unready proxy", lambda: unready(victim), 30, step=0.2)
        test.say(http(victim.admin, "/readyz")[1])
        expect("the other proxy is unready", unready(other), False)
        wait_for("the end of a connection that timed out", lambda: closes_after_timeout(cluster), 30)
        wait_for("a read in the other group", lambda: reads(cluster, 1023), 30)

        kill([other])
        await_probe([victim], "/readyz")
        test.say("the last proxy is ready again")
        cut([], leader)
        wait_for("a read after the repair", lambda: reads(cluster, 0), 30)


if __name__ == "__main__":
    namespaces.enter("net")
    run(proxy_cut)
