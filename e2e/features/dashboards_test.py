"""Prometheus scrapes a cluster as docs/monitoring.md says. The first row of the Overview shows each fault, and nothing without one."""

import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import time
import urllib.parse
from unittest import mock

import yaml  # type: ignore[import]  # Debian has no stubs for it

from e2e.harness import preload, run
from e2e.harness.backups import Archive, Tool
from e2e.harness.cluster import Failure, NotYet, die_with_parent, fetch, free_ports, http, wait_for
from e2e.harness.deployment import Deployment, addresses, kill, start
from e2e.harness.slow_disk import SlowDisk

ROOT = pathlib.Path(__file__).resolve().parents[2]
CHART = ROOT / "charts/eraftkdb-operator"
BOARDS = {path.stem: json.loads(path.read_text())["panels"] for path in CHART.glob("dashboards/*.json")}
WINDOW = "5s"  # of rates
VARIABLES = {"namespace": "servers", "cluster": "my", "group": ".*", "pod": ".*", "proxy": ".*", "database": "0",
             "__rate_interval": WINDOW}
ALARMING = ("orange", "red")


def panels_of(board):
    return [panel for top in BOARDS[board] for panel in top.get("panels", [top])]


@contextlib.contextmanager
def prometheus(work, targets):
    """Yields the address. `targets` has the admin ports by component. The rules wait for seconds instead of minutes."""
    rules = (CHART / "files/alerts.yaml").read_text()
    rules = re.sub(r"\[(5|10)m]", f"[{WINDOW}]", re.sub(r" (interval|for): \d+[smh]", r" \1: 1s", rules))
    (work / "eraftkdb-alerts.yaml").write_text(rules)
    examples = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/monitoring.md").read_text(), re.DOTALL)
    config = yaml.safe_load(next(example for example in examples if "static_configs" in example))
    job = config["scrape_configs"][0]
    job["scrape_interval"] = "1s"
    # Meta has no setting disk-warn, and this machine's disk may be nearly full.
    job["metric_relabel_configs"] = [{"action": "drop", "source_labels": ["app_kubernetes_io_component", "__name__"],
                                      "regex": "meta;kdb_disk_level"}]
    for entry in job["static_configs"]:
        entry["targets"] = targets[entry["labels"]["app_kubernetes_io_component"]]
    (work / "prometheus.yml").write_text(json.dumps(config))
    address = f"127.0.0.1:{free_ports()}"
    argv = ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={address}"]
    with open(work / "prometheus.log", "wb") as log, subprocess.Popen(argv, cwd=work, stderr=log, preexec_fn=die_with_parent) as process:
        try:
            wait_for("Prometheus", lambda: fetch(address, "/-/ready")[0] == 200, 60, step=0.2)
            yield address
        finally:
            process.kill()


class Dashboards:
    """Runs the panels' queries, and applies their thresholds and value mappings."""

    def __init__(self, test, address):
        self.test, self.address = test, address

    def api(self, path, **form):
        status, body = http(self.address, f"/api/v1/{path}?{urllib.parse.urlencode(form)}", timeout=60)
        if status != 200:
            raise Failure(f"Prometheus answers {status} {body} to {form}")
        return json.loads(body)["data"]

    def series(self, target):
        query = re.sub(r"\$([a-z_]+)", lambda match: VARIABLES[match[1]], target["expr"])
        return [(each["metric"], float(each["value"][1])) for each in self.api("query", query=query)["result"]]

    def panel(self, board, title):
        """Returns the series of each query."""
        return [self.series(target) for target in next(p for p in panels_of(board) if p["title"] == title)["targets"]]

    def alarms(self, board):
        """Returns the stats and table rows of the first row that are orange or red, and the stats without data."""
        found = set()
        for panel in itertools.takewhile(lambda p: p["type"] != "row", BOARDS[board][1:]):
            series, fields = self.series(panel["targets"][0]), panel["fieldConfig"]
            if panel["type"] == "table":
                states = next(p["value"][0]["options"] for p in fields["overrides"][0]["properties"] if p["id"] == "mappings")
                rows = [(labels.get("alertname") or labels["pod"], states[f"{value:.0f}"]) for labels, value in series]
                found |= {f"{name}: {state['text']}" for name, state in rows if state["color"] in ALARMING}
            elif len(series) != 1:
                found.add(f"{panel['title']}: {len(series)} series")
            else:
                reached = [step for step in fields["defaults"]["thresholds"]["steps"] if step["value"] is None or step["value"] <= series[0][1]]
                if reached[-1]["color"] in ALARMING:
                    found.add(panel["title"])
        return found

    def expect(self, *alarms, board="overview", traffic=lambda: None):
        """Waits until the first row shows exactly these alarms. A busy machine can cause others for a while."""
        def shown():
            traffic()
            if (seen := sorted(self.alarms(board))) != sorted(alarms):
                raise NotYet(f"the first row shows {seen}")
            return True

        wait_for(f"{board} to show {sorted(alarms)}", shown, 90, step=0.5)
        self.test.say(f"{board}: {sorted(alarms) or 'nothing is wrong'}")


def healthy(boards, client):
    def traffic():
        client.pipeline([("SET", "k", "v"), ("GET", "k"), ("GET", "absent"), ("SET", "brief", "v", "PX", 1), ("LPOP", "k")])

    def has_figures():
        traffic()
        queries = [*boards.panel("overview", "Hits and misses"), boards.panel("overview", "Expired and evicted keys")[0],
                   *boards.panel("raft", "Write time by stage (99 %)")]
        queries += [boards.panel("proxy", f"{what} by command")[0] for what in ("Calls", "Mean latency", "Errors")]
        queries += [boards.panel("overview", f"Backups: {what}")[0] for what in ("age of the newest", "age of the archive", "restorable for")]
        return all(series and series[0][1] > 0 for series in queries)

    wait_for("figures of the traffic and the backups", has_figures, 90, step=0.5)
    for board in sorted(BOARDS):
        for panel in panels_of(board):
            boards.panel(board, panel["title"])
        if board != "operator":
            boards.expect(board=board, traffic=traffic)  # LPOP's -WRONGTYPE is the client's mistake
    page = (ROOT / "docs/metrics.md").read_text()
    if unlisted := [name for name, about in boards.api("metadata").items() if f"| `{name}` | {about[0]['type']} |" not in page]:
        raise Failure(f"docs/metrics.md lacks these metrics, or gives another type: {unlisted}")


def full_database(boards, cluster):
    cluster.ctl("database", "set", 2, "--max-size", "1MiB")
    with cluster.client() as client:
        def push():
            client.pipeline([("RPUSH", "list", "x" * 50_000)] * 15)

        client.run("SELECT", 2)
        stats = ("Failed commands", "Full databases", "Firing alerts")
        boards.expect(*stats, "KdbDatabaseFull: critical", "KdbDatabaseNearlyFull: warning", traffic=push)
        boards.expect(*stats, "Fullest database", board="databases", traffic=push)
    cluster.ctl("database", "set", 2, "--max-size", "1GiB")


def slow_disks(boards, disk, client):
    disk.delay_syncs(400)
    boards.expect("Write latency", traffic=lambda: client.run("SET", "k", "v"))
    disk.delay_syncs(0)


def down(*targets):
    return ["Servers down", "Firing alerts", "KdbServerDown: warning", *(f"{target}: down" for target in targets)]


def dead_leader(boards, cluster):
    leader = cluster.leader_first(1)[0]
    killed = time.time()
    kill([leader])
    boards.expect(*down(leader.admin), "KdbQuorumAtRisk: warning")

    def shows_the_failover():
        roles = {labels["pod"]: labels.get("role") for labels, _ in boards.panel("overview", "Servers")[0]}
        recent = any(age < time.time() - killed for _, age in boards.panel("overview", "Last failover")[0])
        return recent and {roles[server.admin] for server in cluster.groups[1]} == {"leader", "follower", None}

    wait_for("the new leader in the first row", shows_the_failover, 60, step=0.5)
    start([leader])


def full_disk(boards, cluster):
    server = cluster.leader_first(1)[-1]
    kill([server])
    flags = ["--meta", addresses(cluster.meta), "--disk-warn=1", "--disk-full=1", *cluster.LOG_FLAGS]
    with mock.patch.multiple(server, flags=flags, wrapper=preload.wrapper(cluster.test.build, "used_disk")):
        start([server])
    boards.expect("Disks low on space", "Servers not ready", f"{server.admin}: disk full", "Firing alerts", "KdbDiskFull: critical")
    kill([server])
    start([server])


def quorum_loss(boards, cluster, client):
    *lost, survivor = cluster.leader_first(1)
    kill(lost)
    boards.expect(*down(*(server.admin for server in lost)), "Groups without a leader", "Failed commands", "Servers not ready",
                  *(f"{server.admin}: not ready" for server in (survivor, *cluster.proxies)),
                  *(f"Kdb{name}: critical" for name in ("ClusterUnavailable", "GroupWithoutLeader", "CommandsFail")),
                  *(f"{stat}: 0 series" for stat in ("Full databases", "Write latency", "Oldest lock")),  # only a leader knows these
                  traffic=lambda: client.run("GET", "k"))
    start(lost)


def dashboards(test):
    if not shutil.which("prometheus"):
        raise Failure("prometheus is missing: run make test-deps, which installs Debian's package")
    disk = SlowDisk(test.build, test.work / "disk")
    cluster = Deployment(test)
    cluster.proxies[0].flags.append("--deadline=2s")
    with cluster:
        with mock.patch.dict(os.environ, disk.env):
            cluster.add_group(3, "0-1023")
        archive = Archive(Tool(test, test.work / "store", addresses(cluster.meta)))
        servers = {"meta": cluster.meta, "shard": cluster.groups[1], "proxy": cluster.proxies}
        targets = {component: [server.admin for server in each] for component, each in servers.items()}
        with archive, prometheus(test.work, targets | {"archive": [archive.address]}) as address, cluster.client() as client:
            boards = Dashboards(test, address)
            healthy(boards, client)
            for fault, *args in ((full_database, cluster), (slow_disks, disk, client), (dead_leader, cluster), (full_disk, cluster),
                                 (quorum_loss, cluster, client)):
                fault(boards, *args)
                boards.expect()
            archive.process.kill()
            boards.expect(*down(archive.address), "Backup problems")


if __name__ == "__main__":
    run(dashboards)
