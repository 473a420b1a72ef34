#!/usr/bin/env python3
"""Checks the numbers that the dashboards' panels show. promtool evaluates their queries and the rules over given series."""

import json
import pathlib
import subprocess
import tempfile
import unittest

import dashboards

CHART = pathlib.Path(__file__).resolve().parents[2] / dashboards.CHART
BOARDS = {path.stem: dashboards.panels_of(json.loads(path.read_text())) for path in CHART.glob("dashboards/*.json")}
# Grafana derives this rate interval from its default scrape interval of 15 s.
VARIABLES = {"namespace": "shop", "cluster": "my", "group": ".*", "pod": ".*", "database": "0", "__rate_interval": "60s"}
DATABASE_FIGURES = (("Keys", "kdb_database_keys"), ("Size and limit", "kdb_database_disk_bytes"))

Series = dict[str, str]  # values in promtool's notation, by series


def server(pod: str, **metrics: str) -> Series:
    """The series of a pod such as shard-1-0, meta-0 or proxy-0. `up` is 1 unless it is given."""
    component, *numbers = pod.split("-")
    labels = f'namespace="shop", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_instance="my", pod="{pod}"'
    labels += f', app_kubernetes_io_component="{component}"' + (f', kdb_eraft_io_group="{numbers[0]}"' if component == "shard" else "")
    database = ', database="0"'
    return {f"{name}{{{labels}{database if name.startswith('kdb_database_') else ''}}}": values
            for name, values in {"up": "1x20", **metrics}.items()}


def leader(pod: str, **metrics: str) -> Series:
    return server(pod, kdb_raft_is_leader="1x20", **metrics)


def follower(pod: str, **metrics: str) -> Series:
    return server(pod, kdb_raft_is_leader="0x20", **metrics)


def wanted(proxies: int, groups: dict[str, int]) -> Series:
    """The operator's view."""
    labels = 'cluster_namespace="shop", cluster_name="my"'
    members = {f'kdb_cluster_members_wanted{{{labels}, group="{group}"}}': f"{count}x20" for group, count in groups.items()}
    return members | {f"kdb_cluster_proxies_wanted{{{labels}}}": f"{proxies}x20"}


class DashboardValuesTest(unittest.TestCase):
    def shows(self, board: str, title: str, series: Series, expected: dict[int, float | None], scrape: str = "30s") -> None:
        """`expected` has the result of the panel's first query by second. None means that the panel has no data."""
        query = next(panel for panel in BOARDS[board] if panel["title"] == title)["targets"][0]["expr"]
        query = dashboards.VARIABLES.sub(lambda match: VARIABLES[match[1]], query)
        checks = [{"expr": f"sum({query})", "eval_time": f"{second}s", "exp_samples": [] if value is None else [{"value": value}]}
                  for second, value in expected.items()]
        test = {"interval": scrape, "input_series": [{"series": name, "values": values} for name, values in series.items()],
                "promql_expr_test": checks}
        with tempfile.NamedTemporaryFile("w") as file:
            json.dump({"rule_files": [str(CHART / "files/alerts.yaml")], "evaluation_interval": "30s", "tests": [test]}, file)
            file.flush()
            result = subprocess.run(["promtool", "test", "rules", file.name], capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, 0, f"{title}: {result.stdout}{result.stderr}")

    def test_a_failover_changes_no_figure_of_a_database(self) -> None:
        # The new leader is seen with the old one, after it, or before it has counted.
        for leads, counts in (("0x8 1x11", "0x8 40x11"), ("0x10 1x9", "0x10 40x9"), ("0x9 1x10", "0x10 40x9")):
            for title, metric in DATABASE_FIGURES:
                series = (server("shard-1-0", kdb_raft_is_leader="1x9 0x10", **{metric: "40x9 0x10"})
                          | server("shard-1-1", kdb_raft_is_leader=leads, **{metric: counts}) | leader("shard-2-0", **{metric: "2x20"}))
                # The rules see the group without a leader at 300 s, which leaves a gap.
                gap = (300, 330, 360) if leads == "0x10 1x9" else ()
                self.shows("databases", title, series, {second: 42 for second in range(240, 600, 30) if second not in gap})

    def test_a_database_that_moves_or_is_flushed_shows_that_at_once(self) -> None:
        for title, metric in DATABASE_FIGURES:
            series = leader("shard-1-0", **{metric: "40x9 0x10"}) | leader("shard-2-0", **{metric: "0x9 40x1 0x8"})
            self.shows("databases", title, series, {270: 40, 300: 40, 360: 0})

    def test_a_removed_group_no_longer_counts(self) -> None:
        for title, metric in DATABASE_FIGURES:
            removed = server("shard-1-0", up="1x10 stale", kdb_raft_is_leader="1x10 stale", **{metric: "40x9 0 stale"})
            heir = leader("shard-2-0", kdb_apply_owned_slots="1024x20", **{metric: "0x9 40x10"})
            self.shows("databases", title, removed | heir, {270: 40, 420: 40})

    def test_totals_leave_no_group_out(self) -> None:
        for board, title, metric in (("overview", "Keys", "kdb_apply_keys"), *(("databases", *each) for each in DATABASE_FIGURES)):
            lost = server("shard-1-0", up="1x9 0x10", kdb_raft_is_leader="1x9 stale", **{metric: "40x9 stale"})
            self.shows(board, title, lost | leader("shard-2-0", **{metric: "2x20"}), {270: 42, 300: None, 600: None})

    def test_keys_ignores_a_member_that_lags(self) -> None:
        self.shows("overview", "Keys", leader("shard-1-0", kdb_apply_keys="2x20") | follower("shard-1-1", kdb_apply_keys="40x20"), {60: 2})

    def test_two_leaders_of_a_group_count_once(self) -> None:
        series = leader("shard-1-0", kdb_loans_open="3x20") | leader("shard-1-1", kdb_loans_open="3x20")
        self.shows("overview", "Locks", series | leader("shard-2-0", kdb_loans_open="1x20"), {60: 4})

    def test_the_zero_of_a_follower_is_no_figure(self) -> None:
        for title, pod, metric in (("Slots left to migrate", "meta-0", "kdb_meta_move_slots_left"),
                                   ("Oldest lock by group", "shard-1-0", "kdb_loans_oldest_seconds")):
            self.shows("overview", title, server(pod, kdb_raft_is_leader="1x1 0x1", **{metric: "7x1 0x1"}), {30: 7, 60: None})

    def test_a_stat_is_not_green_while_a_leader_is_missing_but_still_warns(self) -> None:
        # A second group loses its leader at 120 s, and the first group's figure gets bad at 240 s.
        other = server("shard-2-0", kdb_raft_is_leader="1x3 0x16", kdb_database_keys="0x20")
        for board, title, metrics, good, bad in (
                ("overview", "Full databases", {"kdb_database_full": "0x7 1x12"}, 0, 1),
                ("overview", "Oldest lock", {"kdb_loans_oldest_seconds": "1x7 60x12"}, 1, 60),
                ("databases", "Fullest database", {"kdb_database_used_bytes": "1x7 4x12", "kdb_database_limit_bytes": "4x20"}, 0.25, 1),
                ("overview", "Write latency", {"kdb_raft_proposal_seconds_sum": "0x7 60+60x12",
                                               "kdb_raft_proposal_seconds_count": "0x7 30+30x12"}, 0, 2)):
            self.shows(board, title, leader("shard-1-0", **metrics) | other, {90: good, 180: None, 480: bad})

    def test_write_latency_is_no_zero_if_scrapes_are_too_rare_for_a_rate(self) -> None:
        series = leader("shard-1-0", kdb_raft_proposal_seconds_sum="0+200x20", kdb_raft_proposal_seconds_count="0+100x20",
                        kdb_apply_keys="5x20")
        self.shows("overview", "Write latency", series, {130: 2}, scrape="15s")
        self.shows("overview", "Write latency", series, {130: None}, scrape="60s")

    def test_no_other_pod_stands_in_for_a_missing_one(self) -> None:
        pods = ("meta-0", "shard-1-0", "shard-2-0", "proxy-0")
        for missing, extra in (("proxy-0", "archive-0"), ("shard-1-0", "proxy-1"), ("meta-0", "shard-2-1"), ("shard-2-0", "shard-1-1")):
            series = wanted(1, {"meta": 1, "1": 1, "2": 1})
            for pod in (*pods, extra):
                series |= server(pod, up="1x1 stale" if pod == missing else "1x20")
            self.shows("overview", "Servers down", series, {30: 0, 60: 1})

    def test_servers_down_adds_unreachable_servers_to_missing_ones(self) -> None:
        series = server("shard-1-0", up="0x20") | server("archive-0", up="0x20") | server("proxy-0")
        self.shows("overview", "Servers down", series | wanted(2, {"1": 1}), {60: 3})
        self.shows("overview", "Servers down", wanted(0, {}), {60: None})  # a hibernated cluster

    def test_servers_down_remembers_members_without_the_operator(self) -> None:
        series = leader("shard-1-0", kdb_raft_term="1x20") | server("shard-1-1", up="1x1 stale", kdb_raft_term="1x1 stale")
        self.shows("overview", "Servers down", series, {30: 0, 120: 1})

    def test_a_member_that_catches_up_commits_nothing(self) -> None:
        series = (leader("shard-1-0", kdb_raft_commit_index="9000+30x20", kdb_raft_commit_seconds_count="0+30x20")
                  | follower("shard-1-1", kdb_raft_commit_index="0x3 9120+30x16", kdb_raft_commit_seconds_count="0x20"))
        self.shows("raft", "Committed entries", series, {120: 1})

    def test_last_failover_outlives_the_elected_member(self) -> None:
        series = (server("shard-1-0", kdb_raft_elected_timestamp_seconds="0 20 stale")
                  | server("shard-2-0", kdb_raft_elected_timestamp_seconds="0 5x19"))
        self.shows("overview", "Last failover", series, {120: 100})

    def test_standby_lag_grows_without_the_replayer_and_ends_with_the_promotion(self) -> None:
        series = (server("standby-0", up="1x5 0x14", kdb_standby_timestamp_seconds="0 0 48+30x3 stale")
                  | leader("shard-1-0", kdb_apply_owned_slots="0x9 1024x10"))
        self.shows("overview", "Standby lag", series, {30: None, 90: 12, 110: 12, 240: 102, 300: None})

    def test_a_cluster_that_serves_nobody_on_purpose_is_no_outage(self) -> None:
        series = {f'kdb_cluster_condition{{cluster_name="{reason}", type="Available", status="False", reason="{reason}"}}': "1x20"
                  for reason in ("Hibernated", "Standby", "Demoted", "NoLeader")}
        self.shows("operator", "Not available", series, {60: 1})

    def test_an_operator_that_vanishes_leaves_a_zero(self) -> None:
        self.shows("operator", "Working operators", {"kdb_operator_leading": "1 1 stale"}, {30: 1, 120: 0})

    def test_a_percentile_without_samples_has_no_series(self) -> None:
        for title, metric in (("Pause at the handover", "kdb_move_freeze_seconds"), ("Transaction time", "kdb_proxy_rounds_seconds")):
            labels = 'namespace="shop", app_kubernetes_io_instance="my"'
            series = {f'{metric}_bucket{{{labels}, le="{bound}"}}': "0x3 1x3" for bound in ("2", "+Inf")}
            self.shows("overview", title, series, {90: None, 120: 1})


if __name__ == "__main__":
    unittest.main()
