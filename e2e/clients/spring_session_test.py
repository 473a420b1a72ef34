"""Spring Session's indexed repository survives killed leaders and moving slots: spring/SpringSessions.java.

Then Lettuce's cluster client uses the same two groups: spring/LettuceCluster.java.
"""

import pathlib

from e2e import harness
from e2e.clients import cluster_mode, disturbance, packages

PROGRAM = pathlib.Path(__file__).resolve().with_name("spring") / "SpringSessions.java"


def main(test):
    java = ["java", *packages.JVM_FOR_SECONDS, "-cp", packages.java(test, "spring")]

    def cluster_client(cluster):
        with cluster_mode.proxy(test, cluster, announce_host="localhost") as port:
            packages.run("Lettuce", [*java, PROGRAM.with_name("LettuceCluster.java"), str(port)], seconds=120)

    disturbance.run_jobs(test, database=1, producer=[*java, PROGRAM], afterwards=cluster_client)


if __name__ == "__main__":
    harness.run(main)
