"""`drain` runs a worker whose first job fills the database. The worker then runs all those jobs.
`start` adds jobs until the database refuses one, and tries to start a worker.

Both print the number of jobs that were added, and of those that have finished or still wait.
A worker of two queues pops with LPOP, so it would lose a job if the writes after the pop failed.
"""

import contextlib
import os
import random
import sys

import redis
import rq

MOST_JOBS = 100_000
connection = redis.Redis.from_url(os.environ["QUEUE_URL"])
queues = [rq.Queue(name, connection=connection) for name in ("full", "other")]


def fill():
    for sent in range(MOST_JOBS):
        try:
            queues[0].enqueue(len, random.randbytes(8000))
        except redis.ResponseError as error:
            if "database 1 is full" in str(error):
                return sent
            raise
    raise RuntimeError("the database never became full")


def work():
    rq.Worker(queues, connection=connection).work(burst=True, logging_level="ERROR")


def drain():
    filling = queues[1].enqueue("rq_drain.fill")
    work()
    return filling.return_value(), queues[0].finished_job_registry.get_job_count(cleanup=False)


def start():
    sent = fill()
    with contextlib.suppress(redis.exceptions.OutOfMemoryError):
        work()
    return sent, queues[0].count


if __name__ == "__main__":
    print(*{"drain": drain, "start": start}[sys.argv[1]]())
