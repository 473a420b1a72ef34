"""python-redis-lock, by clients of two proxies. A waiter sleeps in BLPOP, and must wake when the lock is released.

The library's version is the one whose release() deletes the signal right after pushing it. Its waiters have no timeout.
"""

import concurrent.futures
import itertools

from e2e import harness
from e2e.clients import packages
from e2e.harness import instrumented
from e2e.harness.cluster import wait_for
from e2e.harness.two_groups import expect, slot_of, two_groups

NAMES = itertools.count()
ROUNDS = 3
WAITERS = 2
PATIENCE_S = instrumented.seconds(20)


def name_across_groups(prefix):
    """Returns the name of a lock of whose two keys only the one with this prefix is in group 2."""
    return next(str(number) for number in itertools.count() if slot_of(f"{prefix}:{number}") == slot_of("far"))


def await_sleepers(client, count):
    """Returns when the leaders know of the proxy's blocked clients."""
    wait_for(f"{count} blocked clients", lambda: client.info("clients")["blocked_clients"] == count, PATIENCE_S, step=0.005)
    for tag in ("near", "far"):
        client.blpop(f"{{{tag}}}:{next(NAMES)}", 0.001)  # ends after the first tries of those clients
    with client.pubsub() as pubsub:
        pubsub.subscribe(f"fence:{next(NAMES)}")  # is confirmed after their keys
        expect("the confirmation", pubsub.get_message(timeout=PATIENCE_S)["type"], "subscribe")


def hand_over(new_lock, holder, other, name):
    """Each waiter keeps the lock until the test releases it."""
    held = new_lock(holder, name)
    expect("acquire", held.acquire(blocking=False), True)
    with concurrent.futures.ThreadPoolExecutor(WAITERS) as pool:
        waiting = {pool.submit(lock.acquire): lock for lock in (new_lock(other, name) for _ in range(WAITERS))}
        while waiting:
            await_sleepers(other, len(waiting))
            held.release()
            woken, _ = concurrent.futures.wait(waiting, PATIENCE_S / 2, concurrent.futures.FIRST_COMPLETED)
            expect(f"the waiters that got the free lock {name}", [task.result() for task in woken], [True])
            held = waiting.pop(woken.pop())
    held.release()


def main(test):
    packages.python(test)
    import redis
    import redis_lock
    with two_groups(test) as cluster:
        never = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
        first, second = (redis.Redis(port=port, socket_timeout=PATIENCE_S, retry=never) for port in cluster.redis_ports())
        for name in ("{near}", "{far}", *map(name_across_groups, ("lock", "lock-signal"))):
            for waiters_proxy in (first, second) * ROUNDS:
                hand_over(redis_lock.Lock, first, waiters_proxy, name)
        test.say(f"python-redis-lock {redis_lock.__version__}")


if __name__ == "__main__":
    harness.run(main)
