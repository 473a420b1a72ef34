"""Kills the target's servers and moves its slots, while an import runs."""

import time
from collections.abc import Callable, Iterable

from e2e.follow.stage import Stage


class Faults:
    """Each fault returns when the target is whole again."""

    def __init__(self, stage: Stage) -> None:
        self.stage, self.test, self.cluster = stage, stage.test, stage.cluster

    def kill_server(self, name: str) -> None:
        self.cluster.wait_restarted(self.cluster.kill([name]))
        self.cluster.wait_ready()

    def kill_proxy(self) -> None:
        self.kill_server("proxy-0")

    def kill_leader(self) -> None:
        self.kill_server(self.cluster.leader(self.test.random.choice((1, 2)))["name"])

    def move_slots(self, slots: Iterable[int]) -> None:
        """Moves them to one group and then to the other."""
        listed = ",".join(map(str, set(slots)))
        for group in self.test.random.sample("12", 2):
            self.cluster.ctl_until_done("shard", "move", group, listed)

    def strike(self, fault: Callable[[], None], within_s: float) -> None:
        time.sleep(self.test.random.uniform(0, within_s))
        self.test.say(fault.__name__)
        fault()
        self.test.add(**{fault.__name__: 1})
