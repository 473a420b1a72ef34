"""What a connection sees beside replies to well-formed commands: order, silence, passwords, errors, the end."""

import pathlib
import re
import subprocess
import threading

from e2e import harness
from e2e.differential.connection_cases import CASES, PASSWORD_CASES, UNENDED_CASES, commands
from e2e.harness import instrumented
from e2e.harness.cluster import Cluster, Failure, die_with_parent, fetch, free_ports, wait_for
from e2e.harness.redis_client import Client, command
from e2e.harness.redis_server import REFERENCE, RedisServer, redis_7_0

END = b"$8\r\nthe-end.\r\n"
GOLDEN = pathlib.Path(__file__).with_name("golden.txt")
PIPELINE = 100_000


def converse(port, data):
    """What comes back for `data`, and whether the server closed; client ids and the version are blanked."""
    with Client(port, instrumented.seconds(instrumented.limit(10))) as connection:
        # The sender must not wait for a reader that waits for it.
        threading.Thread(target=send, args=(connection, data), daemon=True).start()
        answer, end = connection.read_until(END)
    answer = re.sub(rb"(\$7\r\nversion\r\n)\$\d+\r\n7\.\d+\.\d+", rb"\1V", answer)
    return re.sub(rb"(\$2\r\nid\r\n:)\d+", rb"\1N", answer), end


def send(connection, data):
    try:
        connection.send(data)
    except OSError:
        pass  # closed by the server, as it may


def compare(test, cases, ours, theirs, tail=commands("ECHO the-end.")):
    failed = []
    for name, data in cases.items():
        mine, yours = converse(ours, data + tail), converse(theirs, data + tail)
        if mine == yours:
            continue
        failed.append(name)
        test.say(f"{name}:\n  ours:  {shorten(mine)}\n  Redis: {shorten(yours)}")
    test.add(conversations=len(cases))
    if failed:
        raise Failure(f"not as Redis: {failed}")


def shorten(answer):
    data, end = answer
    text = repr(data) if len(data) < 900 else f"{data[:450]!r} ... {data[-400:]!r} ({len(data)} bytes)"
    return f"{text}, end: {end}"


def pipeline(test, port):
    """100,000 commands in one go: answers in order, each its own."""
    connection = Client(port)
    data, expected = [commands("DEL c:n c:s")], [None]
    for i in range(PIPELINE // 4):
        # A write waits for the reads before it, so a read comes only now and then.
        last = "GET c:s" if i % 250 == 0 else f"ECHO {i}"
        data.append(commands("INCR c:n", f"ECHO {i}", f"SET c:s {i}", last))
        expected += [b":%d\r\n" % (i + 1), echo(i), b"+OK\r\n", echo(i)]
    threading.Thread(target=send, args=(connection, b"".join(data)), daemon=True).start()
    for i, (got, want) in enumerate(zip(connection.raw_replies(len(expected)), expected)):
        if want is not None and got != want:
            raise Failure(f"reply {i} of the pipeline is {got[:100]!r}, not {want!r}")
    test.add(pipelined=len(expected))
    connection.close()


def echo(number):
    text = b"%d" % number
    return b"$%d\r\n%s\r\n" % (len(text), text)


def golden(test, port):
    """Rows that Redis 7.0 does not have: golden.txt follows the documentation of the version that has them."""
    connection = Client(port)
    lines = [line for line in GOLDEN.read_text().splitlines() if line and not line.startswith("#")]
    for line, want in zip(lines[::2], lines[1::2]):
        words = [w.encode().decode("unicode_escape").encode("latin-1") for w in line.removeprefix("> ").split(" ")]
        connection.send(command(*words))
        got = connection.raw_reply().decode("latin-1").encode("unicode_escape").decode()
        if not re.fullmatch(want if want.startswith("(?:") else re.escape(want), got):
            raise Failure(f"{line}\n  gave {got}\n  not  {want}")
        test.add(golden=1)
    connection.close()


class PasswordProxy:
    """One more proxy of the cluster, with a password file. A context manager."""

    def __init__(self, test, argv, passwords):
        self.file = test.work / "passwords"
        self.write(*passwords)
        base = free_ports()
        self.port = base
        self.admin = f"127.0.0.1:{base + 1}"
        flags = {"--instance": "proxy-password", "--listen": f"127.0.0.1:{base}", "--admin-listen": self.admin,
                 "--password-file": str(self.file)}
        for name in ("--meta", "--kv"):
            flags[name] = argv[argv.index(name) + 1]
        self.argv = [argv[0]] + [word for flag in flags.items() for word in flag]
        self.log = test.work / "proxy-password.log"

    def write(self, *passwords):
        self.file.write_text("".join(f"{p}\n" for p in passwords))

    def __enter__(self):
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(self.argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            preexec_fn=die_with_parent)
        wait_for("proxy with a password file", lambda: fetch(self.admin, "/readyz")[0] == 200, 60)
        return self

    def __exit__(self, kind, value, trace):
        self.process.terminate()
        self.process.wait(20)

    def accepts(self, password):
        with Client(self.port) as connection:
            return connection.run_typed("AUTH", password).value == b"OK"


def passwords(test, proxy, redis):
    reference = Client(redis.port)
    reference.run_typed("ACL", "SETUSER", "default", "resetpass", ">one", ">two")
    compare(test, PASSWORD_CASES, proxy.port, redis.port, tail=commands("AUTH one", "ECHO the-end."))
    old = Client(proxy.port)
    old.run_typed("AUTH", "one")
    proxy.write("two", "three")
    wait_for("the password file is read again", lambda: proxy.accepts("three"), 20)
    if proxy.accepts("one") or not proxy.accepts("two"):
        raise Failure("the new password file does not count as written")
    if old.run_typed("PING").value != b"PONG":
        raise Failure("a connection lost its authentication when the file changed")


def proxy_argv(state):
    return next(p["argv"] for p in state if p["kind"] == "proxy")


def main(test):
    with Cluster(test.build, test.work / "cluster", patient=True) as cluster, RedisServer(redis_7_0(), test.work / "redis", REFERENCE) as redis:
        ours = cluster.port
        compare(test, CASES, ours, redis.port)
        compare(test, UNENDED_CASES, ours, redis.port, tail=b"")
        golden(test, ours)
        pipeline(test, ours)
        with PasswordProxy(test, proxy_argv(cluster.processes()), ("one", "two")) as proxy:
            passwords(test, proxy, redis)


if __name__ == "__main__":
    harness.run(main)
