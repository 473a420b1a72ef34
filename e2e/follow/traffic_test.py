"""Traffic that has stopped other tools, or made them lose data: in pipelines, transactions and scripts."""

import json
import time

from e2e.features.replication import apply, info, offset_of
from e2e.follow.stage import run_scenes
from e2e.harness import instrumented
from e2e.harness.redis_server import redis_7_4, valkey_9
from e2e.harness.two_groups import expect

MAX_MIB = 128


def in_each_form(source, lines):
    """`@` in a key stands for the form."""
    def commands(form):
        return [line.split() for line in lines.replace("@", form).split(";")]

    script = "for _, args in ipairs(cjson.decode(ARGV[1])) do redis.call(unpack(args)) end"
    apply(source, [*commands("piped"), ["MULTI"], *commands("queued"), ["EXEC"], ["EVAL", script, 0, json.dumps(commands("scripted"))]])


def mixed_writes(stage):
    source = stage.source(valkey_9())
    tool = stage.caught_up(source)
    in_each_form(source, "MSET {near}@ 1 {far}@ 2; RENAME {near}@ {far}@2; SADD {near}@ a b; SMOVE {near}@ {far}@3 a; DEL {near}@ {far}@")
    in_each_form(source, "INCR @; SELECT 11; SADD @ a; SELECT 2; INCR @; MOVE @ 13; SELECT 0; INCR @")
    in_each_form(source, "SET nil@ 1 GET; GETSET none@ 1; PUBLISH news a; SPUBLISH news b")
    in_each_form(source, "RPUSH ids@ 1 2 3; MSET w@1 3 w@2 1 w@3 2; SORT ids@ BY w@* GET w@* STORE sorted@; INCR w@1")
    expect("replicas that answer WAIT", source.run("WAIT", 1, 50_000), b":1")
    with tool.frozen():
        in_each_form(source, "SET renewed@ 1 PX 500; HSET h@ a 1; HPEXPIRE h@ 500 FIELDS 1 a; EXPIRE renewed@ 900 GT; HPERSIST h@ FIELDS 1 a")
        time.sleep(0.6)
    stage.finish(source, tool)


def small_buffer(stage):
    """The target stands still, while the source writes three times its buffer for replicas."""
    source = stage.source(redis_7_4(), repl_backlog_size="16kb")
    source.do("CONFIG SET client-output-buffer-limit 'replica 2mb 0 0'")
    tool = stage.caught_up(source)
    with stage.proxy_frozen():
        for turn in range(10):
            in_each_form(source, f"SET @{turn} {'v' * 210_000}; INCR count")
            tool.until("an empty buffer", lambda: int(info(source, "memory")["mem_total_replication_buffers"]) < 1 << 20)
    stage.finish(source, tool)
    expect("links", [info(source, "stats")[name] for name in ("sync_full", "sync_partial_ok")], ["1", "0"])


def large_keys_and_bursts(stage):
    source, count = stage.source(), 10_000
    source.repeat(count, "'zadd', '{near}ranks', n, n")
    source.repeat(count, "'xadd', 'events', n .. '-0', 'n', n")
    source.do("EXPIRE {near}ranks 3600; XGROUP CREATE events g 0; XREADGROUP GROUP g c COUNT 1500 STREAMS events >")
    tool = stage.caught_up(source)
    in_each_form(source, "ZINCRBY {near}ranks 1 @; XADD events * n @; XREADGROUP GROUP g @ COUNT 100 STREAMS events >")
    source.do("RENAME {near}ranks {far}ranks")
    apply(source, [("SET", f"burst:{n}", n) for n in range(count)])
    # Neither the script nor the RENAME fits into one of our transactions.
    source.repeat(200, "'hset', '{far}wide', n, string.rep('v', 100000)")
    source.do("RENAME {far}wide {far}renamed")
    stage.drain(source, tool)
    with stage.proxy_frozen():
        apply(source, [("MSET", *(word for n in range(30) for word in (f"large:{n}", bytes(1 << 20))))])
        # More than the limit waits in the spool. Messages cost the target nothing.
        for _ in range(4):
            source.repeat(MAX_MIB // 4, "'publish', 'news', string.rep('0123456789abcdef', 65536)")
            tool.until("an empty buffer", lambda: int(info(source, "stats")["total_net_repl_output_bytes"]) >= offset_of(source))
    tool.switch()
    stage.test.summary["peak_mib"] = peak = tool.peak_mib()
    expect(f"{peak} MiB are within the limit", peak <= instrumented.memory(MAX_MIB), True)
    tool.confirm()
    stage.check_switched(source)


run_scenes([mixed_writes, small_buffer, large_keys_and_bursts], kv_flags=["--op-memory=16MiB"], patient=True)
