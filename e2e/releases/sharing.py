"""The limits, pins and users of the kept data, from release 0.8.0 on."""

import json
from collections.abc import Callable
from typing import Any

from e2e.harness.backups import run_all
from e2e.harness.cluster import wait_for
from e2e.harness.redis_client import Client
from e2e.harness.two_groups import expect

Kdbctl = Callable[..., str]  # takes arguments, and returns the output
QUEUE, CACHE = 1, 2  # databases
LIMIT = 1 << 20


def limits(kdbctl: Kdbctl) -> dict[str, Any]:
    listed = json.loads(kdbctl("database", "list", "--json"))["databases"]
    return {str(entry["number"]): [entry["max_bytes"], entry["when_full"]] for entry in listed if entry.get("max_bytes")}


def pins(kdbctl: Kdbctl) -> str:
    return str(json.loads(kdbctl("-o", "json", "balance", "status"))["pinned"])


def user(client: Client) -> str:
    return repr(client.run("ACL", "GETUSER", "jobs"))


def refuses(client: Client) -> bool:
    """Asks with a write that stores nothing."""
    reply = client.pipeline([("SELECT", QUEUE), ("SET", "no such key", "", "XX"), ("SELECT", 0)])[1]
    return bool(reply and reply.startswith(b"-OOM"))


def fill_databases(client: Client) -> None:
    """Returns when the queue is full and the cache has evicted keys."""
    value, keys = "v" * (LIMIT // 16), 32
    run_all(client, [("SELECT", QUEUE), ("SET", "backlog", value * keys), ("SELECT", CACHE)])
    for n in range(keys):
        run_all(client, [("SET", f"page:{n}", value)])
    wait_for("eviction", lambda: int(client.run("DBSIZE")[1:]) * len(value) < LIMIT, 60)
    wait_for("a full queue", lambda: refuses(client), 60)


def write_sharing(kdbctl: Kdbctl, client: Client) -> dict[str, Any]:
    """Returns the description that check_sharing takes."""
    for database, policy in ((QUEUE, "refuse"), (CACHE, "evict")):
        kdbctl("database", "set", str(database), "--max-size", str(LIMIT), "--when-full", policy)
    kdbctl("shard", "move", "1", str(64 * QUEUE), "--pin")
    kdbctl("user", "set", "jobs", f"on >jobs-secret db={QUEUE} ~* &* +@all -@dangerous")
    wait_for("the user", lambda: client.run("ACL", "GETUSER", "jobs"), 20)
    fill_databases(client)
    return {"limits": limits(kdbctl), "pins": pins(kdbctl), "user": user(client)}


def check_sharing(kdbctl: Kdbctl, client: Client, expected: dict[str, Any], restored: bool = False) -> None:
    """A restore has other groups, so it keeps no pins."""
    expect("the limits", limits(kdbctl), expected["limits"])
    expect("the pins", pins(kdbctl), "" if restored else expected["pins"])
    expect("the user", user(client), expected["user"])
    wait_for("-OOM from the full queue", lambda: refuses(client), 60)
