"""
Under `ulimit`, the holes that freed keys leave in the heap count as used, and large blocks do not
fit them. The simulator has no such holes, so these cases use real servers.
"""

import os
import sys
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("..", "../../../lib")]

import resp
from cluster import Cluster, Environment
from tap import case, expect, expect_equal, release_with_ulimit, run, wait_until

MB = 1000 * 1000
LIMIT_MIB = 256
STORE = "return redis.call('HSET', KEYS[1], 'data', ARGV[1])"


def start(env: Environment, policy: str, size: int = 1) -> tuple[Cluster, resp.Connection]:
    """With several servers, the client is a follower's."""
    cluster = env.cluster(size=size, binary=release_with_ulimit(env, LIMIT_MIB),
                          arguments=("--maxmemory-policy", policy))
    leader = cluster.wait_settled()
    server = cluster.followers()[0] if size > 1 else leader
    return cluster, resp.Connection(server.client_address, timeout=40)


def data_size(redis: resp.Connection) -> int:
    return int(redis.ask("INFO", "memory").split(b"used_memory_dataset:")[1].split()[0])


def store(redis: resp.Connection, prefix: str, value_size: int, megabytes: int) -> list[str]:
    """Returns the keys that it has stored before the first error."""
    keys: list[str] = []
    count = max(MB // value_size, 1)
    for first in range(0, megabytes * count, count):
        batch = [f"{prefix}:{first + number}" for number in range(count)]
        if set(redis.pipeline([("SET", key, b"v" * value_size) for key in batch])) != {b"OK"}:
            break
        keys += batch
    return keys


def is_oom(reply: Any) -> bool:
    return isinstance(reply, resp.Error) and reply.code == "OOM"


@case(timeout=180)
def a_cache_evicts_only_what_larger_values_need(env: Environment) -> None:
    for policy, size in ("allkeys-lru", 10000), ("allkeys-random", 2000):
        cluster, redis = start(env, policy)
        with redis:
            store(redis, "old", size, 200)
            before = data_size(redis)
            expect_equal(len(store(redis, "page", 900000, 40)), 40, "the pages")
            after_pages = data_size(redis)
            expect_equal(len(store(redis, "new", size, 100)), 100 * MB // size, "the later values")
            sizes = (before, after_pages, data_size(redis))
            expect(min(sizes) > before * 2 // 3, "the cache stays full", policy, sizes)
        cluster.stop()


@case(timeout=240)
def a_full_cache_makes_room_for_a_large_request(env: Environment) -> None:
    cluster, redis = start(env, "allkeys-lru", size=3)
    with redis:
        store(redis, "old", 10000, 200)
        before = data_size(redis)
        for turn in range(2):
            pairs = [word for number in range(1000) for word in (f"{turn}:{number}", b"p" * 10000)]
            expect_equal(redis.ask("MSET", *pairs), b"OK", "an MSET of 10 MB")
        expect(data_size(redis) > before // 2, "most keys stay", before, data_size(redis))
    cluster.wait_equal()


@case(timeout=120)
def large_values_use_the_memory_of_deleted_small_ones(env: Environment) -> None:
    cluster, redis = start(env, "noeviction")
    with redis:
        keys = store(redis, "job", 10000, LIMIT_MIB)
        redis.pipeline([("DEL", key) for key in keys[::2]])
        freed = len(keys) // 2 * 10000 // MB
        large: list[str] = []
        wait_until(lambda: large.extend(store(redis, f"large{len(large)}", 900000, freed))
                   or len(large) > freed * 2 // 3, 30, "large values fill most of that memory")
        for request in (("ZADD", "schedule", 1, b"s" * 3 * MB), ("SCRIPT", "LOAD", "--" * 500000),
                        ("EVAL", STORE, 1, "job", b"j" * 3 * MB)):
            reply = redis.ask(*request)
            expect(is_oom(reply) or not isinstance(reply, resp.Error), request[0], reply)
        expect_equal(redis.ask("STRLEN", keys[1]), 10000, "a job")
    expect_equal(len(cluster.running), 1, "servers that run")


@case(timeout=180)
def a_flushed_store_takes_large_requests_and_fills_again(env: Environment) -> None:
    _, redis = start(env, "noeviction")
    with redis:
        counts = []
        for _ in range(3):
            counts.append(len(store(redis, "job", 10000, LIMIT_MIB)))
            expect_equal(redis.ask("FLUSHALL"), b"OK", "FLUSHALL")
            wait_until(lambda: redis.ask("EVAL", STORE, 1, "job", b"j" * 12 * MB) == 1, 30,
                       "a script stores 12 MB")
            wait_until(lambda: b"rdb_bgsave_in_progress:0" in redis.ask("INFO", "persistence"), 60,
                       "no snapshot holds the flushed keys")
            expect_equal(redis.ask("EVAL", "return #string.rep('x', 3e7)", 0), 30 * MB, "a string")
            redis.ask("DEL", "job")
        expect(min(counts) > max(counts) * 3 // 4, "the jobs that it holds", counts)


if __name__ == "__main__":
    run()
