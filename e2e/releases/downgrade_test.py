"""Upgrades the real programs of the previous release under load, rolls back, upgrades again and finalizes. README.md lists the steps."""

import copy
import json
import math
import os
import pathlib
import re
import shutil
import subprocess

from e2e.harness import instrumented, play_all, run, snapshots
from e2e.harness.backups import Archive, EmptyServers, Tool, expect_keys, fill, keys_of, rest_of, run_all
from e2e.harness.cluster import Failure, die_with_parent, free_ports, wait_for
from e2e.harness.deployment import Deployment, addresses, await_probe, await_replicas, kill, start, stop, wipe
from e2e.harness.redis_client import Client
from e2e.harness.standalone import Standalone, files_of
from e2e.harness.two_groups import expect
from e2e.releases.cluster_test import HERE, check_cluster, started
from e2e.releases.contents import flushed, unflushed
from e2e.releases.demotion import demote_and_undo
from e2e.releases.loads import BRIEF, HIGH, LOW, SETUP, STEADY_DATABASES, TAGS, as_finalized
from e2e.releases.raise_test import check_kept, kept_groups
from e2e.releases.sharing import check_sharing, limits, write_sharing
from e2e.releases.stored import write, write_collections
from e2e.releases.traffic import Traffic
from e2e.releases.upgrades import FINALIZE, FINALIZED, FLOOR, PREVIOUS_RELEASE, UPGRADE_STEP, Upgrade, await_floor, kv_servers

PROGRAMS = ("kdb-kv", "kdb-meta", "kdb-proxy", "kdbctl", "kdb-backup")
TOO_OLD = r"apply level \d+.* only.*"  # from a server of the previous release
NOISE_MS = instrumented.seconds(2000)  # on a busy machine, any restart may cause an election


def previous_release(test):
    """Returns a Test with which the harness runs the programs of --old."""
    programs = pathlib.Path(test.args.old).resolve()
    if lacking := [name for name in PROGRAMS if not (programs / name).is_file()]:
        raise Failure(f"{programs} lacks {', '.join(lacking)}: make previous-release builds the programs")
    old = copy.copy(test)
    old.build = test.work / "previous"
    old.build.mkdir()
    (old.build / "bin").symlink_to(programs)
    return old


def contents(client):
    return keys_of(client, STEADY_DATABASES) | {(-1, b"scripts, functions, settings and users"): rest_of(client)}


def install(server, release):
    server.program = release.build / "bin" / server.program.name


def start_as(server, release):
    install(server, release)
    start([server])
    await_probe([server], "/readyz")


def restart(server, release, end=stop):
    end([server])
    start_as(server, release)


def await_refusal(process, log, pattern, offset=0):
    """Returns the words with which the process has ended."""
    wait_for(f"the refusal of the previous release (see {log})", lambda: process.poll() is not None, 60)
    if process.returncode <= 0 or not (cause := re.search(pattern, log.read_bytes()[offset:].decode())):
        raise Failure(f"the previous release ended with {process.returncode}, and must say {pattern!r}: see {log}")
    return cause[0]


class ShortLogs(Deployment):
    """A few MiB of writes cause flushes, and a member that misses those writes needs a snapshot."""

    LOG_FLAGS = ["--log-keep=2MiB", "--log-hold=4MiB", "--flush-log=1MiB", "--segment-size=1MiB", "--hash-check=10s"]


class Rehearsal:
    """The steps on one cluster. A release is the Test that has the release's programs."""

    def __init__(self, new, old, cluster):
        self.new, self.old, self.cluster, self.say = new, old, cluster, new.say
        self.traffic = Traffic([proxy.port for proxy in cluster.proxies])
        self.sharing = {}

    @property
    def upgrade(self):
        return Upgrade.of_cluster(self.new, self.cluster)

    def tool(self, release):
        return Tool(release, release.work / "store", addresses(self.cluster.meta))

    def start_all(self):
        for servers in (self.cluster.meta + kv_servers(self.cluster), self.cluster.proxies):
            start(servers)
            await_probe(servers, "/readyz")

    def roll(self, release, leave=()):
        """Kills one follower of each group, so that the next program replays a log. All other servers get SIGTERM."""
        for group in (*self.cluster.groups.values(), self.cluster.meta):
            follower, *others = sorted((server for server in group if server not in leave), key=lambda s: s.metric("kdb_raft_is_leader"))
            for server in (follower, *reversed(others)):
                restart(server, release, kill if server is follower else stop)
                await_replicas(group)
                self.traffic.await_steps()
        for proxy in self.cluster.proxies:
            if proxy not in leave:
                with self.traffic.avoiding(proxy.port):
                    restart(proxy, release)
        self.cluster.test, self.cluster.programs = release, release.build / "bin"

    def timed_roll(self, name, release, limit_ms=math.inf):
        self.traffic.longest_pause_ms()
        self.roll(release)
        self.new.summary.setdefault("longest_pause_ms", {})[name] = pause = self.traffic.longest_pause_ms()
        self.say(f"{name}: no error, and the longest pause was {pause} ms")
        if pause > limit_ms:
            raise Failure(f"{name}: a pause of {pause} ms exceeds the limit of {limit_ms:.0f} ms")
        return pause

    def compare_replicas(self):
        self.cluster.ctl("compare")
        expect("quarantined members", [s.name for s in self.cluster.meta + kv_servers(self.cluster) if s.metric("kdb_quarantined")], [])

    def read(self):
        with self.cluster.client() as client:
            check_sharing(self.cluster.ctl, client, self.sharing)
            return contents(client)

    def create(self):
        self.cluster.add_group(3, "0-511")
        self.cluster.add_group(3, "512-1023")
        await_probe(self.cluster.proxies, "/readyz")
        write(self.cluster.proxies[0].port, [*flushed(0), *SETUP])
        write_collections(self.cluster.proxies[0].port, "old")
        with self.cluster.client() as client:
            self.sharing = write_sharing(self.cluster.ctl, client)

    def use_the_new_release(self):
        write(self.cluster.proxies[0].port, unflushed())
        with self.cluster.client() as client:
            fill(client, elements=300)
        self.cluster.ctl("database", "set", 4, "--max-size", "1GiB")
        self.sharing["limits"] = limits(self.cluster.ctl)
        # After the rollback, the previous release must still admit the loads as this user.
        write(self.cluster.proxies[0].port, [("ACL", "SETUSER", "default", "-monitor")])
        self.cluster.add_group(3, "128-191,320-600")
        self.say("group 3 has joined, and has slots")
        self.use_features("before the finalization")

    def use_features(self, when):
        """These came with the previous release, so they need no finalization."""
        expect(f"a condition {when}", self.count_once(when), [b":1", b"+OK"])
        expect("its retry", self.count_once(when), None)
        expect(f"a default of producers {when}", self.set_idmp_default(), b"+OK")
        self.check_idmp_default()
        events = self.streamed_events()
        expect(f"the rule of an event stream {when}", self.set_event_rule(), b"+OK")
        wait_for("an event in the stream", lambda: self.streamed_events() > events, 30, step=0.2)

    def set_event_rule(self):
        """The load `expiry` feeds the stream. The first proxy may be an old one."""
        with Client(self.cluster.proxies[1].port, 30) as client:
            client.run("SELECT", BRIEF)
            return client.run("CONFIG", "SET", "notify-keyspace-stream", f"{LOW}events MATCH brief:*")

    def set_idmp_default(self):
        with self.cluster.client(1) as client:
            return client.run("CONFIG", "SET", "stream-idmp-maxsize", 5)

    def check_idmp_default(self):
        with self.cluster.client(1) as client:
            for tag in TAGS:
                key = f"{tag}defaults"  # deleted, because its producer would expire between two comparisons
                _, info, _ = run_all(client, [("XADD", key, "IDMP", "shop", 1, "*", "f", "v"), ("XINFO", "STREAM", key), ("DEL", key)])
                expect(f"the default of producers at {tag}", info[info.index(b"idmp-maxsize") + 1], b":5")

    def streamed_events(self):
        with Client(self.cluster.proxies[1].port, 30) as client:
            client.run("SELECT", BRIEF)
            return int(client.run("XLEN", f"{LOW}events")[1:])

    def count_once(self, name):
        """Returns the reply to an EXEC with a condition."""
        done = f"{HIGH}done {name}"
        with self.cluster.client() as client:
            return client.pipeline([["MULTI"], ["INCR", f"{LOW}once {name}"], ["SET", done, 1], ["EXEC", "NX", done]])[-1]

    def lead(self, server):
        [member] = [m["id"] for m in self.cluster.ask("member", "list", 1)["members"] if m["address"] == server.address]
        wait_for(f"{server.name} to lead", lambda: self.cluster.try_ctl("transfer-leader", 1, member).returncode == 0, 30, step=0.2)

    def send_snapshot(self, leader, follower, release):
        self.lead(leader)
        kill([follower])
        for _ in range(8):
            flushes = leader.metric("kdb_raft_flushes_total")
            write(self.cluster.proxies[0].port, [("SELECT", 4), *(("SET", n % 4, snapshots.VALUE) for n in range(20))])
            wait_for("a flush", lambda flushes=flushes: leader.metric("kdb_raft_flushes_total") > flushes, 60, step=0.1)
        start_as(follower, release)
        wait_for(f"a snapshot at {follower.name}", lambda: follower.metric("kdb_snapshots_installed_total"), 60, step=0.2)
        await_replicas(self.cluster.groups[1])

    def mix_releases(self):
        first, second, third = self.cluster.leader_first(1)
        self.send_snapshot(first, second, self.old)
        self.send_snapshot(second, third, self.new)
        for gid in (1, 3):
            self.cluster.ctl("shard", "move", gid, "490-510")
        self.compare_replicas()
        restart(second, self.new)
        self.say("snapshots and slots have passed between the releases, in both directions")

    def recover_meta(self, finalized=False):
        recover = ("recover", "--meta", addresses(self.cluster.meta), "--kv", self.cluster.groups[1][0].address, "--accept-data-loss")
        if finalized:
            install(self.cluster.meta[0], self.old)
            wipe(self.cluster.meta)
            self.cluster.refused("runs an older release", *recover)
            install(self.cluster.meta[0], self.new)
        wipe(self.cluster.meta)
        self.cluster.ctl(*recover)
        await_probe(self.cluster.meta, "/readyz")
        self.say("meta is recovered")

    def back_up(self):
        """Returns the options of kdb-backup that choose each point, and the contents at that point."""
        tool = self.tool(self.new)
        tool.run("create")
        points = [(["--backup", tool.objects("backups")[0].name], self.read())]
        with Archive(tool) as archive:
            archive.catch_up()
            with self.traffic.running():
                self.cluster.ctl("shard", "move", 2, "490-510")
            return [*points, (["--at", archive.catch_up()], self.read())]

    def restore(self, points):
        tool = self.tool(self.old)
        for number, (choice, wanted) in enumerate(points):
            tool.run("verify", "--deep", *choice)
            with EmptyServers(self.old, f"restored-{number}", (1, 1)) as target:
                tool.run("restore", *target.flags, *choice)
                with target.client() as client:
                    check_sharing(target.ctl, client, self.sharing)
                    expect_keys(f"restored with {choice}", contents(client), wanted)
        tool.run("create")
        self.say("the previous release has restored the backup and the archive")

    def upgrade_and_roll_back(self):
        with self.traffic.running():
            limit_ms = 2 * self.timed_roll("rolling restart of the previous release", self.old) + NOISE_MS
            self.timed_roll("upgrade", self.new, limit_ms)
            self.use_the_new_release()
            self.mix_releases()
        points = self.back_up()
        with self.traffic.running():
            self.recover_meta()
            kill(leader := self.cluster.leader_first(2)[:1])
            self.traffic.await_steps()
            start(leader)
            self.upgrade.await_waiting("delay")
            # This follows the recovery of meta, so that the rollback reads all that meta has stored since.
            demote_and_undo(self.new, self.cluster, self.traffic, "unfinalized")
        before = self.read()
        kill(self.cluster.servers)
        self.start_all()
        expect_keys("after a crash of all servers", self.read(), before)
        with self.traffic.running():
            self.timed_roll("rollback", self.old, limit_ms)
            self.cluster.ctl("shard", "move", 3, "490-510")
        expect_keys("after the rollback", without_loads(self.read()), without_loads(before))
        self.compare_replicas()
        self.restore(points)

    def refuse(self, reason, words):
        self.upgrade.await_status(waits_for=reason)
        wait_for(f"{words!r} in the status", lambda: words in self.upgrade.status()["text"], 60, step=0.5)
        self.cluster.refused(words, *FINALIZE)
        self.say(f"finalization is refused: {words}")

    def upgrade_with_refusals(self):
        member, proxy = self.cluster.groups[2][0], self.cluster.proxies[0]
        self.cluster.test = self.new
        with self.traffic.running():
            self.cluster.refused("meta's leader runs an older release", *FINALIZE)
            self.roll(self.new, leave=(member, proxy))
            self.refuse("old_server", f"({member.address}) runs an older release")
            restart(member, self.new)
            for server in (member, min(self.cluster.meta, key=lambda s: s.metric("kdb_raft_is_leader"))):
                stop([server])
                self.refuse("server_down", f"({server.address}) does not answer")
                start_as(server, self.new)
            self.refuse("old_proxy", "a proxy")
            with self.traffic.avoiding(proxy.port):
                stop([proxy])
                self.upgrade.await_waiting("delay")  # a proxy stores nothing, so a stopped one does not count
                start_as(proxy, self.new)

    def crash_in_finalization(self, moment, servers, pattern):
        """Kills all processes when one of these servers writes such a file. Returns whether the cluster is finalized afterwards.

        Then it puts back a copy of all directories, so the cluster is as it was before.
        """
        stored = self.cluster.meta + kv_servers(self.cluster)
        before = self.read()
        kill(self.cluster.servers)
        for server in stored:
            shutil.copytree(server.data, f"{server.data}.copy")
        self.start_all()
        self.upgrade.await_waiting("delay")
        written = {file: file.stat().st_mtime_ns for server in servers for file in server.data.glob(pattern)}
        with subprocess.Popen(self.cluster.argv(*FINALIZE), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                              preexec_fn=die_with_parent) as kdbctl:
            wait_for(f"a write to {pattern}", lambda: any(file.stat().st_mtime_ns != at for file, at in written.items()), 60, step=0.001)
            kill(self.cluster.servers)
            kdbctl.kill()
        self.start_all()
        wait_for("the outcome", lambda: self.upgrade.status()["waits_for"] in ("", "delay"), 90, step=0.5)
        if finalized := self.upgrade.status()["finalized"]:
            self.upgrade.await_finalized()
        else:
            self.upgrade.await_waiting("delay")
        self.say(f"after a crash {moment}, the whole cluster is {'' if finalized else 'not '}finalized")
        expect_keys(f"after a crash {moment}", self.read(), as_finalized(before) if finalized else before)
        self.traffic.branch(self.cluster.proxies[0].port).check()
        self.compare_replicas()
        kill(self.cluster.servers)
        for server in stored:
            shutil.rmtree(server.data)
            os.rename(f"{server.data}.copy", server.data)
        self.start_all()
        return finalized

    def crashes(self):
        self.crash_in_finalization("at meta's log entry", self.cluster.meta, "log/*.wal")
        finalized = self.crash_in_finalization("at the first new catalog", kv_servers(self.cluster), "catalog")
        expect("a finalization that a kv server has seen survives", finalized, True)

    def refuse_the_old_program(self, server, end):
        end([server])
        offset = server.log.stat().st_size
        install(server, self.old)
        server.start()
        self.say(f"{server.name}: {await_refusal(server.process, server.log, TOO_OLD, offset)}")
        server.process = None
        start_as(server, self.new)

    def refuse_old_newcomers(self):
        self.tool(self.new).run("create")
        self.tool(self.old).refused(f"feature version {FINALIZED}", "verify", "--deep")
        with EmptyServers(self.old, "too-old", (1,)) as empty:
            self.tool(self.new).refused("this backup needs servers of release", "restore", *empty.flags)
            for args in (("shard", "join", 4, empty.groups[0]), ("member", "add", 1, empty.groups[0]), ("member", "add", 0, empty.meta)):
                self.cluster.refused("upgrade that server first", *args)
            expect("the membership records of the refused servers", list(empty.dir.glob("*/birth")), [])

    def finalize(self):
        before = self.read()
        with self.traffic.running():
            expect("the feature versions", self.upgrade.versions(), {FLOOR})
            self.upgrade.finalize()
            for server in (self.cluster.groups[2][0], self.cluster.meta[0]):
                for end in (kill, stop):  # after a kill, the new version may be only in the log
                    self.refuse_the_old_program(server, end)
            demote_and_undo(self.new, self.cluster, self.traffic, "finalized")
            self.compare_replicas()
            with self.traffic.avoiding(self.cluster.proxies[0].port):
                restart(self.cluster.proxies[0], self.old)  # an old proxy that was down may come back
            self.refuse_old_newcomers()
            self.recover_meta(finalized=True)
            self.upgrade.await_finalized()
            self.cluster.ctl("shard", "move", 1, "490-510")
            self.use_features("after the finalization")
        expect_keys("after the finalization", without_loads(self.read()), without_loads(before))
        self.compare_replicas()


def without_loads(keys):
    """The loads check their own keys."""
    return {name: value for name, value in keys.items() if not name[1].startswith(b"{load:")}


def cluster(new, old):
    with ShortLogs(old, metas=3, proxies=2) as servers:
        rehearsal = Rehearsal(new, old, servers)
        rehearsal.create()
        rehearsal.upgrade_and_roll_back()
        rehearsal.upgrade_with_refusals()
        rehearsal.crashes()
        rehearsal.finalize()
        new.add(steps=sum(rehearsal.traffic.steps.values()))


def standalone(new, old):
    """The end of a block kills the standalone."""
    port, never = free_ports(1), {"KDB_FINALIZE_AFTER": "never"}
    with Standalone(old, "standalone", port) as node:
        write_collections(port, "old")
        node.stop()
    with Standalone(new, "standalone", port, env=never) as node, node.client() as client:
        fill(client, elements=300)
        Upgrade.of_standalone(new, node).await_waiting("manual")
        wanted = contents(client)
    with Standalone(old, "standalone", port, env=never) as node, node.client() as client:
        expect_keys("after the rollback", contents(client), wanted)
        run_all(client, unflushed())
        wanted = contents(client)
    shutil.copytree(node.dir, new.work / "by-itself")
    with Standalone(new, "standalone", port) as node:
        state = node.state()
        Upgrade.of_standalone(new, node).finalize()
    (node.dir / "standalone.json").write_text(json.dumps(state))  # as if the kill had come before this file's update
    with Standalone(new, "by-itself", port, "--finalize-after", "1s") as node:
        Upgrade.of_standalone(new, node).await_finalized()
        node.stop()
    files = files_of(node.dir)
    for name, cause in (("standalone", TOO_OLD), ("by-itself", "was written by release.*")):
        refused = Standalone(old, name, port)
        new.say(f"{name}: {await_refusal(refused.process, refused.log, cause)}")
    expect("the files after the refusal", files_of(node.dir), files)
    for name in ("standalone", "by-itself"):
        with Standalone(new, name, port) as node, node.client() as client:
            expect_keys("after the refusal", contents(client), wanted)
            Upgrade.of_standalone(new, node).await_finalized()


def never_finalized(new, old):
    """The previous release runs data below the floor, and has not finalized that upgrade. The manual's order of restarts completes."""
    with kept_groups(old, "never-finalized") as (servers, expected):
        start([*servers.meta, *kv_servers(servers)])
        start(servers.proxies)
        await_probe(servers.servers, "/readyz")
        upgrade = Upgrade.of_cluster(new, servers)
        check_kept(servers, expected)
        expect("the feature versions of the previous release", upgrade.versions(), {FLOOR - 1})

        def roll(release):
            for group in (*servers.groups.values(), servers.meta, servers.proxies):
                for server in group:
                    restart(server, release)
                    check_kept(servers, expected)
            servers.test = release

        roll(new)
        upgrade.await_waiting("delay")
        roll(old)
        await_floor(upgrade.kv_admins)
        expect("the previous release's own upgrade is finalized", Upgrade.of_cluster(old, servers).status()["finalized"], True)
        servers.ctl("compare")
    new.say("a cluster that was never finalized has risen to the floor in a rolling upgrade, and has gone back to the previous release")


def proxy_first(new, old):
    """A cluster that was never finalized gets a new proxy first. The upgrade stops, and the step in the error lets it go on."""
    with started(old, HERE / "clusters/0.9.0.tar.xz") as servers:
        upgrade, [proxy] = Upgrade.of_cluster(new, servers), servers.proxies
        stop([proxy])
        install(proxy, new)
        start([proxy])
        servers.test = new
        with servers.client() as client:
            wait_for("the step in the proxy's error", lambda: UPGRADE_STEP.encode() in (client.run("SET", "refused", 1) or b""), 60)
            servers.refused(UPGRADE_STEP, "shard", "move", 1, "1023")
            expect("the feature versions after the refusals", upgrade.versions(), {FLOOR - 1})
            upgrade.ctl(*FINALIZE)
            await_floor(upgrade.kv_admins)
            wait_for("the proxy's service", lambda: client.run("EXISTS", "refused") == b":0", 60)
        for server in (*kv_servers(servers), *servers.meta):
            restart(server, new)
        servers.programs = new.build / "bin"
        Upgrade.of_cluster(old, servers).ctl(*FINALIZE)  # the older kdbctl has agreed only to its own release
        upgrade.await_waiting("delay")
        upgrade.finalize()
        check_cluster(servers, json.loads((servers.dir / "expected.json").read_text()))
    new.say("a new proxy has named the step for a cluster that was never finalized, and that step has worked")


def mixed_restore(new, old):
    """A restored cluster begins at the release of its meta servers, so its kv servers may be newer, but not older."""
    with Deployment(old, "backed-up") as servers:
        servers.add_group(1, "0-1023")
        with servers.client() as client:
            fill(client, elements=30)
            wanted = contents(client)
        tool = Tool(new, new.work / "mixed-store", addresses(servers.meta))
        tool.run("create")
    with EmptyServers(new, "mixed", (1, 1)) as target:
        def run_old(name, kind):
            target.kill(name)
            target.programs[kind] = old.build / f"bin/kdb-{kind}"
            target.start(name)

        run_old("kv-2-0", "kv")
        tool.refused(f"{target.groups[1]} runs {PREVIOUS_RELEASE}", "restore", *target.flags)
        expect("the membership records after the refusal", list(target.dir.glob("*/birth")), [])
        run_old("meta", "meta")
        tool.run("restore", *target.flags)
        with target.client() as client:
            expect_keys("restored onto both releases", contents(client), wanted)
    new.say("a restore has refused a kv server that is older than meta, and has left all servers empty")


SCENES = {"cluster": cluster, "standalone": standalone, "never-finalized": never_finalized, "proxy-first": proxy_first,
          "mixed-restore": mixed_restore}


def arguments(parser):
    parser.add_argument("--old", required=True, help="directory of the previous release's programs")
    parser.add_argument("--only", choices=SCENES)


def downgrade(test):
    old = previous_release(test)
    play_all(test, [lambda scene=scene: scene(test, old) for name, scene in SCENES.items() if test.args.only in (None, name)])


if __name__ == "__main__":
    run(downgrade, arguments)
