"""RENAME, COPY and range removals of a key that is larger than op-memory: beside other clients, and while processes die."""

import concurrent.futures
import contextlib
import itertools
import threading
import time

from e2e.harness import instrumented, percentiles, play_all, run
from e2e.harness.backups import EmptyServers, Tool
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.two_groups import OK, CheckingClient, expect, slot_of, two_groups

CHUNK = 2_000
AT_ONCE = 10_000  # a removal of more members takes steps


def member(number):
    return b"%064d" % number


def expect_members(client, key, numbers):
    expect(f"the size of {key}", client.run("ZCARD", key), b":%d" % len(numbers))
    for at in range(0, len(numbers), AT_ONCE):
        wanted = [member(n) for n in numbers[at:at + AT_ONCE]]
        expect(f"{key} from {at} on", client.run("ZRANGE", key, at, at + len(wanted) - 1), wanted)
        expect(f"the scores of {key}", client.run("ZMSCORE", key, *wanted[::50]), [b"%d" % int(m) for m in wanted[::50]])


@contextlib.contextmanager
def repeating(cluster, proxy, action):
    """Calls `action` with a client again and again. It yields the list of the results."""
    stop, results = threading.Event(), []

    def loop():
        with CheckingClient(cluster, proxy) as client:
            while not stop.is_set():
                results.append(action(client))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        done = pool.submit(loop)
        try:
            yield results
        finally:
            stop.set()
        done.result()


def timed_set(client):
    begin = time.monotonic()
    client.check("SET near 1", OK)
    return (time.monotonic() - begin) * 1000


def beside_a_set(test, cluster, line, reply):
    with repeating(cluster, 0, timed_set) as latencies, CheckingClient(cluster) as client:
        wait_for("a SET", lambda: latencies, 30)
        begin = time.monotonic()
        client.check(line, reply)
        seconds = time.monotonic() - begin
    p99 = percentiles(latencies)["p99"]
    test.say(f"{line}: {seconds:.1f} s; {len(latencies)} SETs beside it, p99 {p99:.1f} ms, longest {max(latencies):.1f} ms")
    if test.args.limit_ms is not None and p99 > instrumented.seconds(test.args.limit_ms):
        raise Failure(f"the 99th percentile of the SETs is {p99:.0f} ms")


def results_of(cluster, result):
    return sum(cluster.metric(name, f'kdb_apply_ops_total{{code="{result}"}}') for name in cluster.names("kv"))


def await_step(cluster):
    before = results_of(cluster, "unfinished")
    wait_for("a step of the copy", lambda: results_of(cluster, "unfinished") > before, 30)


def copy_again(client):
    client.check("COPY live copy REPLACE", b":1")


def rename(test, cluster, client, numbers):
    client.check("SET live old", OK)
    beside_a_set(test, cluster, "RENAME next live", OK)
    expect_members(client, "live", numbers)
    client.check("EXISTS next", b":0")


def copy_beside_a_writer(test, cluster, client, numbers):
    """Each copy must be the source as it was between two writes."""
    counter = itertools.count(len(numbers))

    def add(writer):
        number = next(counter)
        writer.check(f"ZADD live {number} {member(number).decode()}", b":1")

    with repeating(cluster, 1, add) as added:
        wait_for("a write", lambda: added, 30)
        least = len(numbers) + len(added)
        copy_again(client)
    expect_members(client, "copy", range(max(least, int(client.run("ZCARD", "copy")[1:]))))
    expect_members(client, "live", range(len(numbers) + len(added)))
    client.check(f"ZREMRANGEBYSCORE live {len(numbers)} +inf", b":%d" % len(added))
    test.say("a copy beside a writer")


def kill_the_leader(test, cluster, client, numbers):
    with repeating(cluster, 0, copy_again):
        await_step(cluster)
        killed = cluster.kill([cluster.leader()["name"]])
    cluster.wait_restarted(killed)
    cluster.wait_ready()
    expect_members(client, "copy", numbers)
    test.say("a copy through a fail-over")


def back_up_and_kill_the_proxy(test, cluster, client, numbers):
    """The backup and the move probably meet an open copy. Both check that each page has an owner."""
    tool = Tool(test, test.work / "store", ",".join(p["address"] for p in cluster.processes("meta")))
    with repeating(cluster, 1, copy_again):
        await_step(cluster)
        tool.run("create")
    with CheckingClient(cluster, 1) as doomed:
        doomed.send(b"COPY live copy REPLACE\r\n" * 200)
        await_step(cluster)
        killed = cluster.kill(["proxy-1"])
    cluster.ctl_until_done("shard", "move", "2", str(slot_of("copy")), timeout=120)
    client.check("ZADD live 0 after", b":1")
    client.check("ZREM live after", b":1")
    expect_members(client, "copy", numbers)
    cluster.wait_restarted(killed)
    with EmptyServers(test, "restored", (1,)) as servers:
        tool.run("restore", *servers.flags)
        with servers.client() as restored:
            expect_members(restored, "copy", numbers)
            expect("a write to the source", restored.run("ZADD", "live", 0, "after"), b":1")
    test.say("a backup and a move in the middle of a copy")


def remove(test, cluster, client, numbers):
    tenth = max(len(numbers) // 10, 2 * AT_ONCE)
    beside_a_set(test, cluster, f"ZREMRANGEBYSCORE live -inf ({tenth}", b":%d" % tenth)
    expect_members(client, "live", numbers[tenth:])
    client.check("ZSCORE live " + member(0).decode(), None)


def large_keys(test):
    numbers = range(test.args.members)
    with two_groups(test, kv_flags=["--op-memory", test.args.op_memory]) as cluster, CheckingClient(cluster) as client:
        for first in numbers[::CHUNK]:
            client.run("ZADD", "next", *(word for n in numbers[first:first + CHUNK] for word in (n, member(n))))
        expect("the RENAME in a transaction", client.transaction("RENAME next live")[:24], b"-ERR nothing was written")
        scenes = (rename, copy_beside_a_writer, kill_the_leader, back_up_and_kill_the_proxy, remove)
        play_all(test, [lambda scene=scene: scene(test, cluster, client, numbers) for scene in scenes])


def arguments(parser):
    parser.add_argument("--members", type=int, default=70_000)
    parser.add_argument("--op-memory", default="8MiB", help="of the kv servers; the key must be larger")
    parser.add_argument("--limit-ms", type=float, help="for the 99th percentile of another key's SET")


run(large_keys, arguments)
