"""TLS at a proxy's ports, with two groups that use mutual TLS: what goes wrong when bytes sit inside a TLS library, and refusals."""

import shutil
import socket
import ssl
import struct
import subprocess

from e2e.harness import instrumented, play_all, run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import Client, command
from e2e.harness.secure_cluster import SecureCluster
from e2e.harness.two_groups import OK, QUEUED, expect, slot_of


class Scenes:
    def __init__(self, test, cluster):
        self.test = test
        self.cluster = cluster

    def connect(self, proxy=0, context=None):
        return Client(self.cluster.port + proxy, self.cluster.reply_s, context or self.cluster.client_context())

    def tool(self, *argv):
        result = subprocess.run(argv, capture_output=True, text=True, timeout=instrumented.seconds(60), check=False)
        return (result.stdout + result.stderr).strip()

    def ctl(self, *args):
        return self.tool(self.cluster.build / "bin" / "kdbctl", "--proxy", self.cluster.process("proxy-0")["kv_api"], *args)

    def pipelines_transactions_and_scripts(self):
        with self.connect() as client:
            # More than a connection runs at once, so the rest waits inside the TLS library.
            replies = client.pipeline([("INCR", ("near", "far")[i % 2]) for i in range(6000)])
            expect("a long pipeline", replies[-2:], [b":3000"] * 2)
            expect("a transaction", client.pipeline([["MULTI"], ["INCR", "far"], ["EXEC"]]), [OK, QUEUED, [b":3001"]])
            expect("a script", client.run("EVAL", "return redis.call('get', KEYS[1])", 1, "far"), b"3001")

    def sizes_around_a_record(self):
        with self.connect() as client:
            for size in (*range(16_340, 16_390, 7), 65_536, 10 << 20):
                value = self.test.random.randbytes(size)
                expect(f"{size} bytes", client.pipeline([("SET", "big", value), ("GET", "big")]) == [OK, value], True)

    def commands_behind_a_blocked_one(self):
        with self.connect() as waiter, self.connect(1) as pusher:
            waiter.send(command("BLPOP", "jobs", 0) + command("PING") * 20_000)
            pusher.run("RPUSH", "jobs", "one")
            expect("replies", [waiter.reply() for _ in range(20_001)], [[b"jobs", b"one"]] + [b"+PONG"] * 20_000)

    def a_blocked_client_that_leaves_takes_nothing(self):
        with self.connect() as other:
            with self.connect() as waiter:
                waiter.send(command("BLPOP", "left", 0))
                wait_for("a blocked client", lambda: b"blocked_clients:1" in other.run("INFO", "clients"), 30)
            wait_for("its end", lambda: b"blocked_clients:0" in other.run("INFO", "clients"), 30)
            other.run("BLPOP", "{left}none", 0.001)  # this try follows the waiter's, which may still be under way
            expect("the element", other.pipeline([("RPUSH", "left", "x"), ("LLEN", "left")]), [b":1", b":1"])

    def messages_reach_a_late_reader(self):
        with self.connect() as subscriber, self.connect(1) as publisher:
            subscriber.run("SUBSCRIBE", "news")
            sent = [b"%d" % i * 20_000 for i in range(200)]
            publisher.pipeline([("PUBLISH", "news", text) for text in sent])
            expect("messages", [subscriber.reply()[2] for _ in sent] == sent, True)

    def quit_ends_with_close_notify(self):
        raw = socket.create_connection(("127.0.0.1", self.cluster.port), instrumented.seconds(30))
        context = self.cluster.client_context()
        context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        with context.wrap_socket(raw, server_hostname="localhost", suppress_ragged_eofs=False) as client:
            client.sendall(command("QUIT"))
            expect("the last reply", client.makefile("rb").read(), b"+OK\r\n")

    def versions(self):
        context = self.cluster.client_context()
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        with self.connect(context=context) as client:
            expect("TLS 1.2", client.run("PING"), b"+PONG")

    def broken_handshakes_hold_nothing(self):
        with self.connect() as client:
            def connected():
                return int(client.run("INFO", "clients").split(b"connected_clients:")[1].split()[0])

            for start in (b"", b"\x16", b"\x16\x03\x01\x40\x00half", b"\x16" + b"\xff" * 500):
                for reset in (0, 1):
                    with socket.create_connection(("127.0.0.1", self.cluster.port)) as stranger:
                        stranger.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))
                        stranger.sendall(start)
            wait_for("their end", lambda: connected() == 1, 30)

    def the_limit_of_clients_is_told_inside_tls(self):
        with self.connect() as first:
            first.run("CONFIG", "SET", "maxclients", 1)
            with self.connect() as second:
                expect("over the limit", second.reply(), b"-ERR max number of clients reached")
            first.run("CONFIG", "SET", "maxclients", 1000)

    def plain_clients_are_told_why(self):
        with Client(self.cluster.port, instrumented.seconds(30)) as plain:
            expect("a plain client", plain.run("AUTH", "secret"), b"-ERR this port requires TLS")
        expect("a plain call", "requires TLS" in self.ctl("--timeout", "2", "get", "k"), True)

    def tools(self):
        ca = self.cluster.ca
        self.ctl("--cacert", ca, "put", "tool", "v")
        expect("redis-cli", self.tool("redis-cli", "--tls", "--cacert", ca, "-p", str(self.cluster.port), "get", "tool"), "v")
        dump = self.test.work / "dump.rdb"
        dump.write_bytes(b"REDIS0003\0\3old\4data\377")
        load = [self.cluster.build / "bin" / "kdb-backup", "import", dump, "--replace", "--to", f"localhost:{self.cluster.port}"]
        expect("an import that lacks the CA", "certificate verify failed" in self.tool(*load, "--tls"), True)
        self.tool(*load, "--cacert", ca)
        expect("the imported key", self.ctl("--cacert", ca, "get", "old"), "data")

    def renewal_keeps_connections(self):
        with self.connect() as old:
            before = self.cluster.fingerprints("proxy-0", "own", "clients")
            self.cluster.run_certs("issue")
            wait_for("the new certificate", lambda: not self.cluster.fingerprints("proxy-0", "own", "clients") & before, 30)
            with self.connect() as new:
                expect("the same certificate", new.socket.getpeercert(True) == old.socket.getpeercert(True), False)
            expect("the old connection", old.run("PING"), b"+PONG")

    def a_bundle_demands_client_certificates(self):
        certs = self.cluster.certs
        shutil.copy(self.cluster.ca, certs / "clients")
        wait_for("the bundle", lambda: self.cluster.fingerprints("proxy-0", "ca", "clients"), 30)
        context = self.cluster.client_context()
        context.load_cert_chain(certs / "clients" / "tls.crt", certs / "clients" / "tls.key")
        with self.connect(context=context) as client:
            expect("with a certificate", client.run("PING"), b"+PONG")
        try:
            with self.connect() as client:
                raise Failure(f"a client without a certificate got {client.run('PING')}")
        except OSError as refusal:
            self.test.say(f"without a certificate: {refusal}")


def main(test):
    with SecureCluster(test, client_tls="required", proxies=2, groups=2, patient=True) as cluster:
        cluster.ctl_until_done("shard", "move", "2", str(slot_of("far")))
        scenes = Scenes(test, cluster)
        play_all(test, [
            scenes.pipelines_transactions_and_scripts, scenes.sizes_around_a_record, scenes.commands_behind_a_blocked_one,
            scenes.a_blocked_client_that_leaves_takes_nothing, scenes.messages_reach_a_late_reader, scenes.quit_ends_with_close_notify,
            scenes.versions, scenes.broken_handshakes_hold_nothing, scenes.the_limit_of_clients_is_told_inside_tls,
            scenes.plain_clients_are_told_why, scenes.tools, scenes.renewal_keeps_connections,
            scenes.a_bundle_demands_client_certificates])


run(main)
