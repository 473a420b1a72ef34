"""Client libraries reach a proxy over TLS with their ordinary options, while a plain client uses the same port."""

import pathlib

import grpc
import redis

from e2e import harness
from e2e.clients import go_program, packages
from e2e.harness.cluster import wait_for
from e2e.harness.secure_cluster import SecureCluster
from e2e.harness.two_groups import expect

HERE = pathlib.Path(__file__).resolve().parent
IOREDIS = """
const client = new (require('ioredis'))(process.argv[1], {retryStrategy: null});
client.get('greeting').then(console.log).then(() => client.quit());
"""


def redisson(test, url, ca):
    packages.tool("keytool", "openjdk-17-jdk-headless")
    store = test.work / "trusted.p12"
    packages.run("keytool", ["keytool", "-importcert", "-noprompt", "-file", ca, "-keystore", store, "-storepass", "unused"])
    return packages.run("Redisson", ["java", *packages.JVM_FOR_SECONDS, "-cp", packages.java(test), f"-Djavax.net.ssl.trustStore={store}",
                                     "-Djavax.net.ssl.trustStorePassword=unused", HERE / "java" / "RedissonUrl.java", url], seconds=120)


def kv_api(address, ca):
    with grpc.secure_channel(address, grpc.ssl_channel_credentials(ca.read_bytes())) as channel:
        return channel.unary_unary("/kdb.kv.v1.KV/Get")(b"\x0a\x08greeting", timeout=60)  # field 1 is the key


def main(test):
    go, node = go_program.build(test, "./url"), packages.node(test)
    with SecureCluster(test) as cluster:
        url, ca = f"rediss://localhost:{cluster.port}", cluster.ca
        plain = redis.Redis(host="127.0.0.1", port=cluster.port)
        plain.set("greeting", "hello")
        secure = redis.from_url(url, ssl_ca_certs=str(ca), ssl_check_hostname=True)
        expect("redis-py", secure.get("greeting"), b"hello")
        expect("plain connections", cluster.metric("proxy-0", "kdb_proxy_plain_connections"), 1)
        expect("go-redis", packages.run("go-redis", [go, url], env={"SSL_CERT_FILE": str(ca)}), "hello")
        expect("ioredis", packages.run("ioredis", ["node", "-e", IOREDIS, url], env=node | {"NODE_EXTRA_CA_CERTS": str(ca)}), "hello")
        expect("Redisson", redisson(test, url, ca).splitlines()[-1], "hello")
        expect("grpcio", b"hello" in kv_api(cluster.process("proxy-0")["kv_api"], ca), True)
        plain.connection_pool.disconnect()
        wait_for("no plain connection", lambda: cluster.metric("proxy-0", "kdb_proxy_plain_connections") == 0, 30)


if __name__ == "__main__":
    harness.run(main)
