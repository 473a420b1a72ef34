"""Ages a cluster with scaled-down settings, and fails if a cost grows with age. README.md has the rules."""

import argparse
import collections
import concurrent.futures
import copy
import os
import pathlib
import statistics
import threading
import time

from e2e.harness import Skip, Test, deployment, namespaces, run
from e2e.harness.backups import Archive, EmptyServers, Tool
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.limits import KIB, MIB
from e2e.harness.pod import POD
from e2e.harness.redis_client import Client
from e2e.soak import churn, plot, verdict
from e2e.soak.events import Events
from e2e.soak.servers import SmallVolumes

_CACHE_SHARE = 0.15  # of the data of the group that has the cache
_SAMPLES = 10  # in each cycle
_GRACE = "30s"  # must outlast a backup, because the archiver takes backups while this test prunes


class Soak:
    def __init__(self, test: Test, cluster: SmallVolumes) -> None:
        self.test, self.cluster = test, cluster
        self.series: dict[str, list[float]] = collections.defaultdict(list)
        test.summary["cycles"] = self.series
        port, seed, data = cluster.proxies[0].port, test.random.random, test.args.data_mib * MIB
        cache_bytes = int(_CACHE_SHARE * data)
        cluster.ctl("database", "set", churn.CACHE_DATABASE, "--max-size", cache_bytes, "--when-full", "evict")
        cache = churn.Cache(port, seed(), cache_bytes)
        self.clients = [churn.Values(port, seed(), 2 * (data - cache_bytes)), churn.Queue(port, seed()), churn.Expiries(port, seed()), cache]
        self.events = Events(cluster, cache)
        self.writers = [*self.clients, self.events.writer]
        self.tool = Tool(test, test.work / "store", deployment.addresses(cluster.meta))
        self.keep = f"--keep={test.args.cycle_seconds}s"
        self.archive = Archive(self.tool, ("archive", self.keep))

    def run(self) -> None:
        for client in self.clients:
            client.load()
        with self.archive:
            self.archive.log_to(self.test.work / "archive.log")
            self.archive.catch_up()
            self._age()
            self._verify(self.cluster.client())
            if not all(servers[0].metric("kdb_hash_checks_total") for servers in self.cluster.groups.values()):
                self.events.problems.append("a group finished no hash check")
            # A member above disk-warn gives no hash, and the last cycle may have filled its disk.
            # Below disk-full, "deletions count from the next flush, which can take two minutes" (docs/operations-reference.md).
            wait_for("room on all disks", lambda: not any(server.metric("kdb_disk_level") for server in self.cluster.kv), 120 + 60, step=0.5)
            self.cluster.ctl("compare")
            self.archive.catch_up()
        with EmptyServers(self.test, "restored", (1,)) as target:
            self.test.say(self.tool.run("restore", *target.flags).splitlines()[-1])
            self._verify(target.client())

    def problems(self) -> list[str]:
        found = self.events.problems + verdict.problems(self.series) + sorted(self.cluster.failed_writes)
        if refusals := [reply for writer in self.writers for moment, reply in writer.refusals if not self.events.excuses(moment, reply)]:
            found.append(f"{len(refusals)} errors that no full disk explains, such as {refusals[0]!r}")
        return found

    def _age(self) -> None:
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(len(self.clients)) as pool:
            running = [pool.submit(client.run, self.test.args.rate_kib * KIB, stop) for client in self.clients]
            try:
                for number in range(1, self.test.args.cycles + 1):
                    self._record(number, self._cycle(number))
                    if any(client.done() for client in running):
                        break
            finally:
                stop.set()
                for client in running:
                    client.result()

    def _cycle(self, number: int) -> dict[str, float]:
        began, before = time.monotonic(), self._totals()
        gid, other = (1, 2) if number % 2 else (2, 1)
        self.events.lose_leader(gid)
        self.cluster.crash_repeatedly(gid)
        start_cpu_s = self.cluster.start_cpu_s(gid)
        self.events.migrate_cache(to=other)
        if number % 3 == 0:
            self.events.fill_and_delete(gid)
        length = self.test.args.cycle_seconds
        usage = self._mean_usage(max(began + length - time.monotonic(), length / 2))
        spent = self._totals() - before
        self.cluster.note_failed_writes(self.cluster.kv)
        return usage | {"write amplification": spent["written"] / len(self.cluster.groups[gid]) / spent["sent"],
                        "CPU per command, us": spent["cpu_us"] / spent["commands"], "CPU per start, ms": 1000 * start_cpu_s}

    def _totals(self) -> collections.Counter[str]:
        return sum((collections.Counter(commands=writer.commands, sent=writer.sent_bytes) for writer in self.writers), self.cluster.spent())

    def _mean_usage(self, seconds: float) -> dict[str, float]:
        """Compactions and backups make single samples swing."""
        samples = []
        for _ in range(_SAMPLES):
            time.sleep(seconds / _SAMPLES)
            self.tool.run("prune", self.keep, "--grace", _GRACE)  # the archiver prunes only once an hour
            objects = sum(len(names) for _, _, names in os.walk(self.tool.store))
            samples.append(self.cluster.usage(self.archive.process.pid) | {"archive objects": objects})
        return {title: statistics.fmean(sample[title] for sample in samples) for title in samples[0]}

    def _record(self, number: int, figures: dict[str, float]) -> None:
        for title, value in figures.items():
            self.series[title].append(round(value, 1))
        self.test.args.plot.write_text(plot.svg(self.series))
        self.test.say(f"cycle {number}: " + "; ".join(f"{title}: {value:.1f}" for title, value in figures.items()))

    def _verify(self, reader: Client) -> None:
        with reader:
            for client in self.clients:
                reader.run("SELECT", client.DATABASE)
                client.verify(reader)


def soak(test: Test) -> None:
    if not namespaces.inside():
        raise Skip("small volumes need a mount namespace: root and unshare are needed")
    if test.args.cycles < verdict.LEAST_CYCLES:
        test.say(f"growth is not judged, because that needs {verdict.LEAST_CYCLES} cycles")
    if test.args.programs:
        test = copy.copy(test)  # the summary still goes to --build
        test.build = test.work
        (test.build / "bin").symlink_to(test.args.programs.resolve(strict=True))
    test.args.plot.parent.mkdir(parents=True, exist_ok=True)
    os.environ.update(POD)
    # A volume holds a snapshot beside the old state, both with dead bytes, and the log and the reserves.
    cluster = SmallVolumes(test, volume_mib=round(2.5 * test.args.data_mib) + 112)
    with cluster:
        cluster.add_groups()
        aging = Soak(test, cluster)
        try:
            aging.run()
        except Failure as failure:
            raise Failure("; ".join([str(failure), *aging.problems()])) from failure
        if problems := aging.problems():
            raise Failure("; ".join(problems))


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--cycles", type=positive, default=10)
    parser.add_argument("--cycle-seconds", type=positive, default=180, help="slow events make a cycle longer")
    parser.add_argument("--data-mib", type=positive, default=160, help="live data of each group; the volumes' size follows it")
    parser.add_argument("--rate-kib", type=positive, default=1024, help="what all clients send in a second")
    parser.add_argument("--programs", type=pathlib.Path, help="the directory of the programs (default: bin in --build)")
    parser.add_argument("--plot", type=pathlib.Path, default="build/soak.svg")


if __name__ == "__main__":
    namespaces.enter("mount")
    run(soak, add_arguments)
