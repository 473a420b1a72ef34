"""rueidis connects with its defaults, and its cache follows the writes through another proxy. A rueidislock passes from one
proxy to the other, and its holder hears none of its own renewals. The program is in rueidis/."""

import pathlib
import subprocess

from e2e import harness
from e2e.clients import go_program
from e2e.harness.cluster import Failure, wait_for
from e2e.harness.two_groups import OK, CheckingClient, two_groups


def main(test):
    go_program.need_version(1, 23)  # so it is a module of its own
    program = go_program.build(test, ".", pathlib.Path(__file__).with_name("rueidis"))
    with two_groups(test) as cluster:
        for proxy in range(2):  # the groups of a new cluster need a moment to reach the newest apply level
            with CheckingClient(cluster, proxy) as client:
                wait_for("CLIENT TRACKING", lambda c=client: c.run("CLIENT", "TRACKING", "ON") == OK, 20)
        addresses = [f"127.0.0.1:{port}" for port in cluster.redis_ports()]
        result = subprocess.run([program, *addresses], capture_output=True, text=True, timeout=150, check=False)
        if result.returncode != 0:
            raise Failure(result.stderr.strip())


if __name__ == "__main__":
    harness.run(main)
