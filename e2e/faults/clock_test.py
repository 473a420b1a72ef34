"""The clock of group 1 is a year ahead for some seconds. Afterwards rounds, holds, exports, restores and moves have the right times."""

import os
import re
import struct
import time

from e2e.harness import run
from e2e.harness.backups import EmptyServers, Tool, run_all
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.deployment import Deployment, addresses
from e2e.harness.two_groups import OK, expect

YEAR_S = 365 * 86400
LIFE_S = 3000
SLACK_S = 10
AHEAD, RIGHT = "{b}", "{a}"  # the tags of groups 1 and 2


def expect_due(what, found_s, due_s):
    if abs(found_s - due_s) > SLACK_S:
        raise Failure(f"{what} is due {found_s - due_s:.0f} s after its time")


def number(reply):
    return int((reply[0] if isinstance(reply, list) else reply)[1:])


def write(client, tag):
    run_all(client, [("SET", f"{tag}lock", "v", "EX", LIFE_S), ("HSET", f"{tag}hash", "f", "v"),
                     ("HEXPIRE", f"{tag}hash", LIFE_S, "FIELDS", 1, "f")])
    return time.time() + LIFE_S


def check(client, due_s):
    for prefix in due_s:
        expect_due(f"{prefix}lock", time.time() + number(client.run("TTL", f"{prefix}lock")), due_s[prefix])
        expect_due(f"{prefix}hash", number(client.run("HEXPIRETIME", f"{prefix}hash", "FIELDS", 1, "f")), due_s[prefix])
    expect("the key that expired in the jump", client.run("EXISTS", f"{AHEAD}early"), b":0")


def jump_and_return(shift, server, client):
    def set_clock(seconds):
        with open(shift, "r+b") as file:
            file.write(struct.pack("<q", seconds))

    set_clock(YEAR_S)
    wait_for("the jump of log time", lambda: client.run("EXISTS", f"{AHEAD}early") == b":0", 60, step=0.2)
    set_clock(0)
    wait_for("the lead's metric", lambda: server.metric("kdb_log_time_ahead_seconds") > YEAR_S - 60, 60, step=0.2)
    wait_for("a command across groups", lambda: client.run("MSETNX", f"{AHEAD}x", 1, f"{RIGHT}x", 1) in (b":0", b":1"), 60, step=0.2)


def check_hold(client):
    expect("the hold", client.run("CONFIG", "SET", "expiry-hold", 600), OK)
    run_all(client, [("SET", f"{tag}held", "v", "PX", 1) for tag in (AHEAD, RIGHT)])
    time.sleep(0.1)
    expect("its renewal", client.run("CONFIG", "SET", "expiry-hold", 600), OK)
    expect("a held key's move", client.run("RENAME", f"{AHEAD}held", f"{RIGHT}moved"), OK)
    expect("held keys", client.run("EXISTS", f"{RIGHT}held", f"{RIGHT}moved"), b":2")
    expect("its release", client.run("CONFIG", "SET", "expiry-hold", 0), OK)


def check_backup(test, cluster, due_s):
    tool = Tool(test, test.work / "store", addresses(cluster.meta))
    tool.run("create")
    tool.run("export", test.work / "dump.rdb")
    exported = (test.work / "dump.rdb").read_bytes()
    for prefix, wanted_s in due_s.items():
        found = re.search(b"\xfc(.{8})\x00." + re.escape(f"{prefix}lock".encode()), exported, re.DOTALL)
        expect_due(f"the exported {prefix}lock", struct.unpack("<q", found[1])[0] / 1000 if found else 0, wanted_s)
    with EmptyServers(test, "restored", (1,)) as servers:
        tool.run("restore", *servers.flags)
        with servers.client() as client:
            check(client, due_s)
    check_restore_behind(test, tool, due_s)


def check_restore_behind(test, tool, due_s):
    """The backup is dated after the clock of the new kv server."""
    shift = test.work / "shift-behind"
    shift.write_bytes(struct.pack("<q", -LIFE_S))
    servers = EmptyServers(test, "behind", (1,), env={"KDB_CLOCK_SHIFT_FILE": str(shift)})
    servers.programs["kv"] = test.build / "shifted_clock/kdb-kv"
    with servers:
        tool.run("restore", *servers.flags)
        with servers.client() as client:
            for prefix, wanted_s in due_s.items():
                ttl_s = number(client.run("TTL", f"{prefix}lock"))
                if not wanted_s - time.time() - SLACK_S <= ttl_s <= LIFE_S + SLACK_S:
                    raise Failure(f"{prefix}lock has a TTL of {ttl_s} s after a restore behind the backup")
        if (lead_s := servers.metric("kv-1-0", "kdb_log_time_ahead_seconds")) > SLACK_S:
            raise Failure(f"the restore has taken log time {lead_s} s ahead")


def main(test):
    shift = test.work / "shift"
    shift.write_bytes(bytes(8))
    os.environ["KDB_CLOCK_SHIFT_FILE"] = str(shift)
    with Deployment(test) as cluster:
        cluster.programs = test.build / "shifted_clock"
        cluster.add_group(1, "0-1023")
        cluster.programs = test.build / "bin"
        cluster.add_group(1, "512-1023")
        with cluster.client() as client:
            run_all(client, [("SET", f"{AHEAD}early", "v", "EX", LIFE_S)])
            due_s = {RIGHT: write(client, RIGHT)}
            jump_and_return(shift, cluster.groups[1][0], client)
            due_s[AHEAD] = write(client, AHEAD)
            for source, target in ((AHEAD, f"{RIGHT}copied-"), (RIGHT, f"{AHEAD}copied-")):
                run_all(client, [("COPY", source + name, target + name) for name in ("lock", "hash")])
                due_s[target] = due_s[source]
            check(client, due_s)
            check_hold(client)
            check_backup(test, cluster, due_s)
            for gid, slots in ((2, "192-255"), (1, "960-1023")):
                cluster.ctl("shard", "move", gid, slots)
                check(client, due_s)
        if (lead_s := cluster.groups[2][0].metric("kdb_log_time_ahead_seconds")) > SLACK_S:
            raise Failure(f"the lead has spread: group 2 is {lead_s} s ahead")


run(main)
