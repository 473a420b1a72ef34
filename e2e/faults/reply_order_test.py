"""Replies arrive in order, also when commands time out. Connections send random pipelines to three groups, whose servers are stopped
and killed while slots move. Each command has a reply that only it can get, so a swapped, lost or doubled reply shows."""

import collections
import concurrent.futures
import itertools
import random
import signal
import threading

from e2e.harness import deployment, run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import ErrorReply
from e2e.harness.three_groups import GROUPS, SLOTS, group_of
from e2e.harness.two_groups import OK

CONNECTIONS = 4
PAUSE_S = 0.01
FIXED = [b"fixed:%d" % n for n in range(60)]  # each has its name as its value
OUTAGE = (b"-TIMEOUT ", b"-UNKNOWN ")
WRITING_SCRIPT = "redis.call('set', KEYS[1], 1) return ARGV[1]"


def draw(chance, number):
    """Returns a few commands. Each has the replies that it may get, and whether it needs a group, and so may time out."""
    key, other, count = b"key:%d" % number, b"other:%d" % number, b":%d" % number
    read = chance.sample(FIXED, 3)
    return chance.choice([
        [(["ECHO", key], [key], False)],
        [(["HELLO", key], [b"-ERR Protocol version is not an integer or out of range"], False)],
        [(["GET", read[0]], [read[0]], True)],
        [(["MGET", *read], [read], True)],
        [(["INCRBY", key, number], [count], True)],
        [(["EVAL", "return ARGV[1]", 1, key, other], [other], True)],
        [(["EVAL", WRITING_SCRIPT, 1, key, other], [other], True)],
        [(["SET", key, key], [OK], True), (["GETDEL", key], [key, None], True)],
        [(["RPUSH", key, other], [b":1"], True), (["BLPOP", key, 0.01], [[key, other], None], True)],
        [(["MULTI"], [OK], False), (["INCRBY", key, number], [b"+QUEUED"], False), (["INCRBY", other, number], [b"+QUEUED"], False),
         (["EXEC"], [[count, count]], True)],
    ])


class Sender:
    """Its tally counts the pipelines without an error, and those in which a command succeeded after another had failed."""

    def __init__(self, cluster, nth, stop):
        self.cluster, self.stop = cluster, stop
        self.chance = random.Random(cluster.test.random.getrandbits(32))
        self.numbers = itertools.count(nth + 2, CONNECTIONS)
        self.tally = collections.Counter()

    def run(self):
        with self.cluster.client() as client:
            while not self.stop.wait(PAUSE_S):
                steps = [step for _ in range(self.chance.randint(2, 30)) for step in draw(self.chance, next(self.numbers))]
                self.judge(steps, client.pipeline([args for args, _, _ in steps]))
            if (last := client.run("ECHO", "end")) != b"end":
                raise Failure(f"a reply without a command: {last}")

    def judge(self, steps, replies):
        failed = mixed = False
        for place, ((args, right, needs_group), reply) in enumerate(zip(steps, replies)):
            if reply in right:
                mixed |= failed
            elif needs_group and isinstance(reply, ErrorReply) and reply.startswith(OUTAGE):
                failed = True
            else:
                raise Failure(f"command {place}, {args}, got {reply}; all replies: {replies}")
        self.tally.update(whole=int(not failed), mixed=int(mixed))


def main(test):
    def await_more(kind):
        def total():
            for future in running:
                if future.done():
                    future.result()
            return sum(sender.tally[kind] for sender in senders)

        goal = total() + CONNECTIONS
        wait_for(f"more {kind} pipelines", lambda: total() >= goal, 60)

    def pause(gid):
        cluster.groups[gid][0].signal(signal.SIGSTOP)
        try:
            await_more("mixed")
        finally:
            cluster.groups[gid][0].signal(signal.SIGCONT)

    def crash(gid):
        deployment.kill(cluster.groups[gid])
        deployment.start(cluster.groups[gid])
        deployment.await_probe(cluster.groups[gid], "/readyz")

    def move(gid):
        cluster.ctl("shard", "move", gid, ",".join(map(str, sorted(test.random.sample(range(SLOTS), 50)))))

    cluster = deployment.Deployment(test)
    cluster.proxies[0].flags.append("--deadline=1s")
    with cluster:
        for gid in GROUPS:
            cluster.add_group(1, ",".join(str(slot) for slot in range(SLOTS) if group_of(slot) == gid))
        with cluster.client() as client:
            wait_for("the fixed keys", lambda: client.pipeline([["SET", key, key] for key in FIXED]) == [OK] * len(FIXED), 30)
            wait_for("transactions across groups", lambda: client.run("MSETNX", *(word for key in FIXED for word in (key, key))) == b":0", 30)
        stop = threading.Event()
        senders = [Sender(cluster, nth, stop) for nth in range(CONNECTIONS)]
        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
            running = [pool.submit(sender.run) for sender in senders]
            try:
                for _ in range(test.args.rounds):
                    for fault in test.random.sample([pause, crash, move], 3):
                        fault(test.random.choice(GROUPS))
                        await_more("whole")
            finally:
                stop.set()
        for future in running:
            future.result()
        test.say(f"pipelines: {dict(sum((sender.tally for sender in senders), collections.Counter()))}")


run(main, lambda parser: parser.add_argument("--rounds", type=int, default=5, help="each has a pause, a crash and a slot migration"))
