"""`fill` adds jobs until the database refuses one, and prints their number. `drain` runs all jobs, and prints how many ran.

A worker of two queues pops with BLPOP, so it would lose a job if the writes after the pop failed.
"""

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


def drain():
    rq.SimpleWorker(queues, connection=connection).work(burst=True, logging_level="ERROR")
    return queues[0].finished_job_registry.count


print({"fill": fill, "drain": drain}[sys.argv[1]]())
