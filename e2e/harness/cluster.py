"""A cluster of real processes on the loopback address, run by `kdbctl demo`."""

import atexit
import collections
import contextlib
import ctypes
import json
import os
import pathlib
import random
import re
import signal
import socket
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from http.client import IncompleteRead
from typing import Any

from e2e.harness import instrumented, procfs
from e2e.harness.redis_client import ConnectionLost

PORTS = 70  # kdbctl demo takes so many from its --port on
GROUP_PORTS = 20  # and so many more for each group id after 1
FIRST_PORT, LAST_PORT = 13_590, 32_000  # of tests: above those that a standalone chooses, below the ephemeral ports
# Another test's writes can hold up a sync for seconds. That must not end a leadership.
PATIENT_SYNCS = "--fsync-stall=60s"
SHARED_DISK = [] if instrumented.TIMED else [PATIENT_SYNCS]
_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))  # ignores http_proxy
# A new kv server fills log segments with zeros. With the default of 32 MiB, that is more than most tests write.
SMALL_SEGMENTS = [] if instrumented.TIMED or instrumented.BENCHMARK else ["--segment-size=4MiB"]
# On a busy machine, copying a value of 16 MiB can outlast an election timeout, and a few such values the proxy's deadline.
PATIENCE_S = 120
SLOW_TICKS = "--tick=200ms"
PATIENT_KV = [PATIENT_SYNCS, SLOW_TICKS]
POLL_S, LONGEST_POLL_S = 0.02, 0.5
PR_SET_PDEATHSIG = 1


# How a server words that its disk has lost what it relied on (pkg/wal, pkg/raftnode, pkg/rocks).
LOSS = re.compile(r".*(raft log damaged: |is in quarantine: |does not fit the applied state: |cannot open the database in .*: Corruption: )")
LAST_WORDS = re.compile(r"kdb-\w+: |\S+Z C ")  # of a server that cannot start, or go on (cmd/process)
TAIL_BYTES = 16 << 10  # of a log


class Failure(Exception):
    """The system did what it must not."""


class DataLost(Failure):
    """Acknowledged writes are gone, or a server refuses to start because its data is."""


class NotYet(Failure):
    """Raised by a poll's condition, it makes wait_for try again. Anywhere else, it is a failure."""


def wait_for(what: str, condition: Callable[[], Any], timeout: float, step: float = POLL_S) -> Any:
    """Returns condition()'s first true value; fails after `timeout` seconds (more when instrumented, or if the machine may be busy).

    It also tries again after NotYet, and after the loss of a connection that this try opened: by Client, fetch() or metric().
    The timeout's message names the last such error. All other errors end the poll at once. That includes the loss of a Client
    that was open before the try, because it cannot come back.

    A costly condition is checked less often, because polling slows down the servers. To catch a short moment, give a step below POLL_S.
    """
    timeout = instrumented.seconds(instrumented.limit(timeout))
    deadline = time.monotonic() + timeout
    last_error = ""
    while True:
        began = time.monotonic()
        try:
            if value := condition():
                return value
        except (NotYet, ConnectionLost) as error:
            if isinstance(error, ConnectionLost) and error.opened < began:
                raise Failure(f"{what}: lost a connection that was already open: {error}") from error
            last_error = f"; last error: {error}"
        if time.monotonic() > deadline:
            raise Failure(f"{what}: not within {timeout} s{last_error}")
        spare = 0 if step < POLL_S or instrumented.TIMED else min(3 * (time.monotonic() - began), LONGEST_POLL_S)
        time.sleep(max(step, spare))


def until_success(what: str, run: Callable[[], "subprocess.CompletedProcess[str]"], timeout: float) -> str:
    """Repeats a program until it succeeds, and returns its output. The timeout's message has its last error output."""
    def succeeded() -> "subprocess.CompletedProcess[str]":
        if (result := run()).returncode != 0:
            raise NotYet(result.stderr.strip())
        return result

    return str(wait_for(what, succeeded, timeout, step=0.05).stdout)


def free_ports(count=PORTS):
    """Reserves `count` free ports in a row until this process ends, and returns the first.

    Other tests, also of another checkout, cannot take them while a killed server is down.
    """
    starts = list(range(FIRST_PORT, LAST_PORT - count, PORTS))
    random.SystemRandom().shuffle(starts)
    for first in starts:
        with contextlib.suppress(OSError), contextlib.ExitStack() as locks:
            # An abstract socket's name is a lock that needs no file. Like a port, it belongs to the network namespace.
            for block in range(first, first + count, PORTS):
                locks.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0kdb-test-ports-{block}")
            for port in range(first, first + count):
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", port))
            atexit.register(locks.pop_all().close)
            return first
    raise Failure(f"no {count} free ports in a row between {FIRST_PORT} and {LAST_PORT}")


def fetch(address: str, path: str, timeout: float = 2) -> tuple[int, str]:
    """Status and body, for polls; status 0 if no reply came in time. NotYet: the connection was refused, reset or closed."""
    try:
        try:
            reply = _DIRECT.open(f"http://{address}{path}", timeout=timeout)
        except urllib.error.HTTPError as error:
            reply = error
        with reply:
            return reply.status, reply.read().decode()
    except (OSError, IncompleteRead) as error:
        cause = error.reason if isinstance(error, urllib.error.URLError) else error
        if isinstance(cause, (ConnectionError, IncompleteRead)):
            raise NotYet(f"{address}{path}: {cause}") from None
        return 0, str(error)


def http(address, path, timeout=2):
    """Status and body; status 0 when nobody answers."""
    try:
        return fetch(address, path, timeout)
    except NotYet as error:
        return 0, str(error)


def metric(address, family):
    """The sum of a family of counters; 0 when there is none yet. NotYet as of fetch()."""
    status, text = fetch(address, "/metrics", timeout=10)
    if status != 200:
        raise Failure(f"{address} shows no metrics: {status}")
    return sum(float(line.split()[-1]) for line in text.splitlines() if line.startswith((f"{family} ", f"{family}{{")))


def with_defaults(flags, defaults):
    """Adds each default whose setting is not in `flags`."""
    names = {flag.partition("=")[0] for flag in flags}
    return [*flags, *(flag for flag in defaults if flag.partition("=")[0] not in names)]


def die_with_parent():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)


def _leader_among(members):
    return max((m for m in members if m["role"] == "leader"), key=lambda m: m["term"], default=None)


class Cluster:
    """Not thread-safe. Use as a context manager: leaving it ends every process."""

    def __init__(self, build, directory, binaries="bin", proxies=1, kv_flags=(), env=None, groups=1, group_ids=1, port=None,
                 own_session=False, patient=False):
        """Group 1 gets all slots. Without `port`, ports are reserved for `group_ids` groups, or for `groups` if that is more.
        Such a cluster shares the machine, so it gets SHARED_DISK unless `kv_flags` has that setting.
        With SHARED_DISK and the usual `binaries`, SMALL_SEGMENTS is a default too.
        With `own_session`, Ctrl-C does not reach the servers. A `patient` cluster has long timeouts, for tests of the largest values.
        """
        self.build = pathlib.Path(build)
        self.dir = pathlib.Path(directory)
        self.binaries = self.build / binaries
        self.proxies = proxies
        self.kv_flags = [*kv_flags, *(PATIENT_KV if patient else [])]
        self.proxy_flags = [f"--deadline={PATIENCE_S}s"] if patient else []
        if port is None and not any(flag.startswith("--fsync-stall") for flag in self.kv_flags):
            self.kv_flags = with_defaults(self.kv_flags, SHARED_DISK + (SMALL_SEGMENTS if binaries == "bin" else []))
        self.reply_s = instrumented.seconds(30 + (PATIENCE_S if patient else 0))  # a client must outwait the proxy's deadline
        self.env = dict(os.environ, **(env or {}))
        self.groups = groups
        self.demo_flags = []
        self.port = port or free_ports(PORTS + GROUP_PORTS * (max(groups, group_ids) - 1))
        self.own_session = own_session
        self.demo = None
        self.ends = collections.Counter()  # by name, since start(): those that are the test's doing

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, kind, value, trace):
        self.stop(check=kind is None)

    def start(self, timeout=60):
        self.dir.parent.mkdir(parents=True, exist_ok=True)
        self.ends.clear()
        self.log = self.dir.parent / f"{self.dir.name}.demo.log"
        offset = self.log.stat().st_size if self.log.exists() else 0
        argv = [self.build / "bin" / "kdbctl", "demo", "--dir", self.dir, "--port", str(self.port), "--proxies",
                str(self.proxies), "--binaries", self.binaries, "--groups", str(self.groups)]
        argv += [f"--kv-flag={flag}" for flag in self.kv_flags] + [f"--proxy-flag={flag}" for flag in self.proxy_flags]
        argv += self.demo_flags
        with open(self.log, "ab") as log:
            self.demo = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.env,
                                         start_new_session=self.own_session, preexec_fn=die_with_parent)

        def said_ready():
            text = self.log.read_bytes()[offset:].decode(errors="replace")
            if self.demo.poll() is not None:
                raise Failure(f"kdbctl demo ended: {text.strip().splitlines()[-1:]} (see {self.log})")
            return "\nready:" in text

        try:
            wait_for(f"cluster up (see {self.log})", said_ready, timeout)
        except Failure:
            self.stop(check=False)
            raise

    def stop(self, check=True):
        """SIGTERM, as Ctrl-C would. With `check`, a server that did not end cleanly, or had ended by itself, is a failure."""
        if self.demo is None:
            return
        self.signal(self.names(), signal.SIGCONT, missing_ok=True)
        crashed = self.ended_by_themselves()
        self.demo.terminate()
        try:
            code = self.demo.wait(instrumented.seconds(90))
        except subprocess.TimeoutExpired:
            self.demo.kill()
            self.demo.wait()
            code = "none: it had to be killed"
        self.demo = None
        if check and code != 0:
            raise Failure(f"kdbctl demo's exit code is {code}, see the end of {self.log}")
        if check and crashed:
            raise Failure(f"servers ended that nobody had ended, so many times: {crashed}; see their logs")

    def ended_by_themselves(self):
        """How often, by name: kdbctl demo has started them again."""
        return dict(self._all_ends() - self.ends)

    def excuse(self, names):
        """That these ended by themselves until now is the test's doing: they could not run."""
        self.ends.update({name: count for name, count in self.ended_by_themselves().items() if name in names})

    def _all_ends(self):
        return collections.Counter({p["name"]: p["restarts"] + (p["pid"] == 0) for p in self.processes()})

    def processes(self, kind=None):
        for _ in range(50):  # replaced by rename: never half-written, but absent at the very start
            try:
                state = json.loads((self.dir / "demo.json").read_text())
                return [p for p in state["processes"] if kind in (None, p["kind"])]
            except (OSError, ValueError, KeyError):
                time.sleep(0.01)
        return []

    def process(self, name):
        return next(p for p in self.processes() if p["name"] == name)

    def names(self, kind=None):
        return [p["name"] for p in self.processes(kind)]

    def redis_ports(self):
        return [self.port + i for i in range(self.proxies)]

    def signal(self, names, number, missing_ok=False):
        """Sends it to all, as nearly at once as can be. Returns {name: pid}. Fails unless every one was there, or is `missing_ok`."""
        pids = {p["name"]: p["pid"] for p in self.processes() if p["name"] in names and self._ours(p)}
        for name, pid in list(pids.items()):
            try:
                os.kill(pid, number)
            except ProcessLookupError:
                del pids[name]
        if number in (signal.SIGKILL, signal.SIGTERM):
            self.ends.update(pids.keys())
        if number == signal.SIGSTOP:  # the other threads run on until one of them has taken the signal
            wait_for(f"{sorted(pids)} to stop", lambda: all(map(procfs.halted, pids.values())), 30, step=0.001)
        if not missing_ok and (missing := set(names) - set(pids)):
            raise Failure(f"{signal.Signals(number).name} did not hit {sorted(missing)}: not running")
        return pids

    def _ours(self, process):
        """Its pid still is the server that demo.json names."""
        try:
            argv = pathlib.Path(f"/proc/{process['pid']}/cmdline").read_bytes().split(b"\0")
        except OSError:
            return False
        return process["pid"] > 0 and argv[:-1] == [a.encode() for a in process["argv"]]

    def kill(self, names):
        return self.signal(names, signal.SIGKILL)

    @contextlib.contextmanager
    def down(self, name):
        """Kills the server, and keeps it down until the block ends."""
        self.demo.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, self.demo.pid, os.WSTOPPED)
            killed = self.kill([name])
            yield
        finally:
            self.demo.send_signal(signal.SIGCONT)
        self.wait_restarted(killed, refuse=False)

    def ready(self, name):
        return http(self.process(name)["admin"], "/readyz")[0] == 200

    def wait_ready(self, timeout=60, names=None):
        """Until all are; fails at once with DataLost when one refuses to start because its data is lost."""
        start = time.monotonic()
        waiting = list(names or self.names())

        def all_ready():
            waiting[:] = [n for n in waiting if not self.ready(n)]
            for name in waiting:
                if refusal := self.refusal(name):
                    raise DataLost(f"{name} does not start: {refusal}")
            return not waiting

        try:
            wait_for("ready", all_ready, timeout)
        except DataLost:
            raise
        except Failure as e:
            reasons = [f"{n}: {http(self.process(n)['admin'], '/readyz')}, log: {self.last_log(n)}" for n in waiting]
            raise Failure(f"{e}: {'; '.join(reasons)}") from None
        return time.monotonic() - start

    def wait_restarted(self, killed, timeout=30, refuse=True):
        """Until every process of `killed` ({name: pid}) runs again under another pid. DataLost as of wait_ready, unless it is
        not to `refuse`: one that refuses to start comes and goes, and is not seen running.
        """
        def all_run():
            for name in killed if refuse else ():
                if refusal := self.refusal(name):
                    raise DataLost(f"{name} does not start: {refusal}")
            return all(p["pid"] not in (0, killed[p["name"]]) for p in self.processes() if p["name"] in killed)

        wait_for(f"restart of {sorted(killed)}", all_run, timeout)

    def last_log(self, name, lines=3):
        return " | ".join(self._log_tail(name)[-lines:])

    def refusal(self, name):
        """What the server said at its end, or of its quarantine, if that is the loss of its data."""
        return next((line for line in reversed(self._log_tail(name)) if LOSS.match(line)), None)

    def last_words(self, name):
        """Why the server ended by itself, as it said; empty: it did not say."""
        return next((line for line in reversed(self._log_tail(name)) if LAST_WORDS.match(line)), "")

    def _log_tail(self, name):
        try:
            with open(self.process(name)["log"], "rb") as log:
                log.seek(max(0, log.seek(0, os.SEEK_END) - TAIL_BYTES))
                return log.read().decode(errors="replace").splitlines()
        except OSError as e:
            return [str(e)]

    def ctl_argv(self, *args):
        return [self.build / "bin" / "kdbctl", "--meta", ",".join(p["address"] for p in self.processes("meta")), *args]

    def ctl(self, *args, timeout=30):
        return subprocess.run(self.ctl_argv(*args), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=instrumented.seconds(timeout), check=False)

    def ctl_until_done(self, *args, timeout=20):
        """Repeats kdbctl until it succeeds; fails with what it said last."""
        return until_success(f"kdbctl {' '.join(args)}", lambda: self.ctl(*args), timeout)

    def members(self, gid=1):
        """kdbctl's status of a group, each with the name of its process."""
        reply = self.ctl("-o", "json", "status")
        if reply.returncode != 0:
            return []
        names = {p["address"]: p["name"] for p in self.processes()}
        members = [m for m in json.loads(reply.stdout)["members"] if m["group"] == gid]
        return [dict(m, name=names.get(m["address"], "?")) for m in members]

    def metric(self, name, family):
        return metric(self.process(name)["admin"], family)

    def lag_of(self, name):
        """How many entries the follower of group 1 is behind its leader; None when one of them does not say."""
        members = {m["name"]: m for m in self.members()}
        leader = _leader_among(members.values())
        if leader is None or "applied" not in members.get(name, {}):
            return None
        return leader["applied"] - members[name]["applied"]

    def make_leader(self, name):
        """Of group 1, by a transfer."""
        member = wait_for(f"the status of {name}", lambda: next((m for m in self.members() if m["name"] == name), None), 30)
        self.ctl_until_done("transfer-leader", "1", str(member["id"]))
        wait_for(f"{name} to lead", lambda: self.leader()["name"] == name, 10)

    def leader(self, gid=1, timeout=30):
        """The status of the leader of the highest term."""
        return wait_for(f"leader of group {gid}", lambda: _leader_among(self.members(gid)), timeout, step=0.1)
