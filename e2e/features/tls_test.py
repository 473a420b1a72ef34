"""Mutual TLS is switched on under load as docs/security.md says, and then the CA is rotated. With --off it is switched off again."""

import pathlib
import shutil
import socket
import subprocess

from e2e.harness import Load, run
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.redis_client import Client
from e2e.harness.secure_cluster import SecureCluster
from e2e.harness.two_groups import expect

DEADLINE_MS = 10_000  # of a proxy; Load fails on errors before it


def expect_in(what, text, part):
    if part not in text:
        raise Failure(f"{what}: {text!r} lacks {part!r}")


def switch_on(cluster):
    cluster.configure("accept")
    cluster.roll("meta", "kv")
    cluster.configure("dial")
    cluster.roll("meta", "kv", "proxy")
    cluster.configure("require", meta_settings="proxy-admin: false\n")
    cluster.roll("meta", "kv")
    expect("modes", {m["tls"]["mode"] for gid in (0, 1) for m in cluster.members(gid)}, {"require"})


def switch_off(cluster):
    for mode, kinds in (("dial", ("meta", "kv")), ("accept", ("meta", "kv", "proxy")), ("off", ("meta", "kv"))):
        cluster.configure(mode)
        cluster.roll(*kinds)
    expect("members with TLS", [m for m in cluster.members() if "tls" in m], [])


def proxies_confirm_users(cluster):
    with Client(cluster.port) as client:
        expect("a revocation", client.pipeline([("ACL", "SETUSER", "app", "on"), ("ACL", "DELUSER", "app")]), [b"+OK", b":1"])


def strangers_get_nothing(cluster):
    def ctl(*args):
        return subprocess.run(Cluster.ctl_argv(cluster, "--timeout", "2", *args), capture_output=True, text=True, check=False).stderr

    expect_in("kdbctl without TLS", ctl("status"), "may require TLS")
    host, port = cluster.process("kv-0")["address"].split(":")
    with socket.create_connection((host, int(port)), timeout=30) as plain:
        plain.sendall(b"KDB1C\0\0\0")
        expect_in("a plain command stream", plain.makefile("rb").read(), b"this port requires TLS")
    leader = str(cluster.leader()["id"])
    result = subprocess.run(Cluster.ctl_argv(cluster, "--tls-dir", cluster.certs / "kv", "transfer-leader", "1", leader),
                            capture_output=True, text=True, check=False)
    expect_in("kdbctl with a kv server's files", result.stderr, "role kv may not use")
    with Client(cluster.port) as client:
        expect_in("SHARDGROUP MOVE", client.run("SHARDGROUP", "MOVE", "1", "0"), b"proxy-admin is off")
    cluster.ctl_until_done("transfer-leader", "1", leader)
    logs = "".join(pathlib.Path(p["log"]).read_text() for p in cluster.processes("meta"))
    expect_in("the audit log", logs, 'audit: /kdb.metapb.Meta/TransferLeader by role admin (certificate "admin") at 127.0.0.1:')


def bad_files_change_nothing(cluster):
    key = cluster.certs / "kv" / "tls.key"
    good = key.read_bytes()
    shutil.copy(cluster.certs / "meta" / "tls.key", key)
    wait_for("the metric of refused files", lambda: cluster.metric("kv-0", "kdb_tls_reload_failing") == 1, 30)
    cluster.leader()
    start = subprocess.run([cluster.build / "bin" / "kdb-kv", "--data-dir", cluster.dir / "unused", "--meta", "127.0.0.1:1",
                            "--tls-dir", key.parent], capture_output=True, text=True, timeout=30, check=False)
    expect("a start with a wrong key", (start.returncode, f"{key}: does not belong" in start.stderr), (2, True))
    key.write_bytes(good)
    wait_for("the end of the metric", lambda: cluster.metric("kv-0", "kdb_tls_reload_failing") == 0, 30)


def rotate(cluster):
    def everywhere(what, condition):
        wait_for(what, lambda: all(condition(name) for name in cluster.names()), 30, step=0.2)

    old = shutil.copytree(cluster.certs / "admin", cluster.dir / "old-admin")
    before = {name: cluster.fingerprints(name, "own") for name in cluster.names()}
    cluster.run_certs("add-ca")
    everywhere("both CAs", lambda name: len(cluster.fingerprints(name, "ca")) == 2)
    cluster.run_certs("issue")
    everywhere("new certificates", lambda name: not cluster.fingerprints(name, "own") & before[name])
    shutil.copy(cluster.ca, old)
    accepted = sum(cluster.metric(name, "kdb_server_connections_accepted_total") for name in cluster.names("kv"))
    cluster.run_certs("drop-old-cas")
    everywhere("one CA", lambda name: len(cluster.fingerprints(name, "ca")) == 1)
    wait_for("connections of the old CA to be replaced", lambda: accepted + 6 <= sum(
        cluster.metric(name, "kdb_server_connections_accepted_total") for name in cluster.names("kv")), 30)
    result = subprocess.run(Cluster.ctl_argv(cluster, "--timeout", "2", "--tls-dir", old, "status"), capture_output=True, check=False)
    expect("kdbctl with a certificate of the dropped CA", result.returncode, 1)
    cluster.leader()


def main(test):
    with SecureCluster(test, tls="off", client_tls="off", proxies=2) as cluster:
        load = Load(test, cluster, "load", connections=2).start()
        try:
            for step in (switch_on, proxies_confirm_users, strangers_get_nothing, bad_files_change_nothing, rotate,
                         *([switch_off] if test.args.off else [])):
                step(cluster)
                test.say(step.__name__)
            summary = load.stop()
        finally:
            load.abandon()
        load.read_back()
        load.check()
        # Each client connects once, and once more for each restart of its proxy. Commands that it had sent then have no reply.
        if summary["reconnects"] > 2 * (3 if test.args.off else 2) or summary["refused"] or summary["slowest_ms"] >= DEADLINE_MS:
            raise Failure(f"clients saw errors: {summary}")


run(main, lambda parser: parser.add_argument("--off", action="store_true"))
