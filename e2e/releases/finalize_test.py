"""Kept data waits at the floor for the finalization of its upgrade, and new data does not. The test needs no program of an earlier release."""

import json
import tarfile

from e2e.harness import play_all, run
from e2e.harness.cluster import free_ports, wait_for
from e2e.harness.deployment import Deployment, await_probe, start, stop
from e2e.harness.standalone import Standalone
from e2e.harness.two_groups import OK, expect
from e2e.releases.cluster_test import HERE, check_cluster, started
from e2e.releases.releases_test import Servers, check_data, check_members, check_writes
from e2e.releases.upgrades import FINALIZE, FINALIZED, FLOOR, PREVIOUS_RELEASE, Upgrade


def restart_meta(cluster, finalize_after):
    stop(cluster.meta)
    cluster.meta[0].flags = ["--finalize-after", finalize_after]
    start(cluster.meta)
    await_probe(cluster.meta, "/readyz")


def kept_cluster(test, release):
    """The cluster has an abandoned group, whose members never answer."""
    with started(test, HERE / f"clusters/{release}.tar.xz") as cluster:
        upgrade = Upgrade.of_cluster(test, cluster)
        restart_meta(cluster, "never")
        upgrade.await_waiting("manual")
        stop(cluster.groups[1])
        restart_meta(cluster, "1s")
        upgrade.await_status(finalized=False, waits_for="server_down")
        cluster.refused(f"({cluster.groups[1][0].address}) does not answer", *FINALIZE)
        start(cluster.groups[1])
        upgrade.await_finalized()
        check_cluster(cluster, json.loads((cluster.dir / "expected.json").read_text()))


def previous_release(test):
    kept_cluster(test, PREVIOUS_RELEASE)


def below_the_floor(test):
    kept_cluster(test, "0.9.0")


def first_release(test):
    directory = test.work / "0.1.0"
    with tarfile.open(HERE / "0.1.0.tar.xz") as kept:
        kept.extractall(directory)
    expected = json.loads((directory / "expected.json").read_text())
    with Servers(test.build, directory) as servers:
        check_members(servers, expected)
        upgrade = Upgrade(test, servers.addresses["meta"], [servers.admins["meta"]], [servers.admins["kv"]])
        expect("the refusal asks for --yes", "--yes" in upgrade.ctl("upgrade", "finalize", code=1), True)
        left = upgrade.await_waiting("delay")["left_seconds"]
        expect(f"{left} s are most of an hour", 3000 < left <= 3600, True)
        expect(text := upgrade.ctl("upgrade", "status"), f"a rollback to {PREVIOUS_RELEASE} is possible" in text, True)
        upgrade.finalize()
        upgrade.finalize()  # a script may repeat the command
        check_data(servers, expected)
        check_writes(servers)


def check_first_command(connect, upgrade):
    expect("the feature version before the first command", upgrade.versions(), {FINALIZED})
    with connect() as client:
        expect("SET", client.run("SET", "first", 1), OK)
    upgrade.await_finalized()


def new_cluster(test):
    with Deployment(test, metas=3) as cluster:
        gid = cluster.empty_group(1)
        cluster.ctl("shard", "join", gid, cluster.groups[gid][0].address)
        cluster.ctl("shard", "move", gid, "0-1023")
        check_first_command(cluster.client, Upgrade.of_cluster(test, cluster))


def old_learner(test):
    """A server that halts at the group's feature version must not get a vote."""
    with Deployment(test, "learner") as cluster:
        gid = cluster.add_group(1, "0-1023")
        old = cluster.server("kv", "old")
        old.flags.append(f"--max-apply-level={FLOOR}")
        start([old])
        cluster.ctl("member", "add", gid, old.address)
        wait_for("the halt of the old server", old.ended_by_itself, 60)
        cause = f"supports only feature version {FLOOR}"
        wait_for("the cause in member list", lambda: cause in cluster.ctl("member", "list", gid), 60)
        with cluster.client() as client:
            expect("SET", client.run("SET", "key", 1), OK)
        old.flags.pop()
        start([old])
        await_probe([old], "/readyz")


def new_standalone(test):
    with Standalone(test, "standalone", free_ports(1), "--finalize-after", "never") as node:
        check_first_command(node.client, Upgrade.of_standalone(test, node))


def finalize(test):
    scenes = (previous_release, below_the_floor, first_release, new_cluster, old_learner, new_standalone)
    play_all(test, [lambda scene=scene: scene(test) for scene in scenes])


if __name__ == "__main__":
    run(finalize)
