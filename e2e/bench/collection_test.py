"""Tests of the loads and the arithmetic of the parts `collections` and `huge`."""

import io
import os
import unittest

from e2e.bench import closed_loop, collection_report, collection_speed, elements, huge, report
from e2e.bench.clients import ErrorReply, NotMeasured, RespConnection, command
from e2e.harness import procfs


def commands(encoded):
    """Fails if a length in `encoded` is wrong."""
    connection = RespConnection.__new__(RespConnection)  # to nobody
    connection.reader = io.BufferedReader(io.BytesIO(encoded))
    decoded = []
    while connection.reader.peek(1):
        decoded.append(connection.reply())
    if b"".join(command(*words) for words in decoded) != encoded:
        raise AssertionError(f"not well formed: {encoded}")
    return decoded


class RepliesTest(unittest.TestCase):
    def test_replies_may_arrive_in_any_pieces(self):
        data = b":1\r\n$3\r\na-b\r\n"
        for cut in range(1, len(data)):
            replies = closed_loop.Replies(3)
            self.assertEqual([replies.complete_after(data[:cut]), replies.complete_after(data[cut:])], [False, True])

    def test_an_error_is_found_in_any_piece(self):
        data = b":1\r\n-ERR no\r\n"
        for cut in range(1, len(data)):
            replies = closed_loop.Replies(2)
            with self.assertRaisesRegex(NotMeasured, "error reply: -"):
                replies.complete_after(data[:cut])
                replies.complete_after(data[cut:])

    def test_extra_lines_and_a_closed_connection_are_refused(self):
        for data, words in ((b":1\r\n:2\r\n", "more lines"), (b"", "closed")):
            with self.assertRaisesRegex(NotMeasured, words):
                closed_loop.Replies(1).complete_after(data)

    def test_percentile(self):
        self.assertEqual([closed_loop.percentile(range(count, 0, -1), 0.99) for count in (1, 20, 200)], [1, 20, 198])


class LoadsTest(unittest.TestCase):
    def test_every_point_sends_its_command(self):
        for point in collection_speed.points(1000):
            sent = commands(point.load.request())
            self.assertEqual(len(sent), point.load.commands)
            self.assertTrue(point.title.startswith(sent[0][0].decode()), point.title)

    def test_bulk_commands(self):
        self.assertEqual(commands(elements.adding("ZADD", "z", [7])), [[b"ZADD", b"z", b"000000000007", elements.member(7)]])
        for verb, words in (("HSET", 12), ("RPUSH", 7), ("SADD", 7)):
            sent, = commands(elements.adding(verb, "k", range(5)))
            self.assertEqual((len(sent), len(set(sent))), (words, words))

    def test_a_range_lies_inside_the_collection(self):
        load = elements.ranges("LRANGE", "l", elements.RANGE + 1)
        self.assertEqual(commands(load.request()), [[b"LRANGE", b"l", b"0", b"99"]])

    def test_indexes_in_steps(self):
        load = elements.lindex("l", 100, step=40)
        self.assertEqual([commands(load.request())[0][2] for _ in range(4)], [b"0", b"40", b"80", b"0"])

    def test_new_fields_do_not_repeat(self):
        load = elements.new_fields("h", 5)
        self.assertEqual([commands(load.request())[0][2] for _ in range(2)], [elements.member(5), elements.member(6)])

    def test_a_sorted_queue_adds_rising_scores(self):
        load = elements.sorted_queue("q", 9)
        self.assertEqual([(int(add[2]), pop) for add, pop in (commands(load.request()) for _ in range(2))],
                         [(9, [b"ZPOPMIN", b"q"]), (10, [b"ZPOPMIN", b"q"])])


def run(ops, seconds=1, cpu_s=0.01):
    return {"ops": ops, "seconds": seconds, "ops_per_s": ops / seconds, "cpu_s": cpu_s}


def delete(command_ms, p99_ms):
    return {"command_ms": command_ms, "cleanup_s": 0.5, "sets": 40 if p99_ms else 0, "quiet_p99_ms": 2, "p99_ms": p99_ms}


def judged(targets):
    return [(verdict["value"], verdict["met_must"]) for verdict in report.verdicts([], {}, targets)]


class CollectionsReportTest(unittest.TestCase):
    FIGURES = {
        "sizes": {"elements": 1000},
        "throughput": [
            {"title": "SPOP", "kind": "scattered", "pipeline": 1, "runs": {"kdb": [run(100), run(700, 3)], "redis": [run(1000)]}},
            {"title": "SPOP", "kind": "scattered", "pipeline": 16, "runs": {"kdb": [run(200)], "redis": [run(1000)]}}],
        "ranks": {"ZRANK": {"kdb": [run(6000)], "redis": [run(9000)], "kvrocks": [run(100)]}},
        "deletes": {"DEL": {"kdb": delete(6, 3), "redis": {"command_ms": 300}}},
        "wakes": {"kdb": {"set_ms": 0.5, "wake_ms": 1}},
        "queues": {"a": {"kdb": {"pops": 50_000, "young": run(1000), "old": run(800)}}}}

    def test_targets(self):
        self.assertEqual(judged(collection_report.targets(self.FIGURES)),
                         [(0.2, False), (0.2, True), (60, True), (6, False), (1.5, True), (2, True), (0.8, False)])

    def test_what_was_not_measured_has_no_verdict(self):
        self.assertEqual(collection_report.targets({}), [])
        figures = {"sizes": {"elements": 1000}, "ranks": {"ZRANK": {"kdb": [run(1)]}}, "deletes": {"DEL": {"kdb": delete(1, None)}}}
        self.assertEqual(judged(collection_report.targets(figures)), [(None, None), (1, True), (None, None)])

    def test_tables(self):
        text = "\n".join(collection_report.lines(self.FIGURES))
        for row in ("| SPOP -P 16 | 200 | 1,000 | - | 0.20x | 0.15x | - | 50 |", "| ZRANK | 6,000 | 9,000 | 100 | 60x |",
                    "| DEL | 6 | 300 | - | 0.5 | 2 | 3 | 40 |", "| ERaftKDB | 1 | 0.5 | 2.00x |",
                    "| a | ERaftKDB | 1,000 | 50,000 | 800 | 0.80x | 10 | 12.5 |"):
            self.assertIn(row, text)


def cost(ops, cpu_s=1):
    return {"ops": ops, "flushed": 60_000, "compacted": 20_000, "cpu_s": cpu_s}


def refused(names_a_limit=True, new_keys=0, kv_mib=100):
    return {"reply": "-ERR", "names_a_limit": names_a_limit, "new_keys": new_keys, "seconds": 2, "cpu_s": 3, "longest_set_ms": 7,
            "peak_bytes": {"kv": kv_mib << 20, "proxy": 1 << 20}}


class HugeTest(unittest.TestCase):
    FIGURES = {"elements": 1000, "first": cost(100), "last": cost(100), "single": cost(40), "single_in_pod": cost(20),
               "list": cost(1000), "hash_bytes": 50_000, "small": {"HGET": cost(10)}, "large": {"HGET": cost(20, 4)},
               "too_large": {"a": refused(), "b": refused(names_a_limit=False), "c": refused(new_keys=1, kv_mib=600)},
               "deletes": {"DEL": delete(1, 5)}}

    def test_targets(self):
        self.assertEqual(judged(collection_report.huge_targets(self.FIGURES)),
                         [(2, False), (1, True), (2.5, False), (2, False), (600, False)])

    def test_tables(self):
        text = "\n".join(collection_report.huge_lines(self.FIGURES))
        for row in ("| list, all 1,000, in bulk | 60 | 20 | 1,000 |", "takes 50 bytes per field", "| c | `-ERR` | 2 | 3 | 1 | 7 | 600 | 1 |"):
            self.assertIn(row, text)

    def test_only_an_error_can_name_a_limit(self):
        replies = (ErrorReply(b"-ERR needs more than 51 MiB (op-memory)"), ErrorReply(b"-TIMEOUT"), b"op-memory")
        self.assertEqual([huge.names_a_limit(reply) for reply in replies], [True, False, False])

    def test_writes_are_counted_for_their_thread(self):
        before = sum(procfs.written_by_thread(os.getpid()).values())
        with open(os.devnull, "wb", buffering=0) as sink:
            sink.write(bytes(5000))
        self.assertEqual(sum(procfs.written_by_thread(os.getpid()).values()) - before, 5000)


if __name__ == "__main__":
    unittest.main()
