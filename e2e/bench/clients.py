"""The clients that put load on a system: redis-benchmark, the gRPC client, and that of the fault tests."""

import csv
import io
import json
import random
import subprocess

from e2e.harness.redis_client import Client, ErrorReply, command

KEYS = 100_000
VALUE_BYTES = 64


class NotMeasured(Exception):
    """A figure could not be taken; the message says which and why."""


class RespConnection(Client):
    """An error reply is raised as NotMeasured."""

    def reply(self):
        reply = super().reply()
        if isinstance(reply, ErrorReply):
            raise NotMeasured(f"error reply: {reply[1:].decode()}")
        return reply

    def set_all(self, pairs):
        """SETs in one pipeline."""
        self.send(b"".join(command("SET", key, value) for key, value in pairs))
        for _ in pairs:
            self.reply()

    def transaction(self, commands):
        return self.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]


def load_keys(port, count, chunk=500):
    """SETs key:000000000000 and the following, as redis-benchmark names them, `chunk` in a pipeline."""
    value = b"x" * VALUE_BYTES
    with RespConnection(port) as connection:
        for start in range(0, count, chunk):
            connection.set_all([(b"key:%012d" % i, value) for i in range(start, min(start + chunk, count))])


def _run(argv):
    done = subprocess.run(argv, capture_output=True, text=True, timeout=600, check=False)
    if done.returncode != 0:
        output = (done.stderr or done.stdout).strip()
        raise NotMeasured(f"{argv[0].rsplit('/', 1)[-1]} failed ({done.returncode}): {output[-300:]}")
    return done


def parse_benchmark_csv(text):
    """The one result of `redis-benchmark -t TEST --csv`."""
    rows = [row for row in csv.DictReader(io.StringIO(text)) if row.get("rps")]
    if len(rows) != 1:
        raise NotMeasured(f"redis-benchmark printed {len(rows)} results instead of one: {text[-300:]!r}")
    row = rows[0]
    return {"ops_per_s": float(row["rps"]), "p50_ms": float(row["p50_latency_ms"]),
            "p95_ms": float(row["p95_latency_ms"]), "p99_ms": float(row["p99_latency_ms"]),
            "max_ms": float(row["max_latency_ms"])}


class RedisBenchmark:
    """redis-benchmark at one point. It takes a number of requests, not a time: `calibrate` finds the number."""

    def __init__(self, test, connections, pipeline, keys=KEYS):
        self.test, self.connections, self.pipeline, self.keys = test, connections, pipeline, keys

    def run(self, port, requests):
        """all_ops of a result: operations that the system carried out for it, the unmeasured ones included."""
        done = _run(["redis-benchmark", "-p", str(port), "-t", self.test, "-c", str(self.connections),
                     "-P", str(self.pipeline), "-r", str(self.keys), "-d", str(VALUE_BYTES), "-n", str(requests), "--csv"])
        if "rror" in done.stderr:
            raise NotMeasured(f"redis-benchmark met errors: {done.stderr.strip()[-300:]}")
        result = parse_benchmark_csv(done.stdout)
        return {**result, "ops": requests, "all_ops": requests, "seconds": round(requests / result["ops_per_s"], 3)}

    def calibrate(self, port, seconds):
        """Requests that take a little longer than `seconds`."""
        requests = 1000
        while True:
            result = self.run(port, requests)
            if result["seconds"] >= min(1.0, seconds):
                return max(1000, int(result["ops_per_s"] * seconds * 1.2))
            requests = min(requests * 4, int(result["ops_per_s"] * 1.2) + 1000)


def group_run(binary, port, commands, counted, connections, seconds, rate=0, *, warm_up_s=0.5, keys=KEYS, limit=0, refuse_empty=False,
              depth=1):
    """Clients that send `commands` at once, which stand for `counted` operations. See resp_group_bench --help.

    Each run has its own seed. With the same one, it would write what the last run has written already."""
    options = {"port": port, "connections": connections, "keys": keys, "duration-ms": int(seconds * 1000), "counted": counted,
               "warmup-ms": int(warm_up_s * 1000), "limit": limit, "seed": random.getrandbits(32)}
    flags = [f"--{name}={value}" for name, value in options.items()] + ["--refuse-empty"] * refuse_empty
    flags += [f"--rate={rate}"] * (rate > 0) + [f"--depth={depth}"] * (depth > 1)  # the client refuses both together
    return json.loads(_run([str(binary), *flags, *commands]).stdout)


def grpc_run(binary, target, api, operation, connections, seconds):
    done = _run([str(binary), "--target", target, "--api", api, "--op", operation, "--keys", str(KEYS),
                 "--value-bytes", str(VALUE_BYTES), "--connections", str(connections),
                 "--duration-ms", str(int(seconds * 1000))])
    return json.loads(done.stdout)


def grpc_load(binary, target, api):
    """Puts every key once."""
    _run([str(binary), "--target", target, "--api", api, "--op", "put", "--keys", str(KEYS),
          "--value-bytes", str(VALUE_BYTES), "--connections", "100", "--load"])
