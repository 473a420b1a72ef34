"""A sliding-window limiter admits exactly its limit from bursts at two proxies: node/rate_limiter.js."""

import pathlib

from e2e import harness
from e2e.clients import packages
from e2e.harness.cluster import Cluster

SESSION = pathlib.Path(__file__).with_name("node") / "rate_limiter.js"


def main(test):
    env = packages.node(test)
    with Cluster(test.build, test.work / "cluster", proxies=2) as cluster:
        packages.run("sliding-window-rate-limiter", ["node", SESSION, *map(str, cluster.redis_ports())], env=env)


if __name__ == "__main__":
    harness.run(main)
