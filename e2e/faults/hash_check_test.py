"""One value of one replica changes behind everybody's back, with all checksums right: the group's hash check finds the replica, and it alone."""

import fcntl
import subprocess

from e2e.harness import run
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.quarantine import others_serve, says_why
from e2e.harness.redis_client import Client

KEYS = 300


def try_lock(file):
    """Locks it as the engine does, until the file is closed."""
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def change_value(test, cluster, name, key):
    """Changes it while the server is down. The killed process holds the engine's lock until its last sync has ended."""
    db = cluster.dir / name / "state"
    with cluster.down(name):
        with open(db / "LOCK", "r+b") as lock:
            wait_for(f"{name} to release its engine", lambda: try_lock(lock), 30)
        done = subprocess.run([test.build / "bin" / "change_value", db, key], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False, timeout=30)
    if done.returncode != 0:
        raise Failure(f"the value could not be changed: {done.stderr}")


def hash_check(test):
    with Cluster(test.build, test.work / "cluster", kv_flags=["--hash-check=1s", "--flush-log=1MiB"]) as cluster:
        with Client(cluster.port) as client:
            values = {f"key:{i}": test.random.randbytes(5000) for i in range(KEYS)}
            for key, value in values.items():
                if client.run("SET", key, value) != b"+OK":
                    raise Failure(f"SET {key}")
            names = cluster.names("kv")
            wait_for("a check that all pass", lambda: all(cluster.metric(n, "kdb_hash_checks_total") > 0 for n in names), 30)
            name = test.random.choice(names)
            wait_for("a flush", lambda: cluster.metric(name, "kdb_raft_flushes_total") > 0, 30)
            change_value(test, cluster, name, "key:0")
            says_why(test, cluster, name, "hash check")
            others_serve(cluster, client, values)
            for other in names:
                if other != name and cluster.metric(other, "kdb_quarantined") != 0:
                    raise Failure(f"{other} is in quarantine, too")


if __name__ == "__main__":
    run(hash_check)
