"""A task with a large argument and result, and a chord of two halves; see test_large_jobs.py."""

import os
import sys

from celery import Celery, chord  # pylint: disable=import-error # installed by ./dev accept only

app = Celery("celery_large", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
app.conf.result_backend_transport_options = {"result_chord_ordered": os.environ["CHORD"] == "zset"}


@app.task
def reverse(text: str, number: int) -> str:
    os.write(1, b"done %d\n" % number)
    return text[::-1]


@app.task
def join(parts: list[str], number: int) -> str:
    os.write(1, b"done %d\n" % number)
    return "".join(sorted(parts))


def main() -> None:
    for line in sys.stdin:
        size = int(line)
        text = os.urandom(size // 2).hex()
        assert reverse.delay(text, size).get() == text[::-1]
        one, other = text[:size // 2], text[size // 2:]
        joined = chord([reverse.s(one, size + 1), reverse.s(other, size + 2)])(join.s(size + 3))
        assert joined.get() == "".join(sorted([one[::-1], other[::-1]]))
        print("returned", size, flush=True)


if __name__ == "__main__":
    main()
