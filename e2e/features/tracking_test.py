"""Client caches with two shard groups and two proxies. No cache keeps a stale value after a write, an expiry, a flush, a fail-over
or a move. Also checks INFO's expired_keys, and the key reports of redis-cli."""

import contextlib
import subprocess

from e2e.harness import play_all, run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.two_groups import OK, CheckingClient, expect, slot_of, two_groups

KEYS = ("near", "far", "moving")


class Cache(CheckingClient):
    """A RESP3 client that caches what it reads until an invalidation comes."""

    def __init__(self, cluster, proxy, options):
        self.values, self.flushes = {}, 0
        super().__init__(cluster, proxy)
        self.run("HELLO", "3")
        if options is not None:
            # The groups of a new cluster need a moment to reach the newest apply level.
            wait_for("CLIENT TRACKING", lambda: self.run("CLIENT", "TRACKING", "ON", *options.split()) == OK, 20)

    def reply(self):
        while self.reader.peek(1).startswith(b">"):
            self.reader.readline()
            self._invalidate(self.reply(), super().reply())
        reply = super().reply()
        return None if reply == b"_" else reply

    def _invalidate(self, kind, keys):
        expect("a push", kind, b"invalidate")
        if keys == b"_":
            self.values.clear()
            self.flushes += 1
        else:
            for key in keys:
                self.values.pop(key.decode(), None)

    def get(self, key):
        self.run("PING")  # takes the invalidations that have come
        if key not in self.values:
            self.values[key] = self.run("GET", key)
        return self.values[key]


class RedirectedCache(Cache):
    """Reads at one proxy, and gets its invalidations from the other."""

    def __init__(self, cluster):
        super().__init__(cluster, 0, None)
        self.data = CheckingClient(cluster, 1)
        self.data.check(f"CLIENT TRACKING ON REDIRECT {self.run('CLIENT', 'ID')[1:].decode()}", OK)

    def close(self):
        self.data.close()
        super().close()

    def get(self, key):
        self.run("PING")
        if key not in self.values:
            self.values[key] = self.data.run("GET", key)
        return self.values[key]


class Scene:
    def __init__(self, cluster, stack):
        self.cluster = cluster
        self.client = stack.enter_context(CheckingClient(cluster, 0))
        self.caches = [stack.enter_context(Cache(cluster, proxy, options)) for proxy, options in ((0, ""), (1, "BCAST"), (1, "NOLOOP"))]
        self.caches.append(stack.enter_context(RedirectedCache(cluster)))

    def await_fresh(self, what):
        """Returns when every cache has every key, with its present value."""
        def fresh(cache):
            return all(cache.get(key) == self.client.run("GET", key) for key in KEYS)

        for number, cache in enumerate(self.caches):
            wait_for(f"cache {number} after {what}", lambda c=cache: fresh(c), 30, step=0.005)

    def write_all(self, value):
        self.client.check("MSET " + " ".join(f"{key} {value}" for key in KEYS), OK)


def writes(scene):
    scene.await_fresh("the start")
    for line in ("SET near 1", "MSET near 2 far 2", "EVAL redis.call('incr',KEYS[1]) 1 far", "RENAME near moving", "MOVE moving 1",
                 "FLUSHALL"):
        scene.client.run(*line.split())
        scene.await_fresh(line)
    scene.client.transaction("SET far 3", "APPEND far 4")
    scene.await_fresh("a transaction")
    own = scene.caches[0]
    own.check("SET far 5", OK)
    expect("the cache of the writer, with the reply", own.values.get("far"), None)


def own_writes(scene):
    """The leader's notice often comes after the reply, so each write is repeated."""
    lines = ("INCR far", "EVAL redis.call('incr',KEYS[1]) 1 far", "EVAL redis.call('incr','far') 1 {far}other", "FCALL add 1 far")
    for cache in scene.caches[:2]:
        for line in lines * 20 + ("FLUSHDB",):
            cache.get("far")
            cache.run(*line.split())
            expect(f"the writer's cache after {line}", cache.get("far"), scene.client.run("GET", "far"))


def no_loop(scene):
    """The keys near and far are in different groups. Each group's notices arrive in order, so a later write ends the wait."""
    cache, writer = scene.caches[2], scene.client
    lines = ("MSET near 1 far 1", "APPEND far 1", "GETEX near EX 1000", "PEXPIREAT far 99999999999999", "FCALL add 1 far",
             "EVAL redis.call('incr','near')return(redis.call('get','far')) 1 far", "RENAME near far", "RPUSH near a b", "BLPOP near 0",
             "DEL near far")
    scene.await_fresh("the earlier writes")
    for number, line in enumerate(lines + ("a transaction",)):
        marks = {"{near}mark": b"%d" % number, "{far}mark": b"%d" % number}
        for key in ("near", "far"):
            cache.run("EXISTS", key)
            cache.values[key] = "kept"
        for key in marks:
            cache.get(key)
        cache.run(*line.split()) if line in lines else cache.transaction("SET near 1", "SET far 1")
        for key, value in marks.items():
            writer.run("SET", key, value)
        wait_for("the marks", lambda m=marks: all(cache.get(key) == value for key, value in m.items()), 30, step=0.005)
        expect(f"the cache after its own {line}", [cache.values.get(key) for key in ("near", "far")], ["kept"] * 2)
    writer.check("DEL {near}mark {far}mark near far", b":4")
    scene.await_fresh("another client's write")


def undeclared_reads(scene):
    cache = scene.caches[0]
    for name in ("EVAL", "EVAL_RO"):
        cache.values["{far}hidden"] = cache.run(name, "return redis.call('get', '{far}hidden')", "1", "far")
        scene.client.check(f"SET {{far}}hidden {name}", OK)
        wait_for(f"the invalidation after {name}", lambda n=name: cache.get("{far}hidden") == n.encode(), 30, step=0.005)
        scene.client.check("DEL {far}hidden", b":1")
        wait_for("the end of its tracking", lambda: cache.run("PING") and "{far}hidden" not in cache.values, 30, step=0.005)


def expiry(scene):
    scene.write_all("short")
    scene.await_fresh("a write")
    for key in KEYS:
        scene.client.check(f"PEXPIRE {key} 200", b":1")
    scene.await_fresh("PEXPIRE")
    wait_for("expired_keys", lambda: scene.client.info("stats").get("expired_keys") == str(len(KEYS)), 30)
    scene.await_fresh("the expiry")
    scene.client.transaction("HSET {far}fields a 1 b 2", "HPEXPIRE {far}fields 1 FIELDS 1 a")
    wait_for("expired_subkeys", lambda: scene.client.info("stats").get("expired_subkeys") == "1", 30)
    scene.client.check("DEL {far}fields", b":1")


def moved_slot(scene):
    scene.write_all("before")
    scene.await_fresh("a write")
    scene.cluster.ctl_until_done("shard", "move", "2", str(slot_of("moving")))
    scene.write_all("moved")
    scene.await_fresh("the move")


def killed_leader(scene):
    """The write is sent while there is no leader, so the next one may apply it before it knows of the caches."""
    flushes = [cache.flushes for cache in scene.caches]
    killed = scene.cluster.kill([scene.cluster.leader()["name"]])
    scene.write_all("during")
    scene.await_fresh("a write during the fail-over")
    for cache, before in zip(scene.caches, flushes):
        wait_for("an invalidation of all keys", lambda c=cache, b=before: c.get("near") and c.flushes > b, 30)
    scene.write_all("after")
    scene.await_fresh("the fail-over")
    expect("expired_keys after the fail-over", wait_for("INFO", lambda: scene.client.info("stats").get("expired_keys"), 30), "3")
    scene.cluster.wait_restarted(killed)
    scene.cluster.wait_ready()  # a server that is still starting would die of the final SIGTERM


def key_reports(scene):
    scene.client.check("RPUSH {far}list a b c", b":3")
    scene.client.check("HSET {near}hash f v", b":1")
    for option in ("--bigkeys", "--memkeys"):
        argv = ["redis-cli", "-p", str(scene.cluster.redis_ports()[0]), option]
        report = subprocess.run(argv, capture_output=True, text=True, timeout=30, check=True).stdout
        if not all(text in report for text in ("Sampled 5 keys", "{far}list", "{near}hash")):
            raise Failure(f"redis-cli {option}: {report}")


def tracking(test):
    with two_groups(test) as cluster, contextlib.ExitStack() as stack:
        scene = Scene(cluster, stack)
        scene.client.run("FUNCTION", "LOAD", "#!lua name=own\n"
                         "redis.register_function('add', function(keys) redis.call('incr', keys[1]) end)")
        steps = (writes, no_loop, own_writes, undeclared_reads, expiry, moved_slot, killed_leader, key_reports)
        play_all(test, [lambda step=step: step(scene) for step in steps])


run(tracking)
