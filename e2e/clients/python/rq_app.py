"""Jobs for RQ. Run as a program, it is the producer, or with the argument "worker" the worker.

../programs.py describes its environment.
"""

import os
import sys
import time

import redis
import rq

WAIT_S = 60


def journal(verb, number):
    with open(os.environ["JOURNAL"], "a") as file:
        file.write(f"{verb} {number}\n")


def double(number):
    if number % 10 == 1 and rq.get_current_job().retries_left:
        raise ValueError("the first attempt fails")
    journal("ran", number)
    return 2 * number


def connect(url):
    return redis.Redis.from_url(os.environ[url], socket_timeout=WAIT_S)


def enqueue(queue, number, options):
    while True:
        try:
            return queue.enqueue("rq_app.double", number, **options)
        except redis.ConnectionError:
            time.sleep(0.1)


def produce():
    queue = rq.Queue(connection=connect("PRODUCER_URL"))
    jobs = {}
    for number in map(int, sys.stdin):
        options = {1: {"retry": rq.Retry(1)}, 3: {"depends_on": jobs.get(number - 1)}, 4: {"at_front": True}}.get(number % 10, {})
        jobs[number] = enqueue(queue, number, options)
        journal("sent", number)
    for number, job in jobs.items():  # each job has a stream of results
        result = job.latest_result(timeout=WAIT_S)
        if result is None or result.return_value != 2 * number:
            raise SystemExit(f"the result of job {number} is {result!r}")


if __name__ == "__main__":
    if sys.argv[1:] == ["worker"]:
        rq.SimpleWorker(["default"], connection=connect("WORKER_URL")).work(logging_level="WARNING")
    else:
        produce()
