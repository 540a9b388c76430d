"""A full cache in a container of 128 MiB is not killed, whatever its clients send or read."""

import concurrent.futures
import contextlib
import os
import re
import resource
import ssl
import sys
import time
from typing import Any
from collections.abc import Callable, Iterator, Sequence

TESTS = os.path.abspath(os.path.join(os.path.dirname(__file__), "../.."))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

import native  # pylint: disable=wrong-import-position
import resp  # pylint: disable=wrong-import-position
import rpc  # pylint: disable=wrong-import-position
from cluster import HOST, Cluster, Environment, Server  # pylint: disable=wrong-import-position
from control_group import containers  # pylint: disable=wrong-import-position
from resp import is_oom
from tap import (  # pylint: disable=wrong-import-position
    case, expect, expect_equal, release_of, run, wait_until)
from tcp_table import bytes_queued_by  # pylint: disable=wrong-import-position
import etcd  # pylint: disable=wrong-import-position

CONTAINER_MIB = 128
MB = 1000 * 1000
PAGE = b"p" * 100000
NUMBERS = 2500000
LAST_NUMBER = ("numbers", "BY", "weight:*", "ALPHA", "LIMIT", NUMBERS - 1, 1)  # needs 60 MB
GONE = (resp.Closed, resp.NoAnswer, OSError)


class Cache:
    """A full cache, and the server to which its clients connect."""

    def __init__(self, cluster: Cluster, server: Server, tls: ssl.SSLContext | None) -> None:
        self.cluster, self.server, self.tls = cluster, server, tls
        self.open = contextlib.ExitStack()
        self.pages = 0

    def connect(self, address: str = "") -> resp.Connection:
        return self.open.enter_context(
            resp.Connection(address or self.server.client_address, timeout=40, tls=self.tls))

    def ask(self, *words: Any) -> Any:
        with resp.Connection(self.server.client_address, timeout=40, tls=self.tls) as redis:
            return redis.ask(*words)

    def info(self, name: str) -> int:
        return int(re.search(name.encode() + rb":(\d+)", self.ask("INFO")).group(1))

    def store(self, count: int, value: bytes = PAGE) -> list[str]:
        keys = ["page:%d" % number for number in range(self.pages, self.pages + count)]
        self.pages += count
        redis = self.connect()
        expect_equal(set(redis.pipeline([("SET", key, value) for key in keys])), {b"OK"}, "SET")
        return keys

    def fill(self, keeps: str = "probe") -> None:
        evicted = self.info("evicted_keys")
        while self.info("evicted_keys") == evicted:
            self.store(50)
            self.ask("TOUCH", keeps)

    def together(self, count: int, work: Callable[[resp.Connection], Any]) -> list[Any]:
        """Runs so many clients concurrently. The result of a disconnected one is None."""
        def guarded(redis: resp.Connection) -> Any:
            try:
                return work(redis)
            except GONE:
                return None
        clients = [self.connect() for _ in range(count)]
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            return list(pool.map(guarded, clients))

    def flood(self, count: int, data: bytes, seconds: float = 2, address: str = "") -> None:
        """So many clients send as much of `data` as the server takes in time, and read nothing."""
        unsent = {}
        for _ in range(count):
            with contextlib.suppress(*GONE):
                client = self.connect(address).socket
                client.setblocking(False)
                unsent[client] = memoryview(data)
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            for client, rest in unsent.items():
                try:
                    unsent[client] = rest[client.send(rest[:256 * 1024]):] if rest else rest
                except (BlockingIOError, ssl.SSLWantWriteError):
                    pass
                except OSError:
                    unsent[client] = rest[:0]
            time.sleep(0.01)

    def expect_alive(self) -> None:
        expect_equal(len(self.cluster.running), len(self.cluster.servers), "servers that run")
        wait_until(self.is_serving, 30, "another client is served")

    def is_calm(self) -> bool:
        try:
            return self.info("mem_clients_normal") < 4 * MB
        except GONE:
            return False

    def is_serving(self) -> bool:
        try:
            return self.ask("SET", "probe", "x") == b"OK" and self.ask("GET", "probe") == b"x"
        except GONE:
            return False


# ---- what clients send ----

def large_values(cache: Cache) -> None:
    request = resp.encode("SET", "file", os.urandom(4 * MB))
    replies = cache.together(40, lambda redis: (redis.send(request), redis.receive())[1])
    # Together they are larger than the cache, and unfinished uploads cannot be evicted.
    expect(all(reply == b"OK" or is_oom(reply) for reply in replies), "the replies", replies)
    wait_until(lambda: cache.ask("SET", "file", b"v" * 4 * MB) == b"OK", 30, "one alone is stored")


def pipelined_writes(cache: Cache) -> None:
    requests = b"".join(resp.encode("SET", "k%d" % number, PAGE) for number in range(10))
    replies = cache.together(
        150, lambda redis: (redis.send(requests), [redis.receive() for _ in range(10)])[1])
    failed = [pipeline for pipeline in replies if pipeline != [b"OK"] * 10]
    expect_equal(failed, [], "pipelines that failed")


def unfinished_requests(cache: Cache) -> None:
    cache.flood(300, resp.encode("RPUSH", "list", *[PAGE] * 19)[:-10])


def requests_with_many_arguments(cache: Cache) -> None:
    request = resp.encode("MGET", *["k"] * 600000)
    replies = cache.together(10, lambda redis: (redis.send(request), redis.receive())[1])
    expect(all(b"split it" in reply for reply in replies), "they are refused")
    cache.flood(100, resp.encode("MGET", *["k"] * 60000) * 3)


def open_transactions(cache: Cache) -> None:
    cache.flood(100, resp.encode("MULTI") + resp.encode("SET", "k", PAGE) * 25)


def transactions_of_small_commands(cache: Cache) -> None:
    cache.flood(20, resp.encode("MULTI") + b"INCR n\r\n" * 200000 + resp.encode("EXEC"), 3)


def blocked_clients(cache: Cache) -> None:
    cache.flood(100, resp.encode("BLPOP", "nothing", 0) + resp.encode("SET", "k", PAGE) * 10)


def long_names(cache: Cache) -> None:
    cache.flood(150, resp.encode("CLIENT", "SETNAME", b"n" * MB))


def many_connections(cache: Cache) -> None:
    key = cache.store(1, b"v" * 8000)[0]
    requests = resp.encode("SET", "k", b"v" * 8000) + resp.encode("GET", key)
    for _ in range(7 if cache.tls else 20):
        cache.flood(150, requests, 0.05)


def subscriptions(cache: Cache) -> None:
    redis, reply = cache.connect(), None
    for first in range(0, 50000, 100):
        redis.send(resp.encode("SUBSCRIBE", *["%04000d" % (first + i) for i in range(100)]))
        if is_oom(reply := redis.receive()):
            break
        for _ in range(99):
            redis.receive()
    expect(is_oom(reply), "they are limited")


def cached_scripts(cache: Cache) -> None:
    cache.connect().pipeline([("SCRIPT", "LOAD", "return %d --%s" % (number, "x" * 120000))
                              for number in range(300)])


def tracked_keys(cache: Cache) -> None:
    requests = [resp.encode("MGET", *["%01000d" % (first + i) for i in range(100)])
                for first in range(0, 50000, 100)]
    cache.flood(1, resp.encode("HELLO", 3) + b"CLIENT TRACKING ON\r\n" + b"".join(requests), 3)


# ---- what clients read ----

def concurrent_reads(cache: Cache) -> None:
    keys = cache.store(50)
    reply = resp.encode(*[PAGE] * 50)

    def reads_all(redis: resp.Connection) -> bool:
        redis.send(resp.encode("MGET", *keys))
        with redis.socket.makefile("rb") as file:
            return file.peek(1)[:1] == b"*" and file.read(len(reply)) == reply

    replies = cache.together(30, reads_all)
    expect_equal(replies, [True] * 30, "who has all pages")


def slow_readers(cache: Cache) -> None:
    keys = cache.store(30)
    cache.flood(40, resp.encode("MGET", *keys) * 4)
    cache.flood(200, resp.encode("GET", keys[0]) * 200)


def reads_larger_than_memory(cache: Cache) -> None:
    key = cache.store(1, b"v" * MB)[0]
    redis = cache.connect()
    redis.send(resp.encode("MGET", *[key] * 300))
    value = b"$%d\r\n%s\r\n" % (MB, b"v" * MB)
    with redis.socket.makefile("rb") as file:
        expect_equal(file.readline(), b"*300\r\n", "the beginning of the reply")
        expect(all(file.read(len(value)) == value for _ in range(300)), "the whole reply")


def collections(cache: Cache) -> None:
    redis = cache.connect()
    for first in range(0, 4000, 500):
        members = [b"%01000d" % (first + i) for i in range(500)]
        redis.ask("RPUSH", "list", *members)
        redis.ask("HSET", "hash", *members * 2)
        redis.ask("SADD", "set", *members)
    for request in ("LRANGE list 0 -1", "HGETALL hash", "SUNION set set", "SORT_RO list ALPHA",
                    "KEYS *", "SRANDMEMBER set -50000"):
        cache.flood(15, resp.encode(*request.split()) * 3, 0.3)


def add_numbers(redis: resp.Connection) -> None:
    for first in range(0, NUMBERS, 10000):
        redis.ask("SADD", "numbers", *range(first, first + 10000))


def sorts(cache: Cache) -> None:
    """The reply is small, but sorting needs more memory than the set."""
    redis = cache.connect()
    add_numbers(redis)
    cache.fill(keeps="numbers")
    reply = redis.ask("SORT_RO", *LAST_NUMBER)
    expect(is_oom(reply) or reply == [], "it is refused, unless the set was evicted", reply)
    reply = redis.ask("SORT", *LAST_NUMBER, "STORE", "last")
    expect(is_oom(reply) or reply in (0, 1), "the same in the log", reply)
    redis.ask("DEL", "numbers")


def readers_of_replaced_strings(cache: Cache) -> None:
    """Each one keeps the old value in memory."""
    for _ in range(10):
        wait_until(lambda: cache.ask("SET", "file", os.urandom(10 * MB)) == b"OK", 30, "SET")
        cache.flood(1, resp.encode("GET", "file"), 0.5)


def replies_to_writes(cache: Cache) -> None:
    key = cache.store(1, b"v" * MB)[0]
    transaction = [("MULTI",), ("INCR", "n"), *[("GET", key)] * 3, ("EXEC",)]
    cache.flood(50, b"".join(resp.encode(*words) for words in transaction) * 4, 3)


def large_local_replies(cache: Cache) -> None:
    cache.flood(20, b"MULTI\r\n" + b"COMMAND DOCS\r\n" * 64 + b"EXEC\r\n")
    cache.flood(300, b"COMMAND DOCS\r\n" * 2)


def native_readers(cache: Cache) -> None:
    key = cache.store(1, b"v" * MB)[0].encode()
    body = native.command(native.GET, key=key)
    cache.flood(60, b"".join(native.request(number, body) for number in range(1, 1000)))


def waiting_stream_readers(cache: Cache) -> None:
    cache.flood(200, resp.encode("XREAD", "BLOCK", 0, "STREAMS", "news", "$"), 0.5)
    cache.ask("XADD", "news", "*", "text", b"v" * MB)
    time.sleep(1)


def slow_subscribers(cache: Cache) -> None:
    cache.flood(200, resp.encode("SUBSCRIBE", "news"), 0.5)
    cache.flood(2, resp.encode("PUBLISH", "news", b"m" * 1000) * 5000
                + resp.encode("PUBLISH", "news", PAGE) * 500, 4)


def slow_monitors(cache: Cache) -> None:
    """One line for all of them can make memory critical, and then the writer may be closed, too."""
    cache.flood(100, resp.encode("MONITOR"), 0.5)
    requests = [("SET", "zeros:%d" % number, b"\0" * 300000) for number in range(30)]
    [replies] = cache.together(1, lambda redis: redis.pipeline(requests))
    expect(replies in (None, [b"OK"] * 30), "the replies", replies)


def stopped_follower(cache: Cache) -> None:
    """When it continues, it has more to apply than its memory holds."""
    other = next(server for server in cache.cluster.followers() if server is not cache.server)
    other.pause()
    cache.store(400)
    cache.store(400)
    other.resume()
    cache.store(400)
    cache.cluster.wait_equal(60)


# ---- scripts ----

def strings_in_lua(megabytes: int) -> str:
    return "local t = {} for i = 1, %d do t[i] = string.rep('x', 1e6) .. i end " % megabytes


def inverted_zeros(megabytes: int) -> str:
    """BITOP allocates the whole size in one command, because the string of zeros is sparse."""
    return ("redis.call('SETBIT', 'zeros', %d, 0) redis.call('BITOP', 'NOT', 'ones', 'zeros') "
            % (8 * megabytes * MB - 1))


def scripts_that_need(megabytes: int) -> list[str]:
    loop = "for i = 1, %d do " % megabytes
    return [
        strings_in_lua(megabytes),
        "return #string.rep('x', %de6)" % megabytes,
        "local t = {} for i = 1, %d do t[i] = i end" % (megabytes * 50000),
        "local v = string.rep('x', 1e6) " + loop + "redis.call('SET', i, v) end",
        "local v = string.rep('x', 1e6) " + loop + "redis.call('PUBLISH', i, v) end",
        "redis.call('SET', 'k', string.rep('x', 1e6)) local t = {} " + loop +
        "t[i] = 'k' end redis.call('MGET', unpack(t))",
        "local v, t = string.rep('x', 1e6), {} " + loop + "t[i] = v end return t"]


def hungry_scripts(cache: Cache) -> None:
    """Some of the smaller ones fit once the cache has evicted keys for them."""
    for megabytes, may_fit in (60, True), (140, False):
        for script in scripts_that_need(megabytes):
            reply = cache.ask("EVAL", script, 0)
            expect(b"memory" in reply if isinstance(reply, resp.Error) else may_fit,
                   "the error", script, reply)
    modest = "redis.call('SET', 'k', string.rep('x', 1e6)) return #redis.call('GET', 'k')"
    wait_until(lambda: cache.ask("EVAL", modest, 0) == MB, 30, "a modest script runs")


def replies_of_scripts(cache: Cache) -> None:
    cache.flood(80, resp.encode("EVAL", "return string.rep('x', 2e6)", 0) * 4, 3)


# ---- etcd's clients ----

def etcd_flood(cache: Cache, count: int, path: str, request: dict[str, Any]) -> None:
    body = etcd.encode(request)
    head = f"POST /v3/{path} HTTP/1.1\r\nHost: {HOST}\r\nContent-Length: {len(body)}\r\n\r\n"
    cache.flood(count, (head.encode() + body) * 3, address=etcd.address(cache.server))


def etcd_puts(cache: Cache) -> None:
    etcd_flood(cache, 100, "kv/txn", {"compare": [{"key": b"k", "target": "VALUE",
                                                   "value": b"v" * MB}]})


def etcd_ranges(cache: Cache) -> None:
    for number in range(12):
        etcd.post(cache.server, "kv/put", {"key": b"e%d" % number, "value": b"v" * MB})
    everything = {"key": b"e", "range_end": b"f"}
    etcd_flood(cache, 100, "kv/range", everything)
    etcd_flood(cache, 50, "kv/range", {**everything, "sort_target": "VALUE"})
    etcd_flood(cache, 30, "kv/txn", {"success": [{"request_range": everything}] * 5})
    etcd_flood(cache, 30, "kv/txn", {"success": [{"request_put": {"key": b"k"}},
                                                 *[{"request_range": {"key": b"e1"}}] * 3]})


def etcd_watchers(cache: Cache) -> None:
    etcd_flood(cache, 200, "watch", {"create_request": {"key": b"w"}})
    for _ in range(5):
        etcd.post(cache.server, "kv/put", {"key": b"w", "value": b"v" * MB})
    time.sleep(1)


def grpc_calls(cache: Cache) -> None:
    """On each connection, many calls at the same time."""
    etcd.post(cache.server, "kv/put", {"key": b"g", "value": b"v" * MB})
    clients = [rpc.Client(cache.server) for _ in range(10)]
    read = {2: {1: {1: b"g"}}}
    compare = {1: {2: 3, 3: b"k", 7: b"v" * MB}}
    write = {2: [{2: {1: b"k"}}, {1: {1: b"g"}}]}
    calls = [client.begin(method, message) for client in clients for _ in range(5)
             for method, message in (("KV/Range", {1: b"g"}), ("KV/Txn", read),
                                     ("KV/Txn", compare), ("KV/Txn", write))]
    errors = [error for call in calls if (error := rpc.error_of(call.result))]
    for client in clients:
        client.channel.close()
    expect_equal(errors, [], "the errors")


WRITERS = (large_values, pipelined_writes, unfinished_requests, requests_with_many_arguments,
           open_transactions, transactions_of_small_commands, blocked_clients)
HOARDERS = (long_names, many_connections, subscriptions, cached_scripts, tracked_keys,
            hungry_scripts)
READERS = (concurrent_reads, slow_readers, reads_larger_than_memory, collections, replies_to_writes,
           native_readers, waiting_stream_readers, slow_subscribers, slow_monitors,
           replies_of_scripts, large_local_replies, sorts, readers_of_replaced_strings)


@contextlib.contextmanager
def full_cache(env: Environment, size: int, has_tls: bool) -> Iterator[Cache]:
    """With several servers, clients connect to a follower."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    arguments, tls = [], None
    if has_tls:
        folder = os.path.join(env.folder, "certs")
        env.run("cert", "--dir", folder)
        own = os.path.join(folder, "server-127.0.0.1")
        arguments = ["--tls", "allow", "--tls-cert", own + ".pem", "--tls-key", own + "-key.pem",
                     "--tls-ca", os.path.join(folder, "ca.pem"), "--network-threads", "2"]
        tls = ssl.create_default_context(cafile=os.path.join(folder, "ca.pem"))
    cluster = env.cluster(size=size, start=False, binary=release_of(env), arguments=arguments)
    for server in cluster.servers:
        etcd.open_port(env, server)
    with containers(cluster, CONTAINER_MIB):
        cluster.start()
        leader = cluster.wait_settled()
        cache = Cache(cluster, cluster.followers()[0] if size > 1 else leader, tls)
        expect_equal(cache.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru"), b"OK", "policy")
        with cache.open:
            yield cache


def survive(env: Environment, workloads: Sequence[Callable[[Cache], None]], size: int = 1,
            has_tls: bool = False) -> None:
    with full_cache(env, size, has_tls) as cache:
        for workload in workloads:
            cache.fill()
            print("# %s" % workload.__name__, flush=True)
            workload(cache)
            cache.expect_alive()
            cache.open.close()
            wait_until(cache.is_calm, 60, "the clients' memory is freed")


@case(timeout=240)
def writers_do_not_kill_it(env: Environment) -> None:
    survive(env, WRITERS)


@case(timeout=240)
def hoarders_do_not_kill_it(env: Environment) -> None:
    survive(env, HOARDERS)


@case(timeout=240)
def readers_do_not_kill_it(env: Environment) -> None:
    survive(env, READERS)


@case(timeout=120)
def nor_does_a_write_that_needs_the_memory_of_keys_in_a_snapshot(env: Environment) -> None:
    with full_cache(env, 1, False) as cache:
        redis = cache.connect()
        pages = cache.store(530)
        add_numbers(redis)
        wait_until(lambda: cache.info("rdb_bgsave_in_progress") == 0, 60, "the last snapshot ends")
        redis.ask("BGSAVE")  # It writes the set first, and holds the pages meanwhile.
        redis.ask("DEL", *pages)
        expect_equal(redis.ask("SORT", *LAST_NUMBER, "STORE", "last"), 1, "the result's length")


@case(timeout=120)
def nor_does_a_script_that_follows_a_large_one(env: Environment) -> None:
    """The first script's strings reuse free heap blocks, which stay resident after it ends."""
    with full_cache(env, 1, False) as cache:
        cache.ask("DEL", *cache.store(750)[:-100])
        wait_until(lambda: cache.ask("MEMORY", "PURGE") and cache.info("used_memory_rss") < 40 * MB,
                   60, "the pages are freed")
        strings = strings_in_lua(55)
        numbers = "local t = {} for i = 1, tonumber(ARGV[1]) do t[i] = i end"
        wait_until(lambda: cache.ask("EVAL", strings, 0) is None, 30, "the first script runs")
        reply = cache.ask("EVAL", numbers, 0, 3000000)
        expect(reply is None or is_oom(reply), "a table of 64 MiB", reply)
        for _ in range(3):
            expect_equal(cache.ask("EVAL", strings, 0), None, "the first script again")
            expect_equal(cache.ask("EVAL", numbers, 0, 2000000), None, "a table of 32 MiB")


@case(timeout=120)
def nor_does_a_script_whose_values_and_writes_only_fit_separately(env: Environment) -> None:
    values, writes = strings_in_lua(70), inverted_zeros(60)
    with full_cache(env, 1, False) as cache:
        cache.ask("CONFIG", "SET", "maxmemory-policy", "noeviction")
        for script in (values + writes, writes + values):
            reply = cache.ask("EVAL", script, 0)
            expect(is_oom(reply), "it is refused", script, reply)
        for script in (values, writes):
            wait_until(lambda text=script: cache.ask("EVAL", text, 0) is None, 30, script)


@case(timeout=120)
def a_cache_evicts_for_the_values_and_the_writes_of_a_script(env: Environment) -> None:
    with full_cache(env, 1, False) as cache:
        cache.fill()
        script = strings_in_lua(8) + inverted_zeros(15)
        wait_until(lambda: cache.ask("EVAL", script, 0) is None, 30, "the script runs")
        expect_equal(cache.ask("BITCOUNT", "ones"), 8 * 15 * MB, "the bits of its result")


@case(timeout=240)
def nor_do_clients_of_etcd(env: Environment) -> None:
    survive(env, (grpc_calls, etcd_puts, etcd_watchers, etcd_ranges))


@case(timeout=300)
def nor_do_clients_of_tls_and_network_threads(env: Environment) -> None:
    survive(env, (large_values, pipelined_writes, unfinished_requests, many_connections,
                  concurrent_reads, slow_readers), has_tls=True)


@case(timeout=120)
def a_cache_stops_evicting_for_a_script_that_has_ended(env: Environment) -> None:
    with full_cache(env, 1, False) as cache:
        for megabytes in 60, 140:
            cache.fill()
            cache.ask("SAVE")  # Otherwise a snapshot would begin, and also cause evictions.
            cache.ask("EVAL", strings_in_lua(megabytes), 0)
            keys = [key for _ in range(4) for key in cache.store(50)]
            expect_equal(cache.ask("EXISTS", *keys), len(keys), "the keys written after it")


@case(timeout=300)
def nor_do_clients_of_a_follower(env: Environment) -> None:
    survive(env, (large_values, pipelined_writes, open_transactions, concurrent_reads, slow_readers,
                  replies_to_writes, slow_subscribers, hungry_scripts, replies_of_scripts,
                  stopped_follower), size=3)


@case(timeout=120)
def stalled_clients_are_named_and_disconnected(env: Environment) -> None:
    with full_cache(env, 1, False) as cache:
        cache.fill()
        keys = cache.store(30)
        cache.flood(60, resp.encode("MGET", *keys) * 4, 0.5)
        wait_until(lambda: "requests and unread replies" in cache.server.log(), 30, "the warning")
        expect(cache.info("mem_clients_normal") > MB, "INFO shows the clients")
        cache.open.close()
        expect(cache.ask("MGET", *keys) == [PAGE] * 30, "the next reader gets its reply")


@case(timeout=60)
def a_string_that_fits_only_once_is_not_copied(env: Environment) -> None:
    """Lua copies the buffer of string.rep, whose pages are touched over several turns."""
    with full_cache(env, 1, False) as cache:
        for megabytes in 64, 70, 80:
            reply = cache.ask("EVAL", f"return #string.rep('x', {megabytes}e6)", 0)
            expect(isinstance(reply, resp.Error) and b"memory" in reply, "the error", reply)
        expect_equal(cache.ask("EVAL", "return #string.rep('x', 30e6)", 0), 30 * MB, "the size")


@case(timeout=60)
def the_kernel_keeps_little_for_stalled_clients(env: Environment) -> None:
    """cgroup v2 charges socket buffers to the container."""
    with full_cache(env, 1, False) as cache:
        key = cache.store(1)[0]
        cache.flood(10, resp.encode("GET", key) * 100, 1)
        queued = bytes_queued_by(cache.server.client_address)
        expect(0 < queued < 2 * MB, "the bytes in the send queues", queued)
        expect(cache.ask("MGET", *[key] * 100) == [PAGE] * 100, "a client that reads gets all")


@case(timeout=60)
def blocked_clients_do_not_keep_others_waiting(env: Environment) -> None:
    """Their requests alone are more than a server with little memory lets be open."""
    cluster = env.cluster(size=1, arguments=["--memory-max", "32M"], binary=release_of(env))
    with contextlib.ExitStack() as stack:
        address = cluster.wait_leader().client_address
        for _ in range(100):
            stack.enter_context(resp.Connection(address)).send(resp.encode("BLPOP", "k" * 4000, 0))
        time.sleep(0.5)
        expect_equal(stack.enter_context(resp.Connection(address)).ask("PING"), b"PONG", "PING")


if __name__ == "__main__":
    run()
