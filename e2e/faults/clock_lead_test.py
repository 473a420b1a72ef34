"""The clock of group 2 is ahead by seconds. No cross-shard command and no slot migration shortens a TTL in either group."""

import os
import signal
import struct
import time

from e2e.harness import run
from e2e.harness.backups import run_all
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.deployment import Deployment
from e2e.harness.redis_client import command
from e2e.harness.two_groups import OK, expect

LEAD_S = 2
LIFE_MS = 300_000
EARLY_MS = 100  # a twentieth of what the lead would take
DISTANT_MS = 4_000_000_000_123
RIGHT, AHEAD = "{b}", "{a}"  # the tags of groups 1 and 2
COMPUTES_A_KEY = "return redis.call('incr', KEYS[1]) + redis.call('incr', ARGV[1])"


def number(reply):
    return int((reply[0] if isinstance(reply, list) else reply)[1:])


def now_ms():
    return time.monotonic() * 1000


class Keys:
    """Remembers when each prefix's lock and field may expire at the earliest."""

    def __init__(self, client):
        self.client, self.due_ms = client, {}

    def write(self, prefix):
        self.due_ms[prefix] = now_ms() + LIFE_MS
        run_all(self.client, [("SET", f"{prefix}lock", "v", "PX", LIFE_MS), ("SET", f"{prefix}far", "v", "PXAT", DISTANT_MS),
                              ("HSET", f"{prefix}hash", "f", "v"), ("HPEXPIRE", f"{prefix}hash", LIFE_MS, "FIELDS", 1, "f")])

    def carry(self, verb, source, target):
        run_all(self.client, [(verb, source + name, target + name) for name in ("lock", "hash", "far")])
        self.due_ms[target] = self.due_ms[source] if verb == "COPY" else self.due_ms.pop(source)

    def check(self, after):
        for prefix, due_ms in self.due_ms.items():
            for read in (("PTTL", f"{prefix}lock"), ("HPTTL", f"{prefix}hash", "FIELDS", 1, "f")):
                left_ms = number(self.client.run(*read))
                if (lost_ms := due_ms - now_ms() - left_ms) > EARLY_MS:
                    raise Failure(f"{read[1]} has lost {lost_ms:.0f} ms after {after}")
            expect(f"the time of {prefix}far after {after}", number(self.client.run("PEXPIRETIME", f"{prefix}far")), DISTANT_MS)


def cross(client, stalled):
    """The script locks slots, so group 2 is its home. A stall doubles its patience, and the lead then looks like a late answer."""
    for _ in range(10):
        expect("MSET", client.run("MSET", f"{RIGHT}n", 1, f"{AHEAD}n", 1), OK)
    stalled.signal(signal.SIGSTOP)
    client.send(command("EVAL", COMPUTES_A_KEY, 1, f"{RIGHT}n", f"{AHEAD}n"))
    time.sleep(1.5)
    stalled.signal(signal.SIGCONT)
    expect("the script", client.reply(), b":4")


def main(test):
    shift = test.work / "shift"
    shift.write_bytes(struct.pack("<q", LEAD_S))
    os.environ["KDB_CLOCK_SHIFT_FILE"] = str(shift)
    with Deployment(test) as cluster:
        cluster.add_group(1, "0-511")
        cluster.programs = test.build / "shifted_clock"
        cluster.add_group(1, "512-1023")
        with cluster.client() as client:
            wait_for("a command across groups", lambda: client.run("MSETNX", f"{RIGHT}x", 1, f"{AHEAD}x", 1) in (b":0", b":1"), 30)
            keys = Keys(client)
            for prefix in (RIGHT, AHEAD, f"{RIGHT}old-", f"{AHEAD}old-"):
                keys.write(prefix)
            cross(client, cluster.groups[1][0])
            keys.check("commands that do not name it")
            for source, target in ((RIGHT, AHEAD), (AHEAD, RIGHT)):
                keys.carry("COPY", source, f"{target}copied-")
                keys.carry("RENAME", f"{source}old-", f"{target}renamed-")
            keys.check("COPY and RENAME")
            for gid, slots in ((2, "192-255"), (1, "960-1023")):
                cluster.ctl("shard", "move", gid, slots)
                keys.check(f"a migration to group {gid}")


run(main)
