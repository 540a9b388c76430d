"""Adds Celery tasks and awaits their results until its input ends; see test_growth.py."""

import os
import select
import sys

from celery import Celery  # pylint: disable=import-error # installed by ./dev accept only

BATCH = 4
PATIENCE_S = 90

app = Celery("celery_results", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@app.task(name="square")
def square(number: int) -> int:
    os.write(1, b"done %d\n" % number)
    return number * number


def main() -> None:
    first = 0
    while not select.select([sys.stdin], [], [], 0.1)[0]:
        results = {}
        for number in range(first, first + BATCH):
            results[number] = square.delay(number)
            print("added", number, flush=True)
        for number, result in results.items():
            assert result.get(timeout=PATIENCE_S) == number * number
        first += BATCH


if __name__ == "__main__":
    main()
