"""A function costs the same CPU in a large library as in a small one, and RQ's script empties a queue of 100,000 jobs."""

import statistics
import time

from e2e.harness import instrumented, run
from e2e.harness.cluster import PATIENCE_S, PATIENT_KV, Cluster, Failure
from e2e.harness.pod import PatientProxy
from e2e.harness.redis_client import Client
from e2e.harness.two_groups import expect

BODY = "  if args[1] == 'never' then redis.call('set', keys[1], constants[args[2]]) end\n" * 8 + "  return redis.call('incr', keys[1])\n"
# Each has a name, a number of functions and a number of constants.
LIBRARIES = (("small", 1, 0), ("wide", 200, 0), ("table", 1, 5000))
MOST_OVER_SMALL = 1.5
JOBS = 100_000
EMPTY = """
local jobs = redis.call('llen', KEYS[1])
for _ = 1, jobs do
  local job = 'job:' .. redis.call('lpop', KEYS[1])
  redis.call('del', job, job .. ':result')
  redis.call('del', job .. ':children')
end
return jobs"""


def library(name, functions, constants):
    table = ", ".join(f"name{n} = {n}" for n in range(constants))
    registered = "".join(f"redis.register_function('{name}{n}', function(keys, args)\n{BODY}end)\n" for n in range(functions))
    return f"#!lua name={name}\nlocal constants = {{{table}}}\n{registered}"


def cpu_ns(cluster):
    """Reads the clocks that clock_getcpuclockid names. They include threads that have ended."""
    return sum(time.clock_gettime_ns(~process["pid"] << 3 | 2) for process in cluster.processes("kv"))


def functions(test, cluster, client):
    for name, *sizes in LIBRARIES:
        expect("a load", client.run("FUNCTION", "LOAD", library(name, *sizes)), name.encode())
    took, calls = {name: [] for name, *_ in LIBRARIES}, 0
    for _ in range(7):
        for name, *_ in LIBRARIES:
            before = cpu_ns(cluster)
            for _ in range(20):
                calls += 100
                expect("a call", client.pipeline([("FCALL", f"{name}0", 1, "calls")] * 100)[-1], b":%d" % calls)
            took[name].append((cpu_ns(cluster) - before) // 2000)
    test.say(f"CPU of a call on three replicas, in ns: {took}")
    # Other work on the machine can double the CPU time, so only neighbouring samples are comparable.
    ratios = {name: statistics.median(ns / small for ns, small in zip(samples, took["small"])) for name, samples in took.items()}
    if max(ratios.values()) > MOST_OVER_SMALL:
        raise Failure(f"a call pays for its library: {ratios}")


def large_queue(client):
    client.run("SELECT", 1)
    for first in range(0, JOBS, 1000):
        ids = [f"{n:036}" for n in range(first, first + 1000)]
        client.pipeline([("RPUSH", "queue", *ids), *(("HSET", f"job:{job}", "data", "x" * 100) for job in ids)])
    expect("the emptied jobs", client.run("EVAL", EMPTY, 1, "queue"), b":%d" % JOBS)
    expect("the keys that are left", client.run("DBSIZE"), b":0")


def main(test):
    with (Cluster(test.build, test.work / "cluster", kv_flags=[*PATIENT_KV, "--op-memory=48MiB"]) as cluster,
          PatientProxy(test, cluster) as proxy, Client(proxy.port, instrumented.seconds(PATIENCE_S)) as client):
        functions(test, cluster, client)
        large_queue(client)


if __name__ == "__main__":
    run(main)
