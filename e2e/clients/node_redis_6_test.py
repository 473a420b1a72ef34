"""The session of node/node_redis.js with node-redis 6, at two proxies and two shard groups."""

import pathlib

from e2e import harness
from e2e.clients import packages
from e2e.harness.two_groups import two_groups


def main(test):
    env = dict(packages.node(test), REDIS_PACKAGE="redis6")
    version = packages.run("node", ["node", "--print", "process.versions.node"])
    if int(version.split(".")[0]) < 20:
        raise harness.Skip(f"node-redis 6 needs Node 20 or later, not {version}")
    with two_groups(test, slots=["0-511"]) as cluster:
        ports = [str(port) for port in cluster.redis_ports()]
        packages.run("node-redis 6", ["node", pathlib.Path(__file__).with_name("node") / "node_redis.js", *ports], seconds=90, env=env)


if __name__ == "__main__":
    harness.run(main)
