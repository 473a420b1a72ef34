"""Databases with limits on two groups: some refuse writes, and some evict. Only a declared cache ever loses a key."""

import functools
import json

from e2e.harness import play_all, run
from e2e.harness.backups import EmptyServers, Tool, run_all
from e2e.harness.cluster import Failure, free_ports, wait_for
from e2e.harness.limits import KIB, MIB, WAIT_S, Database, listed
from e2e.harness.standalone import Standalone
from e2e.harness.two_groups import OK, SLOTS_PER_DATABASE, CheckingClient, config_get, expect, two_groups

# Group 2 owns FAR. NEAR and FAR have no limit.
FULL, CACHE, NEAR, FAR, TYPED, BLOBS, QUEUE, SIGNALS = range(1, 9)
VALUE = 4 * KIB
FITTING = MIB // VALUE  # at most this many such values fit the usual limit
SIZES = {"5G": 5 * 10**9, "5Gi": 5 << 30, "5GiB": 5 << 30, "500mb": 500 * MIB, "1.5 GB": 3 << 29}


def refused(cluster, words, line):
    result = cluster.ctl("database", "set", *line.split())
    if result.returncode == 0 or words not in result.stderr:
        raise Failure(f"database set {line}: no refusal with {words!r}: {result.stdout}{result.stderr}")


def expect_oom(what, reply):
    if not isinstance(reply, bytes) or not reply.startswith(b"-OOM database %d is full" % FULL) or b"raise the limit" not in reply:
        raise Failure(f"{what} in a full database: {reply!r}")


def await_eviction(client, fitting):
    """The cache shrinks to its limit, but not far below it."""
    def count():
        return int(client.run("DBSIZE")[1:])

    wait_for(f"at most {fitting} keys", lambda: count() <= fitting, WAIT_S)
    if count() < fitting // 2:
        raise Failure(f"the cache has kept {count()} keys, and {fitting} would fit")


def bad_input(_, cluster):
    with Database(cluster, TYPED) as db:
        for text, size in SIZES.items():
            db.limit(text, "refuse")
            expect(text, db.state()["max_bytes"], size)
        db.fill("kept", 2 * FITTING, VALUE)
        refused(cluster, "1 to 15", "0 --max-size 5G")
        refused(cluster, "1 to 15", "16 --max-size 5G")
        refused(cluster, "5X", f"{TYPED} --max-size 5X")
        refused(cluster, "1 MiB", f"{TYPED} --max-size 500")
        refused(cluster, "evict", f"{TYPED} --when-full lru")
        refused(cluster, "holds about", f"{TYPED} --max-size 1MiB")
        refused(cluster, f"has {2 * FITTING} keys", f"{TYPED} --when-full evict")
        state = db.state()
        expect("after the refusals", (state["max_bytes"], state["when_full"]), (SIZES["1.5 GB"], "refuse"))
        db.limit(MIB, "refuse", "--yes")
        db.await_full()
        expect("keys above a lowered limit", db.count(), 2 * FITTING)
        cluster.ctl_until_done("database", "set", str(TYPED), "--when-full", "evict", "--yes")
        await_eviction(db, FITTING)
        cluster.ctl_until_done("database", "set", str(TYPED), "--max-size", "2MiB")
        expect("a policy that was left out", db.state()["when_full"], "evict")
        cluster.ctl_until_done("database", "unset", str(TYPED))
        db.fill("free", 2 * FITTING, VALUE)


def refusing(_, cluster):
    with Database(cluster, FULL) as db:
        db.limit(MIB, "refuse")
        run_all(db, [("RPUSH", "jobs", *"abcd"), ("MSET", *"a1b2c3"), ("SET", "large", b"v" * 2 * MIB)])
        db.await_full()
        for write in (("SET", "k", "v"), ("RPUSH", "jobs", "e"), ("COPY", "a", "k"),
                      ("EVAL", "redis.call('expire', 'a', 0) return redis.call('set', 'k', 'v')", 0)):
            expect_oom(write, db.run(*write))
        expect_oom("EXEC", db.transaction("EXPIRE a 0", "SET k v"))
        db.check("MGET a k", [b"1", None])
        expect("reads and deletions", db.transaction("GET b", "DEL b", "LPOP jobs", "EXPIRE c 9999"), [b"2", b":1", b"a", b":1"])
        db.check("EVAL \"return redis.call('del', KEYS[1])\" 1 c", b":1")
        db.check("BLPOP jobs 1", [b"jobs", b"b"])
        db.limit(4 * MIB, "refuse")
        db.check("SET raised v", OK)
        db.limit(MIB, "refuse", "--yes")
        db.await_full()


def other_ways_in(_, cluster):
    """From a database of the same group, and in rounds from another group."""
    for number, key in ((NEAR, "k"), (FAR, "k"), (0, "far")):
        with Database(cluster, number, proxy=1) as db:
            replies = db.pipeline([("SELECT", FULL), ("SET", key, "v"), ("SELECT", number), ("SET", key, "mine")])
            expect_oom("a pipeline", replies.pop(1))
            expect("the rest of the pipeline", replies, [OK] * 3)
            script = f"redis.call('del', KEYS[1]) redis.call('select', {FULL}) return redis.call('set', KEYS[1], 'v')"
            for write in (("MOVE", key, FULL), ("COPY", key, key, "DB", FULL), ("EVAL", script, 1, key)):
                expect_oom(f"{write} from database {number}", db.run(*write))
            expect_oom(f"EXEC from database {number}", db.transaction(f"DEL {key}", f"SELECT {FULL}", f"SET {key} v", f"SELECT {number}"))
            db.check(f"GET {key}", b"mine")
    with Database(cluster, FULL) as db:
        db.check("EXISTS k far", b":0")
        db.check(f"COPY a a DB {NEAR}", b":1")
        db.check(f"MOVE a {FAR}", b":1")


def evicting(_, cluster):
    with Database(cluster, CACHE) as db:
        db.limit(MIB, "evict")
        db.fill("lasting", 20, VALUE)
        db.fill("late", 3 * FITTING, VALUE, "EX", 99999)
        db.fill("early", 20, VALUE, "EX", 9999)
        await_eviction(db, FITTING)
        expect("keys without an expiry", len(db.run("KEYS", "lasting:*")), 20)
        expect("new keys that expire soonest are kept", len(db.run("KEYS", "early:*")) > 0, True)
        wait_for("evicted_keys", lambda: int(db.info_with("stats", "evicted_keys")["evicted_keys"]) + db.count() == 3 * FITTING + 40, WAIT_S)
        for batch in range(2 * FITTING // 16):
            script = "for n = 1, 16 do redis.call('set', KEYS[1] .. n, ARGV[1]) end return 1"
            expect("a script in a full cache", db.run("EVAL", script, 1, f"script:{batch}:", b"v" * VALUE), b":1")
        await_eviction(db, FITTING)
        expect("a key above the limit", db.run("SET", "large", b"v" * 3 * MIB), OK)
        wait_for("its eviction", lambda: db.run("EXISTS", "large") == b":0", WAIT_S)
        await_eviction(db, FITTING)
        for other in (FULL, NEAR):
            expect(f"SWAPDB with {other}", b"same policy" in db.run("SWAPDB", CACHE, other), True)


def settings_shown(_, cluster):
    for number, size, policy in ((FULL, MIB, "noeviction"), (CACHE, MIB, "allkeys-random"), (NEAR, 0, "noeviction"), (0, 0, "noeviction")):
        with Database(cluster, number, proxy=1) as db:
            memory = db.info_with("memory", "maxmemory")
            expect(f"INFO in database {number}", (memory["maxmemory"], memory["maxmemory_policy"]), (str(size), policy))
            expect("CONFIG GET", config_get(db, "maxmemory"), [b"maxmemory", b"%d" % size])
            expect("CONFIG GET", config_get(db, "maxmemory-policy"), [b"maxmemory-policy", policy.encode()])


def signals(_, cluster):
    with (Database(cluster, SIGNALS) as db, Database(cluster, SIGNALS, 1) as watcher, Database(cluster, SIGNALS, 1) as tracker,
          CheckingClient(cluster, 1) as subscriber):
        db.limit(MIB, "evict")
        db.check("CONFIG SET notify-keyspace-events Ee", OK)
        db.check("SET first v EX 9999", OK)
        channel = b"__keyevent@%d__:evicted" % SIGNALS
        subscriber.run("SUBSCRIBE", channel)
        run_all(tracker, [("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "first")])
        watcher.check("WATCH first", OK)
        db.fill("k", FITTING + 20, VALUE)
        expect("the event", subscriber.reply(), [b"message", channel, b"first"])
        expect("the invalidation", tracker.reply(), [b"invalidate", [b"first"]])
        expect("EXEC after the eviction", watcher.transaction("GET first"), None)


def large_values(_, cluster):
    """RocksDB keeps these in blob files."""
    fitting, size = 64, 48 * KIB
    with Database(cluster, BLOBS) as db:
        db.limit(fitting * size, "evict")
        db.fill("page", 4 * fitting, size)
        await_eviction(db, fitting)


def huge_list(test, cluster):
    """A sample of keys would miss the list. A new leader has not seen its writes either."""
    keys = test.args.small_keys
    limit = max(MIB, 150 * keys)
    with Database(cluster, QUEUE) as db:
        for first in range(0, keys, 1000):
            run_all(db, [("MSET", *(word for n in range(first, first + 1000) for word in (f"k{n}", "v")))])
        pushes = limit // (100 * KIB) + 1
        run_all(db, [("RPUSH", "backlog", *[b"j" * KIB] * 100)] * pushes)
        db.limit(limit, "refuse", "--yes")
        db.await_full()
        cluster.make_leader(next(member["name"] for member in cluster.members() if member["role"] == "follower"))
        db.await_full()
        run_all(db, [("LPOP", "backlog", 100)] * (pushes - 2))
        db.await_room()
        expect("the keys", db.count(), keys + 1)


def still_limited(cluster):
    with Database(cluster, FULL) as full, Database(cluster, CACHE) as cache:
        full.await_full()
        full.check("STRLEN large", b":%d" % (2 * MIB))
        cache.fill("more", FITTING + 50, VALUE)
        await_eviction(cache, FITTING)


def moved(_, cluster):
    cluster.ctl_until_done("shard", "move", "2", f"{FULL * SLOTS_PER_DATABASE},{CACHE * SLOTS_PER_DATABASE}")
    still_limited(cluster)
    with Database(cluster, TYPED) as db:
        expect("keys of a former cache", len(db.run("KEYS", "free:*")), 2 * FITTING)
    cluster.ctl_until_done("compare")


def limits_of(ctl):
    return {number: (entry["max_bytes"], entry["when_full"]) for number, entry in listed(ctl("database", "list", "--json")).items()
            if entry["when_full"]}


def restored(test, cluster):
    tool = Tool(test, test.work / "store", ",".join(process["address"] for process in cluster.processes("meta")))
    tool.run("create")
    tool.finish(tool.start("export", "all.rdb"), words="limit")
    with EmptyServers(test, "restored", (1,)) as target:
        tool.run("restore", *target.flags)
        with target.client() as client:
            client.run("SELECT", FULL)
            wait_for("-OOM after the restore", lambda: client.run("SET", "k", "v").startswith(b"-OOM"), WAIT_S)
            expect("the restored limits", limits_of(target.ctl), limits_of(cluster.ctl_until_done))
            overflow(client)


def overflow(client):
    client.run("SELECT", CACHE)
    for first in range(0, FITTING + 64, 16):
        run_all(client, [("SET", f"new:{n}", b"v" * VALUE) for n in range(first, first + 16)])
    await_eviction(client, FITTING)


def flushed(_, cluster):
    before = limits_of(cluster.ctl_until_done)
    with Database(cluster, FULL) as db:
        for flush in ("FLUSHDB", "FLUSHALL"):
            db.check(flush, OK)
            db.await_room()
            expect(f"the limits after {flush}", limits_of(cluster.ctl_until_done), before)
            run_all(db, [("SET", "large", b"v" * 2 * MIB)])
            still_limited(cluster)


def standalone(test):
    port = free_ports()
    for options in (["--database-limit", f"{CACHE} 1mb evict"], []):  # the second start finds the limit in its data
        with Standalone(test, "standalone", port, *options) as node, node.client() as client:
            overflow(client)


def maxmemory(test):
    """An older directory's keys do not become evictable, and neither do those of a dump that is too large."""
    def fill(node):
        with node.client() as client:
            for first in range(0, 2 * FITTING, 16):
                run_all(client, [("SET", f"k{n}", b"v" * VALUE) for n in range(first, first + 16)])

    port, cache = free_ports(), ["--maxmemory", "1mb", "--maxmemory-policy"]
    with Standalone(test, "cache", port, *cache, "allkeys-lru") as node, node.client() as client:
        fill(node)
        await_eviction(client, FITTING)
        expect("the policy", config_get(client, "maxmemory-policy"), [b"maxmemory-policy", b"allkeys-random"])
        tool = Tool(test, test.work / "cache-store", node.state()["meta"])
        tool.run("create")
        overflow(client)
    with EmptyServers(test, "from-cache", (1,)) as target:
        tool.finish(tool.start("restore", *target.flags), words="only a standalone")
        expect("the limit of database 0 in a cluster", 0 in limits_of(target.ctl), False)
    with Standalone(test, "cache", port, *cache, "noeviction") as node, node.client() as client:
        fill(node)
        expect("the limits", [config_get(client, "maxmemory"), client.run("DBSIZE")], [[b"maxmemory", b"0"], b":%d" % (2 * FITTING)])
        Tool(test, test.work / "cache-store", node.state()["meta"]).run("create")
        tool.finish(tool.start("export", test.work / "dump.rdb"))
    state = node.state()
    del state["maxmemory"]
    (node.dir / "standalone.json").write_text(json.dumps(state))
    with Standalone(test, "cache", port, *cache, "allkeys-lru") as node, node.client() as client:
        expect("the advice", "--database-limit" in node.output(), True)
        expect("an older directory's limit", config_get(client, "maxmemory"), [b"maxmemory", b"0"])
    (test.work / "dumped").mkdir()
    (test.work / "dump.rdb").rename(test.work / "dumped/dump.rdb")
    node = Standalone(test, "dumped", port, *cache, "allkeys-lru")
    expect("a dump above the limit", (node.exit_code() != 0, "Raise maxmemory" in node.output()), (True, True))


def main(test):
    scenes = (bad_input, refusing, other_ways_in, evicting, settings_shown, signals, large_values, huge_list, moved, restored, flushed)
    with two_groups(test, [FAR * SLOTS_PER_DATABASE], kv_flags=["--flush-log=4MiB"], patient=True) as cluster:
        play_all(test, [functools.partial(scene, test, cluster) for scene in scenes])
    standalone(test)
    maxmemory(test)


if __name__ == "__main__":
    run(main, lambda parser: parser.add_argument("--small-keys", type=int, default=20_000, help="beside the huge list, in whole thousands"))
