"""The leader of meta has slow syncs. Another member takes over, and status names the slow member while the fault lasts."""

from e2e.harness import run
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import Deployment, await_replicas
from e2e.harness.slow_disk import SlowDisk

SYNC_MS = 800  # below fsync-stall, and far above the delays of a busy machine


def slow_meta(test):
    cluster = Deployment(test, metas=3)
    disks = {server: SlowDisk(test.build, test.work / f"{server.name}.disk") for server in cluster.meta}
    for server, disk in disks.items():
        server.wrapper = ["env", *(f"{name}={value}" for name, value in disk.env.items())]

    def leaders():
        return [server for server in cluster.meta if server.metric("kdb_raft_is_leader")]

    def sickness_after_writes(server):
        cluster.ctl("shard", "move", 1, 7, "--pin")
        cluster.ctl("shard", "unpin", 7)
        return next(m["sickness_reason"] for m in cluster.ask("status")["members"] if m["address"] == server.address)

    with cluster:
        cluster.add_group(1, "0-1023")
        slow = wait_for("a leader of meta", leaders, 30)[0]
        disks[slow].delay_syncs(SYNC_MS)
        wait_for("another leader, and the reason in the status", lambda: "sync" in sickness_after_writes(slow) and slow not in leaders(), 20, step=0.2)
        test.say(f"{slow.name} has yielded")
        disks[slow].delay_syncs(0)
        wait_for("a healthy member in the status", lambda: not sickness_after_writes(slow), 20, step=0.2)
        await_replicas(cluster.meta)


run(slow_meta)
