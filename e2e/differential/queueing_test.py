"""A command with bad arguments aborts a transaction only if it does in Redis 7.4. All other errors wait until EXEC, and the rest of
the transaction runs. Each command is tried with every short count of arguments, on two shard groups."""

from e2e import harness
from e2e.differential import page
from e2e.harness.cluster import Failure
from e2e.harness.redis_client import Client, ErrorReply
from e2e.harness.redis_server import REFERENCE, RedisServer, redis_7_4
from e2e.harness.two_groups import two_groups

MOST_ARGUMENTS = 7
FILLERS = (("near", "1", "far"), ("2", "far", "near"))
NOT_QUEUED = {"multi", "exec", "discard", "watch", "quit", "reset"}
# In a transaction, these need all keys in one group.
NOT_RUN = page.listed("Whole databases in a transaction", {"dbsize", "flushall", "flushdb", "keys", "randomkey", "scan", "swapdb", "function"})
# With one argument these abort, as in Redis 7.0. Scripts see a command's arity, so it cannot change within an apply level.
OLDER_ARITY = page.listed("Arity of COMMAND GETKEYS", {("command", "getkeys"), ("command", "getkeysandflags")})


def commands_of(client):
    """Returns the flags of each command and subcommand, by its full name."""
    rows = client.run("COMMAND")
    rows += [subcommand for row in rows for subcommand in row[9]]
    return {row[0].decode(): set(row[2]) for row in rows if not row[9]}


def transactions(name, runs):
    for filler in FILLERS:
        for count in range(MOST_ARGUMENTS + 1):
            words = (*name.split("|"), *(filler * MOST_ARGUMENTS)[:count])
            yield [("MULTI",), words, ("DEL", "near", "far", "1", "2"), ("EXEC" if runs else "DISCARD",)]


def outcomes(client, cases):
    """For each transaction: whether the command was refused, and whether the whole was."""
    replies = [isinstance(reply, ErrorReply) for reply in client.pipeline([words for case in cases for words in case])]
    return list(zip(replies[1::4], replies[3::4]))


def main(test):
    with two_groups(test) as cluster, RedisServer(redis_7_4(), test.work / "redis", REFERENCE) as server, \
            Client(cluster.redis_ports()[0]) as ours, Client(server.port) as theirs:
        differences, known = [], commands_of(ours)
        for name, flags in sorted(commands_of(theirs).items()):
            if name not in known or name in NOT_QUEUED:
                continue
            runs = bool(flags & {b"+write", b"+readonly"}) and name.partition("|")[0] not in NOT_RUN
            cases = list(transactions(name, runs))
            for case, found, wanted in zip(cases, outcomes(ours, cases), outcomes(theirs, cases)):
                if case[1][:-1] in OLDER_ARITY:
                    wanted = (True, False)
                if found != wanted:
                    differences.append(f"{' '.join(case[1])}: {found}, not {wanted}")
            test.add(commands=1, transactions=len(cases), executed=len(cases) * runs)
        if differences:
            raise Failure(f"{len(differences)} differ in (refused, aborted): {differences[:40]}")


if __name__ == "__main__":
    harness.run(main)
