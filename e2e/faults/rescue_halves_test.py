"""The survivor lacks transactions across groups, and the rescue names their keys. The new group is lost during the fill: the rescue
says so without a long wait, and resumes when that group is back."""

import signal

from e2e.harness import run
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import Deployment, kill, start
from e2e.harness.ledger import key_in_slot
from e2e.harness.rescues import ACCEPT, Background, await_no_leader, check_end, rescue_args
from e2e.harness.two_groups import OK, expect

LOST, LIVE = 500, 1000  # slots
BALLAST = 32  # MiB that make the fill last until the test has stopped it
HALVES = 8  # the keys' checksums choose the executing group, and each group must execute some
UNKNOWN_KEYS = "its keys in the lost group are not known"


def transfer(client, name):
    """Returns its keys."""
    keys = [key_in_slot(slot, name) for slot in (LOST, LIVE)]
    commands = [("MULTI",), *(("SET", key, "v") for key in keys), ("EXEC",)]
    wait_for("a transaction across groups", lambda: client.pipeline(commands)[-1] == [OK, OK], 30)
    return keys


def check_keys(text, halves, whole):
    """If the lost group has executed a transaction, the live group knows only its own key."""
    are_complete = set()
    for lost, live in halves:
        lines = [line for line in text.splitlines() if f'"{live}"' in line]
        expect(f"the lines with {live} in {text}", len(lines), 1)
        is_complete = UNKNOWN_KEYS not in lines[0]
        expect(f"{lost} in {lines[0]}", f'"{lost}"' in lines[0], is_complete)
        are_complete.add(is_complete)
    expect(f"the kinds of lines in {text}", are_complete, {True, False})
    expect(f"the whole transaction in {text}", [f'"{key}"' in text for key in whole], [False, False])


def rescues(test):
    with Deployment(test) as cluster:
        gid = cluster.add_group(3, "0-959")
        cluster.add_group(1, "960-1023")
        with cluster.client() as client:
            for n in range(BALLAST):
                expect("a large write", client.run("SET", key_in_slot(n, "ballast"), b"x" * (1 << 20)), OK)
            whole = transfer(client, "whole")
            *lost, behind = cluster.leader_first(gid)
            wait_for("the first transaction in the survivor", lambda: behind.metric("kdb_apply_keys") == BALLAST + 1, 30)
            behind.signal(signal.SIGTERM)
            behind.process.wait(60)
            halves = [transfer(client, f"half{n}") for n in range(HALVES)]
            kill(lost)
            start([behind])
            await_no_leader(cluster, gid)
            args = [*rescue_args(cluster, [gid], target := cluster.empty_group(1)), ACCEPT]

            filling = Background(cluster, *args).says("filling slots")
            filling.process.send_signal(signal.SIGSTOP)
            kill(cluster.groups[target])
            filling.process.send_signal(signal.SIGCONT)
            wait_for("the rescue to give up", lambda: filling.process.poll() is not None, 60)
            said = filling.log.read_text()
            expect(f"the cause in {said}", f"cannot fill group {target}: the group has no leader" in said, True)

            start(cluster.groups[target])
            printed = cluster.ctl(*args)
            check_end(cluster, [gid])
            for text in (said, printed):
                check_keys(text, halves, whole)
            for half in halves:
                expect("the keys' values", client.run("MGET", *half, *whole), [None, b"v", b"v", b"v"])


run(rescues)
