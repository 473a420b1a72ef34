"""Sessions of ioredis and node-redis with two proxies: node/ioredis.js, node/node_redis.js."""

import pathlib

from e2e import harness
from e2e.clients import packages
from e2e.harness.cluster import Cluster

SESSIONS = pathlib.Path(__file__).with_name("node")


def main(test):
    env = packages.node(test)
    with Cluster(test.build, test.work / "cluster", proxies=2) as cluster:
        ports = [str(port) for port in cluster.redis_ports()]
        harness.play_all(test, [
            lambda client=client: packages.run(client, ["node", SESSIONS / f"{client}.js", *ports], seconds=90, env=env)
            for client in ("ioredis", "node_redis")])


if __name__ == "__main__":
    harness.run(main)
