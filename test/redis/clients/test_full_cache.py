"""A full cache takes the same large requests as an empty one, and keeps most of its keys."""

import json
import os
import sys
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("..", "../../lib")]

import resp
from cluster import Cluster, Environment, Server
from control_group import containers
from module_values import dump_of
from tap import case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024
PAGE = os.urandom(20000)
STORE = "return redis.call('SET', KEYS[1], ARGV[1])"
LRU_CACHE = ("--maxmemory", "80mb", "--maxmemory-policy", "allkeys-lru")

Requests = list[tuple[Any, ...]]


def info(redis: resp.Connection, name: str) -> int:
    return int(redis.ask("INFO").split(b"\n%s:" % name.encode())[1].split()[0])


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=30)


def request_limit(redis: resp.Connection) -> int:
    return int(redis.ask("CONFIG", "GET", "client-query-buffer-limit")[1])


def fill(redis: resp.Connection) -> None:
    """Ends when keys are evicted."""
    evicted = info(redis, "evicted_keys")
    while info(redis, "evicted_keys") == evicted:
        replies = redis.pipeline([("SET", os.urandom(8), PAGE * 5) for _ in range(20)])
        expect_equal(set(replies), {b"OK"}, "the replies to SET")


def large_requests(size: int, dump: bytes) -> list[tuple[str, Requests, Any]]:
    """Requests of about `size` bytes, each with a name and the last reply."""
    pages = [("page:%d" % number, PAGE) for number in range(size // len(PAGE))]
    mset = ("MSET", *[word for page in pages for word in page])
    argument = PAGE * (len(pages) * 2 // 3)  # The leader has several copies of it.
    return [
        ("MSET", [mset, ("EXISTS", "page:0")], 1),
        ("MSET in a transaction", [("MULTI",), mset, ("PING",), ("EXEC",)], [b"OK", b"PONG"]),
        ("a long transaction", [("MULTI",), *[("SET", *page) for page in pages], ("EXEC",)],
         [b"OK"] * len(pages)),
        ("a script", [("EVAL", STORE, 1, "file", argument), ("STRLEN", "file")], len(argument)),
        ("RESTORE", [("RESTORE", "file", 0, dump, "REPLACE")], b"OK"),
        ("many arguments", [("DEL", "set"), ("SADD", "set", *["member"] * (size // 40))], 1)]


def check_full_cache(cluster: Cluster, servers: list[Server]) -> None:
    with connect(servers[0]) as redis:
        size = request_limit(redis) * 9 // 10
        redis.ask("SET", "file", os.urandom(size))
        dump = redis.ask("DUMP", "file")
    expect(size > 4 * MIB, "an empty cache takes large requests", size)
    for server in servers:
        with connect(server) as redis:
            for name, requests, wanted in large_requests(size, dump):
                fill(redis)
                replies = redis.pipeline(requests)
                errors = [reply for reply in replies if isinstance(reply, resp.Error)]
                expect(not errors and replies[-1] == wanted, name, errors[:2])
            fill(redis)
            evicted = info(redis, "evicted_keys")
            reply = redis.ask("EVAL", STORE, 1, "file", b"v" * 2 * size)
            expect(b"split it" in reply, "a request above the limit is refused", reply)
            expect(info(redis, "evicted_keys") - evicted < 100, "hardly a key is evicted for it")
    expect_equal(len(cluster.running), 3, "servers that run")
    cluster.wait_equal()


@case(timeout=90)
def maxmemory_does_not_limit_a_full_cache_more_than_an_empty_one(env: Environment) -> None:
    limit = 56 * MIB
    cluster = env.cluster(binary=release_of(env), arguments=(
        "--cache-size", "1M", "--memory-max", str(limit), "--maxmemory-policy", "allkeys-lru"))
    check_full_cache(cluster, [cluster.wait_settled(), cluster.followers()[0]])
    for server in cluster.servers:
        with connect(server) as redis:
            wait_until(lambda r=redis: info(r, "used_memory") <= limit, 10, "the limit holds")
            wait_until(lambda r=redis: info(r, "used_memory_overhead") <= limit * 2 // 3, 10,
                       "the buffers are returned")


@case(timeout=180)
def nor_does_a_container_and_no_server_is_killed(env: Environment) -> None:
    cluster = env.cluster(binary=release_of(env), start=False,
                          arguments=("--maxmemory-policy", "allkeys-lru"))
    with containers(cluster, 128):
        cluster.start()
        cluster.wait_settled()
        check_full_cache(cluster, cluster.followers()[:1])


@case(timeout=90)
def a_request_is_refused_if_the_policy_spares_the_keys_in_its_way(env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env), start=False,
                          arguments=("--maxmemory-policy", "volatile-lru"))
    with containers(cluster, 128):
        cluster.start()
        with connect(cluster.wait_settled()) as redis:
            value = os.urandom(request_limit(redis) * 9 // 10)
            redis.ask("SET", "expiring", PAGE, "EX", 5000)
            redis.pipeline([("SET", number, PAGE * 5) for number in range(800)])
            reply = redis.ask("EVAL", STORE, 1, "file", value)
            expect(b"split it" in reply, "the error", reply)
            expect_equal(redis.ask("EXISTS", *range(800)), 800, "the keys without an expiry")


def refill(redis: resp.Connection) -> int:
    """Fills 128 MiB, also if room is still kept for an earlier request. Returns the key count."""
    wait_until(lambda: fill(redis) or redis.ask("DBSIZE") > 750, 60, "the cache is full")
    return int(redis.ask("DBSIZE"))


def compressed_dump(size: int) -> bytes:
    """The dump of a string of `size` equal bytes in LZF: one literal, and copies of 264 bytes."""
    packed = b"\0z" + b"\xe0\xff\0" * (size // 264)
    lengths = b"".join(b"\x80" + length.to_bytes(4, "big")
                       for length in (len(packed), size // 264 * 264 + 1))
    return dump_of(b"\0\xc3" + lengths + packed)


@case(timeout=180)
def requests_that_grow_in_the_server_work_in_a_full_container(env: Environment) -> None:
    readings = json.dumps([{"t": number, "v": "ok"} for number in range(300000)])
    fills = "local part = ('x'):rep(1e5) for i = 1, 90 do redis.call('RPUSH', 'file', part) end"
    cluster = env.cluster(binary=release_of(env), start=False,
                          arguments=("--maxmemory-policy", "allkeys-lru"))
    with containers(cluster, 128):
        cluster.start()
        cluster.wait_settled()
        with connect(cluster.followers()[0]) as redis:
            for request, wanted in ((("JSON.SET", "file", "$", readings), b"OK"),
                                    (("RESTORE", "file", 0, compressed_dump(6 * MIB)), b"OK"),
                                    (("EVAL", "return #('x'):rep(2e7)", 0), 2 * 10**7),
                                    (("EVAL", fills, 0), None)):
                refill(redis)
                expect_equal(redis.ask(*request), wanted, request[0])
                redis.ask("DEL", "file")
            before = refill(redis)
            for request in (("RESTORE", "file", 0, compressed_dump(40 * MIB)),
                            ("EVAL", "return #('x'):rep(2e8)", 0),
                            ("EVAL", "redis.call('SETRANGE', 'a', 2e8, 'x') "
                                     "redis.call('BITOP', 'NOT', 'file', 'a')", 0)):
                expect(isinstance(redis.ask(*request), resp.Error), "it cannot fit", request[0])
                expect(redis.ask("DBSIZE") > before * 9 // 10, "the keys stay", request[0])
        expect_equal(len(cluster.running), 3, "servers that run")


def check_unread_reply(server: Server, writes: int) -> None:
    """The reply's frozen root keeps all evicted keys in memory."""
    with connect(server) as redis, connect(server) as stalled:
        fill(redis)
        redis.ask("SET", "page", PAGE * 5)
        before = redis.ask("DBSIZE")
        stalled.send(resp.encode("MGET", *["page"] * 1000))
        for number in range(writes):
            reply, count = redis.pipeline([("SET", number, PAGE * 5), ("DBSIZE",)])
            expect(reply == b"OK" and count > before // 2, "most keys stay", reply, count, before)


@case(timeout=90)
def an_unread_reply_does_not_flush_the_cache(env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env), arguments=LRU_CACHE)
    check_unread_reply(cluster.wait_settled(), 600)


@case(timeout=120)
def nor_does_it_in_a_container(env: Environment) -> None:
    cluster = env.cluster(binary=release_of(env), start=False,
                          arguments=("--maxmemory-policy", "allkeys-lru"))
    with containers(cluster, 128):
        cluster.start()
        cluster.wait_settled()
        check_unread_reply(cluster.followers()[0], 1000)
        expect_equal(len(cluster.running), 3, "servers that run")


@case(timeout=90)
def the_largest_request_evicts_only_its_own_size(env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env), arguments=LRU_CACHE)
    with connect(cluster.wait_settled()) as redis:
        fill(redis)
        before = redis.ask("DBSIZE")
        size = request_limit(redis) * 9 // 10
        expect_equal(redis.ask("EVAL", "return #ARGV[1]", 0, b"v" * size), size, "the reply")
        expect_equal(redis.ask("SET", "next", PAGE), b"OK", "the next write")
        evicted = (before + 1 - redis.ask("DBSIZE")) * len(PAGE * 5)
        expect(evicted <= size + MIB, "the evicted bytes", evicted, size)
        expect(size <= 80 * MIB // 4, "the request leaves most of the cache", size)


@case(timeout=90)
def in_a_container_it_evicts_only_the_share_of_temporary_memory(env: Environment) -> None:
    for options in (), ("--maxmemory", "85mb"):
        cluster = env.cluster(size=1, binary=release_of(env), start=False,
                              arguments=("--maxmemory-policy", "allkeys-lru", *options))
        with containers(cluster, 128):
            cluster.start()
            with connect(cluster.wait_settled()) as redis:
                fill(redis)
                before = redis.ask("DBSIZE")
                size = request_limit(redis) * 9 // 10
                expect_equal(redis.ask("EVAL", "return #ARGV[1]", 0, b"v" * size), size, "reply")
                after = redis.ask("DBSIZE")
            expect(after > before // 2, "most keys stay", before, after)
            print("#", options, before, after, size)


@case(timeout=180)
def maxmemory_holds_nine_tenths_of_what_redis_holds(env: Environment) -> None:
    """The counts are those of Redis 7.0.15."""
    for policy, size, of_redis in ("noeviction", 1000, 259672), ("allkeys-lru", 20000, 13011):
        cluster = env.cluster(size=1, binary=release_of(env))
        with connect(cluster.wait_settled()) as redis:
            redis.ask("CONFIG", "SET", "maxmemory", "256mb", "maxmemory-policy", policy)
            count = 0
            while count < of_redis * 9 // 10:
                if policy == "noeviction":
                    count += 100
                    expect_equal(redis.ask("LPUSH", "jobs", *[PAGE[:size]] * 100), count, "jobs")
                else:
                    redis.pipeline([("SET", count + number, PAGE[:size]) for number in range(10)])
                    count += 10
                    expect_equal(redis.ask("DBSIZE"), count, "keys")
        cluster.stop()


@case()
def the_heap_has_no_huge_pages(env: Environment) -> None:
    """A cgroup is charged for all of such a page, even after evictions have freed most of it."""
    cluster = env.cluster(size=1, start=False, binary=release_of(env))
    server = cluster.servers[0]
    # This has the effect of transparent_hugepage=always, which is Debian's default.
    server.start(environment={"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"})
    with connect(cluster.wait_settled()) as redis:
        redis.pipeline([("SET", number, PAGE) for number in range(2000)])
    with open(f"/proc/{server.process.pid}/smaps_rollup", encoding="ascii") as file:
        huge = next(int(line.split()[1]) for line in file if line.startswith("AnonHugePages:"))
    expect(huge * 1024 <= 2 * MIB, "only the heap's first page precedes main()", huge)


if __name__ == "__main__":
    run()
