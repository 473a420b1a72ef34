"""Fills Django's cache at CACHE_URL until SIGTERM, and prints a line for each MiB. Any error or wrong value ends it."""

import itertools
import os
import random
import signal
import threading

from django.conf import settings
from django.core.cache import cache

PAGE_BYTES = int(os.environ["PAGE_BYTES"])
PAGES_PER_CALL = 16


def page(number: int) -> bytes:
    """Does not compress."""
    return random.Random(number).randbytes(PAGE_BYTES)


def main() -> None:
    settings.configure(CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": os.environ["CACHE_URL"],
                                           "OPTIONS": {"socket_timeout": 60}}})
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    for first, timeout in zip(itertools.count(0, PAGES_PER_CALL), itertools.cycle((None, 86400))):
        if stop.is_set():
            return
        end = first + PAGES_PER_CALL
        cache.set(f"page:{first}", page(first), timeout)
        cache.set_many({f"page:{n}": page(n) for n in range(first + 1, end)}, timeout)
        earlier = max(0, first - random.randrange(500))
        if cache.get(f"page:{earlier}") not in (None, page(earlier)):
            raise SystemExit(f"page {earlier} is wrong")
        if end * PAGE_BYTES % (1 << 20) == 0:
            print(end, flush=True)


if __name__ == "__main__":
    main()
