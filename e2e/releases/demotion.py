"""The demotions of downgrade_test.py. They need running traffic."""

from e2e.harness import Test
from e2e.harness.backups import Archive, Tool
from e2e.harness.deployment import Deployment, addresses
from e2e.harness.two_groups import expect
from e2e.releases.traffic import Traffic


def demote_and_undo(test: Test, cluster: Deployment, traffic: Traffic, name: str) -> None:
    """The loads notice if an acknowledged write is lost, or if a refused one takes effect."""
    with Archive(Tool(test, test.work / f"{name}-store", addresses(cluster.meta))) as archive:
        archive.log_to(test.work / f"{name}-archive.log")
        archive.catch_up()
        with traffic.through_demotion():
            cluster.ctl("demote", "--yes")
            status = cluster.ask("status")
            expect("the role, and its final recovery point", (status["role"], bool(status["demotion"]["final_point"])), ("demoted", True))
            traffic.await_refusals()
            cluster.ctl("demote", "--undo", "--accept-two-primaries")
        expect("the role after the undo", cluster.ask("status")["role"], "primary")
    test.say(f"{name}: the cluster was demoted and reopened under load")
