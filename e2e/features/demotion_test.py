"""A cluster is demoted under load, and a restore has every acknowledged write. Then it is reopened, and fenced."""

import concurrent.futures
import json
import re
import shutil
import signal
import subprocess
import threading

from e2e.harness import instrumented, run
from e2e.harness.backups import Archive, EmptyServers, Tool, expect_keys, keys_of
from e2e.harness.cluster import Failure, die_with_parent, wait_for
from e2e.harness.redis_client import Client, ErrorReply, command
from e2e.harness.secure_cluster import SecureCluster
from e2e.harness.standbys import await_serving, is_readonly
from e2e.harness.two_groups import OK, CheckingClient, await_groups, await_rounds, expect, slot_of

FENCER = "0f8fad5b-d9cb-469f-a165-70867728950e"
# A killed leader causes these.
PASSING_ERRORS = (b"-TIMEOUT", b"-UNKNOWN", b"-TRYAGAIN", b"-CLUSTERDOWN")


class Writer:
    """Sends words(1), words(2), ... until the cluster answers -READONLY."""

    def __init__(self, cluster, proxy, words):
        self.cluster, self.port, self.words = cluster, cluster.redis_ports()[proxy], words
        self.replies = {}  # of the acknowledged commands, by number
        self.unknown = 0

    def run(self, stop):
        with Client(self.port, self.cluster.reply_s) as client:
            number = 0
            while not stop.wait(0.005):
                number += 1
                reply = client.run(*self.words(number))
                if is_readonly(reply):
                    return
                if not isinstance(reply, ErrorReply):
                    self.replies[number] = reply
                elif not reply.startswith(PASSING_ERRORS):
                    raise Failure(f"{self.words(number)}: {reply!r}")
                elif reply.startswith(b"-UNKNOWN"):
                    self.unknown += 1


def refused(cluster, words, *args):
    result = cluster.ctl(*args, timeout=120)
    if result.returncode != 1 or words not in result.stderr:
        raise Failure(f"kdbctl {args} ended with {result.returncode}, not with {words!r}: {result.stdout}{result.stderr}")


def status(cluster):
    return json.loads(cluster.ctl_until_done("--json", "status"))


def demote_under_load(test, cluster):
    """Returns the writers by name, and the time that kdbctl names for a restore."""
    writers = {
        "near": Writer(cluster, 0, lambda _: ("INCR", "{near}counter")),
        "far": Writer(cluster, 1, lambda _: ("INCR", "{far}counter")),
        "pair0": Writer(cluster, 0, lambda n: ("MSET", "{near}pair0", n, "{far}pair0", n)),
        "pair1": Writer(cluster, 1, lambda n: ("MSET", "{far}pair1", n, "{near}pair1", n)),
        "producer": Writer(cluster, 0, lambda n: ("RPUSH", "{near}jobs", n)),
        "consumer": Writer(cluster, 1, lambda _: ("BLPOP", "{near}jobs", 5)),
    }
    stop, leader = threading.Event(), cluster.leader(1)["name"]
    with concurrent.futures.ThreadPoolExecutor(len(writers)) as pool, CheckingClient(cluster, 1) as idle:
        idle.send(command("BLPOP", "{far}empty", 0))
        running = [pool.submit(writer.run, stop) for writer in writers.values()]
        try:
            wait_for("the load", lambda: any(each.done() for each in running) or all(len(w.replies) >= 50 for w in writers.values()), 60)
            expect("a writer ended before the demotion", [each.result() for each in running if each.done()], [])
            with subprocess.Popen(cluster.ctl_argv("demote", "--yes", "--timeout", "5m"), stdin=subprocess.DEVNULL, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE, preexec_fn=die_with_parent) as demote:
                # The demotion is then logged, and the groups have yet to close.
                waits = next((line for line in demote.stderr if "to hear from the archiver" not in line), "")
                cluster.wait_restarted(cluster.kill([leader]))
                output, errors = demote.communicate(timeout=instrumented.seconds(330))
            expect(f"kdbctl demote: {waits}{output}{errors}", (demote.returncode, "kdb-backup restore --at" in output), (0, True))
            for each in running:
                each.result(instrumented.seconds(60))
        finally:
            stop.set()
        expect("the blocked pop got -READONLY", is_readonly(idle.reply()), True)
    test.add(acknowledged=sum(len(writer.replies) for writer in writers.values()))
    return writers, re.search(r"--at (\S+)", output)[1]


def check_writes(client, writers):
    for name in ("near", "far"):
        extra = int(client.run("GET", f"{{{name}}}counter")) - len(writers[name].replies)
        expect(f"{extra} increments of {name} beyond the acknowledged ones", 0 <= extra <= writers[name].unknown, True)
    for name in ("pair0", "pair1"):
        near, far = map(int, client.run("MGET", "{near}" + name, "{far}" + name))
        expect(f"the halves of {name}", near, far)
        last = max(writers[name].replies)
        expect(f"{name} is {near} after {last}", near == last or (near > last and writers[name].unknown > 0), True)
    jobs = [int(reply[1]) for reply in writers["consumer"].replies.values() if reply]
    jobs += map(int, client.run("LRANGE", "{near}jobs", 0, -1))
    expect("jobs that came twice", len(jobs) - len(set(jobs)), 0)
    lost = writers["producer"].replies.keys() - set(jobs)
    expect(f"the lost jobs {lost}", len(lost) <= writers["consumer"].unknown, True)


def check_demoted(cluster):
    await_serving(cluster, False)
    found = status(cluster)
    expect("the role", (found["role"], bool(found["demotion"]["final_point"])), ("demoted", True))
    expect("the outage", "demoted" in [outage["kind"] for outage in found["outages"]], True)
    refused(cluster, "the check failed", "status", "--check")
    refused(cluster, "the cluster is demoted", "shard", "move", "2", "0")
    refused(cluster, "the cluster is demoted", "user", "set", "app", "on")
    refused(cluster, "is not a standby", "promote")
    cluster.ctl_until_done("demote")


def stalled_proxy_delays_final_point(cluster):
    """The proxy may hold an element whose client has left."""
    for proxy in (0, 1):
        with CheckingClient(cluster, proxy) as client:
            client.run("BLPOP", "{near}none", 1)
    stalled = [cluster.processes("proxy")[0]["name"]]
    cluster.signal(stalled, signal.SIGSTOP)
    try:
        refused(cluster, "still waiting for the final recovery point", "demote", "--yes", "--timeout", "7s")
    finally:
        cluster.signal(stalled, signal.SIGCONT)
    cluster.ctl_until_done("demote", timeout=120)
    cluster.ctl_until_done("demote", "--undo", "--accept-two-primaries")
    await_serving(cluster, True)


def undo_asks_successor(cluster, other, other_id):
    """The other cluster is no standby, so it never gives its word."""
    cluster.ctl_until_done("demote", "--successor", other_id.upper(), "--yes", timeout=120)
    refused(cluster, "--successor-meta", "demote", "--undo")
    undo = ("demote", "--undo", "--successor-meta", other.meta)
    refused(cluster, "is not a standby", *undo)
    refused(cluster, "role backup may only", *undo, "--successor-tls-dir", cluster.certs / "backup")
    refused(cluster, "role proxy may not use", *undo, "--successor-tls-dir", cluster.certs / "proxy")
    cluster.ctl_until_done("demote", "--undo", "--accept-two-primaries")
    await_serving(cluster, True)


def fence(cluster, tool, archive, log):
    # Like a fence, the restore's note of its successor is an empty message.
    note = tool.objects("successors")[0]
    (folder := note.parent.with_name("promoted")).mkdir()
    shutil.copy(note, folder / FENCER)
    await_serving(cluster, False)
    found = wait_for("a final point", lambda: (now := status(cluster)["demotion"]) and now["final_point"] and now, 60)
    expect("the cause", (found["successor"], found["fenced"]), (FENCER, True))
    cluster.ctl_until_done("demote", "--undo", "--accept-two-primaries")
    wait_for("the voided fence", lambda: "has voided its fence" in log.read_text(), 60)
    archive.catch_up()
    expect("the role after the undo", status(cluster)["role"], "primary")
    await_serving(cluster, True)


def demotion(test):
    with SecureCluster(test, groups=2, proxies=2) as cluster:
        cluster.ctl_until_done("shard", "move", "2", str(slot_of("far")), timeout=60)
        await_groups(cluster)
        await_rounds(cluster, ["near", "far"])
        refused(cluster, "repeat the command with --yes", "demote")
        refused(cluster, "needs a running archiver", "demote", "--yes")
        with CheckingClient(cluster) as client:
            client.check("SET before 1", OK)

        tool, log = Tool(test, test.work / "store", ",".join(p["address"] for p in cluster.processes("meta"))), test.work / "archive.log"
        tool.env["KDB_TLS_DIR"] = str(cluster.certs / "backup")
        with Archive(tool) as archive, EmptyServers(test, "restored", (1, 1, 1), cluster.certs) as target:
            archive.log_to(log)
            archive.catch_up()
            writers, final_point = demote_under_load(test, cluster)
            tool.env["KDB_TLS_DIR"] = str(cluster.certs / "admin")
            restored_id = re.search(r"as cluster (\S+),", tool.run("restore", "--at", final_point, *target.flags))[1]
            with target.client() as restored:
                check_writes(restored, writers)
                keys = keys_of(restored, [0])
            check_demoted(cluster)

            refused(cluster, "--accept-two-primaries", "demote", "--undo")
            cluster.ctl_until_done("demote", "--undo", "--accept-two-primaries")
            await_serving(cluster, True)
            with CheckingClient(cluster) as client:
                expect_keys("the reopened cluster", keys_of(client, [0]), keys)
            stalled_proxy_delays_final_point(cluster)
            undo_asks_successor(cluster, target, restored_id)
            fence(cluster, tool, archive, log)
            expect("gaps", archive.metric("archive_gaps_total"), 0)


run(demotion)
