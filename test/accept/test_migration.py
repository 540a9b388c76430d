"""
Random commands run at a Redis while kvapp migrate, the leader and the link fail. Then the cluster
takes over, gets random commands, and hands back. Both sides must be equal at each stage.

$KVAPP_TEST_REDIS selects another server. $KVAPP_TEST_SECONDS is the length of the first stage.
"""

import os
import random
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", "lib"), os.path.join(HERE, "..", "redis")]

import resp
from cluster import Cluster, Environment
from migrating import Migrate, Redis, wait_committed
from random_requests import Generator
from tap import case, expect, expect_equal, run

SECONDS = int(os.environ.get("KVAPP_TEST_SECONDS", "60"))
FAILURES = 10


def is_portable(request: list[bytes]) -> bool:
    """
    Excludes what no follower can reproduce. A BITFIELD that overflows grows its string without
    being replicated. Distances depend on the math library. Newer servers wrap a huge index of LSET,
    and Valkey accepts later field expiries than Redis.
    """
    words = [word.lower() for word in resp.words_of(request)]
    has_huge_number = any(len(word) > 12 and word.lstrip(b"-").isdigit() for word in words)
    return not ({b"fail", b"storedist"} & set(words)
                or has_huge_number and words[0].startswith((b"lset", b"h")))


class RandomWrites(threading.Thread):
    """Sends the writes of the differential test that the Redis knows."""

    def __init__(self, env: Environment, address: str, redis: Redis) -> None:
        super().__init__(daemon=True)
        self.address, self.stops, self.count = address, False, 0
        self.known = set(redis.ask("COMMAND", "LIST", "FILTERBY", "ACLCAT", "write"))
        self.make = Generator(random.Random(random.getrandbits(32)))
        env.load.append(self)
        self.start()

    def run(self) -> None:
        with resp.Connection(self.address, timeout=60) as connection:
            while not self.stops:
                requests = [self.make.request() for _ in range(20)]
                requests = [words for words in requests
                            if words[0].lower() in self.known and is_portable(words)]
                # Inside a transaction, nothing blocks.
                connection.pipeline([("MULTI",), *requests, ("EXEC",)])
                self.count += len(requests)
                time.sleep(0.005)

    def stop_quietly(self) -> None:
        self.stops = True
        self.join()


def write_for(env: Environment, address: str, redis: Redis, seconds: float) -> None:
    load = RandomWrites(env, address, redis)
    time.sleep(seconds)
    expect(load.is_alive(), "the writer has failed")
    load.stop_quietly()


def verify(env: Environment, cluster: Cluster, redis: Redis) -> None:
    Migrate(env, cluster, redis.url, "--verify").expect_exit(0, " 0 differ")


@case(timeout=120 + 3 * SECONDS)
def both_sides_stay_equal_through_failures_a_cut_over_and_a_rollback(env: Environment) -> None:
    cluster, redis = env.cluster(), Redis(env)
    write_for(env, redis.address, redis, 1)
    migrate = Migrate(env, cluster, redis.url).wait_for("caught up")
    load = RandomWrites(env, redis.address, redis)
    for failure in random.sample(["migrate", "leader", "link"] * FAILURES, 3 * FAILURES):
        time.sleep(SECONDS / (3 * FAILURES))
        expect(migrate.process.poll() is None, "migrate has exited", migrate.output()[-1000:])
        if failure == "migrate":
            migrate.stop_quietly()
            migrate = Migrate(env, cluster, redis.url).wait_for("resuming")
        elif failure == "leader":
            leader = cluster.wait_leader()
            leader.kill()
            leader.start()
        else:
            redis.ask("CLIENT", "KILL", "TYPE", "replica")
    expect(load.is_alive(), "the writer has failed")
    load.stop_quietly()
    cluster.wait_settled()
    wait_committed(redis, cluster)
    verify(env, cluster, redis)
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, "--roll-back is possible")
    write_for(env, cluster.servers[0].client_address, redis, SECONDS / 2)
    Migrate(env, cluster, redis.url, "--roll-back").wait_for("caught up")
    verify(env, cluster, redis)
    expect_equal((redis.info("sync_full"), redis.info("unexpected_error_replies")), ("1", "0"))


if __name__ == "__main__":
    run()
