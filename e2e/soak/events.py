"""What happens to the cluster in a cycle. An event raises Failure if the run cannot go on, and notes lesser problems."""

import itertools
import time
from collections.abc import Iterator

from e2e.harness import deployment
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.limits import MIB, listed
from e2e.harness.two_groups import OK, slot_of
from e2e.soak import churn
from e2e.soak.servers import LOG_HOLD_MIB, SLOTS, SmallVolumes

_PATIENCE_S = 90
_SNAPSHOT_RETRY_S = 90  # if dead bytes make a snapshot too large for the volume, the member asks for a newer one after this time
_MOST_SENT = 1.2  # times the slot and its writes
_ROOM_WITHIN_S = 30
_FILLER_BYTES = 50_000
_FULL_AFTER_REFUSALS = 5  # in a row, a second apart


def _keys_in(gid: int) -> Iterator[str]:
    return (key for key in churn.keys("filler") if slot_of(key) in SLOTS[gid])


class Events:
    def __init__(self, cluster: SmallVolumes, cache: churn.Cache) -> None:
        self.problems: list[str] = []
        self.writer = churn.Churn(cluster.proxies[0].port, cluster.test.random.random())
        self._cluster, self._cache, self._say = cluster, cache, cluster.test.say
        self._full_times: list[tuple[float, float]] = []

    def excuses(self, moment: float, error: bytes) -> bool:
        """Only an outage as long as the deadline would excuse -TIMEOUT or -UNKNOWN, and no event takes a group's majority.

        "Commands see a failover or a restart of a kv server as a short delay, not as an error" (docs/guarantees.md)."""
        return error.startswith(b"-OOM") and any(start <= moment <= end for start, end in self._full_times)

    def lose_leader(self, gid: int) -> None:
        """Keeps the leader down until it needs a snapshot."""
        victim, key = self._cluster.kill_leader(gid), next(_keys_in(gid))
        for _ in range(2 * LOG_HOLD_MIB):
            self.writer.insist([("SET", key, bytes(MIB))])
            time.sleep(0.25)  # the archiver must not lose its log
        self.writer.insist([("DEL", key)])
        deployment.start([victim])
        wait_for(f"a snapshot at {victim.name}", lambda: victim.metric("kdb_snapshots_installed_total"),
                 _PATIENCE_S + _SNAPSHOT_RETRY_S, step=0.5)
        deployment.await_replicas(self._cluster.groups[gid])
        self._say(f"{victim.name} is back, after fetching {victim.metric('kdb_snapshot_fetched_bytes_total') / MIB:.0f} MiB")

    def migrate_cache(self, to: int) -> None:
        def sent() -> float:
            return sum(server.metric("kdb_move_bytes_total") for server in self._cluster.kv)

        sent_before, written_before = sent(), self._cache.sent_bytes
        size = listed(self._cluster.ctl("database", "list", "--json"))[churn.CACHE_DATABASE]["used_bytes"]
        self._cluster.ctl("shard", "move", to, churn.CACHE_SLOT)
        ratio = (sent() - sent_before) / (size + self._cache.sent_bytes - written_before)
        self._note(f"the migration sent {ratio:.2f} times the cache and its writes", good=0 < ratio <= _MOST_SENT)

    def fill_and_delete(self, gid: int) -> None:
        began = time.monotonic()
        batches = self._fill(gid)
        filled = time.monotonic()
        for names in batches:
            self.writer.insist([("DEL", *names)])
        deleted = time.monotonic()
        self._full_times.append((began, deleted + _ROOM_WITHIN_S))
        if any(moment > filled for moment, _ in self.writer.refusals):
            self._note(f"the full group {gid} refused a deletion", good=False)

        def has_room() -> bool:
            ready = all(server.answers("/readyz") for server in self._cluster.groups[gid])
            return ready and self.writer.client.run("SET", batches[0][0], "", "PX", 1) == OK

        wait_for(f"room in group {gid} after the deletions", has_room, _PATIENCE_S, step=0.5)
        took = time.monotonic() - deleted
        self._note(f"group {gid} had room {took:.0f} s after deleting {len(batches)} MB", good=took <= _ROOM_WITHIN_S)

    def _fill(self, gid: int) -> list[list[str]]:
        """Returns the keys that it may have written, in batches of 1 MB."""
        names = _keys_in(gid)
        batches: list[list[str]] = []
        while True:
            batches.append(list(itertools.islice(names, 1_000_000 // _FILLER_BYTES)))
            if not self._fits(batches[-1]):
                return batches

    def _fits(self, names: list[str]) -> bool:
        writes = [("SET", name, churn.NOISE[self.writer.draw(_FILLER_BYTES)]) for name in names]
        for _ in range(_FULL_AFTER_REFUSALS):
            if (replies := set(self.writer.client.pipeline(writes))) == {OK}:
                self.writer.sent_bytes += len(names) * _FILLER_BYTES
                return True
            self.writer.refusals += [(time.monotonic(), reply) for reply in replies - {OK}]
            time.sleep(1)
        if not any(reply.startswith(b"-OOM") for reply in replies):
            raise Failure(f"filling a disk ended without -OOM: {replies}")
        return False

    def _note(self, text: str, good: bool) -> None:
        self._say(text)
        if not good:
            self.problems.append(text)
