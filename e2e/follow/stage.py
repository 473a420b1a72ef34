"""A target of two groups, on which scenes start sources and tools."""

import argparse
import contextlib
import functools
import itertools
import pathlib
import shlex
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from e2e.features.redis_cluster import redis_cluster
from e2e.features.replication import PRIMARY, apply, finish_tool, info, start_compare
from e2e.follow.tool import Tool
from e2e.harness import Test, play_all, run
from e2e.harness.cluster import Cluster, wait_for
from e2e.harness.redis_client import Client
from e2e.harness.redis_server import RedisServer, redis_8
from e2e.harness.two_groups import config_get, expect, two_groups

SECOND_GROUP = range(600, 1024)
PRIMARY_TAGS = ("{b}", "{c}", "{a}")  # of keys on the three primaries of a Redis Cluster


class Server(Client):
    """A connection to a source or a proxy."""

    def __init__(self, port: int) -> None:
        super().__init__(port)
        self.port = port

    def do(self, lines: str) -> None:
        """Sends commands with `;` between them as a pipeline. Fails if one is refused."""
        apply(self, [shlex.split(line) for line in lines.split(";")])

    def repeat(self, times: int, arguments: str) -> None:
        """Runs a command in a script's loop. `arguments` are Lua, and may use the counter `n`."""
        apply(self, [("EVAL", f"for n = 1, {times} do redis.call({arguments}) end", 0)])


class Stage:
    """Tools write through the first proxy, and checks read through the second."""

    def __init__(self, test: Test, cluster: Cluster) -> None:
        self.test, self.cluster = test, cluster
        self.ours = Server(cluster.redis_ports()[1])
        self.to = f"127.0.0.1:{cluster.redis_ports()[0]}"
        self.stack = contextlib.ExitStack()
        self.numbers = itertools.count()

    @contextlib.contextmanager
    def scene(self) -> Iterator[None]:
        """Begins with an empty target, and ends all that was started meanwhile."""
        self.empty()
        with self.stack:
            yield

    def empty(self) -> None:
        self.ours.do("FLUSHALL; FUNCTION FLUSH; CONFIG SET expiry-hold 0")

    def path(self, name: str) -> pathlib.Path:
        return pathlib.Path(self.test.work, f"{next(self.numbers)}-{name}")

    def connect(self, port: int) -> Server:
        server = Server(port)
        self.stack.callback(server.close)
        return server

    def source(self, program: pathlib.Path | None = None, port: int | None = None, **settings: object) -> Server:
        named = {name.replace("_", "-"): value for name, value in settings.items()}
        redis = self.stack.enter_context(RedisServer(program or redis_8(), self.path("redis"), {**PRIMARY, **named}, port))
        self.stack.callback(redis.process.kill)  # a shutdown would wait for replicas
        return self.connect(redis.port)

    def replica_of(self, primary: Server) -> Server:
        replica = self.source()
        replica.do(f"REPLICAOF 127.0.0.1 {primary.port}")
        wait_for("the replica", lambda: info(replica, "replication")["master_link_status"] == "up", 30)
        return replica

    def primaries(self) -> list[Server]:
        """Starts a Redis Cluster."""
        return [self.connect(port) for port in self.stack.enter_context(redis_cluster(redis_8(), self.path("cluster")))]

    def start(self, *args: object, **env: str) -> Tool:
        tool = Tool([self.test.build / "bin/kdb-backup", *args], self.path("tool.log"), {"TMPDIR": str(self.test.work), **env})
        self.stack.callback(tool.kill)
        return tool

    def follow(self, source: Server | str, *flags: object, **env: str) -> Tool:
        url = source if isinstance(source, str) else f"redis://127.0.0.1:{source.port}"
        return self.start("import", "--from", url, "--follow", "--to", self.to, *flags, **env)

    def caught_up(self, source: Server | str, *flags: object, **env: str) -> Tool:
        return self.follow(source, *flags, **env).prints("caught up;")

    def drain(self, source: Server, tool: Tool) -> None:
        """Returns when both groups have the source's writes so far."""
        mark = b"%d" % next(self.numbers)
        apply(source, [("SET", "{near}mark", mark), ("SET", "{far}mark", mark)])
        tool.until("the marks", lambda: self.ours.run("MGET", "{near}mark", "{far}mark") == [mark, mark])

    def databases(self) -> list[str]:
        """Returns the target's databases that have keys, such as db0."""
        return list(info(self.ours, "keyspace"))

    def holds_expiry(self) -> bool:
        return int(config_get(self.ours, "expiry-hold")[1]) > 0

    def compare(self, source: Server, code: int, *words: str, flags: Sequence[object] = ()) -> None:
        finish_tool(start_compare(self.test, source.port, self.ours.port, *flags), code, *words)

    def check_switched(self, source: Server) -> None:
        self.compare(source, 0, "no differences")
        expect("the hold after the switch", self.holds_expiry(), False)
        expect("the tool's own keys", self.ours.run("KEYS", "*__kdb-import__*"), [])

    def finish(self, source: Server, tool: Tool) -> None:
        tool.switch()
        tool.confirm()
        self.check_switched(source)

    @contextlib.contextmanager
    def proxy_frozen(self) -> Iterator[None]:
        self.cluster.signal(["proxy-0"], signal.SIGSTOP)
        try:
            yield
        finally:
            self.cluster.signal(["proxy-0"], signal.SIGCONT)


@contextlib.contextmanager
def staged(test: Test, **options: Any) -> Iterator[Stage]:
    with two_groups(test, SECOND_GROUP, **options) as cluster:
        yield Stage(test, cluster)


def run_scenes(scenes: Sequence[Callable[[Stage], None]], **options: Any) -> None:
    """Runs a test that consists of these scenes. `options` are those of two_groups()."""
    def play(stage: Stage, scene: Callable[[Stage], None]) -> None:
        stage.test.say(scene.__name__)
        start = time.monotonic()
        with stage.scene():
            scene(stage)
        stage.test.summary[f"{scene.__name__}_s"] = round(time.monotonic() - start, 1)

    def play_chosen(test: Test) -> None:
        chosen = [scene for scene in scenes if not test.args.only or scene.__name__ in test.args.only]
        with staged(test, **options) as stage:
            play_all(test, [functools.partial(play, stage, scene) for scene in chosen])

    def add_arguments(parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--only", nargs="+", choices=[scene.__name__ for scene in scenes])

    run(play_chosen, add_arguments)
