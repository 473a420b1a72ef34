"""HOTKEYS and CLUSTER SLOT-STATS against Redis 8: the same errors, fields and types. Measured numbers differ."""

from e2e.clients import cluster_mode
from e2e.differential import page
from e2e.harness import run
from e2e.harness.cluster import Cluster, free_ports, wait_for
from e2e.harness.redis_client import Client
from e2e.harness.redis_server import RedisServer, redis_8
from e2e.harness.two_groups import expect

KEY, SLOT = "k3", 4576  # 16 of Redis's slots are one of ours, and the first of them gets its figures
METRICS = ("", "a b", "metrics 1", "metrics 0 cpu", "metrics 3 cpu", "metrics 2 cpu", "metrics 1 x", "metrics 2 cpu cpu", "metrics 2 net net",
           "metrics 2 net x", "METRICS 1 Cpu")
OPTIONS = ("", "x", "count", "count 0", "count 65", "count 1", "duration 0", "duration 1000001", "duration 1000", "sample 0", "sample x",
           "slots 0 1", "slots 2 1", "slots 1 16384", "slots 2 1 1", "slots 1 1 slots 1 2", f"slots 1 {SLOT}", "sample 2 slots 3 7 1 2")
SESSION = (f"set {KEY} " + "v" * 5000, "hotkeys start metrics 1 cpu", "hotkeys reset", "hotkeys get", "hotkeys stop", "hotkeys stop", "hotkeys get",
           "hotkeys reset", "hotkeys get")
SLOT_STATS = ("slotsrange 0 2", "slotsrange 16383 16383", "slotsrange 1 0", "slotsrange 0 16384", "slotsrange x 1", "slotsrange 0", "a b",
              "orderby", "orderby x", "orderby key-count limit 0", "orderby key-count limit", "orderby key-count asc desc",
              "orderby key-count limit 1 limit 1", "orderby KEY-COUNT asc", "orderby memory-bytes limit 2 asc")
MEASURED = page.listed("Measurements", (b"-us", b"-ms", b"bytes", b"-slots", b"-usec"))  # the ends of fields' names


def comparable(reply, measured=False):
    if not isinstance(reply.value, list):
        return reply.kind, None if measured and reply.kind == ":" else reply.value
    if not reply.value or reply.value[0].value not in (b"tracking-active", b"key-count"):
        return reply.kind, [comparable(element, measured) for element in reply.value]
    return reply.kind, [(name.value, comparable(value, name.value.endswith(MEASURED) and name.value != b"selected-slots"))
                        for name, value in reply.pairs() if not name.value.startswith(b"network-bytes")]


def lines():
    yield from ("hotkeys", "hotkeys x", "hotkeys get x", "command info hotkeys|get hotkeys|start hotkeys|help cluster|slot-stats")
    for words in (*METRICS, *(f"metrics 2 cpu net {option}" for option in OPTIONS)):
        yield from (f"hotkeys start {words}", *SESSION)
    yield from (f"cluster slot-stats {words}" for words in SLOT_STATS)


def main(test):
    port = free_ports(2)
    settings = {"save": "", "cluster-enabled": "yes", "cluster-port": port + 1, "cluster-slot-stats-enabled": "yes"}
    with RedisServer(redis_8(), test.work / "redis", settings, port), Client(port) as theirs:
        theirs.run("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        cluster = Cluster(test.build, test.work / "cluster", patient=True)
        cluster.demo_flags += ["--replicas", "1"]
        with cluster, cluster_mode.proxy(test, cluster) as proxy, Client(proxy) as ours:
            def ask(line):
                """Returns None while meta lacks the figures."""
                reply = ours.run_typed(*line.split())
                return None if reply.is_error() and (b"try again" in reply.value or b"from meta" in reply.value) else comparable(reply)

            wait_for("Redis's cluster", lambda: theirs.run("SET", KEY, 1) == b"+OK", 30)
            expect("SET", ours.run("SET", KEY, 1), b"+OK")
            of_key = f"cluster slot-stats slotsrange {SLOT} {SLOT}"
            wait_for("the key in a report", lambda: ask(of_key) == comparable(theirs.run_typed(*of_key.split())), 60)
            for version in (2, 3):
                ours.run("HELLO", version)
                theirs.run("HELLO", version)
                for line in lines():
                    expect(line, wait_for(line, lambda: ask(line), 30), comparable(theirs.run_typed(*line.split())))
                    test.add(commands=1)


run(main)
