"""Jobs of RQ with a large argument and result, and their worker; see test_large_jobs.py."""

import os
import sys

# pylint: disable=import-error # installed by ./dev accept only
import rq

import redis

PATIENCE_S = 90


def reverse(data: bytes) -> bytes:
    print("done", len(data), flush=True)
    return data[::-1]


def main() -> None:
    # latest_result blocks in XREAD, for longer than the default socket timeout of redis-py 8.
    client = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=PATIENCE_S)
    queue = rq.Queue(connection=client)
    if sys.argv[1:] == ["work"]:
        rq.Worker([queue], connection=queue.connection).work(logging_level="WARNING")
        return
    for line in sys.stdin:
        data = os.urandom(int(line))
        job = queue.enqueue("main.reverse", data, description="reverse")  # This file is main.py.
        assert job.latest_result(timeout=PATIENCE_S).return_value == data[::-1]
        print("returned", len(data), flush=True)


if __name__ == "__main__":
    main()
