"""Compares two servers without `kdb-backup compare`, because an import by SCAN shares that command's code."""

import time
from collections.abc import Sequence
from typing import Any

from e2e.follow.stage import Server
from e2e.harness.two_groups import expect

BATCH = 500
READS = {b"+string": ("GET",), b"+list": ("LRANGE", 0, -1), b"+set": ("SMEMBERS",), b"+zset": ("ZRANGE", 0, -1, "WITHSCORES"),
         b"+hash": ("HGETALL",), b"+stream": ("XRANGE", "-", "+"), b"+none": ("EXISTS",)}
Contents = dict[bytes, tuple[bytes, int, Any]]  # a key's type, expiry time and value


def _pairs(words: list[Any]) -> dict[Any, Any]:
    return dict(zip(words[::2], words[1::2]))


def _groups_of(server: Server, key: bytes) -> list[Any]:
    groups = []
    for group in map(_pairs, server.run("XINFO", "GROUPS", key)):
        name = group[b"name"]
        consumers = sorted(_pairs(one)[b"name"] for one in server.run("XINFO", "CONSUMERS", key, name))
        pending = [(entry, owner, deliveries) for entry, owner, _, deliveries in server.run("XPENDING", key, name, "-", "+", 10**6)]
        groups.append((name, group[b"last-delivered-id"], consumers, pending))
    return sorted(groups)


def _value_of(server: Server, key: bytes, kind: bytes, reply: Any) -> Any:
    if kind == b"+set":
        return sorted(reply)
    if kind == b"+zset":
        return [(member, float(score)) for member, score in _pairs(reply).items()]
    if kind == b"+stream":
        return _groups_of(server, key), _pairs(server.run("XINFO", "STREAM", key))[b"last-generated-id"], reply
    if kind == b"+hash":
        fields = _pairs(reply)
        times = server.run("HPEXPIRETIME", key, "FIELDS", len(fields), *fields) if fields else []
        return {field: (int(at[1:]), value) for (field, value), at in zip(fields.items(), times)}
    return reply


def contents_of(server: Server, database: int) -> Contents:
    """Nobody may write meanwhile. The connection ends in database 0."""
    contents = {}
    server.run("SELECT", database)  # a Redis Cluster may refuse it
    keys = server.run("KEYS", "*")
    for batch in (keys[first:first + BATCH] for first in range(0, len(keys), BATCH)):
        kinds = server.pipeline([("TYPE", key) for key in batch])
        replies = server.pipeline([(READS[kind][0], key, *READS[kind][1:]) for key, kind in zip(batch, kinds)])
        times = server.pipeline([("PEXPIRETIME", key) for key in batch])
        for key, kind, reply, at in zip(batch, kinds, replies, times):
            contents[key] = kind, int(at[1:]), _value_of(server, key, kind, reply)
    server.run("SELECT", 0)
    return contents


def _lasting(contents: Contents, until_ms: float) -> Contents:
    """Leaves out the keys and fields that may have expired while they were read."""
    def lasts(at: int) -> bool:
        return at == -1 or at > until_ms

    kept = {}
    for key, (kind, at, value) in contents.items():
        if kind == b"+hash":
            value = {field: pair for field, pair in value.items() if lasts(pair[0])}
        if lasts(at) and value != {}:
            kept[key] = kind, at, value
    return kept


def expect_same_contents(sources: Sequence[Server], target: Server, database: int = 0, target_database: int | None = None) -> int:
    """Returns the number of keys."""
    theirs = {key: value for source in sources for key, value in contents_of(source, database).items()}
    ours = contents_of(target, database if target_database is None else target_database)
    until_ms = 1000 * (time.time() + 1)
    theirs, ours = _lasting(theirs, until_ms), _lasting(ours, until_ms)
    for key in sorted(theirs.keys() | ours.keys()):
        expect(f"the key {key!r} of database {database}", ours.get(key), theirs.get(key))
    return len(theirs)


def libraries_of(server: Server) -> list[bytes]:
    return sorted(_pairs(library)[b"library_code"] for library in server.run("FUNCTION", "LIST", "WITHCODE"))
