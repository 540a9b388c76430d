"""
Temporary memory takes at most a third of a cache, and never makes another client's small write
fail. Each case runs its requests repeatedly, beside an application that writes small keys.
"""

import concurrent.futures
import contextlib
import json
import os
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "../../lib")]

import resp
from cluster import Environment, Server
from control_group import container, in_containers
from sharded_cluster import Shards
from tap import case, expect, expect_equal, release_of, run, wait_until

PAGE = os.urandom(20000)
CACHE = ("--maxmemory-policy", "allkeys-lru")
KEPT = 0.58  # two thirds, minus the margin that the leader evicts ahead
LOOP = "local page, rows = string.rep('p', 200000), {} for i = 1, 1e9 do %s end"
RUNAWAYS = [("EVAL", LOOP % body, 0) for body in (
    "rows[i] = i .. page", "page = page .. page", "redis.call('SET', 'runaway' .. i, i .. page)")]

Request = Sequence[Any]


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


def failed(reply: Any) -> bool:
    return isinstance(reply, resp.Error)


def evicted_keys(redis: resp.Connection) -> int:
    return int(redis.ask("INFO", "stats").split(b"\nevicted_keys:")[1].split()[0])


def fill(server: Server, *options: Any) -> int:
    """Stores pages until one is evicted or refused. Returns the number of keys."""
    with connect(server) as redis:
        count = 0
        while evicted_keys(redis) == 0 and not any(map(failed, redis.pipeline(
                [("SET", f"page:{count + i}", PAGE, *options) for i in range(20)]))):
            count += 20
        return int(redis.ask("DBSIZE"))


@contextlib.contextmanager
def small_writes(server: Server, tag: str = "", kept: float = 0) -> Iterator[None]:
    """Meanwhile, no small write may fail, and the server must keep so many keys."""
    key = "small" + tag
    requests = [("SET", key, 1), ("APPEND", key, 1), ("SETRANGE", key, 5, "x"),
                ("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, key),
                ("MULTI",), ("INCR", key), ("SADD", "set" + tag, 1), ("EXEC",)]
    stop = threading.Event()

    def write() -> None:
        fewest = sys.maxsize
        with connect(server) as redis:
            while not stop.wait(0.02):
                expect_equal([one for one in redis.pipeline(requests) if failed(one)], [], "errors")
                fewest = min(fewest, redis.ask("DBSIZE"))
        print(f"# {fewest} keys were left, and {kept:.0f} must be")
        expect(fewest >= kept, "the keys stay", fewest, kept)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
            time.sleep(0.5)  # for evictions that are still due
        finally:
            stop.set()
        writer.result()


def concurrently(servers: Sequence[Server], requests: Sequence[Request]) -> list[Any]:
    """Each server gets all requests from a client of its own. Returns the errors."""
    def send(server: Server) -> list[Any]:
        with connect(server) as redis:
            return [reply for reply in (redis.ask(*one) for one in requests) if failed(reply)]

    with concurrent.futures.ThreadPoolExecutor(len(servers)) as pool:
        return [error for errors in pool.map(send, servers) for error in errors]


def expect_runaways_to_fail(servers: Sequence[Server]) -> None:
    errors = concurrently(servers, RUNAWAYS * 2)
    expect_equal(len(errors), 6 * len(servers), "errors")
    # On a busy machine, the attempts may outlast the patience of the client's server.
    expect(all(error.startswith((b"OOM", b"TRYAGAIN")) for error in errors), "the errors", errors)


@case(timeout=180)
def runaway_scripts_evict_only_their_share(env: Environment) -> None:
    cluster = in_containers(env, 128, arguments=CACHE)
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    with small_writes(follower, kept=KEPT * fill(leader)):
        expect_runaways_to_fail([leader, follower])


@case(timeout=120)
def a_script_that_fits_gets_room_while_other_clients_write(env: Environment) -> None:
    server = in_containers(env, 128, size=1, arguments=CACHE).wait_settled()
    before = fill(server)
    with small_writes(server, kept=KEPT * before), connect(server) as redis:
        keep = "local rows = {} for i = 1, 300 do rows[i] = i .. ARGV[1] end return #rows"
        expect_equal(redis.ask("EVAL", keep, 0, PAGE * 5), 300, "30 MB of variables")
        expect(redis.ask("DBSIZE") < before * 0.95, "the script needed evictions")
        store = "for i = 1, 400 do redis.call('SET', 'new' .. i, ARGV[1]) end return 1"
        expect_equal(redis.ask("EVAL", store, 0, PAGE), 1, "8 MB of writes")


@case(timeout=120)
def the_share_is_a_third_of_the_keys_that_may_be_evicted(env: Environment) -> None:
    server = in_containers(env, 128, size=1,
                           arguments=("--maxmemory-policy", "volatile-lru")).wait_settled()
    with connect(server) as redis:
        for number in range(3000):
            redis.ask("SET", f"job:{number}", PAGE)
    pages = fill(server, "EX", 5000) - 3000
    with small_writes(server, kept=3000 + pages // 3):
        expect_runaways_to_fail([server])


@case(timeout=120)
def under_maxmemory_a_script_that_only_writes_too_much_evicts_its_share(env: Environment) -> None:
    server = env.cluster(size=1, binary=release_of(env),
                         arguments=(*CACHE, "--maxmemory", "80mb")).wait_settled()
    with small_writes(server, kept=KEPT * fill(server)):
        expect_equal(len(concurrently([server], RUNAWAYS[2:] * 2)), 2, "errors")


@case(timeout=120)
def a_transaction_that_outgrows_the_cache_evicts_only_its_share(env: Environment) -> None:
    server = in_containers(env, 128, size=1, arguments=CACHE).wait_settled()
    before = fill(server)
    with connect(server) as redis:
        redis.ask("SADD", "members", *(os.urandom(1000) for _ in range(1000)))
        with small_writes(server, kept=KEPT * before):
            copies = [("SORT", "members", "ALPHA", "STORE", f"copy{i}") for i in range(150)]
            expect(failed(redis.pipeline([("MULTI",), *copies, ("EXEC",)])[-1]), "it fails")


@case(timeout=120)
def large_requests_that_fail_or_are_abandoned_evict_only_their_share(env: Environment) -> None:
    server = in_containers(env, 128, size=1, arguments=CACHE).wait_settled()
    with small_writes(server, kept=KEPT * fill(server) * 0.9), contextlib.ExitStack() as stack:
        limit = int(stack.enter_context(connect(server)).ask(
            "CONFIG", "GET", "client-query-buffer-limit")[1])
        request = "EVAL", "return redis.error_reply('no')", 0, bytes(limit * 9 // 10)
        expect_equal(len(concurrently([server] * 3, [request] * 2)), 6, "errors")
        for _ in range(3):
            stack.enter_context(connect(server)).send(resp.encode(*request)[:-100])


def store_large_values(server: Server) -> list[Request]:
    """Returns requests that read them."""
    with connect(server) as redis:
        for first in range(0, 6000, 500):
            redis.ask("RPUSH", "list", *(b"%09d," % i * 100 for i in range(first, first + 500)))
        redis.ask("JSON.SET", "document", "$", json.dumps(["x" * 1000] * 3000))
    return [("LRANGE", "list", 0, -1), ("SORT_RO", "list", "ALPHA"), ("DUMP", "list"),
            ("JSON.GET", "document"), ("KEYS", "*"),
            ("EVAL", "return redis.call('LRANGE', 'list', 0, -1)", 0)]


@case(timeout=180)
def large_reads_at_a_follower_evict_only_their_share(env: Environment) -> None:
    cluster = in_containers(env, 128, arguments=CACHE)
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    fill(leader)
    reads = store_large_values(leader)
    with connect(leader) as redis, small_writes(leader, kept=KEPT * redis.ask("DBSIZE") * 0.9):
        expect_equal(concurrently([follower] * 6, reads[:-1] * 2), [], "errors")


def nearly_full_store(env: Environment) -> tuple[Server, list[Request]]:
    server = in_containers(env, 128, size=1, arguments=("--snapshot-bytes", "1G")).wait_settled()
    reads = store_large_values(server)
    fill(server)
    with connect(server) as redis:
        redis.ask("DEL", *(f"page:{i}" for i in range(150)))
        wait_until(lambda: not failed(redis.ask("SET", "small", 1)), 10, "writes resume")
    return server, reads


@case(timeout=180)
def a_nearly_full_store_takes_small_writes_beside_scripts_and_reads(env: Environment) -> None:
    server, reads = nearly_full_store(env)
    with small_writes(server):
        expect_runaways_to_fail([server])
        concurrently([server] * 4, reads * 2)


@case(timeout=120)
def a_stalled_reader_does_not_stop_the_writes_of_a_store(env: Environment) -> None:
    """Its reply keeps the values that are overwritten."""
    server = in_containers(env, 128, size=1, arguments=("--snapshot-bytes", "1G")).wait_settled()
    pages = [f"page:{number}" for number in range(2800)]
    with connect(server) as redis, connect(server) as stalled:
        for key in pages:
            redis.ask("SET", key, PAGE)
        stalled.send(resp.encode("MGET", *pages))
        time.sleep(3.5)  # until the server considers it stalled
        for key in pages:
            expect_equal(redis.ask("SET", key, PAGE[::-1]), b"OK", key)


def check_searches_across_shards(env: Environment, arguments: Sequence[str]) -> None:
    shards = Shards(env, arguments=arguments)
    servers = [cluster.servers[0] for cluster in shards.clusters]
    for server in servers:
        server.binary = release_of(env)
        env.after_servers.enter_context(container(server, 128))
    shards.start()
    load = ("for n = 1, 10000 do "
            "redis.call('HSET', KEYS[1] .. n, 'n', n, 'body', string.rep('x', 700)) end")
    expect_equal(concurrently(servers[:1], ["FT.CREATE idx SCHEMA n NUMERIC SORTABLE".split()]), [])
    with contextlib.ExitStack() as stack:
        for server, tag in zip(servers, ("{b}", "{c}", "{a}")):
            expect_equal(concurrently([server], [("EVAL", load, 1, tag)]), [], "errors")
            stack.enter_context(small_writes(server, tag, kept=10000))
        errors = concurrently(servers * 5, [
            "FT.SEARCH idx * SORTBY n LIMIT 9000 10".split(),
            "FT.SEARCH idx * SORTBY n LIMIT 0 3000".split(),
            "FT.AGGREGATE idx * LOAD 1 @n WITHCURSOR COUNT 10 MAXIDLE 100".split()])
    print("# errors:", len(errors), {error[:70] for error in errors})
    expect(len(errors) <= 15, "most searches succeed", errors[:3])


@case(timeout=180)
def searches_across_shards_evict_nothing_from_a_nearly_empty_cache(env: Environment) -> None:
    check_searches_across_shards(env, CACHE)


@case(timeout=180)
def nor_do_they_stop_the_writes_of_a_store(env: Environment) -> None:
    check_searches_across_shards(env, ())


if __name__ == "__main__":
    run()
