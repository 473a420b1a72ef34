"""Members of a shard group and of meta are replaced, added, moved and removed under load, and no acknowledged write is lost.

Each scene goes on where the last one ended: a server on an older copy of its directory is found out; it is wiped and replaced at
its own address; a fourth one is added and catches up by a snapshot; it moves to another address; the leader is removed; a meta
server is replaced. At the end all is killed and starts again.
"""

import pathlib
import shutil
import signal
import time

from e2e.harness import Load, run
from e2e.harness.cluster import Cluster, Failure, fetch, http, metric, wait_for
from e2e.harness.members import Server, ask, member, members, voters
from e2e.harness.snapshots import FLAGS, fill

ROLL_BACKS = 5  # at most, until one proves something


def refused(cluster, reason, *args, silent=False):
    """kdbctl member fails at once, says why, and changes nothing."""
    before = voters(cluster)
    result = ask(cluster, *args, silent=silent)
    if result.returncode == 0 or reason not in result.stderr:
        raise Failure(f"kdbctl member {args} should fail by {reason!r}: {result.stdout}{result.stderr}")
    if voters(cluster) != before:
        raise Failure(f"kdbctl member {args} failed and changed something")


def restart_on(cluster, name, directory=None):
    """The server is killed, and restarted on what is in this directory instead of its own; none: nothing."""
    data = pathlib.Path(cluster.process(name)["data"])
    cluster.signal([name], signal.SIGSTOP)
    data.rename(f"{data}.lost-{time.monotonic_ns()}")
    if directory is not None:
        directory.rename(data)
    cluster.wait_restarted(cluster.kill([name]), refuse=False)


def wipe(cluster, name):
    """It comes back on an empty directory, at its old address."""
    process = cluster.process(name)
    restart_on(cluster, name)
    wait_for(f"{name} passive", lambda: "passive" in fetch(process["admin"], "/readyz")[1], 20)
    return process["address"]


def catalog_follows(cluster, gid=1):
    """The catalog names the members that the group has."""
    want = sorted((m["id"], m["address"]) for m in members(cluster, gid))

    def same():
        return sorted((m["id"], m["address"]) for m in cluster.members(gid)) == want

    wait_for(f"the catalog following group {gid}", same, 10, step=0.1)


def roll_back(test, cluster):
    """A follower has acknowledged entries that its directory does not hold any more: its leader's next heartbeat tells. A new leader
    does not know what the last one was told: then it is done again. Returns its name.
    """
    for _ in range(ROLL_BACKS):
        leader = cluster.leader()["name"]
        name = test.random.choice([n for n in cluster.names("kv") if n != leader])
        if is_found_out(cluster, name):
            test.say(f"{name}, on an older copy of its directory, is in quarantine")
            return name
        test.say("the leader changed: this proves nothing")
    raise Failure(f"the leader changed each of {ROLL_BACKS} times that a follower was rolled back: nothing is proved")


def is_found_out(cluster, name):
    """Rolls it back. False: the leader changed meanwhile."""
    process = cluster.process(name)
    copy = pathlib.Path(f"{process['data']}.copy")
    cluster.signal([name], signal.SIGSTOP)
    shutil.copytree(process["data"], copy)
    cluster.signal([name], signal.SIGCONT)
    leader = cluster.leader()
    term = leader["term"]
    # The copy may hold entries that the follower has not acknowledged yet, but none beyond the leader's log.
    # The gauge may be a tick old, so only its next value counts.
    stale = cluster.metric(leader["name"], "kdb_raft_last_index")
    copied = wait_for("a new entry", lambda: (last := cluster.metric(leader["name"], "kdb_raft_last_index")) > stale and last, 20)

    def acknowledged_more():
        return any(m["address"] == process["address"] and m["match"] > copied for m in members(cluster))

    wait_for(f"{name} acknowledging", acknowledged_more, 20)
    restart_on(cluster, name, copy)

    def in_quarantine():
        return "this member acknowledged entry" in http(process["admin"], "/readyz")[1]

    wait_for(f"{name} in quarantine", lambda: in_quarantine() or cluster.leader()["term"] != term, 20)
    return in_quarantine()


def replace_wiped(test, cluster, name):
    address = wipe(cluster, name)
    old = voters(cluster)[address]
    refused(cluster, "a new or emptied directory there counts as a new member, so replace member", "add", 1, address)
    begin = time.monotonic()
    member(cluster, "replace", 1, old, address, "--wait")
    test.summary["replaced_s"] = round(time.monotonic() - begin, 2)
    now = voters(cluster)
    if now[address] <= old or len(now) != 3:
        raise Failure(f"member {old} at {address} was replaced, and the voters are {now}")
    test.say(f"{name}, wiped, is member {now[address]} instead of {old} after {test.summary['replaced_s']} s")
    catalog_follows(cluster)


def add_fourth(test, cluster, server):
    fill(cluster.redis_ports()[0], "base", 24)
    server.start()
    begin = time.monotonic()
    member(cluster, "add", 1, server.address, "--wait")
    test.summary["added_s"] = round(time.monotonic() - begin, 2)
    if not metric(server.admin, "kdb_snapshots_installed_total"):
        raise Failure("the fourth member caught up without a snapshot: nothing is proved")
    if len(voters(cluster)) != 4:
        raise Failure(f"a fourth member was added, and the voters are {voters(cluster)}")
    test.say(f"a fourth member votes after {test.summary['added_s']} s")
    catalog_follows(cluster)


def move(test, cluster, server):
    old, id_ = server.address, voters(cluster)[server.address]
    server.stop()
    server.move(4)
    server.start()
    member(cluster, "update", 1, id_, server.address)
    wait_for("the moved member ready", server.ready, 20)
    if voters(cluster).get(server.address) != id_:
        raise Failure(f"member {id_} moved to {server.address}, and the voters are {voters(cluster)}")
    test.say(f"member {id_} moved from {old} to {server.address}")
    catalog_follows(cluster)


def remove_leader(test, cluster):
    leader = cluster.leader()
    member(cluster, "remove", 1, leader["id"])
    if leader["address"] in voters(cluster):
        raise Failure(f"member {leader['id']} was removed, and the voters are {voters(cluster)}")
    member(cluster, "remove", 1, leader["id"])  # repeated
    test.say(f"the leader, member {leader['id']}, is removed")
    catalog_follows(cluster)
    refused(cluster, "ids are never reused", "add", 1, leader["address"])
    return leader["address"]


def replace_meta(test, cluster):
    leader = cluster.leader(0)["name"]
    name = test.random.choice([n for n in cluster.names("meta") if n != leader])
    address = wipe(cluster, name)
    old = voters(cluster, 0)[address]
    member(cluster, "replace", 0, old, address, "--wait")
    if voters(cluster, 0)[address] <= old:
        raise Failure(f"the voters of meta are {voters(cluster, 0)}")
    test.say(f"{name}, wiped, is member {voters(cluster, 0)[address]} of meta instead of {old}")
    catalog_follows(cluster, 0)
    # The new one counts: with it and one other, meta goes on.
    others = [n for n in cluster.names("meta") if n != name]
    wait_for(f"{name} ready", lambda: cluster.ready(name), 60)
    cluster.signal(others[:1], signal.SIGSTOP)
    cluster.ctl_until_done("member", "list", "0", timeout=30)  # without one of meta's first members
    cluster.signal(others[:1], signal.SIGCONT)


def bad_input(cluster, server):
    ids = voters(cluster)
    follower = next(m for m in members(cluster) if not m["leader"])
    meta = cluster.process("meta-0")["address"]
    refused(cluster, "there is no group 9: the groups are 1", "remove", 9, 1)
    refused(cluster, "group 1 has no member 77: its members are", "remove", 1, 77)
    refused(cluster, f"{meta} is the address of member", "add", 1, meta)
    refused(cluster, "does not answer: start it first; nothing was changed", "add", 1, "127.0.0.1:1", silent=True)
    refused(cluster, "use one that is in no group", "replace", 1, follower["id"], server.address)
    refused(cluster, "this is cluster", "--cluster=nobody", "remove", 1, follower["id"])
    refused(cluster, "not group 2 of cluster", f"--server={follower['address']}", "remove", 2, 1)
    if voters(cluster) != ids:
        raise Failure("something was changed")


def membership(test):
    with Cluster(test.build, test.work / "cluster", proxies=2, kv_flags=FLAGS) as cluster:
        load = Load(test, cluster, "load", connections=4).start()
        fourth = Server(cluster, 3)
        try:
            follower = roll_back(test, cluster)
            replace_wiped(test, cluster, follower)
            add_fourth(test, cluster, fourth)
            move(test, cluster, fourth)
            bad_input(cluster, fourth)
            removed = remove_leader(test, cluster)
            replace_meta(test, cluster)
            summary = load.stop()
            load.read_back()
            load.check()
            if summary["unknown"] or summary["refused"]:
                raise Failure(f"clients were disturbed: {summary}")
            # From the disks alone.
            fourth.kill()
            killed = cluster.kill(cluster.names())
            fourth.start()
            cluster.wait_restarted(killed, refuse=False)
            for process in cluster.processes():
                if process["address"] != removed:
                    wait_for(f"{process['name']} ready", lambda name=process["name"]: cluster.ready(name), 60)
            load.read_back()
            load.check()
            fourth.stop()
        finally:
            load.abandon()
            fourth.kill()
    test.summary["load"] = summary


if __name__ == "__main__":
    run(membership)
