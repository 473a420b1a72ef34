"""Servers with the sizes of the default pod and full caches run the largest commands, transactions and scripts, and none needs more
than that pod's memory. Slow scripts take turns with other clients, and expired keys do not pile up."""

import contextlib
import os
import subprocess
import time

from e2e.harness import instrumented, play_all, procfs, run
from e2e.harness.cluster import PATIENCE_S, PATIENT_KV, Cluster, Failure, die_with_parent
from e2e.harness.pod import MIB, POD, POD_MIB, PatientProxy, PeakMemory, fill_caches, pod_pids
from e2e.harness.redis_client import Client, ErrorReply, command

LARGEST = 16 * MIB
# The sine of 0 takes less time than it pays for. Ten empty loops would outlast the proxy's deadline.
ENDLESS = ("EVAL", "while true do math.sin(0) for _ = 1, 80 do end end", 0)


def transaction(commands):
    return [("MULTI",), *commands, ("EXEC",)]


def largest_requests():
    """Each is a title, a pipeline, and the words of the error that its last reply must be, if any."""
    value = os.urandom(LARGEST - 100)
    grow = "for i = 1, ARGV[1] do redis.call('setrange', 'grown:' .. i, 16000000, 'x') end"
    many = "for i = 1, ARGV[1] do redis.call('set', 'many:' .. i, '') end"
    hoard = "local t = {} for i = 1, 40 do t[i] = ('x'):rep(1e6) .. i end "
    return [
        ("12 SETBITs", [("SETBIT", f"day:{n}", 130_000_000, 1) for n in range(12)], None),
        ("MSET of 32 MiB", [("MSET", "a", value, "b", value)], None),
        ("SET with GET", [("SET", "a", value, "GET")], None),
        ("MGET of 128 MiB", [("MGET", *"abababab")], None),
        ("BITOP over 128 MiB", [("BITOP", "XOR", "c", *"abababab")], None),
        ("EXISTS of 5 million keys", [("EXISTS", *[b""] * 5_000_000)], None),
        ("12 GETDELs", [("GETDEL", f"day:{n}") for n in range(12)], None),
        ("MSETNX of 250,000 keys", [("MSETNX", *(word for n in range(250_000) for word in (f"nx:{n}", "")))], None),
        ("MSETNX of 1.7 million keys", [("MSETNX", *(word for n in range(1_700_000) for word in (n, "")))], b"op-memory"),
        ("a transaction of 32 MiB", transaction([("SET", "a", value), ("SET", "b", value)]), None),
        ("a transaction that writes 48 MB", transaction([("SETRANGE", f"copy:{n}", 16_000_000, "x") for n in range(3)]), None),
        ("one that writes 128 MiB", transaction([("COPY", "a", f"more:{n}") for n in range(8)]), b"op-memory"),
        ("one that reads 112 MiB", transaction([("PING",)] + [("GET", "a")] * 7), None),
        ("a script with 40 MB that writes 48", [("EVAL", hoard + grow, 0, 3)], None),
        ("a script that writes 128 MB", [("EVAL", grow, 0, 11)], b"op-memory"),
        ("a script that writes 110,000 keys", [("EVAL", many, 0, 110_000)], None),
        ("a script that asks for 128 MiB", [("EVAL", hoard + "return redis.call('mget', unpack(ARGV))", 0, *"abababab")], b"too large"),
    ]


def memory(test, cluster):
    over = []
    with PatientProxy(test, cluster) as proxy, Client(proxy.port, instrumented.seconds(PATIENCE_S)) as client:
        fill_caches(client)
        for title, pipeline, error in largest_requests():
            with PeakMemory(pod_pids(cluster, [proxy])) as peak:
                replies = client.pipeline(pipeline)
                client.run("DBSIZE")
                time.sleep(1)  # followers apply it, and RocksDB gets it, a little later
            errors = [reply for reply in replies if isinstance(reply, ErrorReply)]
            if bool(errors) != bool(error) or (error and error not in errors[0]):
                raise Failure(f"{title}: the errors are {errors}")
            test.say(f"{title}: {peak.mib} MiB")
            if max(peak.mib.values()) > instrumented.memory(POD_MIB):
                over.append(title)
    if over:
        raise Failure(f"more than {POD_MIB} MiB: {over}")


def slow_scripts(test, cluster):
    """Another client of the same proxy is served long before the scripts end."""
    leader = cluster.process(cluster.leader()["name"])["pid"]
    # Other programs stretch the scripts' time by varying amounts, but not their CPU time.
    clock = time.monotonic if instrumented.TIMED else lambda: procfs.cpu_seconds(leader)
    with contextlib.ExitStack() as stack:
        # Under a sanitizer or on a busy machine, these scripts outlast the usual deadline.
        fast = instrumented.TIMED and instrumented.SLOWDOWN == 1
        port = cluster.redis_ports()[0] if fast else stack.enter_context(PatientProxy(test, cluster)).port
        busy, other = (stack.enter_context(Client(port, instrumented.seconds(PATIENCE_S))) for _ in range(2))
        began = clock()
        busy.run(*ENDLESS)
        one = clock() - began
        reply = busy.pipeline(transaction([ENDLESS] * 20))[-1]
        if b"steps" not in reply or clock() - began > 6 * one:
            raise Failure(f"20 endless scripts in a transaction: {reply} after {clock() - began:.1f} s; one takes {one:.1f} s")
        busy.send(command(*ENDLESS) * 8)
        time.sleep(one / 2)
        began = clock()
        reply = other.run("SET", "k", 1)
        waited = clock() - began
        test.say(f"one endless script takes {one:.1f} s; behind 8 of them a SET takes {waited:.1f} s")
        if reply != b"+OK" or waited > 5 * one:
            raise Failure(f"a SET behind 8 endless scripts: {reply} after {waited:.1f} s; one takes {one:.1f} s")
        for _ in range(8):
            busy.reply()


def short_lives(test, cluster):
    port = cluster.redis_ports()[0]
    with Client(port) as client:
        client.pipeline([("FLUSHALL",), ("CONFIG", "RESETSTAT")])
        argv = ["redis-benchmark", "-p", str(port), "-c", "20", "-P", "32", "-n", "100000000", "-r", "2000000000",
                "SET", "k:__rand_int__", "v", "PX", "100"]
        with subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent) as load:
            try:
                time.sleep(instrumented.seconds(6))
                size, stats = client.pipeline([("DBSIZE",), ("INFO", "commandstats")])
            finally:
                load.terminate()
    written = int(stats.split(b"cmdstat_set:calls=")[1].split(b",")[0])
    test.say(f"{written} keys were written that live 100 ms; {int(size[1:])} are there")
    if int(size[1:]) > written / 2:
        raise Failure("expired keys pile up")


SCENES = {scene.__name__: scene for scene in (memory, slow_scripts, short_lives)}


def budgets(test):
    with Cluster(test.build, test.work / "cluster", env=POD, kv_flags=PATIENT_KV) as cluster:
        play_all(test, [lambda name=name: SCENES[name](test, cluster) for name in test.args.scenes])


run(budgets, lambda parser: parser.add_argument("--scenes", nargs="+", choices=SCENES, default=list(SCENES)))
