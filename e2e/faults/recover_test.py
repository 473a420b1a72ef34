"""All directories of meta are lost in the middle of a rebalance, under load and with mutual TLS. kdbctl recover founds it again.
Then slots move, members are replaced, and meta is lost a second time. No client sees an error, and the history is linearizable."""

import json
import pathlib
import signal
import subprocess
import time

from e2e.harness import run
from e2e.harness.bystanders import Bystanders
from e2e.harness.cluster import Failure, die_with_parent, http, wait_for
from e2e.harness.members import member, voters
from e2e.harness.redis_client import command
from e2e.harness.secure_cluster import SecureCluster
from e2e.harness.two_groups import OK, CheckingClient, expect

KEYS = 4000
STEP = 1_000_000_000  # of the catalog's version, at each recovery


def addresses(cluster, kind):
    return [p["address"] for p in cluster.processes(kind)]


def recover_args(cluster, *more, meta=None, kv=None):
    return ["recover", "--meta", ",".join(meta or addresses(cluster, "meta")), "--kv", kv or addresses(cluster, "kv")[0], *more]


def refused(cluster, reason, args):
    result = cluster.ctl(*args)
    if result.returncode == 0 or reason not in result.stderr:
        raise Failure(f"not refused with '{reason}': {result}")
    return result.stdout


def accepted(cluster, *args):
    result = cluster.ctl("--timeout=60", *args, timeout=120)
    if result.returncode != 0:
        raise Failure(f"kdbctl {' '.join(args)}: {result.stdout}{result.stderr}")
    return result.stdout


def asked(cluster, *args):
    return json.loads(cluster.ctl_until_done("-o", "json", *args))


def passive(cluster, name):
    return "passive" in http(cluster.process(name)["admin"], "/readyz")[1]


def wipe(cluster, names):
    """They come back on empty directories, at their old addresses."""
    cluster.signal(names, signal.SIGSTOP)
    for name in names:
        data = pathlib.Path(cluster.process(name)["data"])
        data.rename(f"{data}.lost-{time.monotonic_ns()}")
    cluster.wait_restarted(cluster.kill(names), refuse=False)
    wait_for(f"{names} passive", lambda: all(passive(cluster, name) for name in names), 30)


def await_shares(cluster, wanted):
    """Also waits for the end of all moves."""
    def reached():
        shares = {g["gid"]: sum(r["last"] - r["first"] + 1 for r in g["slots"]) for g in asked(cluster, "shard", "query")}
        return sorted(shares.values()) == wanted and not asked(cluster, "moves")["moves"]

    wait_for(f"the shares {wanted}", reached, 90, step=0.2)


def for_all_keys(cluster, request, reply):
    with CheckingClient(cluster) as client:
        client.send(b"".join(request(n) for n in range(KEYS)))
        for number in range(KEYS):
            expect(f"the reply for data:{number}", client.reply(), reply(number))


def logs_in(cluster, user, password):
    for proxy in range(2):
        with CheckingClient(cluster, proxy) as client:
            wait_for(f"the login of {user}", lambda c=client: c.run("AUTH", user, password) == OK, 30)


def rebalance_while_stopped(cluster, stopped):
    """Meta needs a recent report of each group. If it has none, the servers go on until the next try."""
    cluster.leader(3)
    time.sleep(2)  # a leader reports once a second
    cluster.signal(stopped, signal.SIGSTOP)
    result = cluster.ctl("--timeout=20", "rebalance", "--groups", "1,2,3", "--no-wait", timeout=120)
    if "has not reported to meta lately" in result.stderr:
        cluster.signal(stopped, signal.SIGCONT)
        return False
    expect(f"the exit code after {result.stderr}", result.returncode, 0)
    return True


def bytes_sent(cluster, gid):
    """Counts all members, because the leader may change."""
    return sum(cluster.metric(p["name"], "kdb_move_bytes_total") for p in cluster.processes("kv") if p["group"] == gid)


def lose_meta_in_a_rebalance(cluster, stopped):
    """Group 3 is stopped, so the rebalance cannot end. Slots go on moving to group 2, and meta never hears of it."""
    sent = bytes_sent(cluster, 1)
    first, *others = cluster.names("meta")
    wait_for("the start of the rebalance", lambda: rebalance_while_stopped(cluster, stopped), 120)
    wait_for("data from group 1", lambda: bytes_sent(cluster, 1) > sent, 60, step=0.01)
    wipe(cluster, others)
    refused(cluster, f"still run at {cluster.process(first)['address']}", recover_args(cluster, "--accept-data-loss"))
    wipe(cluster, [first])
    plan = refused(cluster, "repeat this command with --accept-data-loss", recover_args(cluster))
    for part in ("to group 3 is cancelled with 341 slots left; the rebalance then continues", "group 3 has no leader", "users: 1"):
        expect(f"'{part}' in the plan {plan}", part in plan, True)


def bad_input(cluster):
    meta, kv = addresses(cluster, "meta"), addresses(cluster, "kv")
    for reason, more, servers in (("is a kdb-kv", [], {"meta": [*meta[:2], kv[0]]}),
                                  ("is a kdb-meta", [], {"kv": meta[0]}),
                                  ("named twice", [], {"meta": [*meta, meta[0]]}),
                                  ("must run", [], {"meta": [*meta[:2], f"127.0.0.1:{cluster.port + 9}"]}),
                                  ("not to other", ["--cluster", "other"], {})):
        refused(cluster, reason, recover_args(cluster, "--accept-data-loss", *more, **servers))
    expect("passive meta servers", [passive(cluster, name) for name in cluster.names("meta")], [True] * 3)


def recover_with_a_crash(test, cluster):
    argv = cluster.ctl_argv("--timeout=60", *recover_args(cluster, "--accept-data-loss"))
    with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, preexec_fn=die_with_parent) as first:
        first.stdout.readline()  # of the plan
        time.sleep(test.random.uniform(0, 0.2))
        first.kill()
    accepted(cluster, *recover_args(cluster, "--accept-data-loss", meta=addresses(cluster, "meta")[::-1]))
    cluster.wait_ready()
    accepted(cluster, *recover_args(cluster, "--accept-data-loss"))


def replace(cluster, gid, name):
    address = cluster.process(name)["address"]
    old = voters(cluster, gid)[address]
    wipe(cluster, [name])
    member(cluster, "replace", gid, old, address, "--wait")
    cluster.wait_ready()


def lead_meta_by_a_newcomer(cluster):
    """It gets the recovered catalog from the log alone."""
    name = next(m["name"] for m in cluster.members(0) if m["role"] == "follower")
    replace(cluster, 0, name)
    cluster.ctl_until_done("transfer-leader", "0", str(voters(cluster, 0)[cluster.process(name)["address"]]))


def recover(test):
    with SecureCluster(test, proxies=2, groups=3) as cluster:
        for_all_keys(cluster, lambda n: command("SET", f"data:{n}", f"value {n}"), lambda n: OK)
        accepted(cluster, "shard", "move", "2", "0-63")
        accepted(cluster, "user", "set", "app", "on >secret ~* +@all")
        cluster_id = asked(cluster, "status")["cluster"]
        with Bystanders(test, cluster, connections=4) as clients:
            refused(cluster, "meta is not lost", recover_args(cluster, "--accept-data-loss"))
            stopped = [p["name"] for p in cluster.processes("kv") if p["group"] == 3]
            lose_meta_in_a_rebalance(cluster, stopped)
            cluster.signal(stopped, signal.SIGCONT)
            recover_with_a_crash(test, cluster)
            await_shares(cluster, [341, 341, 342])
            logs_in(cluster, "app", "secret")
            test.say("recovered, and the rebalance has ended")

            replace(cluster, 2, next(m["name"] for m in cluster.members(2) if m["role"] == "follower"))
            lead_meta_by_a_newcomer(cluster)
            accepted(cluster, "user", "set", "app", "resetpass >newer")
            logs_in(cluster, "app", "newer")
            test.say("members are replaced")

            wipe(cluster, cluster.names("meta"))
            bad_input(cluster)
            accepted(cluster, *recover_args(cluster, "--accept-data-loss"))
            accepted(cluster, "shard", "move", "3", "0-31")
            accepted(cluster, "rebalance", "--groups", "1,2,3")
            await_shares(cluster, [341, 341, 342])
            logs_in(cluster, "app", "newer")
            status = asked(cluster, "status")
            expect("the cluster and its recoveries", (status["cluster"], status["catalog_version"] // STEP), (cluster_id, 2))
        if clients.summary["unknown"] or clients.summary["refused"]:
            raise Failure(f"clients saw errors: {clients.summary}")
        for_all_keys(cluster, lambda n: command("GET", f"data:{n}"), lambda n: f"value {n}".encode())


run(recover)
