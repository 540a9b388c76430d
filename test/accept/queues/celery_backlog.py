"""A backlog for Celery, or a chord of two large tasks that fail once; see test_backlogs.py."""

import os
import sys

from celery import Task, chord  # pylint: disable=import-error # installed by ./dev accept only
from celery_jobs import app, work


@app.task(name="reverse", bind=True)
def reverse(task: Task, text: str) -> str:
    if task.request.retries == 0:
        raise task.retry(countdown=1)
    os.write(1, b"done %d\n" % len(text))
    return text[::-1]


@app.task(name="join")
def join(parts: list[str]) -> str:
    os.write(1, b"done %d\n" % sum(map(len, parts)))
    return "".join(parts)


def read_confirmations() -> None:
    """Celery subscribes to each result and unsubscribes again, but reads the replies only while it
    waits for a result. Once they overfill its socket, Linux drops the server's ACKs too, and the
    producer hangs, with Redis as well."""
    for _ in range(3):  # one more than a job causes, since replies may be late
        app.backend.result_consumer.drain_events(timeout=0)


def main(mode: str, number: int) -> None:
    if mode == "large":
        texts = [os.urandom(number // 2).hex() for _ in range(2)]
        joined = chord([reverse.s(text) for text in texts])(join.s())
        assert joined.get() == "".join(text[::-1] for text in texts)
        return
    for job in range(number):
        work.delay(job)
        read_confirmations()
        os.write(1, b"added %d\n" % job)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
