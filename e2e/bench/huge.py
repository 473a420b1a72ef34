"""The huge part: a hash and a list of 10,000,000 elements on a group of one member. It measures writes to disk, CPU per
command, and commands that are too large to run."""

import concurrent.futures
import pathlib
import time

from e2e.bench import cleanup, closed_loop, elements
from e2e.bench.clients import Client, ErrorReply, NotMeasured, RespConnection, command
from e2e.bench.systems import PatientKdb
from e2e.harness import procfs

FACTOR = 10
POD_MIB = 512
_PER_COMMAND = 10_000
_PER_SCAN = 500
_SETS = [f"{{s}}set:{n}" for n in range(100)]  # they share the elements, and are much cheaper to build than one set
_LIST_STEP = 40  # fewer elements than a page holds
_CONNECTIONS, _PIPELINE = 50, 16
_SAMPLE_EVERY_S = 0.003
_ELEMENTS_PER_OP = 50  # elements for each command of a measured run
_LIMIT_WORDS = (b"op-memory", b"steps", b"reply would be too large")


def _kv(cluster):
    return cluster.processes()["kv-0"]


def _spent(cluster):
    """RocksDB flushes in its threads of high priority, and compacts in those of low priority."""
    pid = _kv(cluster)["pid"]
    written = procfs.written_by_thread(pid)
    if "rocksdb:high" not in written:
        raise NotMeasured("the kv server has no thread named rocksdb:high")
    return {"flushed": written["rocksdb:high"], "compacted": written.get("rocksdb:low", 0), "cpu_s": procfs.sample(pid)["cpu_s"]}


def _cost(cluster, work):
    """The kv server's bytes and CPU for `work`, with the compactions that follow. `work` returns its number of operations."""
    before = _spent(cluster)
    ops = work()
    cluster.settle()
    return {"ops": ops, **procfs.difference(before, _spent(cluster))}


def _table_bytes(cluster):
    return sum(path.stat().st_size for path in (pathlib.Path(_kv(cluster)["data"]) / "state").glob("*.sst"))


def _grow(cluster, verb, key, numbers):
    def work():
        elements.fill(cluster.port, verb, key, numbers, _PER_COMMAND)
        return len(numbers)

    return _cost(cluster, work)


def _loaded(cluster, load, ops):
    return _cost(cluster, lambda: closed_loop.run(cluster.port, load, _CONNECTIONS, _PIPELINE, ops=ops)["ops"])


def _warm(cluster, count):
    """Reads every page of the hash and the list."""
    elements.read_hash(cluster.port, "{h}hash")
    _loaded(cluster, elements.lindex("{l}list", count, _LIST_STEP), count // _LIST_STEP)


def _commands(cluster, count, ops):
    _warm(cluster, count)
    loads = {"HGET": (elements.on_member("HGET", "{h}hash", count, lines=2), ops),
             "LINDEX": (elements.lindex("{l}list", count), ops),
             f"LRANGE of {elements.RANGE}": (elements.ranges("LRANGE", "{l}list", count), ops // 4),
             "HSET": (elements.hset("{h}hash", count), ops)}
    return {title: _loaded(cluster, *load) for title, load in loads.items()}


def _length(port, *words):
    with RespConnection(port) as connection:
        return int(connection.run(*words)[1:])


def _single_fields(cluster, ops):
    return _loaded(cluster, elements.new_fields("{h}hash", _length(cluster.port, "HLEN", "{h}hash")), ops)


def _small(cluster, count):
    tenth = range(count // FACTOR)
    first = _grow(cluster, "HSET", "{h}hash", tenth)
    _grow(cluster, "RPUSH", "{l}list", tenth)
    return {"first": first, "small": _commands(cluster, len(tenth), count // _ELEMENTS_PER_OP)}


def _most_of_the_hash(cluster, count):
    """Builds the sets, and from them nine tenths of the hash. Returns the bytes of the sets on disk."""
    share = count // len(_SETS)
    for n, key in enumerate(_SETS):
        elements.fill(cluster.port, "SADD", key, range(n * share, (n + 1) * share), share)
    cluster.settle()
    sets_bytes = _table_bytes(cluster)
    elements.fill_hash_from_sets(cluster.port, "{h}hash", _SETS[:-len(_SETS) // FACTOR], _PER_SCAN)
    cluster.settle()
    return sets_bytes


def _large(cluster, count, sets_bytes):
    ops = count // _ELEMENTS_PER_OP
    last = _grow(cluster, "HSET", "{h}hash", range(_length(cluster.port, "HLEN", "{h}hash"), count))
    return {"last": last, "hash_bytes": _table_bytes(cluster) - sets_bytes, "single": _single_fields(cluster, 2 * ops),
            "list": _grow(cluster, "RPUSH", "{l}list", range(count)), "large": _commands(cluster, count, ops)}


def names_a_limit(reply):
    return isinstance(reply, ErrorReply) and any(word in reply for word in _LIMIT_WORDS)


def _first_line(port, words):
    with Client(port, PatientKdb.DEADLINE_S) as client:
        began = time.monotonic()
        client.send(command(*words))
        is_array = client.reader.peek(1).startswith(b"*")  # its elements may be far too many to read
        return client.reader.readline().rstrip() if is_array else client.reply(), time.monotonic() - began


def _watch_memory(pids, until):
    peak = dict.fromkeys(pids, 0)
    while True:
        peak = {name: max(peak[name], procfs.anonymous_bytes(pid)) for name, pid in pids.items()}
        if concurrent.futures.wait([until], _SAMPLE_EVERY_S).done:
            return peak


def _too_large(cluster, words):
    """Runs a command while another client sends one SET after the other."""
    pids = {"kv": cluster.pids()["kv-0"], "proxy": cluster.pids()["patient"]}
    with RespConnection(cluster.port, PatientKdb.DEADLINE_S) as other, concurrent.futures.ThreadPoolExecutor(2) as pool:
        waits = cleanup.lone_sets_ms(other, 1)
        keys, cpu_s = cluster.keys(), cluster.cpu_s()
        answer = pool.submit(_first_line, cluster.port, words)
        peak = pool.submit(_watch_memory, pids, answer)
        while not concurrent.futures.wait([answer], _SAMPLE_EVERY_S).done:
            waits += cleanup.lone_sets_ms(other, 1)
    reply, seconds = answer.result()
    return {"reply": reply.decode(), "names_a_limit": names_a_limit(reply), "seconds": seconds, "longest_set_ms": max(waits),
            "cpu_s": cluster.cpu_s() - cpu_s, "new_keys": cluster.keys() - keys, "peak_bytes": peak.result()}


def _in_a_pod(cluster, count, say):
    cluster.stop()
    cluster.start(fresh=False, env={"KDB_MEMORY_LIMIT": f"{POD_MIB}MiB"})
    cluster.settle()
    single = _single_fields(cluster, count // _ELEMENTS_PER_OP)  # also fills the caches
    figures = {"single_in_pod": single, "too_large": {}, "deletes": {}}
    say(f"one new field per command, in a pod: {single}")
    for title, words in {"HGETALL": ("HGETALL", "{h}hash"), "LRANGE 0 -1": ("LRANGE", "{l}list", 0, -1),
                         f"SUNIONSTORE of {len(_SETS)} sets": ("SUNIONSTORE", "{s}union", *_SETS)}.items():
        figures["too_large"][title] = _too_large(cluster, words)
        say(f"{title}: {figures['too_large'][title]}")
    for title, words in {"LTRIM to 100 elements": ("LTRIM", "{l}list", count // 2, count // 2 + 99),
                         "DEL of the hash": ("DEL", "{h}hash")}.items():
        cluster.settle()
        figures["deletes"][title] = cleanup.delete(cluster, *words)
        say(f"{title}: {figures['deletes'][title]}")
    return figures


def measure(cluster, count, say):
    """`cluster` is a PatientKdb. It is not running yet, and is stopped at the end."""
    count -= count % len(_SETS)
    try:
        cluster.start()
        figures = {"elements": count, **_small(cluster, count)}
        say(f"huge: measured with {count // FACTOR:,} elements")
        cluster.stop()
        cluster.start()
        figures |= _large(cluster, count, _most_of_the_hash(cluster, count))
        say(f"huge: measured with {count:,} elements")
        return figures | _in_a_pod(cluster, count, say)
    finally:
        cluster.stop()
