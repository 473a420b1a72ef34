"""A Redis client of a few lines, for the fault tests and the benchmark. e2e/harness/resp.py knows every kind of reply."""

import socket


def command(*args):
    """As a client sends it. What is not bytes is written as str() does."""
    words = [a if isinstance(a, bytes) else str(a).encode() for a in args]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


class ErrorReply(bytes):
    """The line of an error, with its `-`."""


class Client:
    """Blocks; not thread-safe. OSError: the connection broke, or no reply came in time."""

    def __init__(self, port, timeout=60, tls=None):
        """`tls` is an ssl.SSLContext."""
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=timeout)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.reader = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.reader.close()
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data)

    def reply(self):
        """A bulk's bytes (None: nil), or the line of any other reply with its first character. Not for arrays."""
        line = self.reader.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError(f"the server ended the connection: {line!r}")
        if not line.startswith(b"$"):
            return ErrorReply(line[:-2]) if line.startswith(b"-") else line[:-2]
        length = int(line[1:])
        return None if length < 0 else self.reader.read(length + 2)[:-2]

    def run(self, *args):
        self.send(command(*args))
        return self.reply()


class ArrayClient(Client):
    """Also reads arrays, and returns them as lists."""

    def reply(self):
        if not self.reader.peek(1).startswith(b"*"):
            return super().reply()
        count = int(super().reply()[1:])
        return None if count < 0 else [self.reply() for _ in range(count)]

    def pipeline(self, commands):
        self.send(b"".join(command(*args) for args in commands))
        return [self.reply() for _ in commands]
