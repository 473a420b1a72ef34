"""A client that sets the limit of its database, fills the database, and watches its size."""

import json
from typing import Any

from e2e.harness.cluster import Cluster, wait_for
from e2e.harness.two_groups import OK, CheckingClient, expect

KIB, MIB = 1 << 10, 1 << 20
MOST_OVER = 1.2  # a cache stays within this multiple of its limit
WAIT_S = 30


def listed(output: str) -> dict[int, Any]:
    """Takes the JSON of `kdbctl database list`, and returns its entries by number."""
    return {entry["number"]: entry for entry in json.loads(output)["databases"]}


class Database(CheckingClient):
    """Not thread-safe."""

    def __init__(self, cluster: Cluster, number: int, proxy: int = 0) -> None:
        super().__init__(cluster, proxy, number)
        self.cluster, self.number = cluster, number

    def limit(self, size: int | str, policy: str, *options: str) -> None:
        """Waits until a new group has the apply level."""
        self.cluster.ctl_until_done("database", "set", str(self.number), "--max-size", str(size), "--when-full", policy, *options)

    def state(self) -> Any:
        return listed(self.cluster.ctl_until_done("database", "list", "--json"))[self.number]

    def count(self) -> int:
        return int(self.run("DBSIZE")[1:])

    def fill(self, prefix: str, keys: int, size: int, *options: Any) -> None:
        """Every write must succeed. The values compress well, which must not matter."""
        step = max(1, 64 * KIB // size)
        for first in range(0, keys, step):
            writes = [("SET", f"{prefix}:{n}", b"v" * size, *options) for n in range(first, min(first + step, keys))]
            expect(f"writes to database {self.number}", set(self.pipeline(writes)), {OK})

    def refuses(self) -> bool:
        """Asks with a write that stores nothing."""
        return bool((self.run("SET", "no such key", "", "XX") or b"").startswith(b"-OOM"))

    def await_full(self) -> None:
        wait_for(f"-OOM in database {self.number}", self.refuses, WAIT_S)

    def await_room(self) -> None:
        wait_for(f"room in database {self.number}", lambda: not self.refuses(), WAIT_S)
