"""After the same commands, INFO has the values of Redis 7.0, except for those that describe the process."""

import contextlib

from e2e import harness
from e2e.differential import differences
from e2e.harness.cluster import Cluster, Failure, wait_for
from e2e.harness.redis_client import Client, Reply, command
from e2e.harness.redis_server import REFERENCE, RedisServer, redis_7_0

WRITES = ("SET string v", "HSET hash f v", "RPUSH list a", "SADD set a", "ZADD zset 1 a", "XADD stream 1-1 f v", "GEOADD geo 1 1 a")
# Each read is sent for its key, and for a missing one.
READS = {
    "string": ("GET {}", "MGET {} {}", "TTL {}", "TYPE {}"),
    "hash": ("HGET {} f", "HMGET {} f g", "HGETALL {}", "HKEYS {}", "HVALS {}", "HLEN {}", "HEXISTS {} f", "HSTRLEN {} f", "HRANDFIELD {}",
             "HSCAN {} 0"),
    "list": ("LLEN {}", "LINDEX {} 0", "LRANGE {} 0 -1", "LPOS {} a", "LPOS {} a COUNT 1"),
    "set": ("SCARD {}", "SISMEMBER {} a", "SMISMEMBER {} a b", "SMEMBERS {}", "SRANDMEMBER {} 2", "SSCAN {} 0"),
    "zset": ("ZCARD {}", "ZSCORE {} a", "ZMSCORE {} a b", "ZRANK {} a", "ZREVRANK {} a", "ZRANGE {} 0 -1", "ZCOUNT {} 0 1", "ZSCAN {} 0"),
    "stream": ("XLEN {}", "XRANGE {} - +"),
    "geo": ("GEOPOS {} a", "GEODIST {} a a", "GEOSEARCH {} FROMLONLAT 1 1 BYRADIUS 1 km"),
}
OTHERS = ("INCR string", "SCRIPT LOAD return(1)", "SET brief v PX 1")
# Each of these gets a connection of its own, which stays open. The pop is not answered.
STAYING = ("SUBSCRIBE channel", "PSUBSCRIBE pattern", "SSUBSCRIBE shard", "CLIENT TRACKING ON BCAST PREFIX p", "BLPOP none 600")
# A proxy counts a command when it is answered, and the polls for our INFO add more.
POLLED = ("total_commands_processed", "total_net_input_bytes")


def play(stack: contextlib.ExitStack, port: int) -> Client:
    client = stack.enter_context(Client(port))
    client.run("CONFIG", "RESETSTAT")
    reads = [form.replace("{}", name) for key, forms in READS.items() for form in forms for name in (key, "none")]
    for line in (*WRITES, *reads, *OTHERS):
        client.run(*line.split())
    return client


def info_of(client: Client) -> Reply:
    return client.run_typed("INFO")


def main(test):
    with Cluster(test.build, test.work / "cluster", proxies=1) as cluster, \
            RedisServer(redis_7_0(), test.work / "redis", REFERENCE) as redis, contextlib.ExitStack() as stack:
        ports = (cluster.redis_ports()[0], redis.port)
        clients = [play(stack, port) for port in ports]
        first = [differences.info_sections(info_of(client))["Stats"] for client in clients]
        for name in POLLED:
            if first[0][name] != first[1][name]:
                raise Failure(f"{name}: {first[0][name]}, not {first[1][name]}")
        for port in ports:
            for line in STAYING:
                stack.enter_context(Client(port)).send(command(*line.split()))

        def agree() -> bool:
            unequal = differences.unequal_info(*map(info_of, clients), differences.INFO_OWN_VALUES + POLLED)
            test.say("; ".join(unequal) or "all values are equal")
            return not unequal

        wait_for("the values of Redis in INFO", agree, 20, step=0.5)


if __name__ == "__main__":
    harness.run(main)
