"""Measures what TLS and users cost, beside Redis with and without TLS, and what a flood of handshakes does to a leader."""

import argparse
import concurrent.futures
import socket
import ssl
import statistics
import subprocess
import time

from e2e.harness import Test, percentiles, run
from e2e.harness.cluster import Failure, free_ports
from e2e.harness.redis_client import Client
from e2e.harness.redis_server import DURABLE, RedisServer
from e2e.harness.secure_cluster import SecureCluster

POINTS = (("set", 1), ("get", 1), ("set", 16), ("get", 16))  # a command, and the depth of its pipeline
# Each is a setup and its baseline.
RATIOS = (("cluster TLS", "plain"), ("a user", "plain"), ("client TLS", "plain"), ("Redis TLS", "Redis"))


def rate(options: list[str], command: str, depth: int, requests: int) -> float:
    argv = ["redis-benchmark", *options, "-t", command, "-P", str(depth), "-n", str(requests), "-c", "50", "-r", "100000", "-d", "100", "--csv"]
    result = subprocess.run(argv, capture_output=True, text=True, timeout=600, check=False)
    if result.returncode != 0:
        raise Failure(f"redis-benchmark: {result.stderr.strip()}")
    return float(result.stdout.splitlines()[-1].split(",")[1].strip('"'))


def redis(test: Test, cluster: SecureCluster) -> RedisServer:
    """The port after its plain one has TLS."""
    port, certs = free_ports(2), cluster.certs / "clients"
    tls = {"tls-port": port + 1, "tls-auth-clients": "no", "tls-cert-file": certs / "tls.crt", "tls-key-file": certs / "tls.key"}
    return RedisServer("redis-server", test.work / "redis", DURABLE | tls, port)


def throughput(test: Test, plain: SecureCluster, secure: SecureCluster) -> None:
    with Client(plain.port) as client:
        client.run("ACL", "SETUSER", "app", "on", ">secret", "~key:*", "+@read", "+@write", "+config|get")
    tls = ["--tls", "--cacert", str(plain.ca)]
    with redis(test, plain) as server:
        setups = {"plain": ["-p", str(plain.port)], "cluster TLS": ["-p", str(secure.port)],
                  "a user": ["-p", str(plain.port), "--user", "app", "-a", "secret"], "client TLS": ["-p", str(plain.port), *tls],
                  "Redis": ["-p", str(server.port)], "Redis TLS": ["-p", str(server.port + 1), *tls]}
        for command, depth in POINTS:
            warm = {name: rate(options, command, depth, 10_000 * depth) for name, options in setups.items()}
            repeats = [{name: rate(options, command, depth, int(warm[name] * test.args.seconds)) for name, options in setups.items()}
                      for _ in range(test.args.rounds)]
            figures = {f"{name} / {base}": round(statistics.median(r[name] / r[base] for r in repeats), 2) for name, base in RATIOS}
            test.summary[f"{command} -P {depth}"] = {"plain": round(statistics.median(r["plain"] for r in repeats)), **figures}


def flood(port: int, folder: str, seconds: float) -> int:
    context = ssl.create_default_context(cafile=f"{folder}/ca.crt")
    context.check_hostname = False
    context.set_ecdh_curve("X25519")  # as our servers do; a system may prefer P-384, which costs over three times as much
    context.load_cert_chain(f"{folder}/tls.crt", f"{folder}/tls.key")
    count, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        with socket.create_connection(("127.0.0.1", port), timeout=30) as raw:
            raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            raw.sendall(b"KDB2C\0\0\0")
            context.wrap_socket(raw).close()
        count += 1
    return count


def handshakes(test: Test, cluster: SecureCluster) -> None:
    """The leader shakes hands on the thread that sends its heartbeats and entries, so a lone write shows any delay."""
    before, seconds, latencies = cluster.leader(), 3 * test.args.seconds, []
    port = int(before["address"].split(":")[1])
    with concurrent.futures.ProcessPoolExecutor(4) as pool, Client(cluster.port) as client:
        floods = [pool.submit(flood, port, str(cluster.certs / "proxy"), seconds) for _ in range(4)]
        while not all(f.done() for f in floods):
            start = time.monotonic()
            client.run("SET", "probe", "v")
            latencies.append((time.monotonic() - start) * 1000)
            time.sleep(0.02)
    test.summary["handshakes"] = {"per second": round(sum(f.result() for f in floods) / seconds), "SET ms": percentiles(latencies),
                                  "elections": cluster.leader()["term"] - before["term"]}


def main(test: Test) -> None:
    with SecureCluster(test, "plain", tls="off") as plain, SecureCluster(test, "secure") as secure:
        throughput(test, plain, secure)
        handshakes(test, secure)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--seconds", type=float, default=3, help="for each point")
    parser.add_argument("--rounds", type=int, default=3)


if __name__ == "__main__":
    run(main, add_arguments)
