"""The same generated commands to our proxies and to redis-server: replies must be the same bytes, but for differences.py.

The rows come from our own COMMAND reply: each must have a form, unless another test covers it (drawing.py).
With --groups 3, neighbouring slots lie in different shard groups, and the keys lose their hash tag.
"""

import collections
import time

from e2e import harness
from e2e.differential import differences
from e2e.differential.drawing import ELSEWHERE, Drawer
from e2e.harness.cluster import Cluster, Failure
from e2e.harness.redis_client import Client, command, decode, inline_command
from e2e.harness.redis_server import REFERENCE, RedisServer, redis_7_0
from e2e.harness.three_groups import three_groups

PROXIES = 2
MAX_FAILURES = 20
INFO_TRIES = 10  # INFO waits half a second for the shard groups, and a busy machine may need longer
TIMED_SCRIPTS = 100  # in one pipeline


class Pair:
    """One client's connection to us, and its twin to Redis."""

    def __init__(self, ours, theirs):
        self.ports = (ours, theirs)
        self.connect()

    def connect(self):
        self.ours, self.theirs = (Client(port) for port in self.ports)

    def reconnect(self):
        """Both must have closed."""
        for connection in (self.ours, self.theirs):
            rest, end = connection.read_until(b"never")
            if rest or end != "closed":
                raise Failure(f"after QUIT came {rest!r}")
            connection.close()
        self.connect()

    def run(self, data, count):
        for connection in (self.ours, self.theirs):
            connection.send(data)
        return list(zip(self.ours.raw_replies(count), self.theirs.raw_replies(count)))


def table_rows(port):
    """Full names of our command table, subcommands too, without those that other tests compare."""
    def names(rows):
        for row in rows:
            yield row.value[0].value
            yield from names(row.value[differences.SUBCOMMANDS].value)

    connection = Client(port)
    rows = sorted(name for name in names(connection.run_typed("COMMAND").value) if not name.decode().startswith(ELSEWHERE))
    connection.close()
    return rows


def check_rows(names: list[bytes], drawn: set[str]) -> None:
    table = {name.decode() for name in names}
    if table != drawn:
        raise Failure(f"no form for {sorted(table - drawn)}; not in the table: {sorted(drawn - table)}")


class Run:
    """Counts of one run."""

    def __init__(self, test, ports, reference):
        self.test = test
        self.random = test.random
        names = table_rows(ports[0])
        self.drawer = Drawer(test.build, self.random, names, across_groups=test.args.groups > 1)
        check_rows(names, set(self.drawer.forms))
        self.pairs = [Pair(ports[i % PROXIES], reference) for i in range(2 * PROXIES)]
        for pair in self.pairs[PROXIES:]:
            pair.run(command(b"HELLO", b"3"), 1)
        self.per_row = collections.Counter()
        self.per_reason = collections.Counter()
        self.failures = []
        self.longest_us = 0

    def batch(self):
        """Rows and commands, QUIT only as the last."""
        commands = []
        for _ in range(self.random.choice((1, 1, 5, 30, 100))):
            row, args = self.drawer.next()
            commands.append((row, args))
            commands += self.drawer.rest(row)
            if row == "quit":
                break
            # Redis keeps a key that SET gave a time in the past until somebody looks at it; ours is gone at once.
            # Looking makes DBSIZE and KEYS comparable.
            if row in ("set", "setex", "psetex", "getex") and len(args) > 2:
                commands.append(("exists", [b"EXISTS", args[1]]))
        return commands

    def encode(self, args):
        if not self.random.randrange(10) and sum(map(len, args)) < 10_000:
            return inline_command(args)
        return command(*args)

    def measure(self, pair, data, count):
        began_us = time.time_ns() // 1000
        replies = pair.run(data, count)
        ended_us = time.time_ns() // 1000
        self.longest_us = max(self.longest_us, ended_us - began_us)
        return replies, differences.Call(began_us, ended_us, self.longest_us)

    def step(self):
        pair = self.random.choice(self.pairs)
        commands = self.batch()
        data = b"".join(self.encode(args) for _, args in commands)
        replies, call = self.measure(pair, data, len(commands))
        for (row, args), (ours, theirs) in zip(commands, replies):
            self.per_row[row] += 1
            if ours != theirs:
                self.judge(row, args, ours, theirs, call)
        if commands[-1][0] == "quit":
            pair.reconnect()
        if any(row == "script|flush" for row, _ in commands):
            # SCRIPT FLUSH does not reach the texts that other proxies keep.
            for other in self.pairs[:PROXIES]:
                other.run(command(b"SCRIPT", b"FLUSH"), 1)
        self.check_keyspace(pair)

    def check_keyspace(self, pair):
        """INFO's numbers of keys, with nothing under way: it does not wait for commands before it in a pipeline."""
        args = [b"INFO", b"keyspace"]
        for _ in range(INFO_TRIES):
            (ours, theirs), = pair.run(command(*args), 1)
            if b"keyspace_error:TIMEOUT" not in ours:
                break
            self.test.add(info_timeouts=1)
        if differences.keyspace_counts(decode(ours)) != differences.keyspace_counts(decode(theirs)):
            self.fail(args, ours, theirs)

    def check_time_in_scripts(self):
        """Each run on a key reads a later TIME than the run before it: in pipelines, at both proxies, and with a second key."""
        last_us = 0
        for pair in self.pairs:
            pair.run(command("SELECT", 0), 1)
            for name in (b"EVAL", b"EVAL_RO"):
                calls = [[name, b"return redis.call('TIME')", *self.random.choice(([b"1", b"t:0"], [b"2", b"t:0", b"t:%d" % n]))]
                         for n in range(TIMED_SCRIPTS)]
                replies, call = self.measure(pair, b"".join(command(*args) for args in calls), len(calls))
                for args, (ours, theirs) in zip(calls, replies):
                    time_us = differences.microseconds(decode(ours))
                    is_exact = call.began_us - differences.EXACT_US <= time_us <= call.ended_us + differences.EXACT_US
                    if time_us <= last_us or not is_exact:
                        return self.fail(args, ours, theirs)
                    last_us = time_us

    def judge(self, row, args, ours, theirs, call):
        difference = differences.explain(row, args, decode(ours), decode(theirs), call)
        if difference is not None:
            self.per_reason[difference.reason] += 1
            return
        self.fail(args, ours, theirs)

    def fail(self, args, ours, theirs):
        self.failures.append(args)
        self.test.say(f"{' '.join(repr(a[:80])[1:] for a in args[:12])}\n  ours:  {ours[:300]!r}\n  Redis: {theirs[:300]!r}")

    def play(self, count):
        while sum(self.per_row.values()) < count and len(self.failures) < MAX_FAILURES:
            self.step()
        for row in self.drawer.forms:  # however small its weight
            if not self.per_row[row] and len(self.failures) < MAX_FAILURES:
                raise Failure(f"{row} was never generated: raise --commands")


def main(test):
    if test.args.port:
        ports = [test.args.port + i for i in range(PROXIES)]
        return play(test, ports)
    with three_groups(test) if test.args.groups == 3 else Cluster(test.build, test.work / "cluster", proxies=PROXIES) as cluster:
        play(test, cluster.redis_ports())


def play(test, ports):
    Client(ports[0]).run_typed("FLUSHALL")
    with RedisServer(redis_7_0(), test.work / "redis", REFERENCE) as redis:
        run = Run(test, ports, redis.port)
        run.play(test.args.commands)
        run.check_time_in_scripts()
    for reason, count in sorted(run.per_reason.items()):
        test.say(f"{count:6} differed: {reason}")
    rarest = min(run.per_row.values())
    test.add(longest_call_ms=run.longest_us // 1000, commands=sum(run.per_row.values()), rows=len(run.per_row),
             rarest_row=rarest, differed=sum(run.per_reason.values()))
    if run.failures:
        raise Failure(f"{len(run.failures)} replies were not Redis's, the first to {[a[:80] for a in run.failures[0][:12]]}")


def arguments(parser):
    parser.add_argument("--commands", type=int, default=20_000, help="how many, at least")
    parser.add_argument("--groups", type=int, choices=(1, 3), default=1)
    parser.add_argument("--port", type=int, help="of the first of two proxies that run already; their keys are deleted")


if __name__ == "__main__":
    harness.run(main, arguments)
