"""Runs the recipe of docs/coming-from-redis.md under writes, from Redis 7.4, Redis 8, Valkey 9 and a Redis Cluster.

It takes the shell commands from the page, and prints a transcript. It does not run RedisShake: `Follower` stands in for step 3.
"""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import random
import shutil
import subprocess
import threading
import time

from e2e.features.redis_cluster import redis_cluster, run_on_owner
from e2e.features.replication import PRIMARY, SOURCES, ReplicaLink, apply, finish_tool, offset_of, start_compare, start_tool
from e2e.harness import instrumented, run
from e2e.harness.cluster import Cluster, Failure, die_with_parent, wait_for
from e2e.harness.redis_client import Client, ErrorReply
from e2e.harness.redis_server import RedisServer, redis_8
from e2e.harness.two_groups import expect

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/coming-from-redis.md"
SESSIONS = 100
SESSION_MS = 4000
STALL_SECONDS = 5  # longer than a session lives
# Keys with these tags belong to the three primaries of the cluster.
PRIMARY_TAGS = ("{b}", "{c}", "{a}")


class Task(concurrent.futures.ThreadPoolExecutor):
    """Calls step() in a thread until stop(), which raises its failure."""

    def __init__(self, step):
        super().__init__(1)
        self.stopping = threading.Event()
        self.result = self.submit(self._repeat, step)

    def _repeat(self, step):
        while not self.stopping.wait(0.002):
            step()

    def stop(self):
        self.stopping.set()
        self.result.result()

    def __exit__(self, *_):
        self.stop()
        self.shutdown()


class Writers:
    """An application: it renews sessions and fields, counts, and uses a queue and a consumer group."""

    def __init__(self, primaries, seed):
        self.primaries, self.random = primaries, random.Random(seed)
        self.count = 0
        self.turns = itertools.cycle(range(5))  # a random choice could skip some sessions until they expire
        for n in range(SESSIONS):
            self.run("SET", f"session:{n}", n, "PX", SESSION_MS)
        self.run("XGROUP", "CREATE", "events", "workers", "$", "MKSTREAM")

    def run(self, *args):
        reply = run_on_owner(self.primaries, *args)
        if isinstance(reply, ErrorReply):
            raise Failure(f"{args}: {reply}")
        self.count += 1

    def step(self):
        n = self.random.randrange(1000)
        for session in range(next(self.turns), SESSIONS, 5):
            self.run("PEXPIRE", f"session:{session}", SESSION_MS)
        self.run("HINCRBYFLOAT", f"cart:{n}", "total", 0.1)
        self.run("HPEXPIRE", f"cart:{n}", 60_000, "FIELDS", 1, "total")
        self.run("EVAL", "redis.call('rpush', KEYS[1], ARGV[1]) redis.call('ltrim', KEYS[1], -50, -1)", 1, "queue", n)
        self.run("SET", f"cached:{n}", n, "PX", 1 + 5 * n)  # some expire during the switch
        self.run("ZINCRBY", "ranks", 1, n)
        self.run("XADD", "events", "MAXLEN", "~", 200, "*", "n", n)
        self.run("XREADGROUP", "GROUP", "workers", f"worker{n % 3}", "STREAMS", "events", ">")
        time.sleep(0.02)


class Follower:
    """Loads a primary's snapshot late, and then sends on its writes. Like RedisShake, it drops MULTI and EXEC."""

    def __init__(self, test, port, target, stack):
        self.test, self.target = test, target
        self.snapshot = test.work / f"{port}.rdb"
        self.link = stack.enter_context(ReplicaLink(port, self.snapshot))
        self.primary, self.ours = stack.enter_context(Client(port)), stack.enter_context(Client(target))

    def load(self):
        finish_tool(start_tool(self.test, "import", self.snapshot, "--to", f"127.0.0.1:{self.target}", "--replace"), 0)

    def step(self):
        apply(self.ours, [args for args in self.link.read_to(offset_of(self.primary)) if args[0].upper() not in (b"MULTI", b"EXEC")])


class Recipe:
    def __init__(self, test, programs, ports, target):
        self.test, self.ports, self.target = test, ports, target
        self.env = dict(os.environ, PATH=f"{test.build / 'bin'}:{programs}:{os.environ['PATH']}")
        self.first_look, self.prepare, _, self.compare, self.switch = PAGE.read_text().split("```\n")[1:10:2]

    def shell(self, script, codes=(0,), port=None):
        print("".join(f"$ {line}\n" for line in script.splitlines()), end="")
        for name, number in (("my-redis", port or self.ports[0]), ("my-proxy", self.target)):
            script = script.replace(f"-h {name} -p 6379", f"-h {name}").replace(f"-h {name}", f"-h 127.0.0.1 -p {number}")
            script = script.replace(f"{name}:6379", f"127.0.0.1:{number}")
        done = subprocess.run(["bash", "-ec", script], cwd=self.test.work, env=self.env, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=instrumented.seconds(120), preexec_fn=die_with_parent, check=False)
        print(done.stdout, end="", flush=True)
        # redis-cli ends with 0 after an error reply.
        if done.returncode not in codes or any(line.startswith("ERR") for line in done.stdout.splitlines()):
            raise Failure(f"the exit code is {done.returncode}: {done.stdout}")
        return done

    def take_a_first_look(self, primary):
        fetch, load = self.first_look.splitlines()
        (self.test.work / "dump.rdb").unlink(missing_ok=True)
        if self.shell(fetch, (0, 1)).returncode != 0:
            self.shell("redis-cli -h my-redis save")
            shutil.copy(pathlib.Path(primary.run("CONFIG", "GET", "dir")[1].decode()) / "dump.rdb", self.test.work)
        self.shell(load)

    def await_markers(self):
        script = self.compare[:self.compare.index("kdb-backup")]
        for tag in PRIMARY_TAGS if len(self.ports) > 1 else ("",):
            self.shell(script.replace("set marker", f"set marker{tag}").replace("get marker", f"get marker{tag}"))

    def run(self, stack):
        """Returns the figures."""
        writers = Writers([stack.enter_context(Client(port)) for port in self.ports], self.test.args.seed)
        writing = stack.enter_context(Task(writers.step))
        wait_for("some writes", lambda: writers.count > 500 or writing.result.done(), 30)
        self.take_a_first_look(stack.enter_context(Client(self.ports[0])))
        self.shell(self.prepare)
        for port in self.ports[1:]:
            self.shell(self.prepare.splitlines()[-1], port=port)

        print(f"# The test's follower stands in for `redis-shake shake.toml`. It stalls for {STALL_SECONDS} s.")
        followers = [Follower(self.test, port, self.target, stack) for port in self.ports]
        time.sleep(STALL_SECONDS)
        for follower in followers:
            follower.load()
        following = [stack.enter_context(Task(follower.step)) for follower in followers]
        self.await_markers()
        self.shell(self.compare.splitlines()[-1], (0, 3))

        print("# The writers stop.")
        writing.stop()
        stopped = time.monotonic()
        for n in range(SESSIONS):  # nobody renews them from here on
            writers.run("PEXPIRE", f"session:{n}", 600_000)
        self.await_markers()
        expect("the end of the switch", self.shell(self.switch).stdout.splitlines()[-1], "OK")
        for task in following:
            task.stop()
        seconds = round(time.monotonic() - stopped, 2)
        print(f"# The writers were stopped for {seconds} s.")
        with Client(self.target) as ours:
            expect("the sessions", ours.run("EXISTS", *(f"session:{n}" for n in range(SESSIONS))), b":%d" % SESSIONS)
            finish_tool(start_compare(self.test, self.ports[0], self.target), 0, "no differences")
            apply(ours, [("FLUSHALL",)])
        return {"writes": writers.count, "writers_stopped_s": seconds}


def fill(ports, keys):
    for port, tag in zip(ports, PRIMARY_TAGS if len(ports) > 1 else ("",)):
        with Client(port) as primary:
            apply(primary, [("SET", f"user{tag}:{n}", "v" * 60) for n in range(keys // len(ports))])


def move_each_source(test):
    programs = {name: find() for name, find in SOURCES.items()} | {"redis-8-cluster": redis_8()}
    with Cluster(test.build, test.work / "cluster") as cluster:
        for name, program in programs.items():
            print(f"\n# From {name}: {subprocess.run([program, '--version'], capture_output=True, text=True, check=True).stdout}", end="")
            with contextlib.ExitStack() as stack:
                if name in SOURCES:
                    ports = [stack.enter_context(RedisServer(program, test.work / name, PRIMARY)).port]
                else:
                    ports = stack.enter_context(redis_cluster(program, test.work / name))
                fill(ports, test.args.keys)
                test.summary[name] = Recipe(test, program.parent, ports, cluster.redis_ports()[0]).run(stack)


run(move_each_source, lambda parser: parser.add_argument("--keys", type=int, default=15_000, help="that no writer changes"))
