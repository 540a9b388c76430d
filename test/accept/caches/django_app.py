"""
Django's cache and sessions, and RQ's jobs. test_cache.py says what it prints.

Django gives sessions an expiry, so volatile-lru may evict them, in Redis too. Here they
are stored without one.
"""

import os
import random
import select
import sys

# pylint: disable=import-error # installed by ./dev accept only
import django
import rq
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache

import redis

URL = os.environ["REDIS_URL"]
PAGE_SIZE = 60000


class LastingSession(SessionStore):  # pylint: disable=abstract-method
    def get_expiry_age(self, **_):
        return None


def tell(*words):
    print(*words, flush=True)


def job(number):
    tell("done", number)


def check_session(number, key):
    tell("session" if LastingSession(key).get("user") == number else "lost", number)


def serve(queue):
    sessions = []
    while not select.select([sys.stdin], [], [], 0.5)[0]:
        number = len(sessions)
        for part in range(2):
            cache.set("page:%d:%d" % (number, part), os.urandom(PAGE_SIZE), 7200)
        session = LastingSession()
        session["user"] = number
        session.save()
        sessions.append(session.session_key)
        queue.enqueue("django_app.job", number, result_ttl=0)
        tell("added", number)
        earlier = random.randint(0, number)
        tell("hit" if cache.get("page:%d:0" % earlier) else "miss")
        check_session(earlier, sessions[earlier])
    for number, key in enumerate(sessions):
        check_session(number, key)
    tell("checked")


def main():
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": URL + "/1"}
    settings.configure(SECRET_KEY="test", CACHES={"default": backend})
    django.setup()
    queue = rq.Queue(connection=redis.Redis.from_url(URL + "/1"))
    if sys.argv[1:] == ["work"]:
        rq.SimpleWorker([queue], connection=queue.connection).work(logging_level="WARNING")
    else:
        serve(queue)


if __name__ == "__main__":
    main()
