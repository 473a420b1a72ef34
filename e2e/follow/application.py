"""Writes all types to a source, with expiring keys and fields, and counts the increments that the source acknowledged."""

import collections
import concurrent.futures
import random
import shlex
import socket
import threading

from e2e.features.replication import info
from e2e.follow.stage import Server, Stage
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import ErrorReply, command
from e2e.harness.two_groups import expect

PAUSE_S = 0.02
# A step sends some of these lines. `@` marks a key. Most of them give other data if they are applied twice, or out of order.
WRITES = [
    "SET @session:{few} {n} NX PX 1500; PEXPIRE @session:{few} 1500",
    "SET @cached:{n} {n} PX {life}",
    "INCR @window:{few}; PEXPIRE @window:{few} {life}",
    "APPEND @text:{few} {n},; EXPIRE @text:{few} 3600",
    "HINCRBYFLOAT @cart:{n} total 0.1; HINCRBY @cart:{n} items 1",
    "RPUSH @queue:{few} {n} {life}; LMOVE @queue:{few} @taken LEFT RIGHT",
    "SADD @set:{few} {n} {life}; SPOP @set:{few}",
    "ZINCRBY @ranks 1 {n}",
    "SET @draft:{n} {life}; RENAME @draft:{n} @final:{few}",
    "MSET @left:{few} {n} @right:{n} {n}; DEL @right:{few} @left:{n}",
    "PFADD @visitors {n}; BITFIELD @bits INCRBY u8 #{few} 1; GEOADD @places 13.{n} 52.{life} {few}",
    "XADD @events MAXLEN ~ 200 * n {n}; XREADGROUP GROUP workers w{few} STREAMS @events >",
    "PUBLISH news {n}",
]
FIELD_WRITES = ["HINCRBY @fields:{few} {n} 1; HPEXPIRE @fields:{few} {life} FIELDS 1 {n}"]
DATABASE_WRITES = ["SELECT 3; INCR other:{few}; SELECT 12; LPUSH other:{few} {n}; SELECT 0"]
# Each line adds 1 to its keys. `near` and `far` are in different groups.
COUNTS = [
    "INCR @count:{few}",
    "MULTI; INCR @near; INCR @far; EXEC",
    "EVAL 'for _, key in ipairs(KEYS) do redis.call(\"incr\", key) end' 2 @count:{n} @far",
]


class Application:
    """Writes in a thread until leave() or stop(). For a primary of a Redis Cluster, all keys begin with `tag`."""

    def __init__(self, stage: Stage, source: Server, tag: str = "") -> None:
        self.stage, self.source, self.tag = stage, source, tag
        self.random = random.Random(stage.test.random.random())
        self.client = stage.connect(source.port)
        self.client.socket.settimeout(None)  # it waits as long as the source is paused
        self.client.do(f"CLIENT SETNAME application; XGROUP CREATE {tag}events workers $ MKSTREAM")
        self.writes = WRITES + ([] if tag else DATABASE_WRITES) + (FIELD_WRITES if source.run("COMMAND", "INFO", "hpexpire")[0] else [])
        self.counts: collections.Counter[str] = collections.Counter()
        self.leaving = threading.Event()
        self.result = stage.stack.enter_context(concurrent.futures.ThreadPoolExecutor(1)).submit(self._write)
        stage.stack.callback(self._disconnect)
        wait_for("the first writes", lambda: len(self.counts) > 10 or self.result.done(), 30)

    def leave(self) -> None:
        """Call it while the source is paused. The writes that wait there are dropped with the connection."""
        wait_for("a waiting write", lambda: info(self.source, "clients")["blocked_clients"] != "0" or self.result.done(), 30)
        self._disconnect()
        self.result.result()
        wait_for("the end of the connection", lambda: b"name=application" not in self.source.run("CLIENT", "LIST"), 30)

    def stop(self) -> None:
        """Call it while the source is not paused. Returns when the last write has its reply."""
        self.leaving.set()
        self.result.result()

    def check_counters(self) -> None:
        found = self.stage.ours.run("MGET", *self.counts)
        wrong = [(key, value, count) for (key, count), value in zip(self.counts.items(), found) if value != b"%d" % count]
        expect("counters that differ from their acknowledged increments", wrong, [])
        self.stage.test.add(increments=self.counts.total())

    def _disconnect(self) -> None:
        if not self.leaving.is_set():
            self.leaving.set()
            self.client.socket.shutdown(socket.SHUT_WR)

    def _write(self) -> None:
        try:
            while not self.leaving.wait(PAUSE_S):
                for line in self.random.sample(self.writes, 4):
                    self._send(line)
                for line in COUNTS:
                    self.counts.update(self._send(line))
        except ConnectionError:
            if not self.leaving.is_set():
                raise

    def _send(self, line: str) -> list[str]:
        """Returns the line's keys."""
        line = line.format(n=self.random.randrange(500), few=self.random.randrange(20), life=self.random.randrange(1, 3000))
        commands = [shlex.split(one) for one in line.split(";")]
        self.client.send(b"".join(command(*(word.replace("@", self.tag) for word in args)) for args in commands))
        for args in commands:
            if isinstance(reply := self.client.reply(), ErrorReply):
                raise Failure(f"{args}: {reply!r}")
        return [self.tag + word[1:] for args in commands for word in args if word.startswith("@")]
