"""Transfers between accounts of three groups go on while one group loses its majority, then another, then two at once. Each survivor was
part of the last majority, so it has every committed entry: each transfer must be whole and happen once, and no lock may stay."""

import concurrent.futures
import threading

from e2e.faults.loans_test import JOURNALS, TRANSFERS_PER_STEP, Worker, check_books
from e2e.harness import run
from e2e.harness.cluster import wait_for
from e2e.harness.deployment import SLOTS, Deployment, kill
from e2e.harness.rescues import ACCEPT, await_no_leader, check_end, rescue_args
from e2e.harness.three_groups import GROUPS, group_of, key_in_each


class PatientWorker(Worker):
    REFUSALS = (b"-TIMEOUT", b"-CLUSTERDOWN")


def await_transfers(workers, tasks):
    wanted = [len(worker.done) + TRANSFERS_PER_STEP for worker in workers]

    def enough():
        for task in tasks:
            if task.done():
                task.result()
        return all(len(worker.done) >= count for worker, count in zip(workers, wanted))

    wait_for("transfers of all workers", enough, 60)


def lose(cluster, gids, sizes, work):
    """Returns the new groups."""
    members = [cluster.leader_first(gid) for gid in gids]
    kill([third for _, _, third in members])
    work()
    kill([leader for leader, _, _ in members])
    targets = [cluster.empty_group(size) for size in sizes]
    await_no_leader(cluster, *gids)
    cluster.ctl(*rescue_args(cluster, gids, *targets), ACCEPT)
    work()
    report = check_end(cluster, gids)
    cluster.test.add(completed_loans=report["completed_loans"], undecided_loans=report["undecided_loans"])
    cluster.test.say(f"groups {gids} are rescued into {targets}")
    kill([survivor for _, survivor, _ in members])
    return targets


def rescues(test):
    with Deployment(test, proxies=2) as cluster, concurrent.futures.ThreadPoolExecutor(len(JOURNALS)) as pool:
        for gid in GROUPS:
            cluster.add_group(3, ",".join(str(slot) for slot in range(SLOTS) if group_of(slot) == gid))
        for proxy in range(2):
            with cluster.client(proxy) as client:
                commands = [("MULTI",), *(("EXISTS", key) for key in key_in_each("any")), ("EXEC",)]
                wait_for("commands across groups", lambda: isinstance(client.pipeline(commands)[-1], list), 20)
        stop = threading.Event()
        workers = [PatientWorker(cluster.proxies[n % 2].port, journal, test.random.random()) for n, journal in enumerate(JOURNALS)]
        tasks = [pool.submit(worker.work, stop) for worker in workers]
        try:
            def work():
                await_transfers(workers, tasks)

            lose(cluster, [3], [1], work)
            [rescued] = lose(cluster, [1], [3], work)
            lose(cluster, [2, rescued], [1, 1], work)
        finally:
            stop.set()
        for task in tasks:
            task.result()
        running = [server for servers in cluster.groups.values() for server in servers if server.process]
        wait_for("the end of all loans", lambda: not any(server.metric("kdb_loans_open") for server in running), 20, step=0.1)
        with cluster.client() as client:
            check_books(client, workers)
        test.add(transfers=sum(len(worker.done) for worker in workers), in_doubt=sum(len(worker.in_doubt) for worker in workers))


run(rescues)
