"""Bad input for commands across shard groups, on servers with the default pod's sizes. Each gets the right answer or a clear error,
and writes nothing in part. Another client is served meanwhile.

Where the machine permits a mount namespace, the kv servers' directories are tmpfs, so that one can be made full.
"""

import concurrent.futures
import os
import signal
import socket
import struct
import time

from e2e.harness import instrumented, namespaces, play_all, run
from e2e.harness.cluster import PATIENCE_S, PATIENT_KV, Failure, wait_for
from e2e.harness.pod import POD, POD_MIB, PatientProxy, PeakMemory, pod_pids
from e2e.harness.redis_client import Client, ErrorReply, command
from e2e.harness.three_groups import SLOTS, await_no_loans, interleave, key_in, key_in_each, new_cluster
from e2e.harness.two_groups import OK, await_rounds, expect, slot_of

A, B, C = key_in_each("key")
SERVERS = {1: "kv-0", 2: "kv-2-0", 3: "kv-3-0"}
BYSTANDER = key_in(2, "bystander")  # this group is never full or stopped
ELEMENTS = 1_000_000
CROWD = 120_000  # more keys than a round fetches for a prefix that it has guessed
DISK_BYTES = 4 << 30


def transaction(client, *commands):
    return client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]


def expect_error(test, what, reply, words):
    if not isinstance(reply, ErrorReply) or not reply.startswith(b"-ERR") or words not in reply:
        raise Failure(f"{what}: {str(reply)[:300]}")
    test.say(f"{what}: {reply.decode()}")


def internal_commands(_, __, client):
    for name in ("kdb.run", "kdb.loan", "kdb.fetch"):
        for args in ([name, "x"], [name, "x", "y"]):
            expect(name, client.run(*args)[:20], b"-ERR unknown command")
            expect(f"{name} in a transaction", transaction(client, ("SET", A, 1), ("SET", C, 1), args)[:10], b"-EXECABORT")
            in_script = client.run("EVAL", "return redis.call(unpack(ARGV))", 2, A, C, *args)
            expect(f"{name} in a script: {in_script}", b"Unknown Redis command" in in_script, True)
    expect("written keys", client.run("EXISTS", A, C), b":0")


def all_slots(_, __, client):
    keys = list({slot_of(key): key for key in map(str, range(10_000))}.values())
    expect("the slots", len(keys), SLOTS)
    for count in (1, 2):
        expect("WATCH", client.run("WATCH", *keys[::2]), OK)
        expect("a transaction", transaction(client, *(("INCR", key) for key in keys)), [b":%d" % count] * SLOTS)
    expect("the values", client.run("MGET", *keys), [b"2"] * SLOTS)


def new_keys(test, _, client):
    """One script finds each key's name in the last one. The other never ends."""
    chase = "local key, n = ARGV[1], 0 while key do redis.call('incr', KEYS[1]) key, n = redis.call('get', key), n + 1 end return n"
    client.run("MSET", *(word for n in range(1000) for word in (f"link:{n}", f"link:{n + 1}")))
    expect("a short chain", client.run("EVAL", chase, 1, A, "link:980"), b":21")
    expect("a long chain", client.run("EVAL", chase, 1, A, "link:0"), b":1001")
    for first in range(0, CROWD, 5000):
        expect("more keys", client.run("MSET", *(word for n in range(first, first + 5000) for word in (f"link:{n}:other", 1))), OK)
    expect_error(test, "a long chain among many keys", client.run("EVAL", chase, 1, A, "link:0"), b"nothing was")
    expect("its counter", client.run("GET", A), b"1022")
    endless = "local n = 0 while true do n = n + 1 redis.call('set', 'new:' .. n, n) end"
    expect_error(test, "an endless script", client.run("EVAL", endless, 0), b"the script was stopped")
    expect("its keys", client.run("KEYS", "new:*"), [])


def long_list(test, _, client):
    def element(number):
        return b"%040d" % number

    for first in range(0, ELEMENTS, 20_000):
        client.run("RPUSH", A, *map(element, range(first, first + 20_000)))
    expect("LMOVE", client.run("LMOVE", A, C, "LEFT", "LEFT"), element(0))
    expect("LMOVE back", client.run("LMOVE", C, A, "LEFT", "RIGHT"), element(0))
    expect("its middle", transaction(client, ("LINDEX", A, ELEMENTS // 2), ("EXISTS", C)), [element(ELEMENTS // 2 + 1), b":0"])
    expect_error(test, "RENAME", client.run("RENAME", A, C), b"tag")
    expect("the lists", client.pipeline([("LLEN", A), ("LINDEX", A, -1), ("EXISTS", C)]), [b":%d" % ELEMENTS, element(0), b":0"])


def vanishing_clients(_, cluster, client):
    """Half of them leave while group 1 has lent its slot, and the round waits for the stopped home."""
    keys = key_in_each("vanished")  # no other scene uses them: these transactions may run after this scene ends
    increments = [("INCR", key) for key in keys]

    def vanish(after):
        with Client(cluster.port) as gone:
            gone.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            gone.send(b"".join(command(*args) for args in (["MULTI"], *increments, ["EXEC"])))
            time.sleep(after)

    for n in range(20):
        vanish(n / 10_000)
    cluster.signal([SERVERS[3]], signal.SIGSTOP)
    try:
        for _ in range(20):
            vanish(0.01)
    finally:
        cluster.signal([SERVERS[3]], signal.SIGCONT)
    wait_for("a transaction of a vanished client", lambda: client.run("EXISTS", keys[0]) == b":1", 20)
    counts = transaction(client, *increments)
    expect("the counters", counts, [counts[0]] * 3)
    expect("some transactions of vanished clients ran", counts[0] != b":1", True)


def full_lender(test, cluster, client):
    """The lender's file system shrinks until half of it is used, which is over the mark."""
    def resize(size, level):
        namespaces.mount("-o", f"remount,size={size}", str(directory))
        wait_for(f"disk level {level}", lambda: cluster.metric(SERVERS[1], "kdb_disk_level") == level, 30, step=0.1)

    if not namespaces.inside():
        return test.say("no mount namespace: the full lender is left out")
    directory = cluster.dir / SERVERS[1]
    client.run("MSET", A, 1, C, 1)
    disk = os.statvfs(directory)
    resize(2 * (disk.f_blocks - disk.f_bfree) * disk.f_frsize, 2)
    try:
        wait_for("a refused write", lambda: client.run("SET", A, 1).startswith(b"-OOM"), 10)
        expect("a transaction that adds data", transaction(client, ("SET", C, 2), ("SET", A, 2))[:4], b"-OOM")
        expect("a script that adds data", client.run("EVAL", "redis.call('mset', KEYS[1], 2, ARGV[1], 2)", 1, C, A)[:4], b"-OOM")
        expect("one that reads and deletes", transaction(client, ("MGET", A, C), ("DEL", A, C)), [[b"1", b"1"], b":2"])
    finally:
        resize(DISK_BYTES, 0)
    return wait_for("room", lambda: client.run("MSETNX", A, 3, C, 3) == b":1", 10)


def mount_disks(cluster):
    """kdbctl takes a directory for a demo's when demo.json is there."""
    cluster.dir.mkdir()
    (cluster.dir / "demo.json").write_text("{}\n")
    for name in SERVERS.values():
        (cluster.dir / name).mkdir()
        namespaces.mount("-t", "tmpfs", "-o", f"size={DISK_BYTES}", "kdb-test", str(cluster.dir / name))
    cluster.kv_flags += ["--disk-warn=30", "--disk-full=40"]


def play(test, cluster, proxy, scene):
    timeout, slowest = instrumented.seconds(PATIENCE_S), 0.0
    with Client(proxy.port, timeout) as client, Client(proxy.port, timeout) as bystander:
        expect("FLUSHALL", client.run("FLUSHALL"), OK)
        with PeakMemory(pod_pids(cluster, [proxy])) as peak, concurrent.futures.ThreadPoolExecutor(1) as pool:
            playing = pool.submit(scene, test, cluster, client)
            while concurrent.futures.wait([playing], timeout=0.02).not_done:
                began = time.monotonic()
                # It would get -TIMEOUT at the proxy's deadline.
                expect("another client", bystander.run("SET", BYSTANDER, 1), OK)
                slowest = max(slowest, time.monotonic() - began)
            playing.result()
    await_no_loans(cluster)
    test.say(f"{scene.__name__}: another client waited up to {slowest * 1000:.0f} ms; {peak.mib} MiB")
    expect(f"more than {POD_MIB} MiB", max(peak.mib.values()) > instrumented.memory(POD_MIB), False)


def loan_limits(test):
    cluster = new_cluster(test, env=POD, kv_flags=PATIENT_KV)
    if namespaces.inside():
        mount_disks(cluster)
    with cluster:
        interleave(cluster)
        await_rounds(cluster, [A, B, C])
        with PatientProxy(test, cluster) as proxy:
            scenes = (internal_commands, all_slots, vanishing_clients, full_lender, new_keys, long_list)
            play_all(test, [lambda scene=scene: play(test, cluster, proxy, scene) for scene in scenes])


if __name__ == "__main__":
    namespaces.enter("mount")
    run(loan_limits)
