"""Bad input ends the tool with a message that names the key or the cause, and the way on."""

from e2e.features.replication import apply, info
from e2e.follow.providers import restricted, without_commands
from e2e.follow.stage import run_scenes
from e2e.follow.tool import NEEDS_RESTART, SCANS, STOPPED
from e2e.harness.cluster import free_ports
from e2e.harness.two_groups import expect

TOO_LARGE = 17 << 20
LIBRARY = "#!lua name=shared\nredis.register_function('one', function() return 1 end)"


def expect_untouched(stage):
    expect("the target's keys and hold", (stage.ours.run("KEYS", "*"), stage.holds_expiry()), ([], False))


def source_refuses(stage):
    source = stage.source()
    source.do("CONFIG SET requirepass secret")
    stage.follow(source).ends(STOPPED, "NOAUTH", "--from-password")
    output = stage.follow(f"redis://:mistyped@127.0.0.1:{source.port}").ends(STOPPED, "WRONGPASS")
    expect("the password in the output", "mistyped" in output, False)
    nobody = f"127.0.0.1:{free_ports(1)}"
    stage.follow(nobody).ends(STOPPED, nobody)
    expect_untouched(stage)


def source_refuses_psync(stage):
    """The tool says so, and copies by SCAN. scan_test.py has more."""
    forbidding, renaming = stage.source(), without_commands(stage)
    for source, url, words in ((forbidding, restricted("-psync", forbidding), "+psync"), (renaming, renaming, "PSYNC")):
        stage.empty()
        source.do("SET a 1")
        stage.finish(source, stage.caught_up(url).prints(words).prints(SCANS))


def source_is_the_target(stage):
    for port in stage.cluster.redis_ports():
        stage.follow(f"redis://localhost:{port}").ends(STOPPED, "the same server")
    expect_untouched(stage)


def target_has_data(stage):
    source = stage.source()
    stage.ours.do("SELECT 9; SET mine 1; SELECT 0")
    for flags in ((), ("--restart",)):
        stage.follow(source, *flags).ends(STOPPED, "not empty", "FLUSHALL")
    expect("the target's databases", list(info(stage.ours, "keyspace")), ["db9"])
    expect_untouched(stage)


def bad_snapshot(stage):
    source = stage.source(databases=32)
    for write, words in (("VADD vectors VALUES 2 1 0 a", ['"vectors"', "module"]),
                         (f"SETRANGE huge {TOO_LARGE} x", ['"huge"', "max-bulk"]),
                         ("SELECT 20; SET high 1", ['"high"', "above 15"])):
        source.do(f"FLUSHALL; SET good 1; {write}")
        stage.follow(source).ends(STOPPED, *words)
        expect_untouched(stage)


def bad_writes(stage):
    """A second run does not skip the write."""
    source = stage.source(databases=32)
    for write, words in (("VADD vectors VALUES 2 1 0 a", ["VADD", '"vectors"']),
                         ("MULTI; INCR good; ARSET array 0 a; EXEC", ["ARSET", '"array"']),
                         (f"SETRANGE grown {TOO_LARGE} x", ['"grown"']),
                         ("SELECT 20; SET high 1", ["database 20"]),
                         ("SWAPDB 0 1", ["SWAPDB"])):
        source.do("FLUSHALL; SELECT 0; SET good 1")
        tool = stage.caught_up(source, "--restart")
        source.do(write)
        tool.ends(NEEDS_RESTART, *words, "--restart")
        stage.follow(source, "--switch").ends(NEEDS_RESTART, "--restart")


def large_write(stage):
    """It could resume with a higher limit."""
    source = stage.source()
    tool = stage.caught_up(source)
    apply(source, [("SET", "huge", bytes(TOO_LARGE))])
    tool.ends(STOPPED, '"huge"', "max-bulk")
    stage.follow(source, "--switch").ends(STOPPED, '"huge"', "max-bulk")


def full_spool(stage):
    source = stage.source()
    tool = stage.caught_up(source, "--max-spool", "256KiB")
    for _ in range(8):  # applied writes take no room
        source.repeat(50, "'append', n, string.rep('v', 1000)")
        stage.drain(source, tool)
    source.repeat(8000, "'append', n % 500, string.rep('v', 1000)")
    tool.ends(STOPPED, "--max-spool")
    stage.finish(source, stage.follow(source))


def resharding(stage):
    """Before it, each primary replicates the same changes of a library."""
    primaries = giver, taker, _ = stage.primaries()
    giver.do("SET {b}key 1")
    tool = stage.caught_up(taker)
    for change, count in ((("LOAD", LIBRARY), 1), (("DELETE", "shared"), 0)):
        for primary in primaries:
            apply(primary, [("FUNCTION", *change)])
        tool.until("the library's change", lambda: len(stage.ours.run("FUNCTION", "LIST")) == count)
    slot = int(giver.run("CLUSTER", "KEYSLOT", "b")[1:])
    old, new = (primary.run("CLUSTER", "MYID").decode() for primary in (giver, taker))
    taker.do(f"CLUSTER SETSLOT {slot} IMPORTING {old}")
    giver.do(f"CLUSTER SETSLOT {slot} MIGRATING {new}; MIGRATE 127.0.0.1 {taker.port} {{b}}key 0 60000")
    tool.ends(NEEDS_RESTART, "reshard", "--restart")
    for primary in (taker, giver, primaries[2]):
        primary.do(f"CLUSTER SETSLOT {slot} NODE {new}")
    stage.follow(taker, "--switch").ends(NEEDS_RESTART, "--restart")
    stage.finish(taker, stage.follow(taker, "--restart"))


run_scenes([source_refuses, source_refuses_psync, source_is_the_target, target_has_data, bad_snapshot, bad_writes, large_write, full_spool,
            resharding])
