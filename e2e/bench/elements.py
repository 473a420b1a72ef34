"""Large collections and the loads on them. Elements are numbered from 0."""

import itertools
import random

from e2e.bench.clients import NotMeasured, RespConnection, command
from e2e.bench.closed_loop import Load

RANGE = 100
VALUE_BYTES = 16
_MEMBER = b"m%012d"
_SPREAD = 0x9E3779B97F4A7C15  # an odd factor, so that values differ and hardly compress


def member(number):
    return _MEMBER % number


def _value(number):
    return number * _SPREAD % 2**64


# Command -> words per element, and a function that encodes them.
_ELEMENT = {"HSET": (2, lambda n: b"$13\r\nm%012d\r\n$16\r\n%016x\r\n" % (n, _value(n))),
            "RPUSH": (1, lambda n: b"$16\r\n%016x\r\n" % _value(n)),
            "SADD": (1, lambda n: b"$13\r\nm%012d\r\n" % n),
            "ZADD": (2, lambda n: b"$12\r\n%012d\r\n$13\r\nm%012d\r\n" % (n, n))}


def adding(verb, key, numbers):
    """One HSET, RPUSH, SADD or ZADD of these elements."""
    words, encode = _ELEMENT[verb]
    return b"*%d" % (2 + words * len(numbers)) + command(verb, key)[2:] + b"".join(map(encode, numbers))


def fill(port, verb, key, numbers, per_command):
    with RespConnection(port) as connection:
        for first in range(0, len(numbers), per_command):
            connection.send(adding(verb, key, numbers[first:first + per_command]))
            connection.reply()


def _scan(connection, key, cursor, count):
    """The next cursor, and the numbers of the members. They have one length, so they are read at once."""
    connection.send(command("SSCAN", key, cursor, "COUNT", count))
    if (first := connection.reader.readline()) != b"*2\r\n":
        raise NotMeasured(f"SSCAN returned {first!r}")
    cursor = connection.reply()
    members = connection.reader.read(int(connection.reader.readline()[1:]) * len(_ELEMENT["SADD"][1](0)))
    return cursor, list(map(int, members.replace(b"$13\r\nm", b"").split()))


def fill_hash_from_sets(port, key, sets, per_scan):
    """Adds the members of equally large sets as fields.

    Sets and hashes are ordered by the same hash. Scans that advance side by side therefore return fields of neighbouring pages,
    which are much cheaper to add than scattered ones."""
    cursors = dict.fromkeys(sets, b"0")
    with RespConnection(port) as connection:
        while cursors:
            scans = {name: _scan(connection, name, cursor, per_scan) for name, cursor in cursors.items()}
            cursors = {name: cursor for name, (cursor, _) in scans.items() if cursor != b"0"}
            if numbers := [number for _, found in scans.values() for number in found]:
                connection.send(adding("HSET", key, numbers))
                connection.reply()


def read_hash(port, key):
    """Makes the server read every page, and so fills its caches."""
    with RespConnection(port) as connection:
        cursor = None
        while cursor != b"0":
            cursor, _ = connection.run("HSCAN", key, cursor or 0, "MATCH", "none", "COUNT", 10_000)


def _below(count):
    draw = random.random  # several times as fast as randrange
    return lambda: int(draw() * count)


def _template(*words):
    """A command in which "@member" and "@value" are formats for one number each."""
    marks = {"@member": (b"?" * len(member(0)), _MEMBER), "@value": (b"!" * VALUE_BYTES, b"%016x")}
    encoded = command(*(marks[word][0] if word in marks else word for word in words))
    for mark, pattern in marks.values():
        encoded = encoded.replace(mark, pattern)
    return encoded


def on_member(verb, key, count, lines):
    """`verb key member`, with a random one of `count` members."""
    template, pick = _template(verb, key, "@member"), _below(count)
    return Load(lambda: template % pick(), lines)


def hset(key, count):
    template, pick = _template("HSET", key, "@member", "@value"), _below(count)
    return Load(lambda: template % (pick(), random.getrandbits(64)))


def new_fields(key, first):
    template, numbers = _template("HSET", key, "@member", "@value"), itertools.count(first)
    return Load(lambda: template % (next(numbers), random.getrandbits(64)))


def new_members(key, first):
    template, numbers = _template("SADD", key, "@member"), itertools.count(first)
    return Load(lambda: template % next(numbers))


def zincrby(key, count):
    """The increment is large enough to move a member to another page."""
    template, pick = _template("ZINCRBY", key, 10_000, "@member"), _below(count)
    return Load(lambda: template % pick(), lines=2)


def lindex(key, count, step=None):
    """Of random indexes, or of every `step`th one in turn."""
    start = b"*3" + command("LINDEX", key)[2:]
    pick = itertools.cycle(range(0, count, step)).__next__ if step else _below(count)

    def request():
        index = b"%d" % pick()
        return b"%s$%d\r\n%s\r\n" % (start, len(index), index)

    return Load(request, lines=2)


def ranges(verb, key, count):
    """LRANGE or ZRANGE of RANGE elements, from a random rank."""
    start, pick = b"*4" + command(verb, key)[2:], _below(count - RANGE)

    def request():
        rank = pick()
        first, last = b"%d" % rank, b"%d" % (rank + RANGE - 1)
        return b"%s$%d\r\n%s\r\n$%d\r\n%s\r\n" % (start, len(first), first, len(last), last)

    return Load(request, lines=1 + 2 * RANGE)


def zcount(key, count):
    """Counts half of the members."""
    pick = _below(count // 2)

    def request():
        low = pick()
        return command("ZCOUNT", key, low, low + count // 2)

    return Load(request)


def fixed(*words, lines):
    encoded = command(*words)
    return Load(lambda: encoded, lines)


def small(verb, keys, size):
    """HSET or ZADD to one of `keys` collections, which grow to `size` elements. Every command changes something."""
    key, pick = _below(keys), _below(size)
    name = b"%s:%%07d" % verb.encode()
    arguments = ("@member", "@value") if verb == "HSET" else ("#" * 9, "@member")
    template = _template(verb, name % 0, *arguments).replace(name % 0, name).replace(b"#" * 9, b"%09d")
    if verb == "HSET":
        return Load(lambda: template % (key(), pick(), random.getrandbits(64)))
    return Load(lambda: template % (key(), random.getrandbits(29), pick()))


def list_queue(key):
    """A push and a pop, sent together."""
    template = _template("RPUSH", key, "@value") + command("LPOP", key)
    return Load(lambda: template % random.getrandbits(64), lines=3, commands=2)


def sorted_queue(key, first):
    """ZADD of the highest score so far and ZPOPMIN, sent together."""
    template = _template("ZADD", key, "#" * 12, "@member").replace(b"#" * 12, b"%012d") + command("ZPOPMIN", key)
    numbers = itertools.count(first)
    return Load(lambda: template % ((next(numbers),) * 2), lines=6, commands=2)


def trimmed_stream(key, length):
    template = _template("XADD", key, "MAXLEN", "~", length, "*", "field", "@value")
    return Load(lambda: template % random.getrandbits(64), lines=2)


def stream_queue(key, group):
    """XADD and XREADGROUP of one entry, sent together. The entries stay pending."""
    template = (_template("XADD", key, "*", "field", "@value")
                + command("XREADGROUP", "GROUP", group, "worker", "COUNT", 1, "STREAMS", key, ">"))
    return Load(lambda: template % random.getrandbits(64), lines=15, commands=2)
