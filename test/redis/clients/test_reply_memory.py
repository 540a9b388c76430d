"""A large reply holds only the values that it reads, however slowly its client reads it."""

import os
import socket
import sys
from typing import Any
from collections.abc import Sequence

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "../../lib")]

import resp
from cluster import Server
from control_group import Limited, case_under_each_limit
from tap import expect, expect_equal, run

MB = 1000 * 1000
COUNT = 8000
ELEMENTS = [b"%09d," % number * 100 for number in range(COUNT)]

Requests = Sequence[Sequence[Any]]


def start(limited: Limited, mib: int) -> Server:
    """The server takes no snapshots, which would also hold replaced values."""
    return limited(mib, size=1, arguments=["--snapshot-bytes", "1G"]).wait_leader()


def expect_success(client: resp.Connection, requests: Requests) -> None:
    for first in range(0, len(requests), 100):
        replies = client.pipeline(requests[first:first + 100])
        expect_equal([one for one in replies if isinstance(one, resp.Error)][:1], [])


def transaction(client: resp.Connection, requests: Requests) -> Any:
    return client.pipeline([("MULTI",), *requests, ("EXEC",)])[-1]


def strings_in(reply: Any) -> list[Any]:
    if isinstance(reply, list):
        return [one for part in reply for one in strings_in(part)]
    return [reply]


@case_under_each_limit(timeout=90)
def the_writes_after_a_large_read_need_their_memory_only_once(limited: Limited) -> None:
    """The results take 80 MiB, and about 95 MiB are free. A second execution would not fit."""
    with resp.Connection(start(limited, 216).client_address, 60) as client:
        expect_success(client, [("RPUSH", "list", *ELEMENTS[i:i + 100])
                                for i in range(0, 6000, 100)])
        expect_success(client, [("SADD", i % 2, *(os.urandom(1000) for _ in range(100)))
                                for i in range(400)])
        reply = transaction(client, [("LRANGE", "list", 0, -1), ("DEL", "list"),
                                     ("SUNIONSTORE", "a", 0, 1), ("SUNIONSTORE", "b", 0, 1)])
        expect(reply == [ELEMENTS[:6000], 1, 40000, 40000], "the reply", str(reply)[:200])


@case_under_each_limit(timeout=120)
def slow_readers_do_not_keep_the_values_that_other_clients_replace(limited: Limited) -> None:
    server = start(limited, 394)
    sessions = [("SET", b"session:%d" % i, b"s" * 20000) for i in range(7500)]
    readers = [
        [("LRANGE", "list", 0, -1)],
        [("MGET", *range(COUNT))],
        [("KEYS", "*,")],
        [("SORT_RO", "numbers", "GET", "*")],
        [("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">")],
        [("MULTI",), ("LPOP", "list", COUNT), ("SCAN", 0, "MATCH", "none"), ("DBSIZE",), ("EXEC",)],
    ]
    with resp.Connection(server.client_address, 60) as client:
        expect_success(client, [("XGROUP", "CREATE", "stream", "g", 0, "MKSTREAM")])
        expect_success(client, [words for i, one in enumerate(ELEMENTS) for words in (
            ("RPUSH", "list", one), ("MSET", i, one, one, 1), ("RPUSH", "numbers", i),
            ("XADD", "stream", "*", "job", one))])
        expect_success(client, sessions)
        slow = [resp.Connection(server.client_address, 60) for _ in readers]
        for one, requests in zip(slow, readers):
            one.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
            one.pipeline(requests[:-1])
            one.send(resp.encode(*requests[-1]))
            one.socket.recv(1, socket.MSG_PEEK)
        expect_success(client, sessions)
        for one, requests in zip(slow, readers):
            with one:
                found = [text for text in strings_in(one.receive())
                         if isinstance(text, bytes) and len(text) == len(ELEMENTS[0])]
                expect(found == ELEMENTS, "all elements", requests[0][0], len(found))


@case_under_each_limit(timeout=90)
def a_transaction_whose_replies_do_not_fit_has_no_effect(limited: Limited) -> None:
    """Each GET returns another version of the string, which exists only in the reply."""
    with resp.Connection(start(limited, 144).client_address, 60) as client:
        expect_success(client, [("SET", "string", b"s" * MB), ("RPUSH", "list", "job")])
        for edit in ("APPEND", "string", "x"), ("SETRANGE", "string", 0, "x"):
            reply = transaction(client, [("LPOP", "list"), *[("GET", "string"), edit] * 250])
            expect(isinstance(reply, resp.Error) and b"OOM" in reply, "OOM", str(reply)[:200])
            expect_equal(client.pipeline([("LLEN", "list"), ("STRLEN", "string")]), [1, MB])
        reply = transaction(client, [("GET", "string"), ("APPEND", "string", "x")] * 20)
        expect_equal([len(one) for one in reply[::2]], list(range(MB, MB + 20)))


@case_under_each_limit(timeout=90)
def a_value_that_does_not_change_is_held_once(limited: Limited) -> None:
    with resp.Connection(start(limited, 104).client_address, 60) as client:
        for read in ("GET", "string"), ("GETEX", "string", "EX", 1000):
            client.pipeline([("MULTI",), ("SET", "string", b"s" * MB), *[read] * 120,
                             ("DEL", "string")])
            reply = client.ask("EXEC")
            expect(reply == [b"OK", *[b"s" * MB] * 120, 1], "the reply", str(reply)[:200])


@case_under_each_limit(timeout=90)
def a_script_has_no_effect_if_the_follower_cannot_hold_its_reply(limited: Limited) -> None:
    cluster = limited(144)
    cluster.wait_settled()
    take = [("GETDEL", "sparse"), ("EVAL", "return 7", 0)]
    with resp.Connection(cluster.followers()[0].client_address, 60) as client:
        expect_equal(client.ask("SETRANGE", "sparse", 300 * MB, "x"), 300 * MB + 1)
        reply = transaction(client, take)
        expect(isinstance(reply, resp.Error) and b"OOM" in reply, "OOM", str(reply)[:200])
        expect_equal(client.ask("DEL", "sparse"), 1)
        client.ask("SETRANGE", "sparse", 20 * MB, "x")
        expect(transaction(client, take) == [bytes(20 * MB) + b"x", 7], "a string that fits")


run()
