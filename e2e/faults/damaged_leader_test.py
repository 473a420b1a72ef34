"""One member is dead, and its replacement makes the leader find a flipped bit in a table. The leader's log is whole, so it goes on
voting: the replacement ends, and no acknowledged write is lost."""

from e2e.harness import run
from e2e.harness.cluster import SLOW_TICKS, wait_for
from e2e.harness.damage import SHORT_LOG, ShortLogs, await_cut_log, await_quarantine, flip_in_table, write_values
from e2e.harness.deployment import kill, start
from e2e.harness.two_groups import OK, expect


class SteadyLeaders(ShortLogs):
    """The damaged member must still lead when the new one fetches its tables, also on a busy machine."""

    LOG_FLAGS = [*SHORT_LOG, SLOW_TICKS]


def write(client, key):
    wait_for(f"a write of {key}", lambda: client.run("SET", key, "v") == OK, 60)


def all_healthy(cluster, gid):
    return all(member["active"] and not member["waits_for"] for member in cluster.ask("member", "list", gid)["members"])


def damaged_leader(test):
    with SteadyLeaders(test) as cluster:
        gid = cluster.add_group(3, "0-1023")
        with cluster.client() as client:
            values = write_values(client, test.random)
            damaged, whole, dead = cluster.leader_first(gid)
            ids = {member["address"]: member["id"] for member in cluster.ask("member", "list", gid)["members"]}
            await_cut_log(damaged)
            kill([dead])
            flip_in_table(damaged)
            start([new := cluster.server("kv", "new")])
            cluster.ctl("member", "replace", gid, ids[dead.address], new.address, "--wait")
            await_quarantine(damaged)
            write(client, "replaced")

            test.say("the vote survives a restart, and makes a majority")
            kill([damaged, new])
            start([damaged])
            write(client, "on two logs")

            test.say("only the damaged member has that write: it leads to pass it on, and hands over")
            kill([whole])
            start([new])
            write(client, "handed over")
            expect("the write that only the damaged member had", client.run("GET", "on two logs"), b"v")
            expect("all values", client.pipeline([("GET", key) for key in values]) == list(values.values()), True)

            start([whole, last := cluster.server("kv", "last")])
            wait_for("three healthy members", lambda: all_healthy(cluster, gid), 60)
            cluster.ctl("member", "replace", gid, ids[damaged.address], last.address, "--wait")
            kill([damaged])
            write(client, "repaired")
        expect("kdbctl compare", {group["result"] for group in cluster.ask("compare")}, {"equal"})


run(damaged_leader)
