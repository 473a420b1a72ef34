"""The Redis client of the tests and benchmarks. It reads a reply as plain values, as a typed tree, or as the bytes that arrived."""

import io
import socket
import ssl
import time

from e2e.harness import instrumented

# Kinds of replies, by their first byte.
LINES = b"+-:,#_("
BLOBS = b"$=!"
LISTS = b"*~>%"
MAP = ord("%")
_LOST = (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError)


def command(*args):
    """As a client sends it. What is not bytes is written as str() does."""
    words = [a if isinstance(a, bytes) else str(a).encode() for a in args]
    return b"".join([b"*%d\r\n" % len(words)] + [b"$%d\r\n%s\r\n" % (len(w), w) for w in words])


def inline_command(args):
    """A command as a line, with every argument quoted. `args` are bytes."""
    def quote(arg):
        return b'"' + b"".join(b"\\x%02x" % c if c < 32 or c > 126 or c in b'"\\' else b"%c" % c for c in arg) + b'"'

    return b" ".join(quote(a) for a in args) + b"\r\n"


class ErrorReply(bytes):
    """The line of an error, with its `-`."""


class ConnectionLost(ConnectionError):
    """A client's connection was refused, reset or closed. `opened` is the time.monotonic() at which it began to connect."""

    def __init__(self, text: str, opened: float) -> None:
        super().__init__(text)
        self.opened = opened


class Reply:
    """`value` is bytes, None, or a list of replies (a map's keys and values in turn)."""

    __slots__ = ("kind", "value")

    def __init__(self, kind, value):
        self.kind = kind
        self.value = value

    def __eq__(self, other):
        return self.kind == other.kind and self.value == other.value

    def __hash__(self):
        return hash((self.kind, tuple(self.value) if isinstance(self.value, list) else self.value))

    def __repr__(self):
        return f"{self.kind}{self.value}"

    def pairs(self):
        """Of a map, or of an array that stands for one."""
        return list(zip(self.value[::2], self.value[1::2]))

    def is_error(self):
        return self.kind == "-"

    def integer(self):
        return int(self.value) if self.kind == ":" else None


def decode(data):
    """Returns the Reply that `data` holds."""
    reader = io.BytesIO(data)
    reply = _typed(reader)
    if rest := reader.read():
        raise ValueError(f"{len(rest)} bytes follow the reply")
    return reply


def _head(reader):
    """Reads a reply's first line. Returns it, and how many bytes or elements follow; None for a line or nil."""
    line = reader.readline()
    if not line.endswith(b"\r\n"):
        raise ConnectionError(f"the server ended the connection: {line!r}")
    kind = line[0]
    if kind in LINES:
        return line, None
    if kind not in BLOBS and kind not in LISTS:
        raise ValueError(f"no reply begins with {line[:40]!r}")
    count = int(line[1:])
    if count < 0:
        return line, None
    return line, 2 * count if kind == MAP else count


def _blob(reader, length):
    """Includes the line end."""
    data = reader.read(length + 2)
    if len(data) < length + 2:
        raise ConnectionError(f"the server ended the connection after {len(data)} of {length} bytes")
    return data


def _typed(reader):
    line, count = _head(reader)
    kind = chr(line[0])
    if count is None:
        return Reply(kind, line[1:-2] if line[0] in LINES else None)
    return Reply(kind, _blob(reader, count)[:-2] if line[0] in BLOBS else [_typed(reader) for _ in range(count)])


class Client:
    """Blocks; not thread-safe. ConnectionLost: the connection broke. TimeoutError: no reply came in time."""

    def __init__(self, port, timeout=instrumented.seconds(60), tls=None):
        """`tls` is an ssl.SSLContext."""
        self._port, self._opened = port, time.monotonic()
        try:
            self.socket = socket.create_connection(("127.0.0.1", port), timeout=timeout)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls is not None:
                self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        except _LOST as error:
            raise self._lost(error) from None
        self.reader = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.reader.close()
        self.socket.close()

    def _lost(self, error: OSError) -> ConnectionLost:
        return error if isinstance(error, ConnectionLost) else ConnectionLost(f"port {self._port}: {error}", self._opened)

    def send(self, data):
        try:
            self.socket.sendall(data)
        except _LOST as error:
            raise self._lost(error) from None

    def reply(self):
        """Returns a bulk's bytes, a list, None for nil, or the line of any other reply with its first character."""
        try:
            line, count = _head(self.reader)
            if line[0] in LINES:
                return ErrorReply(line[:-2]) if line.startswith(b"-") else line[:-2]
            if count is None:
                return None
            return _blob(self.reader, count)[:-2] if line[0] in BLOBS else [self.reply() for _ in range(count)]
        except _LOST as error:
            raise self._lost(error) from None

    def run(self, *args):
        self.send(command(*args))
        return self.reply()

    def pipeline(self, commands):
        self.send(b"".join(command(*args) for args in commands))
        return [self.reply() for _ in commands]

    def run_typed(self, *args):
        """Returns a Reply, which keeps the kind of each element."""
        self.send(command(*args))
        try:
            return _typed(self.reader)
        except _LOST as error:
            raise self._lost(error) from None

    def raw_reply(self):
        """Returns the next reply as the bytes that arrived."""
        try:
            line, count = _head(self.reader)
            if count is None:
                return line
            return line + (_blob(self.reader, count) if line[0] in BLOBS else b"".join(self.raw_replies(count)))
        except _LOST as error:
            raise self._lost(error) from None

    def raw_replies(self, count):
        return [self.raw_reply() for _ in range(count)]

    def read_until(self, tail):
        """Returns all bytes up to `tail`, and what ended them: "tail", "closed" or "timeout"."""
        data = bytearray()
        while not data.endswith(tail):
            try:
                piece = self.reader.read1(1 << 20)
            except ConnectionResetError:
                piece = b""
            except TimeoutError:
                return bytes(data), "timeout"
            if not piece:
                return bytes(data), "closed"
            data += piece
        return bytes(data), "tail"
