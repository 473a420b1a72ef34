"""A cluster whose servers the test starts one by one. Unlike with `kdbctl demo`, a killed server stays down, and groups may differ."""

import json
import pathlib
import shutil
import signal
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Optional

from e2e.harness import Test, instrumented, preload
from e2e.harness.cluster import PORTS, SHARED_DISK, SMALL_SEGMENTS, Failure, die_with_parent, free_ports, http, metric, wait_for
from e2e.harness.procfs import halted
from e2e.harness.redis_client import Client

SLOTS = 1024


def slots_in(text: str) -> set[int]:
    """Parses a list such as 1,5-9."""
    bounds = [[int(number) for number in item.split("-")] for item in text.split(",") if item]
    return {slot for ends in bounds for slot in range(ends[0], ends[-1] + 1)}


def addresses(servers: Iterable["Server"]) -> str:
    return ",".join(server.address for server in servers)


class Server:
    """One process, with its ports and its data directory."""

    def __init__(self, program: pathlib.Path, directory: pathlib.Path, ports: Iterator[int], flags: Sequence[str]) -> None:
        self.port = next(ports)
        self.address, self.admin = f"127.0.0.1:{self.port}", f"127.0.0.1:{next(ports)}"
        self.name, self.data, self.log = directory.name, directory, directory.with_suffix(".log")
        self.program, self.flags = program, list(flags)
        self.listen = ""  # if it differs from the address
        self.wrapper: list[str] = []  # a command that prepares the process, and then becomes the program
        self.unix_group: Optional[int] = None  # lets a packet filter recognize this server's sockets
        self.process: Optional[subprocess.Popen[bytes]] = None

    def start(self) -> None:
        argv = [*self.wrapper, str(self.program), "--listen", self.listen or self.address, "--admin-listen", self.admin, *self.flags]
        argv += [] if self.program.name == "kdb-proxy" else ["--data-dir", str(self.data)]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, group=self.unix_group, preexec_fn=die_with_parent)

    def answers(self, probe: str) -> bool:
        self._check_running()
        return http(self.admin, probe)[0] == 200

    def _check_running(self) -> None:
        if self.ended_by_itself():
            raise Failure(f"{self.name} has ended: see {self.log}")

    def ended_by_itself(self) -> bool:
        return self.process is not None and self.process.poll() is not None

    def signal(self, number: signal.Signals) -> None:
        assert self.process is not None
        self.process.send_signal(number)
        if number == signal.SIGSTOP:  # the other threads run on until one of them has taken the signal
            pid = self.process.pid
            wait_for(f"the stop of {self.name}", lambda: halted(pid), 20, step=0.002)

    def metric(self, family: str) -> float:
        self._check_running()
        return float(metric(self.admin, family))


def await_probe(servers: Sequence[Server], probe: str) -> None:
    wait_for(f"{probe} of {[server.name for server in servers]}", lambda: all(server.answers(probe) for server in servers), 60, step=0.05)


def start(servers: Sequence[Server]) -> None:
    for server in servers:
        server.start()
    await_probe(servers, "/livez" if servers[0].program.name == "kdb-proxy" else "/startupz")


def await_replicas(servers: Sequence[Server]) -> None:
    """Returns when each of these members has applied all that their group has committed by now."""
    committed = max(server.metric("kdb_raft_commit_index") for server in servers)
    wait_for(f"entry {committed:.0f} at all members", lambda: all(server.metric("kdb_raft_applied_index") >= committed for server in servers), 60)


def kill(servers: Sequence[Server]) -> None:
    """Their directories stay. Fails if one had ended before."""
    ended = [str(server.log) for server in servers if server.ended_by_itself()]
    processes = [server.process for server in servers if server.process is not None]
    for process in processes:
        process.kill()
    for process in processes:
        process.wait()
    for server in servers:
        server.process = None
    if ended:
        raise Failure(f"servers have ended by themselves: see {ended}")


def stop(servers: Sequence[Server]) -> None:
    """Sends SIGTERM to one server after another. Fails unless each ends cleanly."""
    for server in servers:
        assert server.process is not None
        server.process.terminate()
        if code := server.process.wait(instrumented.seconds(60)):
            raise Failure(f"{server.name} ended with {code}: see {server.log}")
        server.process = None


def wipe(servers: Sequence[Server]) -> None:
    """They come back on empty directories, at their old addresses."""
    kill(servers)
    for server in servers:
        shutil.rmtree(server.data)
    start(servers)


class Deployment:
    """Starts with meta and proxies, but without shard groups. Use as a context manager: leaving it ends every process."""

    LOG_FLAGS: Sequence[str] = SMALL_SEGMENTS  # of kv servers

    def __init__(self, test: Test, name: str = "cluster", metas: int = 1, proxies: int = 1, tls: bool = False) -> None:
        self.test, self.dir = test, test.work / name
        self.certs = self.dir / "certs" if tls else None
        self.tls_flags = ["--tls-dir", str(self.certs / "admin")] if self.certs else []
        self.programs = test.build / "bin"
        self.servers: list[Server] = []
        self.groups: dict[int, list[Server]] = {}
        self._ports = self._reserve_ports()
        self.meta = [self.server("meta", f"meta-{n}") for n in range(metas)]
        self.proxies = [self.server("proxy", f"proxy-{n}") for n in range(proxies)]

    def __enter__(self) -> "Deployment":
        self.dir.mkdir()
        if self.certs:
            self.ctl("certs", "issue", self.certs)
        start(self.meta)
        self.ctl("bootstrap", addresses(self.meta))
        start(self.proxies)
        return self

    def __exit__(self, *_: Any) -> None:
        kill(self.servers)

    @staticmethod
    def _reserve_ports() -> Iterator[int]:
        while True:
            first = free_ports()
            yield from range(first, first + PORTS)

    def server(self, kind: str, name: str, disk_limit: int = 100) -> Server:
        """It is not started yet. A kv server counts its disk as full from `disk_limit` percent on. Up to 50, it is always full."""
        flags = [] if kind == "meta" else ["--meta", addresses(self.meta)]
        flags += ["--disk-warn", str(disk_limit), "--disk-full", str(disk_limit), *SHARED_DISK, *self.LOG_FLAGS] if kind == "kv" else []
        flags += ["--tls-dir", str(self.certs / kind)] if self.certs else []
        self.servers.append(Server(self.programs / f"kdb-{kind}", self.dir / name, self._ports, flags))
        if disk_limit < 100:
            self.servers[-1].wrapper = preload.wrapper(self.test.build, "used_disk")
        return self.servers[-1]

    def use(self, programs: pathlib.Path) -> None:
        """All servers run the programs of this directory from their next start on."""
        self.programs = programs
        for server in self.servers:
            server.program = programs / server.program.name

    def empty_group(self, size: int, disk_limit: int = 100) -> int:
        """Starts servers on empty directories, and returns an unused id for them."""
        gid = max(self.groups, default=0) + 1
        self.groups[gid] = [self.server("kv", f"kv-{gid}-{n}", disk_limit) for n in range(size)]
        start(self.groups[gid])
        return gid

    def add_group(self, size: int, slots: str = "") -> int:
        gid = self.empty_group(size)
        self.ctl("shard", "join", gid, addresses(self.groups[gid]))
        await_probe(self.groups[gid], "/readyz")
        wait_for(f"the apply level of group {gid}", lambda: all(server.metric("kdb_apply_level") for server in self.groups[gid]), 30)
        if slots:
            self.ctl("shard", "move", gid, slots)
        return gid

    def argv(self, *args: Any) -> list[str]:
        return [str(self.test.build / "bin/kdbctl"), "--meta", addresses(self.meta), *self.tls_flags, *map(str, args)]

    def try_ctl(self, *args: Any) -> "subprocess.CompletedProcess[str]":
        return subprocess.run(self.argv(*args), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=instrumented.seconds(180), check=False)

    def ctl(self, *args: Any) -> str:
        result = self.try_ctl("--timeout=60", *args)
        if result.returncode != 0:
            raise Failure(f"kdbctl {args} ended with {result.returncode}: {result.stdout}{result.stderr}")
        return result.stdout

    def refused(self, words: str, *args: Any) -> str:
        """Returns the standard output."""
        result = self.try_ctl(*args)
        if result.returncode == 0 or words not in result.stderr:
            raise Failure(f"kdbctl {args} was not refused with {words!r}: {result.stdout}{result.stderr}")
        return result.stdout

    def ask(self, *args: Any) -> Any:
        return json.loads(self.ctl("-o", "json", *args))

    def leader_first(self, gid: int) -> list[Server]:
        """Returns the group's servers, once it has a leader."""
        def leaders() -> list[str]:
            return [m["address"] for m in self.ask("status")["members"] if m["group"] == gid and m["role"] == "leader"]

        leader = wait_for(f"a leader of group {gid}", leaders, 30, step=0.1)[0]
        return sorted(self.groups[gid], key=lambda server: server.address != leader)

    def client(self, proxy: int = 0) -> Client:
        return Client(self.proxies[proxy].port, instrumented.seconds(30))
