"""Bits flip in the files of a replica that serves: no client gets a wrong value, the replica goes into quarantine and stays there, the others serve."""

import contextlib
import os
import pathlib
import signal

from e2e.harness import run
from e2e.harness.cluster import Cluster, Failure, fetch, wait_for
from e2e.harness.damage import await_settled
from e2e.harness.members import Server, member, voters
from e2e.harness.quarantine import others_serve, says_why, set_all
from e2e.harness.redis_client import Client

KEYS = 2000
LARGE = 5  # values that lie in blob files
FLAGS = ["--memtable=1MiB", "--flush-log=1MiB", "--log-keep=0", "--segment-size=1MiB", "--block-cache=1MiB", "--record-cache=0",
         "--value-cache=0"]


def write_all(client, rng):
    """Of random bytes, which do not compress: the files are as large as the values."""
    values = {f"large:{i}": rng.randbytes(50_000) for i in range(LARGE)}  # first: the others push them out of memory
    values |= {f"key:{i}": rng.randbytes(2000) for i in range(KEYS)}
    set_all(client, values)
    return values


def data_files(directory, suffix):
    """Of the engine or of the log."""
    return sorted(directory.glob(f"*/*{suffix}"))


def bytes_of(paths):
    total = 0
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


class Rot:
    """Flips a bit in every `step` bytes of a server's files, each bit once, under the eyes of the process that has them open."""

    def __init__(self, directory, suffix, step=4000):
        self.directory = directory
        self.suffix = suffix
        self.step = step
        self.next_flip = {}  # offsets by path: a file may still be growing
        self.flips = 0

    def spread(self):
        for path in data_files(self.directory, self.suffix):
            with contextlib.suppress(FileNotFoundError):  # a compaction was faster
                self._flip(path)

    def _flip(self, path):
        with open(path, "r+b") as f:
            for at in range(self.next_flip.get(path, self.step // 2), os.fstat(f.fileno()).st_size, self.step):
                byte = os.pread(f.fileno(), 1, at)
                os.pwrite(f.fileno(), bytes([byte[0] ^ 4]), at)
                self.next_flip[path] = at + self.step
                self.flips += 1


def read_until_quarantine(client, values, rot, quarantine):
    """Every reply must be right; errors that say that nothing is known are not wrong, only late."""
    right = late = 0
    while not quarantine.exists() or right == 0:
        rot.spread()  # to what a compaction has written anew
        for key, value in values.items():
            reply = client.run("GET", key)
            if reply == value:
                right += 1
            elif reply is not None and reply.startswith(b"-TIMEOUT"):
                late += 1
            else:
                raise Failure(f"GET {key} while the leader's disk rots: {reply[:200] if reply else reply!r}")
        if right > 20 * len(values):
            raise Failure("all was read, and nobody noticed the damage")
    return right, late


def rotting_leader(test, cluster, client):
    """Its engine's files change while it serves."""
    values = write_all(client, test.random)
    leader = cluster.leader()["name"]
    directory = pathlib.Path(cluster.dir) / leader
    suffix = test.random.choice([".sst", ".blob"])
    wait_for("files", lambda: bytes_of(data_files(directory, suffix)) > 100_000, 20)
    pid = cluster.process(leader)["pid"]
    rot = Rot(directory, suffix)
    test.summary["right"], test.summary["late"] = read_until_quarantine(client, values, rot, directory / "quarantine")
    test.say(f"{rot.flips} bits flipped in {leader}'s {suffix} files")
    says_why(test, cluster, leader)
    others_serve(cluster, client, values)
    if cluster.process(leader)["pid"] != pid:
        raise Failure(f"{leader} was started again")
    return leader, values


def stays_in_quarantine(test, cluster, client, name, values):
    """Also over a start, though nothing is read by it."""
    cluster.wait_restarted(cluster.kill([name]), refuse=False)
    says_why(test, cluster, name)
    others_serve(cluster, client, values)


def is_replaced(test, cluster, client, name, values):
    """A server on an empty directory, here at the same address, takes its place: it leads, with all that there was."""
    process = cluster.process(name)
    old = voters(cluster)[process["address"]]
    pathlib.Path(process["data"]).rename(f"{process['data']}.damaged")
    cluster.wait_restarted(cluster.kill([name]), refuse=False)
    wait_for(f"{name} passive", lambda: "passive" in fetch(process["admin"], "/readyz")[1], 20)
    member(cluster, "replace", 1, old, process["address"], "--wait")
    wait_for(f"{name} is ready", lambda: cluster.ready(name), 30)
    new = voters(cluster)[process["address"]]
    cluster.ctl_until_done("transfer-leader", "1", str(new))
    wait_for("its leadership", lambda: cluster.leader()["name"] == name, 10)
    test.say(f"{name} is member {new} in place of {old}, and leads")
    others_serve(cluster, client, values)


def rotting_log(test, cluster, client, values):
    """It is read at the next start only."""
    name = next(n for n in cluster.names("kv") if n != cluster.leader()["name"])
    cluster.signal([name], signal.SIGSTOP)
    Rot(pathlib.Path(cluster.dir) / name, ".wal").spread()
    cluster.wait_restarted(cluster.kill([name]), refuse=False)
    says_why(test, cluster, name, ".wal, offset")
    others_serve(cluster, client, values)
    return name


def rots_unread(test, cluster, client, values):
    """Nobody reads what changed, until a new member has fetched it."""
    leader = cluster.leader()["name"]
    directory = pathlib.Path(cluster.dir) / leader
    wait_for("files", lambda: bytes_of(data_files(directory, ".blob")) > 100_000, 20)
    await_settled(directory, leader)  # a compaction would read it
    Rot(directory, ".blob").spread()
    newcomer = Server(cluster, 3)
    try:
        newcomer.start()
        member(cluster, "add", 1, newcomer.address)
        says_why(test, cluster, leader, "another member received damaged")
        wait_for("the new member voting", lambda: newcomer.address in voters(cluster), 30, step=0.2)
        others_serve(cluster, client, values)
    finally:
        newcomer.kill()


def damage(test):
    # Only a leader reads its damaged files, so a busy machine must not cause an election.
    with Cluster(test.build, test.work / "cluster", kv_flags=FLAGS, patient=True) as cluster:
        with Client(cluster.port) as client:
            leader, values = rotting_leader(test, cluster, client)
            stays_in_quarantine(test, cluster, client, leader, values)
            is_replaced(test, cluster, client, leader, values)
            is_replaced(test, cluster, client, rotting_log(test, cluster, client, values), values)
            rots_unread(test, cluster, client, values)


if __name__ == "__main__":
    run(damage)
