"""Captures the replication streams of Redis 7.4, Redis 8 and Valkey 9 under every write command that they share with us.

Each is replayed late into two groups, across a fail-over and a move. Under the hold, `kdb-backup compare` finds no difference.
"""

import hashlib
import re
import shlex
import time

from e2e.features.replicated_writes import CASES, SEEDS, SHORT_MS
from e2e.features.replication import PRIMARY, SOURCES, ReplicaLink, apply, finish_tool, offset_of, start_compare, start_tool
from e2e.harness import run
from e2e.harness.cluster import Failure
from e2e.harness.redis_client import Client
from e2e.harness.redis_server import RedisServer
from e2e.harness.two_groups import OK, CheckingClient, expect, two_groups

KEY = re.compile(r"\$(\w+)")
MOVED_SLOTS = "0-39"
# These write only through other commands, so COMMAND does not mark them.
ALSO_WRITING = {"eval", "evalsha", "fcall", "exec"}


def commands_of(client):
    """Returns the flags of each command and subcommand."""
    rows = client.run("COMMAND")
    return {row[0].decode(): row[2] for row in rows + [sub for row in rows for sub in row[9]]}


def parse(line, number):
    return [shlex.split(KEY.sub(rf"\1:{number}", one)) for one in line.split(";")]


def names_of(args):
    return {args[0].lower(), "|".join(args[:2]).lower()}


def cases_for(name, known):
    for number, line in enumerate(CASES):
        servers, line = re.fullmatch(rf"((?:(?:{'|'.join(SOURCES)}) )*)(.*)", line, re.DOTALL).groups()
        if (not servers or name in servers.split()) and parse(line, number)[0][0].lower() in known:
            yield number, line


def filled_in(source, word):
    kind, _, rest = word.partition(":")
    if kind == "dump":
        return source.run("DUMP", rest)
    if kind == "functions":
        return source.run("FUNCTION", "DUMP")
    return hashlib.sha1(rest.encode()).hexdigest() if kind == "sha" else word


class Capture:
    """A source after all of its writes, with its snapshot and its stream."""

    def __init__(self, test, name, port, shared):
        self.name, self.port = name, port
        self.snapshot = test.work / f"{name}.rdb"
        self.source = Client(port)
        # The source then deletes an expired key only when it is read, however slow this machine is.
        apply(self.source, [("DEBUG", "SET-ACTIVE-EXPIRE", 0)])
        known = commands_of(self.source)
        cases = list(cases_for(name, known))
        seeds = [(seed, number) for number, line in cases for seed in sorted(set(KEY.findall(line)) & SEEDS.keys())]
        # The keys with a short life come last, so that it lasts until they are renewed.
        for seed, number in sorted(seeds, key=lambda pair: "brief" in pair[0]):
            apply(self.source, parse(SEEDS[seed], number))
        self.link = ReplicaLink(port)
        self.cases = {number for number, _ in cases}
        used = {"flushall"}  # finish() sends it
        for number, line in cases:
            before = offset_of(self.source)
            for args in parse(line, number):
                apply(self.source, [[filled_in(self.source, word) for word in args]])
                used |= names_of(args)
            expect(f"{name} has replicated something for {line}", offset_of(self.source) > before, True)
        expect(f"write commands of {name} without a case", sorted(shared.intersection(known) - used), [])
        self.due = time.monotonic() + SHORT_MS / 1000 + 0.1
        # The source syncs the snapshot before it sends it. That can take longer than SHORT_MS, so the renewals come first.
        self.link.save_snapshot(self.snapshot)
        self.stream = self.read()
        test.summary[name] = {"shared_commands": len(shared.intersection(known)), "replicated": len(self.stream)}

    def read(self):
        return self.link.read_to(offset_of(self.source))

    def load(self, test, cluster):
        """Imports the snapshot once the short lives have ended."""
        time.sleep(max(0, self.due - time.monotonic()))
        finish_tool(start_tool(test, "import", self.snapshot, "--to", f"127.0.0.1:{cluster.redis_ports()[0]}"), 0, "imported")

    def compare(self, test, cluster, code, *words):
        flags = ("--wait", 0, "--tolerance", 0, "--show", 100)
        return finish_tool(start_compare(test, self.port, cluster.redis_ports()[1], *flags), code, *words)

    def finish(self, test, cluster, ours):
        apply(self.source, [("FLUSHALL",), ("FUNCTION", "FLUSH")])
        apply(ours, self.read())
        self.compare(test, cluster, 0, "compared 0 keys and 0 libraries")
        self.link.close()
        self.source.close()


def thirds(stream):
    """Cuts the stream outside of transactions."""
    parts, in_transaction = [[]], False
    for args in stream:
        if len(parts[-1]) > len(stream) / 3 and not in_transaction:
            parts.append([])
        parts[-1].append(args)
        in_transaction = {b"MULTI": True, b"EXEC": False}.get(args[0].upper(), in_transaction)
    return parts


def replay_under_the_hold(test, cluster, capture, ours, owner):
    """Group `owner` gets the slots that move."""
    first, second, third = thirds(capture.stream)
    capture.load(test, cluster)
    apply(ours, first)
    killed = cluster.kill([cluster.leader(owner)["name"]])
    apply(ours, second)
    cluster.wait_restarted(killed)
    cluster.ctl_until_done("shard", "move", str(owner), MOVED_SLOTS)
    apply(ours, third)
    # The source's deletions of expired data have not arrived yet.
    capture.compare(test, cluster, 0, "no differences", "are on the target only, and due", "have fields on the target only")
    apply(ours, capture.read())
    ours.check("CONFIG SET expiry-hold 0", OK)
    test.say(f"{capture.name}:\n{capture.compare(test, cluster, 0, 'no differences')}")


def replay_without_the_hold(test, cluster, capture, ours):
    apply(ours, [("FLUSHALL",), ("FUNCTION", "FLUSH"), ("SELECT", 0)])
    capture.load(test, cluster)
    ours.pipeline(capture.stream)  # a RENAME of a lost key fails
    capture.compare(test, cluster, 1, 'missing: database 0, key "brief:0"', 'missing: database 0, key "brief:1"',
                    'missing: database 0, key "hbrief:6"', 'value: database 0, key "h:8"')


def replay(test):
    programs = {name: find() for name, find in SOURCES.items() if name in (test.args.source or SOURCES)}
    with two_groups(test, range(600, 1024)) as cluster, CheckingClient(cluster) as ours:
        shared = {name for name, flags in commands_of(ours).items() if b"+write" in flags} | ALSO_WRITING
        if len(shared) < 100:
            raise Failure(f"COMMAND shows only these writes: {sorted(shared)}")
        unused = set(range(len(CASES)))
        for turn, (name, program) in enumerate(programs.items()):
            with RedisServer(program, test.work / name, {**PRIMARY, "enable-debug-command": "local"}) as redis:
                ours.check("CONFIG SET expiry-hold 600", OK)
                capture = Capture(test, name, redis.port, shared)
                replay_under_the_hold(test, cluster, capture, ours, owner=2 - turn % 2)
                replay_without_the_hold(test, cluster, capture, ours)
                capture.finish(test, cluster, ours)
            unused -= capture.cases
            cluster.wait_ready()
    if not test.args.source:
        expect("cases that no server has run", [CASES[number] for number in unused], [])


run(replay, lambda parser: parser.add_argument("--source", action="append", choices=SOURCES, help="only this server"))
