"""A disk loses the end of a log: the member does not vote, a standalone asks first, and a member with lost writes is kept."""

import pathlib
import signal

from e2e.harness import procfs, run
from e2e.harness.cluster import Cluster, Failure, fetch, free_ports, wait_for
from e2e.harness.quarantine import says_why
from e2e.harness.redis_client import Client
from e2e.harness.standalone import Standalone
from e2e.harness.two_groups import OK, expect

LOST_END = "the end of the raft log is lost"
KEYS = [f"key:{i}" for i in range(60)]
VALUE = b"v" * 200
BLOCK = 4096


def newest_segment(directory):
    return max((directory / "log").glob("*.wal"))


def written(segment):
    return len(segment.read_bytes().rstrip(b"\0"))


def zero_last_blocks(directory):
    """Takes the last few writes of KEYS, wherever the block's border is."""
    segment = newest_segment(directory)
    with open(segment, "r+b") as file:
        file.seek((written(segment) - 1000) // BLOCK * BLOCK)
        file.write(bytes(2 * BLOCK))


def await_noted(directory):
    """Until the file `end` vouches for all but the last mark (pkg/wal/FORMAT.md)."""
    def noted():
        copies = (directory / "log/end").read_bytes()
        return max(int.from_bytes(copies[at + 20:at + 28], "little") for at in (0, BLOCK))

    wait_for(f"the end of {directory.name}'s log is noted", lambda: noted() + 200 >= written(newest_segment(directory)), 20)


def write_keys(client):
    for key in KEYS:
        wait_for(f"SET {key}", lambda key=key: client.run("SET", key, VALUE) == OK, 30)


def keys_left(client):
    wait_for("a write", lambda: client.run("SET", "later", "1") == OK, 30)
    return client.pipeline([["GET", key] for key in KEYS]).count(VALUE)


def data_of(cluster, name):
    return pathlib.Path(cluster.process(name)["data"])


def write_without_one(cluster, client):
    """Stops all members, of which the last has missed KEYS. Returns their names."""
    damaged = cluster.leader()["name"]
    whole, behind = (name for name in cluster.names("kv") if name != damaged)
    cluster.signal([behind], signal.SIGSTOP)
    write_keys(client)
    await_noted(data_of(cluster, damaged))
    await_noted(data_of(cluster, whole))
    cluster.signal([damaged, whole], signal.SIGSTOP)
    return damaged, whole, behind


def members_do_not_vote(test):
    with Cluster(test.build, test.work / "noticed") as cluster, Client(cluster.port, 30) as client:
        damaged, whole, behind = write_without_one(cluster, client)
        zero_last_blocks(data_of(cluster, damaged))
        cluster.wait_restarted(cluster.kill([damaged, behind]), refuse=False)
        says_why(test, cluster, damaged, LOST_END)
        cluster.signal([whole], signal.SIGCONT)
        expect("the keys that are left", keys_left(client), len(KEYS))

        meta = cluster.names("meta")[0]
        cluster.signal([meta], signal.SIGSTOP)
        newest_segment(data_of(cluster, meta)).unlink()
        cluster.wait_restarted(cluster.kill([meta]), refuse=False)
        wait_for(f"{meta} says why", lambda: LOST_END in fetch(cluster.process(meta)["admin"], "/readyz")[1], 20)


def the_only_copy_is_kept(test):
    with Cluster(test.build, test.work / "unnoticed") as cluster, Client(cluster.port, 30) as client:
        damaged, whole, behind = write_without_one(cluster, client)
        zero_last_blocks(data_of(cluster, damaged))
        (data_of(cluster, damaged) / "log/end").unlink()
        cluster.wait_restarted(cluster.kill([damaged, behind]))
        if keys_left(client) == len(KEYS):
            raise Failure("no write was lost, so nothing is tested")
        cluster.wait_restarted(cluster.kill([whole]), refuse=False)
        told = wait_for(f"{whole} stops",
                        lambda: [m for m in cluster.members() if m["name"] == whole and m["role"] == "quarantined"], 20, step=0.2)
        said = told[0]["trouble"]
        test.say(f"{whole}: {said}")
        if "lost acknowledged writes" not in said or "member replace" in said or cluster.ready(whole):
            raise Failure(f"{whole} is ready, or gives the wrong advice: {said}")


def a_standalone_asks(test):
    port = free_ports()
    with Standalone(test, "node", port) as node, node.client() as client:
        write_keys(client)
        await_noted(node.dir / "kv")
        servers = node.servers()
    wait_for("the end of the servers", lambda: not any(procfs.running(pid) for pid in servers.values()), 10)
    zero_last_blocks(node.dir / "kv")
    for _ in range(2):
        refused = Standalone(test, "node", port)
        if refused.exit_code() == 0 or "start once with --accept-data-loss" not in refused.output():
            raise Failure(f"no refusal that names the flag: {refused.output()}")
    with Standalone(test, "node", port, "--accept-data-loss") as node, node.client() as client:
        left = keys_left(client)
        if not len(KEYS) // 2 < left < len(KEYS):
            raise Failure(f"{left} of {len(KEYS)} keys are left")
        node.stop()
    # After a clean stop the state has every write, so losing the log loses nothing.
    for server in ("kv", "meta"):
        newest_segment(node.dir / server).unlink()
    with Standalone(test, "node", port, "--accept-data-loss") as node:
        node.stop()
    with Standalone(test, "node", port) as node, node.client() as client:
        expect("the keys after a clean stop", keys_left(client), left)


def short_log(test):
    a_standalone_asks(test)
    members_do_not_vote(test)
    the_only_copy_is_kept(test)


if __name__ == "__main__":
    run(short_log)
