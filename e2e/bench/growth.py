"""The growth part: the CPU that a command takes in a small case and in a large one, and the catalog's traffic in a large cluster."""

import concurrent.futures
import contextlib
import dataclasses
import re
import subprocess

from e2e.bench import elements
from e2e.bench.clients import KEYS, VALUE_BYTES, NotMeasured, RespConnection, group_run
from e2e.bench.speed import in_turn
from e2e.bench.systems import Kdb, PatientKdb, running
from e2e.harness import procfs
from e2e.harness.cluster import GROUP_PORTS, PORTS, die_with_parent

FUNCTIONS = 200
GROUPS = 8
FACTOR = 10  # the large hash has this many times the fields of the small one
CATALOG_GROUPS, QUICK_CATALOG_GROUPS = 256, 32
CASES = ("small", "large")
PORTS_PER_BUILD = 2 * PORTS + GROUP_PORTS * (GROUPS - 1)
_CONNECTIONS, _PIPELINE = 50, 16
_FCALL_PIPELINE = 100
_FUNCTION = "".join(f"  if args[1] == 'set{n}' then redis.call('set', keys[1], args[2]) end\n" for n in range(8)) + "  return redis.call('get', keys[1])\n"
_SET_SIZE = 50_000
_FIELDS_PER_COMMAND = 50_000
_MOVE_TIMEOUT_S = 120


def library(size):
    """Its functions are f<size>_0, f<size>_1 and so on."""
    functions = "".join(f"redis.register_function('f{size}_{n}', function(keys, args)\n{_FUNCTION}end)\n" for n in range(size))
    return f"#!lua name=library{size}\n{functions}"


def catalog_bytes(table):
    """Takes the output of `kdb-sim traffic`. Its last row on the rebalance has what all kv servers receive."""
    rows = re.findall(r"^\| rebalance .*\| (\d+) \|$", table, re.MULTILINE)
    if not rows:
        raise NotMeasured(f"kdb-sim traffic printed no row on the rebalance: {table[-300:]!r}")
    return int(rows[-1])


def _load_hash(cluster, count):
    """Adding fields in random order would rewrite a page for each one. Sets that are scanned side by side give them in the hash's order."""
    sets = {f"set:{first}": range(first, min(first + _SET_SIZE, count)) for first in range(0, count, _SET_SIZE)}
    for key, numbers in sets.items():
        elements.fill(cluster.port, "SADD", key, numbers, _SET_SIZE)
    elements.fill_hash_from_sets(cluster.port, "hash", sets, _FIELDS_PER_COMMAND // len(sets))
    with RespConnection(cluster.port) as connection:
        connection.run("DEL", *sets)
        if (length := connection.run("HLEN", "hash")) != b":%d" % count:
            raise NotMeasured(f"the hash has {length[1:].decode()} fields, not {count}")
    cluster.settle()


def _warm(cluster):
    """Restarts first, so that the caches hold nothing of the sets."""
    cluster.stop()
    cluster.start(fresh=False)
    elements.read_hash(cluster.port, "hash")
    cluster.settle()


def _kv_cpu_s(cluster):
    return procfs.sample(cluster.pids()["kv-0"])["cpu_s"]


@dataclasses.dataclass(frozen=True)
class Bench:
    """`builds`: system name -> build directory. `fields` is the size of the small hash."""

    builds: dict
    directory: object
    port: int
    binary: object
    fields: int
    catalog_groups: int
    seconds: float
    repeats: int
    say: object

    def titles(self):
        """Step -> title."""
        return {"library": f"FCALL that reads, in a library of {FUNCTIONS} functions, against 1",
                "writing_library": f"FCALL that writes, in a library of {FUNCTIONS} functions, against 1",
                "groups": f"SET c={_CONNECTIONS} -P {_PIPELINE} on {GROUPS} groups, against 1",
                "hashes": f"HGET among {FACTOR * self.fields:,} fields, against {self.fields:,}",
                "catalog": f"catalog bytes in a rebalance from {self.catalog_groups // 2} to {self.catalog_groups} groups"}

    def library(self, arguments=""):
        with contextlib.ExitStack() as stack:
            loads = {}
            for name in self.builds:
                cluster = stack.enter_context(running(self._cluster(Kdb, name, "small")))
                for case, size in zip(CASES, (1, FUNCTIONS)):
                    with RespConnection(cluster.port) as connection:
                        connection.run("FUNCTION", "LOAD", library(size))
                    loads[name, case] = self._load(cluster, (f"FCALL f{size}_0 1 key {arguments}",) * _FCALL_PIPELINE, connections=1)
            return self._in_turn(loads)

    def writing_library(self):
        """Only a call that writes goes through the log, and so runs on the followers too."""
        return self.library("set0 @key")

    def groups(self):
        with contextlib.ExitStack() as stack:
            loads = {}
            for name in self.builds:
                for case, groups in zip(CASES, (1, GROUPS)):
                    cluster = stack.enter_context(running(self._cluster(Kdb, name, case, groups=groups)))
                    cluster.rebalance(_MOVE_TIMEOUT_S)
                    cluster.preload()
                    loads[name, case] = self._load(cluster, (f"SET @key {'x' * VALUE_BYTES}",) * _PIPELINE)
            return self._in_turn(loads)

    def hashes(self):
        """Counts only the CPU of the kv server, in a group of one member. A proxy's work does not depend on the size."""
        with contextlib.ExitStack() as stack:
            loads, clusters, counts = {}, [], []
            for name in self.builds:
                for case, count in zip(CASES, (self.fields, FACTOR * self.fields)):
                    cluster = stack.enter_context(running(self._cluster(PatientKdb, name, case)))
                    loads[name, case] = self._load(cluster, ("HGET hash @member",) * _PIPELINE, cpu_s=_kv_cpu_s, keys=count, refuse_empty=True)
                    clusters.append(cluster)
                    counts.append(count)
            pool = concurrent.futures.ThreadPoolExecutor(len(clusters))
            stack.callback(pool.shutdown, wait=False)
            list(pool.map(_load_hash, clusters, counts))
            for cluster in clusters:
                _warm(cluster)
            return self._in_turn(loads)

    def catalog(self):
        """The simulation is deterministic, so one run of each build is enough."""
        with contextlib.ExitStack() as stack:
            children = {}
            for name, build in self.builds.items():
                children[name] = stack.enter_context(subprocess.Popen(
                    [build / "bin/kdb-sim", "traffic", "--groups", str(self.catalog_groups)], stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, preexec_fn=die_with_parent))
                stack.callback(children[name].kill)
            return {name: catalog_bytes(child.communicate()[0]) for name, child in children.items()}

    def _cluster(self, kind, name, case, **options):
        port = self.port + list(self.builds).index(name) * PORTS_PER_BUILD + CASES.index(case) * PORTS
        return kind(self.directory / f"{name}-{case}", port, self.builds[name], **options)

    def _load(self, cluster, commands, connections=_CONNECTIONS, cpu_s=Kdb.cpu_s, keys=KEYS, refuse_empty=False):
        """Returns a function that makes one run."""
        def run(seconds):
            before = cpu_s(cluster)
            result = group_run(self.binary, cluster.port, commands, len(commands), connections, seconds, warm_up_s=0, keys=keys,
                               refuse_empty=refuse_empty)
            return result | {"cpu_us": (cpu_s(cluster) - before) / result["all_ops"] * 1e6}

        return run

    def _in_turn(self, loads):
        """Returns system name -> case -> runs."""
        runs = {name: {case: [] for case in CASES} for name in self.builds}
        for load in loads.values():
            load(self.seconds / 2)  # warms up
        for number in range(1, self.repeats + 1):
            for name, case in in_turn(loads, number):
                runs[name][case].append(run := loads[name, case](self.seconds))
                self.say(f"repeat {number}: {case} {name:8} {run['ops_per_s']:9.0f}/s  {run['cpu_us']:.1f} us of CPU each")
        return runs
