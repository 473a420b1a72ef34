"""Leadership is transferred under load: no client sees an error; with --limit-ms, of the longest gaps between
acknowledgements the 99th percentile is below that. Then it is refused to members that could not take over at once, and the
leader is cordoned: another leads until the cordon lapses, whatever is killed meanwhile."""

import re
import signal
import time

from e2e.harness import instrumented, percentiles, run
from e2e.harness.bystanders import Bystanders, gap_arguments
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.members import members

SHORT_CORDON_S = 3 if instrumented.TIMED else 10  # the test must see the cordon before it lapses


def transfer_leader(test, cluster, clients, number):
    leader = cluster.leader()
    target = test.random.choice([m for m in cluster.members() if m["id"] != leader["id"]])
    begin = time.monotonic()
    cluster.ctl_until_done("transfer-leader", "1", str(target["id"]))  # on a busy machine it may lag for a moment
    wait_for("the new leader", lambda: cluster.leader()["id"] == target["id"], 5)
    time.sleep(0.5)
    gap = clients.gap_since(begin)
    test.say(f"transfer {number}: {leader['name']} -> {target['name']}, longest gap {gap:.0f} ms")
    return gap


def refused(cluster, target, reason, *options):
    result = cluster.ctl("transfer-leader", "1", str(target), *options)
    if result.returncode == 0 or not re.search(reason, result.stderr):
        raise Failure(f"a transfer to member {target} is not refused with '{reason}': {result}")


def refusals(test, cluster):
    """What makes no sense is refused at once, with the reason, and changes nothing."""
    leader = cluster.leader()
    follower = next(m for m in cluster.members() if m["id"] != leader["id"])
    for nobody in (0, 99):
        refused(cluster, nobody, f"node {nobody} is no member: the members are 1,2,3")
    refused(cluster, follower["id"], "not nobody: call a server of that cluster; nothing was changed", "--cluster=nobody")
    if cluster.ctl("transfer-leader", "1", str(leader["id"])).returncode != 0:
        raise Failure("a transfer to the leader itself is not OK")
    cluster.signal([follower["name"]], signal.SIGSTOP)
    try:
        wait_for("the leader to miss it", lambda: any(
            not m["active"] for m in members(cluster) if m["id"] == follower["id"]), 20)
        # The second reason applies once the leader has given up its connection.
        refused(cluster, follower["id"], f"node {follower['id']} (was not heard of lately|cannot be reached)")
    finally:
        cluster.signal([follower["name"]], signal.SIGCONT)
    if cluster.leader()["id"] == follower["id"]:
        raise Failure("a transfer that was refused was carried out")
    test.say("refused as it should be")


def cordon(cluster, gid, member, ttl, refused_by=None):
    result = cluster.ctl("cordon", str(gid), str(member), f"--ttl={ttl}")
    if (result.returncode != 0) != (refused_by is not None) or (refused_by or "") not in result.stderr:
        raise Failure(f"kdbctl cordon {gid} {member} --ttl={ttl}, expected {refused_by or 'OK'}: {result}")


def leader_knows(cluster, member, cordoned):
    wait_for(f"the leader to hear of member {member}: cordoned is {cordoned}", lambda: any(
        m["cordoned"] == cordoned for m in members(cluster) if m["id"] == member), 20)


def another_leads(cluster, gid, member):
    wait_for(f"member {member} of group {gid} handing over", lambda: cluster.leader(gid)["id"] != member, 10)


def cordons(test, cluster):
    old = cluster.leader()
    cordon(cluster, 1, old["id"], "10m")
    another_leads(cluster, 1, old["id"])
    leader_knows(cluster, old["id"], cordoned=True)
    refused(cluster, old["id"], f"node {old['id']} is cordoned")
    bad_cordons(cluster, old["id"])
    survives_restarts(cluster, old)
    lapses(test, cluster, old["id"])
    meta = cluster.leader(0)["id"]
    cordon(cluster, 0, meta, "10m")
    another_leads(cluster, 0, meta)
    cluster.ctl_until_done("uncordon", "0", str(meta))
    wait_for("meta without a cordon", lambda: not any(m["cordoned"] for m in cluster.members(0)), 10)
    test.say("cordons hold, and end")


def bad_cordons(cluster, cordoned):
    others = [m["id"] for m in cluster.members() if m["id"] != cordoned]
    cordon(cluster, 1, 99, "1m", "group 1 has no member 99")
    cordon(cluster, 7, 1, "1m", "there is no group 7")
    cordon(cluster, 1, cordoned, "2h", "a cordon can last 1 s to 3600 s")
    cordon(cluster, 1, others[0], "10m")
    cordon(cluster, 1, others[1], "1m", "no member would be left to lead group 1")
    if cluster.ctl("uncordon", "1", str(others[0])).returncode != 0:
        raise Failure("kdbctl uncordon failed")


def survives_restarts(cluster, member):
    """The member starts while meta is down, and knows; then all of meta starts anew, and knows."""
    metas = cluster.names("meta")
    cluster.signal(metas, signal.SIGSTOP)
    try:
        cluster.wait_restarted(cluster.kill([member["name"]]))
        wait_for(f"{member['name']} ready", lambda: cluster.ready(member["name"]), 30)
        wait_for("its cordon without meta", lambda: cluster.metric(member["name"], "kdb_raft_cordoned") == 1, 10)
    finally:
        cluster.signal(metas, signal.SIGCONT)
    cluster.wait_restarted(cluster.kill(metas))
    cluster.wait_ready()
    leader_knows(cluster, member["id"], cordoned=True)
    refused(cluster, member["id"], f"node {member['id']} is cordoned")


def lapses(test, cluster, member):
    """Cordoned anew, for a short time; then it may lead again, and does when it is asked to."""
    cluster.ctl_until_done("uncordon", "1", str(member))  # a repeated call shortens nothing
    leader_knows(cluster, member, cordoned=False)
    begin = time.monotonic()
    cordon(cluster, 1, member, f"{SHORT_CORDON_S}s")
    leader_knows(cluster, member, cordoned=True)
    cluster.ctl_until_done("transfer-leader", "1", str(member))
    test.summary["short_cordon_s"] = round(time.monotonic() - begin, 1)
    if time.monotonic() - begin < SHORT_CORDON_S:
        raise Failure(f"a cordon of {SHORT_CORDON_S} s ended after {test.summary['short_cordon_s']} s")
    if cluster.leader()["id"] != member:
        raise Failure("the member whose cordon has lapsed does not lead")


def transfer(test):
    gaps = []
    with Cluster(test.build, test.work / "cluster", proxies=2) as cluster:
        with Bystanders(test, cluster, connections=4) as clients:
            for number in range(test.args.rounds):
                gaps.append(transfer_leader(test, cluster, clients, number))
            cordons(test, cluster)
            refusals(test, cluster)
    test.summary.update(transfers=len(gaps), gap_ms=percentiles(gaps))
    clients.judge_planned(gaps)


run(transfer, gap_arguments(rounds=10))
