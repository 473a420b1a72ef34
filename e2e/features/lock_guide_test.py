"""Sends the examples of docs/locks.md in their order, and compares the replies with those on the page."""

import pathlib
import re
import shlex

from e2e import harness
from e2e.harness.cluster import Cluster, Failure
from e2e.harness.redis_client import Client
from e2e.harness.two_groups import expect

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/locks.md"
EXAMPLE = re.compile(r"^> (.*)\n((?:[^>`].*\n)+)", re.MULTILINE)


def shown(reply):
    """Returns a reply as redis-cli prints it."""
    if reply is None:
        return "(nil)"
    if isinstance(reply, list):
        return "\n".join(f"{number}) {shown(element)}" for number, element in enumerate(reply, start=1))
    text = reply.decode()
    return {"+": text[1:], ":": f"(integer) {text[1:]}"}.get(text[0], f'"{text}"')


def main(test):
    page = PAGE.read_text()
    examples = EXAMPLE.findall(page)
    if not examples or len(examples) != page.count("\n> "):
        raise Failure(f"{PAGE} has no examples, or one without a reply")
    with Cluster(test.build, test.work / "cluster") as cluster, Client(cluster.redis_ports()[0]) as client:
        for command, reply in examples:
            expect(command, shown(client.run(*shlex.split(command))), reply.strip())


if __name__ == "__main__":
    harness.run(main)
