"""Messages with two shard groups and two proxies. A client's messages stay in order whichever way they take, planned changes of
the leader lose none, and after any other gap the subscriber's connection ends."""

import hashlib
import signal
import subprocess
import time

from e2e.harness import instrumented, play_all, run
from e2e.harness.cluster import PATIENT_KV, Cluster, Failure
from e2e.harness.redis_client import Client
from e2e.harness.two_groups import await_groups, await_rounds

PUBLISH = "redis.call('publish', ARGV[1], ARGV[2])"


def expect(what, found, wanted):
    if found != wanted:
        raise Failure(f"{what}: {str(found)[:300]}, not {str(wanted)[:300]}")


def subscriber(cluster, *args):
    client = Client(cluster.redis_ports()[1], instrumented.seconds(20))
    client.run(*args)
    return client


def settle(cluster, client, transfers=()):
    """Proxies follow one change of the leader at a time without a gap. So this waits for a message from each group's leader."""
    for transfer in transfers:
        transfer.wait(30)
    time.sleep(instrumented.seconds(0.5))
    with subscriber(cluster, "SUBSCRIBE", "settled") as listener:
        for key in ("a", "b"):
            client.run("EVAL", PUBLISH, 1, key, "settled", key)
            expect("a message after a change of the leader", listener.reply()[2], key.encode())


def order(cluster, client):
    """The keys a and b are in different groups."""
    ways = [lambda n: [("PUBLISH", "c", n)],
            lambda n: [("MULTI",), ("SET", "a", n), ("PUBLISH", "c", n), ("EXEC",)],
            lambda n: [("EVAL", PUBLISH, 1, "b", "c", n)],
            lambda n: [("EVAL", PUBLISH, 1, "a", "c", n)]]
    transfers = []
    with subscriber(cluster, "SUBSCRIBE", "c") as listener:
        for n in range(0, 800, 2):
            if n % 200 == 100:  # it runs beside the next messages
                settle(cluster, client, transfers)
                target = str(cluster.leader()["id"] % 3 + 1)
                transfers.append(subprocess.Popen(cluster.ctl_argv("transfer-leader", "1", target), stdout=subprocess.DEVNULL))
            first, second = ways[n // 2 % 4](n), ways[n // 8 % 4](n + 1)
            for pipeline in [first + second] if n // 2 % 4 == 0 else [first, second]:
                client.pipeline(pipeline)
        settle(cluster, client, transfers)
        expect("the order", [int(listener.reply()[2]) for _ in range(800)], list(range(800)))
        count = "return redis.call('pubsub', 'numsub', 'c')[2]"
        expect("subscribers in scripts", client.pipeline([(verb, count, 1, "b") for verb in ("EVAL", "EVAL_RO")]), [b":1"] * 2)


def receivers(cluster, client):
    """The leader treats few, many and very many subscriptions differently. Each script is new, so its first call counts too."""
    client.run("FUNCTION", "LOAD", "#!lua name=news\nredis.register_function('tell', function(_, args) return redis.call('publish', args[1], 1) end)")
    with Client(cluster.redis_ports()[0]) as crowd, subscriber(cluster, "SUBSCRIBE", "news") as _, \
            subscriber(cluster, "PSUBSCRIBE", "n*") as _, subscriber(cluster, "SSUBSCRIBE", "{b}shard") as _:
        for names in (0, 1000, 10_000):
            if names:
                crowd.pipeline([("SUBSCRIBE", f"crowd:{names}:{n}") for n in range(names)])
            named = f"return redis.call(ARGV[1], ARGV[2], {names})"
            for keys in ((0,), (1, "a"), (1, "b"), (2, "a", "b")):
                calls = [("EVAL", named, *keys, "publish", channel) for channel in ("news", "night", "other")]
                calls += [("EVAL", named, *keys, "spublish", "{b}shard"), ("FCALL", "tell", *keys, "news")]
                expect(f"scripts on {keys} beside {names} names", client.pipeline(calls), [b":2", b":1", b":0", b":1", b":2"])
                computed = client.run("EVAL", f"return redis.call('publish', 'ne' .. 'ws', {names})", *keys)
                expect(f"a computed channel beside {names} names", computed, b":1" if names == 10_000 else b":2")
                queued = [("PUBLISH", "news", 1), ("PUBLISH", "other", 1)] + [("TOUCH", key) for key in keys[1:]]
                expect(f"a transaction on {keys}", client.pipeline([("MULTI",), *queued, ("EXEC",)])[-1][:2], [b":2", b":0"])


def scripts_are_known(client):
    digest = hashlib.sha1(b"return 7").hexdigest()
    client.run("EVAL_RO", "return 7", 1, "a")
    replies = client.pipeline([("MULTI",), ("INCR", "b"), ("EVALSHA", digest, 1, "b"), ("EXEC",), ("GET", "b")])
    expect("a script at another group", replies[-2:], [[b":1", b":7"], b"1"])
    client.run("SCRIPT", "FLUSH")
    expect("after SCRIPT FLUSH", client.run("EVALSHA", digest, 1, "b")[:9], b"-NOSCRIPT")


def many_patterns(cluster, client):
    client.run("CONFIG", "SET", "notify-keyspace-events", "KE$")
    with Client(cluster.redis_ports()[1]) as many, subscriber(cluster, "SUBSCRIBE", "__keyevent@0__:set") as listener:
        many.run("PSUBSCRIBE", *(f"__keyspace@0__:user:{n}:*" for n in range(3000)))
        client.run("MSET", *(word for n in range(10_000) for word in (f"user:x{n}", 1)))
        expect("PUBLISH", client.run("PUBLISH", "other", 1), b":0")
        expect("events", len({listener.reply()[2] for _ in range(10_000)}), 10_000)


def start_timers(client, first):
    """They expire over the next four seconds."""
    client.pipeline([("SET", f"timer:{first + n}", 1, "PX", 300 + 16 * n) for n in range(250)])
    time.sleep(0.4)


def changes_of_leader(cluster, client):
    client.run("CONFIG", "SET", "notify-keyspace-events", "Ex")
    with subscriber(cluster, "SUBSCRIBE", "__keyevent@0__:expired") as listener:
        for first in (0, 250, 500):
            start_timers(client, first)
            cluster.ctl_until_done("transfer-leader", "1", str(cluster.leader()["id"] % 3 + 1))
            settle(cluster, client)
        start_timers(client, 750)
        cluster.signal([cluster.leader()["name"]], signal.SIGTERM)
        expect("events", sorted(listener.reply()[2] for _ in range(1000)), sorted(b"timer:%d" % n for n in range(1000)))
        cluster.wait_ready()
        cluster.kill([cluster.leader()["name"]])
        expect("after a kill", listener.reader.read(), b"")
    cluster.wait_ready()


def messages(test):
    with Cluster(test.build, test.work / "cluster", proxies=2, groups=2, kv_flags=PATIENT_KV) as cluster:
        cluster.ctl_until_done("rebalance")
        await_groups(cluster)
        await_rounds(cluster, ["a", "b"])
        with Client(cluster.redis_ports()[0]) as client:
            play_all(test, [lambda: scripts_are_known(client), lambda: receivers(cluster, client), lambda: order(cluster, client),
                            lambda: many_patterns(cluster, client), lambda: changes_of_leader(cluster, client)])


run(messages)
