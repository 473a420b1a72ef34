"""Today's programs on the data directories that earlier releases wrote: keys, scripts, settings, members and slots are as they
were, and the feature version is the floor. Then half of the slots move to a new group, and everything is compared again.
"""

import json
import pathlib
import subprocess
import tarfile

from e2e.harness import instrumented, play_all, run
from e2e.harness.cluster import SHARED_DISK, SMALL_SEGMENTS, Failure, die_with_parent, free_ports, http, until_success, wait_for
from e2e.harness.redis_client import Client
from e2e.releases.sharing import check_sharing
from e2e.releases.stored import HALVES, check_stored, compare, connect, slots_by_group
from e2e.releases.timers import check_timers
from e2e.releases.upgrades import await_floor

HERE = pathlib.Path(__file__).resolve().parent
GROUPS = {"meta": 0, "kv": 1}


class Servers:
    """One meta, one kv and one proxy, and a second kv on request, on ports that are free today. Use as a context manager."""

    def __init__(self, build, directory):
        self.build = build
        self.dir = directory
        port = free_ports()
        self.redis_port = port
        self.addresses = {"meta": f"127.0.0.1:{port + 1}", "kv": f"127.0.0.1:{port + 2}", "kv-2": f"127.0.0.1:{port + 3}"}
        self.admins = {name: f"127.0.0.1:{port + 10 + i}" for i, name in enumerate((*self.addresses, "proxy"))}
        self.processes = []

    def __enter__(self):
        meta = self.addresses["meta"]
        try:
            self._start("meta", "--listen", meta, "--data-dir", self.dir / "meta")
            self.start_kv("kv")
            self._start("proxy", "--listen", f"127.0.0.1:{self.redis_port}", "--meta", meta)
        except Failure:
            self.__exit__()
            raise
        return self

    def start_kv(self, name):
        self._start(name, "--listen", self.addresses[name], "--data-dir", self.dir / name, "--meta", self.addresses["meta"],
                    "--disk-warn=100", "--disk-full=100", *SHARED_DISK, *SMALL_SEGMENTS)

    def _start(self, name, *flags):
        kind = name.partition("-")[0]
        path = self.dir / f"{name}.log"
        with open(path, "ab") as log:
            argv = [self.build / "bin" / f"kdb-{kind}", "--admin-listen", self.admins[name], *flags]
            process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        self.processes.append(process)

        def started():
            if process.poll() is not None:
                raise Failure(f"kdb-{kind} ended: {path.read_text().splitlines()[-3:]}")
            return http(self.admins[name], "/startupz")[0] == 200

        wait_for(f"kdb-{kind} started, see {path}", started, 30 if instrumented.TIMED else 120)  # it applies its log first

    def __exit__(self, *_):
        for process in reversed(self.processes):
            process.terminate()
        codes = [process.wait(instrumented.seconds(60)) for process in self.processes]
        self.processes.clear()
        if any(codes):
            raise Failure(f"the servers in {self.dir} did not end cleanly: {codes}")

    def ctl(self, *args):
        return json.loads(self.output("-o", "json", *args))

    def output(self, *args):
        """Repeats kdbctl until a leader answers."""
        argv = [self.build / "bin" / "kdbctl", "--meta", self.addresses["meta"], *args]
        return until_success(f"kdbctl {' '.join(args)}",
                             lambda: subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False), 30)


def tell_address(servers, kind, member):
    address = servers.addresses[kind]
    servers.ctl("member", "--server", address, "update", str(GROUPS[kind]), str(member), address)


def check_members(servers, expected):
    """As they were; then they are told where they are now."""
    for kind, gid in GROUPS.items():
        wanted = expected["members"][str(gid)]
        found = servers.ctl("member", "--server", servers.addresses[kind], "list", str(gid))["members"]
        identity = ("id", "uuid", "address", "role")
        compare(f"members of group {gid}", [[m[k] for k in identity] for m in found], [[m[k] for k in identity] for m in wanted])
        tell_address(servers, kind, wanted[0]["id"])


def check_slots(servers, expected):
    found = servers.ctl("shard", "query")
    compare("slots", [[g["gid"], g["state"], g["slots"]] for g in found],
            [[g["gid"], g["state"], g["slots"]] for g in expected["groups"]])


def check_data(servers, expected, sample=False):
    # The server may still be applying its log, which has the filler keys.
    wait_for("the kv server is ready", lambda: http(servers.admins["kv"], "/readyz")[0] == 200, 60, step=0.1)
    check_stored(servers.redis_port, expected, sample=sample)
    if "sharing" in expected:
        with connect(servers.redis_port) as client:
            check_sharing(servers.output, client, expected["sharing"])
    if "timers" in expected:
        with connect(servers.redis_port) as client:
            check_timers(client, expected["timers"])
    for name, warning in (("look-up journal", "cannot read the look-up journal"), ("anchor file", "starting without an anchor")):
        if warning in (servers.dir / "kv.log").read_text(errors="replace"):
            raise Failure(f"the {name} was not read, see {servers.dir / 'kv.log'}")


def move_half(servers):
    servers.start_kv("kv-2")
    servers.ctl("shard", "join", "2", servers.addresses["kv-2"])
    servers.ctl("rebalance")
    # The reads before it can make a database count as busy, and then the halves are not exact.
    slots = slots_by_group(servers.ctl("shard", "query"))
    compare("slots after the rebalance", sorted(slots[1] + slots[2]), list(range(1024)))
    compare("groups with slots", [gid for gid in sorted(slots) if slots[gid]], [1, 2])
    for gid, half in HALVES.items():
        servers.ctl("shard", "move", str(gid), f"{half[0]}-{half[-1]}")
    compare("slots after the move", slots_by_group(servers.ctl("shard", "query")), HALVES)


def check_writes(servers):
    with Client(servers.redis_port) as client:
        compare("INCR", client.run("INCR", "written-today"), b":1")
        compare("DEL", client.run("DEL", "written-today"), b":1")


def open_release(test, archive):
    directory = test.work / archive.name.removesuffix(".tar.xz")
    with tarfile.open(archive) as tar:
        tar.extractall(directory)
    expected = json.loads((directory / "expected.json").read_text())
    sample = not instrumented.TIMED  # a filler key that is lost or changed early still fails the last check
    with Servers(test.build, directory) as servers:
        check_members(servers, expected)
        check_slots(servers, expected)
        check_data(servers, expected, sample)
        await_floor([servers.admins["kv"]])
        check_writes(servers)
    with Servers(test.build, directory) as servers:  # what today's programs wrote beside it
        for kind, gid in GROUPS.items():
            tell_address(servers, kind, expected["members"][str(gid)][0]["id"])
        check_data(servers, expected, sample)
        move_half(servers)
        check_data(servers, expected)
        check_writes(servers)
    test.say(f"{archive.name}: {len(expected['keys']) + expected.get('filler', 0)} keys")


def releases(test):
    archives = sorted(HERE.glob("*.tar.xz"))
    if not archives:
        raise Failure(f"there is no archive in {HERE}")
    play_all(test, [lambda archive=archive: open_release(test, archive) for archive in archives])


if __name__ == "__main__":
    run(releases)
