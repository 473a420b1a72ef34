"""Machines boot again after a recovery or a rescue, with mutual TLS. One server that knows of it ends their meta group, fences their
members, and turns their proxy away. That outlasts a restart, and no server of the living cluster is fenced."""

from e2e.harness import run
from e2e.harness.cluster import http, wait_for
from e2e.harness.deployment import Deployment, addresses, await_probe, kill, start
from e2e.harness.ledger import key_in_slot
from e2e.harness.rescues import ACCEPT, Background, await_fenced, await_no_leader, rescue_args
from e2e.harness.two_groups import OK, expect

KEY = key_in_slot(600, "returning")


def set_meta(server, metas):
    """Counts from its next start on."""
    server.flags[server.flags.index("--meta") + 1] = addresses(metas)


def await_value(cluster, value):
    with cluster.client() as client:
        def served():
            reply = client.run("GET", KEY)
            expect("a value from before the rescue", reply == b"before", False)
            return reply == value

        wait_for(f"the value {value}", served, 30, step=0.1)


def stored_version(server):
    """Returns the version of the catalog on its disk, or 0. The file has a header of 5 bytes, then a Catalog (proto/catalog.proto)."""
    path = server.data / "catalog"
    if not path.exists():
        return 0
    body = path.read_bytes()[5:]
    for _ in ("cluster_id", "hash_seed"):  # each begins with a tag and a length
        body = body[2 + body[1]:]
    expect("the tag of the catalog's version", body[0], 3 << 3)
    end = next(at for at in range(1, len(body)) if body[at] < 0x80)
    return sum((byte & 0x7f) << 7 * at for at, byte in enumerate(body[1:end + 1]))


def recover(cluster, name, live, *more):
    """Meta gets a new address. The servers in `live` also keep the old ones."""
    version = cluster.ask("status")["catalog_version"]
    wait_for(f"catalog {version} on disk", lambda: all(stored_version(server) >= version for server in live), 30)
    kill(cluster.meta)
    cluster.meta = [cluster.server("meta", name)]
    start(cluster.meta)
    kill(live)
    for server in live:
        server.flags[server.flags.index("--meta") + 1] += f",{cluster.meta[0].address}"
    start(live)
    cluster.ctl("recover", "--meta", addresses(cluster.meta), "--kv", addresses(live), *more, ACCEPT)


def stay_fenced(servers):
    """No other server runs."""
    kill(servers)
    for server in servers:
        start([server])
        expect(f"the fence of {server.name} after a restart", server.metric("kdb_abandoned"), 1)
        kill([server])


def after_two_recoveries(test, cluster):
    """The first one abandons a group, and the second one none."""
    first_meta, proxy = cluster.meta, cluster.proxies[0]
    *lost, survivor = cluster.groups[cluster.add_group(3, "0-1023")]
    with cluster.client() as client:
        expect("the first write", client.run("SET", KEY, "before"), OK)
    wait_for("the survivor's copy", lambda: survivor.metric("kdb_apply_keys") == 1, 30)
    kill([*lost, proxy])
    recover(cluster, "second-meta", [survivor], "--lost", 1)
    second_meta, target = cluster.meta, cluster.empty_group(1)
    cluster.ctl(*rescue_args(cluster, [1], target), ACCEPT)
    recover(cluster, "third-meta", cluster.groups[target])
    living = [*cluster.meta, *cluster.groups[target]]
    kill([survivor])
    set_meta(proxy, cluster.meta)
    start([proxy])
    with cluster.client() as client:
        expect("a write after the rescue", client.run("SET", KEY, "after"), OK)
    kill([proxy])

    test.say("nobody knows the address of a server that knows, so the old cluster forms again")
    start([*first_meta, *lost])
    await_probe([*first_meta, *lost], "/readyz")
    set_meta(proxy, [*first_meta, *cluster.meta])
    for number in range(3):  # it begins at any of its meta servers
        kill([proxy])
        start([proxy])
        await_value(cluster, b"after")
        with cluster.client() as client:
            expect("a new user", client.run("ACL", "SETUSER", f"user{number}"), OK)
        expect("the user at the new meta group", f"user{number}" in cluster.ctl("user", "list"), True)
    expect("servers that a proxy has fenced", [server.name for server in (*first_meta, *lost) if server.metric("kdb_abandoned")], [])

    test.say("the survivor returns, and so does the second meta group")
    start([survivor, *second_meta])
    old = [*first_meta, *second_meta, *lost]
    await_fenced(old)
    expect("the advice", "abandoned this server's meta group" in http(first_meta[0].admin, "/readyz")[1], True)
    await_value(cluster, b"after")
    await_probe(living, "/readyz")
    kill([*living, *old, survivor, proxy])
    stay_fenced([first_meta[0], *second_meta, lost[0]])


def after_a_rescue(cluster):
    """The old members reach only the survivor."""
    *lost, survivor = cluster.groups[cluster.add_group(3, "0-1023")]
    kill(lost)
    await_no_leader(cluster, 1)
    rescue = Background(cluster, *rescue_args(cluster, [1], target := cluster.empty_group(1)), ACCEPT)
    wait_for("the survivor's fence", lambda: survivor.metric("kdb_abandoned"), 60, step=0.1)
    rescue.end()
    kill([*cluster.meta, *cluster.groups[target], survivor])
    (survivor.data / "catalog").unlink(missing_ok=True)  # so it knows only of its own fence
    start([survivor, *lost])
    await_fenced(lost)


def returning(test):
    with Deployment(test, "recovered", metas=3, tls=True) as cluster:
        after_two_recoveries(test, cluster)
    with Deployment(test, "rescued", tls=True) as cluster:
        after_a_rescue(cluster)


run(returning)
