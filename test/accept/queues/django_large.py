"""Stores pages with one `set_many` in Django's own Redis cache; see test_large_jobs.py."""

import os
import sys

# pylint: disable=import-error # installed by ./dev accept only
from django.conf import settings
from django.core.cache import cache

PAGE_SIZE = 20000


def main() -> None:
    settings.configure(CACHES={"default": {
        "BACKEND": "django.core.cache.backends.redis.RedisCache",
        "LOCATION": os.environ["REDIS_URL"]}})
    for line in sys.stdin:
        size = int(line)
        pages = {"page:%d:%d" % (size, at): os.urandom(PAGE_SIZE)
                 for at in range(0, size, PAGE_SIZE)}
        cache.set_many(pages, 3600)
        print("done", size, flush=True)
        assert cache.get_many(pages) == pages
        print("returned", size, flush=True)


if __name__ == "__main__":
    main()
