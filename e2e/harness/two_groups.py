"""A cluster with two proxies and two shard groups, and clients that check each reply."""

import binascii
import contextlib
import shlex
from collections.abc import Sequence
from typing import Any

from e2e.harness.cluster import Cluster, Failure, NotYet, wait_for
from e2e.harness.redis_client import Client, ErrorReply

OK, QUEUED = b"+OK", b"+QUEUED"
SLOTS_PER_DATABASE = 64


def expect(what, found, wanted):
    if found != wanted:
        raise Failure(f"{what}: {str(found)[:300]}, not {str(wanted)[:300]}")


def slot_of(key):
    """For a key of database 0 without a hash tag."""
    return binascii.crc_hqx(key.encode() if isinstance(key, str) else key, 0) % 16384 >> 4


def config_get(client: Client, name: str) -> Any:
    """Returns the reply. The proxy waits only half a second for the shard groups, and a busy machine may need longer."""
    def answered() -> tuple[Any]:
        reply = client.run("CONFIG", "GET", name)
        if isinstance(reply, ErrorReply) and reply.endswith(b" in time"):
            raise NotYet(reply.decode())
        return (reply,)

    return wait_for(f"CONFIG GET {name}", answered, 20)[0]


class CheckingClient(Client):
    """Takes commands as lines, which it splits as a shell does."""

    def __init__(self, cluster, proxy=0, database=0):
        super().__init__(cluster.redis_ports()[proxy], cluster.reply_s)
        self.check(f"SELECT {database}", OK)

    def check(self, line, wanted):
        expect(line, self.run(*shlex.split(line)), wanted)

    def refused(self, line, code):
        reply = self.run(*shlex.split(line))
        expect(line, reply.split()[0] if isinstance(reply, ErrorReply) else reply, code)

    def transaction(self, *lines):
        """Returns the reply of EXEC."""
        *replies, result = self.pipeline([shlex.split(line) for line in ("MULTI", *lines, "EXEC")])
        expect(f"queueing {lines}", replies, [OK] + [QUEUED] * len(lines))
        return result

    def info(self, section):
        return dict(line.split(":", 1) for line in self.run("INFO", section).decode().splitlines() if ":" in line)

    def info_with(self, section: str, field: str) -> dict[str, str]:
        """INFO omits the fields of shard groups that do not answer within half a second. Asks until it has this one."""
        return dict(wait_for(f"{field} in INFO", lambda: field in (info := self.info(section)) and info, 20))


def await_groups(cluster: Cluster) -> None:
    """Returns when every proxy knows that several groups have slots."""
    for proxy in range(cluster.proxies):
        with CheckingClient(cluster, proxy) as client:
            wait_for("several groups", lambda: client.transaction("FUNCTION DELETE no_such_library")[:10] == b"-CROSSSLOT", 20)


def await_rounds(cluster: Cluster, keys: Sequence[str]) -> None:
    """Returns when the groups of these keys run commands together. A new group needs a moment to reach that apply level."""
    for proxy in range(cluster.proxies):
        with CheckingClient(cluster, proxy) as client:
            wait_for("commands across groups", lambda: isinstance(client.transaction(*(f"EXISTS {key}" for key in keys)), list), 20)


@contextlib.contextmanager
def two_groups(test, slots=(), kv_flags=(), patient=False):
    """Group 2 owns `slots` and the key `far`. Group 1 owns the rest, with the key `near`."""
    with Cluster(test.build, test.work / "cluster", proxies=2, groups=2, kv_flags=kv_flags, patient=patient) as cluster:
        cluster.ctl_until_done("shard", "move", "2", ",".join(map(str, [slot_of("far"), *slots])))
        await_groups(cluster)
        await_rounds(cluster, ["near", "far"])
        yield cluster
