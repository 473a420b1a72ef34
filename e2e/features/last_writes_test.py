"""A restore has the newest writes, or says why it may not: clients wrote while the archive stopped, or its cluster has a successor."""

import re
import time

from e2e.harness import instrumented, run
from e2e.harness.backups import Archive, EmptyServers, Tool
from e2e.harness.cluster import Cluster
from e2e.harness.two_groups import CheckingClient, expect

# The archive takes two seconds without a write for the end of all writes.
LONGEST_PAUSE_S = 0.8
TRIES = 5


def count_through_stop(tool, client):
    """Returns the archive's output, and the counter a second after SIGTERM. Returns None if a pause of the client ended the archive."""
    with Archive(tool) as archive:
        archive.catch_up()
        began = last = time.monotonic()
        counted = client.run("INCR", "counter")
        archive.process.terminate()
        paused = False
        while archive.process.poll() is None and last < began + instrumented.seconds(60):
            time.sleep(0.05)
            reply = client.run("INCR", "counter")
            before, last = last, time.monotonic()
            paused |= last - before > LONGEST_PAUSE_S
            if last < began + 1:
                counted = reply
        output = tool.finish(archive.process)
        return None if paused and "clients still wrote" not in output else (output, int(counted[1:]))


def last_writes(test):
    with Cluster(test.build, test.work / "cluster") as cluster, CheckingClient(cluster) as client:
        tool = Tool(test, test.work / "store", ",".join(p["address"] for p in cluster.processes("meta")))
        tool.store.mkdir()
        first = re.search(r"of cluster (\S+):", tool.run("create"))[1]
        stop = next(filter(None, (count_through_stop(tool, client) for _ in range(TRIES))), None)
    expect("the client wrote without a pause", stop is not None, True)
    output, counted = stop
    expect(output, "may lack the last writes" in output, True)

    with EmptyServers(test, "second", (1,)) as target:
        output = tool.run("restore", *target.flags)
        expect(output, "was restored from this one" in output, False)
        second = re.search(r"as cluster (\S+),", output)[1]
        with target.client() as client:
            restored = int(client.run("GET", "counter"))
        expect(f"{restored} is at least {counted}", restored >= counted, True)
        tool.run("create", "--meta", target.meta)
    with EmptyServers(test, "third", (1,)) as target:
        tool.finish(tool.start("restore", "--cluster", first, *target.flags), words=f"cluster {second} was restored from this one")


run(last_writes)
