"""Servers with the default pod's memory limit, and how much of it they use."""

import contextlib
import mmap
import os
import subprocess
import threading

from e2e.harness.cluster import PATIENCE_S, Cluster, Failure, die_with_parent, fetch, wait_for

MIB = 1 << 20
POD_MIB = 512
POD = {"KDB_MEMORY_LIMIT": f"{POD_MIB}MiB"}


class PatientProxy:
    """One more proxy of the cluster. Its deadline is long, so that a slow machine causes no errors."""

    def __init__(self, test, cluster, number=0):
        self.port, self.kv_api = cluster.port + 8 - number, f"127.0.0.1:{cluster.port + 18 - number}"
        self.admin = f"127.0.0.1:{cluster.port + 48 - number}"
        argv = list(cluster.process("proxy-0")["argv"])
        for flag, value in (("--listen", f"127.0.0.1:{self.port}"), ("--admin-listen", self.admin), ("--kv-listen", self.kv_api),
                            ("--instance", f"patient-{number}")):
            argv[argv.index(flag) + 1] = value
        with open(test.work / f"patient-{number}.log", "ab") as log:
            self.process = subprocess.Popen([*argv, "--deadline", f"{PATIENCE_S}s"], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=cluster.env, preexec_fn=die_with_parent)
        self.pid = self.process.pid

    def __enter__(self):
        wait_for("the patient proxy", lambda: fetch(self.admin, "/readyz")[0] == 200, 60)
        return self

    def __exit__(self, kind, *_):
        self.process.terminate()
        if (code := self.process.wait()) != 0 and kind is None:
            raise Failure(f"the patient proxy ended with {code}")


def pod_pids(cluster: Cluster, proxies: list[PatientProxy]) -> dict[str, int]:
    """Returns the ids of the cluster's kv servers and of these proxies, by name."""
    return {p["name"]: p["pid"] for p in cluster.processes("kv")} | {f"proxy-{n}": p.pid for n, p in enumerate(proxies)}


class PeakMemory:
    """Samples the anonymous memory of processes, which is what a pod is killed for. It stops when one of them has ended."""

    def __init__(self, pids):
        self.pids = pids
        self.mib = dict.fromkeys(self.pids, 0)
        self.done = threading.Event()
        self.thread = threading.Thread(target=self._sample)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.done.set()
        self.thread.join()

    def _sample(self):
        with contextlib.suppress(ProcessLookupError), contextlib.ExitStack() as stack:
            files = {name: stack.enter_context(open(f"/proc/{pid}/statm", "rb", buffering=0)) for name, pid in self.pids.items()}
            while not self.done.wait(0.003):
                for name, file in files.items():
                    _, resident, shared, *_ = os.pread(file.fileno(), 256, 0).split()
                    self.mib[name] = max(self.mib[name], (int(resident) - int(shared)) * mmap.PAGESIZE // MIB)


def fill_caches(client):
    for size, keys in ((200, 200_000), (10_000, 8_000)):
        step = 2 * MIB // size // 12
        parts = [range(first, first + step) for first in range(0, keys, step)]
        for part in parts:
            client.run("MSET", *(word for n in part for word in (f"{size}:{n}", os.urandom(size))))
        for part in parts:
            client.run("MGET", *(f"{size}:{n}" for n in part))
