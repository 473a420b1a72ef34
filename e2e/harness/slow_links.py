"""Relays on the loopback address that delay what they pass on, as a long way between two processes does."""

import contextlib
import queue
import socket
import threading
import time
import weakref


class SlowLinks:
    """Everything takes `delay` seconds each way, making a connection included. Use as a context manager."""

    def __init__(self, delay):
        self.delay = delay
        self.listeners = []
        self.connections = weakref.WeakSet()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)  # ends accept, too
            listener.close()
        self.listeners.clear()

    def cut(self):
        """Ends all connections, and refuses new ones."""
        self.__exit__()
        for connection in list(self.connections):
            with contextlib.suppress(OSError):  # it has ended already
                connection.shutdown(socket.SHUT_RDWR)

    def to(self, address):
        """Where the server at `address` is far away."""
        host, port = address.rsplit(":", 1)
        listener = socket.create_server(("127.0.0.1", 0), backlog=128)
        self.listeners.append(listener)
        start(self._accept, listener, (host, int(port)))
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def _accept(self, listener, address):
        while True:
            try:
                near, _ = listener.accept()
            except OSError:
                return
            self.connections.add(near)
            start(self._relay, near, address)

    def _relay(self, near, address):
        time.sleep(2 * self.delay)  # TCP's handshake
        try:
            far = socket.create_connection(address)
        except OSError:
            near.close()
            return
        for source, target in ((near, far), (far, near)):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            on_the_way = queue.Queue(256)
            start(self._take, source, on_the_way)
            start(deliver, on_the_way, target)

    def _take(self, source, on_the_way):
        data = b"-"
        while data:
            try:
                data = source.recv(65536)
            except OSError:
                data = b""
            on_the_way.put((time.monotonic() + self.delay, data))


def deliver(on_the_way, target):
    data = b"-"
    while data:
        when, data = on_the_way.get()
        time.sleep(max(0, when - time.monotonic()))
        try:
            target.sendall(data) if data else target.shutdown(socket.SHUT_WR)
        except OSError:
            pass  # the other direction ends as well


def start(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()
