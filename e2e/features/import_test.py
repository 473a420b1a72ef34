"""Imports a Redis 7.4 into two shard groups with the manual's commands, while a leader is killed. Then compares key by key."""

import gzip
import os
import pathlib
import shutil
import subprocess

from e2e.harness import instrumented, run
from e2e.harness.cluster import Failure, die_with_parent, wait_for
from e2e.harness.redis_client import Client, ErrorReply
from e2e.harness.redis_server import RedisServer, redis_7_4
from e2e.harness.two_groups import CheckingClient, expect, two_groups

ROOT = pathlib.Path(__file__).resolve().parents[2]
SAMPLES = ROOT / "pkg/rdb/testdata"
STRINGS = 15_000  # more than the import keeps unanswered
ELEMENTS = 2500  # three parts
EXPIRY_MS = 4_102_444_800_000
READS = {b"+string": ("GET",), b"+list": ("LRANGE", 0, -1), b"+set": ("SMEMBERS",), b"+hash": ("HGETALL",),
         b"+zset": ("ZRANGE", 0, -1, "WITHSCORES"), b"+stream": ("XRANGE", "-", "+")}


def redis_with_samples(program, folder):
    """Returns a Redis that has a key in each encoding, and a function library."""
    folder.mkdir()
    shutil.copy(SAMPLES / "redis-7.4.rdb", folder / "dump.rdb")
    return RedisServer(program, folder, {"save": "", "repl-diskless-sync-delay": 0})


def add_large_data(source):
    numbers = range(1, ELEMENTS + 1)
    pairs = [word for n in numbers for word in (n, f"m{n}")]
    commands = [("MSET", *(word for n in range(STRINGS) for word in (f"s{n}", n))), ("RPUSH", "l", *numbers), ("SADD", "s", *numbers),
                ("ZADD", "z", *pairs), ("HSET", "h", *pairs), ("HPEXPIREAT", "h", EXPIRY_MS, "FIELDS", 2, 1, ELEMENTS),
                ("PEXPIREAT", "l", EXPIRY_MS), ("SELECT", 9), *(("XADD", "x", n, "f", n) for n in numbers),
                ("XGROUP", "CREATE", "x", "g", 0), ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1500, "STREAMS", "x", ">"),
                ("XDEL", "x", 1200)]
    expect("errors of Redis", [reply for reply in source.pipeline(commands) if isinstance(reply, ErrorReply)], [])


def groups_of(client, key):
    """Returns the stream's counters, groups, consumers and pending entries."""
    info = client.run("XINFO", "STREAM", key, "FULL", "COUNT", 0)
    return {name: value for name, value in zip(info[::2], info[1::2]) if not name.startswith(b"radix-tree")}


def value_of(client, key):
    kind, expiry = client.pipeline([("TYPE", key), ("PEXPIRETIME", key)])
    command, *more = READS[kind]
    value = client.run(command, key, *more)
    if kind == b"+set":
        value = sorted(value)
    elif kind == b"+hash":
        times = client.run("HPEXPIRETIME", key, "FIELDS", len(value) // 2, *value[::2])
        value = sorted(zip(value[::2], value[1::2], times))
    elif kind == b"+stream":
        value = (value, groups_of(client, key))
    return kind, expiry, value


def compare(ours, theirs):
    """Returns the number of keys."""
    count = 0
    numbered = [b"s%d" % n for n in range(STRINGS)]
    for database in range(16):
        for client in (ours, theirs):
            client.run("SELECT", database)
        keys = set(theirs.run("KEYS", "*"))
        expect(f"keys that only one has in database {database}", keys ^ set(ours.run("KEYS", "*")), set())
        if database == 0:
            expect("the strings", ours.run("MGET", *numbered), theirs.run("MGET", *numbered))
        for key in keys.difference(numbered):
            expect(f"{key} in database {database}", value_of(ours, key), value_of(theirs, key))
        count += len(keys)
    return count


def manual_commands(redis_port, proxy_port):
    """Returns the lines of the guide's snapshot import, with our addresses."""
    block = (ROOT / "docs/migrate.md").read_text().split("## Import a snapshot")[1].split("```")[1].removeprefix("sh")
    block = block.replace("-h my-redis -p 6379", f"-h 127.0.0.1 -p {redis_port}")
    return [line.split() for line in block.replace("my-proxy:6379", f"127.0.0.1:{proxy_port}").strip().splitlines()]


def import_redis(test):
    program = redis_7_4()
    env = dict(os.environ, PATH=f"{test.build / 'bin'}:{program.parent}")

    def start(argv):
        return subprocess.Popen(argv, cwd=test.work, env=env, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                preexec_fn=die_with_parent)

    def finish(process, code, words):
        output = process.communicate(timeout=instrumented.seconds(120))[0]
        if process.returncode != code or words not in output:
            raise Failure(f"{process.args} ended with {process.returncode}, not with {code} and {words!r}: {output}")

    with (redis_with_samples(program, test.work / "redis") as redis, Client(redis.port) as theirs,
          two_groups(test, range(570, 590)) as cluster, CheckingClient(cluster) as ours):
        add_large_data(theirs)
        fetch, load = manual_commands(redis.port, cluster.redis_ports()[0])
        finish(start(fetch), 0, "")
        file = (test.work / "dump.rdb").read_bytes()
        for content, words in ((file[:-9], "truncated"), (file[:-1] + bytes([file[-1] ^ 1]), "damaged"), (gzip.compress(file), "gunzip"),
                               (b"*1\r\n$5\r\nMULTI\r\n", "AOF"), ((SAMPLES / "foreign.rdb").read_bytes(), "module type vectorset")):
            (test.work / "bad.rdb").write_bytes(content)
            finish(start([word.replace("dump.rdb", "bad.rdb") for word in load]), 1, words)
        ours.check("DBSIZE", b":0")

        leader = cluster.leader()["name"]
        importing = start(load)
        wait_for("the first key", lambda: importing.poll() is not None or ours.run("DBSIZE") != b":0", 60, step=0.005)
        cluster.kill([leader])
        test.add(kills_during_import=int(importing.poll() is None))
        finish(importing, 0, "imported")
        test.add(keys=compare(ours, theirs))
        ours.check("FCALL hello 0", b"hello")

        finish(start(load), 1, "not empty")
        finish(start([*load, "--replace"]), 0, "imported")
        compare(ours, theirs)


run(import_redis)
