"""Tests of what the fault tests judge by."""

import json
import pathlib
import random
import selectors
import signal
import socket
import socketserver
import struct
import subprocess
import tempfile
import threading
import time
import types
import unittest
import unittest.mock
from collections.abc import Callable

from e2e.chaos import verdict
from e2e.differential.churn import Churn
from e2e.harness import Skip, instrumented, missing, play_all, repeat
from e2e.harness.bystanders import Bystanders, judge_leaderless
from e2e.harness.cluster import PORTS, Cluster, Failure, NotYet, fetch, free_ports, http, metric, until_success, wait_for
from e2e.harness.prober import Probe, Prober, _Lane
from e2e.harness.redis_client import Client, Reply, command, decode
from e2e.harness.writers import Writers

SERVER = ["cat"]
ARRAY = b"*3\r\n$1\r\na\r\n%1\r\n+k\r\n:1\r\n*-1\r\n"
UNAVAILABLE = b"HTTP/1.0 503 Service Unavailable\r\n\r\nstarting"


class Doubling(socketserver.StreamRequestHandler):
    """Answers every line twice."""

    def handle(self):
        for _ in self.rfile:
            self.wfile.write(b"+OK\r\n+OK\r\n")


class OneOfEachKind(socketserver.StreamRequestHandler):
    """Of replies, then the end."""

    def handle(self):
        self.wfile.write(b"+OK\r\n-ERR no\r\n:1\r\n$-1\r\n$0\r\n\r\n$4\r\na\r\nb\r\n")


class ThreeArrays(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(ARRAY * 3)


class Resetting(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.request.close()


def answering(*answers: bytes) -> type[socketserver.BaseRequestHandler]:
    """Each connection gets the next answer, and then its end. The last answer repeats."""
    left = list(answers)

    class Answering(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.recv(1 << 16)
            self.request.sendall(left.pop(0) if len(left) > 1 else left[0])

    return Answering


class Server(socketserver.ThreadingTCPServer):
    """On a port of its own, until the test ends."""

    daemon_threads = True
    request_queue_size = 100

    def __init__(self, test, handler):
        super().__init__(("127.0.0.1", 0), handler)
        self.port = self.server_address[1]
        test.addCleanup(self.server_close)
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()
        test.addCleanup(self.shutdown)


class InTemporaryDirectory(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dir = pathlib.Path(directory.name)


class ReportsTest(InTemporaryDirectory):
    def reports(self, line, **kwargs):
        (self.dir / "kv-0.log").write_text(f"started\n{line}\n")
        return len(instrumented.reports(self.dir, **kwargs))

    def test_aborts(self):
        for line in ("x.cc:1: check failed: a == b", "terminate called after throwing an instance of 'std::bad_alloc'"):
            self.assertEqual(self.reports(line), 1)
            self.assertEqual(self.reports(line, aborts=False), 0)

    def test_sanitizers(self):
        self.assertEqual(self.reports("==1==ERROR: AddressSanitizer: heap-use-after-free", aborts=False), 1)
        self.assertEqual(self.reports("ready"), 0)


class ClusterTest(InTemporaryDirectory):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self.dir, self.dir)
        self.server = subprocess.Popen(SERVER, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(self.server.__exit__, None, None, None)
        self.addCleanup(self.server.kill)
        self.server.stdin.write(b"started\n")
        self.server.stdin.flush()
        self.server.stdout.readline()
        self.demo_says(pid=self.server.pid, restarts=0)

    def demo_says(self, pid, restarts):
        process = {"name": "kv-0", "kind": "kv", "argv": SERVER, "pid": pid, "restarts": restarts,
                   "log": str(self.dir / "kv-0.log")}
        (self.dir / "demo.json").write_text(json.dumps({"processes": [process]}))

    def test_a_kill_hits_all_or_fails(self):
        self.assertEqual(self.cluster.kill(["kv-0"]), {"kv-0": self.server.pid})
        self.assertEqual(self.server.wait(), -signal.SIGKILL)
        with self.assertRaisesRegex(Failure, "SIGKILL did not hit .'kv-0'"):
            self.cluster.kill(["kv-0"])
        self.assertEqual(self.cluster.signal(["kv-0"], signal.SIGCONT, missing_ok=True), {})

    def test_ends_that_are_not_the_tests_doing(self):
        self.cluster.kill(["kv-0"])
        self.demo_says(pid=0, restarts=0)
        self.assertEqual(self.cluster.ended_by_themselves(), {})
        self.demo_says(pid=7, restarts=1)
        self.assertEqual(self.cluster.ended_by_themselves(), {})
        self.demo_says(pid=0, restarts=1)
        self.assertEqual(self.cluster.ended_by_themselves(), {"kv-0": 1})
        self.cluster.excuse(["kv-0"])
        self.assertEqual(self.cluster.ended_by_themselves(), {})
        self.demo_says(pid=9, restarts=3)
        self.assertEqual(self.cluster.ended_by_themselves(), {"kv-0": 1})

    def test_a_tests_own_setting_is_not_repeated(self):
        for flag in ("--segment-size=1MiB", "--fsync-stall=1s"):
            flags = Cluster(self.dir, self.dir, kv_flags=[flag]).kv_flags
            self.assertEqual([each for each in flags if each.startswith(flag.partition("=")[0])], [flag])

    def test_last_words(self):
        started = "2026-01-01T00:00:00.000Z I kdb-kv kv-0 starts\n"
        for said in ("kdb-kv: no room", "2026-01-01T00:00:00.000Z C kdb-kv kv-0 no room"):
            (self.dir / "kv-0.log").write_text(f"{started}{said}\n{started}")
            self.assertEqual(self.cluster.last_words("kv-0"), said)
        (self.dir / "kv-0.log").write_text(started)
        self.assertEqual(self.cluster.last_words("kv-0"), "")


class ClientTest(unittest.TestCase):
    def test_command(self):
        self.assertEqual(command("SET", b"k", 12), b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n12\r\n")

    def test_arrays_are_read_as_values_as_types_or_as_bytes(self):
        with Client(Server(self, ThreeArrays).port) as client:
            self.assertEqual(client.reply(), [b"a", [b"+k", b":1"], None])
            self.assertEqual(client.raw_reply(), ARRAY)
            self.assertEqual(client.read_until(b"never"), (ARRAY, "closed"))
        self.assertEqual(decode(ARRAY), Reply("*", [Reply("$", b"a"), Reply("%", [Reply("+", b"k"), Reply(":", b"1")]), Reply("*", None)]))

    def test_a_reply_that_is_cut_is_an_error(self):
        for length in range(len(ARRAY)):
            with self.assertRaises(ConnectionError):
                decode(ARRAY[:length])

    def test_replies(self):
        with Client(Server(self, OneOfEachKind).port) as client:
            self.assertEqual([client.reply() for _ in range(6)], [b"+OK", b"-ERR no", b":1", None, b"", b"a\r\nb"])
            with self.assertRaisesRegex(ConnectionError, "ended"):
                client.reply()


class PollTest(unittest.TestCase):
    """A poll with the timeout 0 tries once."""

    def setUp(self) -> None:
        self.pauses = self.enterContext(unittest.mock.patch("time.sleep"))
        self.enterContext(unittest.mock.patch.object(instrumented, "HANG_S", 0))

    @staticmethod
    def ping(port: int) -> bool:
        with Client(port) as client:
            return bool(client.run("PING") == b"+PONG")

    def test_it_returns_the_first_true_value(self) -> None:
        self.assertEqual(wait_for("a value", unittest.mock.Mock(side_effect=[None, NotYet(), 0, 7]), 60), 7)

    def test_a_closed_connection_means_not_yet(self) -> None:
        port = Server(self, answering(b"", b"$4\r\nPO", b"+PONG\r\n")).port
        wait_for("a pong", lambda: self.ping(port), 60)
        self.assertEqual(self.pauses.call_count, 2)

    def test_a_cut_http_reply_means_not_yet(self) -> None:
        whole = b"HTTP/1.0 200 OK\r\nContent-Length: 7\r\n\r\nkeys 3\n"
        address = f"127.0.0.1:{Server(self, answering(b'', whole[:-2], whole)).port}"
        self.assertEqual(wait_for("keys", lambda: metric(address, "keys"), 60), 3)
        self.assertEqual(self.pauses.call_count, 2)

    def test_the_timeout_names_a_refusal_or_a_reset(self) -> None:
        asks: list[Callable[[int], object]] = [
            self.ping, lambda port: fetch(f"127.0.0.1:{port}", "/readyz"), lambda port: metric(f"127.0.0.1:{port}", "keys")]
        for port, words in ((free_ports(1), "refused"), (Server(self, Resetting).port, "(reset|Broken pipe)")):
            for ask in asks:
                with self.assertRaisesRegex(Failure, f"^an answer: not within .*; last error: .*{port}.*{words}"):
                    wait_for("an answer", lambda: ask(port), 0)

    def test_the_timeout_names_the_last_error(self) -> None:
        condition = unittest.mock.Mock(side_effect=[NotYet("first"), NotYet("second"), False])
        with unittest.mock.patch("time.monotonic", lambda: condition.call_count * instrumented.SLOWDOWN):
            with self.assertRaisesRegex(Failure, "s; last error: second$"):
                wait_for("a value", condition, 2)

    def test_the_loss_of_an_older_connection_fails_at_once(self) -> None:
        port = Server(self, answering(b"")).port

        def inner_poll() -> None:
            with Client(port) as client:
                wait_for("a pong", lambda: client.run("PING"), 60)

        for poll in (inner_poll, lambda: wait_for("an outer poll", inner_poll, 60)):
            with self.assertRaisesRegex(Failure, "^a pong: lost a connection that was already open"):
                poll()
        self.pauses.assert_not_called()

    def test_other_errors_fail_at_once(self) -> None:
        for error in (Failure(), AssertionError(), TimeoutError(), BrokenPipeError(), FileNotFoundError()):
            with self.assertRaises(type(error)) as raised:
                wait_for("a value", unittest.mock.Mock(side_effect=[error, True]), 60)
            self.assertIs(raised.exception, error)
        address = f"127.0.0.1:{Server(self, answering(UNAVAILABLE)).port}"
        with self.assertRaisesRegex(Failure, "shows no metrics: 503"):
            wait_for("keys", lambda: metric(address, "keys"), 60)
        self.pauses.assert_not_called()

    def test_outside_a_poll_a_refusal_is_a_failure_or_the_status_0(self) -> None:
        address = f"127.0.0.1:{free_ports(1)}"
        with self.assertRaises(Failure):
            metric(address, "keys")
        self.assertEqual(http(address, "/readyz")[0], 0)
        self.assertEqual(http(f"127.0.0.1:{Server(self, answering(UNAVAILABLE)).port}", "/readyz"), (503, "starting"))

    def test_a_program_is_repeated_until_it_succeeds(self) -> None:
        failed, done = subprocess.CompletedProcess([], 1, "", "no leader\n"), subprocess.CompletedProcess([], 0, "done", "")
        self.assertEqual(until_success("kdbctl", unittest.mock.Mock(side_effect=[failed, done]), 60), "done")
        with self.assertRaisesRegex(Failure, "last error: no leader$"):
            until_success("kdbctl", lambda: failed, 0)


class PortsTest(unittest.TestCase):
    def test_reserved_ports_are_not_given_out_while_nothing_listens(self):
        first = free_ports(PORTS + 1)
        for block in (first, first + PORTS):
            only_block = unittest.mock.patch.multiple("e2e.harness.cluster", FIRST_PORT=block, LAST_PORT=block + PORTS)
            with only_block, self.assertRaisesRegex(Failure, "no 1 free ports"):
                free_ports(1)


class ProberTest(unittest.TestCase):
    def test_a_write_that_was_never_sent_gets_no_later_reply(self):
        lane, probe = _Lane(free_ports()), Probe(0)
        with selectors.DefaultSelector() as selector:
            lane.connect(selector)  # refused
            lane.send(selector, probe, b"SET k v\r\n")
        self.assertEqual(probe.outcome, "broken")
        self.assertFalse(lane.waiting)

    def test_it_does_not_die_unnoticed(self):
        prober = Prober(Server(self, Doubling).port)
        with unittest.mock.patch("threading.excepthook"):  # quiet
            prober.start()
            prober.join(10)
        with self.assertRaisesRegex(RuntimeError, "ended early"):
            prober.stop()


class BystandersTest(unittest.TestCase):
    def test_the_gap_is_that_of_the_slowest_proxy(self):
        clients = Bystanders(types.SimpleNamespace(work=pathlib.Path(), random=random),
                             types.SimpleNamespace(redis_ports=lambda: [1, 2]))
        begin = time.monotonic()
        for prober, times in zip(clients.probers, ([i / 100 for i in range(1000)], [5])):
            for after in times:
                probe = Probe(begin + after)
                probe.done, probe.outcome = probe.sent, "ok"
                prober.probes.append(probe)
        self.assertAlmostEqual(clients.gap_since(begin), 5000, delta=1)


class ScenesTest(unittest.TestCase):
    def test_the_others_are_played_after_a_failure(self):
        scenes = [unittest.mock.Mock(side_effect=e) for e in (Failure("one"), ConnectionError("two"), None)]
        with self.assertRaisesRegex(Failure, "(?s)one; .*two"):
            play_all(unittest.mock.Mock(), scenes)
        scenes[-1].assert_called_once()


class WritersTest(unittest.TestCase):
    def writers(self, port):
        return Writers(port), Churn([port], random.Random)

    def test_broken_connections_are_errors(self):
        for writers in self.writers(Server(self, Resetting).port):
            with writers:
                for thread in writers.threads:
                    thread.join()
            with self.assertRaisesRegex(Failure, "got (Connection|BrokenPipe)"):
                writers.check()

    def test_no_writes_prove_nothing(self):
        for writers in self.writers(0):
            with self.assertRaisesRegex(Failure, "nothing is proved"):
                writers.check()


class ChaosTest(InTemporaryDirectory):
    def test_a_run_without_every_kind_of_fault_is_skipped_unless_it_failed(self):
        report = self.dir / "report.json"
        report.write_text('{"verdict": "ok"}')
        verdict.judge(0, self.dir)
        report.write_text('{"verdict": "ok", "skipped": ["packet delay: no netem"]}')
        verdict.judge(0, self.dir)
        report.write_text('{"verdict": "ok", "skipped": ["partitions: no namespaces"]}')
        with self.assertRaisesRegex(Skip, "partitions"):
            verdict.judge(0, self.dir)
        with self.assertRaises(Failure):
            verdict.judge(1, self.dir)


class LeaderlessTest(unittest.TestCase):
    def test_one_late_gap_of_a_hundred_or_fewer(self):
        limit, late = 3000, instrumented.seconds(3001)
        judge_leaderless([100] * 9 + [late], limit)
        judge_leaderless([100] * 198 + [late] * 2, limit)
        for gaps in ([100] * 8 + [late] * 2, [100] * 197 + [late] * 3):
            with self.assertRaises(Failure):
                judge_leaderless(gaps, limit)
            judge_leaderless(gaps, None)


class RepeatTest(InTemporaryDirectory):
    def test_a_failure_keeps_its_output_and_its_run_directory(self) -> None:
        (self.dir / "CTestTestfile.cmake").write_text("""
            add_test(process.good true)
            add_test(process.bad sh -c "echo seed 7 && mkdir -p e2e/runs/bad && touch e2e/runs/bad/kv.log && false")
            add_test(process.absent ./absent)
            add_test(process.forbidden sh -c "exit 77")
            set_tests_properties(process.forbidden PROPERTIES SKIP_RETURN_CODE 77)""")
        verdicts = repeat.play_round(self.dir, self.dir / "round", [])
        self.assertEqual(verdicts, {"good": "passed", "bad": "failed", "absent": "failed", "forbidden": "skipped"})
        self.assertEqual((self.dir / "round/bad/output.txt").read_text(), "seed 7\n")
        self.assertTrue((self.dir / "round/bad/run/kv.log").exists())
        with self.assertRaisesRegex(SystemExit, "named no failed test"):
            repeat.play_round(self.dir, self.dir / "none", ["-R", "no such test"])


class MissingProgramTest(unittest.TestCase):
    def test_fails_in_ci_and_skips_elsewhere(self):
        for ci, kind in (("true", Failure), ("", Skip)):
            with unittest.mock.patch.dict("os.environ", CI=ci), self.assertRaisesRegex(kind, "Redis is missing"):
                raise missing("Redis")


if __name__ == "__main__":
    unittest.main()
