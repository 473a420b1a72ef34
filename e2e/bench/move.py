"""The move part: writes on moving slots, a scale-out beside Redis Cluster, and what more groups cost."""

import dataclasses
import json
import math
import random
import subprocess
import time

from e2e.bench import scale
from e2e.bench.clients import KEYS, VALUE_BYTES, NotMeasured, RedisBenchmark, RespConnection
from e2e.bench.systems import running
from e2e.harness import procfs
from e2e.harness.cluster import die_with_parent

CONNECTIONS = 50
PIPELINES = (1, 16)
LOADS = ("half", "full")
GROUPS = (1, 2, 4, 8)
LARGE_VALUE_BYTES = 500
# The clients that watch the scale-out for errors and pauses.
_WATCHERS, _WATCHERS_RATE = 10, 1000
_MOVE_TIMEOUT_S, _SCALE_OUT_TIMEOUT_S = 60, 600
_LAST_REPLY_S = 60


@dataclasses.dataclass(frozen=True)
class Sizes:
    seconds: float  # of a run without a move
    moves: int  # at each point; even, so that the slots end where they began
    keys: int  # under the writers
    scale_out_keys: int


FULL = Sizes(seconds=10, moves=6, keys=KEYS, scale_out_keys=2_000_000)
QUICK = Sizes(seconds=2, moves=2, keys=10_000, scale_out_keys=20_000)


@dataclasses.dataclass(frozen=True)
class Writers:
    """The clients of resp_move_bench. `rate`: SETs per second of all, 0 for no limit."""

    binary: str
    port: int
    keys: int
    connections: int = CONNECTIONS
    pipeline: int = 1
    rate: float = 0
    value_bytes: int = VALUE_BYTES

    def during(self, action):
        """Writes while `action` runs. Returns seconds, ops, errors, first_error, and each client's longest_ms."""
        argv = [str(self.binary)]
        for name in ("port", "keys", "connections", "pipeline", "rate", "value_bytes"):
            argv += [f"--{name.replace('_', '-')}", str(getattr(self, name))]
        with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              preexec_fn=die_with_parent) as child:
            try:
                if child.stdout.readline() == "ready\n":
                    action()
                child.terminate()
                out, errors = child.communicate(timeout=_LAST_REPLY_S)
            except subprocess.TimeoutExpired as error:
                raise NotMeasured(f"{error.cmd[0]} did not end within {error.timeout} s") from None
            finally:
                child.kill()
        if child.returncode != 0:
            raise NotMeasured(f"resp_move_bench failed ({child.returncode}): {errors.strip()[-300:]}")
        return json.loads(out)


def _load(port, keys, value_bytes, chunk=2000):
    """Values are random bytes: RocksDB would compress others, and Redis would send fewer."""
    rng = random.Random(1)
    with RespConnection(port) as connection:
        for start in range(0, keys, chunk):
            connection.set_all([(b"key:%012d" % i, rng.randbytes(value_bytes)) for i in range(start, min(start + chunk, keys))])


def _require_keys(system, keys):
    if (found := system.keys()) != keys:
        raise NotMeasured(f"{system.name} has {found:,} keys after the move, not {keys:,}")


def _point(cluster, writers, sizes):
    """A run without a move, then one for each move. All slots move, so every write is on a moving slot."""
    def move_to(gid):
        return lambda: cluster.ctl("--timeout", str(_MOVE_TIMEOUT_S), "shard", "move", str(gid), "0-1023")

    still = writers.during(lambda: time.sleep(sizes.seconds))
    return {"still": [still], "moving": [writers.during(move_to(2 - n % 2)) for n in range(sizes.moves)]}


def under_load(cluster, binary, sizes, say):
    """Point title -> its load, and the runs without and with a move. A move that does not end is NotMeasured."""
    points = {}
    with running(cluster):
        _load(cluster.port, sizes.keys, VALUE_BYTES)
        for pipeline in PIPELINES:
            writers = Writers(binary, cluster.port, sizes.keys, pipeline=pipeline)
            for load in ("full", "half"):
                title = f"SET c={CONNECTIONS}{f' -P {pipeline}' if pipeline > 1 else ''}, {load} load"
                point = points[title] = {"load": load, **_point(cluster, writers, sizes)}
                say(f"{title}: without a move {totals(point['still'])}, with {totals(point['moving'])}")
                writers = dataclasses.replace(writers, rate=totals(point["still"])["ops_per_s"] / 2)
        _require_keys(cluster, sizes.keys)
    return points


def _scale_out(system, binary, keys, say):
    _load(system.port, keys, LARGE_VALUE_BYTES)
    system.settle()
    writers = Writers(binary, system.port, keys, _WATCHERS, rate=_WATCHERS_RATE, value_bytes=LARGE_VALUE_BYTES)
    run = writers.during(lambda: system.rebalance(_SCALE_OUT_TIMEOUT_S))
    _require_keys(system, keys)
    say(f"{system.name}: 1 -> 2 groups with {keys:,} keys in {run['seconds']:.1f} s, {totals([run])}")
    return run


def scale_out(cluster, redis, binary, sizes, say):
    """From one group to two, on each system in turn."""
    keys = sizes.scale_out_keys
    with running(cluster):
        ours = _scale_out(cluster, binary, keys, say)
        memory = scale.memory(cluster)
    with running(redis):
        return {"keys": keys, "kdb": ours, "memory": memory, "redis": _scale_out(redis, binary, keys, say)}


def _cpu_s(cluster, kind=None):
    return sum(procfs.sample(p["pid"])["cpu_s"] for p in cluster.processes().values() if kind in (None, p["kind"]))


def _group_cost(cluster, groups, sizes):
    cluster.rebalance(_MOVE_TIMEOUT_S)
    _load(cluster.port, sizes.keys, VALUE_BYTES)
    before = _cpu_s(cluster, "kv")
    time.sleep(sizes.seconds)
    idle = (_cpu_s(cluster, "kv") - before) / sizes.seconds / groups
    benchmark = RedisBenchmark("set", CONNECTIONS, 16, sizes.keys)
    requests = benchmark.calibrate(cluster.port, sizes.seconds)
    before, before_kv = _cpu_s(cluster), _cpu_s(cluster, "kv")
    run = benchmark.run(cluster.port, requests)
    return {"groups": groups, "ops_per_s": run["ops_per_s"], "idle_cores": idle,
            "cpu_us": (_cpu_s(cluster) - before) / requests * 1e6, "kv_cpu_us": (_cpu_s(cluster, "kv") - before_kv) / requests * 1e6}


def group_costs(cluster_of, sizes, say):
    """`cluster_of(groups)` is a cluster that is not running yet."""
    costs = []
    for groups in GROUPS:
        with running(cluster_of(groups)) as cluster:
            costs.append(_group_cost(cluster, groups, sizes))
        say(f"groups: {costs[-1]}")
    return costs


def totals(runs):
    """A pause is the longest wait of one client in one run; the percentile is by nearest rank."""
    pauses = sorted(pause for run in runs for pause in run["longest_ms"])
    return {"ops_per_s": round(sum(run["ops"] for run in runs) / sum(run["seconds"] for run in runs), 1),
            "errors": sum(run["errors"] for run in runs),
            "pause_p99_ms": round(pauses[math.ceil(0.99 * len(pauses)) - 1], 1), "pause_max_ms": round(pauses[-1], 1)}


def rate_ratio(point):
    return totals(point["moving"])["ops_per_s"] / totals(point["still"])["ops_per_s"]


def summary(figures):
    """The figures that have a target: name -> value. The worst point of each load counts."""
    single = {}
    if points := list(figures.get("under_load", {}).values()):
        single["move_errors"] = sum(totals(point["moving"])["errors"] for point in points)
        for load in LOADS:
            chosen = [point for point in points if point["load"] == load]
            single[f"move_rate_{load}"] = min(rate_ratio(point) for point in chosen)
            single[f"move_pause_{load}_ms"] = max(totals(point["moving"])["pause_p99_ms"] for point in chosen)
    if out := figures.get("scale_out"):
        single |= {"scale_out_time": out["kdb"]["seconds"] / out["redis"]["seconds"], "scale_out_errors": out["kdb"]["errors"],
                   "scale_out_memory": out["memory"]["peak"] / out["memory"]["allowed"]}
    return single
