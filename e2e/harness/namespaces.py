"""Namespaces of a test's own, which end with it."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterable

from e2e.harness import Skip

_VARIABLE = "KDB_TEST_NAMESPACE"  # set in the process that has them


def enter(*kinds):
    """Starts this program again in namespaces of these kinds ("mount", "net") where the machine permits it: see inside()."""
    if inside():
        return
    unshare = ["unshare", *(f"--{kind}" for kind in kinds), "--propagation", "private"]
    if subprocess.run([*unshare, "true"], stdin=subprocess.DEVNULL, capture_output=True, check=False).returncode == 0:
        os.environ[_VARIABLE] = "1"
        os.execvp("unshare", [*unshare, sys.executable, *sys.orig_argv[1:]])


def inside():
    return os.environ.get(_VARIABLE) == "1"


def mount(*args):
    subprocess.run(["mount", *args], check=True, stdin=subprocess.DEVNULL)


def filter_packets(chain: str, rules: Iterable[str]) -> None:
    """Replaces the nftables rules of the test's own network. `chain` has the type, the hook and the priority."""
    assert inside()
    text = "\n".join(["table ip test", "flush table ip test", "table ip test {", "chain rules {", f"type {chain};", *rules, "}", "}", ""])
    subprocess.run(["nft", "-f", "-"], input=text, text=True, check=True)


def require_packet_filter() -> None:
    """Skips the test unless it has its own network with nftables. Call enter("net") first."""
    if not inside() or not shutil.which("nft"):
        raise Skip("no network namespace with a packet filter: root, unshare and nft are needed")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True, stdin=subprocess.DEVNULL)
