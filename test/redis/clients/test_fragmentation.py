"""The memory that deleted or evicted keys leave behind takes values of any other size."""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("..", "../../lib")]

import resp
from cluster import Cluster, Environment
from control_group import Limited, case_under_each_limit, in_containers
from resp import is_oom
from tap import case, expect, expect_equal, run, wait_until

MB = 1000 * 1000
LIMIT_MIB = 200
STORE = "return redis.call('HSET', KEYS[1], 'data', ARGV[1])"


def start(limited: Limited, policy: str, size: int = 1) -> tuple[Cluster, resp.Connection]:
    """With several servers, the client is a follower's."""
    cluster = limited(LIMIT_MIB, size=size, arguments=("--maxmemory-policy", policy))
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


@case_under_each_limit(timeout=180)
def a_cache_evicts_only_what_larger_values_need(limited: Limited) -> None:
    for policy, size in ("allkeys-lru", 10000), ("allkeys-random", 2000):
        cluster, redis = start(limited, policy)
        with redis:
            store(redis, "old", size, 200)
            before = data_size(redis)
            expect_equal(len(store(redis, "page", 900000, 40)), 40, "the pages")
            after_pages = data_size(redis)
            expect_equal(len(store(redis, "new", size, 100)), 100 * MB // size, "the later values")
            sizes = (before, after_pages, data_size(redis))
            expect(min(sizes) > before * 2 // 3, "the cache stays full", policy, sizes)
        cluster.stop()


@case_under_each_limit(timeout=240)
def a_full_cache_makes_room_for_a_large_request(limited: Limited) -> None:
    cluster, redis = start(limited, "allkeys-lru", size=3)
    with redis:
        store(redis, "old", 10000, 200)
        before = data_size(redis)
        for turn in range(2):
            pairs = [word for number in range(900) for word in (f"{turn}:{number}", b"p" * 10000)]
            expect_equal(redis.ask("MSET", *pairs), b"OK", "an MSET of 9 MB")
        expect(data_size(redis) > before // 2, "most keys stay", before, data_size(redis))
    cluster.wait_equal()


@case_under_each_limit(timeout=120)
def large_values_use_the_memory_of_deleted_small_ones(limited: Limited) -> None:
    cluster, redis = start(limited, "noeviction")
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


@case_under_each_limit(timeout=180)
def a_flushed_store_takes_large_requests_and_fills_again(limited: Limited) -> None:
    _, redis = start(limited, "noeviction")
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


@case_under_each_limit(timeout=180)
def holes_that_are_smaller_than_every_value_are_freed(limited: Limited) -> None:
    """They lie between the nodes of large collections."""
    _, redis = start(limited, "noeviction")
    with redis:
        count = 0
        while not any(map(is_oom, redis.pipeline([
                request for number in range(count, count + 500)
                for request in (("SET", number, b"s" * 600), ("RPUSH", number % 3 - 3, b"j" * 900))
        ]))):
            count += 500
        for first in range(0, count, 1000):
            redis.ask("DEL", *range(first, first + 1000))
        redis.ask("DEL", -1)
        freed = count * (600 + 900 // 3) // MB
        large: list[str] = []
        wait_until(lambda: large.extend(store(redis, f"large{len(large)}", 100000, freed))
                   or len(large) // 10 > freed * 3 // 4, 30, "large values fill that memory")


def check_capacity(env: Environment, mib: int, percent: int) -> None:
    with resp.Connection(in_containers(env, mib, size=1).wait_settled().client_address) as redis:
        keys: list[str] = []
        wait_until(lambda: keys.extend(store(redis, f"s{len(keys) // 1000}", 1000, mib * 2))
                   or len(keys) * 1000 > (mib << 20) * percent // 100,
                   20, f"values fill {percent}% of {mib} MiB")


@case(timeout=180)
def values_of_a_kilobyte_fill_most_of_a_container(env: Environment) -> None:
    check_capacity(env, 128, 60)
    check_capacity(env, 256, 78)


if __name__ == "__main__":
    run()
