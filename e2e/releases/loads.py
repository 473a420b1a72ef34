"""The loads of downgrade_test.py. A feature that stores or logs something adds a function to LOADS.

A load returns the commands of its step n, each with the reply that the steps 1 to n imply. So a write that was lost or repeated fails
the next step. Each load has its own connection, and must work with both releases.
"""

import copy
from collections.abc import Callable
from typing import Any

from e2e.harness.ledger import key_in_slot
from e2e.harness.two_groups import OK, QUEUED
from e2e.releases.contents import FAR_MS
from e2e.releases.sharing import CACHES, QUEUE

# An error is given by its first word. A set holds the replies that the releases and feature versions may give.
Step = list[tuple[tuple[object, ...], object]]
Load = Callable[[int], Step]

# In STEADY_DATABASES, a load's keys begin with one of these hash tags. LOW and HIGH are in different groups, and MOVED migrates.
LOW, MOVED, HIGH = TAGS = [f"{{{key_in_slot(slot, 'load')}}}" for slot in (10, 500, 1000)]
BRIEF = 3  # the database whose keys expire during the test
FLUSHED = 11  # a database without keys
STEADY_DATABASES = [number for number in range(16) if number not in (*CACHES, BRIEF)]  # only commands change these
LIBRARY = "#!lua name=loads\nredis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)"
# A DUMP of Redis 8.8: a stream with IDMP-MAXSIZE 7, whose group g has released the entry 1-0.
RELEASED_ENTRY = bytes.fromhex(
    "1b0110000000000000000100000000000000001d1d0000000a0001010001010181660200010201000100018176020401ff0101000100000001010167"
    "000081ffffffffffffffff01000000000000000100000000000000000000000000000000000001000000000000000100000000000000004064070000"
    "000e0046e0be33407a7c31")
SETUP = [("FUNCTION", "LOAD", LIBRARY), ("ACL", "SETUSER", "clerk", "on", ">clerk-secret", "~*clerk", "+@all")]


def integer(n: int) -> bytes:
    return b":%d" % n


def strings(n: int) -> Step:
    return [*((("INCR", f"{tag}counter"), integer(n)) for tag in TAGS),
            (("APPEND", f"{MOVED}text", f"{n:500}"), integer(500 * n)),
            (("SETBIT", f"{HIGH}bits", n, 1), b":0"), (("BITCOUNT", f"{HIGH}bits"), integer(n))]


def collections(n: int) -> Step:
    return [(("RPUSH", f"{MOVED}list", n), integer(n)),
            (("HSET", f"{MOVED}hash", n, n), b":1"), (("HLEN", f"{MOVED}hash"), integer(n)),
            (("SADD", f"{LOW}set", n), b":1"), (("SCARD", f"{LOW}set"), integer(n)),
            (("ZADD", f"{HIGH}zset", n, n), b":1"), (("ZRANK", f"{HIGH}zset", n), integer(n - 1)),
            (("GEOADD", f"{HIGH}places", n % 180, 50, n), b":1"), (("ZCARD", f"{HIGH}places"), integer(n))]


def streams(n: int) -> Step:
    key, entry = f"{MOVED}stream".encode(), b"%d-0" % n
    return [(("XADD", key, entry, "f", "v"), entry),
            (("XGROUP", "CREATE", key, "g", 0), OK) if n == 1 else (("XACK", key, "g", n - 1), b":1"),
            (("XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">"), [[key, [[entry, [b"f", b"v"]]]]]), (("XLEN", key), integer(n))]


def lags(n: int) -> Step:
    """Feature version 16 lowers the group's count of read entries. Replicas must agree on the stored count."""
    key, entry = f"{MOVED}lagging", b"%d-0" % n
    return [(("XADD", key, "MAXLEN", 1, entry, "f", "v"), entry),
            (("XGROUP", "CREATE" if n == 1 else "SETID", key, "g", "$", "ENTRIESREAD", 9), OK),
            (("XSETID", key, entry, "ENTRIESADDED", 1), OK)]


def as_finalized(keys: dict[tuple[int, bytes], Any]) -> dict[tuple[int, bytes], Any]:
    """Returns the result of keys_of() as feature version 16 shows it: the group of lags() has read the one entry that was added."""
    keys = copy.deepcopy(keys)
    _, _, stream = keys[0, f"{MOVED}lagging".encode()]
    [group] = dict(stream)[b"groups"]
    for name, value in ((b"entries-read", b":1"), (b"lag", b":0")):
        group[group.index(name) + 1] = value
    return keys


def queues(n: int) -> Step:
    """Replicas must agree on what the script's commands store. The producers' ids outlast the test, which compares XINFO."""
    script = """
        redis.call('INCREX', KEYS[2], 'UBOUND', 100, 'SATURATE')
        redis.call('XADD', KEYS[1], 'IDMP', 'shop', ARGV[1], '*', 'f', 'v')
        redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'CLAIM', 0, 'STREAMS', KEYS[1], '>')
        redis.call('XNACK', KEYS[1], 'g', 'SILENT', 'IDS', 1, '1-0')
        redis.call('XCFGSET', KEYS[1], 'IDMP-DURATION', 86400)
        redis.call('XADD', KEYS[4], 'IDMPAUTO', 'shop', 'MAXLEN', 3, '*', 'f', ARGV[1])
        redis.call('XCFGSET', KEYS[4], 'IDMP-DURATION', 86400)
        redis.call('LMOVEM', KEYS[3], KEYS[3], 'LEFT', 'RIGHT', 'COUNT', 2, 'BULK')
        redis.call('BLMOVEM', KEYS[3], KEYS[3], 'RIGHT', 'LEFT', 0, 'EXACTLY', 3, 'OBO')
        return redis.call('RPUSH', KEYS[3], ARGV[1])"""
    keys = [f"{MOVED}{name}" for name in ("released", "bounded", "rotated", "produced")]
    return [(("RESTORE", keys[0], 0, RELEASED_ENTRY, "REPLACE"), OK), (("EVAL", script, len(keys), *keys, n), integer(n)),
            (("BLMOVEM", keys[2], f"{HIGH}unmoved", "LEFT", "LEFT", 0.01, "EXACTLY", n + 1, "BULK"), None),
            (("XREAD", "MAXCOUNT", 1, "STREAMS", keys[0], "$"), None),
            *(((name, 2, f"{LOW}no-set", f"{HIGH}no-set"), b":0") for name in ("SUNIONCARD", "SDIFFCARD"))]


def expiry(n: int) -> Step:
    return [(("SELECT", BRIEF), OK), (("SET", f"brief:{n}", n, "PX", 500), OK),
            (("HSET", "fields", n, n), b":1"), (("HPEXPIRE", "fields", 500, "FIELDS", 1, n), [b":1"]),
            (("PEXPIRETIME", "lasting"), integer(FAR_MS + n - 1 if n > 1 else -2)), (("SET", "lasting", n, "PXAT", FAR_MS + n), OK)]


def scripts(n: int) -> Step:
    return [(("EVAL", "return redis.call('INCR', KEYS[1])", 1, f"{LOW}evaluated"), integer(n)),
            (("FCALL", "count", 1, f"{MOVED}called"), integer(n))]


def script_time(n: int) -> Step:
    """The replies leave TIME out, because no step can predict it. Replicas must agree on the stored times."""
    stamp = "local now = table.concat(redis.call('TIME'), '.') for _, key in ipairs(KEYS) do redis.call('RPUSH', key, now) end "
    count = "return redis.call('TIME') and redis.call('LLEN', KEYS[1])"
    return [(("EVAL", stamp + count, 1, f"{MOVED}times"), integer(n)), (("EVAL_RO", count, 1, f"{MOVED}times"), integer(n)),
            (("EVAL", stamp + count, 2, f"{LOW}times", f"{HIGH}times"), integer(n))]


def cross_shard(n: int) -> Step:
    both = "return redis.call('INCR', KEYS[1]) + redis.call('INCR', KEYS[2])"
    return [(("MULTI",), OK), *((("INCR", f"{tag}account"), QUEUED) for tag in TAGS), (("EXEC",), [integer(n)] * len(TAGS)),
            (("EVAL", both, 2, f"{LOW}pair", f"{HIGH}pair"), integer(2 * n))]


def conditions(n: int) -> Step:
    """The condition fails, so the transaction has no effect."""
    return [(("MULTI",), OK), (("INCR", f"{MOVED}guarded"), QUEUED),
            (("EXEC", "XX", f"{TAGS[n % len(TAGS)]}no-guard"), None), (("EXISTS", f"{MOVED}guarded"), b":0")]


def waiters(n: int) -> Step:
    """The key stays registered after the wait, so the leader holds up DEL until the proxy has dropped the key."""
    key = f"{MOVED}signal".encode()
    return [(("RPUSH", key, n), b":1"), (("BLPOP", f"{LOW}no-signal", key, 0), [key, b"%d" % n]),
            (("BLPOP", key, 0.01), None), (("RPUSH", key, n), b":1"), (("DEL", key), b":1"),
            (("SELECT", FLUSHED), OK), (("FLUSHDB",), OK), (("SELECT", 0), OK)]


def documents(n: int) -> Step:
    script = """for _, key in ipairs(KEYS) do redis.call('JSON.SET', key, '$', '[' .. ARGV[1] .. ']') end
                return cjson.decode(redis.call('JSON.GET', KEYS[1]))[1]"""
    return [(("EVAL", script, 2, f"{MOVED}document", f"{HIGH}document", n), integer(n)),
            (("JSON.ARRAPPEND", f"{HIGH}document", "$", n), [b":2"])]


def users(n: int) -> Step:
    return [(("AUTH", "clerk", "clerk-secret"), OK), (("INCR", f"{HIGH}clerk"), integer(n)), (("SET", "forbidden", n), b"-NOPERM")]


def limits(n: int) -> Step:
    cached = (("SET", f"cached:{n}", "v" * 4000, "PXAT", FAR_MS), OK)
    return [*(command for database in CACHES for command in ((("SELECT", database), OK), cached)),
            (("SELECT", QUEUE), OK), (("SET", "refused", n), b"-OOM")]


LOADS: list[Load] = [strings, collections, streams, lags, queues, expiry, scripts, script_time, cross_shard, conditions, waiters, documents, users, limits]
