"""The running digest raises no alarm in healthy groups, and finds a replica that gives another result. kdbctl compare only reports."""

import json
import re
import signal
import time

from e2e.faults.hash_check_test import change_value
from e2e.harness import instrumented, run
from e2e.harness.cluster import Cluster, Failure, http, wait_for
from e2e.harness.quarantine import says_why
from e2e.harness.redis_client import Client

FLAGS = ["--log-keep=0", "--log-hold=1MiB", "--flush-log=1MiB", "--segment-size=1MiB"]
FOUND_WITHIN_S = 5


def write(test, client, prefix, count):
    for i in range(count):
        if client.run("SET", f"{prefix}:{i}", test.random.randbytes(50_000)) != b"+OK":
            raise Failure(f"SET {prefix}:{i}")


def a_follower(cluster, but=None):
    """During an election there may be none."""
    return wait_for("a follower", lambda: [m["name"] for m in cluster.members() if m["role"] == "follower" and m["name"] != but], 30)[0]


def no_alarm(cluster, after):
    """Waits until all members have agreed on what is applied now."""
    for gid in (1, 2):
        applied = cluster.leader(gid)["applied"]
        wait_for(f"group {gid} compares its digests after {after}",
                 lambda: cluster.metric(cluster.leader(gid)["name"], "kdb_digest_checked_index") >= applied, 30, step=0.1)
    for name in cluster.names("kv"):
        with open(cluster.process(name)["log"], encoding="utf-8") as log:
            if "digest check" in log.read() or cluster.metric(name, "kdb_digest_first_suspect_index"):
                raise Failure(f"{name} raised an alarm after {after}")


def compare(cluster, *args):
    reply = cluster.ctl("-o", "json", "compare", *args)
    return reply.returncode, json.loads(reply.stdout)


def stays_quiet(test, cluster, client):
    write(test, client, "key", 10)
    behind = a_follower(cluster)
    cluster.signal([behind], signal.SIGSTOP)
    write(test, client, "more", 400)
    cluster.signal([behind], signal.SIGCONT)
    wait_for("a snapshot", lambda: cluster.metric(behind, "kdb_snapshots_installed_total") > 0, 30)
    cluster.wait_ready()
    cluster.ctl_until_done("shard", "move", "2", "0-31")
    cluster.ctl_until_done("shard", "move", "1", "0-31")
    cluster.wait_restarted(cluster.kill([cluster.leader()["name"]]))
    cluster.wait_ready()
    write(test, client, "last", 2)
    no_alarm(cluster, "a snapshot, moves and a restart of the leader")
    code, groups = compare(cluster)
    if code != 0 or [(g["group"], g["result"]) for g in groups] != [(0, "equal"), (1, "equal"), (2, "equal")]:
        raise Failure(f"kdbctl compare of equal replicas: {code} {groups}")


def only_reports(cluster, name):
    member = next(m["id"] for m in cluster.members() if m["name"] == name)
    code, groups = compare(cluster, "1")
    if code != 1 or [m["id"] for m in groups[0]["members"] if m["differs_from_leader"]] != [member]:
        raise Failure(f"kdbctl compare does not name member {member}: {code} {groups}")
    cluster.make_leader(a_follower(cluster, but=name))
    no_alarm(cluster, "kdbctl compare and a change of leader")
    if cluster.metric(name, "kdb_quarantined"):
        raise Failure(f"kdbctl compare put {name} in quarantine")


def is_found(test, cluster, client, name):
    before = cluster.leader()["applied"]
    client.run("GETSET", "key:0", "new")
    began = time.monotonic()
    # A member updates its status once a tick, so the status may not include this write yet.
    after = before + 2 if instrumented.TIMED else max(before + 2, cluster.leader()["applied"])
    wait_for(f"{name} leaves service", lambda: cluster.metric(name, "kdb_quarantined") == 1, FOUND_WITHIN_S)
    test.say(f"{name} left service {time.monotonic() - began:.1f} s after its wrong result")
    says_why(test, cluster, name, "digest check")
    said = http(cluster.process(name)["admin"], "/readyz")[1]
    first = int(re.search(r"the first entry that may differ is (\d+)", said)[1])
    if not before - 5 <= first <= after or cluster.metric(name, "kdb_digest_first_suspect_index") != first:
        raise Failure(f"the wrong result came between the entries {before} and {after}, but {name} says: {said}")
    others = [n for n in cluster.names("kv") if n != name and cluster.metric(n, "kdb_quarantined")]
    if others or client.run("GET", "key:0") != b"new":
        raise Failure(f"the others do not serve; in quarantine: {others}")


def digest(test):
    with Cluster(test.build, test.work / "cluster", kv_flags=FLAGS, groups=2) as cluster, Client(cluster.port) as client:
        stays_quiet(test, cluster, client)
        name = a_follower(cluster)
        change_value(test, cluster, name, "key:0")
        cluster.wait_ready()
        only_reports(cluster, name)
        is_found(test, cluster, client, name)


if __name__ == "__main__":
    run(digest)
