"""Users at two proxies over two groups: checks, changes that reach open connections, a stalled proxy, meta down, restarts, and a password file."""

import concurrent.futures
import hashlib
import pathlib
import signal
import tarfile

from e2e.harness import run
from e2e.harness.backups import EmptyServers, Tool
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import Client
from e2e.harness.two_groups import OK, CheckingClient, expect, two_groups

PASSWORD = "correct-horse"
SECRETS = (PASSWORD.encode(), hashlib.sha256(PASSWORD.encode()).hexdigest().encode())
NO_KEY = b"-NOPERM No permissions to access a key"
IN_SCRIPT = b"-ERR ACL failure in script"


def log_in(cluster, proxy, user="app"):
    client = CheckingClient(cluster, proxy)
    client.check(f"AUTH {user} {PASSWORD}", OK)
    return client


def expect_closed(what, client):
    try:
        reply = client.reply()
    except ConnectionError:
        return client.close()
    raise Failure(f"{what} got {reply}, and was not closed")


def expect_no_secret(what, data):
    expect(f"a secret in {what}", any(secret in data for secret in SECRETS), False)


def checks(cluster, admin):
    admin.check("CONFIG SET slowlog-log-slower-than 0", OK)
    with CheckingClient(cluster) as first, CheckingClient(cluster) as monitor:
        monitor.check("MONITOR", OK)
        rules = ("on", f">{PASSWORD}", "~near*", "~far*", "&news*", "+@all", "-@dangerous")
        expect("a new user in one pipeline",
               first.pipeline([("ACL", "SETUSER", "app", *rules), ("AUTH", "app", PASSWORD), ("ACL", "WHOAMI")]), [OK, OK, b"app"])
        expect_no_secret("MONITOR", monitor.reply() + monitor.reply())
    expect_no_secret("SLOWLOG", str(admin.run("SLOWLOG", "GET", 100)).encode())  # redis#6515
    with log_in(cluster, 1) as app:
        expect("a pipeline", app.pipeline([("MSET", "near", 1, "far", 2), ("MSET", "near", 0, "other", 0), ("MGET", "near", "far")]),
               [OK, NO_KEY, [b"1", b"2"]])
        for key in ("near", "far"):
            script = ("EVAL", "redis.call('incr', KEYS[1]) return redis.call('set', ARGV[1], 1)", 1, key, f"{{{key}}}other")
            expect("a script", app.run(*script)[:len(IN_SCRIPT)], IN_SCRIPT)
            expect("a script in a transaction", app.pipeline([("MULTI",), script, ("EXEC",)])[-1][0][:len(IN_SCRIPT)], IN_SCRIPT)
            admin.check(f"EXISTS {{{key}}}other", b":0")
        app.check("MGET near far", [b"3", b"4"])
        expect("the user in CLIENT INFO", b" user=app " in app.run("CLIENT", "INFO"), True)
    with CheckingClient(cluster, 1) as other:
        expect("the newest denial", other.run("ACL", "LOG", 1)[0][:6], [b"count", b":4", b"reason", b"key", b"context", b"lua"])


def changes(cluster, admin):
    with log_in(cluster, 1) as app, log_in(cluster, 1) as blocked, CheckingClient(cluster, 1) as other:
        kept, lost = log_in(cluster, 1), log_in(cluster, 1)
        kept.run("SUBSCRIBE", "news1")
        lost.run("SUBSCRIBE", "news2")
        blocked.send(b"BLPOP far-jobs 0\r\n")
        wait_for("a blocked client", lambda: other.info("clients")["blocked_clients"] == "1", 20)
        app.pipeline([("MULTI",), ("INCR", "far"), ("GET", "near")])
        admin.check("ACL SETUSER app resetkeys ~near* resetchannels &news1", OK)
        expect("the blocked command", blocked.reply(), NO_KEY)
        expect_closed("a subscriber that lost its channel", lost)
        denied, near = app.run("EXEC")
        expect("EXEC after the change", (denied[:7], near), (b"-NOPERM", b"3"))
        admin.run("PUBLISH", "news1", "hello")
        expect("the other subscriber", kept.reply(), [b"message", b"news1", b"hello"])
        expect("CLIENT KILL without the right", app.run("CLIENT", "KILL", "TYPE", "pubsub")[:7], b"-NOPERM")
        expect("CLIENT KILL at the other proxy", admin.run("CLIENT", "KILL", "USER", "app", "TYPE", "pubsub"), b":1")
        kept.close()
    admin.check(f"ACL SETUSER own on >{PASSWORD} +@all &news*", OK)
    with log_in(cluster, 0, "own") as own:  # valkey#3182 lost the reply
        own.send(b"HELLO 3\r\nSUBSCRIBE news3\r\nACL SETUSER own resetchannels\r\n")
        last = b"news3\r\n:1\r\n+OK\r\n"
        expect("all that a subscriber gets that revokes its own channel", own.reader.read()[-len(last):], last)
    admin.check("ACL DELUSER own", b":1")
    admin.check(f"ACL SETUSER brief on >{PASSWORD} +@all", OK)
    itself, idle = log_in(cluster, 0, "brief"), log_in(cluster, 1, "brief")
    itself.check("ACL DELUSER brief", b":1")  # valkey#3181 crashed on a client that removed its own user
    expect_closed("a client that deleted its user", itself)
    expect_closed("a deleted user's client at the other proxy", idle)


def races(cluster, admin):
    def add_patterns(proxy):
        with CheckingClient(cluster, proxy) as client:
            for number in range(10):
                client.check(f"ACL SETUSER racer ~{proxy}-{number}", OK)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(add_patterns, range(2)))
    admin.check("ACL SETUSER racer", OK)
    expect("patterns after racing changes", len(admin.run("ACL", "GETUSER", "racer")[7].split()), 20)


def holds_at_once(cluster, admin):
    admin.check(f"ACL SETUSER quick on >{PASSWORD} ~* &* +@all", OK)
    with log_in(cluster, 1, "quick") as client:
        for _ in range(25):
            admin.check("ACL SETUSER quick -echo", OK)
            client.refused("ECHO a", b"-NOPERM")
            admin.check("ACL SETUSER quick +echo", OK)
            client.check("ECHO a", b"a")
        cluster.ctl_until_done("user", "set", "quick", "on -echo")
        client.refused("ECHO a", b"-NOPERM")
        client.run("SUBSCRIBE", "payroll")
        admin.check("ACL SETUSER quick resetchannels", OK)
        admin.run("PUBLISH", "payroll", "figures")
        expect_closed("a subscriber after the OK", client)


def stalled_proxy(cluster, admin):
    """It ends with a restart of the second proxy."""
    late = cluster.names("proxy")[1]
    cluster.signal([late], signal.SIGSTOP)
    for _ in range(2):
        reply = admin.run("ACL", "SETUSER", "quick", "-get")
        expect(reply, (reply[:25], b":%d " % cluster.redis_ports()[1] in reply), (b"-ERR the change is stored", True))
    admin.check("ACL SETUSER quick +get", OK)
    deleted = cluster.ctl("user", "delete", "quick")
    expect(deleted.stderr, (deleted.returncode != 0, "the change is stored" in deleted.stderr), (True, True))
    with cluster.down(late):
        wait_for("a stopped proxy gives no error", lambda: admin.run("ACL", "DELUSER", "quick") == b":0", 10)
    cluster.wait_ready(names=[late])


def tools(test, cluster):
    proxy = cluster.processes("proxy")[0]["argv"]
    as_app = ("--proxy", proxy[proxy.index("--kv-listen") + 1], "--user", "app", "--password", PASSWORD)
    expect("kdbctl get", cluster.ctl(*as_app, "get", "near").stdout.strip(), "3")
    cluster.ctl_until_done("user", "set", "app", "on -scan")
    expect("kdbctl scan without SCAN", "NOPERM" in cluster.ctl(*as_app, "scan", "--prefix", "near").stderr, True)
    cluster.ctl_until_done("user", "set", "app", "+scan")
    expect("kdbctl scan", cluster.ctl(*as_app, "scan", "--prefix", "near").returncode, 0)
    for denied in (("put", "far", "1"), ("scan", "--start", "near")):
        expect(f"kdbctl {denied}", "NOPERM" in cluster.ctl(*as_app, *denied).stderr, True)
    for args in (("user", "list"), ("-o", "json", "user", "list"), ("-o", "json", "status"), ("-o", "json", "shard", "query")):
        expect_no_secret(args, cluster.ctl_until_done(*args).encode())
    cluster.ctl_until_done("report", str(test.work / "report.tar.gz"))
    with tarfile.open(test.work / "report.tar.gz") as report:
        for member in filter(tarfile.TarInfo.isfile, report):
            expect_no_secret(member.name, report.extractfile(member).read())


def only_users_get_in(cluster, proxy):
    with Client(cluster.redis_ports()[proxy]) as client:
        wait_for("default is off", lambda: client.pipeline([("RESET",), ("GET", "near")])[1].startswith(b"-NOAUTH"), 20)
        expect("a user", client.pipeline([("AUTH", "app", PASSWORD), ("GET", "near"), ("GET", "far")]), [OK, b"3", NO_KEY])


def outages(cluster):
    cluster.ctl_until_done("user", "set", "default", "off")
    only_users_get_in(cluster, 1)
    cluster.stop()
    cluster.start()
    only_users_get_in(cluster, 0)
    only_users_get_in(cluster, 1)
    cluster.signal(cluster.names("meta"), signal.SIGSTOP)
    only_users_get_in(cluster, 0)
    cluster.signal(cluster.names("meta"), signal.SIGCONT)
    cluster.ctl_until_done("user", "delete", "default")

    def is_open():
        """The proxy closes a connection that it accepted just before it learned of the deletion."""
        with Client(cluster.redis_ports()[0]) as client:
            return client.run("GET", "far") == b"4"

    wait_for("default has all rights again", is_open, 20)


def expect_password_from_file(what, client):
    replies = client.pipeline([("GET", "far"), ("AUTH", "wrong"), ("AUTH", PASSWORD), ("FLUSHALL",), ("GET", "far")])
    expect(what, [reply.split()[0] for reply in replies], [b"-NOAUTH", b"-WRONGPASS", OK, b"-NOPERM", b"4"])


def later_password_file(test, cluster):
    with CheckingClient(cluster) as admin:
        admin.check("ACL SETUSER default -flushall", OK)
    tool = Tool(test, test.work / "store", ",".join(meta["address"] for meta in cluster.processes("meta")))
    tool.run("create")
    cluster.stop()
    file = test.work / "password"
    file.write_text(PASSWORD + "\n")
    cluster.proxy_flags.append(f"--password-file={file}")
    cluster.start()
    with Client(cluster.redis_ports()[1]) as client:
        expect_password_from_file("with a password file", client)
    with EmptyServers(test, "restored", (1,)) as restored:
        tool.run("restore", *restored.flags)
        expect("the restored mark", "the proxies' password-file applies" in restored.ctl("user", "list"), True)
        restored.proxy_flags = cluster.proxy_flags
        with restored.client() as client:
            expect_password_from_file("after a restore", client)


def main(test):
    with two_groups(test) as cluster:
        with CheckingClient(cluster) as admin:
            checks(cluster, admin)
            changes(cluster, admin)
            races(cluster, admin)
            holds_at_once(cluster, admin)
            stalled_proxy(cluster, admin)
        tools(test, cluster)
        outages(cluster)
        later_password_file(test, cluster)
        for process in cluster.processes():
            expect_no_secret(process["log"], pathlib.Path(process["log"]).read_bytes())


if __name__ == "__main__":
    run(main)
