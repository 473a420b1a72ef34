"""Runs the programs of docs/clients.md through a relay that loses replies, and takes their lock away once."""

import collections
import concurrent.futures
import os
import pathlib
import re
import shutil
import socketserver
import sys
import threading

from e2e import harness
from e2e.clients import go_program, packages
from e2e.harness.cluster import Cluster, Failure
from e2e.harness.redis_client import Client, command
from e2e.harness.two_groups import expect

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/clients.md"
STEPS = {b"ENQUEUE", b"LLEN", b"BLMOVE", b"LINDEX", b"LOCK", b"SAVE", b"LREM", b"DELEX"}
FAULTS = ["timeout", "unknown", "disconnect"]  # the first calls of each step get these, in turn
# A repeated lock keeps its token. The save of b with token 2 is refused, because a rival has saved with token 3.
OUTPUT = "a saved with token 1\nb saved with token 4\nc saved with token 5"


class Relay(socketserver.ThreadingTCPServer):
    """Stands between one program and the proxy, and gives the program a database of its own."""

    daemon_threads = True

    def __init__(self, proxy_port, database):
        super().__init__(("127.0.0.1", 0), Connection)
        self.proxy_port = proxy_port
        self.database = database
        self.calls = collections.Counter()  # by step
        self.queued = None  # before the worker begins
        self.rival_saved = None

    def connect(self):
        client = Client(self.proxy_port)
        expect("SELECT", client.run("SELECT", self.database), b"+OK")
        return client

    def next_fault(self, args):
        step = args[1].upper() if args[0].upper() == b"FCALL" else args[0].upper()
        if step not in STEPS:
            return None
        self.calls[step] += 1
        if step == b"LLEN" and self.queued is None:
            with self.connect() as client:
                self.queued = client.run("LRANGE", "{jobs}", 0, -1)
        if step == b"SAVE" and args[-1] == b"b" and self.rival_saved is None:
            self.overtake()
        return FAULTS[self.calls[step] - 1] if self.calls[step] <= len(FAULTS) else None

    def overtake(self):
        """The program's lock expires, and a rival takes it, saves, and releases it."""
        with self.connect() as rival:
            lock = ("FCALL", "lock", 2, "{report}:lock", "{report}:token", "rival", 600_000)
            refused = rival.run(*lock)
            rival.run("PEXPIRE", "{report}:lock", 0)
            token = rival.run(*lock)
            self.rival_saved = [refused, token, rival.run("FCALL", "save", 1, "{report}", token[1:], "rival")]
            rival.run("DEL", "{report}:lock")


class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        with self.server.connect() as proxy:
            while head := self.rfile.readline():
                args = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2] for _ in range(int(head[1:]))]
                fault = self.server.next_fault(args)
                if fault == "timeout":
                    self.wfile.write(b"-TIMEOUT no leader for slot 596 within 10 s\r\n")
                    continue
                proxy.send(command(*args))
                reply = proxy.raw_reply()
                if fault == "disconnect":
                    return
                self.wfile.write(b"-UNKNOWN no answer for slot 596 within 10 s\r\n" if fault == "unknown" else reply)


def save_files(folder):
    """Each file of the page is a code block below a heading with its name."""
    folder.mkdir()
    for name, code in re.findall(r"^### (app\.\w+)\n\n```\w+\n(.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL):
        (folder / name).write_text(code)
    for name in ("go.mod", "go.sum"):
        shutil.copy(go_program.MODULE / name, folder)


def works_through_faults(name, argv, env, port, database):
    with Relay(port, database) as relay, relay.connect() as client:
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        try:
            output = packages.run(name, [*argv, str(relay.server_address[1]), "a", "b", "c"], env=env)
        finally:
            relay.shutdown()
        expect(f"{name}: the queue", relay.queued, [b"c", b"b", b"a"])
        expect(f"{name}: its output", output, OUTPUT)
        expect(f"{name}: the rival's lock, second lock and save", relay.rival_saved, [b":0", b":3", b":1"])
        expect(f"{name}: the steps that met every fault", {step for step, calls in relay.calls.items() if calls > len(FAULTS)}, STEPS)
        expect(f"{name}: the report", client.run("HMGET", "{report}", "token", "job"), [b"5", b"c"])
        left = client.run("EXISTS", "{jobs}", "{jobs}:worker-1", "{jobs}:worker-2", "{report}:lock")
        expect(f"{name}: queues and locks that are left", left, b":0")


def stops_at_other_errors(name, argv, env, port):
    with Client(port) as client:
        expect("SET", client.run("SET", "{jobs}", "not a list"), b"+OK")
    try:
        packages.run(name, [*argv, str(port)], env=env)
    except Failure as failure:
        if "WRONGTYPE" in str(failure) and "does not end" not in str(failure):
            return
        raise
    raise Failure(f"{name} ignores WRONGTYPE")


def main(test):
    folder = test.work / "app"
    save_files(folder)
    env = dict(os.environ, PYTHONPATH=str(packages.python(test)))
    programs = {"app.py": [sys.executable, folder / "app.py"], "app.go": [go_program.build(test, ".", folder)]}
    with Cluster(test.build, test.work / "cluster") as cluster:
        port = cluster.redis_ports()[0]
        with Client(port) as client:
            expect("FUNCTION LOAD", client.run("FUNCTION", "LOAD", "REPLACE", (folder / "app.lua").read_text()), b"app")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            runs = [pool.submit(works_through_faults, name, argv, env, port, database)
                    for database, (name, argv) in enumerate(programs.items(), start=1)]
            for run in runs:
                run.result()
        for name, argv in programs.items():
            stops_at_other_errors(name, argv, env, port)


if __name__ == "__main__":
    harness.run(main)
