"""BullMQ's flows span two queues whose tags lie in different groups, and which share one connection: node/bullmq_flow.js."""

from e2e import harness
from e2e.clients import packages
from e2e.harness.three_groups import tag_in, three_groups


def main(test):
    env = packages.node(test)
    with three_groups(test) as cluster:
        # Each direction has a proxy of its own, which has seen no flow yet.
        for port, groups in zip(cluster.redis_ports(), ((1, 2), (2, 1))):
            names = [tag_in(gid, role) for gid, role in zip(groups, ("parents", "children"))]
            packages.run(f"flows over {names}", ["node", packages.HERE / "node/bullmq_flow.js", str(port), *names], env=env)


if __name__ == "__main__":
    harness.run(main)
