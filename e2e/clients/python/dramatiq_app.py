"""Jobs for Dramatiq. Run as a program, it is the producer, or with the argument "worker" the worker.

With "stuck" it is a worker that never finishes a job. ../programs.py describes its environment.
"""

import os
import sys
import threading

import dramatiq
from dramatiq.brokers.redis import MAINTENANCE_SCALE, RedisBroker

ROLE = sys.argv[1] if sys.argv[1:] else "producer"

# By default, one call in 1,000 looks for workers that have been silent for a minute.
broker = RedisBroker(url=os.environ["PRODUCER_URL" if ROLE == "producer" else "WORKER_URL"], heartbeat_timeout=2000,
                     maintenance_chance=MAINTENANCE_SCALE if ROLE == "worker" else 0)


def journal(verb: str, number: int) -> None:
    with open(os.environ["JOURNAL"], "a") as file:
        file.write(f"{verb} {number}\n")


@dramatiq.actor(broker=broker)
def perform(number: int) -> None:
    if ROLE == "stuck":
        print("took a job", flush=True)
        threading.Event().wait()
    journal("ran", number)


def produce() -> None:
    for number in map(int, sys.stdin):
        perform.send(number)
        journal("sent", number)


if __name__ == "__main__":
    if ROLE == "producer":
        produce()
    else:
        dramatiq.Worker(broker, worker_threads=4).start()
        threading.Event().wait()
