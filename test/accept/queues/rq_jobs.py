"""Adds pairs of dependent RQ jobs until its input ends, or runs them; see test_growth.py."""

import os
import select
import sys

# pylint: disable=import-error # installed by ./dev accept only
import rq

import redis

PATIENCE_S = 90
BACKLOG_MAX = 5  # On a busy machine, the worker is slower than the producer.


def work(number: int) -> None:
    print("done", number, flush=True)


def main() -> None:
    client = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=PATIENCE_S)
    queue = rq.Queue(connection=client)
    if sys.argv[1:] == ["work"]:
        rq.SimpleWorker([queue], connection=client).work(logging_level="WARNING")
        return
    number, job = 0, None
    while not select.select([sys.stdin], [], [], 0.2)[0]:
        if queue.count > BACKLOG_MAX:
            continue
        # This file is main.py. A dependency makes RQ use WATCH.
        job = queue.enqueue("main.work", number, depends_on=job if number % 2 else None)
        print("added", number, flush=True)
        number += 1


if __name__ == "__main__":
    main()
