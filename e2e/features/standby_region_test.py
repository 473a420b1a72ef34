"""Restores from a second store that lags behind the first, as a bucket in another region does. It has marks without their log, and a
manifest without its pieces.
"""

import re
import shutil
import time

from e2e.harness import run
from e2e.harness.backups import EmptyServers, Tool, run_all
from e2e.harness.cluster import Cluster, wait_for
from e2e.harness.two_groups import CheckingClient, expect

KEYS = [f"key{n}" for n in range(20)]


def archived_until(tool):
    return max((int(marks.name.split("-")[1]) for marks in tool.objects("marks")), default=0) / 1000


def write_and_archive(client, tool, value):
    run_all(client, [("SET", key, value) for key in KEYS])
    written = time.time() + 0.1
    wait_for(f"the archive of {value}", lambda: archived_until(tool) > written, 60, step=0.1)


def replicate(source, standby, objects):
    for path in objects:
        copy = standby.store / path.relative_to(source.store)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, copy)


def standby_region(test):
    with Cluster(test.build, test.work / "cluster", groups=2) as cluster, CheckingClient(cluster) as client:
        cluster.ctl_until_done("shard", "move", "2", "512-1023", timeout=60)
        source = Tool(test, test.work / "store", ",".join(p["address"] for p in cluster.processes("meta")))
        source.store.mkdir()
        archive = source.start("archive", "--interval", "1s")
        try:
            wait_for("the first backup", lambda: source.objects("backups"), 60, step=0.1)
            write_and_archive(client, source, "arrived")
            arrived = set(source.objects("log") + source.objects("pieces"))
            write_and_archive(client, source, "under way")
            source.run("create")
            write_and_archive(client, source, "newest")
        finally:
            archive.terminate()
        source.finish(archive)

    standby = Tool(test, test.work / "standby")
    late = set(source.objects("log") + source.objects("pieces")) - arrived
    replicate(source, standby, {path for folder in ("backups", "marks", "users") for path in source.objects(folder)} | arrived)
    listed = standby.run("list")
    expect(listed, "is incomplete" in listed, True)
    newest = re.search(r"restorable:\n(?:  (?:\S+ to )?(\S+)\n)+", listed)[1]
    standby.refused("is missing", "verify")

    with EmptyServers(test, "region", (1, 1)) as target:
        standby.refused(f"The nearest time that can be restored is {newest}", "restore", *target.flags)
        standby.run("restore", "--at", newest, *target.flags)
        with target.client() as restored:
            expect("the restored keys", restored.run("MGET", *KEYS), [b"arrived"] * len(KEYS))

    replicate(source, standby, late)
    expect("the list once all objects are there", standby.run("list"), source.run("list"))
    expect("the times of the last day", standby.run("list", "--since", "1d"), source.run("list"))
    standby.finish(standby.start("list", "--since", "1s"), 0, "--since hides older times")
    standby.run("verify", "--deep")


run(standby_region)
