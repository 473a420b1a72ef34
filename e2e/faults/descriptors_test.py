"""Servers without a free descriptor for a while: no server ends, nothing acknowledged is lost, and all is served again by itself when there
are some. One that is to stop meanwhile does so in its normal time."""

import resource
import signal
import time

from e2e.harness import instrumented, run
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.redis_client import Client, command

FLAGS = ["--memtable=1MiB", "--flush-log=1MiB", "--log-keep=0", "--segment-size=1MiB"]
VALUE_BYTES = 50_000
VALUES = 200  # at a time: many times what causes a flush
STOP_SECONDS = 8


def limit(cluster, names, files):
    """What each may open from now on. Returns what it was."""
    pids = [cluster.process(name)["pid"] for name in names]
    _, hard = resource.prlimit(pids[0], resource.RLIMIT_NOFILE)
    return [resource.prlimit(pid, resource.RLIMIT_NOFILE, (files or hard, hard)) for pid in pids]


def write(client, random, prefix):
    """Sends SETs at once. Returns what was acknowledged."""
    values = {f"{prefix}:{i}": random.randbytes(VALUE_BYTES) for i in range(VALUES)}
    client.send(b"".join(command("SET", key, value) for key, value in values.items()))
    acknowledged = {}
    for key, value in values.items():
        reply = client.reply()
        if reply == b"+OK":
            acknowledged[key] = value
        elif not reply.startswith((b"-TIMEOUT ", b"-OOM ", b"-UNKNOWN ")):
            raise Failure(f"SET {key} without descriptors: {reply!r}")
    return acknowledged


def stop(cluster, name, test):
    """`kdbctl demo` then starts it again, with descriptors."""
    start = time.monotonic()
    cluster.wait_restarted(cluster.signal([name], signal.SIGTERM))
    test.summary["stop_seconds"] = seconds = round(time.monotonic() - start, 1)
    if seconds > instrumented.limit(STOP_SECONDS):
        raise Failure(f"without descriptors {name} took {seconds} s to stop")


def descriptors(test):
    with Cluster(test.build, test.work / "cluster", kv_flags=FLAGS) as cluster:
        names = cluster.names("kv")
        with Client(cluster.port) as client:
            values = write(client, test.random, "before")
            limit(cluster, names, 3)
            try:
                meanwhile = write(client, test.random, "meanwhile")
                stop(cluster, test.random.choice(names), test)
            finally:
                limit(cluster, names, None)
            test.summary["acknowledged_meanwhile"] = len(meanwhile)
            wait_for("a write", lambda: client.run("SET", "again", "v") == b"+OK", 30, step=0.1)
            cluster.wait_ready()

            def write_all():
                """A new leader takes writes until it hears that the others have not recovered yet."""
                written = write(client, test.random, "after")
                return written if len(written) == VALUES else None

            after = wait_for(f"{VALUES} writes in a row", write_all, 30, step=0.1)
            for key, value in (values | meanwhile | after).items():
                if (found := client.run("GET", key)) != value:
                    raise Failure(f"{key} was acknowledged, and GET says {found[:200] if found else found!r}")


if __name__ == "__main__":
    run(descriptors)
