"""`schedule FIRST COUNT DELAY` adds jobs for Huey, and `work` runs them; see test_undo.py."""

import os
import sys

from huey import RedisHuey  # pylint: disable=import-error # installed by the test

huey = RedisHuey("jobs", url=os.environ["REDIS_URL"], results=False)


@huey.task()
def work(number: int) -> None:
    os.write(1, b"done %d\n" % number)


if sys.argv[1] == "work":
    huey.create_consumer().run()
else:
    first, count, delay_s = map(int, sys.argv[2:])
    for job in range(first, first + count):
        work.schedule((job,), delay=delay_s)
