"""Redisson with two proxies: java/RedissonSession.java, and java/RedissonLocks.java while leaders are killed and slots move."""

import pathlib

from e2e import harness
from e2e.clients import disturbance, packages
from e2e.harness.cluster import Cluster

JAVA = pathlib.Path(__file__).resolve().with_name("java")


def main(test):
    java = ["java", *packages.JVM_FOR_SECONDS, "-cp", packages.java(test)]
    with Cluster(test.build, test.work / "one_group", proxies=2) as cluster:
        ports = [str(port) for port in cluster.redis_ports()]
        packages.run("Redisson", [*java, JAVA / "RedissonSession.java", *ports], seconds=120)
    disturbance.run_jobs(test, database=0, producer=[*java, JAVA / "RedissonLocks.java"])  # the keys of a lock share a tag


if __name__ == "__main__":
    harness.run(main)
