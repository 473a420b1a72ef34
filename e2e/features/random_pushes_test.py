"""Random pipelines on two shard groups, while leaders are killed and transferred. Three promises must hold:

- A message waits for the earlier writes of its pipeline.
- A subscriber gets each keyspace notification, in order, until the proxy closes its connection.
- No client cache keeps a stale value, and NOLOOP hides no other client's write.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import random
import threading

from e2e.harness import run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import ConnectionLost, ErrorReply, command
from e2e.harness.two_groups import OK, CheckingClient, expect, two_groups

TAGS = ("{near}", "{far}")  # one for each group
CACHED = [f"{tag}cached:{n}" for tag in TAGS for n in range(3)]
WAIT_S = 60
PAUSE_S = 0.01


def draw_write(rng, key, value):
    """Returns commands that store the value."""
    return rng.choice([[("SET", key, value)], [("MSET", key, value, f"{rng.choice(TAGS)}other", 1)],
                       [("MULTI",), ("SET", key, value), ("EXEC",)],
                       [("EVAL", "return redis.call('set', KEYS[1], ARGV[1])", 1, key, value)]])


def draw_publish(rng, text):
    key = f"{rng.choice(TAGS)}other"
    return rng.choice([[("PUBLISH", "written", text)], [("MULTI",), ("TOUCH", key), ("PUBLISH", "written", text), ("EXEC",)],
                       [("EVAL", "return redis.call('publish', 'written', ARGV[1])", 1, key, text)]])


class Writer:
    """Writes the keys TAG NAME:N with rising N, and then publishes their names."""

    def __init__(self, client, name, seed):
        self.client, self.name, self.rng = client, name, random.Random(seed)
        self.numbers = itertools.count()
        self.acknowledged = []  # keys, in order
        self.crossing = set()  # keys whose notification may come through the other group
        self.pipelines = 0

    def step(self):
        keys = [f"{tag}{self.name}:{next(self.numbers)}" for tag in self.rng.sample(TAGS, self.rng.randint(1, 2))]
        commands = [args for key in keys for args in draw_write(self.rng, key, 1)]
        self.crossing.update(args[1] for args in commands if args[0] == "MSET" and args[1][:3] != args[3][:3])
        replies = self.client.pipeline(commands + draw_publish(self.rng, " ".join(keys)))
        if not any(isinstance(reply, ErrorReply) for reply in replies[:len(commands)]):
            self.acknowledged += keys
        self.pipelines += 1


class Listener:
    """Subscribes again whenever its connection ends, and reads the keys that a message names."""

    def __init__(self, cluster, reader, writers):
        self.cluster, self.reader, self.writers = cluster, reader, writers
        self.connections = []  # for each, the keys of its notifications
        self.absent = set()  # keys that a message has overtaken
        self.messages = 0
        self.client = None
        self.subscribe()

    def subscribe(self):
        if self.client:
            self.client.close()
        self.client = CheckingClient(self.cluster, 1)
        self.client.send(command("SUBSCRIBE", "written", "__keyevent@0__:set"))
        self.connections.append([])

    def step(self):
        try:
            kind, channel, text = self.client.reply()
        except ConnectionLost:
            return self.subscribe()
        if kind == b"message" and channel == b"written":
            self.absent.update(key for key in text.decode().split() if self.reader.run("GET", key) is None)
            self.messages += 1
        elif kind == b"message":
            self.connections[-1].append(text.decode())

    def check(self):
        for writer in self.writers:
            expect("writes that their message has overtaken", sorted(self.absent.intersection(writer.acknowledged)), [])
            for tag, heard in itertools.product(TAGS, self.connections):
                written = [key for key in writer.acknowledged if key.startswith(tag) and key not in writer.crossing]
                places = {key: place for place, key in enumerate(written)}
                found = [places[key] for key in heard if key in places]
                for before, after in itertools.pairwise(found):
                    if after != before + 1:
                        raise Failure(f"a subscriber heard of {written[after]} right after {written[before]}, on one connection")


class Cache(CheckingClient):
    """Caches what it reads. With NOLOOP, it also caches what it writes."""

    def __init__(self, cluster, proxy, options, seed):
        self.values, self.options, self.rng = {}, options, random.Random(seed)
        super().__init__(cluster, proxy)
        self.run("HELLO", 3)
        self.check(f"CLIENT TRACKING ON {options}", OK)

    def reply(self):
        while self.reader.peek(1).startswith(b">"):
            _, keys = super().reply()
            if keys == b"_":
                self.values.clear()
            for key in keys if isinstance(keys, list) else ():
                self.values.pop(key.decode(), None)
        return super().reply()

    def get(self, key):
        self.run("PING")  # takes the invalidations that have come
        if key in self.values:
            return self.values[key]
        if not isinstance(value := self.run("GET", key), ErrorReply):
            self.values[key] = value
        return value

    def step(self):
        key = self.rng.choice(CACHED)
        self.get(key)
        if self.rng.random() < 0.3:
            value = b"%d" % self.rng.randrange(1 << 30)
            reply = self.pipeline(draw_write(self.rng, key, value))[-1]
            # Without BCAST, an invalidation has ended the tracking of the key.
            tracked = self.values.pop(key, None) is not None or "BCAST" in self.options
            if "NOLOOP" in self.options and tracked and reply in (OK, [OK]):
                self.values[key] = value


@contextlib.contextmanager
def repeating(steps, pause_s):
    """Repeats each step on a thread of its own. Yields a function that raises a step's error."""
    stop = threading.Event()

    def repeat(step):
        while not stop.wait(pause_s):
            step()

    def raise_errors():
        for future in futures:
            if future.done():
                future.result()

    with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
        futures = [pool.submit(repeat, step) for step in steps]
        try:
            yield raise_errors
        finally:
            stop.set()
    raise_errors()


def change_leader(test, cluster, kills):
    gid = test.random.choice((1, 2))
    leader = cluster.leader(gid)
    if kills:
        cluster.wait_restarted(cluster.kill([leader["name"]]))
        cluster.wait_ready()
    else:
        other = test.random.choice([member for member in cluster.members(gid) if member["id"] != leader["id"]])
        cluster.ctl_until_done("transfer-leader", str(gid), str(other["id"]))
    test.say(f"{'killed' if kills else 'transferred'} the leader of group {gid}")


def await_progress(listener, raise_errors):
    """Waits for 50 more messages, and for notifications of both groups on the newest connection."""
    wanted = listener.messages + 50

    def progressed():
        raise_errors()
        tags = collections.Counter(key[:key.index("}") + 1] for key in list(listener.connections[-1]))
        return listener.messages >= wanted and all(tags[tag] for tag in TAGS)

    wait_for("messages and notifications", progressed, WAIT_S)


def random_pushes(test):
    with two_groups(test) as cluster, contextlib.ExitStack() as stack:
        admin = stack.enter_context(CheckingClient(cluster))
        admin.check("CONFIG SET notify-keyspace-events E$", OK)
        writers = [Writer(stack.enter_context(CheckingClient(cluster, proxy)), f"writer{proxy}", test.random.random()) for proxy in range(2)]
        caches = [stack.enter_context(Cache(cluster, n % 2, options, test.random.random()))
                  for n, options in enumerate(("", "NOLOOP", "BCAST NOLOOP PREFIX {near}cached PREFIX {far}cached"))]
        listener = Listener(cluster, stack.enter_context(CheckingClient(cluster, 1)), writers)
        stack.callback(lambda: listener.client.close())
        # The writers stop last, because the listener notices the end only with a message.
        with repeating([writer.step for writer in writers], PAUSE_S) as of_writers, repeating([listener.step], 0) as of_listener:
            for kills in test.random.sample([True, True, False, False], 4):
                with repeating([cache.step for cache in caches], PAUSE_S):
                    await_progress(listener, lambda: of_writers() or of_listener())
                    change_leader(test, cluster, kills)
                    await_progress(listener, lambda: of_writers() or of_listener())
                for cache, key in itertools.product(caches, CACHED):
                    wait_for(f"a fresh {key} with '{cache.options}'", lambda c=cache, k=key: c.get(k) == (admin.run("GET", k) or b"_"), WAIT_S)
        listener.check()
        test.add(pipelines=sum(writer.pipelines for writer in writers), messages=listener.messages, connections=len(listener.connections))


run(random_pushes)
