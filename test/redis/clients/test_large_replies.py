"""Replies of any size: they are streamed by the server that has the client."""

import os
import socket
import sys
import threading
import time
from typing import Any
from collections.abc import Sequence

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("..", "../../lib")]

import differential
import resp
from cluster import Environment
from tap import case, expect, expect_equal, release_of, run, wait_until

MB = 1000 * 1000
COUNT = 600  # elements of 10 KB, so that no collection fits a message between servers
END = b"$7\r\nthe end\r\n"
PATIENT = ["--election-timeout-min", "2000", "--election-timeout-max", "3000"]

Requests = Sequence[Sequence[Any]]


def element(number: int) -> bytes:
    return b"%09d," % number * 1000


def send(client: resp.Connection, requests: Requests) -> None:
    client.send(b"".join(resp.encode(*words) for words in [*requests, ("ECHO", "the end")]))


def receive(client: resp.Connection) -> bytes:
    """Returns the bytes of all replies to what `send` has sent."""
    while not client.received.endswith(END):
        client.more(time.monotonic() + 30)
    replies = bytes(client.received[:-len(END)])
    client.received.clear()
    return replies


def exchange(client: resp.Connection, requests: Requests) -> bytes:
    send(client, requests)
    return receive(client)


def push(client: resp.Connection, count: int) -> None:
    for first in range(0, count, 100):
        client.ask("RPUSH", "list", *map(element, range(first, first + 100)))


def bulk_array(count: int) -> bytes:
    return resp.encode(*map(element, range(count)))


def compare_with_redis(env: Environment, fill: Requests, lines: str) -> None:
    """Each line has requests, which start with a fresh copy of the key `original` as `k`."""
    cluster = env.cluster(arguments=[*PATIENT, *differential.REDIS_7])
    redis = differential.RedisServer(env.ports.take(), env.folder)
    ranges = {"fields": range(COUNT), "ids": range(1, COUNT + 1)}
    try:
        for server, protocol in (cluster.wait_leader(), 2), (cluster.followers()[0], 3):
            with resp.Connection(server.client_address, protocol=protocol) as ours, \
                    resp.Connection(redis.address, protocol=protocol) as theirs:
                for client in ours, theirs:
                    exchange(client, [("FLUSHALL",), *fill])
                for line in lines.strip().splitlines():
                    requests = [[one for word in text.split() for one in ranges.get(word, [word])]
                                for text in ["COPY original k REPLACE", *line.split("|")]]
                    found, wanted = exchange(ours, requests), exchange(theirs, requests)
                    if any(name in line for name in ("HGETALL", "SPOP", "SUNION", "KEYS")):
                        found, wanted = (b"".join(sorted(one.split())) for one in (found, wanted))
                    expect(len(wanted) > 5 * MB, "a large reply", line, wanted[:200])
                    expect(found == wanted, "the same reply", line, found[:100], found[-200:])
    finally:
        redis.stop()
    cluster.wait_equal()


@case(timeout=90)
def lists_are_read_and_drained_as_in_redis(env: Environment) -> None:
    fill = [("RPUSH", "original", element(i)) for i in range(COUNT)]
    compare_with_redis(env, [*fill, ("RPUSH", "original", b"x" * (2 * MB))], """
        LRANGE k 0 -1|LPOP k|LRANGE k 0 -1
        MULTI|LRANGE k 0 -1|DEL k|EXEC|EXISTS k
        WATCH k|MULTI|RPOP k|PING|LPOP k 550|ECHO between|INCR k|LRANGE k 0 -1|MSETNX k 1 b 2|EXEC
        WATCH k|MULTI|LRANGE k 0 -1|LLEN k|EXEC
        CLIENT REPLY SKIP|LRANGE k 0 -1|RPOP k 1000|LLEN k
        BLMPOP 0 1 k LEFT COUNT 590|LLEN k
        SORT k ALPHA DESC""")


@case(timeout=90)
def hashes_and_strings_are_read_as_in_redis(env: Environment) -> None:
    fill = [words for i in range(COUNT)
            for words in (("HSET", "original", i, element(i)), ("SET", i, element(i)))]
    fill += [("SET", element(i)[:4000], 1) for i in range(3 * COUNT)]
    compare_with_redis(env, fill, """
        MULTI|HGETALL k|DEL k|EXEC
        HMGET k fields
        KEYS *
        MGET fields
        MULTI|MGET fields|GETDEL 599|MSET 1 a 2 b|MGET 1 2 599|DEL fields|EXEC""")


@case(timeout=90)
def sets_and_sorted_sets_are_read_and_drained_as_in_redis(env: Environment) -> None:
    fill = [words for i in range(COUNT)
            for words in (("ZADD", "original", i, element(i)), ("SADD", "set", element(i)))]
    compare_with_redis(env, fill, """
        MULTI|ZRANGE k 0 -1 WITHSCORES|ZREMRANGEBYRANK k 0 -1|EXEC
        ZPOPMAX k 590|ZCARD k
        ZUNION 2 k set WITHSCORES
        SUNION set missing
        SPOP set 1000|SCARD set""")


@case(timeout=90)
def streams_are_read_and_claimed_as_in_redis(env: Environment) -> None:
    fill = [("XADD", "original", i + 1, "job", element(i)) for i in range(COUNT)]
    compare_with_redis(env, [*fill, ("XGROUP", "CREATE", "original", "g", 0)], """
        MULTI|XRANGE k - +|XTRIM k MAXLEN 0|EXEC
        XREAD BLOCK 0 STREAMS k 0
        XREADGROUP GROUP g a STREAMS k >|XAUTOCLAIM k g b 0 0 COUNT 590|XCLAIM k g c 0 ids
        XTRIM k MAXLEN 2|XREADGROUP GROUP g a BLOCK 0 STREAMS k original > >|XPENDING k g""")


@case(timeout=60)
def a_slow_client_gets_its_reply_despite_later_writes_and_a_failover(env: Environment) -> None:
    cluster = env.cluster()
    address = cluster.followers()[0].client_address
    with resp.Connection(address, 30) as slow, resp.Connection(address, 30) as other:
        push(other, 3000)
        send(slow, [("MULTI",), ("LRANGE", "list", 0, -1), ("DEL", "list"), ("EXEC",)])
        slow.socket.shutdown(socket.SHUT_WR)
        wait_until(lambda: other.ask("EXISTS", "list") == 0, 20, "the transaction")
        expect_equal(other.ask("RPUSH", "list", "new"), 1)
        next(one for one in [cluster.wait_leader(), *cluster.followers()]
             if one.client_address != address).kill()
        wanted = b"+OK\r\n" + b"+QUEUED\r\n" * 2 + b"*2\r\n" + bulk_array(3000) + b":1\r\n"
        expect(receive(slow) == wanted, "the whole list")


@case(timeout=60)
def a_follower_that_is_catching_up_loses_nothing(env: Environment) -> None:
    cluster = env.cluster(arguments=PATIENT)
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    with resp.Connection(follower.client_address, 30) as worker, \
            resp.Connection(leader.client_address, 30) as producer:
        follower.pause()
        push(producer, 3000)
        send(worker, [("LPOP", "list", 2999)])
        follower.resume()
        reply = receive(worker)
        expect(reply == bulk_array(2999), "the elements", reply[:200])
        expect_equal(producer.ask("LLEN", "list"), 1)


@case(timeout=60)
def clients_may_leave_and_the_server_may_stop_in_the_middle_of_a_reply(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()
    with resp.Connection(server.client_address, 30) as client:
        push(client, 3000)
        for request in "SORT_RO list ALPHA", "DUMP list", "LPOP list 2000", "LRANGE list 0 -1":
            with resp.Connection(server.client_address, 30) as leaving:
                send(leaving, [request.split()])
                expect(leaving.socket.recv(1) in b"*$", "the reply begins", request)
        expect_equal(client.ask("LLEN", "list"), 1000)
        send(client, [("LRANGE", "list", 0, -1)] * 3)
        client.socket.recv(1)
        expect_equal(server.terminate(30), 0, "the exit status")


@case(timeout=180, alone=True)
def a_reply_of_500_mb_takes_little_memory_and_delays_nobody(env: Environment) -> None:
    server = env.cluster(size=1, binary=release_of(env)).wait_leader()
    count = 500 * MB // len(element(0))
    size = len(b"*%d\r\n" % count) + count * len(bulk_array(1)[4:]) + len(END)
    left = [0]

    def read_all(client: resp.Connection) -> None:
        while left[0] > 0 and (data := client.socket.recv(MB)):
            left[0] -= len(data)

    with resp.Connection(server.client_address, 60) as client, \
            resp.Connection(server.client_address) as other:
        push(client, count)
        expect_equal(client.ask("SAVE"), b"OK")
        for request in ("LRANGE", "list", 0, -1), ("LPOP", "list", count):
            left[0] = size
            before = most = server.resident_kib()
            reader = threading.Thread(target=read_all, args=(client,))
            longest = 0.0
            send(client, [request])
            if request[0] == "LPOP":  # Removing the elements is an ordinary write, which blocks.
                client.socket.recv(1, socket.MSG_PEEK)
            reader.start()
            while reader.is_alive():
                began, cpu = time.monotonic(), server.cpu_seconds()
                other.ask("GET", "small")
                # Time in which the machine did not run the server is not the server's delay.
                longest = max(longest, min(time.monotonic() - began, server.cpu_seconds() - cpu))
                most = max(most, server.resident_kib())
            print("# %s: %d KiB more, longest wait %.3f s" % (request[0], most - before, longest))
            expect_equal(left[0], 0, "missing bytes")
            expect((most - before) * 1024 < 50 * MB, "memory", most - before)
            expect(longest < 0.1, "the longest wait", longest)


run()
