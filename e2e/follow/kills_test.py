"""Follows a source under load into two groups. The tool, its proxy and leaders are killed at random times, and slots move.

After the switch, `compare` finds no difference, and each counter equals the increments that the source acknowledged.
"""

import pathlib
import re

from e2e.features.replication import SOURCES
from e2e.follow.application import Application
from e2e.follow.faults import Faults
from e2e.follow.stage import PRIMARY_TAGS, staged
from e2e.follow.tool import MAY_MOVE, NEEDS_RESTART, WAIT_S
from e2e.harness import run
from e2e.harness.cluster import wait_for
from e2e.harness.two_groups import slot_of

CLUSTER = "redis-cluster"
OFFSET_KEYS = 16
FOLLOWS = re.compile("caught up;|following:|resuming an earlier import")


class Round(Faults):
    def __init__(self, stage, sources):
        super().__init__(stage)
        self.source = sources[0]
        self.applications = []
        for source, tag in zip(sources, PRIMARY_TAGS if len(sources) > 1 else [""]):
            source.repeat(self.test.args.keys, f"'set', '{tag}user:' .. n, n")
            source.repeat(self.test.args.keys, f"'rpush', '{tag}long', n")
            self.applications.append(Application(stage, source, tag))
        self.start()

    def start(self, *flags):
        self.tool = self.stage.follow(self.source, *flags).prints("source 127.0.0.1")

    def kill_tool(self):
        """Only a tool that was still loading may need to start again."""
        self.tool.until("its kill", lambda: not self.tool.ended())
        self.tool.kill()
        had_loaded = FOLLOWS.search(self.tool.output())
        self.tool = self.stage.follow(self.source)
        if had_loaded:
            self.tool.prints("resuming an earlier import")
            self.test.add(resumed=1)
            return
        wait_for("the tool's decision", lambda: self.tool.ended() or FOLLOWS.search(self.tool.output()), WAIT_S)
        if self.tool.ended():
            self.tool.ends(NEEDS_RESTART, "--restart")
            self.start("--restart")
            self.test.add(restarted=1)

    def move(self):
        """Moves counters, and a key with the tool's offset, to one group and then to the other."""
        keys = [*sorted(self.stage.ours.run("KEYS", "__kdb-import__*"))[:1], *(f"count:{n}" for n in range(8))]
        self.move_slots(map(slot_of, keys))

    def play(self):
        faults = [self.kill_tool, self.kill_proxy, self.kill_leader, self.move]
        self.tool.until("the first keys", lambda: int(self.stage.ours.run("DBSIZE")[1:]) > OFFSET_KEYS)
        self.strike(self.test.random.choice(faults), 0.05)
        self.tool.prints("caught up;")
        for _ in range(self.test.args.faults):
            for fault in self.test.random.sample(faults, len(faults)):
                self.strike(fault, 0.6)
        self.tool.enter("switch")
        self.tool.prints(self.test.random.choice(("comparing all keys", "paused the source")))
        self.strike(self.test.random.choice((self.kill_proxy, self.kill_leader)), 0.1)
        self.tool.prints(MAY_MOVE)
        for application in self.applications:
            application.leave()
        self.tool.confirm()
        self.stage.check_switched(self.source)
        for application in self.applications:
            application.check_counters()


def start_sources(stage, name):
    if name == CLUSTER:
        return stage.primaries()
    program = SOURCES[name]() if name in SOURCES else pathlib.Path(name)
    return [stage.source(program, repl_diskless_sync=stage.test.random.choice(("yes", "no")))]


def kills(test):
    with staged(test) as stage:
        for name in test.args.sources * test.args.rounds:
            test.say(name)
            with stage.scene():
                Round(stage, start_sources(stage, name)).play()


def add_arguments(parser):
    parser.add_argument("--sources", nargs="+", default=[*SOURCES, CLUSTER], help="of %(default)s, or the path of a redis-server")
    parser.add_argument("--rounds", type=int, default=1, help="imports from each source")
    parser.add_argument("--faults", type=int, default=1, help="of each kind in an import")
    parser.add_argument("--keys", type=int, default=5000, help="that no writer changes")


run(kills, add_arguments)
