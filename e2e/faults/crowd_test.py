"""Many clients send and ask for large values at once. They wait for each other, get no error, and no server needs more than the
default pod's memory."""

import binascii
import concurrent.futures
import os
import socket
import struct
import subprocess
import time

from e2e.harness import instrumented, kv_api_abuse as h2, run
from e2e.harness.cluster import PATIENCE_S, PATIENT_KV, Cluster, Failure, die_with_parent, wait_for
from e2e.harness.pod import MIB, POD, POD_MIB, PatientProxy, PeakMemory, fill_caches, pod_pids
from e2e.harness.redis_client import Client, command

VALUE = os.urandom(16_000_000)
SET = command("SET", "large", VALUE)
TOO_LARGE = b"-ERR the reply would be too large (setting max-output): ask for less at once\r\n"
FRAME_BYTES = 16 << 10


def expect(what, actual, wanted):
    if actual != wanted:
        raise Failure(f"{what}: {str(actual)[:200]}")


def connect(proxy):
    return Client(proxy.port, instrumented.seconds(PATIENCE_S))


def together(proxies, clients, each):
    """Runs each(proxy) on so many threads. Meanwhile another client's small commands must be answered."""
    with concurrent.futures.ThreadPoolExecutor(clients) as pool, connect(proxies[0]) as small:
        runs = [pool.submit(each, proxies[n % len(proxies)]) for n in range(clients)]
        while concurrent.futures.wait(runs, timeout=0.1).not_done:
            expect("a small command", small.pipeline([("SET", "small", 1), ("GET", "small")]), [b"+OK", b"1"])
        for each_run in runs:
            each_run.result()


def set_large(proxy):
    with connect(proxy) as client:
        client.send(SET)
        expect("SET", client.reply(), b"+OK")


def read_bulk(client):
    """In pieces, so that the test does not need the memory that the servers may not take."""
    expect("a value's length", client.reader.readline(), b"$%d\r\n" % len(VALUE))
    for at in range(0, len(VALUE), MIB):
        piece = VALUE[at:at + MIB]
        expect("a value", client.reader.read(len(piece)), piece)
    client.reader.readline()


def get_large(proxy):
    with connect(proxy) as client:
        client.send(command("GET", "large"))
        read_bulk(client)


def transaction(end, reply):
    def each(proxy):
        with connect(proxy) as client:
            expect("MULTI", client.run("MULTI"), b"+OK")
            for _ in range(2):
                client.send(SET)
                expect("a queued SET", client.reply(), b"+QUEUED")
            expect(end, client.run(end), reply)
    return each


def put_message():
    """A PutRequest of the KV API behind gRPC's prefix."""
    length = bytes(len(VALUE) >> shift & 127 | (128 if shift < 21 else 0) for shift in (0, 7, 14, 21))
    message = b"\x0a\x05large\x12" + length + VALUE
    return b"\0" + struct.pack(">I", len(message)) + message


PUT = put_message()


def put_large(proxy):
    """Keeps to HTTP/2's windows. Only a call that succeeds is answered with DATA."""
    with h2.connect(proxy.kv_api) as s, s.makefile("rb") as reader:
        s.settimeout(instrumented.seconds(PATIENCE_S))
        s.sendall(h2.HELLO + h2.frame(h2.HEADERS, h2.END_HEADERS, 1, h2.PUT))
        windows, sent = [65535, 65535], 0  # of the connection and the stream
        while True:
            while size := min(*windows, FRAME_BYTES, len(PUT) - sent):
                s.sendall(h2.frame(h2.DATA, h2.END_STREAM if sent + size == len(PUT) else 0, 1, PUT[sent:sent + size]))
                windows, sent = [window - size for window in windows], sent + size
            high, low, kind, flags, stream = struct.unpack(">BHBBI", reader.read(9))
            payload = reader.read(high << 16 | low)
            if kind == h2.DATA:
                return
            if kind == h2.WINDOW_UPDATE:
                windows[stream] += int.from_bytes(payload, "big")
            elif kind == h2.HEADERS and flags & h2.END_STREAM:
                raise Failure(f"Put failed: {payload}")


def beside_stalled_clients(proxy):
    """Some only announce a value, and others stop just before its end."""
    stalled = [Client(proxy.port) for _ in range(23)]
    try:
        for client in stalled[:20]:
            client.send(SET[:100])
        for client in stalled[20:]:
            client.send(SET[:-100])
        together([proxy], 2, set_large)
    finally:
        for client in stalled:
            client.socket.shutdown(socket.SHUT_RDWR)
            client.close()


def mget(keys, too_large):
    def each(proxy):
        with connect(proxy) as client:
            client.send(command("MGET", *keys))
            head = client.reader.readline()
            expect("MGET", head, TOO_LARGE if too_large else b"*%d\r\n" % len(keys))
            for _ in () if too_large else keys:
                read_bulk(client)
    return each


def benchmark(proxy, options):
    argv = ["redis-benchmark", "-q", "-p", str(proxy.port), *options.split()]
    done = subprocess.run(argv, capture_output=True, check=False, preexec_fn=die_with_parent)
    if done.returncode != 0:
        raise Failure(f"redis-benchmark {options}: {done.stderr}")


def one_group(test, proxies):
    if test.args.full:
        with connect(proxies[0]) as client:
            fill_caches(client)
        for options in ("-t set,get -d 4000 -r 100000 -n 100000 -P 16", "-t set -d 16000000 -c 40 -n 40 -r 10",
                        "-t set -d 16000000 -c 80 -n 80"):
            yield options, lambda options=options: benchmark(proxies[0], options)
    # Three replicas need long for each large write, so the short run has few of them.
    readers, writers = (80, 40) if test.args.full else (24, 4)
    yield f"{writers} SETs", lambda: together(proxies, writers, set_large)
    yield f"{writers} Puts", lambda: together(proxies, writers, put_large)
    yield f"{writers // 2} transactions", lambda: together(proxies, writers // 2, transaction("EXEC", [b"+OK", b"+OK"]))
    yield f"{readers} discarded transactions", lambda: together(proxies[:1], readers, transaction("DISCARD", b"+OK"))
    yield f"{readers} GETs", lambda: together(proxies[:1], readers, get_large)
    yield "MGETs of 128 MB", lambda: together(proxies, 2, mget(["large"] * 8, False))
    yield "stalled clients", lambda: beside_stalled_clients(proxies[0])


def three_groups(cluster, proxies):
    keys = ["large", "second", "third"]
    with connect(proxies[0]) as client:
        for gid, key in enumerate(keys[1:], 2):
            cluster.ctl_until_done("shard", "move", str(gid), str(binascii.crc_hqx(key.encode(), 0) % 16384 >> 4))
            wait_for(f"{key} to move", lambda key=key: client.run("RENAME", key, keys[0]) == b"-ERR no such key", 60)
        for key in keys:
            expect("SET", client.run("SET", key, VALUE), b"+OK")
    yield "MGETs of 32 MB from each group", lambda: together(proxies[:1], 4, mget(keys * 2, False))
    yield "an MGET of 128 MB from each group", lambda: together(proxies[:1], 1, mget(keys * 8, True))


def crowd(test):
    over = []
    with Cluster(test.build, test.work / "cluster", env=POD, kv_flags=PATIENT_KV, groups=test.args.groups) as cluster:
        with PatientProxy(test, cluster) as first, PatientProxy(test, cluster, 1) as second:
            proxies = [first, second]
            for title, scene in one_group(test, proxies) if test.args.groups == 1 else three_groups(cluster, proxies):
                began = time.monotonic()
                with PeakMemory(pod_pids(cluster, proxies)) as peak:
                    scene()
                test.say(f"{title}: {time.monotonic() - began:.1f} s, {peak.mib} MiB")
                if max(peak.mib.values()) > instrumented.memory(POD_MIB):
                    over.append(title)
    if over:
        raise Failure(f"more than {POD_MIB} MiB: {over}")


def add_arguments(parser):
    parser.add_argument("--full", action="store_true", help="full caches, more clients, and redis-benchmark")
    parser.add_argument("--groups", type=int, choices=(1, 3), default=1)


run(crowd, add_arguments)
