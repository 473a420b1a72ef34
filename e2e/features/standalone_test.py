"""kdbctl standalone: data survives kills and other ports, passwords count, refusals change nothing, and a backup restores."""

import os
import pathlib
import signal
import socket

from e2e.harness import procfs, run
from e2e.harness.backups import EmptyServers, Tool, expect_keys, fill, keys_of
from e2e.harness.cluster import free_ports, wait_for
from e2e.harness.standalone import Standalone as OnReservedPorts, files_of
from e2e.harness.two_groups import OK, config_get, expect

SECRET = "correct horse"


class Standalone(OnReservedPorts):
    """No other test leaves the choice to kdbctl, so none takes these ports while the servers are down."""

    CHOOSES_PORTS = True


def first_start(test, port):
    """Returns the keys that were acknowledged before the kill."""
    with Standalone(test, "one", port, "--appendonly", "yes", "--save", "") as node, node.client() as client:
        fill(client, elements=20)
        keys = keys_of(client)
        expect("warnings about the password", node.output().count("no password"), 1)
        Standalone(test, "one", port + 1).refused("is in use by another process")
        Standalone(test, "never", port).refused(f"port {port} is in use")
        expect("a directory after a refusal", (test.work / "never").exists(), False)
        with Standalone(test, "two", port + 1) as other:
            expect("the keys of a second standalone", other.run(["DBSIZE"]), [b":0"])
            other.stop()

        for name, pid in node.servers().items():
            os.kill(pid, signal.SIGKILL)
            wait_for(f"the end of {name}", lambda name=name: f"{name} ended with signal 9" in node.output(), 30)
            wait_for(f"the restart of {name}", lambda name=name, pid=pid: node.servers().get(name, pid) != pid, 30)
            wait_for(f"health after the restart of {name}", node.healthy, 30)
        servers = node.servers()
        expect("the servers", sorted(servers), ["kdb-kv", "kdb-meta", "kdb-proxy"])
        os.kill(servers["kdb-kv"], signal.SIGSTOP)
        wait_for("the stop of kdb-kv", lambda: procfs.halted(servers["kdb-kv"]), 30)
        expect("health while kdb-kv stands still", node.healthy(), False)
    wait_for("the end of the servers", lambda: not any(procfs.running(pid) for pid in servers.values()), 10)
    expect("health after the kill", node.healthy(), False)
    return keys, node.state()["meta"]


def other_ports_and_backup(test, port, keys, old_meta):
    with socket.create_server(("127.0.0.1", int(old_meta.split(":")[1]))), \
            Standalone(test, "one", port, "--requirepass", SECRET) as node, node.client() as client:
        expect("without the password", client.run("GET", "brief")[:7], b"-NOAUTH")
        expect("AUTH", client.run("AUTH", SECRET), OK)
        expect("health with a password", node.healthy(), True)
        expect_keys("after the kill", keys_of(client), keys)
        shown = [pathlib.Path(f"/proc/{pid}/cmdline").read_text() for pid in (node.process.pid, *node.servers().values())]
        expect("texts with the password", [text for text in (*shown, node.output()) if SECRET in text], [])
        tool = Tool(test, test.work / "store", node.state()["meta"])
        tool.run("create")
        node.stop()
    with EmptyServers(test, "cluster", (3,)) as cluster:
        tool.run("restore", *cluster.flags)
        with cluster.client() as client:
            expect_keys("the restored cluster", keys_of(client), keys)


def passwords(test, port):
    file = test.work / "password"
    file.write_bytes(b"\r\n")
    before = files_of(test.work / "one")
    Standalone(test, "one", port, "--password-file", file).refused("has no password")
    Standalone(test, "one/kv", port).refused("a cluster's server")
    expect("the files after refusals", files_of(test.work / "one"), before)

    file.write_bytes(b"changed\r\n")
    with Standalone(test, "one", port, env={"KDB_PASSWORD_FILE": str(file)}) as node:
        old, new = node.run(["AUTH", SECRET], ["AUTH", "changed"])
        expect("the old and the new password", (old[:10], new), (b"-WRONGPASS", OK))
    with Standalone(test, "one", port) as node:
        expect("after the password was removed", node.run(["GET", "brief"], ["ACL", "SETUSER", "default", "-set"]), [b"v", OK])
        expect("health without the right to write", node.healthy(), True)
    with Standalone(test, "one", port, env={"KDB_PASSWORD": SECRET}) as node:
        anonymous, *known = node.run(["GET", "brief"], ["AUTH", SECRET], ["GET", "brief"], ["ACL", "SETUSER", "default", "nopass"])
        expect("a password after ACL SETUSER", (anonymous[:7], known), (b"-NOAUTH", [OK, b"v", OK]))
    node = Standalone(test, "one", port, env={"KDB_PASSWORD": SECRET})
    expect("a password that would not count", (node.exit_code(), "user delete default" in node.output()), (1, True))


def disabled_commands(test, port):
    Standalone(test, "two", port, "--disable-commands", "FLUSHAL").refused("'flushal' is not a command")
    with Standalone(test, "two", port, "--disable-commands", "FLUSHALL, config,Del", "--notify-keyspace-events", "Ex") as node:
        expect("other commands", node.run(["SET", "k", "v"], ["ACL", "SETUSER", "default", "+@all"]), [OK, OK])
        script = ["EVAL", "return redis.call('del', KEYS[1])", "1", "k"]
        for commands in ([["FLUSHALL"]], [["CONFIG", "GET", "*"]], [script], [["MULTI"], ["DEL", "k"], ["EXEC"]], [["MULTI"], script, ["EXEC"]]):
            replies = str(node.run(*commands))
            expect(f"a denial in {replies}", "no permissions to run" in replies, True)
    with Standalone(test, "two", port) as node, node.client() as client:
        expect("without the option", [client.run("DEL", "k"), config_get(client, "notify-keyspace-events")],
               [b":1", [b"notify-keyspace-events", b"xE"]])


def standalone(test):
    port = free_ports(3)
    keys, meta = first_start(test, port)
    other_ports_and_backup(test, port + 2, keys, meta)
    passwords(test, port)
    disabled_commands(test, port + 1)


if __name__ == "__main__":
    run(standalone)
