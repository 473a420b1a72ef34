"""Transfers run across three groups while the archive runs and a backup is taken. Every state that comes out of the store has their sum."""

import concurrent.futures
import contextlib
import datetime
import random
import re
import threading
import time

from e2e.harness import run
from e2e.harness.backups import EmptyServers, Tool, run_all
from e2e.harness.cluster import Cluster, Failure, fetch, free_ports, metric, wait_for
from e2e.harness.two_groups import OK, CheckingClient, expect, slot_of

ACCOUNTS = [f"account{n}" for n in range(12)]
BALANCE = 500_000_000_000  # beyond 32 bits, and it keeps its length: an RDB file has its digits
TRANSFER = "redis.call('decrby', KEYS[1], ARGV[1]) return redis.call('incrby', KEYS[2], ARGV[1])"


def group_of(key):
    return 1 + slot_of(key) * 3 // 1024


def transfer_until(cluster, stop, seed):
    rng, done = random.Random(seed), 0
    with CheckingClient(cluster, seed % 2) as client:
        while not stop.is_set():
            (source, target), amount = rng.sample(ACCOUNTS, 2), rng.randrange(1, 1000)
            if done % 2:
                run_all(client, [("EVAL", TRANSFER, 2, source, target, amount)])
            else:
                run_all(client, [("MULTI",), ("DECRBY", source, amount), ("INCRBY", target, amount), ("EXEC",)])
            done += 1
    return done


@contextlib.contextmanager
def transfers(test, cluster):
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        clients = [pool.submit(transfer_until, cluster, stop, test.random.randrange(1000) * 2 + n) for n in range(4)]
        try:
            yield
        finally:
            stop.set()
        test.add(transfers=sum(client.result() for client in clients))


@contextlib.contextmanager
def archive(tool):
    """Yields a function that returns the end of the restorable window."""
    address = f"127.0.0.1:{free_ports()}"
    process = tool.start("archive", "--interval", "1s", "--http", address)
    try:
        wait_for("the archive's start", lambda: fetch(address, "/livez")[0] == 200, 30)
        yield lambda: metric(address, "kdb_backup_window_end_timestamp_seconds")
    finally:
        process.terminate()
        tool.finish(process)


def time_text(seconds):
    return datetime.datetime.fromtimestamp(round(seconds, 3), datetime.timezone.utc).isoformat()


def check_sum(what, balances):
    expect(f"the accounts of {what}", len(balances), len(ACCOUNTS))
    expect(f"the sum of {what}", sum(balances), BALANCE * len(ACCOUNTS))
    return tuple(balances)


def exported(test, tool, *choice):
    """Returns the balances, or None for a time between marks that the log cannot date."""
    process = tool.start("export", "sum.rdb", "--db", 0, *choice)
    output = process.communicate()[0]
    if process.returncode != 0:
        if "cannot be restored" not in output:
            raise Failure(output)
        test.say(output.splitlines()[0])
        return None
    found = re.findall(rb"(account\d+)\x0c(\d{12})", (test.work / "sum.rdb").read_bytes())
    return check_sum(choice, [int(digits) for _, digits in sorted(found)])


def backup_rounds(test):
    expect("the groups of the accounts", {group_of(key) for key in ACCOUNTS}, {1, 2, 3})
    tool, marks = Tool(test, test.work / "store"), []
    with Cluster(test.build, test.work / "cluster", proxies=2, groups=3) as cluster:
        cluster.ctl_until_done("shard", "move", "2", "342-682", timeout=60)
        cluster.ctl_until_done("shard", "move", "3", "683-1023", timeout=60)
        tool.env["KDB_META"] = ",".join(process["address"] for process in cluster.processes("meta"))
        for proxy in range(2):
            with CheckingClient(cluster, proxy) as client:
                wait_for("rounds", lambda c=client: c.run("MSETNX", *(word for key in ACCOUNTS for word in (key, BALANCE)))[:1] == b":", 30)
        with archive(tool) as window_end, CheckingClient(cluster) as client:
            wait_for("the first window", lambda: window_end() > 0, 60, step=0.1)
            with transfers(test, cluster):
                backup = tool.run("create").split("backup ")[-1].split()[0]
                for _ in range(4):
                    run_all(client, [("EVAL", TRANSFER, 2, *ACCOUNTS[:2], 1)])  # so the marks differ even if the other clients stall
                    after = max([time.time(), *marks])
                    wait_for("a later mark", lambda after=after: window_end() > after, 60, step=0.1)
                    marks.append(window_end())
            other = next(key for key in map(str, range(100)) if group_of(key) != group_of("old"))
            client.check("SET old 1", OK)
            client.check(f"RENAME old {other}", OK)

    states = [exported(test, tool, "--backup", backup), *(exported(test, tool, "--at", time_text(mark)) for mark in marks)]
    expect("the backup and the marks differ", len(set(states) - {None}), len(states))
    between = [exported(test, tool, "--at", time_text(test.random.uniform(marks[0], marks[-1]))) for _ in range(5)]
    expect("a time between marks can be exported", any(between), True)
    tool.run("verify", "--deep", "--backup", backup)
    expect("the hits of the RENAME", tool.run("find", "rename").count("RENAME old in group"), 1)
    with EmptyServers(test, "restored", (1, 1)) as target:
        tool.run("restore", *target.flags, "--at", time_text(marks[1]))
        with target.client() as restored:
            expect("the restored balances", check_sum("the restore", list(map(int, restored.run("MGET", *sorted(ACCOUNTS))))), states[2])


run(backup_rounds)
