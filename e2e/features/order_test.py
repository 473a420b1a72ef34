"""Three shard groups behave as one: the order of a pipeline, commands with several keys, and scripts that look for keys.

`--groups 1` checks the expectations themselves. It leaves out the scenes that stop a group.
"""

import concurrent.futures
import contextlib
import select
import signal
import socket
import struct
import threading
import time

from e2e.harness import deployment, play_all, run
from e2e.harness.cluster import wait_for
from e2e.harness.redis_client import command
from e2e.harness.three_groups import GROUPS, SLOTS, group_of, key_in_each
from e2e.harness.two_groups import OK, expect

KEYS = A, B, C = key_in_each("key")
OVERTAKING_S = 0.15  # a command that does not wait has run by then
SCAN_ALL = """local found, cursor = {}, '0'
repeat
  local page = redis.call('scan', cursor, 'match', ARGV[1], 'count', 20)
  cursor = page[1]
  for _, key in ipairs(page[2]) do found[#found + 1] = key end
until cursor == '0'
return found"""


def mset(keys, value):
    return ["MSET", *(word for key in keys for word in (key, value))]


def send(client, commands):
    client.send(b"".join(command(*args) for args in commands))


def transaction(client, *commands):
    return client.pipeline([["MULTI"], *commands, ["EXEC"]])[-1]


def await_rounds(client):
    """Returns when all groups serve KEYS in a transaction."""
    def lists_keys():
        replies = transaction(client, ["EXISTS", *KEYS], ["KEYS", "absent:*"])
        return isinstance(replies, list) and replies[1] == []

    wait_for("KEYS across groups", lists_keys, 20)


@contextlib.contextmanager
def stopped(cluster, gid):
    cluster.groups[gid][0].signal(signal.SIGSTOP)
    try:
        yield
    finally:
        cluster.groups[gid][0].signal(signal.SIGCONT)


def client_of_new_proxy(cluster, flag):
    proxy = cluster.server("proxy", f"proxy-{len(cluster.proxies)}")
    proxy.flags.append(flag)
    cluster.proxies.append(proxy)
    deployment.start([proxy])
    deployment.await_probe([proxy], "/readyz")
    client = cluster.client(-1)
    await_rounds(client)
    return client


def pushes(cluster, one, other):
    with cluster.client(1) as listener:
        listener.run("SUBSCRIBE", "news")
        for push, receive in ((["RPUSH", A], lambda: other.run("BLPOP", A, 20)), (["PUBLISH", "news"], listener.reply)):
            for n in range(60):
                key = f"{push[0]}:{n}"
                send(one, [["SET", key, "data"], [*push, key]])
                expect(f"the data of {key}", other.run("GET", receive()[-1]), b"data")
                one.raw_replies(2)


def changing_keys(_, one, other):
    def write():
        while not done.is_set():
            writes = [mset(KEYS, 1), mset(KEYS, 2), ["DEL", *KEYS], mset(KEYS, 3), ["UNLINK", *KEYS]]
            expect("the writes", one.pipeline(writes), [OK, OK, b":3", OK, b":3"])
            expect("the writes, one by one", [one.run(*args) for args in writes], [OK, OK, b":3", OK, b":3"])

    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            for _ in range(150):
                values, count = other.run("MGET", *KEYS), other.run("EXISTS", *KEYS)
                expect("MGET", values, [values[0]] * 3)
                expect(f"EXISTS gave {count}", count in (b":0", b":3"), True)
        finally:
            done.set()
        writer.result()


def competing_writes(_, one, other):
    for _ in range(30):
        send(one, [mset(KEYS, "one")])
        expect("two MSETs", [other.run(*mset(KEYS[::-1], "other")), one.reply()], [OK, OK])
        values = one.run("MGET", *KEYS)
        expect("their values", values, [values[0]] * 3)


def calm_reads(cluster, one, _):
    def rounds():
        """A round counts its ops before it replies."""
        return cluster.proxies[0].metric("kdb_proxy_rounds_ops_total")

    one.pipeline([["SET", A, 1], ["SET", C, 3]])
    before = rounds()
    for _ in range(20):
        expect("the reads", one.pipeline([["MGET", A, B, C, A], ["EXISTS", A, B, C, A]]), [[b"1", None, b"3", b"1"], b":3"])
    expect("ops in rounds", rounds(), before)


def many_keys(_, one, other):
    for count in (1000, 1001, 5000):
        keys = [f"many:{n}" for n in range(count)]
        expect(f"MSET of {count} keys", one.run(*mset(keys, count)), OK)
        expect("MGET", other.run("MGET", *keys), [b"%d" % count] * count)
        expect("DEL", one.run("DEL", *keys), b":%d" % count)


def many_keys_at_once(_, one, other):
    """They are too many for a cross-shard transaction, but each group writes its share at once."""
    keys = [f"{{{key}}}{n}" for key in (A, B) for n in range(1500)]

    def write():
        for n in range(10):
            for args in (mset(keys, n), ["DEL", *keys], mset(keys, n), ["UNLINK", *keys]):
                expect(args[0], one.run(*args), OK if args[0] == "MSET" else b":%d" % len(keys))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        while not writer.done():
            first, last = other.run("MGET", keys[0], keys[1499])
            expect("the last key of a group", last, first)
        writer.result()


def large_values(_, one, other):
    """Together they are more than a round can borrow."""
    keys, value = [f"large:{n}" for n in range(1000)], b"v" * (60 << 10)
    for first in range(0, len(keys), 100):
        expect("SET", one.pipeline([["SET", key, value] for key in keys[first:first + 100]]), [OK] * 100)
    expect("MGET", other.run("MGET", *keys), [value] * len(keys))
    expect("DEL", one.run("DEL", *keys), b":1000")


def patterns(_, one, other):
    keys = sorted(b"cache:%d" % n for n in range(50))
    one.run(*mset([*keys[1:], "cache:gone", "cached"], 1))
    replies = transaction(one, ["SET", keys[0], 1], ["DEL", "cache:gone"], ["KEYS", "cache:*"], ["SCAN", 0, "MATCH", "cache:*", "COUNT", 1000])
    expect(f"the transaction gave {replies}", replies[:2], [OK, b":1"])
    expect("its KEYS", sorted(replies[2]), keys)
    expect("its SCAN", (replies[3][0], sorted(replies[3][1])), (b"0", keys))
    expect("SCAN in a script", sorted(other.run("EVAL", SCAN_ALL, 0, "cache:*")), keys)
    clear = "return redis.call('unlink', unpack(redis.call('keys', ARGV[1])))"
    expect("KEYS in a script", one.pipeline([["SET", "cache:new", 1], ["EVAL", clear, 0, "cache:*"], ["KEYS", "*"]]), [OK, b":51", [b"cached"]])


def values_one_by_one(_, one, other):
    """A key that looks absent ends the script, so a run cannot discover the next one."""
    one.pipeline([["HSET", f"order:{n}", "amount", n] for n in range(1, 1001)])
    total = "local sum = 0 for n = 1, 1000 do sum = sum + redis.call('hget', 'order:' .. n, 'amount') end return sum"
    expect("the sum", other.run("EVAL", total, 0), b":500500")


def large_copy(cluster, one, other):
    members, step = cluster.test.args.members, 5000
    for first in range(0, members, step):
        one.run("ZADD", A, *(word for n in range(first, min(first + step, members)) for word in (n, n)))
    expect("COPY", one.run("COPY", A, C), b":1")
    expect("the copy", other.run("ZRANGE", C, 0, -1), [b"%d" % n for n in range(members)])


def mixed_commands(random, count):
    """Yields commands, each with the reply that it has if they run in order."""
    values = {}

    def read(key):
        return b"%d" % values[key] if key in values else None

    key, pushed = A, 0
    for n in range(count):
        previous, key, kind = key, f"mixed:{random.randrange(5000)}", n % 1000
        if kind == 200:
            values[previous] = values[key] = n
            yield mset([previous, key], n), OK
        elif kind == 400:
            yield ["MGET", previous, key], [read(previous), read(key)]
        elif kind == 600:
            yield ["EVAL", "return redis.call('get', ARGV[1])", 1, key, previous], read(previous)
        elif kind == 800:
            pushed += 1
            yield ["RPUSH", B, n], b":%d" % pushed
        elif kind % 100 < 30:
            yield ["GET", key], read(key)
        else:
            values[key] = values.get(key, 0) + 1
            yield ["INCR", key], b":%d" % values[key]


def long_pipeline(cluster, one, other):
    steps = list(mixed_commands(cluster.test.random, 100_000))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sender = pool.submit(send, one, [args for args, _ in steps])
        for n, (args, reply) in enumerate(steps):
            expect((n, args), one.reply(), reply)
            if n % 10_000 == 0:
                expect("another client", other.run("SET", C, n), OK)
        sender.result()


def vanishing_clients(cluster, one, _):
    """It comes last, because their commands may still run after it."""
    for n in range(20):
        with cluster.client() as gone:
            gone.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            send(gone, [mset(KEYS, n), ["MGET", *KEYS], ["RPUSH", "queue", n], ["EVAL", SCAN_ALL, 0, "key:*"], ["DEL", *KEYS]] * 2)
            gone.raw_replies(n % 5)
        values = one.run("MGET", *KEYS)
        expect("the values", values, [values[0]] * 3)
    wait_for("the end of all loans", lambda: not any(group[0].metric("kdb_loans_open") for group in cluster.groups.values()), 20, step=0.1)


def write_past_stopped_group(cluster, writer, reader, commands, overtakes):
    """The commands write B, whose group is stopped, and then create A."""
    reader.run("DEL", A)
    with stopped(cluster, 2):
        send(writer, commands)
        if overtakes:
            wait_for(f"the second key of {commands}", lambda: reader.run("EXISTS", A) == b":1", 5)
        else:
            time.sleep(OVERTAKING_S)
            expect(f"the second key of {commands}", reader.run("EXISTS", A), b":0")
    expect("errors", [reply for reply in writer.raw_replies(len(commands)) if reply.startswith(b"-")], [])
    expect("both keys", reader.run("EXISTS", A, B), b":2")


def default_order(cluster, one, other):
    write_past_stopped_group(cluster, one, other, [["SET", B, 1], ["SET", A, 1]], overtakes=True)
    for push in ([["RPUSH", A, 1]], [["MULTI"], ["ZADD", A, 1, 1], ["EXEC"]], [["EVAL", "redis.call('xadd', KEYS[1], '*', 1, 1)", 1, A]]):
        write_past_stopped_group(cluster, one, other, [["SET", B, 1], *push], overtakes=False)


def delete_past_stopped_group(cluster, writer, reader, deletes, overtakes):
    """The writer sets B, whose group is stopped, and then deletes A."""
    reader.run("SET", A, "locked")
    with stopped(cluster, 2):
        send(writer, [["SET", B, 1], *deletes])
        if overtakes:
            wait_for(f"the effect of {deletes}", lambda: reader.run("EXISTS", A) == b":0", 5)
        else:
            time.sleep(OVERTAKING_S)
            expect(f"the key of {deletes}", reader.run("EXISTS", A), b":1")
    expect("errors", [reply for reply in writer.raw_replies(1 + len(deletes)) if reply.startswith(b"-")], [])
    expect("both keys", reader.pipeline([["EXISTS", A], ["EXISTS", B]]), [b":0", b":1"])


def ordered_deletes(cluster, one, other):
    for deletes in ([["DEL", A]], [["MULTI"], ["GETDEL", A], ["EXEC"]], [["EVAL", "return redis.call('del', KEYS[1])", 1, A]]):
        delete_past_stopped_group(cluster, one, other, deletes, overtakes=False)
    with client_of_new_proxy(cluster, "--ordered-deletes=false") as client:
        delete_past_stopped_group(cluster, client, other, [["DEL", A]], overtakes=True)


def bulk_deletes(cluster, one, other):
    def rounds():
        return cluster.proxies[0].metric("kdb_proxy_rounds_ops_total") or 0

    keys = [f"bulk:{n}" for n in range(1000)]
    one.pipeline([["SET", key, 1] for key in keys])
    before = rounds()
    expect("the replies", one.pipeline([args for key in keys for args in (["DEL", key], ["HSET", key, "f", key])]), [b":1"] * 2000)
    expect("the hashes", other.pipeline([["HGET", key, "f"] for key in keys]), [key.encode() for key in keys])
    expect("ops in cross-shard transactions", rounds(), before)


def held_messages(cluster, one, other):
    other.pipeline([["SUBSCRIBE", channel] for channel in KEYS])
    with stopped(cluster, 2):
        send(one, [["SET", B, 1], *(["PUBLISH", channel, B] for channel in KEYS)])
        expect("a message before its data", bool(select.select([other.socket], [], [], OVERTAKING_S)[0]), False)
    expect("the replies", [one.reply() for _ in range(4)], [OK, b":1", b":1", b":1"])


def strict_order(cluster, _, other):
    with client_of_new_proxy(cluster, "--strict-order=true") as client:
        write_past_stopped_group(cluster, client, other, [["SET", B, 1], ["SET", A, 1]], overtakes=False)


def cut_commands(cluster, _, other):
    with client_of_new_proxy(cluster, "--atomic-multi-key=false") as client:
        write_past_stopped_group(cluster, client, other, [mset([B, A], 1)], overtakes=True)


def order(test):
    def play(scene):
        began = time.monotonic()
        with cluster.client(0) as one, cluster.client(1) as other:
            expect("FLUSHALL", one.run("FLUSHALL"), OK)
            scene(cluster, one, other)
        test.say(f"{scene.__name__}: {time.monotonic() - began:.1f} s")

    with deployment.Deployment(test, proxies=2) as cluster:
        for gid in GROUPS[:test.args.groups]:
            cluster.add_group(1, ",".join(str(slot) for slot in range(SLOTS) if min(group_of(slot), test.args.groups) == gid))
        for proxy in range(2):
            with cluster.client(proxy) as client:
                await_rounds(client)
        with_stops = (default_order, ordered_deletes, held_messages, strict_order, cut_commands) if test.args.groups > 1 else ()
        scenes = (calm_reads, pushes, changing_keys, competing_writes, *with_stops, bulk_deletes, patterns, values_one_by_one, many_keys, many_keys_at_once,
                  large_values, large_copy, long_pipeline, vanishing_clients)
        play_all(test, [lambda scene=scene: play(scene) for scene in scenes if test.args.scene in (None, scene.__name__)])


def add_arguments(parser):
    parser.add_argument("--groups", type=int, choices=(1, 3), default=3)
    parser.add_argument("--members", type=int, default=100_000, help="of the sorted set that is copied")
    parser.add_argument("--scene", help="play only this one")


if __name__ == "__main__":
    run(order, add_arguments)
