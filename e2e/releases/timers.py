"""The event stream of the kept data, from release 0.10.0 on."""

from typing import Any

from e2e.harness.backups import run_all
from e2e.harness.cluster import wait_for
from e2e.harness.redis_client import Client
from e2e.harness.two_groups import config_get, expect

DATABASE = 8
STREAM = "events"


def length(client: Client) -> int:
    return int(client.run("XLEN", STREAM)[1:])


def fire(client: Client, name: str) -> None:
    """Returns when the stream has the expiry of a key. The client must have selected the stream's database."""
    before = length(client)
    run_all(client, [("SET", f"timer:{name}", name, "PX", 1)])
    wait_for(f"the event of timer:{name}", lambda: length(client) > before, 60)
    expect("the last event", client.run("XREVRANGE", STREAM, "+", "-", "COUNT", 1)[0][1],
           [b"event", b"expired", b"key", f"timer:{name}".encode(), b"value", name.encode()])


def describe(client: Client, entries: int) -> dict[str, Any]:
    return {"rule": repr(config_get(client, "notify-keyspace-stream")), "length": entries,
            "entries": repr(client.run("XRANGE", STREAM, "-", "+", "COUNT", entries)), "pending": repr(client.run("XPENDING", STREAM, "mailer"))}


def write_timers(client: Client, name: str) -> dict[str, Any]:
    """Adds two events, and reads one without acknowledging it. Returns the description that check_timers takes."""
    run_all(client, [("SELECT", DATABASE), ("CONFIG", "SET", "notify-keyspace-stream", f"{STREAM} MATCH timer:* MAXLEN 5000")])
    if not length(client):
        run_all(client, [("XGROUP", "CREATE", STREAM, "mailer", 0, "MKSTREAM")])
    for number in range(2):
        fire(client, f"{name}-{number}")
    run_all(client, [("XREADGROUP", "GROUP", "mailer", name, "COUNT", 1, "STREAMS", STREAM, ">")])
    description = describe(client, length(client))
    client.run("SELECT", 0)
    return description


def check_timers(client: Client, expected: dict[str, Any]) -> None:
    """Adds an event, which shows that the rule is still in force."""
    client.run("SELECT", DATABASE)
    expect("the event stream", describe(client, expected["length"]), expected)
    fire(client, "today")
    client.run("SELECT", 0)
