"""Namespaces of a test's own, which end with it."""

import os
import subprocess
import sys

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
