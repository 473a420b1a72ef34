"""A standalone starts on the directory and the redis.conf of a Redis. It serves all of the dump or nothing, and never changes it."""


from e2e.harness import instrumented, run
from e2e.harness.backups import expect_keys, fill, keys_of
from e2e.harness.cluster import Failure, free_ports, wait_for
from e2e.harness.redis_client import Client
from e2e.harness.redis_server import RedisServer, redis_7_4
from e2e.harness.standalone import Standalone, files_of
from e2e.harness.two_groups import OK, expect


def dump_of_redis(folder):
    """Leaves the files of a Redis that used both kinds of persistence, and returns its keys."""
    folder.mkdir()
    with RedisServer(redis_7_4(), folder, {"appendonly": "yes"}) as redis, Client(redis.port, 30) as client:
        fill(client, elements=20)
        expect("SAVE", client.run("SAVE"), OK)
        return keys_of(client)


def refusals(test, port, folder):
    before = files_of(folder)
    Standalone(test, folder.name, port).refused("move appendonlydir away")
    expect("the files after a refusal", files_of(folder), before)
    (folder / "appendonlydir").rename(test.work / "appendonlydir")

    dump = folder / "dump.rdb"
    whole = dump.read_bytes()
    unknown_type = b"REDIS0099\xfe\x00\x7b\x01k\x01v\xff" + bytes(8)
    for content, words in ((whole[:-20], "truncated"), (whole[:-1] + bytes([whole[-1] ^ 1]), "checksum"), (unknown_type, "a type from after")):
        dump.write_bytes(content)
        node = Standalone(test, folder.name, port)
        code, last = node.exit_code(), node.output().splitlines()[-1]
        if code != 1 or words not in last or "dump.rdb was not imported" not in last:
            raise Failure(f"no refusal with {words!r}: {node.output()}")
        expect("the dump and the servers' folders", (dump.read_bytes(), (folder / "kv").exists()), (content, False))
    dump.write_bytes(whole)


def killed_import(test, port, folder):
    """In place of kdb-backup, it finds a program that does not end. So the import cannot end before the kill."""
    (programs := test.work / "programs").mkdir()
    for name in ("kdb-meta", "kdb-kv", "kdb-proxy"):
        (programs / name).symlink_to(test.build / "bin" / name)
    (programs / "kdb-backup").write_text("#!/bin/sh\nexec sleep 600\n")
    (programs / "kdb-backup").chmod(0o755)
    node = Standalone(test, folder.name, port, "--binaries", programs)
    wait_for("the import's kv server", (folder / "kv/birth").exists, instrumented.seconds(30))
    node.kill()
    expect("the state after the kill", node.state().get("importing"), True)


def replace_redis(test):
    port, folder = free_ports(1), test.work / "redis"
    keys = dump_of_redis(folder)
    refusals(test, port, folder)
    killed_import(test, port, folder)

    conf = test.work / "redis.conf"
    conf.write_bytes(b"# saved on Windows\r\nrequirepass 'a b'\r\nnotify-keyspace-events Ex\r\nappendonly yes\r\n")
    node = Standalone(test, folder.name, port, conf=conf)
    with wait_for("the port", node.client, instrumented.seconds(60)) as client:
        expect("AUTH", client.run("AUTH", "a b"), OK)
        expect_keys("as soon as the port is open", keys_of(client), keys)
    with node:
        _, events, _ = node.run(["AUTH", "a b"], ["CONFIG", "GET", "notify-keyspace-events"], ["FLUSHALL"])
        expect("key events", events[1], b"xE")
    with Standalone(test, folder.name, port) as node:
        expect("keys after FLUSHALL and a restart", node.run(["DBSIZE"]), [b":0"])
        expect("the log names the dump", "dump.rdb is not read" in node.output(), True)
    expect("folders of unfinished starts", list(folder.glob("unfinished-*")), [])


if __name__ == "__main__":
    run(replace_redis)
