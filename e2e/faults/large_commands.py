"""Draws large commands of every family, for large_commands_test.py."""

import dataclasses
import math
import random
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from e2e.harness.pod import MIB
from e2e.harness.redis_client import Client

Command = Sequence[Any]
REQUEST_BYTES = 31 * MIB  # a little below max-request
MOST_ELEMENTS = 1_200_000  # the client would need too long for more
LONGEST = 1_000_000  # a little below max-key


@dataclasses.dataclass
class Case:
    """`make` returns a pipeline that uses a given number of elements, up to `count`. `setup` comes first, and has small commands."""

    title: str
    count: int
    make: Callable[[int], list[Command]]
    setup: Iterable[Command] = ()
    expires: bool = False  # the work begins when the database's keys expire


class Elements:
    """Different strings of one random size. With their framing, they add up to between half of `most_bytes` and all of it."""

    def __init__(self, rng: random.Random, most_bytes: int = REQUEST_BYTES, most: int = MOST_ELEMENTS, beside: int = 0) -> None:
        """`beside` counts the bytes of the other arguments that each element needs."""
        longest = rng.choice([32, 400, 400, 5000, LONGEST])
        self.size = round(math.exp(rng.uniform(math.log(8), math.log(longest))))
        self.count = min(most, int(most_bytes * rng.uniform(0.5, 1)) // (self.size + 12 + beside))
        self._filler = rng.randbytes(self.size).hex()[:self.size - 8].encode()

    def __str__(self) -> str:
        return f"elements of {self.size} bytes"

    def each(self, end: int, first: int = 0) -> Iterator[bytes]:
        """The order is scattered, so that the pages of a collection split in the middle."""
        return (b"%08x%s" % (n * 2654435761 % (1 << 32), self._filler) for n in range(first, end))

    def words(self, end: int, first: int = 0, before: Command = (), after: Command = ()) -> list[Any]:
        return [word for element in self.each(end, first) for word in (*before, element, *after)]

    def parts(self) -> Iterator[tuple[int, int]]:
        """Yields the end and the first of parts that make small commands."""
        step = max(1, MIB // (self.size + 100))
        return ((min(first + step, self.count), first) for first in range(0, self.count, step))

    def stored(self, *head: Any, before: Command = (), after: Command = ()) -> Iterator[Command]:
        return ((*head, *self.words(*part, before, after)) for part in self.parts())

    def keys(self, value: bytes, *expiry: Any) -> Iterator[Command]:
        return (("MSETEX", end - first, *self.words(end, first, after=[value]), *expiry) for end, first in self.parts())


def transaction(commands: Iterable[Command]) -> list[Command]:
    return [("MULTI",), *commands, ("EXEC",)]


def keys_with_events(_: random.Random) -> Case:
    """Each key is in three records and three events. This is the costliest use of a request's bytes."""
    def make(count: int) -> list[Command]:
        return [("MSETEX", count, *(word for n in range(count) for word in (b"%0180d" % n, 1)), "EX", 3600)]

    return Case("MSETEX with keys of 180 bytes", 150_000, make)


def many_keys(rng: random.Random) -> Case:
    value = b"v" * rng.choice([0, 0, 100, 3000, 100_000])
    keys, name = Elements(rng, most=300_000, beside=len(value) + 12), rng.choice(["MSET", "MSETNX", "MSETEX"])

    def make(count: int) -> list[Command]:
        pairs = keys.words(count, after=[value])
        return [(name, count, *pairs, "EX", 3600) if name == "MSETEX" else (name, *pairs)]

    return Case(f"{name}, {keys}, values of {len(value)}", keys.count, make)


def deletions(rng: random.Random) -> Case:
    keys, name = Elements(rng, most=260_000), rng.choice(["DEL", "UNLINK", "MSET"])
    after = ["new"] if name == "MSET" else []
    return Case(f"{name} of keys with a TTL, {keys}", keys.count, lambda n: [(name, *keys.words(n, after=after))], keys.keys(b"v", "EX", 3600))


def expiry(rng: random.Random) -> Case:
    value = b"v" * rng.choice([1, 4000])
    keys = Elements(rng, 160 * MIB, most=150_000, beside=len(value))
    end_ms = round(time.time() * 1000) + 2000 + keys.count * (keys.size + len(value) + 300) // 30_000
    return Case(f"expiry, {keys}, values of {len(value)}", keys.count, lambda _: [("DBSIZE",)], keys.keys(value, "PXAT", end_ms), expires=True)


def field_expiry(rng: random.Random) -> Case:
    fields = Elements(rng, most=300_000, beside=8)
    return Case(f"HSETEX and its expiry, {fields}", fields.count,
                lambda n: [("HSETEX", "c", "PX", 500, "FIELDS", n, *fields.words(n, after=["v"]))], expires=True)


# How an element is added to each type: the command, and the words before and after the element.
ADDS: dict[str, tuple[str, Command, Command]] = {
    "hash": ("HSET", (), ("v",)), "list": ("RPUSH", (), ()), "set": ("SADD", (), ()), "zset": ("ZADD", (1,), ()),
    "geo": ("GEOADD", (13.4, 52.5), ()),
}
# Commands on a large collection `c`. N stands for the number of elements.
USES = {
    "hash": ["HGETALL c", "HRANDFIELD c -N WITHVALUES", "HSCAN c 0 COUNT N", "COPY c d REPLACE", "DUMP c"],
    "list": ["LPOP c N", "LRANGE c 0 N", "LMPOP 1 c RIGHT COUNT N", "SORT c ALPHA LIMIT 0 N STORE d", "SORT c BY nosort GET # GET # LIMIT 0 N"],
    "set": ["SPOP c N", "SRANDMEMBER c -N", "SUNIONSTORE d c c", "SINTERSTORE d c c", "SDIFFSTORE d c none", "SUNION c c", "SORT c ALPHA"],
    "zset": ["ZPOPMIN c N", "ZRANGESTORE d c 0 N", "ZUNIONSTORE d 2 c c", "ZINTER 2 c c WITHSCORES", "ZREMRANGEBYRANK c 0 N"],
    "geo": ["GEOSEARCHSTORE d c FROMLONLAT 13.4 52.5 BYRADIUS 1 km COUNT N", "GEOSEARCH c FROMLONLAT 13.4 52.5 BYRADIUS 1 km COUNT N WITHCOORD"],
}


def filled(kind: str, elements: Elements) -> Iterator[Command]:
    name, before, after = ADDS[kind]
    return elements.stored(name, "{t}c", before=before, after=after)


def line(text: str, count: int) -> Command:
    """The keys `c`, `d` and `none` share a slot."""
    words = {"N": count, "-N": -count, **{key: "{t}" + key for key in ("c", "d", "none")}}
    return [words.get(word, word) for word in text.split()]


def additions(rng: random.Random) -> Case:
    elements, (name, before, after) = Elements(rng, beside=20), rng.choice([*ADDS.values(), ("PFADD", (), ())])
    return Case(f"{name}, {elements}", elements.count, lambda n: [(name, "c", *elements.words(n, 0, before, after))])


def removals(rng: random.Random) -> Case:
    elements, (kind, name) = Elements(rng, most=300_000), rng.choice([("hash", "HDEL"), ("set", "SREM"), ("zset", "ZREM")])
    return Case(f"{name}, {elements}", elements.count, lambda n: [(name, "{t}c", *elements.words(n))], filled(kind, elements))


def collections(rng: random.Random) -> Case:
    """These include SORT and set algebra."""
    elements, kind = Elements(rng, 64 * MIB, most=400_000), rng.choice(list(USES))
    use = rng.choice(USES[kind])
    return Case(f"{use}, {elements}", elements.count, lambda n: [line(use, n)], filled(kind, elements))


def restores(rng: random.Random, client: Client) -> Case:
    elements, kind = Elements(rng, 15 * MIB, most=400_000, beside=12), rng.choice(list(ADDS))
    return Case(f"RESTORE of a {kind}, {elements}", 1, lambda _: [("RESTORE", "d", 0, client.run("DUMP", "{t}c"), "REPLACE")],
                filled(kind, elements))


def streams(rng: random.Random) -> Case:
    elements = Elements(rng, 64 * MIB, most=100_000)
    use = rng.choice(["XREADGROUP GROUP g me COUNT N STREAMS c >", "XRANGE c - + COUNT N", "XINFO STREAM c FULL COUNT N", "XTRIM c MAXLEN 0"])
    setup = (("XADD", "{t}c", "*", "f", element) for element in elements.each(elements.count))
    return Case(f"{use}, {elements}", elements.count,
                lambda n: [line("XGROUP DESTROY c g", n), line("XGROUP CREATE c g 0", n), line(use, n), line("XAUTOCLAIM c g you 0 0 COUNT N", n)], setup)


def stream_entries(rng: random.Random) -> Case:
    fields = Elements(rng, beside=8)
    return Case(f"XADD, {fields}", fields.count, lambda n: [("XADD", "c", "*", *fields.words(n, after=["v"])), ("XREVRANGE", "c", "+", "-", "COUNT", 1)])


def documents(rng: random.Random) -> Case:
    elements = Elements(rng, 15 * MIB)
    member, brackets = rng.choice([(b'"%s"', b"[%s]"), (b'"%s":1', b"{%s}"), (b'{"%s":[1]}', b"[%s]")])
    use = rng.choice([("JSON.GET", "c", "$..*"), ("JSON.GET", "c", "INDENT", "    ", "NEWLINE", "\n", "$"), ("JSON.SET", "c", "$.*", "[1,2]"),
                      ("JSON.DEL", "c", "$.*"), ("JSON.NUMINCRBY", "c", "$..*", 1), ("JSON.RESP", "c"), ("JSON.MERGE", "c", "$", '{"a":1}')])
    return Case(f"JSON.SET and {use}, {elements}", elements.count,
                lambda n: [("JSON.SET", "c", "$", brackets % b",".join(member % element for element in elements.each(n))), use])


def many_documents(rng: random.Random) -> Case:
    keys = Elements(rng, most=260_000, beside=20)
    return Case(f"JSON.MSET, {keys}", keys.count, lambda n: [("JSON.MSET", *keys.words(n, before=(), after=["$", "[1]"]))])


# ARGV has the number of elements, and one of them.
SCRIPTS = {
    "sets keys": "for i = 1, n do redis.call('set', i .. e, 'v', 'ex', 3600) end",
    "fills a sorted set": "for i = 1, n do redis.call('zadd', 'c', i, i .. e) end",
    "sets and deletes values": "local v = e:rep(math.ceil(6e4 / #e)) for i = 1, n do redis.call('set', i, v) redis.call('del', i) end",
    "sets one key many times at once": "local t = {} for i = 1, math.min(n, 3000) do t[2 * i - 1], t[2 * i] = e, '' end redis.call('mset', unpack(t))",
    "returns a table": "local t = {} for i = 1, n do t[i] = i .. e end return t",
    "publishes": "for i = 1, n do redis.call('publish', 'channel', e) end",
    "hoards and writes": "local t = {} for i = 1, n do t[i] = i .. e redis.call('rpush', 'c', t[i]) end return #cjson.encode(t)",
}


def scripts(rng: random.Random) -> Case:
    elements, (title, body) = Elements(rng, 64 * MIB, most=300_000), rng.choice(list(SCRIPTS.items()))
    text = f"local n, e = tonumber(ARGV[1]), ARGV[2] {body}"
    return Case(f"a script that {title}, {elements}", elements.count, lambda n: [("EVAL", text, 0, n, *elements.each(1))])


def transactions(rng: random.Random) -> Case:
    elements = Elements(rng, beside=200)
    before, after = rng.choice([(["SET"], ["v", "EX", 3600]), (["SADD", "c"], []), (["XADD", "c", "*", "f"], []), (["RPUSH"], ["v"])])
    return Case(f"a transaction of {before[0]}, {elements}", elements.count,
                lambda n: transaction((*before, element, *after) for element in elements.each(n)))


def large_values(rng: random.Random) -> Case:
    size = rng.randrange(MIB, 16 * MIB)
    names = [f"{{t}}{n}" for n in range(160 * MIB // size)]
    makers: dict[str, Callable[[int], list[Command]]] = {
        "MGET": lambda n: [("MGET", *names[:n])],
        "BITOP": lambda n: [("BITOP", "XOR", "{t}d", *names[:n])],
        "a transaction of COPY": lambda n: transaction(("COPY", name, f"{name}:copy", "REPLACE") for name in names[:n]),
        "a transaction of GETDEL": lambda n: transaction(("GETDEL", name) for name in names[:n]),
    }
    title = rng.choice(list(makers))
    return Case(f"{title}, values of {size} bytes", len(names), makers[title], (("SETRANGE", name, size - 1, "x") for name in names))


def walks(rng: random.Random) -> Case:
    keys, use = Elements(rng, 140 * MIB, most=150_000), rng.choice(["KEYS *", "SCAN 0 COUNT N"])
    return Case(f"{use}, {keys}", keys.count, lambda n: [line(use, n)], keys.keys(b"v"))


def families(client: Client) -> dict[str, Callable[[random.Random], Case]]:
    plain = (keys_with_events, many_keys, deletions, expiry, field_expiry, additions, removals, collections, streams, stream_entries, documents,
             many_documents, scripts, transactions, large_values, walks)
    return {**{family.__name__: family for family in plain}, "restores": lambda rng: restores(rng, client)}
