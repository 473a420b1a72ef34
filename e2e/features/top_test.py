"""kdbctl top, the metrics of databases, HOTKEYS and CLUSTER SLOT-STATS show where the weight is, also after a move and a flush."""

import json
import os

from e2e.clients import cluster_mode
from e2e.harness import run
from e2e.harness.cluster import Cluster, wait_for
from e2e.harness.redis_client import Client
from e2e.harness.two_groups import expect, slot_of

VALUE_BYTES = 48 << 10
HOT = "hot\x1b[2J"


def top(cluster):
    done = cluster.ctl("top", "-o", "json")
    return json.loads(done.stdout) if done.returncode == 0 else {"databases": [], "hot_keys": []}


def await_cache(cluster, gid, keys):
    def is_shown():
        return any((row["database"], row["gids"], row["keys"]) == (2, [gid], keys) and 1 <= row["bytes"] / (keys * VALUE_BYTES) < 1.1
                   for row in top(cluster)["databases"])

    wait_for(f"{keys} keys of database 2 in group {gid}", is_shown, 30)
    wait_for("the same in the metrics", lambda: sum(cluster.metric(name, "kdb_database_keys") for name in cluster.names("kv")) == keys, 30)


def sizes_follow_the_data(cluster, client):
    writes = [("SET", number, os.urandom(VALUE_BYTES)) for number in range(40)]
    client.pipeline([("SELECT", 2), *writes])
    await_cache(cluster, 1, 40)
    cluster.ctl_until_done("shard", "move", "2", "128")
    await_cache(cluster, 2, 40)
    client.pipeline([("FLUSHDB",), *writes[:5], ("SELECT", 0)])
    await_cache(cluster, 2, 5)


def reads_count_for_their_database(cluster, client):
    def has_load():
        client.pipeline([("SELECT", 3), *[("GET", number) for number in range(100)], ("SELECT", 0)])
        return any(row["database"] == 3 and row["load_us"] > 0 for row in top(cluster)["databases"])

    wait_for("load in database 3", has_load, 30)


def a_hot_key_shows(cluster, client):
    def page_with_hot_key():
        client.pipeline([("MULTI",), ("INCR", HOT), ("EXEC",)] * 50)
        page = top(cluster)
        return page["hot_keys"] and any(row["slot"] == slot_of(HOT) and row["load_us"] > 0 for row in page["slots"]) and page

    expect("HOTKEYS START", client.run("HOTKEYS", "START", "METRICS", 1, "NET"), b"+OK")
    hottest = wait_for("a hot key and its slot", page_with_hot_key, 30)["hot_keys"][0]
    expect("the hottest key", (hottest["key"], hottest["slot"], hottest["gid"]), (HOT, slot_of(HOT), 1))
    expect("the keys of HOTKEYS", client.run("HOTKEYS", "GET")[0][-1][::2], [HOT.encode()])

    def fullest_slot():
        reply = client.run("CLUSTER", "SLOT-STATS", "ORDERBY", "key-count", "LIMIT", 1)
        return isinstance(reply, list) and reply[0][1][1] == b":1" and reply[0][0]

    expect("the fullest slot", wait_for("the key in SLOT-STATS", fullest_slot, 30), b":%d" % (16 * slot_of(HOT)))


def main(test):
    cluster = Cluster(test.build, test.work / "cluster", groups=2, patient=True)
    cluster.demo_flags += ["--replicas", "1"]
    with cluster, cluster_mode.proxy(test, cluster) as port, Client(cluster.port) as plain, Client(port) as clustered:
        sizes_follow_the_data(cluster, plain)
        a_hot_key_shows(cluster, clustered)
        reads_count_for_their_database(cluster, plain)


run(main)
