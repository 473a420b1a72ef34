"""A Redis Cluster of three primaries, as processes of the test's own."""

import contextlib
import pathlib
from collections.abc import Iterator, Sequence

from e2e.features.replication import PRIMARY, apply
from e2e.harness.cluster import free_ports, wait_for
from e2e.harness.redis_client import Client, ErrorReply
from e2e.harness.redis_server import RedisServer

RANGES = ((0, 5000), (5001, 11000), (11001, 16383))


@contextlib.contextmanager
def redis_cluster(program: pathlib.Path, folder: pathlib.Path) -> Iterator[list[int]]:
    """Yields the ports of the primaries."""
    first = free_ports(2 * len(RANGES))
    ports = [first + 2 * n for n in range(len(RANGES))]
    with contextlib.ExitStack() as stack:
        clients = []
        for epoch, (port, slots) in enumerate(zip(ports, RANGES), 1):
            settings = {**PRIMARY, "cluster-enabled": "yes", "cluster-port": port + 1}
            stack.enter_context(RedisServer(program, folder / str(port), settings, port))
            clients.append(stack.enter_context(Client(port)))
            apply(clients[-1], [("CLUSTER", "SET-CONFIG-EPOCH", epoch), ("CLUSTER", "ADDSLOTSRANGE", *slots)])
        apply(clients[0], [("CLUSTER", "MEET", "127.0.0.1", port, port + 1) for port in ports[1:]])
        wait_for("the Redis Cluster", lambda: all(b"cluster_state:ok" in client.run("CLUSTER", "INFO") for client in clients), 30)
        yield ports


def run_on_owner(primaries: Sequence[Client], *args: object) -> object:
    """Tries the primaries until one has the command's slot."""
    for primary in primaries:
        reply = primary.run(*args)
        if not (isinstance(reply, ErrorReply) and reply.startswith(b"-MOVED")):
            break
    return reply
