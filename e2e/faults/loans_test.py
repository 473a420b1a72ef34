"""Transfers between accounts of three shard groups, while a proxy and leaders are killed and slots move. Every read has the right
sum, each transfer is whole and happens once, and no slot stays lent."""

import collections
import concurrent.futures
import random
import threading

from e2e.harness import run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import Client, ErrorReply, command
from e2e.harness.three_groups import await_no_loans, key_in, key_in_each, three_groups
from e2e.harness.two_groups import OK, CheckingClient, expect, slot_of

ACCOUNTS = [key for n in range(3) for key in key_in_each(f"account{n}")]
WORKERS = 6
JOURNALS = [key for n in range(WORKERS // 3) for key in key_in_each(f"journal{n}")]
TRANSFERS_PER_STEP = 5  # of each worker
SCRIPT = "redis.call('decr', KEYS[1]) redis.call('incr', ARGV[1]) return redis.call('rpush', ARGV[2], ARGV[3])"


class Worker:
    """Each transfer also appends its name to the worker's journal. Half of them are scripts that declare only one key."""

    REFUSALS = (b"-TIMEOUT",)  # errors of a command that was not executed

    def __init__(self, port, journal, seed):
        self.port, self.journal, self.random = port, journal, random.Random(seed)
        self.done, self.in_doubt = [], set()
        self.sent = 0

    def work(self, stop):
        while not stop.is_set():
            try:
                with Client(self.port) as client:
                    while not stop.is_set():
                        self.transfer(client)
                        self.audit(client)
            except ConnectionError:
                stop.wait(0.05)  # its proxy was killed

    def transfer(self, client):
        source, target = self.random.sample(ACCOUNTS, 2)
        self.sent += 1
        name = f"{self.sent} {source} {target}".encode()
        steps = [("MULTI",), ("DECR", source), ("INCR", target), ("RPUSH", self.journal, name), ("EXEC",)]
        self.in_doubt.add(name)
        reply = client.pipeline(steps if self.sent % 2 else [("EVAL", SCRIPT, 1, source, target, self.journal, name)])[-1]
        if not isinstance(reply, ErrorReply):
            self.done.append(name)
        elif reply.startswith(b"-UNKNOWN"):
            return
        elif not reply.startswith(self.REFUSALS):
            raise Failure(f"a transfer got {reply!r}")
        self.in_doubt.remove(name)

    def audit(self, client):
        reply = client.pipeline([("MULTI",), ("MGET", *ACCOUNTS), ("EXEC",)])[-1]
        if not (isinstance(reply, ErrorReply) and reply.startswith((*self.REFUSALS, b"-UNKNOWN"))):
            expect(f"the sum of {reply}", isinstance(reply, list) and sum(int(balance or 0) for balance in reply[0]) == 0, True)


def check_books(client, workers):
    balances = collections.Counter()
    for worker in workers:
        entries = client.run("LRANGE", worker.journal, 0, -1)
        expect("different entries", len(set(entries)), len(entries))
        expect("a journal", [name for name in entries if name not in worker.in_doubt], worker.done)
        for name in entries:
            _, source, target = name.decode().split()
            balances.update({source: -1, target: 1})
    expect("the balances", [int(balance or 0) for balance in client.run("MGET", *ACCOUNTS)], [balances[key] for key in ACCOUNTS])


def kill(cluster, name):
    cluster.wait_restarted(cluster.kill([name]))


def kill_home(cluster):
    """A cache and a blocked client depend on the home, although their keys are group 1's."""
    cached, queue, far = key_in(1, "cached"), key_in(1, "queue"), key_in(3, "far")
    with CheckingClient(cluster, 0) as client, CheckingClient(cluster, 1) as cache, CheckingClient(cluster, 1) as waiter:
        cache.pipeline([("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", cached)])
        waiter.send(command("BLPOP", queue, 0))
        kill(cluster, cluster.leader(3)["name"])
        expect("a transaction at the new home", client.transaction(f"SET {cached} 1", f"RPUSH {queue} a", f"DEL {far}"), [OK, b":1", b":0"])
        expect("the blocked client", waiter.reply(), [queue.encode(), b"a"])
        expect("the cache is invalidated", cache.reply() in ([b"invalidate", b"_"], [b"invalidate", [cached.encode()]]), True)


def move(cluster, gid, keys):
    cluster.ctl_until_done("shard", "move", str(gid), ",".join(str(slot_of(key)) for key in keys))


def loans(test):
    def await_transfers():
        wanted = [len(worker.done) + TRANSFERS_PER_STEP for worker in workers]

        def enough():
            for task in tasks:
                if task.done():
                    task.result()
            return all(len(worker.done) >= count for worker, count in zip(workers, wanted))
        wait_for("transfers of all workers", enough, 60)

    with three_groups(test, replicas=3) as cluster, concurrent.futures.ThreadPoolExecutor(WORKERS) as pool:
        faults = {"a killed proxy": lambda: kill(cluster, "proxy-0"),
                  "a killed home": lambda: kill_home(cluster),
                  "a move to the home": lambda: move(cluster, 3, ACCOUNTS[:2]),
                  "a killed lender": lambda: kill(cluster, cluster.leader(test.random.choice((1, 2)))["name"]),
                  "a move to a lender": lambda: move(cluster, 1, ACCOUNTS[:3] + JOURNALS[2:3]),
                  "the other killed proxy": lambda: kill(cluster, "proxy-1")}
        stop = threading.Event()
        workers = [Worker(cluster.redis_ports()[n % 2], journal, test.random.random()) for n, journal in enumerate(JOURNALS)]
        tasks = [pool.submit(worker.work, stop) for worker in workers]
        try:
            await_transfers()
            for name, fault in list(faults.items()) * test.args.rounds:
                fault()
                await_transfers()
                cluster.wait_ready()
                test.say(name)
        finally:
            stop.set()
        for task in tasks:
            task.result()
        await_no_loans(cluster)
        with CheckingClient(cluster) as client:
            check_books(client, workers)
        test.add(transfers=sum(len(worker.done) for worker in workers), in_doubt=sum(len(worker.in_doubt) for worker in workers),
                 timeouts=sum(worker.sent - len(worker.done) - len(worker.in_doubt) for worker in workers))


if __name__ == "__main__":
    run(loans, lambda parser: parser.add_argument("--rounds", type=int, default=1))
