"""A standby follows its primary through faults, and takes over without loss. Then its own standbys are drilled and forced."""

import concurrent.futures
import contextlib
import json
import re
import shutil
import threading
import time

from e2e.harness import instrumented, run
from e2e.harness.backups import Archive, Tool, expect_keys, fill, keys_of, rest_of
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.redis_client import ErrorReply
from e2e.harness.standbys import Standby, await_serving
from e2e.harness.two_groups import OK, CheckingClient, await_groups, await_rounds, expect, slot_of


def count_until_demoted(cluster, proxy, stop):
    """Raises a counter in each group with one transaction. Returns the acknowledged transactions, and the unknown ones."""
    acknowledged = unknown = 0
    with CheckingClient(cluster, proxy) as client:
        while not stop.wait(0.01):
            replies = client.pipeline([("MULTI",), ("INCR", f"{{near}}count{proxy}"), ("INCR", f"{{far}}count{proxy}"), ("EXEC",)])
            if any(isinstance(reply, ErrorReply) and b"READONLY" in reply for reply in replies):
                break
            if isinstance(replies[-1], list):
                acknowledged += 1
            elif replies[-1].startswith(b"-UNKNOWN"):
                unknown += 1
            elif not replies[-1].startswith((b"-TIMEOUT", b"-TRYAGAIN", b"-CLUSTERDOWN")):
                raise Failure(f"a transaction got {replies!r}")
    return acknowledged, unknown


def disturb(west, east):
    east.kill_replayer()
    west.ctl_until_done("shard", "move", "2", "100-107", timeout=60)
    east.kill("kv-1-0")  # the replayer must start without this member
    east.start_replayer()
    east.catch_up()
    east.start("kv-1-0")
    for name in ("kv-2-0", "meta"):
        east.kill(name)
        east.start(name)
    east.catch_up()
    expect("the role after meta's restart", east.status()["role"], "standby")


def switch_over(test, west, east):
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        writers = [pool.submit(count_until_demoted, west, proxy, stop) for proxy in (0, 1)]
        try:
            disturb(west, east)
            expect("a writer ended before the demotion", [each.result() for each in writers if each.done()], [])
            began = time.monotonic()
            west.ctl_until_done("demote", "--successor", east.status()["cluster"], "--yes", timeout=120)
            east.promote()
            test.add(switchover_seconds=round(time.monotonic() - began, 1))
            return [each.result(instrumented.seconds(60)) for each in writers]
        finally:
            stop.set()


def take_counters(client, counts):
    for proxy, (acknowledged, unknown) in enumerate(counts):
        near, far = (int(client.run("GETDEL", f"{{{tag}}}count{proxy}")) for tag in ("near", "far"))
        expect("the halves of the transactions", near, far)
        expect(f"{near} transactions, {acknowledged} acknowledged", 0 < acknowledged <= near <= acknowledged + unknown, True)


def check_refusals(test, tool, west, east):
    wait_for("the replayer's report", lambda: (east.status()["standby"]["replayer"] or {}).get("point"), 30, step=0.2)
    expect("the role", east.status()["role"], "standby")
    tool.refused("lock", *east.args)
    meta = ",".join(process["address"] for process in west.processes("meta"))
    servers = ",".join(member["address"] for member in west.members(1))
    tool.refused("is not a standby of cluster", "standby", "--meta", meta, f"--group=1={servers}", "--scratch", test.work / "other")


def call_off(west, east):
    """Takes the steps for clusters that cannot reach each other."""
    west.ctl_until_done("demote", "--successor", east.status()["cluster"], "--yes", timeout=120)
    east.catch_up()
    advice = re.search("`kdbctl (promote --cancel .*?)`", west.ctl("demote", "--undo").stderr)
    if not advice:
        raise Failure("the refused undo names no command for the successor")
    cancel = advice[1].split()
    elsewhere = west.ctl(*cancel)
    expect(f"the command on another cluster: {elsewhere.stderr}", (elsewhere.returncode, cancel[-1] in elsewhere.stderr), (1, True))
    expect("the exit code without --cluster", west.ctl(*cancel[:-2]).returncode, 2)
    east.ctl(*cancel)
    west.ctl_until_done("demote", "--undo", "--accept-two-primaries")
    await_serving(west, True)


def drill_and_fail_over(test, stack, store, east, keys):
    tool = Tool(test, store, east.meta)
    archive = stack.enter_context(Archive(tool))
    archive.log_to(test.work / "east-archive.log")
    archive.catch_up()
    primary = east.status()["cluster"]
    with Standby(test, "drill", (1,), tool, primary) as drill:
        drill.catch_up()
        drill.promote("--drill", "--yes")
        with drill.client() as client:
            expect_keys("the drill", keys_of(client), keys)
    expect("fences after a drill", tool.objects("promoted"), [])

    # The replica of the store is gone when the promotion begins.
    (link := test.work / "replica").symlink_to(store)
    with Standby(test, "back", (1, 1), Tool(test, link), primary, ["--fence-store", str(store)]) as back, east.client() as old:
        back.catch_up()
        back.kill_replayer()
        shutil.rmtree(back.scratch)
        expect("DEL", old.run("DEL", "chunked"), b":1")
        back.start_replayer()
        back.catch_up()
        back.kill_replayer()
        link.unlink()
        back.start_replayer()
        wait_for("a status that names the store", lambda: str(link) in back.problem(), 60, step=0.2)
        back.promote("--accept-data-loss", "--yes")
        with back.client() as client:
            expect_keys("the failover", keys_of(client), {key: value for key, value in keys.items() if key != (0, b"chunked")})
            expect("a write", client.run("SET", "after", 1), OK)
        wait_for("the fence's effect", lambda: str(old.run("SET", "late", 1)).count("READONLY"), 60, step=0.2)


def standby(test):
    with contextlib.ExitStack() as stack:
        with Cluster(test.build, test.work / "west", groups=2, proxies=2) as west:
            west.ctl_until_done("shard", "move", "2", str(slot_of("far")), timeout=60)
            await_groups(west)
            await_rounds(west, ["near", "far"])
            tool = Tool(test, test.work / "store", ",".join(process["address"] for process in west.processes("meta")))
            with Archive(tool) as archive:
                archive.log_to(test.work / "west-archive.log")
                archive.catch_up()
                primary = json.loads(west.ctl_until_done("--json", "status"))["cluster"]
                east = stack.enter_context(Standby(test, "east", (3, 1, 1), tool, primary))
                east.catch_up()
                check_refusals(test, tool, west, east)
                call_off(west, east)
                with CheckingClient(west) as client:
                    fill(client, 300)
                    keys, rest = keys_of(client), rest_of(client)
                counts = switch_over(test, west, east)
            undo = west.ctl("demote", "--undo", "--successor-meta", east.meta)
            expect(f"an undo after the promotion: {undo.stderr}", (undo.returncode, "promot" in undo.stderr), (1, True))
        with east.client() as client:
            take_counters(client, counts)
            expect_keys("the switchover", keys_of(client), keys)
            expect("scripts, functions, settings and users", rest_of(client), rest)
        tool.finish(tool.start(*east.args), 0, "is promoted")
        drill_and_fail_over(test, stack, tool.store, east, keys)


run(standby)
