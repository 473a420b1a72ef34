"""SCAN returns every key that is there throughout, whatever changes meanwhile, from any proxy, across leader transfers.

Threads write and delete other keys while walks go on; each call of a walk goes to a proxy at random.
"""

from e2e import harness
from e2e.differential.churn import LASTING, Churn, key
from e2e.harness.cluster import Cluster, Failure
from e2e.harness.redis_client import Client, command

PROXIES = 2


class Walker:
    def __init__(self, test, ports):
        self.test = test
        self.random = test.random
        self.connections = [Client(port) for port in ports]

    def walk(self, *options, between=lambda: None):
        """Every key of a whole walk, and the number of its calls."""
        cursor, keys, calls = b"0", [], 0
        while True:
            reply = self.random.choice(self.connections).run_typed("SCAN", cursor, *options)
            if reply.is_error():
                raise Failure(f"SCAN {cursor}: {reply.value}")
            cursor, page = reply.value[0].value, [k.value for k in reply.value[1].value]
            keys += page
            calls += 1
            if not 0 <= int(cursor) < 10 ** 14:
                raise Failure(f"cursor {cursor} has more than 14 digits")
            if cursor == b"0":
                return keys, calls
            between()

    def check(self, what, options, wanted, allowed, between=lambda: None):
        """All of `wanted` come, and nothing that `allowed` denies."""
        keys, calls = self.walk(*options, between=between)
        missing = wanted - set(keys)
        if missing:
            raise Failure(f"{what}: {len(missing)} of {len(wanted)} lasting keys were missed, such as {min(missing)}")
        odd = [k for k in keys if not allowed(k)]
        if odd:
            raise Failure(f"{what}: returned {odd[0]}")
        self.test.add(walks=1, calls=calls, keys=len(keys))
        return calls


def fill(port):
    connection = Client(port)
    connection.run_typed("FLUSHALL")
    names = [key(b"lasting", i) for i in range(LASTING)]
    connection.send(b"".join(command(b"SET", name, b"v") for name in names))
    connection.raw_replies(len(names))
    connection.close()
    return set(names)


def ours(name):
    return name.startswith((b"lasting:", b"passing:"))


def checks(lasting):
    """What, options, the keys that must come, and those that may."""
    sevens = {k for k in lasting if k.endswith(b"7")}
    tagged = {k for k in lasting if b"{42}" in k}
    return [
        ("a plain walk", [], lasting, ours),
        ("COUNT 3", ["COUNT", 3], lasting, ours),
        ("COUNT 500", ["COUNT", 500], lasting, ours),
        ("COUNT of everything", ["COUNT", 1_000_000], lasting, ours),
        ("MATCH of a prefix", ["MATCH", "lasting:*", "COUNT", 100], lasting, lambda k: k.startswith(b"lasting:")),
        ("MATCH of a suffix", ["COUNT", 100, "MATCH", "*7"], sevens, lambda k: k.endswith(b"7")),
        ("MATCH of a hash tag", ["MATCH", "*:{42}:*", "COUNT", 200], tagged, lambda k: b":{42}:" in k),
        ("TYPE string", ["TYPE", "string", "COUNT", 100], lasting, ours),
        ("TYPE and MATCH", ["type", "STRING", "match", "lasting:*7", "count", 300], sevens, lambda k: k.endswith(b"7")),
        ("TYPE hash", ["TYPE", "hash", "COUNT", 1000], set(), lambda k: False),
        ("MATCH of nothing", ["MATCH", "none*", "COUNT", 1000], set(), lambda k: False),
    ]


def transfer(cluster):
    """Hands leadership on, once."""
    state = {"done": False}

    def once():
        if not state["done"]:
            state["done"] = True
            leader = cluster.leader()
            target = next(m for m in cluster.members() if m["id"] != leader["id"] and m["role"] == "follower")
            cluster.ctl_until_done("transfer-leader", "1", str(target["id"]))

    return once


def quiet_walk(walker, lasting):
    """With nobody else at work, each key exactly once."""
    keys, _ = walker.walk("MATCH", "lasting:*", "COUNT", 50)
    if len(keys) != len(set(keys)) or set(keys) != lasting:
        raise Failure(f"a quiet walk returned {len(keys)} keys, {len(set(keys))} different, of {len(lasting)}")


def main(test):
    with Cluster(test.build, test.work / "cluster", proxies=PROXIES) as cluster:
        ports = cluster.redis_ports()
        lasting = fill(ports[0])
        walker = Walker(test, ports)
        quiet_walk(walker, lasting)
        with Churn(ports, lambda: type(test.random)(test.random.randrange(1 << 32))) as churn:
            for what, options, wanted, allowed in checks(lasting):
                walker.check(what, options, wanted, allowed)
            for _ in range(test.args.transfers):
                walker.check("across a transfer", ["COUNT", 30], lasting, ours, between=transfer(cluster))
        churn.check()
        test.add(changes=churn.changes, transfers=test.args.transfers)


if __name__ == "__main__":
    harness.run(main, lambda parser: parser.add_argument("--transfers", type=int, default=3))
