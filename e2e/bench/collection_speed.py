"""The speed part's section `collections`: hashes, lists, sets, sorted sets and streams beside Redis and Kvrocks, one system under load at a time."""

import contextlib
import dataclasses
import re
import statistics
import time

from e2e.bench import cleanup, closed_loop, elements
from e2e.bench.clients import NotMeasured, RespConnection, command
from e2e.bench.systems import wait_for

ELEMENTS = 1_000_000
POPS = 10_000_000
SECONDS = 3
PIPELINES = (1, 16)
_CONNECTIONS = 50
_PER_COMMAND = 100_000
_SMALL_KEYS, _SMALL_SIZE = 10_000, 10
_WAITING = 10_000  # elements in a queue
_QUEUE_CONNECTIONS = 10
_KVROCKS_POPS = 100_000  # its ZPOPMIN passes all earlier pops, so a run after more would take minutes
_WAKES = 200
_REST_S = 0.002


@dataclasses.dataclass(frozen=True)
class Sizes:
    elements: int
    pops: int
    seconds: float
    rounds: int  # repeats; the fields are named after their flags


@dataclasses.dataclass(frozen=True)
class Point:
    """`kind` is small, scattered or read. Kvrocks is left out where one command takes it time in proportion to the elements."""

    title: str
    kind: str
    load: closed_loop.Load
    on_kvrocks: bool = True
    most_ops: float = float("inf")


def points(count):
    changes = count // 5  # so that the set stays near its size
    return [
        Point("HSET, small hashes", "small", elements.small("HSET", _SMALL_KEYS, _SMALL_SIZE)),
        Point("ZADD, small sorted sets", "small", elements.small("ZADD", _SMALL_KEYS, _SMALL_SIZE)),
        Point("RPUSH and LPOP", "small", elements.list_queue("list")),
        Point("XADD MAXLEN ~", "small", elements.trimmed_stream("trimmed", _WAITING), on_kvrocks=False),  # it lacks ~
        Point("XADD and XREADGROUP", "small", elements.stream_queue("stream", "group")),
        Point("HSET", "scattered", elements.hset("hash", count)),
        Point("SADD", "scattered", elements.new_members("set", count), most_ops=changes),
        Point("SPOP", "scattered", elements.fixed("SPOP", "set", lines=2), on_kvrocks=False, most_ops=changes),
        Point("ZINCRBY", "scattered", elements.zincrby("zset", count)),
        Point("HGET", "read", elements.on_member("HGET", "hash", count, lines=2)),
        Point("ZSCORE", "read", elements.on_member("ZSCORE", "zset", count, lines=2)),
        Point("ZRANK", "read", elements.on_member("ZRANK", "zset", count, lines=1), on_kvrocks=False),
        Point("LINDEX", "read", elements.lindex("list", count)),
        Point(f"LRANGE of {elements.RANGE}", "read", elements.ranges("LRANGE", "list", count)),
        Point(f"ZRANGE of {elements.RANGE}", "read", elements.ranges("ZRANGE", "zset", count), on_kvrocks=False),
    ]


def _fill(systems, count, **keys):
    """`keys`: command -> key."""
    for system in systems.values():
        for verb, key in keys.items():
            elements.fill(system.port, verb, key, range(count), _PER_COMMAND)
        system.settle()


def _run(system, load, connections, pipeline, seconds, ops=float("inf"), writes=False):
    before = system.cpu_s()
    run = closed_loop.run(system.port, load, connections, pipeline, seconds, ops)
    if writes:
        system.settle()
    return {**run, "cpu_s": round(system.cpu_s() - before, 3)}


def _throughput(systems, sizes, say):
    _fill(systems, sizes.elements, HSET="hash", RPUSH="list", SADD="set", ZADD="zset")
    say(f"all systems hold four collections of {sizes.elements:,} elements")
    for system in systems.values():
        with RespConnection(system.port) as connection:
            connection.run("XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM")
    rows = {}
    chosen = points(sizes.elements)
    for number in range(sizes.rounds):
        for point in chosen:
            names = [name for name in systems if point.on_kvrocks or name != "kvrocks"]
            for name in names[::-1] if number % 2 else names:
                if point.kind == "read" and number == 0:
                    _run(systems[name], point.load, _CONNECTIONS, max(PIPELINES), sizes.seconds / 2)  # fills the caches
                for pipeline in PIPELINES:
                    run = _run(systems[name], point.load, _CONNECTIONS, pipeline, sizes.seconds, point.most_ops,
                               writes=point.kind != "read" and name != "redis")
                    row = rows.setdefault((point.title, pipeline),
                                          {"title": point.title, "kind": point.kind, "pipeline": pipeline, "runs": {}})
                    row["runs"].setdefault(name, []).append(run)
                    say(f"repeat {number + 1}: {point.title:24} -P {pipeline:<2} {name:8} {run['ops_per_s']:9.0f}/s")
    return list(rows.values())


def _ranks(systems, sizes, _say):
    count = sizes.elements // 10
    _fill(systems, count, SADD="ranks:set", ZADD="ranks:zset")
    loads = {"ZRANK": elements.on_member("ZRANK", "ranks:zset", count, lines=1), "ZCOUNT": elements.zcount("ranks:zset", count),
             "SRANDMEMBER": elements.fixed("SRANDMEMBER", "ranks:set", 1, lines=3)}  # Kvrocks returns an array even without a count
    return {title: {name: [_run(system, load, _CONNECTIONS, 1, sizes.seconds)] for name, system in systems.items()}
            for title, load in loads.items()}


def _deletes(systems, sizes, _say):
    """Uses the collections of the throughput step, if that has run."""
    middle = sizes.elements // 2
    commands = {"DEL of a hash": ("DEL", "hash"), "LTRIM to 100 elements": ("LTRIM", "list", middle, middle + 99)}
    figures = {title: {} for title in commands}
    for name, system in systems.items():
        with RespConnection(system.port) as connection:
            if connection.run("EXISTS", "hash") == b":0":
                _fill({name: system}, sizes.elements, HSET="hash", RPUSH="list")
            for title, words in commands.items():
                figures[title][name] = (cleanup.delete(system, *words) if name == "kdb"
                                        else {"command_ms": cleanup.timed_ms(connection, *words)})
                system.settle()
    return figures


def _wake(system):
    """Medians of a push until its waiter has the element, and of a SET. They take turns, each after the same rest."""
    sets, wakes = [], []
    with RespConnection(system.port) as pusher, RespConnection(system.port) as waiter:
        for _ in range(_WAKES):
            waiter.send(command("BLPOP", "jobs", 0))
            wait_for("BLPOP blocks", lambda: b"blocked_clients:1\r" in pusher.run("INFO", "clients"))
            time.sleep(_REST_S)
            sets += cleanup.lone_sets_ms(pusher, 1)
            time.sleep(_REST_S)
            began = time.perf_counter()
            pusher.send(command("RPUSH", "jobs", "job"))
            served = waiter.reply()
            wakes.append((time.perf_counter() - began) * 1000)
            if served != [b"jobs", b"job"] or pusher.reply() != b":1":
                raise NotMeasured(f"{system.name}: BLPOP returned {served}")
    return {"set_ms": statistics.median(sets), "wake_ms": statistics.median(wakes)}


def _wakes(systems, _sizes, _say):
    return {name: _wake(system) for name, system in systems.items()}


def _aged(system, push, pop, pops, seconds):
    """The queue's rate before and after `pops` more pops. Those go in bulk, to save time."""
    key, later = f"queue:{push}", 10**11  # above every earlier score

    def rate(first):
        load = elements.list_queue(key) if push == "RPUSH" else elements.sorted_queue(key, first)
        return _run(system, load, _QUEUE_CONNECTIONS, max(PIPELINES), seconds, writes=True)

    elements.fill(system.port, push, key, range(_WAITING), _WAITING)
    young = rate(_WAITING)
    with RespConnection(system.port) as connection:
        for first in range(later, later + pops, _WAITING):
            elements.fill(system.port, push, key, range(first, first + _WAITING), _WAITING)
            connection.run(pop, key, _WAITING)
    system.settle()
    return {"pops": pops, "young": young, "old": rate(2 * later)}


def _aged_stream(system, entries, seconds):
    """The rate of a trimmed stream before and after `entries` more. Scripts add those, to save time."""
    key, per_script = "queue:XADD", 1000
    script = f"for i = 1, {per_script} do redis.call('XADD', KEYS[1], 'MAXLEN', '~', {_WAITING}, '*', 'field', i) end return 1"

    def rate_after(count):
        with RespConnection(system.port) as connection:
            for _ in range(count // per_script):
                connection.run("EVAL", script, 1, key)
        system.settle()
        return _run(system, elements.trimmed_stream(key, _WAITING), _QUEUE_CONNECTIONS, max(PIPELINES), seconds, writes=True)

    return {"pops": entries, "young": rate_after(_WAITING), "old": rate_after(entries)}


def _queues(systems, sizes, _say):
    pops = {"kdb": sizes.pops, "kvrocks": min(sizes.pops, _KVROCKS_POPS)}
    queues = {f"{push} and {pop}": {name: _aged(systems[name], push, pop, pops[name], sizes.seconds) for name in pops if name in systems}
              for push, pop in (("RPUSH", "LPOP"), ("ZADD", "ZPOPMIN"))}
    return {**queues, "XADD MAXLEN ~": {"kdb": _aged_stream(systems["kdb"], sizes.pops, sizes.seconds)}}


STEPS = {"wakes": _wakes, "ranks": _ranks, "throughput": _throughput, "deletes": _deletes, "queues": _queues}


def measure(systems, sizes, only, say):
    """Figures and failures of the steps whose name matches `only`. The systems are not running yet, and are stopped at the end."""
    figures, failures = {"sizes": dataclasses.asdict(sizes)}, []
    with contextlib.ExitStack() as stack:
        for system in systems:
            stack.callback(system.stop)
            system.start()
        for name, step in STEPS.items():
            if not re.search(only, name):
                continue
            began = time.monotonic()
            try:
                figures[name] = step({system.name: system for system in systems}, sizes, say)
                say(f"collections, {name}: measured in {time.monotonic() - began:.0f} s")
            except (NotMeasured, OSError) as error:
                failures.append(f"collections, {name}: {error}")
                say(f"not measured: {failures[-1]}")
    return figures, failures
