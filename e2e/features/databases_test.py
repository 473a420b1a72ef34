"""Numbered databases with two shard groups and two proxies. Each is separate and atomic, and moves with its slot under load."""

import concurrent.futures
import threading

from e2e.harness import play_all, run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.two_groups import OK, SLOTS_PER_DATABASE, CheckingClient, expect, slot_of, two_groups

FAR = 9  # the database that group 2 owns
MOVING = 3
ELEMENTS = 3000  # of 100 bytes, which makes trees of three levels
EXPIRY = 4_000_000_000


def select(one, other):
    for database in (0, 1, FAR, 15):
        one.check(f"SELECT {database}", OK)
        one.check(f"SET k {database}", OK)
    replies = other.pipeline([step for database in (0, 1, FAR, 15, 2) for step in (("SELECT", database), ("GET", "k"))])
    expect("SELECT in a pipeline", replies[1::2], [b"0", b"1", b"%d" % FAR, b"15", None])
    one.refused("SELECT 16", b"-ERR")
    one.check("GET k", b"15")
    expect("SELECT in a transaction", one.transaction("GET k", "SELECT 1", "GET k"), [b"15", OK, b"1"])
    one.check("GET k", b"1")
    one.pipeline([("MULTI",), ("SELECT", 15), ("DISCARD",)])
    one.check("""EVAL "redis.call('select', 15) return redis.call('get', 'k')" 0""", b"15")
    one.check("GET k", b"1")
    expect("a transaction in two groups", one.transaction("GET k", f"SELECT {FAR}", "SET k far"), [b"1", OK, OK])
    one.check("GET k", b"far")
    one.check("RESET", b"+RESET")
    one.check("GET k", b"0")


def untagged_keys(one, _):
    script = """EVAL "redis.call('rpush', 'far', ARGV[1]) return redis.call('lmove', 'far', KEYS[1], 'LEFT', 'RIGHT')" 1 near c"""
    expect("in database 0", one.transaction("RPUSH near a", "RPUSH far b"), [b":1", b":1"])
    one.check(script, b"b")
    expect("SWAPDB of database 0", one.transaction("DEL near", "SWAPDB 0 1")[:10], b"-CROSSSLOT")
    one.check("LRANGE near 0 -1", [b"a", b"b"])
    for database in (1, FAR):
        one.check(f"SELECT {database}", OK)
        expect(f"in database {database}", one.transaction("RPUSH near a", "RPUSH far b", "DBSIZE"), [b":1", b":1", b":2"])
        one.check(script, b"b")
        one.check("RENAME near far", OK)
        one.check("LRANGE far 0 -1", [b"a", b"b"])


def watch(one, other):
    """Keys share 4,096 buckets by a hash with a random seed. So another key's deletion aborts a transaction now and then."""
    def runs_after(*commands):
        one.check("WATCH absent", OK)
        other.pipeline(commands)
        return one.transaction("PING") == [b"+PONG"]

    for client in (one, other):
        client.check("SELECT 1", OK)
    if (ran := sum(runs_after(("SET", n, 1), ("DEL", n)) for n in range(10))) < 8:
        raise Failure(f"beside deletions of other keys only {ran} of 10 transactions ran")
    expect("after the key came and went", runs_after(("SADD", "absent", 1), ("SREM", "absent", 1)), False)
    expect("after it did so in database 2", runs_after(("SELECT", 2), ("SET", "absent", 1), ("DEL", "absent")), True)
    expect("after SWAPDB brought it", runs_after(("SET", "absent", 1), ("SWAPDB", 1, 2)), False)


def transfers(one, other):
    one.check("SELECT 1", OK)
    other.check("SELECT 2", OK)
    one.check("HSET h f v", b":1")
    one.check(f"EXPIREAT h {EXPIRY}", b":1")
    one.check("COPY h h DB 2", b":1")
    one.check("MOVE h 2", b":0")
    other.check("RENAME h copy", OK)
    one.check("MOVE h 2", b":1")
    one.check("SET s 1", OK)
    one.check(f"COPY s s DB {FAR}", b":1")
    one.check(f"MOVE s {FAR}", b":0")
    for line in (f"SWAPDB 1 {FAR}", "SWAPDB 0 1"):
        one.refused(line, b"-CROSSSLOT")
    one.check("SWAPDB 1 2", OK)
    other.check("KEYS *", [b"s"])
    for key in ("h", "copy"):
        one.check(f"HGETALL {key}", [b"f", b"v"])
        one.check(f"EXPIRETIME {key}", b":%d" % EXPIRY)


def expect_keyspace(client, wanted):
    """`wanted` has the numbers of keys and of expiries by database. INFO waits only half a second for the groups."""
    def answer():
        info = client.info("keyspace")
        return None if "keyspace_error" in info else [info]

    found = {name: text.partition(",avg_ttl")[0] for name, text in wait_for("INFO keyspace", answer, 20)[0].items()}
    expect("INFO keyspace", found, {f"db{n}": f"keys={keys},expires={expires}" for n, (keys, expires) in wanted.items()})


def flushes(one, other):
    """Database 0 has a key in the slot of database 1."""
    neighbour = next(key for key in map(str, range(100_000)) if slot_of(key) == SLOTS_PER_DATABASE)

    def fill(database):
        one.check(f"SELECT {database}", OK)
        one.pipeline([("SADD", neighbour, 1), ("SET", "near", 1), ("SET", "far", 1, "EXAT", EXPIRY)])

    for database in (0, FAR, 1):
        fill(database)
    expect_keyspace(other, {0: (3, 1), 1: (3, 1), FAR: (3, 1)})
    one.check("FLUSHDB", OK)
    expect_keyspace(other, {0: (3, 1), FAR: (3, 1)})
    other.check(f"SMEMBERS {neighbour}", [b"1"])
    fill(1)
    other.check("FLUSHDB", OK)
    expect_keyspace(other, {1: (3, 1), FAR: (3, 1)})
    one.check(f"SMEMBERS {neighbour}", [b"1"])
    other.check("FLUSHALL", OK)
    expect_keyspace(other, {})
    one.check(f"EXISTS {neighbour} near far", b":0")


def key_events(one, listener):
    one.check("CONFIG SET notify-keyspace-events EA", OK)
    listener.run("PSUBSCRIBE", "__keyevent@*")
    for database, line, events in ((FAR, "ZADD k 1 a", [f"{FAR}__:zadd"]), (1, "RPUSH k a", ["1__:rpush"]),
                                   (1, "MOVE k 2", ["1__:move_from", "2__:move_to"]), (2, "COPY k k DB 1", ["1__:copy_to"]),
                                   (2, "LPOP k", ["2__:lpop", "2__:del"]), (2, "SET k 1 PX 50", ["2__:set", "2__:expire", "2__:expired"])):
        one.pipeline([("SELECT", database), line.split()])
        expect(f"the events of {line}", [listener.reply()[2:] for _ in events], [[f"__keyevent@{e}".encode(), b"k"] for e in events])
    one.check("CONFIG SET notify-keyspace-events ''", OK)


def element(number):
    return b"%0100d" % number


def additions(numbers):
    elements = [element(n) for n in numbers]
    return [("RPUSH", "list", *elements), ("SADD", "set", *elements),
            ("HSET", "hash", *(word for n in numbers for word in (element(n), n))),
            ("ZADD", "zset", *(word for n in numbers for word in (n // 100, element(n))))]


def grow(cluster, stop):
    """Adds an element to each collection until `stop`, and leaves a tree as garbage each time. Returns the number of elements."""
    count = ELEMENTS
    with CheckingClient(cluster, 1, MOVING) as client:
        while not stop.wait(0.02):
            steps = [*additions([count]), ("COPY", "list", "trimmed", "REPLACE"), ("LTRIM", "trimmed", -1, -1)]
            count += 1
            expect("a transaction", client.pipeline([("MULTI",), *steps, ("EXEC",)])[-1], [b":%d" % count, *[b":1"] * 4, OK])
    return count


def expect_whole(cluster, count):
    elements = [element(n) for n in range(count)]
    with CheckingClient(cluster, 0, MOVING) as client:
        client.check("LRANGE list 0 -1", elements)
        client.check("LRANGE trimmed 0 -1", elements[-1:])
        client.check("ZRANGE zset 0 -1", elements)
        client.check(f"ZRANK zset {elements[-1].decode()}", b":%d" % (count - 1))
        expect("the set", sorted(client.run("SMEMBERS", "set")), elements)
        expect("the hash", client.run("HMGET", "hash", *elements), [b"%d" % n for n in range(count)])
        client.check("HLEN hash", b":%d" % count)
        client.check("EXPIRETIME hash", b":%d" % EXPIRY)
        expect_keyspace(client, {MOVING: (5, 1)})
        expect("both databases are in group 2", client.transaction("DBSIZE", f"SELECT {FAR}", "DBSIZE"), [b":5", OK, b":0"])


def move(test, cluster):
    with CheckingClient(cluster, 0, MOVING) as client:
        client.check("FLUSHALL", OK)
        client.pipeline([*additions(range(ELEMENTS)), ("EXPIREAT", "hash", EXPIRY)])
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            load = pool.submit(grow, cluster, stop)

            def await_growth():
                before = client.run("LLEN", "list")
                wait_for("a write", lambda: load.done() or client.run("LLEN", "list") != before, 30)

            try:
                await_growth()
                cluster.ctl_until_done("shard", "move", "2", str(MOVING * SLOTS_PER_DATABASE))
                await_growth()
            finally:
                stop.set()
            count = load.result()
    test.add(transactions=count - ELEMENTS)
    expect_whole(cluster, count)
    cluster.stop()
    cluster.start()
    expect_whole(cluster, count)


def databases(test):
    def play(scene):
        with CheckingClient(cluster, 0) as one, CheckingClient(cluster, 1) as other:
            one.check("FLUSHALL", OK)
            scene(one, other)
        test.say(scene.__name__)

    with two_groups(test, [FAR * SLOTS_PER_DATABASE]) as cluster:
        scenes = (select, untagged_keys, watch, transfers, flushes, key_events)
        play_all(test, [*(lambda scene=scene: play(scene) for scene in scenes), lambda: move(test, cluster)])


run(databases)
