"""The switch: its pause, late writes, differences, and a hold that was lost."""

import subprocess
import time

from e2e.features.replication import info
from e2e.follow.stage import finish_tool, run_scenes, start_compare
from e2e.follow.tool import DIFFERENT, LATE_WRITE, MAY_MOVE, NEEDS_RESTART, STOPPED, SWITCHED
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import command
from e2e.harness.two_groups import expect


def pauses(source):
    return int(info(source, "commandstats")["cmdstat_client|pause"].split(",")[0].removeprefix("calls="))


def expect_no_pause(source):
    calls = info(source, "commandstats")
    expect("the end of the pause", "cmdstat_client|unpause" in calls, "cmdstat_client|pause" in calls)


def writer_stays_behind(stage):
    """The pause is renewed until the writer has left. If somebody else ends the pause, Redis acknowledges the write that waited."""
    source = stage.source()
    tool = stage.caught_up(source)
    tool.enter("done")  # too early to count
    tool.switch()
    writer, before = stage.connect(source.port), pauses(source)
    writer.send(command("SET", "left\x1b[2Jbehind", 1))
    tool.until("a renewal", lambda: pauses(source) > before)
    expect("the source's keys", source.run("DBSIZE"), b":0")
    tool.enter("done")
    tool.prints("until these writers have left")
    expect("the tool's name", b"name=kdb-backup" in source.run("CLIENT", "LIST"), True)
    source.do("CLIENT UNPAUSE")
    expect("an escape in the output", "\x1b" in tool.ends(LATE_WRITE, "SET", "[2Jbehind"), False)
    expect("the report", (tool.report()["phase"], "behind" in tool.report()["error"]), ("failed", True))
    expect("the target's keys", stage.ours.run("DBSIZE"), b":0")


def late_deletion(stage):
    """The source replicates it just as it does an expiry."""
    source = stage.source()
    source.do("SET session 1 EX 3600")
    tool = stage.caught_up(source)
    tool.switch()
    source.do("CLIENT UNPAUSE; DEL session")
    tool.ends(LATE_WRITE, '"session"')


def clients_move(stage):
    """They renew a key that then expires at the source. A file gives the words."""
    source, control = stage.source(), stage.path("control")
    for life_ms in (2000, 8000, 32_000):
        control.write_text("")
        tool = stage.caught_up(source, "--control", control)
        source.do(f"SET session 1 PX {life_ms}; HSET cart a 1 b 2; HPEXPIRE cart {life_ms} FIELDS 1 a")
        control.write_text("switch\n")
        tool.prints(MAY_MOVE)
        if source.run("DBSIZE") == b":2":
            break
        tool.confirm()  # the key expired before the pause
        stage.empty()
    else:
        raise Failure("the key expired before each pause")
    stage.ours.do("SET session 2; HSET cart a 2")
    wait_for("the expiry", lambda: source.run("HGET", "cart", "a") is None, life_ms / 1000 + 30)
    control.write_text("done\n")
    tool.ends(SWITCHED)
    expect("the new values", stage.ours.pipeline([("GET", "session"), ("HGET", "cart", "a")]), [b"2", b"2"])


def killed_before_the_confirmation(stage):
    source = stage.source()
    source.do("SET a old")
    control = stage.path("control")
    control.write_text("switch")
    stage.follow(source, "--control", control).prints("already says switch").prints(MAY_MOVE).kill()
    stage.ours.do("SET a new")
    stage.follow(source, "--restart").ends(STOPPED, "not empty")
    expect("the client's value", stage.ours.run("GET", "a"), b"new")


def resumes_at_a_paused_source(stage):
    """A tool that is killed in the pause leaves the source in this state."""
    source = stage.source()
    stage.caught_up(source).kill()
    source.do("INCR near; INCR far; CLIENT PAUSE 600000 WRITE")
    stage.finish(source, stage.follow(source).prints("resuming an earlier import"))


def steady_expiry(stage):
    """Keys, and fields of a large hash, expire throughout the switch: with a pause, and without the right to one."""
    for rights in ("+@all", "+@all -client|pause"):
        stage.empty()
        source = stage.source()
        source.do(f"ACL SETUSER default {rights}")
        source.repeat(5000, "'hsetex', 'fields', 'px', 4 * n, 'fields', 1, n, n")
        source.repeat(2000, "'set', n, n, 'px', 10 * n")
        source.repeat(1000, "'set', 'slow:' .. n, n, 'px', 400 * n")
        tool = stage.follow(source, "--switch").prints(MAY_MOVE)
        expect("keys that have yet to expire", stage.ours.run("EXISTS", "slow:1000"), b":1")
        tool.confirm()


def no_right_to_pause(stage):
    source = stage.source()
    source.do("ACL SETUSER mover on >secret ~* +@all -client|pause; SET a 1")
    tool = stage.follow(source, "--switch", KDB_FROM_USER="mover", KDB_FROM_PASSWORD="secret")
    tool.prints("cannot pause").prints(MAY_MOVE)
    source.do("INCR late")
    tool.ends(LATE_WRITE, '"late"')


def difference(stage):
    source = stage.source()
    source.repeat(3000, "'set', 'key:' .. n, n")
    tool = stage.caught_up(source)
    stage.compare(source, 0, "3000 on the target", "16 keys store the offsets", flags=("--sample", 10))
    stage.ours.do("SET key:77 other")
    tool.enter("switch")
    expect("an invitation to move", MAY_MOVE in tool.ends(DIFFERENT, '"key:77"'), False)
    expect("the target", (stage.holds_expiry(), stage.ours.run("GET", "key:77")), (True, b"other"))
    expect_no_pause(source)
    source.do("SET key:77 again")
    stage.finish(source, stage.follow(source))


def difference_in_a_busy_key(stage):
    """Only the comparison under the pause can decide about it."""
    source = stage.source()
    tool = stage.caught_up(source)
    stage.ours.do("SET busy 1000000")
    writer = stage.connect(source.port)
    tool.enter("switch")
    while not tool.ended():
        expect("an invitation to move", MAY_MOVE in tool.output(), False)
        writer.send(command("INCR", "busy"))  # its reply would wait for the end of the pause
        time.sleep(0.005)
    tool.ends(DIFFERENT, '"busy"')
    expect_no_pause(source)
    expect("the hold", stage.holds_expiry(), True)


def lost_hold(stage):
    """Without the hold, a key and a field expire before their renewals arrive."""
    source = stage.source()
    source.do("SET session 1 EX 3600; HSET cart a 1 b 2; HEXPIRE cart 3600 FIELDS 1 a")
    stage.caught_up(source).kill()
    stage.ours.do("PEXPIRE session 1; HPEXPIRE cart 1 FIELDS 1 a; CONFIG SET expiry-hold 0")
    source.do("PERSIST session; HPERSIST cart FIELDS 1 a")
    stage.follow(source, "--switch").ends(NEEDS_RESTART, "expiry pause", "--restart")
    stage.compare(source, 1, 'missing: database 0, key "session"', 'value: database 0, key "cart"', flags=("--wait", 0))


def worker_returns_its_job(stage):
    """It holds the job when the user types prepare. A forgotten worker then gets no job of the old queue."""
    source = stage.source()
    tool = stage.caught_up(source)
    source.do("RPUSH queue invoice; BRPOP queue 1")
    tool.enter("prepare")
    tool.prints("brpop").prints("prepared;")
    source.do("RPUSH queue invoice")
    tool.switch()
    forgotten = stage.connect(source.port)
    forgotten.send(command("BRPOP", "queue", 0))
    wait_for("the blocked worker", lambda: int(info(source, "clients")["blocked_clients"]) == 1, 30)
    tool.enter("done")
    tool.prints("until these writers have left")
    forgotten.close()
    tool.ends(SWITCHED)
    expect("the queues", (source.run("LLEN", "queue"), stage.ours.run("LLEN", "queue")), (b":1", b":1"))


def flushes(stage):
    source = stage.source()
    tool = stage.caught_up(source)
    for flush in ("FLUSHALL", "SELECT 3; SET page 1; FLUSHDB; SELECT 0", "EVAL 'redis.call(\"incr\", \"n\") redis.call(\"flushdb\")' 0"):
        source.repeat(1500, "'set', 'key:' .. n, n")
        source.do(f"{flush}; INCR later")
    stage.finish(source, tool)


def abandoned(stage):
    """A file import refuses the target until then."""
    source = stage.source()
    source.do("SET a 1; SAVE")
    dump = source.run("CONFIG", "GET", "dir")[1].decode() + "/dump.rdb"
    stage.caught_up(source).kill()
    stage.ours.do("SELECT 5; SET neighbor 1; SELECT 0")
    importing = [stage.test.build / "bin/kdb-backup", "import", "--to", stage.to]
    expect("a file import", "--abandon" in subprocess.run([*importing, dump, "--replace"], capture_output=True, text=True).stderr, True)
    subprocess.run([*importing, "--abandon"], check=True)
    expect("the target", (stage.holds_expiry(), list(info(stage.ours, "keyspace"))), (False, ["db5"]))
    subprocess.run([*importing, dump, "--replace"], check=True)


def way_back(stage):
    """A file goes into a running Redis, with collections that would take several commands here."""
    source, other = stage.source(), stage.source(appendonly="yes")
    for arguments in ("'rpush', 'list', n", "'hset', 'hash', n, n", "'xadd', 'stream', '*', 'n', n", "'set', 'key:' .. n, n, 'ex', 9999"):
        source.repeat(3000, arguments)
    source.do("XGROUP CREATE stream g 0; XREADGROUP GROUP g c COUNT 5 STREAMS stream >; SAVE")
    dump = source.run("CONFIG", "GET", "dir")[1].decode() + "/dump.rdb"
    subprocess.run([stage.test.build / "bin/kdb-backup", "import", dump, "--to", f"127.0.0.1:{other.port}"], check=True)
    finish_tool(start_compare(stage.test, source.port, other.port), 0, "no differences")


run_scenes([worker_returns_its_job, flushes, abandoned, way_back, writer_stays_behind, late_deletion, clients_move, killed_before_the_confirmation, resumes_at_a_paused_source,
            steady_expiry, no_right_to_pause, difference, difference_in_a_busy_key, lost_hold])
