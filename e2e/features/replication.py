"""Runs kdb-backup against real Redis servers."""

import os
import pathlib
import subprocess
from collections.abc import Callable, Sequence

from e2e.harness import Test, instrumented
from e2e.harness.cluster import Failure, die_with_parent
from e2e.harness.redis_client import Client, ErrorReply
from e2e.harness.redis_server import redis_7_4, redis_8, valkey_9

SOURCES: dict[str, Callable[[], pathlib.Path]] = {"redis-7.4": redis_7_4, "redis-8": redis_8, "valkey-9": valkey_9}
PRIMARY = {"save": "", "repl-diskless-sync": "no", "repl-diskless-sync-delay": 0, "repl-backlog-size": "64mb"}


def info(client: Client, section: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in client.run("INFO", section).decode().splitlines() if ":" in line)


def offset_of(primary: Client) -> int:
    return int(info(primary, "replication")["master_repl_offset"])


def apply(client: Client, commands: Sequence[Sequence[object]]) -> None:
    """Fails if a command is refused, also inside a transaction."""
    refused = []
    for start in range(0, len(commands), 500):
        part = commands[start:start + 500]
        for args, reply in zip(part, client.pipeline(part)):
            if any(isinstance(one, ErrorReply) for one in (reply if isinstance(reply, list) else [reply])):
                refused.append(f"{str(args)[:200]}: {str(reply)[:200]}")
    if refused:
        raise Failure(f"{len(refused)} commands were refused:\n" + "\n".join(refused[:20]))


def start_tool(test: Test, *args: object, **env: str) -> "subprocess.Popen[str]":
    return subprocess.Popen([test.build / "bin/kdb-backup", *map(str, args)], env=dict(os.environ, **env), text=True,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=die_with_parent)


def finish_tool(process: "subprocess.Popen[str]", code: int, *words: str) -> str:
    """Returns the output, which must have all of `words`."""
    output = process.communicate(timeout=instrumented.seconds(300))[0]
    absent = [some for some in words if some not in output]
    if process.returncode != code or absent:
        raise Failure(f"{process.args!r} ended with {process.returncode}; expected {code} and {absent}:\n{output}")
    return output


def start_compare(test: Test, source: object, target: object, *flags: object, **env: str) -> "subprocess.Popen[str]":
    """A side is an address, or a port of this machine."""
    source, target = (f"127.0.0.1:{side}" if isinstance(side, int) else side for side in (source, target))
    return start_tool(test, "compare", "--from", source, "--to", target, *flags, **env)
