"""Django's cache with its own Redis backend, and sessions that are kept in it. It writes at one proxy and reads at the other."""

from e2e import harness
from e2e.clients import packages
from e2e.harness.cluster import Cluster, Failure, wait_for


def expect(what, got, want):
    if got != want:
        raise Failure(f"{what}: {got!r}, not {want!r}")


def configure(ports):
    """As in a settings.py. Django writes at the first location, and reads at the others."""
    from django.conf import settings

    settings.configure(
        SECRET_KEY="of no use elsewhere",
        SESSION_ENGINE="django.contrib.sessions.backends.cache",
        CACHES={"default": {
            "BACKEND": "django.core.cache.backends.redis.RedisCache",
            "LOCATION": [f"redis://127.0.0.1:{port}" for port in ports],
            "KEY_PREFIX": "site",
            "OPTIONS": {"socket_timeout": 20},
        }})


def values(cache):
    value = {"name": "Zoë", "numbers": [1, 2.5, None], "bytes": b"\x00\xff"}
    cache.set("a", value)
    expect("get", cache.get("a"), value)
    expect("get of nothing", (cache.get("none"), cache.get("none", "default")), (None, "default"))
    expect("add", (cache.add("a", 1), cache.add("b", 1), cache.get("b")), (False, True, 1))
    expect("has_key", (cache.has_key("a"), "none" in cache), (True, False))
    expect("get_or_set", (cache.get_or_set("c", lambda: 5), cache.get_or_set("c", 6)), (5, 5))
    expect("incr, decr", (cache.incr("b"), cache.incr("b", 10), cache.decr("b", 2)), (2, 12, 10))
    try:
        cache.incr("none")
    except ValueError:
        pass
    else:
        raise Failure("incr of nothing gave no error")
    expect("delete", (cache.delete("a"), cache.delete("a")), (True, False))
    cache.set("v", "old", version=1)
    expect("versions", (cache.incr_version("v"), cache.get("v"), cache.get("v", version=2)), (2, None, "old"))


def many(cache):
    data = {f"many:{i}": i for i in range(200)}
    expect("set_many", cache.set_many(data, timeout=100), [])
    expect("get_many", cache.get_many([*data, "none"]), data)
    cache.delete_many(list(data)[:-1])
    expect("delete_many", cache.get_many(data), {"many:199": 199})


def timeouts(cache, client):
    def ttl(key):
        return client.ttl(cache.make_key(key))

    cache.set("t", 1)
    expect("the default", 200 < ttl("t") <= 300, True)
    expect("touch", (cache.touch("t", 1000), 900 < ttl("t") <= 1000, cache.touch("none", 1)), (True, True, False))
    expect("touch for ever", (cache.touch("t", None), ttl("t")), (True, -1))
    cache.set("t", 1, timeout=0)
    expect("no time at all", (cache.get("t"), cache.add("t", 1, timeout=0), cache.get("t")), (None, True, None))
    cache.set("t", 1, timeout=None)
    expect("for ever", ttl("t"), -1)
    cache.set_many({"t": 1, "u": 2}, timeout=1)
    wait_for("they expire", lambda: not cache.get_many(["t", "u"]), 20)


def sessions():
    from django.contrib.sessions.backends.cache import SessionStore

    session = SessionStore()
    session["user"] = 7
    session.save()
    first = session.session_key
    expect("the session", SessionStore(first)["user"], 7)
    session.cycle_key()
    expect("after a login", (session.session_key != first, SessionStore(session.session_key)["user"]), (True, 7))
    expect("the old key", SessionStore(first).exists(first), False)
    session.flush()
    expect("after the logout", SessionStore(session.session_key).get("user"), None)


def main(test):
    packages.python(test)
    import django
    import redis

    with Cluster(test.build, test.work / "cluster", proxies=2) as cluster:
        ports = cluster.redis_ports()
        configure(ports)
        from django.core.cache import cache

        values(cache)
        many(cache)
        timeouts(cache, redis.Redis(port=ports[0], socket_timeout=20))
        sessions()
        expect("clear", (cache.clear(), cache.get("b")), (True, None))
        test.say(f"Django {django.__version__}, redis-py {redis.__version__}")


if __name__ == "__main__":
    harness.run(main)
