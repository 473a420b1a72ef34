"""The systems under test, each as processes on loopback with its data below one directory."""

import collections
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from e2e.bench.clients import KEYS, VALUE_BYTES, NotMeasured, RespConnection, grpc_load, load_keys
from e2e.harness import cluster, procfs
from e2e.harness.cluster import Cluster, Failure, die_with_parent, http
from e2e.harness.redis_server import DURABLE, RedisServer

REDIS_OFFSET, KVROCKS_OFFSET, ETCD_OFFSET, BASELINE_OFFSET = 80, 81, 82, 100  # from the first port of a run
_START_TIMEOUT_S = 60
_STOP_TIMEOUT_S = 30
_SETTLE_TIMEOUT_S = 300
_IDLE_CORES = 0.15


@contextlib.contextmanager
def _measuring():
    """Turns a failure of the harness into a figure that is missing."""
    try:
        yield
    except Failure as error:
        raise NotMeasured(str(error)) from None


def metrics(address):
    """Prometheus text summed over labels: name -> value. Empty when nobody answers."""
    sums = {}
    for line in http(address, "/metrics", timeout=5)[1].splitlines():
        match = re.match(r"([a-zA-Z_:][\w:]*)(?:\{.*\})? (\S+)", line)
        if match and not match[1].endswith("_bucket"):
            sums[match[1]] = sums.get(match[1], 0.0) + float(match[2])
    return sums


def wait_for(what, condition, timeout_s=_START_TIMEOUT_S):
    with _measuring():
        return cluster.wait_for(what, condition, timeout_s, step=0.01)


@contextlib.contextmanager
def running(system):
    try:
        system.start()
        yield system
    finally:
        system.stop()


def force_flush(system):
    """Rewrites one key of ERaftKDB until its leader has flushed. Unlike a restart, that keeps the caches and the connections."""
    admin = system.admin(system.leader())

    def flushes():
        return metrics(admin).get("kdb_raft_flushes_total", 0)

    with RespConnection(system.port) as connection:
        def write():
            connection.set_all([(b"flush", bytes(1 << 20))] * 4)
            return flushes()

        before = flushes()
        wait_for("a flush", lambda: write() > before)
        connection.run("DEL", "flush")


class System:
    """Processes that are started and ended together. Subclasses say which, and how to read their counters."""

    name = ""

    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        self.env = {}  # for all servers
        self._children = []
        self._redis = {}

    def _spawn(self, name, argv, env=None):
        with open(self.directory / f"{name}.log", "ab") as log:
            # A session of its own, so that Ctrl-C reaches the benchmark only, which then ends all in order.
            child = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT,
                                     env=os.environ | self.env | (env or {}), start_new_session=True, preexec_fn=die_with_parent)
        self._children.append((name, child))
        return child

    def _start_redis(self, name, program, settings, port):
        self._redis[name] = RedisServer(program, self.directory / name, settings, port, own_session=True, env=self.env)
        with _measuring():
            self._redis[name].start()

    def _fresh_directory(self):
        shutil.rmtree(self.directory, ignore_errors=True)
        self.directory.mkdir(parents=True)

    def check_running(self):
        for name, child in self._children:
            if child.poll() is not None:
                log = (self.directory / f"{name}.log").read_text(errors="replace").strip()
                raise NotMeasured(f"{name} ended with {child.returncode}: {log[-300:]}")

    def stop(self):
        for _, child in self._children:
            if child.poll() is None:
                child.send_signal(signal.SIGTERM)
        for _, child in self._children:
            try:
                child.wait(_STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                child.kill()
                child.wait()
        self._children.clear()
        while self._redis:
            self._redis.popitem()[1].stop()

    def pids(self):
        """Process name -> pid."""
        return {name: child.pid for name, child in self._children} | {name: server.process.pid for name, server in self._redis.items()}

    def leader(self):
        """Returns the name of the process that executes commands first."""
        return self.name

    def node_pids(self) -> list[int]:
        """Returns the processes whose CPU time is compared with that of a peer's server."""
        return [self.pids()[self.leader()]]

    def admin(self, name):
        """Returns the address of a process's metrics, or None."""
        return None

    def ports(self):
        """Returns all ports for Redis clients."""
        return [self.port]

    def cpu_s(self):
        """The CPU time that all servers have used."""
        return sum(procfs.sample(pid)["cpu_s"] for pid in self.pids().values())

    def settle(self, quiet_s=0.5, timeout_s=_SETTLE_TIMEOUT_S):
        """Waits until the servers are idle for `quiet_s`, so that their flushes and compactions do not slow the next run."""
        def idle():
            before = self.cpu_s()
            time.sleep(quiet_s)
            return self.cpu_s() - before < quiet_s * _IDLE_CORES

        wait_for("the servers are idle", idle, timeout_s)

    def flush(self):
        """Moves the data from write buffers to files, if the system has such buffers."""

    def sample(self):
        """Everything that is counted, by process; `difference` of two gives what a run cost."""
        pids = self.pids()
        counters = self.counters()
        return {name: {"pid": pid, **procfs.sample(pid), **counters.get(name, {})} for name, pid in pids.items()}

    def counters(self):
        """Replica -> fdatasyncs and entries made durable by them, since its start; what it exports."""
        raise NotImplementedError

    def difference(self, before, after, reply_writes):
        """What a run cost, by process. `reply_writes`: how many writes to clients answered it, or None."""
        del reply_writes  # for Redis
        costs = {}
        for name, counts in after.items():
            if name not in before or before[name]["pid"] != counts["pid"]:
                raise NotMeasured(f"{name} was restarted during the run")
            costs[name] = procfs.difference(before[name], counts)
            del costs[name]["pid"]
        return costs


class Redis(System):
    """A Redis server, durable in its strictest setting."""

    name = "redis"

    def __init__(self, directory, port, binary):
        super().__init__(directory)
        self.port = port
        self._binary = binary

    def start(self):
        self._fresh_directory()
        self._start_redis("redis", self._binary, DURABLE, self.port)

    def settle(self, quiet_s=0.5, timeout_s=_SETTLE_TIMEOUT_S):
        """Redis does no work in the background, except in the child process that rewrites its file."""
        with RespConnection(self.port) as connection:
            wait_for("Redis has rewritten its file", lambda: b"aof_rewrite_in_progress:0" in connection.run("INFO", "persistence"),
                     timeout_s)

    def preload(self):
        load_keys(self.port, KEYS)

    def errors(self):
        with RespConnection(self.port) as connection:
            info = connection.run("INFO", "stats").decode()
        return int(re.search(r"total_error_replies:(\d+)", info)[1])

    def counters(self):
        return {}

    def difference(self, before, after, reply_writes):
        """Redis exports no count of syncs, but under appendfsync always it writes the AOF once before each, so the write
        calls that are not replies are the syncs (checked with strace: equal without pipelines, near with them)."""
        costs = super().difference(before, after, reply_writes)
        if reply_writes:
            costs["redis"]["fdatasyncs"] = max(0, costs["redis"]["write_calls"] - reply_writes)
        return costs


class Kvrocks(System):
    """Kvrocks syncs every write, as the others do. Apart from that and `settings`, it has its defaults."""

    name = "kvrocks"

    def __init__(self, directory, port, binary, settings=None):
        super().__init__(directory)
        self._settings = {"log-dir": "stdout", "rocksdb.write_options.sync": "yes", **(settings or {})}
        self.port = port
        self._binary = binary

    def start(self):
        self._fresh_directory()
        self._start_redis("kvrocks", self._binary, self._settings, self.port)

    def preload(self, chunk=1000):
        """Uses MSET, because Kvrocks syncs each SET of a pipeline."""
        with RespConnection(self.port) as connection:
            for first in range(0, KEYS, chunk):
                connection.run("MSET", *(word for n in range(first, first + chunk) for word in (b"key:%012d" % n, b"x" * VALUE_BYTES)))

    def flush(self):
        with RespConnection(self.port) as connection:
            connection.run("FLUSHMEMTABLE")

    def errors(self):
        return 0  # it has no such counter, and the clients fail on the first error

    def counters(self):
        return {}


class RedisCluster(System):
    """Two masters without replicas, as durable as `Redis`. The first one begins with all slots. Takes four ports."""

    name = "redis"

    def __init__(self, directory, port, binary):
        super().__init__(directory)
        self.port = port
        self._binary = binary
        self._ports = (port, port + 1)

    def start(self):
        self._fresh_directory()
        for port in self._ports:
            self._start_redis(f"redis-{port}", self._binary, DURABLE | {"cluster-enabled": "yes", "cluster-port": port + 2}, port)
        with RespConnection(self.port) as connection:
            connection.run("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            connection.run("CLUSTER", "MEET", "127.0.0.1", self._ports[1], self._ports[1] + 2)
        wait_for("the Redis cluster is formed", lambda: self._all_say(b"cluster_state:ok", b"cluster_known_nodes:2"))

    def _ask_all(self, *words):
        for port in self._ports:
            with RespConnection(port) as connection:
                yield connection.run(*words)

    def _all_say(self, *lines):
        return all(line in info for info in self._ask_all("CLUSTER", "INFO") for line in lines)

    def keys(self):
        return sum(int(reply[1:]) for reply in self._ask_all("DBSIZE"))

    def rebalance(self, timeout_s):
        done = subprocess.run(["redis-cli", "--cluster", "rebalance", f"127.0.0.1:{self.port}", "--cluster-use-empty-masters"],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout_s, check=False)
        if done.returncode != 0 or b":0" in self._ask_all("DBSIZE"):
            raise NotMeasured(f"redis-cli --cluster rebalance: {(done.stdout + done.stderr).strip()[-300:]}")


class Etcd(System):
    """Debian's etcd, three members, default settings."""

    name = "etcd"

    def __init__(self, directory, port, client_binary):
        super().__init__(directory)
        self._clients = {f"etcd-{i}": f"127.0.0.1:{port + i}" for i in range(3)}
        self._peers = {f"etcd-{i}": f"127.0.0.1:{port + 10 + i}" for i in range(3)}
        self._client_binary = client_binary

    def start(self):
        self._fresh_directory()
        members = ",".join(f"{name}=http://{peer}" for name, peer in self._peers.items())
        for name, client in self._clients.items():
            self._spawn(name, ["etcd", "--name", name, "--data-dir", str(self.directory / name),
                               "--listen-client-urls", f"http://{client}", "--advertise-client-urls", f"http://{client}",
                               "--listen-peer-urls", f"http://{self._peers[name]}",
                               "--initial-advertise-peer-urls", f"http://{self._peers[name]}",
                               "--initial-cluster", members, "--initial-cluster-state", "new", "--logger", "zap"])
        wait_for("etcd is healthy", self._healthy)

    def _healthy(self):
        self.check_running()
        return all(http(client, "/health")[0] == 200 for client in self._clients.values())

    def leader(self):
        leaders = [name for name, client in self._clients.items() if metrics(client).get("etcd_server_is_leader") == 1]
        if len(leaders) != 1:
            raise NotMeasured(f"etcd has {len(leaders)} leaders")
        return leaders[0]

    def target(self):
        """The leader's address: it spares etcd the hop that a follower would add."""
        return self._clients[self.leader()]

    def preload(self):
        grpc_load(self._client_binary, self.target(), "etcd")

    def errors(self):
        return 0  # the gRPC client fails on the first one

    def counters(self):
        counters = {}
        for name, client in self._clients.items():
            values = metrics(client)
            counters[name] = {"fdatasyncs": values.get("etcd_disk_wal_fsync_duration_seconds_count", 0),
                              "backend_commits": values.get("etcd_disk_backend_commit_duration_seconds_count", 0),
                              "entries": values.get("etcd_server_proposals_committed_total", 0)}
        return counters


class Kdb(System):
    """`kdbctl demo`: 3 meta, 3 kv in each group, 1 proxy, default settings. The first group begins with all slots."""

    def __init__(self, directory, port, build, name="kdb", groups=1, replicas=3, proxies=1, kv_flags=()):
        super().__init__(directory)
        self.name = name
        self.port = port
        self.healthy_ms = None
        self._cluster = Cluster(build, self.directory / "cluster", proxies=proxies, kv_flags=kv_flags, groups=groups, port=port,
                                own_session=True)
        if replicas != 3:  # an older build may lack the option
            self._cluster.demo_flags = ["--replicas", str(replicas)]

    def start(self, fresh=True, env=None):
        """Sets healthy_ms to the time that kdbctl measured. `env` has settings for all servers."""
        if fresh:
            self._fresh_directory()
        self._cluster.env = os.environ | self.env | (env or {})
        with _measuring():
            self._cluster.start(90 * self._cluster.groups)
        self.healthy_ms = int(re.findall(r"healthy after (\d+) ms", self._cluster.log.read_text(errors="replace"))[-1])

    def stop(self):
        pids = self.pids()
        super().stop()
        self._cluster.stop(check=False)
        for name, pid in pids.items():  # only after kdbctl itself was killed
            wait_for(f"{name} ends", lambda pid=pid: not procfs.running(pid), _STOP_TIMEOUT_S)

    def processes(self):
        """The servers as kdbctl lists them."""
        return {process["name"]: process for process in self._cluster.processes()}

    def admin(self, name):
        return self.processes()[name]["admin"]

    def ports(self):
        return self._cluster.redis_ports()

    def ctl(self, *arguments):
        """What kdbctl prints."""
        done = subprocess.run(self._cluster.ctl_argv(*arguments), capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise NotMeasured(f"kdbctl {' '.join(arguments)}: {done.stderr.strip()}")
        return done.stdout

    def keys(self):
        with RespConnection(self.port) as connection:
            return int(connection.run("DBSIZE")[1:])

    def rebalance(self, timeout_s):
        self.ctl("--timeout", str(timeout_s), "rebalance")

    def start_archive(self):
        """Returns when the archive has its first backup and marks. It ends with the cluster."""
        store, meta = self.directory / "store", ",".join(p["address"] for p in self._cluster.processes("meta"))
        self._spawn("archive", [self._cluster.binaries / "kdb-backup", "archive", "--store", store, "--meta", meta, "--interval", "2s"])

        def has_marks():
            self.check_running()
            return any(store.glob("*/marks/*"))

        wait_for("the archive's first marks", has_marks)

    def costs(self):
        """The servers' CPU time, and the proxies' counters of rounds under short names, such as "committed" and "misses"."""
        costs = collections.Counter(cpu_s=self.cpu_s())
        for proxy in self._cluster.processes("proxy"):
            text = http(proxy["admin"], "/metrics", timeout=5)[1]
            for name, outcome, value in re.findall(r'^kdb_proxy_rounds_(?:(\w+)_total|total\{outcome="(\w+)"\}) (\S+)', text, re.MULTILINE):
                costs[name or outcome] += float(value)
        return costs

    def costs_per_op(self, before, ops):
        return {name: (value - before[name]) / ops for name, value in self.costs().items()}

    def lease_reads(self):
        return sum(metrics(process["admin"]).get("kdb_raft_lease_reads_total", 0) for process in self._cluster.processes("kv"))

    def members(self):
        """Of the one shard group."""
        return json.loads(self.ctl("-o", "json", "member", "list", "1"))["members"]

    def pids(self):
        servers = self.processes() if self._cluster.demo else {}
        return super().pids() | {name: process["pid"] for name, process in servers.items() if process["pid"]}

    def leader(self):
        for name, process in self.processes().items():
            if process["kind"] == "kv" and metrics(process["admin"]).get("kdb_raft_is_leader") == 1:
                return name
        raise NotMeasured("no kv is leader")

    def target(self):
        """The proxy's KV API."""
        return self.processes()["proxy-0"]["kv_api"]

    def preload(self):
        load_keys(self.port, KEYS)

    def flush(self):
        force_flush(self)

    def errors(self):
        return sum(metrics(proxy["admin"]).get("kdb_proxy_error_replies_total", 0) for proxy in self._cluster.processes("proxy"))

    def counters(self):
        counters = {}
        for name, process in self.processes().items():
            values = metrics(process["admin"])
            if "kdb_raft_fsync_seconds_count" in values:
                counters[name] = {"fdatasyncs": values["kdb_raft_fsync_seconds_count"],
                                  "fdatasync_s": values["kdb_raft_fsync_seconds_sum"],
                                  "entries": values["kdb_raft_entries_per_fsync_sum"]}
        return counters


class PatientKdb(Kdb):
    """A group of one member, whose clients use a proxy with a long deadline. So a slow machine causes no errors."""

    DEADLINE_S = 240

    def __init__(self, directory, port, build):
        super().__init__(directory, port, build, replicas=1)
        self._first_port = port

    def start(self, fresh=True, env=None):
        self.port = self._first_port
        super().start(fresh, env)
        argv = list(self.processes()["proxy-0"]["argv"])
        for flag in ("--listen", "--kv-listen", "--admin-listen"):  # the ports that a second proxy of the demo would get
            at = argv.index(flag) + 1
            host, _, port = argv[at].rpartition(":")
            argv[at] = f"{host}:{int(port) + 1}"
        argv[argv.index("--instance") + 1] = "patient"
        self._spawn("patient", [*argv, "--deadline", f"{self.DEADLINE_S}s"], env)
        wait_for("the patient proxy is ready", lambda: http(argv[argv.index("--admin-listen") + 1], "/readyz")[0] == 200)
        self.port += 1
