"""A cluster of an earlier release is upgraded under load, one server after another: no acknowledged write is lost, transactions say
that the upgrade is not finished until it is, and the replicas agree at its end.

With --old DIR the servers begin as the programs there: kdb-kv, kdb-meta and kdb-proxy of the earlier release. Without it they are
today's programs throughout, and kdb-kv only pretends to know apply level 0 (--max-apply-level). That covers how the level is raised
and what is refused before. It does not cover whether the earlier release, as it was built, comes to the same state and understands
today's messages: run it with --old before a release.
"""

import os
import pathlib
import re
import signal

from e2e.harness import Load, instrumented, run
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.redis_client import Client, ErrorReply

PROGRAMS = ("kdb-kv", "kdb-meta", "kdb-proxy")
NOT_YET = b"is not available yet: the upgrade of shard group 1 is not finished"


def arguments(parser):
    parser.add_argument("--old", help="directory of the earlier release's programs")


class Release:
    """The programs that the cluster's servers run at their next start. Without --old, kdb-kv pretends to know only `level`."""

    def __init__(self, test, level=0):
        self.level = level
        self.programs = test.work / "programs"
        self.settings = test.work / "kv.yaml"
        self.old = pathlib.Path(test.args.old).resolve() if test.args.old else None
        self.new = test.build / "bin"
        self.programs.mkdir()
        self.downgrade()

    def downgrade(self):
        self.use(self.old or self.new, "" if self.old else f"max-apply-level: {self.level}\n")

    def upgrade(self):
        self.use(self.new, "")

    def use(self, directory, settings):
        self.settings.write_text(settings or "{}\n")
        for program in PROGRAMS:
            link = self.programs / f"{program}.next"
            link.symlink_to(directory / program)
            os.replace(link, self.programs / program)


def restart(cluster, name):
    cluster.wait_restarted(cluster.signal([name], signal.SIGTERM))
    cluster.wait_ready()


def transaction(port, key):
    """The reply of EXEC, or the first error."""
    with Client(port, timeout=instrumented.seconds(30)) as client:
        for command in (("MULTI",), ("INCR", key), ("INCR", key), ("EXEC",)):
            reply = client.run(*command)
            if isinstance(reply, ErrorReply):
                return reply
        return reply


def check_refused(cluster, when):
    for port in cluster.redis_ports():
        reply = transaction(port, "t")
        if NOT_YET not in bytes(reply if isinstance(reply, bytes) else b""):
            raise Failure(f"{when} a transaction got {reply!r}")


def check_works(cluster):
    """Waits for each proxy in turn, because a transaction that has run must not be repeated."""
    def accepted(port):
        try:
            reply = transaction(port, f"t{port}")
        except ConnectionError as error:
            raise Failure(f"a transaction lost its connection: {error}") from error
        return None if NOT_YET in str(reply).encode() else reply

    for port in cluster.redis_ports():
        if (reply := wait_for("a transaction", lambda port=port: accepted(port), 10)) != [b":1", b":2"]:
            raise Failure(f"after the upgrade a transaction got {reply!r}")


def check_hashes(cluster):
    """All replicas pass checks that began after the upgrade."""
    names = cluster.names("kv")
    before = {name: cluster.metric(name, "kdb_hash_checks_total") for name in names}
    wait_for("a hash check that all pass",
             lambda: all(cluster.metric(n, "kdb_hash_checks_total") > before[n] + 1 for n in names), 60, step=0.2)
    if damaged := [name for name in names if cluster.metric(name, "kdb_quarantined")]:
        raise Failure(f"replicas differ: {damaged} are in quarantine")


def check_no_way_back(test, cluster, release):
    """A server of the earlier release refuses the state, says why, and leaves it as it is."""
    name = cluster.names("kv")[0]
    release.downgrade()
    cluster.signal([name], signal.SIGTERM)
    wait_for(f"{name} refuses", lambda: re.search(r"needs apply level \d", cluster.last_words(name)), 30)
    test.say(f"{name}: {cluster.last_words(name)}")
    release.upgrade()
    cluster.wait_ready()
    cluster.excuse([name])


def upgrade(test):
    release = Release(test)
    flags = ["--hash-check=1s", f"--config={release.settings}"]
    with Cluster(test.build, test.work / "cluster", binaries=release.programs, proxies=2, kv_flags=flags) as cluster:
        load = Load(test, cluster, "load")
        try:
            load.start()
            release.upgrade()
            for name in cluster.names("proxy"):
                restart(cluster, name)
            check_refused(cluster, "before the upgrade")
            servers = cluster.names("kv")
            test.random.shuffle(servers)
            for name in servers[:-1]:
                restart(cluster, name)
                check_refused(cluster, f"with {name} upgraded")
            restart(cluster, servers[-1])
            check_works(cluster)
            for name in cluster.names("meta"):
                restart(cluster, name)
            check_hashes(cluster)
            load.stop()
        finally:
            load.abandon()
        load.read_back()
        load.check()
        check_no_way_back(test, cluster, release)
        check_works_again(cluster)


def check_works_again(cluster):
    for port in cluster.redis_ports():
        if (reply := transaction(port, f"t{port}")) != [b":3", b":4"]:
            raise Failure(f"at the end a transaction got {reply!r}")


if __name__ == "__main__":
    run(upgrade, arguments)
