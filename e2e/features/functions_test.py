"""Libraries of functions reach a group that gets slots later, and all groups agree after racing changes."""

import concurrent.futures

from e2e.harness import run
from e2e.harness.cluster import Cluster
from e2e.harness.two_groups import OK, CheckingClient, await_rounds, expect, slot_of

KEYS = ("near", "far")
READ = "redis.register_function{function_name='read', flags={'no-writes'}, callback=function(keys) return redis.call('get', keys[1]) end}"


def load(number):
    """The command that makes `store` write and return this number."""
    store = f"redis.register_function('store', function(keys) redis.call('set', keys[1], {number}) return {number} end)"
    return ("FUNCTION", "LOAD", "REPLACE", f"#!lua name=numbers\n{store}\n{READ}")


def calls():
    return [("FCALL", "store", 1, key) for key in KEYS]


def late_group(cluster, one, other):
    expect("a load in a transaction", one.pipeline([("MULTI",), load(1), ("EXEC",)])[-1], [b"numbers"])
    cluster.ctl_until_done("shard", "move", "2", str(slot_of("far")))
    expect("calls after a move", other.pipeline(calls()), [b":1", b":1"])
    other.check("FCALL_RO read 1 far", b"1")
    expect("a call in a transaction", other.transaction("FCALL store 1 far", "GET far"), [b":1", b"1"])
    await_rounds(cluster, KEYS)
    other.check("FCALL store 2 near far", b":1")
    expect("a change in a transaction", other.transaction("FUNCTION FLUSH")[:10], b"-CROSSSLOT")


def pipelines(one, other):
    dump = one.run("FUNCTION", "DUMP")
    replies = one.pipeline([load(2), *calls(), ("FUNCTION", "FLUSH"), *calls(), ("FUNCTION", "RESTORE", dump), *calls()])
    missing = b"-ERR Function not found"
    expect("changes in a pipeline", replies, [b"numbers", b":2", b":2", OK, missing, missing, OK, b":1", b":1"])
    one.check("FUNCTION DELETE numbers", OK)
    for key in KEYS:
        other.check(f"FCALL_RO read 1 {key}", missing)


def races(cluster, one, other):
    """Two proxies change the library while slot 0, whose owner orders the changes, moves."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        move = pool.submit(cluster.ctl_until_done, "shard", "move", "2", "0")

        def change(client, first):
            for number in range(first, first + 1000):
                expect("a racing load", client.run(*load(number)), b"numbers")
                if move.done():
                    break
            return b":%d" % number

        changes = [pool.submit(change, one, 1000), pool.submit(change, other, 2000)]
        last = [future.result() for future in changes]
        move.result()
    near, far = one.pipeline(calls())
    expect("the groups after racing loads", far, near)
    expect(f"{near} is one of the last loads, {last}", near in last, True)


def main(test):
    with (Cluster(test.build, test.work / "cluster", proxies=2, groups=2) as cluster,
          CheckingClient(cluster, 0) as one, CheckingClient(cluster, 1) as other):
        late_group(cluster, one, other)
        pipelines(one, other)
        races(cluster, one, other)


if __name__ == "__main__":
    run(main)
