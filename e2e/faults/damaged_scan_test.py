"""A bit flips where a scan goes from one table to the next, while a range deletion exists. The scan must fail instead of ending early."""

import pathlib

from e2e.harness import Test, run
from e2e.harness.backups import run_all
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.damage import await_quarantine, await_settled, flip
from e2e.harness.deployment import Deployment, Server, start, stop

KEYS, VALUE_BYTES = 2600, 30_000  # more than fits into one table
MORE_KEYS = 1000


class WithoutScans(Deployment):
    """Only KEYS scans the tables."""

    LOG_FLAGS = ["--record-cache=1MiB", "--key-cache=0", "--value-cache=0", "--block-cache=1MiB", "--hash-check=0s"]


def one_level(cluster: Deployment, gid: int, server: Server) -> list[pathlib.Path]:
    """Returns the server's tables, once they lie side by side."""
    stop([server])  # flushes
    flushed = await_settled(server.data, server.name)
    start([server])
    cluster.ctl("compact", gid)
    wait_for("the compaction", lambda: not any(table.exists() for table in flushed), 60, step=0.2)
    return await_settled(server.data, server.name)


def damaged_scan(test: Test) -> None:
    with WithoutScans(test) as cluster:
        gid = cluster.add_group(1, "0-1023")
        [server] = cluster.groups[gid]
        with cluster.client() as client:
            run_all(client, [("SET", f"{{app}}:{n}", test.random.randbytes(VALUE_BYTES)) for n in range(KEYS)])
            second = one_level(cluster, gid, server)[1]
            run_all(client, [("SELECT", 1), ("SET", "other", "v"), ("FLUSHDB",), ("SELECT", 0)])
            # These writes push the deletion into RocksDB's memtable. After a flush, a compaction would find the damage first.
            run_all(client, [("SET", f"{{more}}:{n}", "x" * 3000) for n in range(MORE_KEYS)])
            flip(second, 1000)
            names = client.run("KEYS", "*")
        if isinstance(names, list):
            raise Failure(f"KEYS returned {len(names)} of {KEYS + MORE_KEYS} names, and no error")
        if b"has damaged data" not in names:
            raise Failure(f"the error of KEYS does not name the damage: {names!r}")
        await_quarantine(server)
        if second.name not in server.log.read_text():
            raise Failure(f"{server.log} does not name {second.name}")


if __name__ == "__main__":
    run(damaged_scan)
