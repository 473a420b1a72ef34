"""How the tool reaches its source, and what it does when it loses the source or its own place."""

from e2e.features.replication import info, offset_of
from e2e.follow.stage import Stage, run_scenes
from e2e.follow.tool import DIFFERENT, NEEDS_RESTART, STOPPED
from e2e.harness.cluster import free_ports, metric, wait_for
from e2e.harness.redis_client import command
from e2e.harness.redis_server import redis_7_4, valkey_9
from e2e.harness.secure_cluster import SecureCluster
from e2e.harness.two_groups import expect

RIGHTS = "~* +@read +@connection +info +time +psync +replconf +function|list +cluster|slots +cluster|nodes"


def tls_and_users(plain):
    cluster = plain.stack.enter_context(SecureCluster(plain.test, "secure", tls="off", proxies=2))
    stage, certs, port = Stage(plain.test, cluster), cluster.certs / "clients", free_ports(1)
    stage.numbers = plain.numbers
    with stage.scene():
        source = stage.source(valkey_9(), tls_port=port, tls_cert_file=certs / "tls.crt", tls_key_file=certs / "tls.key",
                              tls_auth_clients="no", repl_diskless_sync="yes")
        source.do(f"ACL SETUSER mover on >s3cret@/ {RIGHTS}")
        source.repeat(2000, "'set', n, string.rep(n, 20)")
        stage.ours.do("ACL SETUSER loader on >other ~* +@all")
        url = f"rediss://mover:s3cret%40%2F@127.0.0.1:{port}"
        stage.follow(url).ends(STOPPED, "certificate")
        tool = stage.caught_up(url, "--from-cacert", cluster.ca, "--cacert", cluster.ca, "--user", "loader", KDB_PASSWORD="other")
        source.repeat(2000, "'append', n, 'x'")
        stage.finish(source, tool)
        denied = [entry[entry.index(b"object") + 1] for entry in source.run("ACL", "LOG")]
        expect("the source's denials, but for the look at its settings", [name for name in denied if name != b"config|get"], [])
        expect("the password in the output", "s3cret" in tool.output(), False)


def broken_link(stage):
    """After a partial resynchronization, the source does not repeat its SELECT."""
    source = stage.source(redis_7_4())
    tool = stage.caught_up(source)
    source.do("SELECT 11; INCR count")
    for turn in (1, 2):
        source.do("INCR count; CLIENT KILL TYPE replica; MULTI; INCR count; RPUSH list a; EXEC")
        tool.prints("resumed at offset", turn)
    target = stage.connect(stage.ours.port)
    target.do("SELECT 11")
    tool.until("the increments", lambda: target.run("GET", "count") == b"5")
    tool.kill()
    source.do("INCR count")
    stage.finish(source, stage.follow(source))
    expect("snapshots", info(source, "stats")["sync_full"], "1")


def source_fails_over(stage):
    """First by plan, and then because the new primary ends."""
    first = stage.source()
    second = stage.replica_of(first)
    tool = stage.caught_up(second)
    first.do(f"INCR near; INCR far; FAILOVER TO 127.0.0.1 {second.port}")
    wait_for("the fail-over", lambda: info(first, "replication").get("master_link_status") == "up", 30)
    second.do("INCR near; INCR far")
    tool.until("a link to the new primary", lambda: info(second, "replication")["connected_slaves"] == "2")
    second.do("CONFIG SET repl-ping-replica-period 3600")
    stage.drain(second, tool)
    wait_for("the replica", lambda: offset_of(first) == offset_of(second), 30)
    second.send(command("SHUTDOWN", "NOSAVE", "NOW"))
    first.do("REPLICAOF NO ONE; INCR near; INCR far")
    stage.drain(first, tool)
    stage.finish(first, tool)
    expect("the counters", stage.ours.run("MGET", "near", "far"), [b"3", b"3"])


def fail_over_loses_a_write(stage):
    first = stage.source()
    second = stage.replica_of(first)
    tool = stage.caught_up(first)
    second.do("REPLICAOF NO ONE")
    first.do("INCR lost")
    stage.drain(first, tool)
    second.repeat(100, "'incr', 'other'")
    first.do(f"REPLICAOF 127.0.0.1 {second.port}")
    tool.ends(NEEDS_RESTART, "--restart")


def two_primaries(stage):
    first = stage.source()
    second = stage.replica_of(first)
    tool = stage.caught_up(first)
    second.do("REPLICAOF NO ONE; INCR other")
    tool.enter("switch")
    tool.ends(DIFFERENT, f"{second.port} was promoted")


def short_backlog(stage):
    source = stage.source(repl_backlog_size="16kb")
    source.do("SET old 1")
    stage.caught_up(source).kill()
    wait_for("the end of the link", lambda: info(source, "replication")["connected_slaves"] == "0", 30)
    source.do("DEL old")
    source.repeat(500, "'set', n, string.rep('v', 1000)")
    stage.follow(source).ends(NEEDS_RESTART, "backlog", "--restart")
    expect("the target's key", stage.ours.run("GET", "old"), b"1")
    stage.finish(source, stage.follow(source, "--restart"))


def busy_source(stage):
    """It answers -BUSY during a script, which writes more than the backlog holds."""
    source = stage.source(busy_reply_threshold=100, repl_backlog_size="16kb")
    tool = stage.caught_up(source)
    source.do("""EVAL 'local stop = redis.call("time")[1] + 2 repeat until redis.call("time")[1] + 0 >= stop
                       for n = 1, 100 do redis.call("set", n, string.rep("v", 10000)) end' 0""")
    stage.finish(source, tool)


def second_tool(stage):
    """The first tool wakes up with writes that the second has applied."""
    source = stage.source()
    first = stage.caught_up(source)
    with first.frozen():
        source.do("INCR near; INCR far")
        second = stage.caught_up(source)
    first.ends(STOPPED, "another")
    stage.finish(source, second)


def shows_its_lag(stage):
    source, address = stage.source(), f"127.0.0.1:{free_ports(1)}"
    tool = stage.caught_up(source, "--http", address)
    with stage.proxy_frozen():
        source.repeat(100, "'set', n, string.rep('v', 1000)")
        tool.until("a lag", lambda: metric(address, "kdb_import_lag_bytes") > 100_000 and metric(address, "kdb_import_lag_seconds") > 0)
        tool.prints(": lag ")
    tool.until("no lag", lambda: metric(address, "kdb_import_lag_bytes") == 0)


run_scenes([tls_and_users, broken_link, source_fails_over, fail_over_loses_a_write, two_primaries, short_backlog, busy_source,
            second_tool, shows_its_lag])
