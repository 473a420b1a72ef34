"""Follows Redis 7.4, Redis 8 and Valkey 9 under every write command that they share with us.

The snapshot and the writes reach two groups late, across a fail-over and a move. `kdb-backup compare` finds no difference.
"""

import hashlib
import re
import shlex
import time

from e2e.features.replication import SOURCES, apply, info, offset_of
from e2e.follow.replicated_writes import CASES, SEEDS, SHORT_MS
from e2e.follow.stage import staged
from e2e.harness import run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.two_groups import expect

KEY = re.compile(r"\$(\w+)")
MOVED_SLOTS = "0-39"
# These write only through other commands, so COMMAND does not mark them.
ALSO_WRITING = {"eval", "evalsha", "fcall", "exec"}
REFUSED = {"flushall", "flushdb", "swapdb"}  # refusals_test.py has them
# The snapshot waits until the test allows it. Without pings, only writes advance the offset.
SETTINGS = {"repl_diskless_sync": "yes", "repl_diskless_sync_delay": 3600, "repl_ping_replica_period": 3600, "repl_timeout": 7200,
            "enable_debug_command": "local"}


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


def take_snapshot(source, cases):
    # The source then deletes an expired key only when it is read, however slow this machine is.
    source.do("DEBUG SET-ACTIVE-EXPIRE 0")
    seeds = [(seed, number) for number, line in cases for seed in sorted(set(KEY.findall(line)) & SEEDS.keys())]
    # The keys with a short life come last, so that it lasts until they are renewed.
    for seed, number in sorted(seeds, key=lambda pair: "brief" in pair[0]):
        apply(source, parse(SEEDS[seed], number))
    source.do("CONFIG SET repl-diskless-sync-delay 0")
    wait_for("the snapshot", lambda: info(source, "stats")["total_forks"] != "0", 30)


def write(source, cases):
    for number, line in cases:
        before = offset_of(source)
        for args in parse(line, number):
            apply(source, [[filled_in(source, word) for word in args]])
        expect(f"the source has replicated something for {line}", offset_of(source) > before, True)


def follow_late(stage, source, cases, owner):
    """Group `owner` gets the slots that move."""
    cluster, third = stage.cluster, len(cases) // 3
    tool = stage.follow(source)
    tool.until("its PSYNC", lambda: info(source, "replication")["connected_slaves"] == "1")
    with tool.frozen():
        take_snapshot(source, cases)
        write(source, cases[:third])
        time.sleep(SHORT_MS / 1000 + 0.1)
    stage.drain(source, tool)
    killed = cluster.kill([cluster.leader(owner)["name"]])
    write(source, cases[third:2 * third])
    cluster.wait_restarted(killed)
    cluster.ctl_until_done("shard", "move", str(owner), MOVED_SLOTS)
    write(source, cases[2 * third:])
    stage.drain(source, tool)
    exactly = ("--wait", 0, "--tolerance", 0, "--show", 100)
    with tool.frozen():  # the source's deletions of expired data do not arrive yet
        stage.compare(source, 0, "no differences", "are on the target only, and due", "have fields on the target only", flags=exactly)
    stage.finish(source, tool)
    stage.compare(source, 0, "no differences", flags=exactly)
    cluster.wait_ready()


def replay(test):
    programs = {name: find() for name, find in SOURCES.items() if name in (test.args.source or SOURCES)}
    with staged(test) as stage:
        shared = {name for name, flags in commands_of(stage.ours).items() if b"+write" in flags} | ALSO_WRITING
        if len(shared) < 100:
            raise Failure(f"COMMAND shows only these writes: {sorted(shared)}")
        unused = set(range(len(CASES)))
        for turn, (name, program) in enumerate(programs.items()):
            with stage.scene():
                source = stage.source(program, **SETTINGS)
                known = commands_of(source)
                cases = list(cases_for(name, known))
                used = REFUSED.union(*(names_of(args) for number, line in cases for args in parse(line, number)))
                expect(f"write commands of {name} without a case", sorted(shared.intersection(known) - used), [])
                follow_late(stage, source, cases, owner=2 - turn % 2)
            test.summary[name] = {"shared_commands": len(shared.intersection(known)), "cases": len(cases)}
            unused -= {number for number, _ in cases}
    if not test.args.source:
        expect("cases that no server has run", [CASES[number] for number in unused], [])


run(replay, lambda parser: parser.add_argument("--source", action="append", choices=SOURCES, help="only this server"))
