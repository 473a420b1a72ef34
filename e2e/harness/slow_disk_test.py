"""Tests of the slow disk, with a Python process in the server's place. The argument is the build directory."""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from e2e.harness.cluster import wait_for
from e2e.harness.slow_disk import Counts, SlowDisk

HOUR_MS = 3_600_000
PRELUDE = """
import errno, os, threading
def read(name):
    with open(name) as file:
        try:
            return os.pread(file.fileno(), 2, 1).decode()
        except OSError as error:
            return errno.errorcode[error.errno]
table = os.open('1.sst', os.O_RDONLY)
def advise(offset):
    os.posix_fadvise(table, offset, 2, os.POSIX_FADV_WILLNEED)
def try_read(offset):
    try:
        os.preadv(table, [out := bytearray(2)], offset, os.RWF_NOWAIT)
        return out.decode()
    except OSError as error:
        return errno.errorcode[error.errno]
"""
READ_ALL = "print(*map(read, ['1.sst', '2.wal', '3.blob']))"  # all three get the same descriptor


class SlowDiskTest(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("1.sst", "2.wal", "3.blob"):
            (self.dir / name).write_text("abcd")
        self.disk = SlowDisk(pathlib.Path(sys.argv[1]), self.dir / "disk")

    def start(self, code: str) -> subprocess.Popen[str]:
        child = self.enterContext(subprocess.Popen([sys.executable, "-c", PRELUDE + code], cwd=self.dir, env=os.environ | self.disk.env,
                                                   stdout=subprocess.PIPE, text=True))
        self.addCleanup(child.kill)
        return child

    def test_only_tables_and_blob_files_count(self) -> None:
        self.assertEqual(self.start(READ_ALL).communicate()[0], "bc bc bc\n")
        self.assertEqual(self.disk.counts(), Counts(syncs=0, reads=2, mean_in_flight=1, peak_in_flight=1))
        self.disk.reset_counts()
        self.assertEqual(self.disk.counts(), Counts(0, 0, 0, 0))

    def test_only_tables_and_blob_files_fail(self) -> None:
        self.disk.fail_reads()
        self.assertEqual(self.start(READ_ALL).communicate()[0], "EIO bc EIO\n")
        self.assertEqual(self.disk.in_flight(), 0)

    def test_compactions_read_as_usual(self) -> None:
        self.disk.fail_reads()
        self.assertEqual(self.start(f"open('/proc/self/comm', 'w').write('rocksdb:low'); {READ_ALL}").communicate()[0], "bc bc bc\n")
        self.assertEqual(self.disk.counts().reads, 0)

    def test_the_reclaimer_can_be_spared(self) -> None:
        for spared, printed, reads in ((False, "EIO bc EIO\n", 2), (True, "bc bc bc\n", 0)):
            self.disk = SlowDisk(pathlib.Path(sys.argv[1]), self.dir / f"disk-{spared}", spare_reclaimer=spared)
            self.disk.fail_reads()
            self.assertEqual(self.start(f"open('/proc/self/comm', 'w').write('reclaim'); {READ_ALL}").communicate()[0], printed)
            self.assertEqual(self.disk.counts().reads, reads)

    def test_reads_wait_side_by_side(self) -> None:
        self.disk.delay_reads(HOUR_MS)
        self.start("for _ in range(3): threading.Thread(target=read, args=['1.sst']).start()")
        wait_for("three reads in flight", lambda: self.disk.counts() == Counts(0, 3, 2, 3), 30)

    def test_advice_serves_one_read(self) -> None:
        code = "print(try_read(1), advise(1), try_read(1), try_read(1), advise(2), os.pread(table, 2, 2))"
        self.assertEqual(self.start(code).communicate()[0], "EAGAIN None bc EAGAIN None b'cd'\n")
        self.assertEqual(self.disk.counts().reads, 2)

    def test_advice_serves_its_bytes_piece_by_piece(self) -> None:
        code = "advise(1); print(os.pread(table, 1, 1), os.pread(table, 1, 2))"
        self.assertEqual(self.start(code).communicate()[0], "b'b' b'c'\n")
        self.assertEqual(self.disk.counts().reads, 1)

    def test_advised_reads_are_delayed_side_by_side(self) -> None:
        self.disk.delay_reads(HOUR_MS)
        child = self.start("[advise(offset) for offset in (0, 1, 1, 2)]; print(try_read(1), flush=True); os.pread(table, 2, 1)")
        self.assertEqual(child.stdout.readline(), "EAGAIN\n")
        self.assertEqual(self.disk.counts(), Counts(0, 3, 2, 3))
        self.assertRaises(subprocess.TimeoutExpired, child.wait, 0.1)

    def test_reads_that_do_not_wait_fail_or_are_refused(self) -> None:
        self.disk.fail_reads()
        self.assertEqual(self.start("advise(1); print(try_read(1))").communicate()[0], "EIO\n")
        self.disk.refuse_nowait()
        self.assertEqual(self.start("print(try_read(1))").communicate()[0], "ENOTSUP\n")

    def test_both_kinds_of_sync_wait(self) -> None:
        self.disk.delay_syncs(HOUR_MS)
        children = [self.start(f"os.{sync}(open('2.wal'))") for sync in ("fsync", "fdatasync")]
        wait_for("two syncs", lambda: self.disk.counts().syncs == 2, 30)
        self.assertEqual([child.poll() for child in children], [None, None])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
