"""What the tests of backups share: kdb-backup, empty servers to restore into, and a way to compare all keys."""

import datetime
import hashlib
import os
import pathlib
import subprocess
import threading
import time
from typing import Any, Iterable, Optional

from e2e.harness import Test, instrumented
from e2e.harness.cluster import SHARED_DISK, SMALL_SEGMENTS, Failure, die_with_parent, fetch, free_ports, metric, wait_for
from e2e.harness.redis_client import Client, ErrorReply
from e2e.harness.two_groups import config_get, expect

READS: dict[bytes, tuple[Any, ...]] = {
    b"+string": ("GET",), b"+list": ("LRANGE", 0, -1), b"+set": ("SMEMBERS",), b"+hash": ("HGETALL",),
    b"+zset": ("ZRANGE", 0, -1, "WITHSCORES"), b"+stream": ("XINFO", "STREAM"), b"+ReJSON-RL": ("JSON.GET",)}
SCRIPT = "return 'loaded'"
LIBRARY = "#!lua name=kept\nredis.register_function('hello', function() return 'hello' end)"
YEAR_2100_MS = 4_102_444_800_000


class Tool:
    """Runs kdb-backup with one store."""

    def __init__(self, test: Test, store: pathlib.Path, meta: str = "") -> None:
        self.test = test
        self.store = store
        self.env = dict(os.environ, KDB_STORE=str(store), KDB_META=meta, TMPDIR=str(test.work / "scratch"))

    def start(self, *args: Any) -> "subprocess.Popen[str]":
        return subprocess.Popen([self.test.build / "bin/kdb-backup", *map(str, args)], cwd=self.test.work, env=self.env, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=die_with_parent)

    def finish(self, process: "subprocess.Popen[str]", code: int = 0, words: str = "") -> str:
        output = process.communicate(timeout=instrumented.seconds(300))[0]
        if process.returncode != code or words not in output:
            raise Failure(f"{process.args!r} ended with {process.returncode}, not with {code} and {words!r}: {output}")
        return output

    def run(self, *args: Any) -> str:
        return self.finish(self.start(*args))

    def refused(self, words: str, *args: Any) -> str:
        return self.finish(self.start(*args), 1, words)

    def objects(self, folder: str) -> list[pathlib.Path]:
        """Returns the files below that folder of all clusters, oldest name first."""
        found = [pathlib.Path(parent, name) for top in self.store.glob(f"*/{folder}") for parent, _, names in os.walk(top) for name in names]
        return sorted(path for path in found if not path.name.startswith("."))


class Archive:
    """Runs from entry to exit, and uploads once in each `interval`."""

    def __init__(self, tool: Tool, args: Iterable[str] = ("archive",), interval: str = "1s") -> None:
        self.tool, self.args, self.interval, self.address = tool, args, interval, f"127.0.0.1:{free_ports()}"

    def __enter__(self) -> "Archive":
        self.process = self.tool.start(*self.args, "--interval", self.interval, "--http", self.address)
        return self

    def __exit__(self, *_: Any) -> None:
        self.process.kill()
        self.process.communicate()

    def log_to(self, path: pathlib.Path) -> None:
        """A long run needs this, because the archiver would block on a full pipe."""
        def copy(pipe: Any) -> None:
            with pipe, open(path, "w", buffering=1) as log:
                log.writelines(pipe)

        threading.Thread(target=copy, args=(self.process.stdout,), daemon=True).start()
        self.process.stdout = None

    def metric(self, name: str) -> float:
        if self.process.poll() is not None:
            raise Failure(f"the archive ended: {self.process.communicate()[0]}")
        return float(metric(self.address, f"kdb_backup_{name}"))

    def catch_up(self) -> str:
        """Returns a time at which all that was written so far can be restored."""
        now = time.time() + 0.1
        wait_for("a later window", lambda: self.metric("window_end_timestamp_seconds") > now, 60, step=0.1)
        end = self.metric("window_end_timestamp_seconds")
        return datetime.datetime.fromtimestamp(round(end, 3), datetime.timezone.utc).isoformat()


class EmptyServers:
    """A meta server, kv servers and a proxy that nobody has bootstrapped. `replicas` has the size of each group."""

    def __init__(self, test: Test, name: str, replicas: tuple[int, ...], certs: Optional[pathlib.Path] = None,
                 env: Optional[dict[str, str]] = None) -> None:
        self.env = env or {}
        self.proxy_flags: list[str] = []
        self.programs = {kind: test.build / f"bin/kdb-{kind}" for kind in ("meta", "kv", "proxy")}
        self.test, self.dir, self.certs = test, test.work / name, certs
        ports = iter(range(first := free_ports(), first + 70))
        names = ["meta", "proxy", *(f"kv-{gid}-{n}" for gid, size in enumerate(replicas, 1) for n in range(size))]
        self.addresses = {name: (f"127.0.0.1:{next(ports)}", f"127.0.0.1:{next(ports)}") for name in names}
        self.kv_api = f"127.0.0.1:{next(ports)}"
        self.meta = self.addresses["meta"][0]
        self.port = int(self.addresses["proxy"][0].split(":")[1])
        self.groups = [",".join(self.addresses[f"kv-{gid}-{n}"][0] for n in range(size)) for gid, size in enumerate(replicas, 1)]
        self.flags = ["--meta", self.meta, *(f"--group={gid}={servers}" for gid, servers in enumerate(self.groups, 1))]
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> "EmptyServers":
        self.dir.mkdir()
        for name in self.addresses:
            if name != "proxy":
                self.start(name)
        return self

    def __exit__(self, *_: Any) -> None:
        for name in list(self.processes):
            self.kill(name)

    def start(self, name: str) -> None:
        kind = name.split("-")[0]
        address, admin = self.addresses[name]
        argv = [str(self.programs[kind]), "--listen", address, "--admin-listen", admin]
        argv += ["--kv-listen", self.kv_api, *self.proxy_flags] if kind == "proxy" else ["--data-dir", str(self.dir / name)]
        argv += ["--meta", self.meta] if kind != "meta" else []
        argv += ["--disk-warn", "100", "--disk-full", "100", *SHARED_DISK, *SMALL_SEGMENTS] if kind == "kv" else []
        argv += ["--tls-dir", str(self.certs / kind)] if self.certs else []
        with open(self.dir / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=os.environ | self.env,
                                                    preexec_fn=die_with_parent)
        wait_for(f"the start of {name}", lambda: fetch(admin, "/livez")[0] == 200, 30)

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def metric(self, name: str, family: str) -> float:
        return float(metric(self.addresses[name][1], family))

    def client(self) -> Client:
        """Starts the proxy if it does not run yet."""
        if "proxy" not in self.processes:
            self.start("proxy")
            wait_for("the proxy's catalog", lambda: fetch(self.addresses["proxy"][1], "/readyz")[0] == 200, 30)
        return Client(self.port, instrumented.seconds(30))

    def ctl(self, *args: str) -> str:
        tls = ["--tls-dir", str(self.certs / "admin")] if self.certs else []
        result = subprocess.run([str(self.test.build / "bin/kdbctl"), "--meta", self.meta, *tls, *args], capture_output=True, text=True,
                                timeout=instrumented.seconds(120), check=False)
        if result.returncode != 0:
            raise Failure(f"kdbctl {args}: {result.stderr.strip()}")
        return result.stdout


def run_all(client: Client, commands: list[tuple[Any, ...]]) -> list[Any]:
    replies: list[Any] = client.pipeline(commands)
    if errors := [reply for reply in replies if isinstance(reply, ErrorReply)]:
        raise Failure(f"{len(errors)} errors, such as {errors[0]!r}")
    return replies


def fill(client: Client, elements: int = 1500) -> None:
    """Writes every type, small and large, in two databases, and all that a cluster keeps beside keys."""
    for database in (5, 0):
        commands: list[tuple[Any, ...]] = [("SELECT", database), ("SET", "chunked", "x" * 200_000), ("SET", b"\x00\xff", b"\r\n"),
                                           ("SET", "brief", "v", "PXAT", YEAR_2100_MS), ("PFADD", "hll", "a", "b"), ("INCRBYFLOAT", "float", "1.5")]
        for size in (3, elements):
            pairs = [word for n in range(size) for word in (n, f"m{n}")]
            commands += [("RPUSH", f"list{size}", *range(size)), ("SADD", f"set{size}", *range(size)), ("ZADD", f"zset{size}", *pairs),
                         ("HSET", f"hash{size}", *pairs), ("HPEXPIREAT", f"hash{size}", YEAR_2100_MS, "FIELDS", 1, 1),
                         *(("XADD", f"stream{size}", n + 1, "f", n) for n in range(size)), ("XGROUP", "CREATE", f"stream{size}", "g", 0),
                         ("XREADGROUP", "GROUP", "g", "c", "COUNT", 2, "STREAMS", f"stream{size}", ">")]
        run_all(client, commands)
    run_all(client, [("SCRIPT", "LOAD", SCRIPT), ("FUNCTION", "LOAD", "REPLACE", LIBRARY), ("CONFIG", "SET", "notify-keyspace-events", "Ex"),
                     ("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@read")])


def keys_of(client: Client, databases: Iterable[int] = range(16)) -> dict[tuple[int, bytes], Any]:
    """Returns every key with its type, expiry and value. It finds them by SCAN, whose index depends on the hash seed."""
    found = {}
    for database in databases:
        client.run("SELECT", database)
        cursor, keys = None, set()
        while cursor != b"0":
            cursor, page = client.run("SCAN", cursor or 0, "COUNT", 1000)
            keys.update(page)
        if client.run("DBSIZE") != b":%d" % len(keys):
            raise Failure(f"DBSIZE of database {database} is not {len(keys)}")
        for key in keys:
            kind, expiry = run_all(client, [("TYPE", key), ("PEXPIRETIME", key)])
            command, *more = READS[kind]
            value = client.run(command, "STREAM", key, "FULL", "COUNT", 0) if kind == b"+stream" else client.run(command, key, *more)
            if kind == b"+hash":
                value = sorted(zip(value[::2], value[1::2], client.run("HPEXPIRETIME", key, "FIELDS", len(value) // 2, *value[::2])))
            elif kind == b"+stream":
                value = [(name, field) for name, field in zip(value[::2], value[1::2]) if not name.startswith(b"radix-tree")]
            found[database, key] = (kind, expiry, sorted(value) if kind == b"+set" else value)
    client.run("SELECT", 0)
    return found


def rest_of(client: Client) -> list[Any]:
    """Returns what fill() writes beside keys."""
    sha = hashlib.sha1(SCRIPT.encode()).hexdigest()
    script, function, user = run_all(client, [("EVALSHA", sha, 0), ("FCALL", "hello", 0), ("ACL", "GETUSER", "app")])
    events = config_get(client, "notify-keyspace-events")
    expect(f"an error in {events!r}", isinstance(events, ErrorReply), False)
    return [script, function, events, user]


def expect_keys(what: str, found: dict[tuple[int, bytes], Any], wanted: dict[tuple[int, bytes], Any]) -> None:
    if differing := sorted(key for key in found.keys() | wanted.keys() if found.get(key) != wanted.get(key)):
        raise Failure(f"{what}: {len(differing)} keys differ, such as {differing[0]}: "
                      f"{str(found.get(differing[0]))[:300]}, not {str(wanted.get(differing[0]))[:300]}")
