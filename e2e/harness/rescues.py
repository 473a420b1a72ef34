"""What the tests of rescues share: the command, and what must hold after it."""

import datetime
import itertools
import signal
import subprocess
import time
from collections.abc import Iterable, Sequence
from typing import Any

from e2e.harness.cluster import Failure, die_with_parent, fetch, wait_for
from e2e.harness.deployment import SLOTS, Deployment, Server, addresses, await_replicas, slots_in
from e2e.harness.ledger import Ledger
from e2e.harness.two_groups import expect

ACCEPT = "--accept-data-loss"
# The report's time is a second early, so the load must run longer than that before a loss.
LOAD_S = 1.5


def seconds_of(text: str | None) -> float:
    """An unknown time is 0."""
    return datetime.datetime.fromisoformat(text).timestamp() if text else 0


def await_load(ledger: Ledger, *groups: Sequence[Server]) -> None:
    """Returns when these members have the writes of LOAD_S. On a busy machine, a follower may be a second behind."""
    ledger.await_writes(LOAD_S)
    for members in groups:
        await_replicas(members)


def rescue_args(cluster: Deployment, lost: Iterable[int], *targets: int) -> list[str]:
    (scratch := cluster.dir / "scratch").mkdir(exist_ok=True)
    return ["rescue", ",".join(map(str, lost)), "--scratch", str(scratch),
            *(f"--to={gid}={addresses(cluster.groups[gid])}" for gid in targets)]


def await_no_leader(cluster: Deployment, *gids: int) -> None:
    wait_for(f"groups {gids} without a leader", lambda: set(gids) <= set(cluster.ask("status")["without_leader"]), 30, step=0.2)


def await_fenced(servers: Sequence[Server]) -> None:
    for server in servers:
        wait_for(f"the fence of {server.name}", lambda s=server: "abandoned" in fetch(s.admin, "/readyz")[1], 30, step=0.1)
        expect(f"{server.name} is ready", server.answers("/readyz"), False)


class Background:
    """A kdbctl that the test may kill."""

    _numbers = itertools.count()

    def __init__(self, cluster: Deployment, *args: Any) -> None:
        self.log = cluster.dir / f"kdbctl-{next(self._numbers)}.out"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(cluster.argv(*args), stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)

    def says(self, words: str) -> "Background":
        def said() -> bool:
            ended = self.process.poll() is not None
            if words in (text := self.log.read_text()):
                return True
            if ended:
                raise Failure(f"kdbctl ended without saying {words!r}: {text}")
            return False

        wait_for(f"{words!r} in {self.log}", said, 90, step=0.002)
        return self

    def end(self, number: signal.Signals = signal.SIGKILL) -> None:
        self.process.send_signal(number)
        self.process.wait(30)

    def succeeds(self) -> None:
        wait_for(f"the end of kdbctl, see {self.log}", lambda: self.process.poll() is not None, 120)
        if self.process.returncode != 0:
            raise Failure(f"kdbctl ended with {self.process.returncode}: {self.log.read_text()}")


def check_owners(cluster: Deployment) -> None:
    """By the groups' own records, each slot has one owner. The catalog names the same one."""
    def agree() -> bool:
        held = sorted((slot, m["group"]) for m in cluster.ask("status")["members"] if m["role"] == "leader" for slot in slots_in(m["slots"]))
        listed = sorted((slot, g["gid"]) for g in cluster.ask("shard", "query") for r in g["slots"] for slot in range(r["first"], r["last"] + 1))
        return held == listed and len(held) == SLOTS

    wait_for("one owner for each slot", agree, 20, step=0.2)


def check_end(cluster: Deployment, lost: Iterable[int]) -> dict[str, Any]:
    """Returns the report."""
    # Any meta server may answer, so a second call could return an older catalog.
    status = wait_for("the end of the rescue", lambda: (now := cluster.ask("status"))["rescue"] is None and now, 10, step=0.1)
    report: dict[str, Any] = status["last_rescue"]
    expect("the rescued groups", [group["gid"] for group in report["groups"]], sorted(lost))
    expect("they are retired", set(lost) <= set(status["retired"]) & set(status["abandoned"]), True)
    check_owners(cluster)
    expect("kdbctl compare", {group["result"] for group in cluster.ask("compare")}, {"equal"})
    return report


def check_writes(ledger: Ledger, report: dict[str, Any], abandoned: float) -> int:
    """Returns how many acknowledged writes are lost. No write after `abandoned` may be."""
    parts = [part for part in report["parts"] if part["source"] != "KEPT"]
    times = {slot: seconds_of(part["whole_until"]) for part in parts for slot in slots_in(part["slots"])}
    expect("the report's time is the earliest", all(seconds_of(report["whole_until"]) <= at for at in times.values()), True)
    lost = ledger.check(times, abandoned)
    ledger.cluster.test.add(acknowledged=sum(len(writer.acknowledged) for writer in ledger.writers.values()), lost=lost)
    return lost


def check_time(report: dict[str, Any], earliest: float, latest: float) -> None:
    """A time that is far too early would promise nothing."""
    if not earliest <= seconds_of(report["whole_until"]) <= latest:
        raise Failure(f"the report's time is not between {earliest} and {latest}: {report}")


def rescue(cluster: Deployment, ledger: Ledger, lost: Sequence[int], *targets: int, more: Sequence[Any] = ()) -> dict[str, Any]:
    """Rescues groups whose majority is down, while the ledger writes. Returns the report."""
    await_no_leader(cluster, *lost)
    began = time.time()
    cluster.ctl(*rescue_args(cluster, lost, *targets), *more, ACCEPT)
    cluster.test.say(f"groups {lost} are rescued into {targets} after {time.time() - began:.1f} s")
    ledger.await_writes()
    return check_end(cluster, lost)
