"""A standalone in 128 MiB: large replies get an error that names a limit, and no server outgrows the memory."""

import pathlib
import re

from e2e.harness import Test, instrumented, run
from e2e.harness.cluster import Failure, free_ports
from e2e.harness.standalone import Standalone
from e2e.harness.two_groups import expect

LIMIT_MIB = 128
TOO_LARGE = b"-ERR the reply would be too large"


def peak_mib(pid: int) -> float:
    """Leaves out the pages of files, which the kernel can drop."""
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    kib = {name: int(value) for name, value in re.findall(r"(\w+):\s*(\d+) kB", status)}
    return (kib["VmHWM"] - kib["RssFile"]) / 1024


def small_memory(test: Test) -> None:
    flags = ["--proxy-flag=--deadline=60s"]
    with Standalone(test, "data", free_ports(1), *flags, env={"KDB_MEMORY_LIMIT": f"{LIMIT_MIB}MiB"}) as node, node.client() as client:
        servers = node.servers()
        page = test.random.randbytes(512 << 10)
        client.pipeline([("SET", "page", page), ("SADD", "set", page), ("HSET", "hash", "f", page)])
        for command in (("MGET", *["page"] * 80), ("MGET", *["page"] * 200), ("SRANDMEMBER", "set", -5_000_000),
                        ("HMGET", "hash", *["f"] * 200)):
            expect(f"{command[0]} with {len(command)} words", client.run(*command)[:len(TOO_LARGE)], TOO_LARGE)
        expect("a reply that fits", client.run("MGET", *["page"] * 16) == [page] * 16, True)
        peaks = {name: round(peak_mib(pid)) for name, pid in servers.items()}
        test.say(f"peaks in MiB: {peaks}")
        if sum(peaks.values()) > instrumented.memory(LIMIT_MIB):
            raise Failure(f"the servers need more than {LIMIT_MIB} MiB")
        expect("SETRANGE", client.run("SETRANGE", "longest", (16 << 20) - 1, "x"), b":%d" % (16 << 20))
        expect("the length of the longest value", len(client.run("GET", "longest")), 16 << 20)
        memory = dict(line.split(":") for line in client.run("INFO", "memory").decode().split()[2:])
        ratio = int(memory["used_memory_rss"]) / int(memory["used_memory"])
        expect("mem_fragmentation_ratio", memory["mem_fragmentation_ratio"], f"{ratio:.2f}")
        jemalloc = any("jemalloc" in pathlib.Path(f"/proc/{pid}/maps").read_text() for pid in servers.values())
        expect("used_memory differs from the resident size", memory["used_memory"] != memory["used_memory_rss"], jemalloc)
        expect("the servers", node.servers(), servers)


if __name__ == "__main__":
    run(small_memory)
