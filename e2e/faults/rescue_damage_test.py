"""The last survivor has a flipped bit. The plan finds it, and the rescue loses only the slots that it names: from a member that still
runs, and from one in quarantine. The directory of a stopped member supplies them, and stays as it is."""

import signal

from e2e.harness import run
from e2e.harness.cluster import wait_for
from e2e.harness.damage import ShortLogs, await_cut_log, await_quarantine, digests, flip, flip_in_table, write_values
from e2e.harness.deployment import kill, start
from e2e.harness.rescues import ACCEPT, await_no_leader, check_end, rescue_args
from e2e.harness.two_groups import expect, slot_of

FIRST_RECORD = 8192  # of a segment of the log


def damaged_slots(plan):
    [damage] = plan["damaged"]
    expect(f"a few slots, and nothing else in {damage}", (0 < len(damage["slots"]) < 50, damage["cut_short"], damage["lacks"]), (True, False, []))
    return set(damage["slots"])


def expect_values(client, values):
    got = client.pipeline([("GET", key) for key in values])
    expect("keys with other values", [key for key, value in zip(values, got) if value != values[key]], [])


def running_and_stopped(test, cluster, client, gid):
    """Returns the new group."""
    older = write_values(client, test.random)
    survivor, other, stopped = cluster.leader_first(gid)
    wait_for("all keys in the member that stops", lambda: stopped.metric("kdb_apply_keys") == len(older), 30)
    kill([stopped])
    newer = write_values(client, test.random, size=2000)
    await_cut_log(survivor)
    kill([other])
    flip_in_table(survivor)
    await_no_leader(cluster, gid)
    args = rescue_args(cluster, [gid], target := cluster.empty_group(1))
    slots = damaged_slots(cluster.ask(*args))
    cluster.refused("no copy has slots", *args, ACCEPT)
    cluster.refused("another process uses", *args, "--from", survivor.data, ACCEPT)
    cluster.refused("No such file", *args, "--from", stopped.data / "missing", ACCEPT)
    expect("abandoned groups after the refusals", cluster.ask("status")["abandoned"], [])

    before = digests(stopped.data)
    report = cluster.ask(*args, "--from", stopped.data, ACCEPT)
    [stand_in] = report["stand_ins"]
    expect(f"the source of the damaged slots in {report}", (stand_in["member"].endswith(stopped.name), set(stand_in["slots"]) <= slots), (True, True))
    expect("the stopped member's files", digests(stopped.data) == before, True)
    check_end(cluster, [gid])
    expect_values(client, {key: older[key] if slot_of(key) in stand_in["slots"] else newer[key] for key in newer})
    kill([survivor])
    return target


def quarantined(test, cluster, client, gid):
    """It also has a flipped bit in an entry that its state has applied."""
    values = write_values(client, test.random, size=2000)
    [member] = cluster.groups[gid]
    await_cut_log(member)
    member.signal(signal.SIGTERM)
    member.process.wait(60)
    flip_in_table(member)
    flip(min((member.data / "log").glob("*.wal")), FIRST_RECORD + 8)
    start([member])
    await_quarantine(member)
    before = digests(member.data, "*/*")
    report = cluster.ask(*rescue_args(cluster, [gid], cluster.empty_group(1)), "--empty", ACCEPT)
    slots = damaged_slots(report)
    expect("the empty slots", [set(part["slots"]) for part in report["parts"] if part["source"] == "EMPTY"], [slots])
    expect("the copy has a time", report["groups"][0]["copy"]["time_ms"] != "0", True)
    expect("the quarantined member's files", digests(member.data, "*/*") == before, True)
    check_end(cluster, [gid])
    expect_values(client, {key: None if slot_of(key) in slots else value for key, value in values.items()})


def rescues(test):
    with ShortLogs(test) as cluster:
        gid = cluster.add_group(3, "0-1023")
        with cluster.client() as client:
            quarantined(test, cluster, client, running_and_stopped(test, cluster, client, gid))


run(rescues)
