"""Streams with two shard groups and two proxies. Through a fail-over and a move, a reader sees every entry in order, and a
consumer group has each entry pending once."""

import concurrent.futures
import contextlib
import shlex
import threading

from e2e.harness import run
from e2e.harness.cluster import wait_for
from e2e.harness.redis_client import command
from e2e.harness.two_groups import OK, CheckingClient, expect, slot_of, two_groups

CONSUMERS = 4
ENTRIES_PER_STEP = 200
MOST_ENTRIES = 100_000


@contextlib.contextmanager
def blocked(cluster, line):
    """A client of the second proxy that is blocked in the command."""
    with CheckingClient(cluster, 1) as waiter, CheckingClient(cluster, 1) as other:
        waiter.send(command(*shlex.split(line)))
        wait_for("a blocked client", lambda: other.info("clients")["blocked_clients"] == "1", 30, step=0.005)
        # These tries follow the waiter's first one: a write and a read.
        other.check("BLPOP {far}none 0.001", None)
        other.check("XREAD BLOCK 1 STREAMS {far}none $", None)
        yield waiter


def wake_up(cluster):
    def entry(number):
        return [[b"far", [[b"%d-0" % number, [b"f", b"v"]]]]]

    with CheckingClient(cluster) as client:
        client.check("XGROUP CREATE far g $ MKSTREAM", OK)
        with blocked(cluster, "XREADGROUP GROUP g STREAMS BLOCK 0 STREAMS far >") as waiter:
            client.check("XADD far 1 f v", b"1-0")
            expect("a consumer that is called STREAMS", waiter.reply(), entry(1))
        with blocked(cluster, "XREAD BLOCK 0 STREAMS {far}other far $ $") as waiter:
            client.transaction("XADD far 2 f v")
            expect("a reader of two streams, after a transaction", waiter.reply(), entry(2))
        with blocked(cluster, "XREAD BLOCK 0 STREAMS far 3") as waiter:
            client.check("XADD far 3 f v", b"3-0")
            client.check("""EVAL "return redis.call('xadd', KEYS[1], 4, 'f', 'v')" 1 far""", b"4-0")
            expect("a reader of a later id, after a script", waiter.reply(), entry(4))
        for number, line in enumerate(("DEL far", "FLUSHDB")):
            client.check(f"XGROUP CREATE far g{number} $ MKSTREAM", OK)
            with blocked(cluster, f"XREADGROUP GROUP g{number} ann BLOCK 0 STREAMS far >") as waiter:
                client.run(*line.split())
                expect(f"a consumer after {line}", waiter.reply().split()[0], b"-NOGROUP")
        expect("BLOCK in a transaction", client.transaction("XREAD BLOCK 0 STREAMS far $"), [None])
        with blocked(cluster, "XREAD BLOCK 0 STREAMS near far $ $") as waiter:
            client.check("XADD far 5 f v", b"5-0")
            expect("a reader of two groups", waiter.reply(), entry(5))
        client.refused("XREAD STREAMS near far 0", b"-ERR")


class Traffic:
    """A producer, a reader and the consumers of a group. Each keeps the ids that it was told."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.added, self.read = [], []
        self.delivered = [[] for _ in range(CONSUMERS)]
        self.added_enough, self.ended = threading.Event(), threading.Event()

    def produce(self):
        with CheckingClient(self.cluster) as client:
            while not self.added_enough.wait(0.002) and len(self.added) < MOST_ENTRIES:
                self.added.append(client.run("XADD", "near", "*", "number", str(len(self.added))))

    def follow(self, proxy, ids, make_command):
        with CheckingClient(self.cluster, proxy) as client:
            while not self.ended.is_set():
                reply = client.run(*make_command().split())
                if reply is not None:
                    expect("the stream of a reply", reply[0] if isinstance(reply, bytes) else reply[0][0], b"near")
                    ids.extend(entry[0] for entry in reply[0][1])

    def reader(self):
        self.follow(1, self.read, lambda: f"XREAD BLOCK 500 STREAMS near {self.read[-1].decode() if self.read else 0}")

    def consumer(self, number):
        self.follow(number % 2, self.delivered[number], lambda: f"XREADGROUP GROUP g c{number} COUNT 3 BLOCK 500 STREAMS near >")

    def arrived(self):
        return min(len(self.read), sum(map(len, self.delivered)))


def survive(test, cluster):
    traffic = Traffic(cluster)

    def await_arrival(what, count):
        def enough():
            for task in tasks:
                if task.done():
                    task.result()
            return traffic.arrived() >= count
        wait_for(what, enough, 60, step=0.02)

    with CheckingClient(cluster) as client, concurrent.futures.ThreadPoolExecutor(CONSUMERS + 2) as pool:
        client.check("XGROUP CREATE near g $ MKSTREAM", OK)
        tasks = [pool.submit(traffic.produce), pool.submit(traffic.reader),
                 *(pool.submit(traffic.consumer, number) for number in range(CONSUMERS))]
        try:
            await_arrival("the first entries", ENTRIES_PER_STEP)
            cluster.wait_restarted(cluster.kill([cluster.leader(1)["name"]]))
            await_arrival("entries after the fail-over", len(traffic.added) + ENTRIES_PER_STEP)
            cluster.ctl_until_done("shard", "move", "2", str(slot_of("near")))
            await_arrival("entries after the move", len(traffic.added) + ENTRIES_PER_STEP)
            traffic.added_enough.set()
            tasks[0].result()
            await_arrival("the last entries", len(traffic.added))
        finally:
            traffic.added_enough.set()
            traffic.ended.set()
        expect("the stream", [entry[0] for entry in client.run("XRANGE", "near", "-", "+")], traffic.added)
        expect("the reader's entries", traffic.read, traffic.added)
        delivered = sorted([id_, b"c%d" % number, b":1"] for number, ids in enumerate(traffic.delivered) for id_ in ids)
        expect("the delivered entries", [entry[0] for entry in delivered], sorted(traffic.added))
        pending = client.run("XPENDING", "near", "g", "-", "+", str(MOST_ENTRIES))
        expect("the pending entries", sorted([id_, consumer, count] for id_, consumer, _, count in pending), delivered)
    test.add(entries=len(traffic.added))


def streams(test):
    with two_groups(test) as cluster:
        wake_up(cluster)
        survive(test, cluster)


if __name__ == "__main__":
    run(streams)
