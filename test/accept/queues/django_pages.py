"""
Stores, reads and counts pages in Django's own Redis cache until its input ends; see test_growth.py.
Each pass counts as a job. The counters show a write that was lost or applied twice.
"""

import os
import select
import sys

# pylint: disable=import-error # installed by ./dev accept only
from django.conf import settings
from django.core.cache import cache

COUNTERS = 20
PATIENCE_S = 90


def main() -> None:
    settings.configure(CACHES={"default": {
        "BACKEND": "django.core.cache.backends.redis.RedisCache", "TIMEOUT": 3600,
        "LOCATION": os.environ["REDIS_URL"], "OPTIONS": {"socket_timeout": PATIENCE_S}}})
    cache.set_many({f"views:{index}": 0 for index in range(COUNTERS)})
    number = 0
    while not select.select([sys.stdin], [], [], 0.03)[0]:
        print("added", number, flush=True)
        pages = {f"page:{number % 100}:{part}": os.urandom(500) for part in range(6)}
        cache.set_many(pages)
        assert cache.incr(f"views:{number % COUNTERS}") == number // COUNTERS + 1
        assert cache.get_many(pages) == pages
        cache.delete_many(list(pages)[3:])
        assert list(cache.get_many(pages)) == list(pages)[:3]
        print("done", number, flush=True)
        number += 1


if __name__ == "__main__":
    main()
