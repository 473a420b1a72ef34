"""A Celery application with Redis as broker and result backend. Run as a program, it is the producer.

../programs.py describes its environment.
"""

import os
import sys
import time

import celery
import celery.exceptions
import kombu.exceptions
import kombu.transport.redis
import redis
import redis.backoff
import redis.retry

WAIT_S = 40
PING_S = 4
URL = os.environ["PRODUCER_URL" if __name__ == "__main__" else "WORKER_URL"]

app = celery.Celery("celery_app", broker=URL, backend=URL)
app.conf.task_acks_late = True


class PatientChannel(kombu.transport.redis.Channel):
    """Closes two gaps that Celery 5.7.0 has whenever its server stops, with Redis too."""

    def _connparams(self, asynchronous=False):
        """Otherwise a worker drops the task that it has just popped, or that it wants to retry."""
        params = super()._connparams(asynchronous)
        if not asynchronous:
            params["retry"] = redis.retry.Retry(redis.backoff.ConstantBackoff(0.1), 10 * WAIT_S)
        return params

    def close(self):
        """A broken BRPOP interrupts the first call. Celery's own second call comes too late, and ends the worker."""
        try:
            super().close()
        except redis.ConnectionError:
            super().close()


if "SERVER_RESTARTS" in os.environ:
    kombu.transport.redis.Transport.Channel = PatientChannel


def journal(verb, number):
    with open(os.environ["JOURNAL"], "a") as file:
        file.write(f"{verb} {number}\n")


@app.task(name="double", bind=True)
def double(task, number):
    if number % 10 == 1 and task.request.retries == 0:
        # A raised Retry is stored after the second attempt is sent, so it could overwrite that attempt's SUCCESS.
        task.retry(countdown=0, throw=False)
        raise celery.exceptions.Ignore()
    if "JOB_S" in os.environ:
        journal("began", number)
        time.sleep(float(os.environ["JOB_S"]))
    journal("ran", number)
    return 2 * number


@app.task(name="add")
def add(numbers):
    return sum(numbers)


@app.task(name="square")
def square(number):
    return number * number


def expect(what, got, want):
    if got != want:
        raise SystemExit(f"{what}: {got!r}, not {want!r}")


def ping():
    """A ping is a pub/sub message, so a worker that reconnects after a fail-over misses it."""
    for _ in range(WAIT_S // PING_S):
        if answers := app.control.ping(timeout=PING_S, limit=1):
            return answers
    return []


def send(number, options):
    while True:
        try:
            return double.apply_async([number], **options)
        except (kombu.exceptions.OperationalError, redis.ConnectionError):
            time.sleep(0.1)


def produce():
    results = {}
    for number in map(int, sys.stdin):
        options = {0: {"countdown": 0.5}, 2: {"queue": "urgent"}, 3: {"priority": 6}}.get(number % 10, {})
        results[number] = send(number, options)
        journal("sent", number)
    for number, result in results.items():
        expect(f"the result of task {number}", result.get(timeout=WAIT_S), 2 * number)
    expect("a chord", celery.chord(square.s(n) for n in range(5))(add.s()).get(timeout=WAIT_S), 30)
    expect("workers that answer a ping", len(ping()), 1)


if __name__ == "__main__":
    produce()
