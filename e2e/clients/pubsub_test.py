"""Pub/sub between two proxies: redis-py as an application would use it, a fail-over of the leader, 100,000 channels on one connection,
and many subscribers at a given rate."""

import multiprocessing
import selectors
import socket
import time

from e2e import harness
from e2e.harness import instrumented
from e2e.harness.cluster import PATIENT_KV, Cluster, Failure, wait_for
from e2e.harness.redis_client import Client, command

try:
    import redis
except ImportError:
    redis = None

CHANNELS = 100_000
BATCHES_PER_SECOND = 100


def expect(what, got, want):
    if got != want:
        raise Failure(f"{what}: {got!r}, not {want!r}")


def message(pubsub, timeout=20):
    got = pubsub.get_message(timeout=timeout)
    if got is None:
        raise Failure(f"no message within {timeout} s")
    return got["type"], got["channel"], got["data"]


def application(ports):
    """Everything of redis-py's PubSub, with the publisher at the other proxy."""
    subscriber, publisher = (redis.Redis(port=port) for port in ports)
    pubsub = subscriber.pubsub()
    pubsub.subscribe("news", "sport")
    pubsub.psubscribe("n*")
    expect("confirmations", [message(pubsub) for _ in range(3)],
           [("subscribe", b"news", 1), ("subscribe", b"sport", 2), ("psubscribe", b"n*", 3)])
    expect("receivers", publisher.publish("news", "hello"), 2)
    expect("messages", [message(pubsub) for _ in range(2)], [("message", b"news", b"hello"), ("pmessage", b"news", b"hello")])
    expect("channels", sorted(publisher.pubsub_channels()), [b"news", b"sport"])
    expect("numsub", publisher.pubsub_numsub("news", "none"), [(b"news", 1), (b"none", 0)])
    expect("numpat", publisher.pubsub_numpat(), 1)
    pubsub.ping()
    expect("ping", message(pubsub)[0], "pong")
    with publisher.pipeline(transaction=False) as pipeline:
        for i in range(1000):
            pipeline.publish("sport", i)
        expect("a pipeline", pipeline.execute(), [1] * 1000)
    expect("its order", [int(message(pubsub)[2]) for _ in range(1000)], list(range(1000)))
    pubsub.unsubscribe()
    pubsub.punsubscribe()
    expect("ends", [message(pubsub)[0] for _ in range(3)], ["unsubscribe", "unsubscribe", "punsubscribe"])
    expect("nobody", publisher.publish("news", "hello"), 0)
    pubsub.close()


def ended_subscriber(port):
    """A subscriber stops counting when the proxy ends its connection, although its own side stays open."""
    publisher = redis.Redis(port=port)
    for last_words in (command("QUIT"), b"*x\r\n"):
        with socket.create_connection(("127.0.0.1", port), instrumented.HANG_S) as subscriber, subscriber.makefile("rb") as replies:
            subscriber.sendall(command("SUBSCRIBE", "ended"))
            expect("confirmation", replies.readline(), b"*3\r\n")
            subscriber.sendall(last_words)
            replies.read()
            expect(f"receivers after {last_words!r}", publisher.publish("ended", "x"), 0)


def events(ports):
    """What happens to keys, as Spring's sessions and others need it."""
    subscriber, writer = (redis.Redis(port=port) for port in ports)
    expect("config set", writer.config_set("notify-keyspace-events", "KEA"), True)
    expect("config get", subscriber.config_get("notify-keyspace-events"), {"notify-keyspace-events": "AKE"})
    pubsub = subscriber.pubsub(ignore_subscribe_messages=True)
    pubsub.psubscribe("__keyevent@0__:*")
    wait_for("the subscription", lambda: writer.pubsub_numpat() == 1, 20)
    writer.set("event:a", "v", px=600_000)
    writer.delete("event:a", "event:none")
    writer.set("event:b", "v", px=50)
    got = []
    while len(got) < 6:
        event = wait_for("an event", lambda: pubsub.get_message(timeout=1), 20)
        got.append((event["channel"].rpartition(b":")[2].decode(), event["data"][-1:].decode()))
    expect("events", got, [("set", "a"), ("expire", "a"), ("del", "a"), ("set", "b"), ("expire", "b"), ("expired", "b")])
    writer.config_set("notify-keyspace-events", "")
    pubsub.close()


def fail_over(test, cluster, ports):
    """The subscriber learns of the gap from the end of its connection, and redis-py subscribes again."""
    # From version 6 on, redis-py retries by default, which hides the end. With an explicit pool, it does not.
    subscriber, publisher = (redis.Redis(connection_pool=redis.ConnectionPool(port=port)) for port in ports)
    pubsub = subscriber.pubsub(ignore_subscribe_messages=True)
    pubsub.subscribe("c")
    wait_for("the subscription", lambda: publisher.publish("c", "before") == 1, 20)
    expect("before", message_of(pubsub), b"before")
    began = time.monotonic()
    cluster.kill([cluster.leader()["name"]])

    try:
        raise Failure(f"the connection outlived the leader: {message_of(pubsub)!r}")
    except redis.ConnectionError:
        pubsub.ping()  # connects again

    # A PUBLISH at the other proxy may overtake the end of the old subscription. Only the pong shows that the new one has begun.
    expect("pong", message_of(pubsub), b"")
    wait_for("a message after the fail-over", lambda: publisher.publish("c", "after") == 1, 30)
    expect("after", message_of(pubsub), b"after")
    test.say(f"messages go on {time.monotonic() - began:.1f} s after the leader was killed")
    pubsub.close()


def message_of(pubsub):
    """redis-py returns None for what it ignores."""
    return wait_for("a message", lambda: pubsub.get_message(timeout=1), 20)["data"]


def many_channels(test, ports):
    """One client may subscribe to very many channels. Others are served meanwhile."""
    client, other = Client(ports[0], timeout=60), redis.Redis(port=ports[0])
    began = time.monotonic()
    client.send(command("SUBSCRIBE", *(f"many:{i}" for i in range(CHANNELS))))
    slowest = 0
    for _ in range(20):
        asked = time.monotonic()
        other.ping()
        slowest = max(slowest, time.monotonic() - asked)
        time.sleep(0.01)
    wait_for("all channels", lambda: int(other.info("stats")["pubsub_channels"]) >= CHANNELS, 60)
    wait_for("the last channel", lambda: other.publish(f"many:{CHANNELS - 1}", "x") == 1, 60)
    test.say(f"{CHANNELS} channels on one connection after {time.monotonic() - began:.1f} s; a PING took up to {slowest * 1000:.0f} ms")
    client.close()
    wait_for("they are gone", lambda: int(other.info("stats")["pubsub_channels"]) < CHANNELS, 60)


def text_of(number):
    return b"%010d" % number


def channel_of(number):
    return b"load:%06d" % number


def listen(port, count, total, ready, result):
    """Subscribes `count` clients to a channel each, and waits for `total` messages. Tells how many came and whether in order."""
    selector = selectors.DefaultSelector()
    confirmation = len(b"*3\r\n$9\r\nsubscribe\r\n$11\r\n" + channel_of(0) + b"\r\n:1\r\n")
    size = len(b"*3\r\n$7\r\nmessage\r\n$11\r\n" + channel_of(0) + b"\r\n$10\r\n" + text_of(0) + b"\r\n")
    data = {}
    for i in range(count):
        sock = socket.create_connection(("127.0.0.1", port))
        sock.sendall(command("SUBSCRIBE", channel_of(i)))
        data[sock] = bytearray()
        selector.register(sock, selectors.EVENT_READ)
    for sock, received in data.items():
        while len(received) < confirmation:
            received += sock.recv(confirmation - len(received))
        received.clear()
    ready.set()
    bytes_left, deadline = total * size, time.monotonic() + instrumented.seconds(120)
    while bytes_left > 0 and time.monotonic() < deadline:
        for key, _ in selector.select(1):
            piece = key.fileobj.recv(1 << 16)
            data[key.fileobj] += piece
            bytes_left -= len(piece)
            if not piece:
                bytes_left = 0
    ordered = True
    for received in data.values():
        texts = [bytes(received[end - 12:end - 2]) for end in range(size, len(received) + 1, size)]
        ordered = ordered and texts == sorted(texts)
    result.put((sum(len(d) for d in data.values()) // size, ordered, time.monotonic()))


def load(test, ports, subscribers, rate, seconds):
    """`subscribers` at one proxy, a publisher at the other that sends `rate` messages a second."""
    ready, result = multiprocessing.Event(), multiprocessing.Queue()
    total = rate * seconds
    listener = multiprocessing.Process(target=listen, args=(ports[0], subscribers, total, ready, result), daemon=True)
    listener.start()
    if not ready.wait(instrumented.seconds(120)):
        raise Failure(f"{subscribers} clients cannot subscribe")
    publisher = Client(ports[1], timeout=60)
    batch, sent, began, slowest = max(rate // BATCHES_PER_SECOND, 1), 0, time.monotonic(), 0
    while sent < total:
        time.sleep(max(0, began + sent / rate - time.monotonic()))
        asked = time.monotonic()
        publisher.send(b"".join(command("PUBLISH", channel_of(i % subscribers), text_of(i)) for i in range(sent, sent + batch)))
        for _ in range(batch):
            expect("receivers", publisher.reply(), b":1")
        slowest = max(slowest, time.monotonic() - asked)
        sent += batch
    received, ordered, ended = result.get(timeout=instrumented.seconds(150))
    test.say(f"{subscribers} subscribers, {received} of {sent} messages in {ended - began:.1f} s, at {sent / (ended - began):.0f} a second; "
             f"{batch} took up to {slowest * 1000:.0f} ms")
    expect("messages", (received, ordered), (sent, True))
    publisher.close()


def arguments(parser):
    parser.add_argument("--subscribers", type=int, default=1000)
    parser.add_argument("--rate", type=int, default=2000, help="messages a second")
    parser.add_argument("--seconds", type=int, default=3)


def main(test):
    if redis is None:
        raise Failure("redis-py (Debian package python3-redis) is not installed for this Python: run make deps")
    with Cluster(test.build, test.work / "cluster", proxies=2, kv_flags=PATIENT_KV) as cluster:
        ports = cluster.redis_ports()
        application(ports)
        ended_subscriber(ports[0])
        events(ports)
        load(test, ports, test.args.subscribers, test.args.rate, test.args.seconds)
        many_channels(test, ports)
        fail_over(test, cluster, ports)


if __name__ == "__main__":
    harness.run(main, arguments)
