"""A stream that fills the memory, and its consumer; see test_backlogs.py."""

import itertools
import os
import sys

import redis

client = redis.Redis.from_url(os.environ["REDIS_URL"])


def fill(size: int) -> None:
    client.xgroup_create("jobs", "workers", mkstream=True)
    try:
        for number in itertools.count():
            client.xadd("jobs", {"number": number, "padding": "p" * size})
            print("added", number, flush=True)
    except redis.ResponseError as error:
        if "maxmemory" not in str(error):
            raise


def work() -> None:
    while True:
        for entry, job in client.xreadgroup("workers", "one", {"jobs": ">"}, 10, block=0)[0][1]:
            client.pipeline().xack("jobs", "workers", entry).xdel("jobs", entry).execute()
            print("done", int(job[b"number"]), flush=True)


if sys.argv[1] == "fill":
    fill(int(sys.argv[2]))
else:
    work()
