"""Keeps the data directories of a release: python3 -m e2e.releases.keep BUILD_DIR NAME writes NAME.tar.xz beside this file."""

import argparse
import json
import pathlib
import signal
import sys
import tarfile
import tempfile
import time

from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.releases.contents import JOURNAL_KEYS, documents, filler, flushed, journal_block, unflushed
from e2e.releases.sharing import overflow_caches, shared_keys, take_job, write_sharing
from e2e.releases.stored import connect, read_collections, read_stored, write, write_collections
from e2e.releases.timers import write_timers

HERE = pathlib.Path(__file__).resolve().parent
MOST_BYTES = 300_000  # of an archive: they stay in the repository for good
# What a process leaves that no other one reads.
LITTER = ("LOCK", "LOG", "LOG.old.*", "*.spare")
KINDS = {"meta": 0, "kv": 1}  # the programs, and their groups


def leave_one(cluster: Cluster, gid: int) -> str:
    """Removes all members of the group but its leader; returns that one's name."""
    leader = cluster.leader(gid)
    for other in cluster.members(gid):
        if other["id"] != leader["id"]:
            cluster.ctl_until_done("member", "remove", str(gid), str(other["id"]), timeout=60)
    return leader["name"]


def describe(cluster: Cluster) -> dict[str, object]:
    return {
        **read_stored(cluster.port, JOURNAL_KEYS),
        "collections": read_collections(cluster.port),
        "members": {str(gid): json.loads(cluster.ctl_until_done("-o", "json", "member", "list", str(gid)))["members"]
                    for gid in KINDS.values()},
        "groups": json.loads(cluster.ctl_until_done("-o", "json", "shard", "query")),
    }


def pack(archive: pathlib.Path, directories: dict[str, pathlib.Path], expected: dict[str, object]) -> None:
    def cleaned(info: tarfile.TarInfo) -> tarfile.TarInfo | None:
        if any(pathlib.PurePath(info.name).match(pattern) for pattern in LITTER):
            return None
        info.uid = info.gid = info.mtime = 0
        info.uname = info.gname = ""
        return info

    with tempfile.TemporaryDirectory() as work, tarfile.open(archive, "w:xz", preset=9) as tar:
        description = pathlib.Path(work) / "expected.json"
        description.write_text(json.dumps(expected, indent=1, sort_keys=True) + "\n")
        tar.add(description, "expected.json", filter=cleaned)
        for name, directory in directories.items():
            tar.add(directory, name, filter=cleaned)


def keep(build: pathlib.Path, archive: pathlib.Path) -> None:
    with tempfile.TemporaryDirectory() as work:
        # The record cache holds all filler keys, so none reaches a table. That also needs a machine that sets them in
        # 3 s of CPU: a log that takes longer to apply is flushed, and the archive gets too large.
        cluster = Cluster(build, pathlib.Path(work) / "cluster", kv_flags=["--segment-size=1MiB", "--record-cache=1GiB"])
        with cluster:
            write(cluster.port, flushed(int(time.time() * 1000)))
            write_collections(cluster.port, "flushed")
            write(cluster.port, documents("flushed"))
            with connect(cluster.port) as client:
                write_timers(client, "flushed")
                sharing = write_sharing(cluster.ctl_until_done, client)
            cluster.stop()
            cluster.start()
            kept = {kind: leave_one(cluster, gid) for kind, gid in KINDS.items()}
            write_collections(cluster.port, "unflushed")
            write(cluster.port, documents("unflushed"))
            with connect(cluster.port) as client:
                timers = write_timers(client, "unflushed")
                overflow_caches(client, "late")
                take_job(client)
            write(cluster.port, [*filler(JOURNAL_KEYS), *unflushed(), journal_block()])
            wait_for("the look-up journal", lambda: any((cluster.dir / kept["kv"]).glob("lookups/*")), 10)
            with connect(cluster.port) as client:
                expected = {**describe(cluster), "sharing": {**sharing, "keys": shared_keys(client)}, "timers": timers}
            if not (cluster.dir / kept["kv"] / "anchor").exists():
                raise Failure("the kv server has written no anchor file")
            cluster.demo.send_signal(signal.SIGSTOP)  # else it would start them again
            cluster.kill(kept.values())
            time.sleep(1)
            pack(archive, {kind: cluster.dir / name for kind, name in kept.items()}, expected)
            cluster.demo.send_signal(signal.SIGCONT)
            cluster.stop(check=False)  # what it had started again is cut off


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="CMake's build directory of the release")
    parser.add_argument("name", help="of the release")
    args = parser.parse_args()
    archive = HERE / f"{args.name}.tar.xz"
    if archive.exists():
        sys.exit(f"{archive} exists: what a release wrote does not change")
    keep(args.build, archive)
    size = archive.stat().st_size
    print(f"{archive}: {size} bytes")
    if size > MOST_BYTES:
        archive.unlink()
        sys.exit(f"that is more than {MOST_BYTES}: write less")


if __name__ == "__main__":
    main()
