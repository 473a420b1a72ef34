"""The leader of a cluster whose members know each other by name is killed while name servers are well, slow, lossy or dead:
the gap in writes is the same. A killed server comes back at another address, as pods do.
"""

import itertools
import subprocess
import time

from e2e.harness import Skip, instrumented, namespaces, percentiles, run
from e2e.harness.bystanders import gap_arguments
from e2e.harness.cluster import Failure, die_with_parent, http, wait_for
from e2e.harness.name_server import ADDRESS, MODES, NameServer
from e2e.harness.prober import Prober

META_PORT, KV_PORT, ADMIN_PORT, REDIS_PORT = 8080, 8088, 9088, 6379


class Pods:
    """One meta server, three kv servers and a proxy, each with an address and a name of its own."""

    domain = "db.test"
    search_suffix = ""  # the name server knows the names with this at their end

    def __init__(self, test, names):
        self.test = test
        self.names = names
        self.addresses = {}
        self.processes = {}
        self.meta = f"meta-0.{self.domain}:{META_PORT}"
        self._hosts = itertools.count(2)

    def full_name(self, name):
        return f"{name}.{self.domain}{self.search_suffix}"

    def command(self, _name, program):
        return [self.test.build / "bin" / program]

    def start(self, name, program, port, *flags):
        """At an address that nobody had before."""
        host = f"127.0.1.{next(self._hosts)}" if port != REDIS_PORT else "127.0.0.1"
        self.addresses[name] = host
        self.names[self.full_name(name)] = host
        argv = [*self.command(name, program), "--listen", f"{host}:{port}", "--admin-listen", f"{host}:{ADMIN_PORT}", *flags]
        with open(self.test.work / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)

    def start_meta(self, directory="meta-0"):
        self.start("meta-0", "kdb-meta", META_PORT, "--data-dir", self.test.work / directory)

    def start_kv(self, name):
        self.start(name, "kdb-kv", KV_PORT, "--data-dir", self.test.work / name, "--meta", self.meta,
                   "--disk-warn", "100", "--disk-full", "100")

    def ctl(self, *args):
        argv = [self.test.build / "bin" / "kdbctl", "--meta", self.meta, *args]
        return subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False).returncode == 0

    def found(self):
        kvs = [f"kv-{i}" for i in range(3)]
        self.start_meta()
        for name in kvs:
            self.start_kv(name)
        self.start("proxy-0", "kdb-proxy", REDIS_PORT, "--meta", self.meta)
        members = ",".join(f"{name}.{self.domain}:{KV_PORT}" for name in kvs)
        for call in (("bootstrap", self.meta), ("shard", "join", "1", members), ("shard", "move", "1", "0-1023")):
            wait_for(" ".join(call), lambda call=call: self.ctl(*call), 60, step=0.2)

    def ready(self, name):
        return http(f"{self.addresses[name]}:{ADMIN_PORT}", "/readyz")[0] == 200

    def wait_ready(self):
        wait_for("every server ready", lambda: all(self.ready(name) for name in self.processes), 60)

    def wait_found(self, name):
        """Until the other members, which have two streams to each, and the proxy have looked `name` up. Elsewhere members also know
        the address that it comes from, but on loopback that is 127.0.0.1."""
        wanted = {self.processes[other].pid: 2 if other.startswith("kv") else 1
                  for other in self.processes if other not in (name, "meta-0")}

        def held():
            argv = ["ss", "-Htnp", "state", "established", "dst", f"{self.addresses[name]}:{KV_PORT}"]
            connections = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True).stdout
            return all(connections.count(f"pid={pid},") >= count for pid, count in wanted.items())

        wait_for(f"the connections to {name}", held, 30)

    def leader(self):
        def leads(name):
            return "\nkdb_raft_is_leader 1\n" in http(f"{self.addresses[name]}:{ADMIN_PORT}", "/metrics")[1]

        return wait_for("a leader", lambda: next((n for n in self.processes if n.startswith("kv") and leads(n)), None), 30)

    def kill(self, name):
        self.processes[name].kill()
        self.processes[name].wait()

    def stop(self):
        for process in self.processes.values():
            process.terminate()
        wait_for("every server's end", lambda: all(p.poll() is not None for p in self.processes.values()), 30)
        if codes := {name: p.returncode for name, p in self.processes.items() if p.returncode != 0}:
            raise Failure(f"servers ended with {codes}")

    def abandon(self):
        for name, process in self.processes.items():
            if process.poll() is None:
                self.kill(name)


def use_name_server(test):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True, stdin=subprocess.DEVNULL)
    for name, text in (("resolv.conf", f"nameserver {ADDRESS}\n"), ("hosts", "127.0.0.1 localhost\n")):
        (test.work / name).write_text(text)
        namespaces.mount("--bind", str(test.work / name), f"/etc/{name}")
    server = NameServer(test.args.seed)
    server.start()
    return server


def kill_leader(test, pods, prober, server, mode):
    """The gap in ms."""
    server.mode = mode
    time.sleep(test.random.uniform(0.5, 1.5))
    name = pods.leader()
    start = time.monotonic()
    pods.kill(name)
    try:
        wait_for(f"writes after the leader's end, name server {mode}", lambda: prober.first_ok_after(start + 0.1), 30)
        time.sleep(1)
        end = wait_for("a write", lambda: prober.first_ok_after(time.monotonic() - 0.5), 30)
        gap = prober.longest_gap(start, end) * 1000
    finally:
        server.mode = "ok"
    test.say(f"name server {mode}: {name} killed, gap {gap:.0f} ms")
    pods.start_kv(name)
    pods.wait_ready()
    pods.wait_found(name)
    return gap


def dns_failover(test):
    if not namespaces.inside():
        raise Skip("no mount and network namespaces: root and unshare are needed")
    server = use_name_server(test)
    pods = Pods(test, server.names)
    prober = Prober(REDIS_PORT)
    gaps = {mode: [] for mode in MODES}
    try:
        pods.found()
        pods.wait_ready()
        prober.start()
        wait_for("a write", lambda: prober.first_ok_after(0), 30)
        for _ in range(test.args.rounds):
            for mode in MODES:
                gaps[mode].append(kill_leader(test, pods, prober, server, mode))
        prober.stop()
        server.mode = "dead"  # and nobody waits for it
        pods.stop()
    finally:
        pods.abandon()
        test.summary.update(writes=len(prober.probes), errors=dict(prober.errors()),
                            gap_ms={mode: percentiles(values) for mode, values in gaps.items()})
    if prober.errors():
        raise Failure(f"clients saw errors: {dict(prober.errors())}")
    limit = test.args.limit_ms
    if late := {mode: max(values) for mode, values in gaps.items() if limit and max(values) > instrumented.seconds(limit)}:
        raise Failure(f"gaps longer than {limit:.0f} ms: {late}")


if __name__ == "__main__":
    namespaces.enter("mount", "net")
    run(dns_failover, gap_arguments(rounds=1))
