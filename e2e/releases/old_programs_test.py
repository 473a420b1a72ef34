"""Today's programs meet running programs of 0.9.0, which is below the floor. Each refusal names the step, and changes nothing."""

from e2e.harness import play_all, run
from e2e.harness.backups import EmptyServers, Tool
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import addresses, await_probe, await_replicas, start, stop
from e2e.harness.two_groups import expect
from e2e.releases.downgrade_test import install, previous_release, restart
from e2e.releases.raise_test import check_kept, check_members, kept_contents, kept_groups, members_of
from e2e.releases.upgrades import FINALIZE, FLOOR, UPGRADE_STEP, Upgrade


def start_all(cluster, expected):
    start(members_of(cluster, 0, 1, 2))
    start(cluster.proxies)
    await_probe(cluster.servers, "/readyz")
    check_kept(cluster, expected)


def start_and_await_step(server, release):
    offset = server.log.stat().st_size if server.log.exists() else 0
    install(server, release)
    start([server])
    wait_for(f"the upgrade step in {server.log}", lambda: UPGRADE_STEP.encode() in server.log.read_bytes()[offset:], 60, step=0.1)


def check_stays_out(cluster, expected, server):
    """The others serve on, and the server gets none of their entries."""
    last = server.metric("kdb_raft_last_index")
    check_kept(cluster, expected)
    cluster.ctl("user", "set", f"not-at-{server.name}", "off")
    expect(f"the last entry of {server.name}", server.metric("kdb_raft_last_index"), last)
    expect(f"{server.name} is ready", server.answers("/readyz"), False)


def new_member(new, old):
    with kept_groups(old, "new-member") as (cluster, expected):
        start_all(cluster, expected)
        for group in (cluster.groups[1], cluster.meta):
            stop(group[:1])
            start_and_await_step(group[0], new)
            check_stays_out(cluster, expected, group[0])
            restart(group[0], old)
            await_replicas(group)
        check_kept(cluster, expected)
        expect("the feature versions", Upgrade.of_cluster(new, cluster).versions(), {FLOOR - 1})
        cluster.ctl("compare")


def old_returns(new, old):
    """The cluster has been raised without one member of each group."""
    with kept_groups(new, "old-returns") as (cluster, expected):
        start(members_of(cluster, 1, 2))
        start(cluster.proxies)
        check_members(cluster, expected, (1, 2))
        for server in members_of(cluster, 0):
            start_and_await_step(server, old)
            check_stays_out(cluster, expected, server)
            restart(server, new)
        check_members(cluster, expected, range(3))
        cluster.ctl("compare")

        start_and_await_step(proxy := cluster.server("proxy", "old-proxy"), old)
        stop([proxy])
        upgrade = Upgrade.of_cluster(new, cluster)
        upgrade.await_waiting("delay")
        Upgrade.of_cluster(old, cluster).ctl(*FINALIZE)  # it finds the version of its own release, and asks meta for nothing
        upgrade.await_waiting("delay")


def new_tools(new, old):
    with kept_groups(old, "new-tools") as (cluster, expected):
        start_all(cluster, expected)
        cluster.test, version = new, cluster.ask("status")["catalog_version"]
        cluster.proxies.append(proxy := cluster.server("proxy", "new-proxy"))
        install(proxy, new)
        start([proxy])
        with cluster.client(1) as client:
            wait_for("the step in the proxy's error", lambda: UPGRADE_STEP.encode() in (client.run("SET", "refused", 1) or b""), 60)
        spare = cluster.groups[cluster.empty_group(1)][0].address
        for change in (("shard", "join", 2, spare), ("shard", "move", 1, "5", "--pin"), ("rebalance",), ("user", "set", "refused", "on"),
                       ("database", "set", 1, "--max-size", "1GiB"), ("demote", "--yes")):
            cluster.refused(UPGRADE_STEP, *change)
        status = cluster.ask("status")
        expect("the catalog's version", status["catalog_version"], version)
        expect("the leaders in the status", sorted(m["group"] for m in status["members"] if m["role"] == "leader"), [0, 1])
        check_kept(cluster, expected)
        tool = Tool(new, new.work / "store", addresses(cluster.meta))
        tool.run("create")
    with EmptyServers(new, "restored", (1,)) as target:
        tool.run("restore", *target.flags)
        with target.client() as client:
            expect("the restored data", kept_contents(client), expected["contents"])


SCENES = {"new-member": new_member, "old-returns": old_returns, "new-tools": new_tools}


def arguments(parser):
    parser.add_argument("--old", required=True, help="directory of the programs of 0.9.0")
    parser.add_argument("--only", choices=SCENES)


def old_programs(test):
    old = previous_release(test)
    play_all(test, [lambda scene=scene: scene(test, old) for name, scene in SCENES.items() if test.args.only in (None, name)])


if __name__ == "__main__":
    run(old_programs, arguments)
