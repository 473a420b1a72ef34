"""The commands that fill a kept data directory, in two parts: the first is flushed, the second is only in the raft log."""

import json
import random

FAR_MS = 4_102_444_800_000  # the year 2100
BINARY = bytes(range(256))
EVENTS = "xE"  # notify-keyspace-events, as CONFIG GET spells it
SCRIPTS = ("loaded", "evaluated", "loaded late", "evaluated late", "flushed")  # each returns its name
TYPES_DATABASE = 5  # has the collections
JOURNAL_KEYS = 500_000  # a replica with this many keys writes a look-up journal

_FILLER_STEP = 2000  # keys per command
_FILLER_SCRIPT = """
local words = {}
for i = tonumber(ARGV[1]), ARGV[2] - 1 do
  words[#words + 1] = 'filler:' .. i
  words[#words + 1] = tostring(i)
end
return redis.call('MSET', unpack(words))"""


def noise(size: int) -> bytes:
    """Does not compress, and is the same in every run."""
    return random.Random(1).randbytes(size)


def numbered(kibibytes: int) -> bytes:
    """Compresses well, but no two chunks are equal."""
    return b"".join(b"%04d" % i * 256 for i in range(kibibytes))


def script(name: str) -> str:
    return f"return '{name}'"


def filler(keys: int) -> list[tuple[object, ...]]:
    """Sets filler:0 to 0, filler:1 to 1, and so on. Scripts do it, so that the log stays short."""
    return [("EVAL", _FILLER_SCRIPT, 0, first, min(first + _FILLER_STEP, keys)) for first in range(0, keys, _FILLER_STEP)]


def journal_block() -> tuple[object, ...]:
    """Sets filler keys again, with enough look-ups for one block of the journal. Scripts make none."""
    return ("MSET", *(word for i in range(_FILLER_STEP) for word in (f"filler:{i}", i)))


def flushed(now_ms: int) -> list[tuple[object, ...]]:
    return [
        *(("SET", f"plain:{i}", f"value {i}") for i in range(200)),  # of as many slots
        *(("SET", f"expires:{i}", f"value {i}", "PXAT", FAR_MS + i) for i in range(50)),
        ("SET", BINARY, BINARY),
        ("SET", "empty", ""),
        ("SET", "large", noise(40_000)),  # has a file of its own
        ("SET", "long", b"a line of text\n" * 50_000),
        ("SET", "expired", "v", "PXAT", now_ms + 1000),  # before the second part
        ("SET", "expires-while-kept", "v", "PXAT", now_ms + 600_000),
        ("SET", "outlives-its-expiry", "v", "PXAT", FAR_MS),
        ("SET", "overwritten", "old"),
        ("SET", "overwritten:large", noise(33_000)),
        ("SET", "deleted", "old"),
        ("SET", "deleted:first", "old"),
        ("DEL", "deleted:first"),
        ("INCRBY", "number", 41),
        ("INCRBYFLOAT", "fraction", "0.1"),
        ("SET", "chunked", numbered(65)),
        ("SET", "chunked:expires", numbered(70), "PXAT", FAR_MS),
        ("SET", "chunked:changed", numbered(80)),
        ("SET", "chunked:replaced", numbered(66)),
        ("SCRIPT", "LOAD", script("flushed")),
        ("SCRIPT", "FLUSH"),
        ("SCRIPT", "LOAD", script("loaded")),
        ("EVAL", script("evaluated"), 0),
        ("CONFIG", "SET", "notify-keyspace-events", EVENTS),
    ]


def unflushed() -> list[tuple[object, ...]]:
    return [
        ("SET", "overwritten", "new", "PXAT", FAR_MS),
        ("SET", "overwritten:large", "small"),
        ("DEL", "deleted", "plain:0"),
        ("PERSIST", "outlives-its-expiry"),
        ("INCR", "number"),
        ("APPEND", "plain:1", " and more"),
        ("MSET", "several:a", "1", "several:b", "2"),
        ("SET", "late", noise(100)),
        ("PEXPIREAT", "late", FAR_MS),
        ("SETRANGE", "chunked:changed", 16_380, "across two chunks"),
        ("APPEND", "chunked:changed", "and a new one"),
        ("SET", "chunked:replaced", "small"),
        ("SET", "chunked:late", numbered(67)),
        ("SCRIPT", "LOAD", script("loaded late")),
        ("EVAL", script("evaluated late"), 0),
    ]


def collections(part: str) -> list[tuple[object, ...]]:
    """Every type, in its head and in pages, with fields that expire at once and in 2100."""
    commands: list[tuple[object, ...]] = [("SELECT", TYPES_DATABASE), ("PFADD", f"{part}:hll", "a", "b"),
                                          ("GEOADD", f"{part}:geo", 13.4, 52.5, "Berlin")]
    for size in (3, 300):
        name = f"{part}:{size}"
        pairs = [word for n in range(size) for word in (n, f"member {n}")]
        commands += [("RPUSH", f"{name}:list", *range(size)), ("SADD", f"{name}:set", *pairs), ("ZADD", f"{name}:zset", *pairs),
                     ("HSET", f"{name}:hash", *pairs), ("HPEXPIREAT", f"{name}:hash", FAR_MS, "FIELDS", 1, 1),
                     ("HPEXPIRE", f"{name}:hash", 1, "FIELDS", 1, 2), ("SPOP", f"{name}:set"),
                     *(("XADD", f"{name}:stream", n + 1, "f", n) for n in range(size)), ("XGROUP", "CREATE", f"{name}:stream", "g", 0),
                     ("XREADGROUP", "GROUP", "g", "c", "COUNT", 2, "STREAMS", f"{name}:stream", ">")]
    return commands


def documents(part: str) -> list[tuple[object, ...]]:
    """Small and large JSON documents, and a stream with a released entry and its own settings for producers."""
    commands: list[tuple[object, ...]] = [("SELECT", TYPES_DATABASE)]
    for size in (3, 3000):
        key = f"{part}:{size}:document"
        value = {"name": "Zo\u00eb", "price": 1.5, "sold": False, "note": None, "items": [{"id": n, "tags": ["a", "b"]} for n in range(size)]}
        commands += [("JSON.SET", key, "$", json.dumps(value)), ("JSON.NUMINCRBY", key, "$.price", 2), ("JSON.DEL", key, "$.items[1]"),
                     ("JSON.ARRAPPEND", key, "$.items[0].tags", '"c"'), ("PEXPIREAT", key, FAR_MS)]
    key = f"{part}:released"
    return [*commands, ("XADD", key, 1, "f", "v"), ("XCFGSET", key, "IDMP-MAXSIZE", 7), ("XGROUP", "CREATE", key, "g", 0),
            ("XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">"), ("XNACK", key, "g", "FAIL", "IDS", 1, "1-0"), ("SELECT", 0)]
