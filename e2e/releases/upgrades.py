"""The checks that the tests of finalization share."""

import json
import pathlib
import re
import subprocess
from collections.abc import Sequence
from typing import Any

from e2e.harness import Test, instrumented
from e2e.harness.cluster import NotYet, metric, wait_for
from e2e.harness.deployment import Deployment, Server, addresses
from e2e.harness.standalone import Standalone
from e2e.harness.two_groups import expect

# The feature versions of shard groups, as in pkg/shard/feature_versions.h. Older data rises to the floor when it opens.
FLOOR, FINALIZED = 15, 16
PREVIOUS_RELEASE = "0.10.0"
UPGRADE_STEP = f"upgrade all servers to {PREVIOUS_RELEASE} and run kdbctl upgrade finalize"  # in each refusal below the floor
FINALIZE = ("upgrade", "finalize", "--yes")


def kv_servers(cluster: Deployment) -> list[Server]:
    return [server for group in cluster.groups.values() for server in group]


def await_floor(kv_admins: Sequence[str]) -> None:
    wait_for(f"feature version {FLOOR} at {kv_admins}", lambda: {metric(admin, "kdb_apply_level") for admin in kv_admins} == {FLOOR}, 60, step=0.1)


class Upgrade:
    """Watches an upgrade by today's kdbctl, and by the metrics at the servers' admin addresses."""

    def __init__(self, test: Test, meta: str, meta_admins: Sequence[str], kv_admins: Sequence[str]) -> None:
        self.argv = [str(test.build / "bin/kdbctl"), "--meta", meta, "--timeout=60"]
        self.meta_admins, self.kv_admins = meta_admins, kv_admins

    @classmethod
    def of_cluster(cls, test: Test, cluster: Deployment) -> "Upgrade":
        return cls(test, addresses(cluster.meta), [server.admin for server in cluster.meta], [server.admin for server in kv_servers(cluster)])

    @classmethod
    def of_standalone(cls, test: Test, node: Standalone) -> "Upgrade":
        def admins(program: str) -> list[str]:
            return re.findall("--admin-listen[=\0]([^\0]+)", pathlib.Path(f"/proc/{node.servers()[program]}/cmdline").read_text())

        return cls(test, node.state()["meta"], admins("kdb-meta"), admins("kdb-kv"))

    def ctl(self, *args: str, code: int = 0) -> str:
        result = subprocess.run([*self.argv, *args], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                timeout=instrumented.seconds(180), check=False)
        expect(f"the exit code of kdbctl {args}, after {result.stderr!r}", result.returncode, code)
        return result.stderr if code else result.stdout

    def status(self) -> dict[str, Any]:
        return dict(json.loads(self.ctl("status", "--json"))["upgrade"])

    def versions(self) -> set[float]:
        return {metric(admin, "kdb_apply_level") for admin in self.kv_admins}

    def await_status(self, **wanted: Any) -> dict[str, Any]:
        def reached() -> dict[str, Any]:
            if not wanted.items() <= (now := self.status()).items():
                raise NotYet(f"the status is {now}")
            return now

        return dict(wait_for(f"the status {wanted}", reached, 90, step=0.5))

    def _await_metrics(self, version: int) -> None:
        wait_for(f"feature version {version} at all members", lambda: self.versions() == {version}, 60, step=0.2)
        wait_for("the metric of meta", lambda: {metric(admin, "kdb_meta_upgrade_rollback_possible") for admin in self.meta_admins} ==
                 {version != FINALIZED}, 60, step=0.2)

    def await_waiting(self, reason: str) -> dict[str, Any]:
        """All servers must run, and the cluster must stay at the floor. Returns the status."""
        status = self.await_status(finalized=False, rollback_possible=True, rollback_to=PREVIOUS_RELEASE, feature_version=FLOOR, waits_for=reason)
        self._await_metrics(FLOOR)
        family = f'kdb_meta_upgrade_waiting{{reason="{reason}"}}'
        wait_for(family, lambda: sum(metric(admin, family) for admin in self.meta_admins) == 1, 60, step=0.2)
        return status

    def await_finalized(self) -> None:
        self.await_status(finalized=True, rollback_possible=False, rollback_to="", feature_version=FINALIZED, waits_for="")
        self._await_metrics(FINALIZED)

    def finalize(self) -> None:
        self.ctl(*FINALIZE)
        self.await_finalized()
