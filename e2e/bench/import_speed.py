"""Measures kdb-backup import into a group of three: keys per second, and the program's peak memory. `make test` does not run it.

    python3 -m e2e.bench.import_speed --build build/release [--keys N] [--groups N]
"""

import pathlib
import subprocess
import time

from e2e.harness import run
from e2e.harness.cluster import Cluster, die_with_parent
from e2e.harness.two_groups import CheckingClient, expect

VALUE_BYTES = 60
FIELDS = 10


def string(text):
    """Encodes fewer than 64 bytes."""
    return bytes([len(text)]) + text


def strings(count):
    for n in range(count):
        yield b"\0" + string(b"key:%016d" % n) + string(b"%0*d" % (VALUE_BYTES, n))


def small_hashes(count):
    fields = bytes([FIELDS]) + b"".join(string(b"field%d" % n) + string(b"value%d" % n) for n in range(FIELDS))
    for n in range(count):
        yield b"\4" + string(b"key:%016d" % n) + fields


def one_hash(count):
    yield b"\4" + string(b"key") + b"\x80" + count.to_bytes(4, "big")
    for n in range(count):
        yield string(b"field:%014d" % n) + string(b"%d" % n)


def peak_mib_until_exit(process):
    """The kernel's count for a child that has ended would include the memory of this script."""
    peak = 0
    while process.poll() is None:
        for line in pathlib.Path(f"/proc/{process.pid}/status").read_text().splitlines():
            if line.startswith("VmHWM:"):
                peak = int(line.split()[1]) / 1024
        time.sleep(0.02)
    return round(peak, 1)


def import_speed(test):
    count, path = test.args.keys, test.work / "dump.rdb"
    with Cluster(test.build, test.work / "cluster", groups=test.args.groups) as cluster:
        if test.args.groups > 1:
            cluster.ctl_until_done("rebalance", timeout=120)
        for items, check in ((strings, "DBSIZE"), (small_hashes, "DBSIZE"), (one_hash, "HLEN key")):
            with open(path, "wb") as file:
                file.write(b"REDIS0010")
                file.writelines(items(count))
                file.write(b"\xff" + bytes(8))
            start = time.monotonic()
            argv = [test.build / "bin" / "kdb-backup", "import", path, "--to", f"127.0.0.1:{cluster.redis_ports()[0]}"]
            with subprocess.Popen(argv, preexec_fn=die_with_parent) as process:
                peak = peak_mib_until_exit(process)
            seconds = time.monotonic() - start
            expect("the import's exit code", process.returncode, 0)
            with CheckingClient(cluster) as client:
                client.check(check, b":%d" % count)
                client.check("FLUSHALL", b"+OK")
            test.summary[items.__name__] = {"per_second": round(count / seconds), "file_mib": path.stat().st_size >> 20, "peak_mib": peak}


def add_arguments(parser):
    parser.add_argument("--keys", type=int, default=1_000_000, help="keys, or fields of the one hash")
    parser.add_argument("--groups", type=int, default=1)


run(import_speed, add_arguments)
