"""redis-py in cluster mode survives the loss of its proxy, with the setting that docs/commands.md names."""

import importlib

from e2e import harness
from e2e.clients import cluster_mode, packages
from e2e.harness.cluster import Cluster, NotYet, wait_for


def main(test):
    packages.python(test)
    redis = importlib.import_module("redis")

    def connect(*ports):
        """The client may take any seed. Returns None unless it took the first."""
        new = redis.RedisCluster(startup_nodes=[redis.cluster.ClusterNode("127.0.0.1", each) for each in ports], dynamic_startup_nodes=False)
        if [node.port for node in new.get_nodes()] == [ports[0]]:
            return new
        new.close()
        return None

    def answers():
        try:
            return client.get("seeded") == b"1"
        except (redis.ConnectionError, redis.exceptions.ClusterError) as error:
            raise NotYet(repr(error)) from None

    with Cluster(test.build, test.work / "cluster") as cluster, cluster_mode.proxy(test, cluster) as other:
        with cluster_mode.proxy(test, cluster, crashes=True) as port:
            client = wait_for("a client that uses the first proxy", lambda: connect(port, other), 30)
            client.set("seeded", 1)
        wait_for("the other proxy", answers, 30)
        client.close()


if __name__ == "__main__":
    harness.run(main)
