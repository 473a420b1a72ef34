"""Writes the commands of contents.py, describes what a cluster then holds, and compares a cluster with such a description."""

import functools
import hashlib
import os
import time

from e2e.harness import instrumented
from e2e.harness.backups import keys_of, run_all
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import Client, ErrorReply
from e2e.harness.two_groups import config_get
from e2e.releases.contents import SCRIPTS, TYPES_DATABASE, collections, flushed, script, unflushed

# Keys all over the slots, so that every group of a small cluster gets some.
PROBES = [f"probe:{i}" for i in range(32)]
HALVES = {1: list(range(512)), 2: list(range(512, 1024))}  # after a rebalance from group 1 to group 2


def compare(what, found, expected):
    if found != expected:
        raise Failure(f"{what}: {str(found)[:500]}, not {str(expected)[:500]}")


def slots_by_group(groups):
    """From the JSON of `kdbctl shard query`: gid -> slots in order."""
    return {g["gid"]: sorted(slot for run in g["slots"] for slot in range(run["first"], run["last"] + 1)) for g in groups}


def connect(port):
    return Client(port, timeout=instrumented.seconds(60))


def write(port, commands):
    with connect(port) as client:
        for words in commands:
            if isinstance(reply := client.run(*words), ErrorReply):
                raise Failure(f"{words[:2]}: {reply!r}")


def write_collections(port: int, part: str) -> None:
    with Client(port, instrumented.seconds(60)) as client:
        run_all(client, collections(part))


def read_collections(port: int) -> dict[str, str]:
    """By key: a hash of its type, its expiries and its elements."""
    with Client(port, instrumented.seconds(60)) as client:
        found = keys_of(client, [TYPES_DATABASE])
    return {key.decode(): hashlib.sha256(repr(value).encode()).hexdigest() for (_, key), value in found.items()}


def read_keys(client):
    """By key, all in Latin-1: the value and the expiry, in ms since 1970 or -1."""
    keys = {word for words in flushed(0) + unflushed() for word in words[1:]}
    found = {}
    for key in sorted(k if isinstance(k, bytes) else str(k).encode() for k in keys):
        if len(key) <= 1024 and (value := client.run("GET", key)) is not None:  # longer words are values
            expires = int(client.run("PEXPIRETIME", key)[1:])
            found[key.decode("latin-1")] = {"value": value.decode("latin-1"), "expires_ms": expires}
    return found


def run_script(client, sha, key):
    """The script's reply in the key's group. None: the group does not know the script."""
    reply = client.run("EVALSHA", sha, 1, key)
    return None if reply.startswith(b"-NOSCRIPT") else reply.decode("latin-1")


def read_events_setting(client):
    return config_get(client, "notify-keyspace-events")[1].decode()


def read_stored(port, filler_keys):
    """The keys, the scripts' replies by SHA-1, and the key events setting. The cluster has no other keys but the filler."""
    digests = [hashlib.sha1(script(name).encode()).hexdigest() for name in SCRIPTS]
    with connect(port) as client:
        keys = read_keys(client)
        compare("DBSIZE", client.run("DBSIZE"), b":%d" % (len(keys) + filler_keys))
        return {"keys": keys, "scripts": {sha: run_script(client, sha, PROBES[0]) for sha in digests},
                "events": read_events_setting(client), "filler": filler_keys}


def check_keys(client, keys, others):
    now_ms = time.time() * 1000
    alive = {key: k for key, k in keys.items() if k["expires_ms"] < 0 or k["expires_ms"] > now_ms}
    for key in keys:
        name = key.encode("latin-1")
        value, expires = (alive[key]["value"].encode("latin-1"), alive[key]["expires_ms"]) if key in alive else (None, -2)
        compare(f"GET {key!r}", client.run("GET", name), value)
        compare(f"PEXPIRETIME {key!r}", client.run("PEXPIRETIME", name), b":%d" % expires)
    count = len(alive) + others
    wait_for(f"DBSIZE is {count}", lambda: client.run("DBSIZE") == b":%d" % count, 20)


@functools.cache
def filler_exchange(first, end):
    """The bytes of an MGET of these filler keys, and of its reply. Parsing the reply would take longer than the servers need."""
    numbers = [b"%d" % n for n in range(first, end)]
    request = b"".join([b"$%d\r\nfiller:%b\r\n" % (len("filler:") + len(n), n) for n in numbers])
    reply = b"".join([b"$%d\r\n%b\r\n" % (len(n), n) for n in numbers])
    return b"*%d\r\n$4\r\nMGET\r\n%b" % (len(numbers) + 1, request), b"*%d\r\n%b" % (len(numbers), reply)


def check_filler(client, keys, sample, step=2000):
    """A sample is every tenth block. It includes the first, whose keys are in the look-up journal."""
    for first in range(0, keys, 10 * step if sample else step):
        request, rest = filler_exchange(first, min(first + step, keys))
        client.send(request)
        while rest:
            piece = client.reader.read1(len(rest))
            same = len(piece) if rest.startswith(piece) else len(os.path.commonprefix([piece, rest]))
            if not piece or same < len(piece):
                raise Failure(f"filler keys from {first}: the reply goes on with {piece[same:same + 200]}, not {rest[same:same + 200]}")
            rest = rest[same:]


def check_events(port, client, setting):
    """Every group follows the setting, which has the events of expired keys."""
    compare("notify-keyspace-events", read_events_setting(client), setting)
    with connect(port) as subscriber:
        subscriber.run("SUBSCRIBE", "__keyevent@0__:expired")
        for key in PROBES:
            compare(f"SET {key}", client.run("SET", key, "v", "PX", 1), b"+OK")
        missing = {key.encode() for key in PROBES}
        try:
            while missing:
                missing.discard(subscriber.reply()[2])
        except TimeoutError:
            raise Failure(f"no event says that these keys expired: {sorted(missing)}") from None


def check_stored(port, expected, others=0, sample=False):
    """`expected` is from read_stored; the first release had only keys. The cluster has `others` more keys."""
    with connect(port) as client:
        check_keys(client, expected["keys"], expected.get("filler", 0) + others)
        check_filler(client, expected.get("filler", 0), sample)
        for sha, reply in expected.get("scripts", {}).items():
            for key in PROBES:
                compare(f"EVALSHA {sha} 1 {key}", run_script(client, sha, key), reply)
        if "events" in expected:
            check_events(port, client, expected["events"])
    if "collections" in expected:
        compare("collections that differ", set(read_collections(port).items()) ^ set(expected["collections"].items()), set())
