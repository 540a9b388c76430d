"""List elements, hash values and stream values above 1 MiB, compared with redis-server."""

import contextlib
import os
import random
import select
import sys
from typing import Any
from collections.abc import Iterator

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))
sys.path.insert(0, os.path.join(HERE, ".."))

import resp
from cluster import Environment, Server
from differential import REDIS_7, RedisServer
from tap import case, expect, expect_equal, release_of, run, wait_until

Request = tuple[Any, ...]

MIB = 1024 * 1024
# BIG exceeds the room of a logged reply. TWIN differs from ONE only in its last byte.
ONE, BIG = (random.Random(size).randbytes(size) for size in (MIB + 1, 4 * MIB + 17))
TWIN, ZEROS, MOST = ONE[:-1] + b"?", bytes(2 * MIB), ONE[1:]

LISTS = [
    ("RPUSH", "l", "a", ONE, BIG, "b", ZEROS), ("LPUSHX", "none", ONE), ("LINDEX", "l", 2),
    ("LINSERT", "l", "AFTER", ONE, TWIN), ("LINSERT", "l", "BEFORE", ONE + b"!", "c"),
    ("LSET", "l", 0, ONE), ("LPOS", "l", ONE, "COUNT", 0), ("LPOS", "l", TWIN),
    ("LREM", "l", -1, ONE), ("COPY", "l", "copy"), ("LSET", "l", 0, "small"), ("SORT", "l"),
    ("SORT", "copy", "ALPHA", "STORE", "sorted"), ("SORT", "sorted", "BY", "no", "LIMIT", 0, 3),
    ("LMOVE", "l", "l", "RIGHT", "LEFT"), ("BLMOVE", "l", "other", "LEFT", "LEFT", 1),
    ("LTRIM", "l", 1, 2), ("LMPOP", 1, "l", "LEFT", "COUNT", 5), ("BRPOP", "other", 1),
    ("LRANGE", "copy", 0, -1), ("SET", "s", 1), ("RPUSH", "s", ONE), ("DBSIZE",)]
HASHES = [
    ("HSET", "h", "a", BIG, "b", "small", "c", ONE), ("HSETNX", "h", "a", ONE), ("HGET", "h", "a"),
    ("HSTRLEN", "h", "a"), ("HINCRBY", "h", "a", 1), ("HINCRBYFLOAT", "h", "a", 1),
    ("HMSET", "h", "b", TWIN, "c", "small"), ("HMGET", "h", "b", "no", "c"),
    ("HDEL", "h", "b", "c"), ("HGETALL", "h"), ("HSCAN", "h", 0),
    ("HRANDFIELD", "h", -2, "WITHVALUES"),
    ("RPUSH", "names", "h"), ("SORT", "names", "BY", "no", "GET", "*->a"),
    ("HSET", "wide", MOST, MOST), ("HGETALL", "wide")]
STREAMS = [
    ("XADD", "x", "1-1", "a", BIG, "b", "", "c", ONE), ("XADD", "x", "1-2", "a", 1, "b", 2, "c", 3),
    ("XADD", "x", "2-1", *["f", MOST] * 5), ("XADD", "x", "1-1", "late", ONE),
    ("XGROUP", "CREATE", "x", "g", 0), ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">"),
    ("XCLAIM", "x", "g", "d", 0, "1-1"), ("XAUTOCLAIM", "x", "g", "e", 0, "2"),
    ("XDEL", "x", "1-1"), ("XADD", "x", "MAXLEN", 2, "3-1", "last", ONE),
    ("XREVRANGE", "x", "+", "-"), ("XTRIM", "x", "MINID", 3), ("XREAD", "STREAMS", "x", 0)]
ATOMIC = [
    ("MULTI",), ("RPUSH", "l", BIG, ONE), ("HSET", "h", "f", ONE), ("LPOS", "l", ONE),
    ("LPOP", "l"), ("HGET", "h", "f"), ("EXEC",),
    ("EVAL", "redis.call('HSET', 'h', 'g', ARGV[1]) redis.call('XADD', 'x', '1', 'v', ARGV[1]) "
     "return redis.call('RPOPLPUSH', 'l', 'm')", 0, BIG),
    ("MULTI",), ("RPUSH", "m", TWIN), ("EVAL", "return #redis.call('HGET', 'h', 'g')", 0),
    ("LPOP", "m", 2), ("EXEC",), ("XRANGE", "x", "-", "+")]

WRITES = [("RPUSH", "l", "a", BIG, "b", ZEROS), ("HSET", "h", "a", BIG, "b", "small"),
          ("RPUSH", "single", ONE), ("XADD", "x", "1-1", "a", BIG, "b", ONE),
          ("XADD", "x", "1-2", "a", MOST, "b", MOST), ("XGROUP", "CREATE", "x", "g", 0)]
READS = [("LRANGE", "l", 0, -1), ("HMGET", "h", "a", "b"), ("LINDEX", "single", 0),
         ("XRANGE", "x", "-", "+")]


@contextlib.contextmanager
def redis_server(env: Environment) -> Iterator[resp.Connection]:
    """A connection to a new redis-server, which loads and saves dump.rdb in the test's folder."""
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        with resp.Connection(redis.address) as connection:
            yield connection
    finally:
        redis.stop()


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


def ask_each(connection: resp.Connection, requests: list[Request]) -> list[Any]:
    return [connection.ask(*words) for words in requests]


def expect_replies(connection: resp.Connection, requests: list[Request], wanted: list[Any]) -> None:
    for words, right in zip(requests, wanted):
        got = connection.ask(*words)
        if got != right:
            expect(False, str(words[:2])[:99], str(got)[:200], str(right)[:200])


def used_memory(connection: resp.Connection) -> int:
    return int(connection.ask("INFO", "memory").split(b"used_memory_dataset:")[1].split()[0])


@case(timeout=120)
def commands_reply_as_redis_does_at_the_leader_and_at_a_follower(env: Environment) -> None:
    cluster = env.cluster(arguments=REDIS_7)
    with redis_server(env) as theirs:
        for requests in (LISTS, HASHES, STREAMS, ATOMIC):
            requests = [("FLUSHALL",), *requests]
            wanted = ask_each(theirs, requests)
            for server in (cluster.wait_leader(), cluster.followers()[0]):
                with connect(server) as ours:
                    expect_replies(ours, requests, wanted)
            cluster.wait_equal()


@case(timeout=60)
def fields_expire_and_removed_elements_free_their_memory(env: Environment) -> None:
    with connect(env.cluster(size=1).wait_leader()) as connection:
        requests = [("HSETEX", "h", "FIELDS", 2, "a", BIG, "b", BIG, "FNX"), ("RPUSH", "l", BIG),
                    ("HGETEX", "h", "EX", 5000, "FIELDS", 1, "a"), ("HSCAN", "h", 0, "NOVALUES"),
                    ("HGETDEL", "h", "FIELDS", 1, "a"), ("XADD", "x", "1-1", "a", BIG)]
        expect_replies(connection, requests, [1, 1, [BIG], [b"0", [b"a", b"b"]], [BIG], b"1-1"])
        for key in "hlx":
            expect(len(BIG) < connection.ask("MEMORY", "USAGE", key) < 1.1 * len(BIG), key)
        ask_each(connection, [("HPEXPIRE", "h", 1, "FIELDS", 1, "b"), ("LSET", "l", 0, "small"),
                              ("XTRIM", "x", "MAXLEN", 0)])
        wait_until(lambda: used_memory(connection) < MIB // 4, 20, "the blocks are freed")


@case(timeout=90)
def waiting_clients_get_large_elements_after_a_failover(env: Environment) -> None:
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    waits = [("BRPOP", "l", 0), ("XREAD", "BLOCK", 0, "STREAMS", "x", "$"),
             ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "x", ">")]
    request = resp.encode("LPUSH", "l", BIG)
    with contextlib.ExitStack() as stack:
        writer, other, *waiters = [stack.enter_context(connect(follower)) for _ in range(5)]
        ask_each(other, [("XADD", "x", "1-1", "a", BIG), ("XGROUP", "CREATE", "x", "g", "$")])
        before = used_memory(other)
        writer.send(request[:3 * MIB])
        wait_until(lambda: used_memory(other) > before + MIB, 20, "parts are in the state")
        for waiter, words in zip(waiters, waits):
            waiter.send(resp.encode(*words))
        wait_until(lambda: b"blocked_clients:3" in other.ask("INFO", "clients"), 20, "all wait")
        leader.kill()
        writer.send(request[3 * MIB:])
        expect_equal(writer.receive(), 1, "the length")
        expect_equal(writer.ask("XADD", "x", "2-1", "b", BIG), b"2-1", "the id")
        entries = [[b"x", [[b"2-1", [b"b", BIG]]]]]
        expect([one.receive() for one in waiters] == [[b"l", BIG], entries, entries], "replies")


@case(timeout=90)
def a_follower_completes_the_reply_to_a_pop_when_the_leader_dies(env: Environment) -> None:
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    job = BIG * 4  # more than the sockets buffer
    with connect(follower) as waiter, connect(follower) as popper, connect(leader) as other:
        waiter.send(resp.encode("BRPOP", "l", 0))
        other.ask("RPUSH", "l", job, job)
        popper.send(resp.encode("LPOP", "l", 1))
        wait_until(lambda: len(select.select([waiter.socket, popper.socket], [], [], 0)[0]) == 2,
                   20, "both replies have begun")
        leader.kill()
        expect([waiter.receive(), popper.receive()] == [[b"l", job], [job]], "the replies")


@case(timeout=90)
def snapshots_keep_large_elements(env: Environment) -> None:
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    follower.kill()
    with connect(leader) as connection:
        ask_each(connection, WRITES)
        wanted = ask_each(connection, READS)
        for _ in range(4):  # The log reaches back to the snapshot before the newest one.
            ask_each(connection, [("INCR", "n"), ("SAVE",)])
    follower.start()
    cluster.wait_equal(60)
    leader.kill()
    leader.start()
    cluster.wait_equal(60)
    for server in (leader, follower):
        with connect(server) as connection:
            expect_replies(connection, READS, wanted)


@case(timeout=90)
def dump_restore_export_and_import_keep_large_elements(env: Environment) -> None:
    cluster = env.cluster(size=1)
    file, keys = os.path.join(env.folder, "dump.rdb"), [words[1] for words in READS]
    with connect(cluster.wait_leader()) as ours:
        with redis_server(env) as theirs:
            ask_each(theirs, [*WRITES, ("SAVE",)])
            wanted = ask_each(theirs, READS)
            for source, target in ((theirs, ours), (ours, theirs)):
                for key in keys:
                    dump = source.ask("DUMP", key)
                    expect_equal(target.ask("RESTORE", key, 0, dump, "REPLACE"), b"OK", key)
                expect_replies(target, READS, wanted)
        for command in ("import", "export", "import"):
            if command == "import":
                ours.ask("FLUSHALL")
            else:
                os.remove(file)
            done = env.run(command, "--cluster", cluster.text, file)
            expect_equal(done.returncode, 0, done)
            expect_replies(ours, READS, wanted)


@case(timeout=60)
def full_memory_refuses_an_element_and_still_allows_pops(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=["--memory-max", "60M"], binary=release_of(env))
    with connect(cluster.wait_leader()) as connection:
        expect_equal(connection.ask("RPUSH", "l", BIG), 1, "the length")
        expect_equal(connection.ask("RPUSH", "l", BIG * 20).code, "OOM", "the error")
        connection.ask("CONFIG", "SET", "maxmemory", "1mb")
        wait_until(lambda: connection.ask("SET", "small", 1) != b"OK", 10, "writes are refused")
        expect(connection.ask("LPOP", "l", 2) == [BIG], "the element")
        wait_until(lambda: used_memory(connection) < MIB // 4, 20, "the blocks are freed")


run()
