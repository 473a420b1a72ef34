"""A DNS server that can be made slow, lossy or dead."""

import random
import socket
import struct
import threading

ADDRESS = "127.0.0.1"
SLOW_S = 0.3
MODES = ("ok", "slow", "lossy", "dead")  # slow: after SLOW_S; lossy: every second query, at random, is lost

_HEADER = struct.Struct(">HHHHHH")
_FAMILIES = {1: socket.AF_INET, 28: socket.AF_INET6}  # by record type
_ANSWER = 0x8180  # a recursive server's
_NO_SUCH_NAME = 3


def question(query):
    """The name that is asked for, the type, and the question's bytes."""
    labels, at = [], _HEADER.size
    while length := query[at]:
        labels.append(query[at + 1:at + 1 + length].decode("ascii").lower())
        at += 1 + length
    end = at + 5
    return ".".join(labels), struct.unpack_from(">H", query, at + 1)[0], query[_HEADER.size:end]


class NameServer(threading.Thread):
    """Answers from start() on, until the process ends. `names`: {name: IP address}.

    With a `zone`, queries for other names get no answer, as if they went to a silent upstream server.
    """

    def __init__(self, seed, address=ADDRESS, port=53, zone=""):
        super().__init__(daemon=True)
        self.mode = "ok"
        self.names = {}
        self.zone = zone
        self.queries = 0
        self._random = random.Random(seed)
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((address, port))
        self.port = self._socket.getsockname()[1]

    def run(self):
        while True:
            query, client = self._socket.recvfrom(4096)
            self.queries += 1
            if not question(query)[0].endswith(self.zone):
                continue
            if self.mode == "dead" or (self.mode == "lossy" and self._random.random() < 0.5):
                continue
            delay = SLOW_S if self.mode == "slow" else 0
            threading.Timer(delay, self._socket.sendto, (self.reply(query), client)).start()

    def reply(self, query):
        name, kind, asked = question(query)
        address = self.names.get(name)
        family = socket.AF_INET6 if address and ":" in address else socket.AF_INET
        answers = [socket.inet_pton(family, address)] if address and _FAMILIES.get(kind) == family else []
        flags = _ANSWER if address else _ANSWER | _NO_SUCH_NAME
        header = _HEADER.pack(struct.unpack_from(">H", query)[0], flags, 1, len(answers), 0, 0)
        records = b"".join(struct.pack(">HHHIH", 0xC00C, kind, 1, 1, len(a)) + a for a in answers)
        return header + asked + records
