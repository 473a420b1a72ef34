"""What other clients notice of commands across shard groups. The home publishes for keys that another group owns, and checks the
user's rules for them."""

import contextlib
import shlex

from e2e.harness import play_all, run
from e2e.harness.cluster import wait_for
from e2e.harness.redis_client import command
from e2e.harness.three_groups import await_no_loans, key_in, key_in_each, three_groups
from e2e.harness.two_groups import OK, CheckingClient, expect

A, B, C = key_in_each("key")
# It needs a second run, because it does not declare the key in ARGV.
HIDDEN = f"""EVAL "redis.call('incr', KEYS[1]) return redis.call(unpack(ARGV))" 1 {C}"""


class Scene:
    """`client` is at the first proxy, and `connect` goes to the other."""

    def __init__(self, cluster, stack):
        self.cluster, self.stack = cluster, stack
        self.client = stack.enter_context(CheckingClient(cluster, 0))
        self.client.check("FLUSHALL", OK)

    def connect(self, *lines):
        client = self.stack.enter_context(CheckingClient(self.cluster, 1))
        for line in lines:
            client.run(*shlex.split(line))
        return client

    def block(self, line):
        waiter, other = self.connect(), self.connect()
        waiter.send(command(*line.split()))
        wait_for(f"a client in {line}", lambda: other.info("clients")["blocked_clients"] == "1", 30, step=0.005)
        # These tries follow the waiter's first one.
        other.check(f"BLMOVE {{{A}}}none {{{C}}}none LEFT LEFT 0.01", None)
        other.check(f"XREAD BLOCK 1 STREAMS {{{A}}}none {{{B}}}none $ $", None)
        return waiter


def key_events(scene):
    client = scene.client
    client.check("CONFIG SET notify-keyspace-events EA", OK)
    listener = scene.connect("PSUBSCRIBE __keyevent@0__:*")
    for line, events in ((f"MSETNX {A} 1 {C} 1", [("set", A), ("set", C)]),
                         (f"RENAME {A} {B}", [("rename_from", A), ("rename_to", B)]),
                         (f"{HIDDEN} rpush {A} x", [("incrby", C), ("rpush", A)]),
                         (f"{HIDDEN} pexpire {A} 300", [("incrby", C), ("expire", A), ("expired", A)]),
                         (f"DEL {C}", [("del", C)])):
        client.run(*shlex.split(line))
        expect(f"the events of {line}", [listener.reply()[2:] for _ in events],
               [[f"__keyevent@0__:{event}".encode(), key.encode()] for event, key in events])
    client.check("CONFIG SET notify-keyspace-events ''", OK)


def messages(scene):
    """A client's messages stay in order, although they come from three leaders."""
    client, channel = scene.client, key_in(1, "channel")
    for verb, listener in (("publish", scene.connect(f"SUBSCRIBE {channel}")), ("spublish", scene.connect(f"SSUBSCRIBE {channel}"))):
        for n in range(0, 200, 4):
            client.transaction(f"INCR {A}", f"{verb} {channel} {n}", f"INCR {C}")
            client.check(f"{verb} {channel} {n + 1}", b":1")
            client.run("EVAL", f"redis.call('{verb}', ARGV[1], ARGV[2]) redis.call('incr', ARGV[3])", 1, A, channel, n + 2, B)
            client.transaction(f"INCR {A}", f"{verb} {channel} {n + 3}")
        expect(f"the order of {verb}", [int(listener.reply()[2]) for _ in range(200)], list(range(200)))
    count = f"""EVAL "redis.call('get', ARGV[1]) return redis.call('pubsub', 'numsub', ARGV[2])[2]" 1 {B} {A} {channel}"""
    client.check(count, b":1")


def tracking(scene):
    """Each way to read a key is tracked, and the value is new by the time of the invalidation."""
    reads = ([("GET", A)], [("MULTI",), ("GET", A), ("GET", C), ("EXEC",)], [("LCS", A, B)],
             [("EVAL", "return redis.call('get', ARGV[1])", 1, B, A)], [("EVAL_RO", "return redis.call('get', ARGV[1])", 1, B, A)])
    for number, read in enumerate(reads):
        cache = scene.connect("HELLO 3", "CLIENT TRACKING ON")
        cache.pipeline(read)
        scene.client.transaction(f"SET {A} {number}", f"INCR {key_in(3, 'untracked')}")
        expect(f"the invalidation after {read}", cache.reply(), [b"invalidate", [A.encode()]])
        cache.check(f"GET {A}", b"%d" % number)
        cache.close()
    everything = scene.connect("HELLO 3", "CLIENT TRACKING ON BCAST")
    scene.client.check(f"RENAME {A} {C}", OK)
    expect("a broadcast", everything.reply(), [b"invalidate", sorted([A.encode(), C.encode()])])
    scene.client.check(f"SET {B} 1", OK)
    expect("the next broadcast", everything.reply(), [b"invalidate", [B.encode()]])


def blocked_clients(scene):
    """The home wakes clients that wait for a lender's key."""
    client, a, b = scene.client, A.encode(), B.encode()
    for line, write, reply in (
            (f"BLPOP {A} 0", f"{HIDDEN} rpush {A} x", [a, b"x"]),
            (f"BLMOVE {A} {B} LEFT LEFT 0", f"{HIDDEN} rpush {A} y", b"y"),
            (f"BRPOPLPUSH {A} {{{C}}}list 0", f"RENAME {B} {A}", b"y"),
            (f"BLMPOP 0 2 {A} {B} LEFT", f"LMOVE {{{C}}}list {B} LEFT LEFT", [b, [b"y"]]),
            (f"BZPOPMIN {B} {A} 0", f"{HIDDEN} zadd {A} 1 m", [a, b"m", b"1"]),
            (f"XREAD BLOCK 0 STREAMS {B} {A} $ $", f"{HIDDEN} xadd {A} 1 f v", [[a, [[b"1-0", [b"f", b"v"]]]]])):
        waiter = scene.block(line)
        client.run(*shlex.split(write))
        expect(f"{line}, after {write}", waiter.reply(), reply)
    client.transaction(f"XGROUP CREATE {A} g $", f"XGROUP CREATE {B} g $ MKSTREAM")
    consume = f"XREADGROUP GROUP g ann BLOCK 0 STREAMS {A} {B} > >"
    waiter = scene.block(consume)
    client.transaction(f"XADD {A} 2 f v", f"XADD {B} 2 f v", f"INCR {C}")
    expect("a consumer of two groups", waiter.reply(), [[key, [[b"2-0", [b"f", b"v"]]]] for key in (a, b)])
    expect("its pending entries", [client.run("XPENDING", key, "g")[0] for key in (A, B)], [b":1", b":1"])
    waiter = scene.block(consume)
    client.check(f"{HIDDEN} del {A}", b":1")
    expect("a consumer of a deleted stream", waiter.reply().split()[0], b"-NOGROUP")


def departures(scene):
    """The element of a client that leaves is in one of the two lists."""
    for n in range(20):
        waiter = scene.connect()
        waiter.send(command("BLMOVE", A, C, "LEFT", "LEFT", 0))
        scene.client.run("RPUSH", A, n)
        waiter.close()
    elements = sum(scene.client.transaction(f"LRANGE {A} 0 -1", f"LRANGE {C} 0 -1"), [])
    expect("the elements", sorted(map(int, elements)), list(range(20)))
    # FLUSHALL is not atomic across groups, so a move that is still under way could leave a list for the next scene.
    scene.client.transaction(f"DEL {A} {C}")


def rules(scene):
    secret, in_script = key_in(1, "secret"), b"-ERR ACL failure in script"
    scene.client.check("ACL SETUSER app on >password ~key:* +@all -hset", OK)
    scene.client.check(f"SET {secret} 1", OK)
    app = scene.connect()
    wait_for("the user", lambda: app.run("AUTH", "app", "password") == OK, 20)
    app.check(f"{HIDDEN} set {A} 1", OK)
    app.refused(f"RENAME {secret} {C}", b"-NOPERM")
    for call in (f"get {secret}", f"del {secret}", f"hset {B} f v"):
        expect(f"{call} in a script", app.run(*shlex.split(f"{HIDDEN} {call}"))[:len(in_script)], in_script)
        expect(f"{call} in a transaction", app.transaction(f"INCR {A}", f"{HIDDEN} {call}")[1][:len(in_script)], in_script)
    scene.client.check(f"MGET {secret} {A} {B} {C}", [b"1", b"4", None, b"7"])
    expect("the newest denial", scene.connect().run("ACL", "LOG", 1)[0][:6], [b"count", b":2", b"reason", b"command", b"context", b"lua"])


def signals(test):
    def play(scene):
        with contextlib.ExitStack() as stack:
            scene(Scene(cluster, stack))
        test.say(scene.__name__)

    with three_groups(test) as cluster:
        play_all(test, [lambda scene=scene: play(scene) for scene in (key_events, messages, tracking, blocked_clients, departures, rules)])
        await_no_loans(cluster)


if __name__ == "__main__":
    run(signals)
