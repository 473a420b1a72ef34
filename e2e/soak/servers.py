"""Two groups of three on small volumes, and what the kernel knows about their servers."""

import collections
import contextlib
import os
import shutil
import subprocess
from typing import Any

from e2e.harness import Test, deployment, namespaces, procfs
from e2e.harness.cluster import PATIENT_SYNCS
from e2e.harness.deployment import Deployment, Server
from e2e.harness.limits import MIB
from e2e.soak import verdict

SLOTS = {1: range(512), 2: range(512, 1024)}  # by group, at the start
LOG_HOLD_MIB = 8
_KV_FLAGS = ["--flush-log=1MiB", "--segment-size=1MiB", "--log-keep=1MiB", f"--log-hold={LOG_HOLD_MIB}MiB", "--hash-check=10s", PATIENT_SYNCS]
_CRASHES, _STARTS = 3, 5


def _pid_of(server: Server) -> int:
    assert server.process is not None
    return server.process.pid


def _spent_by(server: Server) -> dict[str, int]:
    pid = _pid_of(server)
    return {"cpu_us": round(1e6 * procfs.cpu_seconds(pid)), "written": procfs.written_bytes(pid)}


class SmallVolumes(Deployment):
    """Each kv server has a tmpfs, so the test needs its own mount namespace."""

    def __init__(self, test: Test, volume_mib: int) -> None:
        super().__init__(test)
        self.kv: list[Server] = []
        self.failed_writes: set[str] = set()
        self._volume_mib = volume_mib
        self._spent_by_ended: collections.Counter[str] = collections.Counter()

    def __exit__(self, *details: Any) -> None:
        super().__exit__(*details)
        for server in self.kv:
            subprocess.run(["umount", server.data], check=True)

    def server(self, kind: str, name: str, disk_limit: int = 100) -> Server:
        server = super().server(kind, name, disk_limit)
        if kind == "kv":
            server.flags = ["--meta", deployment.addresses(self.meta), *_KV_FLAGS]
            server.data.mkdir()
            namespaces.mount("-t", "tmpfs", "-o", f"size={self._volume_mib}m", "none", server.data)
            self.kv.append(server)
        return server

    def add_groups(self) -> None:
        for slots in SLOTS.values():
            self.add_group(3, f"{slots[0]}-{slots[-1]}")
        deployment.await_probe(self.proxies, "/readyz")

    def kill_leader(self, gid: int) -> Server:
        """The victim is always the group's last server, so that the others live long enough to show a leak."""
        victim = self.groups[gid][-1]
        member = next(m["id"] for m in self.ask("member", "list", gid)["members"] if m["address"] == victim.address)
        self.ctl("transfer-leader", gid, member)
        self._kill(victim)
        return victim

    def crash_repeatedly(self, gid: int) -> None:
        for _ in range(_CRASHES):
            self._kill(self.groups[gid][-1])
            deployment.start([self.groups[gid][-1]])
            deployment.await_replicas(self.groups[gid])

    def start_cpu_s(self, gid: int) -> float:
        """Restarts the group's victim a few times. The cheapest start counts, because a compaction may begin during any of them.

        The stops are clean. After a kill, chance decides how much log is replayed, which changes the cost threefold."""
        victim, costs = self.groups[gid][-1], []
        for _ in range(_STARTS):
            self._note_end(victim)
            deployment.stop([victim])
            deployment.start([victim])
            costs.append(procfs.exact_cpu_seconds(_pid_of(victim)))
            deployment.await_replicas(self.groups[gid])
        return min(costs)

    def spent(self) -> collections.Counter[str]:
        """Returns the CPU time and the written bytes of all kv servers since the run began."""
        return sum((collections.Counter(_spent_by(server)) for server in self.kv), self._spent_by_ended)

    def usage(self, archiver_pid: int) -> dict[str, float]:
        victims = [servers[-1] for servers in self.groups.values()]
        lasting = [archiver_pid, *(_pid_of(server) for server in self.servers if server not in victims)]
        return {"disk use, MiB": sum(shutil.disk_usage(server.data).used for server in self.kv) / MIB,
                "files": sum(len(names) for server in self.kv for _, _, names in os.walk(server.data)),
                "descriptors": sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in lasting),
                "memory, MiB": sum(map(procfs.anonymous_bytes, lasting)) / MIB}

    def note_failed_writes(self, servers: list[Server]) -> None:
        """Call it often, because RocksDB deletes its old logs."""
        for server in servers:
            for log in (server.log, *server.data.glob("state/LOG*")):
                with contextlib.suppress(FileNotFoundError):
                    self.failed_writes |= {f"{server.name} {what}" for what in verdict.failed_writes(log.read_text(errors="replace"))}
            if server.metric("kdb_rocksdb_reclaim_errors_total"):
                self.failed_writes.add(f"{server.name} failed to reclaim space")

    def _note_end(self, server: Server) -> None:
        self.note_failed_writes([server])
        self._spent_by_ended.update(_spent_by(server))

    def _kill(self, server: Server) -> None:
        self._note_end(server)
        deployment.kill([server])
