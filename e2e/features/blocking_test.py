"""Blocking commands with two shard groups and two proxies. A waiter gets its element through fail-overs and moves, and a client
that has left takes none."""

import contextlib
import resource
import select
import signal
import socket
import struct
import time

from e2e.harness import instrumented, play_all, run
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.redis_client import command
from e2e.harness.two_groups import OK, SLOTS_PER_DATABASE, CheckingClient, expect, slot_of, two_groups

CROWD = 10_000
SPARE_DESCRIPTORS = 500
QUIET_SECONDS = 1
JOBS = 40
ENTRIES_PER_JOB = 1.5  # leaves room for the groups' own entries
WIDE_ARGUMENTS = 20_000  # such a command moves its client to a spare I/O thread
BYSTANDER_SECONDS = 1  # for two writes while the crowd leaves


class Scene:
    """Has a client of each proxy, and closes every connection at its end."""

    def __init__(self, test, cluster, stack):
        self.test, self.cluster, self.stack = test, cluster, stack
        self.clients = [self.connect(proxy) for proxy in range(2)]
        self.client = self.clients[0]
        for proxy in range(2):
            self.await_blocked(proxy, 0)

    def connect(self, proxy, database=0):
        return self.stack.enter_context(CheckingClient(self.cluster, proxy, database))

    def blocked(self, proxy):
        return int(self.clients[proxy].info("clients")["blocked_clients"])

    def await_blocked(self, proxy, count):
        wait_for(f"{count} blocked clients at proxy {proxy}", lambda: self.blocked(proxy) == count, 30, step=0.005)

    def block(self, line, proxy=1, database=0, behind=b""):
        """Returns a new client that is blocked in the command. `behind` follows the command in its pipeline."""
        waiter, before = self.connect(proxy, database), self.blocked(proxy)
        waiter.id = int(waiter.run("CLIENT", "ID")[1:])
        waiter.send(command(*line.split()) + behind)
        self.await_blocked(proxy, before + 1)
        self.await_tries(proxy)  # a client counts as blocked before its first try has ended
        return waiter

    def await_tries(self, proxy):
        """Sends a try to each group, behind those that the proxy has under way."""
        name = f"none:{time.monotonic_ns()}"  # a known key would only be read, and a read can pass a write
        self.clients[proxy].check(f"BLPOP {{near}}{name} {{far}}{name} 0.001", None)


def expect_silence(what, waiters):
    if readable := select.select([waiter.socket for waiter in waiters], [], [], 0.1)[0]:
        raise Failure(f"{what}: a waiter got {readable[0].recv(200)}")


def wake_up(scene):
    """Waiters of one proxy are woken by writes through the other."""
    for line, write, reply in (
            ("BLPOP near 0", "RPUSH near a", [b"near", b"a"]),
            ("BRPOP far 0", "EVAL redis.call('rpush',KEYS[1],'a') 1 far", [b"far", b"a"]),
            ("BLMOVE near {near}to LEFT LEFT 0", "RPUSH near a", b"a"),
            ("BLPOP near 0", "RENAME {near}to near", [b"near", b"a"]),
            ("BRPOPLPUSH far {far}to 0", "RPUSH far a", b"a"),
            ("BLMPOP 0 1 near RIGHT COUNT 2", "RPUSH near a b", [b"near", [b"b", b"a"]]),
            ("BZPOPMIN near 0", "ZADD near 1.5 a", [b"near", b"a", b"1.5"]),
            ("BZPOPMAX far 0", "ZADD far 2 a", [b"far", b"a", b"2"]),
            ("BZMPOP 0 1 far MAX COUNT 5", "ZADD far 1 a 2 b", [b"far", [[b"b", b"2"], [b"a", b"1"]]])):
        waiter = scene.block(line, behind=command("PING"))
        scene.client.run(*write.split())
        expect(f"{line} and PING, after {write}", [waiter.reply(), waiter.reply()], [reply, b"+PONG"])
    scene.client.check("EXISTS near far", b":0")


def oldest_first(scene):
    waiters = [scene.block("BLPOP fifo 0") for _ in range(8)]
    scene.client.check("RPUSH fifo 0", b":1")
    expect("the oldest waiter", waiters[0].reply(), [b"fifo", b"0"])
    scene.await_tries(1)
    expect_silence("one element for eight", waiters[1:])
    scene.client.check("RPUSH fifo 1 2 3 4 5 6 7 8", b":8")
    expect("the order", [waiter.reply() for waiter in waiters[1:]], [[b"fifo", b"%d" % n] for n in range(1, 8)])
    scene.client.check("LRANGE fifo 0 -1", [b"8"])


def shared_by_proxies(scene: Scene) -> None:
    """The push comes through proxy 0, whose worker would get every job if the proxies did not take turns."""
    for pop, push in (("BRPOP shared 0", "LPUSH shared x"),
                      ("XREADGROUP GROUP g worker BLOCK 0 STREAMS {far}shared >", "XADD {far}shared * f x")):
        scene.client.run("XGROUP", "CREATE", "{far}shared", "g", "$", "MKSTREAM")
        workers, taken = [scene.block(pop, proxy) for proxy in range(2)], [0, 0]
        for _ in range(JOBS):
            scene.client.run(*push.split())
            readable = select.select([worker.socket for worker in workers], [], [], instrumented.seconds(30))[0]
            expect(f"the workers that got one job of {pop}", len(readable), 1)
            proxy = [worker.socket for worker in workers].index(readable[0])
            workers[proxy].reply()
            taken[proxy] += 1
            workers[proxy].send(command(*pop.split()))
            scene.await_blocked(proxy, 1)
            time.sleep(0.002)  # clients whose ages differ by less than 1 ms are equals
        if min(taken) < JOBS / 5:
            raise Failure(f"the workers in {pop} got {taken} jobs")
        for proxy, worker in enumerate(workers):
            worker.close()
            scene.await_blocked(proxy, 0)


def on_other_thread(scene: Scene) -> CheckingClient:
    """Returns a client of proxy 1 that does not share the waiters' thread. WATCH keeps it there."""
    client = scene.connect(1)
    client.check("SET {near}pin 1", OK)
    client.run("EXISTS", *["{near}none"] * WIDE_ARGUMENTS)
    client.check("WATCH {near}pin", OK)
    return client


def split_lines(text: str) -> list[list[str]]:
    return [line.split() for line in text.split(";")]


def one_entry_per_job(scene: Scene) -> None:
    """Two workers take turns. Each pop shares the log entry of its push, and waiting adds none."""
    def commits() -> int:
        return sum(int(scene.cluster.leader(gid)["commit"]) for gid in (1, 2))

    same = scene.clients[1]
    same.check("XGROUP CREATE jobs:s g $ MKSTREAM", OK)
    for producer, pop, push in (
            (same, "BRPOP jobs:l 0", "LPUSH jobs:l x"),
            (on_other_thread(scene), "BRPOP jobs:t 0", "LPUSH jobs:t x"),
            (same, "BRPOP {far}high jobs:m 0", "MULTI; SADD queues m; LPUSH jobs:m x; EXEC"),
            (same, "BLMOVE jobs:v jobs:active RIGHT LEFT 0", "LPUSH jobs:v x"),
            (same, "BZPOPMIN jobs:z 0", "ZADD jobs:z 1 x"),
            (same, "XREADGROUP GROUP g worker BLOCK 0 STREAMS jobs:s >", "XADD jobs:s * f x")):
        workers = [scene.block(pop) for _ in range(2)]
        before = commits()
        for job in range(JOBS):
            producer.pipeline(split_lines(push))
            expect(f"{pop} has job {job}", "b'x'" in repr(workers[job % 2].reply()), True)
            workers[job % 2].send(command(*pop.split()))
            scene.await_blocked(1, 2)
            # A worker can be passed while it probes a slow group. These reads end after its probes.
            for key in ("{far}none", "{near}none"):
                same.check(f"EXISTS {key}", b":0")
        if (entries := commits() - before) > ENTRIES_PER_JOB * JOBS:
            raise Failure(f"{JOBS} jobs for {pop} took {entries} log entries")
        for worker in workers:
            worker.close()
        scene.await_blocked(1, 0)


def no_pipeline_passes(scene: Scene) -> None:
    for thread, producer in enumerate((scene.clients[1], on_other_thread(scene))):
        for case, text in enumerate(("LPUSH q x; LPOP q", "LPUSH q x; BLPOP q 0.01", "SET {far}data 1; LPUSH q x; LPOP q",
                                     "GET {near}data; LPUSH q x; LPOP q", "MULTI; LPUSH q x; EXEC; LPOP q")):
            key = f"{{near}}fair:{thread}:{case}"
            waiter = scene.block(f"BLPOP {key} 0")
            expect(text, producer.pipeline(split_lines(text.replace("q", key)))[-1], None)
            expect(f"the waiter beside {text}", waiter.reply(), [key.encode(), b"x"])


def await_registered(scene: Scene, proxy: int) -> None:
    """The leaders confirm a new subscription after the keys of the proxy's blocked clients."""
    scene.connect(proxy).run("SUBSCRIBE", f"fence:{time.monotonic_ns()}")


def short_lived_pushes(scene: Scene) -> None:
    """No pop can follow these pushes, because they are in a script or come through another proxy."""
    script = "EVAL redis.call('rpush',KEYS[1],'x','y') 1 K"
    for proxy, push in ((0, "RPUSH K x y"), (0, script), (1, script)):
        for case, (take, reply) in enumerate((("DEL K", b":0"), ("LPOP K", None), ("PEXPIRE K 1", b":0"), ("LTRIM K 1 0", OK),
                                              ("MULTI; RPOP K; EXEC", [None]), ("EVAL return(redis.call('del',KEYS[1])) 1 K", b":0"))):
            key = f"brief:{proxy}:{len(push)}:{case}"
            waiters = [scene.block(f"BLPOP {key} 0") for _ in range(2)]
            await_registered(scene, 1)
            commands = [[key if word == "K" else word for word in words] for words in split_lines(f"{push}; {take}")]
            expect(f"{take} after {push}", scene.clients[proxy].pipeline(commands)[-1], reply)
            expect(f"the waiters beside {take}", sorted(waiter.reply()[1] for waiter in waiters), [b"x", b"y"])


def stalled_waiter(scene: Scene) -> None:
    """A proxy that does not pop delays one command for a moment, and fails none."""
    def passed() -> float:
        return sum(scene.cluster.metric(member["name"], "kdb_shard_blocked_clients_passed_total") or 0
                   for member in scene.cluster.members(2))

    keys = [f"{{far}}stalled:{n}" for n in range(30)]
    waiter, before = scene.block(f"BLPOP {' '.join(keys)} 0"), passed()
    await_registered(scene, 1)
    scene.cluster.signal(["proxy-1"], signal.SIGSTOP)
    try:
        replies = scene.client.pipeline([words for key in keys for words in (("RPUSH", key, "x"), ("DEL", key))])
    finally:
        scene.cluster.signal(["proxy-1"], signal.SIGCONT)
    expect("pushes and deletes beside a stalled proxy", replies, [b":1"] * 2 * len(keys))
    expect("the commands that waited in vain", passed() - before, 1)
    scene.client.check(f"RPUSH {keys[0]} y", b":1")
    expect("the waiter afterwards", waiter.reply(), [keys[0].encode(), b"y"])


def pushes_that_leave_nothing(scene: Scene) -> None:
    producer, waiter = scene.clients[1], scene.block("BRPOPLPUSH vain vain:to 0")
    for text in ("LPUSHX vain a", "MULTI; LPUSH vain a; DEL vain; EXEC", "WATCH w; SET w 1; MULTI; LPUSH vain a; EXEC"):
        producer.pipeline(split_lines(text))
        expect_silence(text, [waiter])
    producer.check("LPUSH vain b", b":1")
    expect("the first real push", waiter.reply(), b"b")


def timeouts(scene):
    began = time.monotonic()
    scene.client.check("BLPOP near far 0.2", None)
    if (waited := time.monotonic() - began) < 0.19:
        raise Failure(f"a timeout of 0.2 s ended after {waited:.3f} s")
    expect("in a transaction", scene.client.transaction("BLPOP near 0", "BZPOPMIN near 0"), [None, None])
    scene.client.check("""EVAL "return redis.call('blpop', KEYS[1], 0)" 1 near""", None)
    scene.client.refused("BLPOP near -1", b"-ERR")


def several_groups(scene):
    client = scene.client
    for key in ("near", "far"):
        waiter = scene.block("BLPOP near far 0")
        client.check(f"RPUSH {key} a", b":1")
        expect("a waiter for two groups", waiter.reply(), [key.encode(), b"a"])
    client.check("RPUSH near a b", b":2")
    client.check("RPUSH far c d", b":2")
    client.check("BLPOP {near}none far near 0", [b"far", b"c"])
    client.check("LMPOP 3 {far}none near far LEFT COUNT 5", [b"near", [b"a", b"b"]])
    client.check("BLMPOP 0 2 near far RIGHT", [b"far", [b"d"]])
    client.check("LMPOP 2 near far LEFT", None)
    waiter = scene.block("BLMOVE near far LEFT LEFT 0")
    client.check("RPUSH near e", b":1")
    expect("a move to another group", waiter.reply(), b"e")
    client.check("LPOP far", b"e")


def unblock(scene):
    for proxy in range(2):
        for option, reply in (("TIMEOUT", None), ("ERROR", b"-UNBLOCKED client unblocked via CLIENT UNBLOCK")):
            waiter = scene.block("BLPOP near far 0", proxy)
            scene.client.check(f"CLIENT UNBLOCK {waiter.id} {option}", b":1")
            expect(f"CLIENT UNBLOCK {option}", waiter.reply(), reply)
            expect("blocked_clients", scene.blocked(proxy), 0)
            scene.client.check(f"CLIENT UNBLOCK {waiter.id}", b":0")


def clients_of_other_proxy(scene: Scene) -> None:
    def is_listed() -> bool:
        return b"id=%d " % waiter.id in scene.client.run("CLIENT", "LIST")

    def unanswered() -> int:
        return int(scene.client.info("stats")["unanswered_proxies"])

    waiter = scene.block("BLPOP listed 0")
    expect("CLIENT LIST has the other proxy's client", is_listed(), True)
    before = unanswered()
    scene.cluster.signal(["proxy-1"], signal.SIGSTOP)
    try:
        expect("CLIENT LIST has a stopped proxy's client", is_listed(), False)
    finally:
        scene.cluster.signal(["proxy-1"], signal.SIGCONT)
    expect("unanswered_proxies", unanswered(), before + 1)
    scene.client.check(f"CLIENT KILL ID {waiter.id}", b":1")
    expect("the killed client's connection", waiter.socket.recv(1), b"")


def pause_of_other_proxy(scene: Scene) -> None:
    scene.client.check("CLIENT PAUSE 600000 WRITE", OK)
    writer = scene.connect(1)
    writer.send(command("DEL", "paused"))
    scene.await_blocked(1, 1)
    scene.client.check("CLIENT UNPAUSE", OK)
    expect("the paused write", writer.reply(), b":0")
    scene.cluster.signal(["proxy-1"], signal.SIGSTOP)
    try:
        reply = scene.client.run("CLIENT", "PAUSE", "0")
    finally:
        scene.cluster.signal(["proxy-1"], signal.SIGCONT)
    expect("CLIENT PAUSE beside a stopped proxy", reply.startswith(b"-ERR not every proxy"), True)


def departures(scene):
    """The push does not wait until the proxy has noticed the departure, so the proxy may have to put the element back."""
    for behind, later in ((b"", b""), (command("PING") * 10, b""), (b"", command("PING") * 10)):
        gone, next_one = scene.block("BLPOP left 0", behind=behind), scene.block("BLPOP left 0")
        gone.send(later)
        gone.close()
        scene.client.check("RPUSH left a", b":1")
        expect("the waiter behind one that left", next_one.reply(), [b"left", b"a"])
        alone = scene.block("BLPOP left 0", behind=behind)
        alone.send(later)
        alone.close()
        scene.await_blocked(1, 0)
        scene.await_tries(1)  # a try that was already sent outlives its client
        scene.client.check("RPUSH left b", b":1")
        scene.client.check("LPOP left", b"b")


def put_back_expiry(scene):
    """The stopped group keeps a pop under way while its client leaves."""
    scene.client.transaction("RPUSH {far}expiring a", "EXPIRE {far}expiring 1000")
    scene.await_tries(1)
    waiter = scene.connect(1)
    members = [member["name"] for member in scene.cluster.members(2)]
    scene.cluster.signal(members, signal.SIGSTOP)
    try:
        waiter.send(command("BLPOP", "{far}expiring", 0))
        scene.await_blocked(1, 1)
        waiter.close()
        scene.await_blocked(1, 0)
    finally:
        scene.cluster.signal(members, signal.SIGCONT)
    scene.await_tries(1)
    wait_for("the element", lambda: scene.client.run("LLEN", "{far}expiring") == b":1", 30)
    expect("it has a time to live", int(scene.client.run("TTL", "{far}expiring")[1:]) > 0, True)


def flush_between_pop_and_put_back(scene: Scene, database: int) -> bool:
    """The pop runs while its proxy is stopped. Returns False if an election has kept the pop from running."""
    def put_backs() -> float:
        return scene.cluster.metric("proxy-1", "kdb_proxy_put_back_total")

    members = [member["name"] for member in scene.cluster.members(2)]
    key = f"{{far}}flushed:{time.monotonic_ns()}"
    scene.client.check(f"RPUSH {key} a", b":1")
    scene.await_tries(1)
    waiter, flusher, before = scene.connect(1), scene.connect(0, database), put_backs()
    try:
        scene.cluster.signal(members, signal.SIGSTOP)
        waiter.send(command("BLPOP", key, 0))
        scene.await_blocked(1, 1)
        waiter.close()
        scene.await_blocked(1, 0)
        scene.cluster.signal(["proxy-1"], signal.SIGSTOP)
        scene.cluster.signal(members, signal.SIGCONT)
        try:
            wait_for("the pop", lambda: scene.client.run("LLEN", key) == b":0", 3)
        except Failure:
            return False
        flusher.check("FLUSHDB", OK)
    finally:
        scene.cluster.signal([*members, "proxy-1"], signal.SIGCONT)
    wait_for("the put-back", lambda: put_backs() > before, 30)
    scene.client.check(f"LLEN {key}", b":0" if database == 0 else b":1")
    return True


def put_back_after_flush(scene: Scene) -> None:
    """A flush of its database voids a put-back, and one of another database does not."""
    for database in (1, 0):
        expect("a pop in five attempts", any(flush_between_pop_and_put_back(scene, database) for _ in range(5)), True)


def await_quiet_logs(cluster):
    def commits():
        return [cluster.leader(gid)["commit"] for gid in (1, 2)]

    def quiet():
        before = commits()
        time.sleep(QUIET_SECONDS)
        return commits() == before

    wait_for(f"{QUIET_SECONDS} s without a log entry", quiet, 30)


def crowd(scene):
    """Half of the clients share a key, and the others have one each. Half close their connections, and the others reset them."""
    each = min(CROWD, resource.getrlimit(resource.RLIMIT_NOFILE)[0] - SPARE_DESCRIPTORS) // 2
    with contextlib.ExitStack() as sockets:
        for proxy, port in enumerate(scene.cluster.redis_ports()):
            for n in range(each):
                waiter = sockets.enter_context(socket.create_connection(("127.0.0.1", port), instrumented.seconds(30)))
                waiter.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", n // 2 % 2, 0))
                waiter.sendall(command("BLPOP", *(["crowd"] if n % 2 else [f"crowd:{proxy}:{n}", "{far}crowd"]), 0))
                if n % 500 == 499:  # stays within the backlog of the listening socket
                    scene.await_blocked(proxy, n + 1)
            scene.await_blocked(proxy, each)
        await_quiet_logs(scene.cluster)
    waits = []

    def all_gone():
        began = time.monotonic()
        for client in scene.clients:
            client.check("SET bystander 1", OK)
        waits.append(time.monotonic() - began)
        return scene.blocked(0) == scene.blocked(1) == 0

    wait_for("the departure of the crowd", all_gone, 30)
    scene.test.add(crowd=2 * each, bystander_ms=round(max(waits) * 1000))
    if max(waits) > instrumented.seconds(instrumented.limit(BYSTANDER_SECONDS)):
        raise Failure(f"two writes took {max(waits):.1f} s while the crowd left")
    for key in ("crowd", "crowd:0:0", "{far}crowd"):
        scene.client.check(f"RPUSH {key} a", b":1")
        scene.clients[1].check(f"BLPOP {key} 5", [key.encode(), b"a"])


def serve(scene, what, waiters, key, database=0):
    expect_silence(what, waiters)
    scene.connect(0, database).check(f"RPUSH {key} a b", b":2")
    expect(what, sorted(waiter.reply() for waiter in waiters), [[key.encode(), b"a"], [key.encode(), b"b"]])


def killed_leader(scene):
    """One push is sent while there is no leader, so the new leader may apply it before it knows of the waiter."""
    waiters = [scene.block("BLPOP far near 0", proxy) for proxy in range(2)]
    early = scene.block("BLPOP {near}early 0")
    killed = scene.cluster.kill([scene.cluster.leader()["name"]])
    scene.client.check("RPUSH {near}early a", b":1")
    expect("a push during the fail-over", early.reply(), [b"{near}early", b"a"])
    serve(scene, "after the fail-over", waiters, "near")
    scene.cluster.wait_restarted(killed)
    scene.cluster.wait_ready()


def moved_slot(scene):
    waiters = {database: [scene.block("BLPOP moving 0", proxy, database) for proxy in range(2)] for database in (0, 1)}
    scene.cluster.ctl_until_done("shard", "move", "2", f"{slot_of('moving')},{SLOTS_PER_DATABASE}")
    for database, pair in waiters.items():
        serve(scene, f"after the move, in database {database}", pair, "moving", database)


def drain(scene):
    waiter, other = scene.block("BLPOP near far 0"), scene.block("BLPOP near far 0", proxy=0)
    brief = scene.block("BLPOP idle 3")
    stopped = scene.cluster.signal(["proxy-1"], signal.SIGTERM)
    expect("an endless waiter of the draining proxy", waiter.socket.recv(1), b"")
    expect("a waiter whose timeout ends during the drain", brief.reply(), None)
    scene.client.check("RPUSH far a", b":1")
    expect("a waiter of the other proxy", other.reply(), [b"far", b"a"])
    scene.stack.close()
    scene.cluster.wait_restarted(stopped)
    scene.cluster.wait_ready()


def blocking(test):
    def play(scene):
        with contextlib.ExitStack() as stack:
            scene(Scene(test, cluster, stack))
        test.say(scene.__name__)

    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with two_groups(test) as cluster:
        scenes = (wake_up, oldest_first, shared_by_proxies, one_entry_per_job, no_pipeline_passes, short_lived_pushes, stalled_waiter,
                  pushes_that_leave_nothing, timeouts, several_groups, unblock, clients_of_other_proxy, pause_of_other_proxy, departures,
                  put_back_expiry, put_back_after_flush, killed_leader, moved_slot, crowd, drain)
        play_all(test, [lambda scene=scene: play(scene) for scene in scenes])


run(blocking)
