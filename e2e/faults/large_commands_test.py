"""Random large commands of every family keep a kv server within the default pod's memory, with warm caches and an event stream.

Each server has a control group of 512 MiB, if this machine permits one. A command that is refused is sent again with fewer elements,
so the test finds nearly the largest one that runs. Eight connections then send that one at the same time."""

import concurrent.futures
import contextlib
import itertools
import random
import socket
import threading

from e2e.bench import cgroup
from e2e.faults import large_commands
from e2e.harness import instrumented, run
from e2e.harness.cluster import PATIENCE_S, SLOW_TICKS, Failure, wait_for
from e2e.harness.deployment import Deployment, await_probe, await_replicas, kill
from e2e.harness.pod import POD_MIB, PeakMemory, fill_caches
from e2e.harness.redis_client import Client, ErrorReply, command

PLAIN, STREAMED, WARM = 0, 3, 1  # databases
LIMITS = (b"op-memory", b"too large", b"steps", b"MiB", b"instruction")  # an error has to name one of these
SHRINK, MOST_TRIES = 0.75, 12
DRAWS_OF_QUICK_RUN = 4
CONNECTIONS = 8
IN_POD = ["env", f"KDB_MEMORY_LIMIT={POD_MIB}MiB"]


class Pods(Deployment):
    """Gives each kv server its control group, which ends with `undo`."""

    def __init__(self, test, undo):
        self.undo = undo
        super().__init__(test)

    def server(self, kind, name, disk_limit=100):
        server = super().server(kind, name, disk_limit)
        server.wrapper = IN_POD
        server.flags += {"kv": [SLOW_TICKS], "proxy": [f"--deadline={PATIENCE_S}s"]}.get(kind, [])
        if kind == "kv" and instrumented.SLOWDOWN == 1:
            try:
                group = self.undo.enter_context(cgroup.limited(POD_MIB, name=name))
                server.wrapper = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group.path / "cgroup.procs")]
            except cgroup.Unavailable as error:
                self.test.say(f"the memory of {name} is only sampled: {error}")
        return server


@contextlib.contextmanager
def subscriber(client, port):
    """Reads all keyspace notifications. The proxy may disconnect it for being slow."""
    def drain():
        with contextlib.suppress(ConnectionError):
            while listener.recv(1 << 20):
                pass

    client.run("CONFIG", "SET", "notify-keyspace-events", "KEA")
    with socket.create_connection(("127.0.0.1", port)) as listener:
        listener.sendall(command("PSUBSCRIBE", "*"))
        thread = threading.Thread(target=drain)
        thread.start()
        try:
            yield
        finally:
            with contextlib.suppress(OSError):  # it is closed already
                listener.shutdown(socket.SHUT_RDWR)
            thread.join()
    client.run("CONFIG", "SET", "notify-keyspace-events", "")


def errors_of(client, commands):
    return [reply for reply in client.pipeline(commands) if isinstance(reply, ErrorReply)]


def largest_accepted(client, case, times):
    """Returns the number of elements, which is 0 if the command was always refused. It sends the command `times` times in a row."""
    setup = iter(case.setup)
    while part := list(itertools.islice(setup, 20)):
        if errors := errors_of(client, part):
            raise Failure(f"the setup failed: {errors[0][:300]}")
    count, before = case.count, None
    for _ in range(MOST_TRIES):
        if count == 0 or (commands := case.make(count)) == before:
            break
        if not (errors := errors_of(client, commands * times)):
            return count
        if not any(word in errors[0] for word in LIMITS):
            raise Failure(f"the error names no limit: {errors[0][:300]}")
        count, before = int(count * SHRINK), commands
    return 0


def send_together(port, database, commands):
    """Returns the first error of each connection that has got one. The commands of the others may be its cause."""
    data, ready = b"".join(command(*args) for args in commands), threading.Barrier(CONNECTIONS, timeout=PATIENCE_S)

    def send(_):
        with Client(port, instrumented.seconds(2 * PATIENCE_S)) as client:
            client.run("SELECT", database)
            ready.wait()
            client.send(data)
            return [reply[:80] for reply in (client.raw_reply() for _ in commands) if reply.startswith(b"-")][:1]

    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        return [error for errors in pool.map(send, range(CONNECTIONS)) for error in errors]


def measured(pods, title, work):
    """Runs `work`, and returns the title if a server has needed too much memory."""
    servers = [*pods.groups[1], *pods.proxies]
    with PeakMemory({server.name: server.process.pid for server in servers}) as peak:
        try:
            result = work()
            await_replicas(pods.groups[1])
        except (Failure, OSError) as error:
            ended = [server.name for server in servers if server.ended_by_itself()]
            raise Failure(f"{title}: {error}; ended: {ended}; peaks in MiB: {peak.mib}") from error
    pods.test.say(f"{title}: {result}; peaks in MiB: {peak.mib}")
    pods.test.summary["peak_mib"] = max(pods.test.summary.get("peak_mib", 0), *peak.mib.values())
    return [title] if max(peak.mib.values()) > instrumented.memory(POD_MIB) else []


def play(pods, client, name, seed, together):
    rng = random.Random(f"{name} {seed}")
    database = STREAMED if name == "keys_with_events" else rng.choice([PLAIN, STREAMED])
    times, notifies = rng.choice([1, 2]), rng.random() < 0.25
    client.run("SELECT", database)
    case = large_commands.families(client)[name](rng)

    def work():
        with subscriber(client, pods.proxies[0].port) if notifies else contextlib.nullcontext():
            count = largest_accepted(client, case, times)
            errors = send_together(pods.proxies[0].port, database, case.make(count)) if together and count else []
            if len(errors) == CONNECTIONS:
                raise Failure(f"no connection of {CONNECTIONS} has succeeded: {errors}")
            if case.expires:
                wait_for("the expiry", lambda: int(client.run("DBSIZE")[1:]) <= (database == STREAMED), PATIENCE_S, step=0.1)
        client.run("FLUSHDB")
        client.run("DBSIZE")  # waits until the writes have reached the engine
        return f"{count} of {case.count} run" + f", also from {CONNECTIONS} connections with the errors {errors}" * together

    return measured(pods, f"{name}:{seed}, database {database}, {times}x{', notified' * notifies}: {case.title}", work)


def draws(test, names):
    """Returns each draw's family and number, and whether several connections send it. That takes long, so a quick run does it once."""
    if test.args.cases:
        return [(*case.split(":"), True) for case in test.args.cases]
    drawn = names * test.args.rounds if test.args.rounds else test.random.sample(names[1:], DRAWS_OF_QUICK_RUN) + names[:1]
    return [(name, test.random.randrange(1 << 20), test.args.rounds > 0 or name == names[0]) for name in drawn]


def stays_within_memory(test):
    with contextlib.ExitStack() as undo, Pods(test, undo) as pods:
        pods.add_group(test.args.replicas, "0-1023")
        await_probe(pods.proxies, "/readyz")
        with Client(pods.proxies[0].port, instrumented.seconds(2 * PATIENCE_S)) as client:
            if errors := errors_of(client, [("SELECT", STREAMED), ("CONFIG", "SET", "notify-keyspace-stream", "events CLASSES An"), ("SELECT", WARM)]):
                raise Failure(f"cannot set the rule: {errors}")
            fill_caches(client)
            over = [title for draw in draws(test, list(large_commands.families(client))) for title in play(pods, client, *draw)]
            kill(pods.groups[1])
            for server in pods.groups[1]:
                server.start()
            over += measured(pods, "a restart", lambda: (await_probe(pods.groups[1], "/readyz"), client.run("DBSIZE"))[1])
    if over:
        raise Failure(f"more than {POD_MIB} MiB: {over}")


def add_arguments(parser):
    parser.add_argument("--rounds", type=int, default=0, help=f"draws from each family this often; by default, from {DRAWS_OF_QUICK_RUN + 1} once")
    parser.add_argument("--replicas", type=int, default=1)
    parser.add_argument("--cases", nargs="+", metavar="FAMILY:NUMBER", help="repeats these draws, as the output names them")


if __name__ == "__main__":
    run(stays_within_memory, add_arguments)
