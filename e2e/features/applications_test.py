"""What client libraries rely on, with two shard groups: cursors that fit a double, small scans in one call, a PUBLISH that only waits
at a fail-over, and caches that work while one group is down."""

import select
import signal

from e2e.harness import play_all, run
from e2e.harness.cluster import wait_for
from e2e.harness.redis_client import command
from e2e.harness.two_groups import OK, CheckingClient, expect, two_groups

KEYS = 400
COUNT_KEYS = """
local cursor, keys = 0, 0
repeat
  local page = redis.call('scan', '' .. cursor)
  cursor, keys = tonumber(page[1]), keys + #page[2]
until cursor == 0
return keys"""


def small_scan(cluster):
    with CheckingClient(cluster) as client:
        client.check("MSET near 1 far 1 other 1", OK)
        cursor, keys = client.run("SCAN", 0)
        expect("one call", (cursor, sorted(keys)), (b"0", [b"far", b"near", b"other"]))
        (cursor, keys), _ = client.pipeline([("SCAN", 0), ("FLUSHALL",)])
        expect("a scan that ends before a flush has all keys", cursor != b"0" or len(keys) == 3, True)


def walk(pages):
    """Keeps the cursor as Lua does, and takes each page from the next of `pages`."""
    cursor, keys = "0", []
    for call in range(KEYS):
        text, page = pages[call % len(pages)](cursor)
        keys += page
        cursor = f"{float(text):.14g}"
        expect("the cursor after a trip through a double", cursor.encode(), text)
        if cursor == "0":
            break
    return sorted(keys)


def cursors(cluster):
    names = sorted(f"{tag}:{n}".encode() for tag in ("key", "{far}") for n in range(KEYS // 2))
    for database in (0, 1, 15):
        with CheckingClient(cluster, 0, database) as first, CheckingClient(cluster, 1, database) as second:
            first.pipeline([("SET", name, 1) for name in names])
            pages = [lambda cursor, client=client: client.run("SCAN", cursor) for client in (first, second)]
            if database:
                pages.append(lambda cursor, client=first: client.transaction(f"SCAN {cursor}")[0])
                expect("keys that a script finds", first.run("EVAL", COUNT_KEYS, 0), b":%d" % KEYS)
            expect(f"the keys of database {database}", walk(pages), names)


def next_invalidation(client):
    """Skips the invalidations of all keys."""
    while True:
        expect("a push", (client.reader.readline(), client.reply()), (b">2\r\n", b"invalidate"))
        if (keys := client.reply()) != b"_":
            return keys


def new_scores(cluster):
    with CheckingClient(cluster) as cache, CheckingClient(cluster, 1) as other:
        cache.run("HELLO", 3)
        cache.check("CLIENT TRACKING ON BCAST NOLOOP PREFIX scores", OK)
        for line, reply in (("1 a 2 b", b":2"), ("3 a", b":0"), ("GT 4 a 1 c", b":1"), ("4 a", b":0")):
            cache.check(f"ZADD scores {line}", reply)
        cache.refused("ZADD scores x a", b"-ERR")
        other.check("SET scores:mark 1", OK)
        expect("the first invalidation", next_invalidation(cache), [b"scores:mark"])
        other.check("ZADD scores 5 a", b":0")
        expect("another client's change", next_invalidation(cache), [b"scores"])


def publish_at_fail_over(cluster):
    with CheckingClient(cluster) as publisher, CheckingClient(cluster, 1) as subscriber:
        subscriber.run("SUBSCRIBE", "near")
        publisher.check("PUBLISH near before", b":1")
        expect("the first message", subscriber.reply()[2], b"before")
        leader = [cluster.leader()["name"]]
        cluster.signal(leader, signal.SIGSTOP)
        publisher.send(command("PUBLISH", "near", "during"))
        select.select([publisher.socket], [], [], 0.2)  # the message reaches the stopped leader
        killed = cluster.kill(leader)
        expect("PUBLISH gives a number", publisher.reply()[:1], b":")
        expect("at most one delivery before the gap", subscriber.reader.read().count(b"during") <= 1, True)
    cluster.wait_restarted(killed)
    cluster.wait_ready()


def caches_while_a_group_is_down(cluster):
    """The second proxy has had no tracking client."""
    members = [member["name"] for member in cluster.members(1)]
    with CheckingClient(cluster) as target, CheckingClient(cluster) as writer, CheckingClient(cluster, 1) as reader:
        redirect = target.run("CLIENT", "ID")[1:].decode()
        target.run("HELLO", 3)
        cluster.signal(members, signal.SIGSTOP)
        try:
            reader.check(f"CLIENT TRACKING ON REDIRECT {redirect}", OK)
            reader.run("GET", "far")
            writer.check("SET far 2", OK)
            expect("the invalidation", next_invalidation(target), [b"far"])
        finally:
            cluster.signal(members, signal.SIGCONT)
        wait_for("group 1", lambda: writer.run("SET", "near", 2) == OK, 30)


def applications(test):
    with two_groups(test) as cluster:
        steps = (small_scan, cursors, new_scores, publish_at_fail_over, caches_while_a_group_is_down)
        play_all(test, [lambda step=step: step(cluster) for step in steps])


run(applications)
