"""Locks and rate limiters of the redis-py that pip installs today, by clients of two proxies."""

import asyncio
import concurrent.futures
import time

from e2e import harness
from e2e.clients import packages
from e2e.harness.cluster import Cluster, Failure, wait_for

redis = None  # main() installs it
SOCKET_S = 20
DAY_MS = 86_400_000

# KEYS: the counter. ARGV: the limit, the window in ms. Returns whether the call is allowed, and else for how long it is not.
FIXED_WINDOW = """
local count = redis.call('INCR', KEYS[1])
if count == 1 then
  redis.call('PEXPIRE', KEYS[1], ARGV[2])
end
if count > tonumber(ARGV[1]) then
  return {0, redis.call('PTTL', KEYS[1])}
end
return {1, 0}
"""

# The same arguments. The last window counts as far as it still overlaps with the time just past. Its keys have names that only the
# script knows.
SLIDING_WINDOW = """
local time, size = redis.call('TIME'), tonumber(ARGV[2])
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local window = math.floor(now / size)
local current = KEYS[1] .. ':' .. window
local before = redis.call('GET', KEYS[1] .. ':' .. (window - 1)) or 0
local used = (redis.call('GET', current) or 0) + before * (1 - now % size / size)
if used >= tonumber(ARGV[1]) then
  return 0
end
redis.call('INCR', current)
redis.call('PEXPIRE', current, 2 * size)
return 1
"""


def expect(what, got, want):
    if got != want:
        raise Failure(f"{what}: {got!r}, not {want!r}")


def expect_error(what, error, call):
    try:
        got = call()
    except error:
        return
    raise Failure(f"{what}: {got!r}, not {error.__name__}")


def one_lock(client, other):
    lock, rival = client.lock("lock", timeout=100), other.lock("lock", timeout=100)
    expect("acquire", lock.acquire(), True)
    expect("of another", (rival.acquire(blocking=False), rival.acquire(blocking_timeout=0.1)), (False, False))
    expect("locked, owned", (rival.locked(), lock.owned(), rival.owned()), (True, True, False))
    expect("extend", (lock.extend(500), 500_000 < client.pttl("lock") <= 600_000), (True, True))
    expect("extend to", (lock.extend(50, replace_ttl=True), client.pttl("lock") <= 50_000), (True, True))
    expect("reacquire", (lock.reacquire(), 50_000 < client.pttl("lock") <= 100_000), (True, True))
    for what, call in (("release", rival.release), ("extend", lambda: rival.extend(1)), ("reacquire", rival.reacquire)):
        rival.local.token = b"not the token"
        expect_error(f"{what} by another", redis.exceptions.LockNotOwnedError, call)
    client.script_flush()
    lock.release()
    expect("after the release", (rival.locked(), client.exists("lock")), (False, 0))
    expect_error("release again", redis.exceptions.LockError, lock.release)


def lost_lock(client, other):
    """The time of a lock is up, and another client takes it."""
    lock, rival = client.lock("lost", timeout=0.1), other.lock("lost", timeout=10)
    expect("acquire", (lock.acquire(), rival.acquire(blocking_timeout=SOCKET_S)), (True, True))
    expect_error("release of a lost lock", redis.exceptions.LockNotOwnedError, lock.release)
    expect("it belongs to the other one", rival.owned(), True)
    rival.release()


def waiting(client, other, pool):
    lock = client.lock("awaited", timeout=30)
    lock.acquire()
    waiter = pool.submit(other.lock("awaited", timeout=1, thread_local=False).acquire, blocking_timeout=SOCKET_S)
    time.sleep(0.3)
    expect("it waits", waiter.done(), False)
    lock.release()
    expect("until the release", waiter.result(SOCKET_S), True)


def exclusion(clients, pool):
    """Nobody else changes a value between its holder's GET and SET."""
    rounds, workers = 15, 4
    clients[0].set("count", 0)

    def work(client):
        for _ in range(rounds):
            with client.lock("guard", timeout=30, sleep=0.002, blocking_timeout=SOCKET_S):
                client.set("count", int(client.get("count")) + 1)

    for done in [pool.submit(work, clients[i % len(clients)]) for i in range(workers)]:
        done.result(3 * SOCKET_S)
    expect("the count", clients[1].get("count"), b"%d" % (rounds * workers))


def answer(call):
    """Its result in a tuple; None while a shard group has no leader."""
    try:
        return (call(),)
    except redis.ResponseError as e:
        if not str(e).startswith(("UNKNOWN", "TIMEOUT")):
            raise
        return None


def fail_over(cluster, client, other):
    """A lock outlives the leader that gave it."""
    lock, rival = client.lock("kept", timeout=300), other.lock("kept", timeout=300)
    expect("acquire", lock.acquire(), True)
    cluster.kill([cluster.leader()["name"]])
    taken = wait_for("an answer after the fail-over", lambda: answer(lambda: rival.acquire(blocking=False)), 60)
    expect("of another after the fail-over", taken, (False,))
    lock.release()
    expect("after the release", rival.acquire(blocking=False), True)


def by_pipeline(client, key, limit, window_ms):
    count, _ = client.pipeline().incr(key).pexpire(key, window_ms, nx=True).execute()
    return count <= limit


def by_plain_pipeline(client, key, limit, window_ms):
    count, _ = client.pipeline(transaction=False).incr(key).pexpire(key, window_ms, nx=True).execute()
    return count <= limit


def by_script(client, key, limit, window_ms):
    """EVALSHA, and SCRIPT LOAD when it is not known."""
    allowed, wait_ms = client.register_script(FIXED_WINDOW)(keys=[key], args=[limit, window_ms])
    expect("there is a time to wait", wait_ms > 0, allowed == 0)
    return allowed == 1


def by_sliding_window(client, key, limit, window_ms):
    return client.eval(SLIDING_WINDOW, 1, key, limit, window_ms) == 1


def rate_limit(clients, pool, allow):
    """As many calls as the limit are allowed, at all proxies together, and more when their time has passed."""
    name, limit = allow.__name__, 7
    calls = [pool.submit(allow, clients[i % len(clients)], f"rate:{name}", limit, DAY_MS) for i in range(40)]
    expect(f"calls allowed {name}", sum(call.result(SOCKET_S) for call in calls), limit)
    short = [allow(clients[0], f"short:{name}", 1, 500) for _ in range(2)]
    expect(f"the first call {name}", short[0], True)
    wait_for(f"the next window {name}", lambda: allow(clients[1], f"short:{name}", 1, 500), SOCKET_S)


async def asynchronous(ports):
    """What web applications do with the library's other half."""
    client, other = (redis.asyncio.Redis(port=port, socket_timeout=SOCKET_S) for port in ports)
    async with client, other, client.pubsub(ignore_subscribe_messages=True) as pubsub:
        await pubsub.subscribe("released")
        await pubsub.get_message(timeout=SOCKET_S)  # the confirmation
        async with client.lock("async", timeout=10):
            expect("of another", await other.lock("async", timeout=10).acquire(blocking=False), False)
            async with client.pipeline() as pipeline:
                expect("a transaction", await pipeline.set("async:a", 1).incr("async:a").execute(), [True, 2])
        expect("receivers", await other.publish("released", "async"), 1)
        message = None
        async with asyncio.timeout(SOCKET_S):
            while message is None:
                message = await pubsub.get_message(timeout=1)
        expect("the message", message["data"], b"async")


def main(test):
    global redis
    packages.python(test)
    import redis
    import redis.asyncio
    with Cluster(test.build, test.work / "cluster", proxies=2) as cluster:
        clients = [redis.Redis(port=port, socket_timeout=SOCKET_S) for port in cluster.redis_ports()]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            one_lock(*clients)
            lost_lock(*clients)
            waiting(*clients, pool)
            exclusion(clients, pool)
            for allow in (by_pipeline, by_plain_pipeline, by_script, by_sliding_window):
                rate_limit(clients, pool, allow)
        asyncio.run(asynchronous(cluster.redis_ports()))
        fail_over(cluster, *clients)
        test.say(f"redis-py {redis.__version__}")


if __name__ == "__main__":
    harness.run(main)
