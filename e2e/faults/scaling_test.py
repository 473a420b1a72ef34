"""kdbctl scales a cluster from 1 to 3 to 2 to 1 groups under load. Leaders are killed while slots move, a move is cancelled, and
bad input changes nothing. No client sees an error, and the history is linearizable."""

import collections
import itertools
import json
import signal
import subprocess
import time

from e2e.harness import run
from e2e.harness.bystanders import Bystanders
from e2e.harness.cluster import Cluster, Failure, NotYet, die_with_parent, wait_for
from e2e.harness.redis_client import Client, command

BATCH = 500
VALUE_BYTES = 1000

BAD_INPUT = [
    (["shard", "move", "2", "1000-1024"], "'1000-1024' is neither a slot"),
    (["shard", "move", "0", "5"], "group 0 is the meta group"),
    (["shard", "move", "9", "5"], "no group 9"),
    (["shard", "leave", "1"], "owns 1024 slots"),
    (["shard", "leave", "99"], "there is no group 99"),
    (["rebalance", "--groups", "1,9"], "no group 9"),
    (["rebalance", "--groups", "0"], "group 0 is the meta group"),
    (["rebalance", "--groups", ""], "the list of groups is empty"),
    (["rebalance", "--groups", "1,99999999999999999999"], "too large"),
    (["rebalance", "--groups", "1-1025"], "only 1024 slots"),
]


def expect(what, found, wanted):
    if found != wanted:
        raise Failure(f"{what}: {str(found)[:300]}, not {str(wanted)[:300]}")


def accepted(cluster, *args):
    result = cluster.ctl("-o", "json", *args)
    if result.returncode != 0:
        raise Failure(f"kdbctl {' '.join(args)}: {result.stderr.strip()}")
    return json.loads(result.stdout)


def refused(cluster, args, reason):
    result = cluster.ctl(*args)
    if result.returncode == 0 or reason not in result.stderr:
        raise Failure(f"not refused with '{reason}': {result}")


def moves(cluster):
    return accepted(cluster, "moves")["moves"]


def shares(cluster):
    """{gid: number of slots}, as meta's followers know it."""
    return {g["gid"]: sum(r["last"] - r["first"] + 1 for r in g["slots"]) for g in accepted(cluster, "shard", "query")}


def await_shares(cluster, wanted):
    def reached():
        if (found := shares(cluster)) != wanted:
            raise NotYet(f"the groups have {found}")
        return True

    wait_for(f"the shares {wanted}", reached, 5, step=0.1)


class Waiting:
    """A kdbctl in the background."""

    numbers = itertools.count()

    def __init__(self, cluster, *args):
        self.log = cluster.dir.parent / f"kdbctl-{next(self.numbers)}.out"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(cluster.ctl_argv(*args), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            preexec_fn=die_with_parent)

    def says(self, text):
        wait_for(f"'{text}' in {self.log}", lambda: text in self.log.read_text(), 20)
        return self

    def ends(self, code, text):
        wait_for(f"the end of kdbctl, see {self.log}", lambda: self.process.poll() is not None, 90)
        if self.process.returncode != code or text not in self.log.read_text():
            raise Failure(f"kdbctl ended with {self.process.returncode}, not with {code} and '{text}': {self.log.read_text()}")


def value_of(number):
    return (b"%d," % number * VALUE_BYTES)[:VALUE_BYTES]


def for_all_keys(test, cluster, request, reply):
    with Client(cluster.port) as client:
        for first in range(0, test.args.keys, BATCH):
            numbers = range(first, min(first + BATCH, test.args.keys))
            client.send(b"".join(request(n) for n in numbers))
            for number in numbers:
                expect(f"the reply for data:{number}", client.reply(), reply(number))


def check_keys(test, cluster):
    for_all_keys(test, cluster, lambda n: command("GET", f"data:{n}"), value_of)


def bad_input(cluster):
    for args, reason in BAD_INPUT:
        refused(cluster, args, reason)
    accepted(cluster, "shard", "move", "1", "5,", "5,7")  # to the owner, and named twice
    expect("a cancel without a move", accepted(cluster, "moves", "cancel")["cancelled"], 0)
    expect("moves after bad input", moves(cluster), [])
    await_shares(cluster, {1: 1024, 2: 0, 3: 0})


def dry_run(cluster):
    def counted():
        plan = accepted(cluster, "rebalance", "--dry-run", "--groups", "3,", "1", "2,1")
        counts = {count["command"]: count for count in plan["cross_slot"]["counts"]}
        return plan if counts.get("msetnx", {}).get("atomic") and counts.get("pipeline: write, write", {}).get("may_reorder") else None

    plan = wait_for("MSETNX and the pipelined SETs in the dry run", counted, 15, step=0.5)
    expect("the plan", [(m["from"], m["to"], m["count"]) for m in plan["moves"]], [(1, 2, 341), (1, 3, 341)])
    expect("moves after a dry run", moves(cluster), [])


def cancel(cluster):
    """Group 2 is stopped, so the move to it cannot end by itself."""
    stopped = [p["name"] for p in cluster.processes("kv") if p["group"] == 2]
    cluster.signal(stopped, signal.SIGSTOP)
    try:
        interrupted = Waiting(cluster, "shard", "move", "2", "100-199").says("0/100 slots")
        repeated = Waiting(cluster, "shard", "move", "2", "100-199").says("0/100 slots")
        interrupted.process.send_signal(signal.SIGINT)
        interrupted.ends(1, "The slot migrations continue")
        wait_for("the reason for the wait", lambda: moves(cluster)[0]["wait"] == "TARGET", 20, step=0.2)
        refused(cluster, ["shard", "move", "3", "199-200"], "slot 199 is moving")
        refused(cluster, ["shard", "leave", "2"], "is receiving 100 slots")
        expect("moves in the status", [m["slots"] for m in accepted(cluster, "status")["moves"]], ["100-199"])
        expect("cancelled moves", accepted(cluster, "moves", "cancel")["cancelled"], 1)
        repeated.ends(1, "the slot migration was cancelled with 100 slots left")
        wait_for("the end of the cancelled move", lambda: not moves(cluster), 20, step=0.1)
    finally:
        cluster.signal(stopped, signal.SIGCONT)
    cluster.wait_ready()
    await_shares(cluster, {1: 1024, 2: 0, 3: 0})


def rebalance_and_kill(test, cluster, groups, source, victim, wanted):
    """Kills the leader of group `victim` (0: meta) as soon as group `source` has sent data."""
    senders = [p["name"] for p in cluster.processes("kv") if p["group"] == source]  # any of them may become the leader
    cluster.wait_ready(names=senders)
    sent = {sender: cluster.metric(sender, "kdb_move_bytes_total") for sender in senders}
    name = cluster.leader(victim)["name"]
    begin = time.monotonic()
    rebalance = Waiting(cluster, "rebalance", "--groups", groups)
    wait_for(f"data from group {source}", lambda: any(cluster.metric(s, "kdb_move_bytes_total") > sent[s] for s in senders), 30, step=0.01)
    killed = cluster.kill([name])
    # Without meta's leader nobody lists the moves, but kdbctl must still be waiting for them.
    if rebalance.process.poll() is not None or (victim != 0 and not moves(cluster)):
        raise Failure(f"the rebalance ended before {name} was killed, which proves nothing: raise --keys")
    rebalance.ends(0, "OK")
    test.summary[f"seconds_to_groups_{groups}"] = round(time.monotonic() - begin, 1)
    test.say(f"groups {groups}, with {name} killed midway")
    cluster.wait_restarted(killed)
    await_shares(cluster, wanted)
    accepted(cluster, "rebalance", "--groups", groups)  # every call may be repeated
    expect("a late cancel", accepted(cluster, "moves", "cancel")["cancelled"], 0)


def restart(test, cluster):
    """The demo starts again without the retired groups 1 and 3, and its spare group gets a new id."""
    cluster.stop()
    cluster.groups = 2
    cluster.start()
    await_shares(cluster, {2: 1024, 4: 0})
    expect("servers by group", collections.Counter(p["group"] for p in cluster.processes("kv") if p["group"] > 1), {2: 3, 4: 3})
    refused(cluster, ["rebalance", "--groups", "2,3"], "group 3 is retired")
    check_keys(test, cluster)


def scaling(test):
    with Cluster(test.build, test.work / "cluster", proxies=2, groups=3, group_ids=4) as cluster:
        with Client(cluster.port) as client:
            expect("MSETNX", client.run("MSETNX", "cart:1", "a", "stock:1", "b"), b":1")
        for_all_keys(test, cluster, lambda n: command("SET", f"data:{n}", value_of(n)), lambda n: b"+OK")
        with Bystanders(test, cluster, connections=4) as clients:
            bad_input(cluster)
            dry_run(cluster)
            cancel(cluster)
            test.say("bad input, the dry run and a cancel changed nothing")
            # The killed sender leaves a session open at group 2, which would delay its retirement by a minute. So it stays.
            rebalance_and_kill(test, cluster, "1,2,3", source=1, victim=1, wanted={1: 342, 2: 341, 3: 341})
            rebalance_and_kill(test, cluster, "1,2", source=3, victim=1, wanted={1: 512, 2: 512})
            rebalance_and_kill(test, cluster, "2", source=1, victim=0, wanted={2: 1024})
        if clients.summary["unknown"] or clients.summary["refused"]:
            raise Failure(f"clients saw errors: {clients.summary}")
        restart(test, cluster)


run(scaling, lambda parser: parser.add_argument("--keys", type=int, default=20_000))
