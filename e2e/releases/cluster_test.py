"""Today's programs on whole clusters of earlier releases, and on their backups. Each was killed in the middle of its work: it has a
finished rescue, a hold on expiry, and a transaction that its home has committed while the lender still waits for the return.
From 0.9.0 on, that lender has locked a key instead of a slot.

With --add NAME it keeps a cluster of this build instead.
"""

import contextlib
import hashlib
import json
import pathlib
import signal
import subprocess
import tarfile
import time

from e2e.harness import play_all, run
from e2e.harness.backups import EmptyServers, Tool, fill, keys_of, rest_of, run_all
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.deployment import Deployment, addresses, await_probe, kill, start
from e2e.harness.ledger import key_in_slot
from e2e.harness.redis_client import command
from e2e.harness.rescues import ACCEPT, await_fenced, await_no_leader, check_end, check_owners, rescue_args
from e2e.harness.two_groups import expect
from e2e.releases.contents import documents
from e2e.releases.keep import pack
from e2e.releases.sharing import check_sharing, write_sharing
from e2e.releases.timers import check_timers, write_timers
from e2e.releases.upgrades import await_floor, kv_servers

HERE = pathlib.Path(__file__).resolve().parent
META, LOW, LOST, HIGH = 0, 1, 2, 3  # group ids
COUNTERS = [key_in_slot(5, "counter"), key_in_slot(700, "counter")]  # of the low and of the high group
DUE = [key_in_slot(6, "due"), key_in_slot(701, "due")]  # only the hold keeps them
TRANSACTION = [("MULTI",), *(("INCR", key) for key in COUNTERS), ("EXEC",)]
HOLD_S = 7 * 86400  # the longest that there is
ATTEMPTS = 20  # to catch a loan, which its lender settles after a second


def contents(client):
    """Leaves out the counters, which may be lent, and the keys that are due."""
    keys = {name: value for name, value in keys_of(client).items() if name[1].decode("latin-1") not in COUNTERS + DUE}
    digests = {f"{database} {key!r}": hashlib.sha256(repr(value).encode()).hexdigest() for (database, key), value in keys.items()}
    return {"keys": digests, "rest": repr(rest_of(client)[:3])}


def read_counter(client):
    first, second = (int(client.run("GET", key)) for key in COUNTERS)
    expect("the high group's counter beside the low group's", second, first)
    return first


def rescue_a_group(cluster):
    """Returns the survivor, which is fenced and stopped."""
    cluster.add_group(1, "0-349")
    cluster.add_group(3, "350-1023")
    with cluster.client() as client:
        fill(client, elements=300)
        wait_for("commands across groups", lambda: isinstance(client.pipeline(TRANSACTION)[-1], list), 20)
    time.sleep(2)  # for the survivor to have it all, and for the home to forget the transaction
    *lost, survivor = cluster.leader_first(LOST)
    kill(lost)
    await_no_leader(cluster, LOST)
    cluster.ctl(*rescue_args(cluster, [LOST], cluster.empty_group(1)), ACCEPT)
    await_fenced([survivor])
    kill([survivor])
    return survivor


def run_alone(servers, others):
    """Lets these servers handle what has reached their sockets, while the others are paused."""
    for server in others:
        server.signal(signal.SIGSTOP)
    for server in servers:
        server.signal(signal.SIGCONT)
    time.sleep(0.07)


def leave_a_loan(cluster):
    """Kills the proxy between the run and the return. Returns whether the home has committed, and a key is still locked.

    The proxy chooses which of the two groups is the home.
    """
    groups, [proxy] = cluster.groups[LOW] + cluster.groups[HIGH], cluster.proxies

    def total(name):
        return sum(server.metric(name) for server in groups)

    wait_for("no loan", lambda: not total("kdb_loans_open") and not total("kdb_loans_decisions"), 600, step=0.2)
    if proxy.process is None:
        start([proxy])
    await_probe([proxy], "/readyz")
    with cluster.client() as client:
        for _ in groups:  # opens the sessions of rounds
            run_all(client, [("MULTI",), *(("INCRBY", key, 0) for key in COUNTERS), ("EXEC",)])
        time.sleep(0.5)  # for the home to forget those transactions
        run_alone([proxy], groups)
        client.send(b"".join(command(*words) for words in TRANSACTION))
        for _ in ("the lend", "the run"):
            run_alone([proxy], groups)
            run_alone(groups, [proxy])
        kill([proxy])
    for _ in range(10):  # the gauges follow within a few tenths of a second
        if total("kdb_loans_locked_keys") and total("kdb_loans_decisions"):
            return True
        time.sleep(0.04)
    return False


def has_open_loan(tool):
    """Looks into the manifest: a wrapped message has five bytes before its zstd frame."""
    frame = tool.objects("backups")[0].read_bytes()[5:]
    message = subprocess.run(["zstd", "-d"], input=frame, capture_output=True, check=True).stdout
    text = subprocess.run(["protoc", "--decode=kdb.backuppb.Manifest", "proto/backup_format.proto"], cwd=HERE.parents[1], input=message,
                          capture_output=True, check=True).stdout
    return b"loans {" in text and b"decisions: " in text


def back_up_a_loan(test, cluster):
    for attempt in range(ATTEMPTS):
        tool = Tool(test, test.work / f"store-{attempt}", addresses(cluster.meta))
        if leave_a_loan(cluster) and tool.run("create") and has_open_loan(tool):
            return tool.store
    raise Failure("no backup has caught a loan")


def kill_in_a_loan(cluster):
    for _ in range(ATTEMPTS):
        if leave_a_loan(cluster):
            return kill(cluster.servers)
    raise Failure("no loan was open")


def add(test):
    archive = HERE / "clusters" / f"{test.args.add}.tar.xz"
    if archive.exists():
        raise Failure(f"{archive} exists: what a release wrote does not change")
    with Deployment(test) as cluster:
        survivor = rescue_a_group(cluster)
        expected = {"report": check_end(cluster, [LOST]), "hold_end": time.time() + HOLD_S}
        with cluster.client() as client:
            expected["sharing"] = write_sharing(cluster.ctl, client)
            run_all(client, documents("cluster"))
            expected["timers"] = write_timers(client, "cluster")
            run_all(client, [("CONFIG", "SET", "expiry-hold", HOLD_S), *(("SET", key, "held", "PX", 1) for key in DUE)])
            expected["contents"] = contents(client)
        store = back_up_a_loan(test, cluster)
        start(cluster.proxies)
        with cluster.client() as client:
            expected["counter"] = read_counter(client)
        kill_in_a_loan(cluster)
        directories = {"meta": cluster.meta[0].data, **{f"kv-{gid}": cluster.groups[gid][0].data for gid in (LOW, HIGH)}}
    archive.parent.mkdir(exist_ok=True)
    pack(archive, {**directories, "survivor": survivor.data, "store": store}, expected)
    test.say(f"{archive}: {archive.stat().st_size} bytes")


@contextlib.contextmanager
def started(test, archive, name=None, gids=(LOW, HIGH)):
    """Starts the kept servers on free ports, and tells each group its new address."""
    cluster = Deployment(test, name or f"{archive.name}-cluster", metas=0, proxies=0)
    with tarfile.open(archive) as kept:
        kept.extractall(cluster.dir)
    cluster.meta = [cluster.server("meta", "meta")]
    cluster.groups = {gid: [cluster.server("kv", f"kv-{gid}")] for gid in gids}
    cluster.proxies = [cluster.server("proxy", "proxy")]
    try:
        for gid, [server] in {META: cluster.meta, **cluster.groups}.items():
            start([server])
            update = ("member", "--server", server.address, "update", gid, 1, server.address)
            wait_for(f"the new address of group {gid}", lambda update=update: cluster.try_ctl(*update).returncode == 0, 30, step=0.1)
        start(cluster.proxies)
        await_probe(cluster.proxies, "/readyz")
        yield cluster
    finally:
        kill(cluster.servers)


def check_contents(client, expected, counter):
    expect("the transaction", read_counter(client), counter)
    wait_for("the deletion of due keys", lambda: int(client.run("DBSIZE")[1:]) == len(client.run("KEYS", "*")), 20)
    found = contents(client)
    expect("keys that differ", set(found["keys"].items()) ^ set(expected["contents"]["keys"].items()), set())
    expect("scripts, functions and settings", found["rest"], expected["contents"]["rest"])
    expect("the next transaction", run_all(client, TRANSACTION)[-1], [b":%d" % (counter + 1)] * 2)


def check_hold(client, end):
    """The kept hold lasts a week, so the date decides whether its keys are there."""
    left = end - time.time()
    if abs(left) > 600:
        expect(f"the due keys, {left:.0f} s before the hold's end", client.run("MGET", *DUE), [b"held" if left > 0 else None] * 2)
    run_all(client, [("CONFIG", "SET", "expiry-hold", 0)])
    expect("the due keys after the hold", client.run("MGET", *DUE), [None] * 2)


def check_cluster(cluster, expected):
    with cluster.client() as client:
        expect("the lent counter", read_counter(client), expected["counter"] + 1)
        check_hold(client, expected["hold_end"])
        check_contents(client, expected, expected["counter"] + 1)
        if "sharing" in expected:
            check_sharing(cluster.ctl, client, expected["sharing"])
    status = cluster.ask("status")
    expect("the rescue's report", {name: status["last_rescue"][name] for name in ("groups", "whole_until")},
           {name: expected["report"][name] for name in ("groups", "whole_until")})
    expect("the abandoned groups", status["abandoned"], [LOST])
    survivor = cluster.server("kv", "survivor")
    survivor.start()
    await_fenced([survivor])
    cluster.ctl("shard", "move", LOW, "700-1023")
    check_owners(cluster)
    with cluster.client() as client:
        check_contents(client, expected, expected["counter"] + 2)
        if "timers" in expected:
            check_timers(client, expected["timers"])


def check_backup(test, name, store, expected):
    tool = Tool(test, store)
    tool.run("verify", "--deep", "--any-architecture")
    with EmptyServers(test, f"{name}-restored", (1, 1)) as target:
        tool.run("restore", *target.flags, "--any-architecture")
        with target.client() as client:
            check_hold(client, float("inf"))  # a restore renews it
            check_contents(client, expected, expected["counter"])
            if "sharing" in expected:
                check_sharing(target.ctl, client, expected["sharing"])
            if "timers" in expected:
                check_timers(client, expected["timers"])


def open_cluster(test, archive):
    with started(test, archive) as cluster:
        expected = json.loads((cluster.dir / "expected.json").read_text())
        await_floor([server.admin for server in kv_servers(cluster)])
        check_cluster(cluster, expected)
    check_backup(test, archive.name, cluster.dir / "store", expected)


def clusters(test):
    if test.args.add:
        return add(test)
    archives = sorted(HERE.glob("clusters/*.tar.xz"))
    if not archives:
        raise Failure("no cluster is kept")
    return play_all(test, [lambda archive=archive: open_cluster(test, archive) for archive in archives])


if __name__ == "__main__":
    run(clusters, lambda parser: parser.add_argument("--add", metavar="NAME", help="keep a cluster of this build under that name"))
