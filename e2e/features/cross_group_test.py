"""Commands, transactions and scripts over keys of three shard groups. Database 1 lies in one group, and shows what is right."""

import concurrent.futures
import hashlib
import itertools

from e2e.harness import play_all, run
from e2e.harness.redis_client import ErrorReply
from e2e.harness.three_groups import await_no_loans, key_in, key_in_each, three_groups
from e2e.harness.two_groups import OK, CheckingClient, expect

A, B, C = key_in_each("key")
EXPIRY = 4_000_000_000
JOBS = 1000


def words(numbers, make):
    return [word for number in numbers for word in make(b"%060d" % number, number)]


# By type: the command that fills a key with these numbers, and the commands to try. X and Y are filled, and Z is missing.
FAMILIES = {
    "string": (lambda key, numbers: ("SET", key, b"".join(words(numbers, lambda text, _: [text]))),
               ["BITOP XOR Z X Y", "BITOP NOT Z Y", "MSETNX Z 1 X 2", "RENAMENX X Y", "COPY X Y", "RENAME Z X", "COPY Y X REPLACE",
                "DEL X Y", "MSETNX X ohmytext Y mynewtext Z 3", "LCS X Y"]),
    "list": (lambda key, numbers: ("RPUSH", key, *words(numbers, lambda text, _: [text])),
             ["LMOVE X Y LEFT RIGHT", "RPOPLPUSH Y Z", "BLMOVE Z X LEFT LEFT 0", "BRPOPLPUSH X Y 0", "LMPOP 3 Z X Y LEFT COUNT 2",
              "SORT Y ALPHA DESC STORE Z", "COPY X Y REPLACE", "RENAME Z X"]),
    "set": (lambda key, numbers: ("SADD", key, *words(numbers, lambda text, _: [text])),
            [f"SMOVE X Z {0:060}", "SINTER X Y", "SUNION X Y Z", "SDIFF X Y", "SINTERCARD 2 X Y", "SINTERSTORE Z X Y",
             "SDIFFSTORE Y X Z", "SUNIONSTORE X Y Z", "RENAME X Z"]),
    "zset": (lambda key, numbers: ("ZADD", key, *words(numbers, lambda text, number: [number % 7, text])),
             ["ZUNION 2 X Y WITHSCORES", "ZINTER 2 X Y", "ZDIFF 2 X Y", "ZINTERCARD 2 X Y", "ZMPOP 3 Z Y X MAX", "ZRANGESTORE Z X 1 -2",
              "ZINTERSTORE Z 2 Z Y", "ZDIFFSTORE Y 2 X Z", "ZUNIONSTORE X 2 Y Z WEIGHTS 2 3", "RENAME X Z"]),
    "hash": (lambda key, numbers: ("HSET", key, *words(numbers, lambda text, number: [text, number])),
             [f"EXPIREAT X {EXPIRY}", f"HEXPIREAT X {EXPIRY} FIELDS 1 {1:060}", "COPY X Z", "RENAME X Y",
              f"HEXPIRETIME Y FIELDS 2 {1:060} {2:060}"]),
    "sketch": (lambda key, numbers: ("PFADD", key, *numbers), ["PFCOUNT X Y", "PFMERGE Z X Y", "PFCOUNT Z"]),
    "places": (lambda key, numbers: ("GEOADD", key, *words(numbers, lambda text, number: [number / 100, 50, text])),
               ["GEOSEARCHSTORE Z X FROMLONLAT 0 50 BYRADIUS 90 km", "GEORADIUS Y 0 50 900 km STORE X"]),
    "stream": (lambda key, numbers: ("EVAL", "for _, n in ipairs(ARGV) do redis.call('xadd', KEYS[1], n + 1, 'f', ('v'):rep(60)) end",
                                     1, key, *numbers),
               ["XREAD STREAMS X Y Z 1 0 0", "XGROUP CREATE X g 0", "XGROUP CREATE Y g 0",
                "XREADGROUP GROUP g ann COUNT 2 STREAMS X Y > >", "XPENDING X g", "COPY X Z", "RENAME Y X"]),
}
READERS = {b"+none": "GET K", b"+string": "GET K", b"+list": "LRANGE K 0 -1", b"+set": "SORT K ALPHA", b"+hash": "HGETALL K",
           b"+zset": "ZRANGE K 0 -1 WITHSCORES", b"+stream": "XRANGE K - +"}
UNORDERED = ("SINTER", "SUNION", "SDIFF", "HGETALL")


def run_line(client, line, names):
    args = [names.get(word, word) for word in line.split()]
    reply = client.run(*args)
    expect(f"an error of {args}", reply if isinstance(reply, ErrorReply) else None, None)
    return sorted(reply) if args[0] in UNORDERED else reply


def contents(client, key):
    return [run_line(client, READERS[client.run("TYPE", key)], {"K": key}), client.run("EXPIRETIME", key)]


def commands(cluster, spread, _):
    """Each key is the home's once. A loan brings a small value whole, and a large one in pieces."""
    cases = [(3, (A, B, C)), (3, (B, C, A)), (3, (C, A, B)), (1000, (A, B, C)), (1000, (C, B, A))]
    with CheckingClient(cluster, 1, database=1) as whole:
        for (family, (fill, lines)), (size, keys) in itertools.product(FAMILIES.items(), cases):
            names = dict(zip("XYZ", keys))
            for client in (spread, whole):
                client.pipeline([("DEL", *keys), fill(keys[0], range(size)), fill(keys[1], range(size // 2, size * 2))])
            for line in lines:
                expect(f"{line} on {size} elements in {keys}", run_line(spread, line, names), run_line(whole, line, names))
            for key in keys:
                expect(f"the {family} {key} of {keys}", contents(spread, key), contents(whole, key))
            expect(f"DBSIZE after {family}", spread.run("DBSIZE"), whole.run("DBSIZE"))


def sort_patterns(_, one, __):
    one.run("RPUSH", A, *range(30))
    one.run("MSET", *(word for n in range(30) for word in (f"weight:{n}", -n, f"name:{n}", f"n{n}")))
    names = [b"n%d" % n for n in reversed(range(30))]
    one.check(f"SORT_RO {A} BY weight:* GET name:*", names)
    one.check(f"SORT {A} BY weight:* GET name:* STORE {B}", b":30")
    one.check(f"LRANGE {B} 0 -1", names)


def databases(_, one, other):
    """Databases 1 to 3 lie in groups 2, 3 and 1."""
    one.run("HSET", A, "f", "v")
    one.check(f"COPY {A} {A} DB 1", b":1")
    one.check(f"MOVE {A} 1", b":0")
    one.check(f"MOVE {A} 2", b":1")
    other.check("SELECT 2", OK)
    other.check(f"MOVE {A} 3", b":1")
    found = other.pipeline([step for database in range(4) for step in (("SELECT", database), ("HGET", A, "f"))])[1::2]
    expect("the copies", found, [None, b"v", None, b"v"])


def transactions(_, one, other):
    replies = one.transaction(f"SET {A} x", f"INCR {A}", f"MSET {B} 1 {C} 2", "PING", f"MGET {A} {B} {C}", f"DEL {A} {B}")
    expect("an error does not end a transaction", replies,
           [OK, b"-ERR value is not an integer or out of range", OK, b"+PONG", [b"x", b"1", b"2"], b":2"])
    expect("the names of all keys", one.transaction("KEYS *", "SCAN 0 COUNT 1000", "RANDOMKEY", "DBSIZE"),
           [[C.encode()], [b"0", [C.encode()]], C.encode(), b":1"])
    one.check("""EVAL "return redis.call('dbsize')" 0""", b":1")
    for line in ("FLUSHDB", "FLUSHALL", "FUNCTION FLUSH", "SWAPDB 0 1"):
        expect(f"{line} in a transaction", one.transaction(f"SET {A} 1", line)[:10], b"-CROSSSLOT")
    one.refused(f"""EVAL "redis.call('set', KEYS[1], 1) return redis.call('flushdb')" 2 {A} {B}""", b"-CROSSSLOT")
    other.check(f"MGET {A} {B} {C}", [None, None, b"2"])
    one.check("CONFIG RESETSTAT", OK)
    one.check(f"RENAME {C} {A}", OK)
    calls = {name: text.split(",")[0] for name, text in one.info("commandstats").items() if "config" not in name}
    expect("commandstats", calls, {"cmdstat_rename": "calls=1"})


def watch(cluster, one, other):
    def runs_after(*lines):
        one.check(f"WATCH {A} {B} {C}", OK)
        for line in lines:
            other.run(*line.split())
        return one.transaction("INCR ran") is not None

    expect("without a change", runs_after(f"SINTER {A} {B} {C}", f"RENAME {A} {C}"), True)
    for key in (A, B, C):
        expect(f"after a change of {key}", runs_after(f"SET {key} 1"), False)
        expect(f"after {key} was renamed", runs_after(f"RENAME {key} {key_in(2, 'to')}"), False)
        expect(f"after {key} came and went", runs_after(f"MSETNX {A} 1 {B} 1 {C} 1", f"DEL {A} {B} {C}"), False)
    one.check("GET ran", b"1")

    def increment(proxy):
        with CheckingClient(cluster, proxy) as client:
            done = 0
            while done < 10:
                client.check(f"WATCH {A} {C}", OK)
                value = int(client.run("GET", A) or 0) + 1
                done += client.transaction(f"SET {A} {value}", f"INCR {C}") is not None

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(increment, (0, 0, 1, 1)))
    one.check(f"MGET {A} {C}", [b"40", b"40"])


def pipelines(cluster, spread, _):
    """Plain commands and those across groups follow each other on the same keys."""
    hidden = "return redis.call('rpush', ARGV[1], redis.call('llen', KEYS[1]))"
    steps = []
    for n, (x, y, z) in zip(range(60), itertools.cycle(itertools.permutations((A, B, C)))):
        steps += [("RPUSH", x, n), ("LMOVE", x, y, "RIGHT", "LEFT"), ("LINDEX", y, 0), ("EVAL", hidden, 1, y, z), ("LINDEX", z, -1),
                  ("MULTI",), ("RPOP", z), ("RPUSH", x, -n), ("EXEC",), ("EXISTS", x, y, z), ("LPOP", x), ("DBSIZE",)]
    steps += [("LRANGE", key, 0, -1) for key in (A, B, C)] + [("RENAME", B, A), ("FLUSHDB",), ("RENAME", A, B)]
    with CheckingClient(cluster, 1, database=1) as whole:
        for number, (step, found, wanted) in enumerate(zip(steps, spread.pipeline(steps), whole.pipeline(steps))):
            expect(f"step {number}, {step}", found, wanted)


def scripts(_, one, other):
    """The home has seen none of these texts before."""
    text = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])"
    digest = hashlib.sha1(text.encode()).hexdigest()
    one.refused(f"EVALSHA {digest} 2 {A} {C}", b"-NOSCRIPT")
    expect("a script at a lender", one.run("EVAL", text, 2, A, A), b":2")
    expect("its digest in a transaction", one.transaction(f"EVALSHA {digest} 2 {A} {B}"), [b":1"])
    one.check(f"EVALSHA {digest} 2 {A} {C}", b":1")
    other.check(f"""EVAL_RO "return redis.call('mget', unpack(ARGV))" 0 {A} {B} {C}""", [b"4", b"1", b"1"])
    other.check(f"""EVAL "return {{pcall(redis.call, 'get', ARGV[1])}}" 1 {A} {C}""", [b":1", b"1"])
    other.refused(f"""EVAL "redis.call('incr', ARGV[1]) error('late')" 1 {C} {A}""", b"-ERR")
    one.check(f"GET {A}", b"5")  # as in Redis, a script that fails keeps its writes
    for version in (1, 2):
        body = f"redis.call('set', args[1], {version}) return redis.call('incrby', keys[1], 0)"
        library = f"#!lua name=lib\nredis.register_function('f', function(keys, args) {body} end)"
        expect("a new library", one.run("FUNCTION", "LOAD", "REPLACE", library), b"lib")
        expect("its function", other.pipeline([("FCALL", "f", 1, A, C), ("GET", C)]), [b":5", b"%d" % version])
    expect("libraries in a transaction", other.transaction("FUNCTION LIST", f"GET {C}"), [one.run("FUNCTION", "LIST"), b"2"])


def empty_queue(_, one, other):
    """RQ empties a queue like this: the script learns the keys of each job from the list."""
    script = """local count = 0
                for id in function() return redis.call('lpop', KEYS[1]) or nil end do
                  for _, part in ipairs({'', ':dependents', ':dependencies'}) do redis.call('del', 'job:' .. id .. part) end
                  count = count + 1
                end
                return count"""
    for gid in (1, 3):
        queue, ids = key_in(gid, "queue"), [f"{n:036}" for n in range(JOBS)]
        one.pipeline([("RPUSH", queue, *ids), *(("HSET", f"job:{n}", "data", "x" * 200) for n in ids),
                      *(("SADD", f"job:{n}:dependents", 1) for n in ids[::10])])
        expect(f"the jobs of a queue in group {gid}", other.run("EVAL", script, 1, queue), b":%d" % JOBS)
        one.check("DBSIZE", b":0")


def random_members(_, one, other):
    """Each run of a transaction must draw the same members, or it would always lack other pages."""
    members = {b"%040d" % n for n in range(30_000)}
    one.run("SADD", A, *members)
    popped = []
    for count in (1, 1, 5, 100):
        taken, _ = other.transaction(f"SPOP {A} {count}", f"INCR {C}")
        popped += taken
    popped.append(other.run("EVAL", "local m = redis.call('spop', ARGV[1]) redis.call('sadd', KEYS[1], m) return m", 1, B, A))
    expect("different members", len(set(popped) & members), 108)
    expect("the rest", set(one.run("SMEMBERS", A)) == members - set(popped), True)
    one.check(f"SMEMBERS {B}", popped[-1:])


def cross_group(test):
    def play(scene):
        with CheckingClient(cluster, 0) as one, CheckingClient(cluster, 1) as other:
            one.check("FLUSHALL", OK)
            scene(cluster, one, other)
        test.say(scene.__name__)

    with three_groups(test) as cluster:
        scenes = (commands, sort_patterns, databases, transactions, watch, pipelines, scripts, empty_queue, random_members)
        play_all(test, [lambda scene=scene: play(scene) for scene in scenes])
        await_no_loans(cluster)


if __name__ == "__main__":
    run(cross_group)
