"""Scripts that write nothing leave the Raft log alone, and their clients notice no difference."""

from e2e.harness import run
from e2e.harness.cluster import wait_for
from e2e.harness.two_groups import OK, CheckingClient, expect, two_groups

RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"
CALLS = 500


def tries(cluster):
    return cluster.metric(cluster.names("proxy")[0], "kdb_proxy_script_tries_total")


def warm_up(cluster, client, *call):
    """Returns once the call is always tried as a read. A new group needs a moment to reach that apply level."""
    def all_tried():
        before = tries(cluster)
        for _ in range(40):
            client.run(*call)
        return tries(cluster) == before + 40

    wait_for("tries", all_tried, 20)


def log_stays(test, cluster, client):
    digest = client.run("SCRIPT", "LOAD", RELEASE)
    client.run("FUNCTION", "LOAD", f"#!lua name=locks\nredis.register_function('release', function(KEYS, ARGV) {RELEASE} end)")
    for gid, key in ((1, "near"), (2, "far")):
        leader = cluster.leader(gid)["name"]
        for script in (("EVAL", RELEASE), ("EVALSHA", digest), ("FCALL", "release")):
            client.check(f"SET {key} mine", OK)
            warm_up(cluster, client, *script, 1, key, "other")
            before = cluster.metric(leader, "kdb_raft_commit_index")
            for _ in range(CALLS):
                expect("another's release", client.run(*script, 1, key, "other"), b":0")
            entries = cluster.metric(leader, "kdb_raft_commit_index") - before
            test.say(f"{CALLS} calls of {script[0]} in group {gid}: {entries:.0f} entries")
            expect(f"{entries} entries are only the leader's own", entries < CALLS / 10, True)
            mine = (*script, 1, key, "mine")
            expect("releases in a pipeline", client.pipeline([mine, ("GET", key), mine]), [b":1", None, b":0"])


def messages(cluster, client):
    """Only the call that takes the branch publishes, and it does so once."""
    script = "if ARGV[1] then redis.call('publish', 'news', ARGV[1]) end return 0"
    with CheckingClient(cluster, 1) as subscriber:
        subscriber.run("SUBSCRIBE", "news")
        warm_up(cluster, client, "EVAL", script, 1, "far")
        for word in (b"one", b"two"):
            client.run("EVAL", script, 1, "far", word)
            expect("a script's message", subscriber.reply(), [b"message", b"news", word])


def tracking(cluster, client):
    script = "return redis.call('strlen', ARGV[1])"
    call = ("EVAL", script, 1, "near", "undeclared")
    with CheckingClient(cluster, 0) as cache:
        warm_up(cluster, cache, *call)
        cache.run("HELLO", 3)
        cache.check("CLIENT TRACKING ON", OK)
        before = tries(cluster)
        expect("a tracked call", cache.run(*call), b":0")
        expect("tries", tries(cluster), before + 1)
        client.check("SET undeclared 1", OK)
        expect("an invalidation", cache.reply(), [b"invalidate", [b"undeclared"]])


def diagnostics(cluster, client):
    """A script that is tried and then logged counts as one command."""
    warm_up(cluster, client, "EVAL", RELEASE, 1, "near", "other")
    client.check("SET near mine", OK)
    client.check("CONFIG SET slowlog-log-slower-than 0", OK)
    client.check("SLOWLOG RESET", OK)
    with CheckingClient(cluster, 0) as monitor:
        monitor.check("MONITOR", OK)
        for value in ("other", "mine"):
            client.run("EVAL", RELEASE, 1, "near", value)
        client.check("ECHO end", b"end")
        expect("MONITOR", [monitor.reply().split()[-1] for _ in range(3)], [b'"other"', b'"mine"', b'"end"'])
    slow = [entry[3][-1] for entry in client.run("SLOWLOG", "GET", 100) if entry[3][0] == b"EVAL"]
    expect("the slow log", slow, [b"mine", b"other"])


def main(test):
    with two_groups(test) as cluster, CheckingClient(cluster, 0) as client:
        log_stays(test, cluster, client)
        messages(cluster, client)
        tracking(cluster, client)
        diagnostics(cluster, client)


if __name__ == "__main__":
    run(main)
