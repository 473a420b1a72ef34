"""Meta sends kv servers and proxies only the differences of the catalog, also after its servers were killed one by one."""

import itertools

from e2e.harness import run
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.redis_client import Client

NUMBERS = itertools.count()


def sent(cluster, metas, form):
    return sum(cluster.metric(name, f'kdb_meta_catalogs_sent_total{{form="{form}"}}') for name in metas)


def change_catalog(cluster):
    """Adds a user, and waits until the proxy knows it and every kv server has stored it."""
    user = f"user-{next(NUMBERS):04}"
    cluster.ctl_until_done("user", "set", user, "on nopass")
    with Client(cluster.port) as client:
        wait_for(f"{user} at the proxy", lambda: client.run("AUTH", user, "any") == b"+OK", 20)
    for name in cluster.names("kv"):
        path = cluster.dir / name / "catalog"
        wait_for(f"{user} in {path}", lambda path=path: path.exists() and user.encode() in path.read_bytes(), 20)


def check_differences(cluster, metas):
    """A watcher that has just changed servers may get one whole catalog, so this can take a second change."""
    watchers = len(cluster.names("kv") + cluster.names("proxy"))

    def only_differences():
        differences, wholes = sent(cluster, metas, "difference"), sent(cluster, metas, "whole")
        change_catalog(cluster)
        return sent(cluster, metas, "difference") >= differences + watchers and sent(cluster, metas, "whole") == wholes

    wait_for("a change that all watchers get as a difference", only_differences, 20)
    if plain := sent(cluster, metas, "plain"):
        raise Failure(f"meta sent {plain} plain catalogs")


def check_logs(cluster):
    for name in cluster.names():
        if "cannot read the catalog" in (line := cluster.last_log(name, lines=1000)):
            raise Failure(f"{name} could not read a catalog: {line}")


def catalog(test):
    with Cluster(test.build, test.work / "cluster") as cluster:
        metas = cluster.names("meta")
        check_differences(cluster, metas)
        leader = cluster.leader(0)["name"]
        # Every watcher loses its server at least once.
        for victim in sorted(metas, key=lambda name: name != leader):
            killed = cluster.kill([victim])
            change_catalog(cluster)
            cluster.wait_restarted(killed)
            cluster.wait_ready()
            check_differences(cluster, metas)
            test.say(f"only differences after {victim} was killed")
        check_logs(cluster)


if __name__ == "__main__":
    run(catalog)
