"""A client fills a standalone's small disk. Each way to delete still works, and writes follow.

The disk is a tmpfs in a mount namespace of the test's own.
"""

import argparse
import itertools

from e2e.harness import Skip, Test, namespaces, run
from e2e.harness.cluster import Failure, free_ports, wait_for
from e2e.harness.redis_client import Client
from e2e.harness.standalone import Standalone
from e2e.harness.two_groups import OK, expect

BYTES_AT_ONCE = 1 << 20
PATIENCE_S = 40


class OnItsOwnDisk(Standalone):
    DISK_FLAGS = ()


def fill(test: Test, client: Client, value_bytes: int, least_bytes: int = 0) -> list[str]:
    """Writes until a command gets -OOM, but waits for room for `least_bytes`. Returns the keys that were acknowledged."""
    keys: list[str] = []
    serial = itertools.count()
    while len(keys) * value_bytes <= test.args.mib << 20:
        names = [f"{value_bytes}:{next(serial)}" for _ in range(max(BYTES_AT_ONCE // value_bytes, 1))]
        replies = client.pipeline([("SET", name, test.random.randbytes(value_bytes)) for name in names])
        keys += [name for name, reply in zip(names, replies) if reply == OK]
        if refusals := [reply for reply in replies if reply != OK]:
            expect("replies other than -OOM", [reply for reply in refusals if not reply.startswith(b"-OOM")], [])
            if len(keys) * value_bytes < least_bytes:
                await_room(client, test, value_bytes)
                continue
            test.say(f"{len(keys) * value_bytes >> 20} MiB in values of {value_bytes} bytes fit")
            return keys
    raise Failure("the disk took more than its size")


def await_room(client: Client, test: Test, value_bytes: int) -> None:
    value = test.random.randbytes(value_bytes)
    wait_for("a write after the deletion", lambda: client.run("SET", "again", value) == OK, PATIENCE_S, step=0.2)


def small_disk(test: Test) -> None:
    if not namespaces.inside():
        raise Skip("no mount namespace: root and unshare are needed")
    volume = test.work / "volume"
    volume.mkdir()
    namespaces.mount("-t", "tmpfs", "-o", f"size={test.args.mib}m", "kdb-test", str(volume))
    with OnItsOwnDisk(test, "volume/data", free_ports(1)) as node, node.client() as client:
        servers = node.servers()
        # RocksDB keeps the first kind in its tables, and the second in files of their own.
        for value_bytes in (4000, 50_000):
            keys = fill(test, client, value_bytes, least_bytes=(test.args.mib << 20) * 2 // 5)
            for first in range(0, len(keys), 1000):
                doomed = keys[first:first + 1000:2]
                expect("DEL on a full disk", client.run("DEL", *doomed), b":%d" % len(doomed))
            await_room(client, test, value_bytes)
            expect("the keys that stay", client.run("EXISTS", *keys), b":%d" % (len(keys) // 2))
            fill(test, client, 4 << 20)
            wait_for("FLUSHALL on a full disk", lambda: client.run("FLUSHALL") == OK, PATIENCE_S, step=0.2)
            await_room(client, test, 8 << 20)
            client.run("DEL", "again")
        expect("the servers", node.servers(), servers)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mib", type=int, default=96, help="the size of the disk")


if __name__ == "__main__":
    namespaces.enter("mount")
    run(small_disk, add_arguments)
