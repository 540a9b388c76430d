"""Requests that take long to translate or compile. The server answers other clients meanwhile."""

import hashlib
import os
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import Environment, Server
from tap import case, expect, expect_equal, release_of, run

MEMBERS = ["%0100d" % number for number in range(30_000)]  # above 2 MiB together


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=120)


def branches(count: int) -> str:
    """Returns a script for which Lua's compiler needs quadratic time."""
    return "local a = 1 if a == 0 then " + "elseif a == 2 then " * count + "end return a"


def ask_without_blocking(server: Server, *words: Any, queued: Sequence[Any] = ()) -> Any:
    """No turn may take an election timeout, or on a slow machine a large part of the request."""
    with connect(server) as client, connect(server) as other, ThreadPoolExecutor() as pool:
        client.pipeline(queued)
        request = resp.encode(*words)
        began = server.cpu_seconds()

        def ask() -> Any:
            client.send(request)
            return client.receive()

        reply, longest = pool.submit(ask), 0.0
        while not reply.done():
            before = server.cpu_seconds()
            other.ask("PING")
            longest = max(longest, server.cpu_seconds() - before)
        total = server.cpu_seconds() - began
        print(f"# {words[0]}: {total:.2f} s, the longest turn {longest:.3f} s")
        expect(longest < max(0.15, total / 8), "the longest turn", words[0], longest, total)
        return reply.result()


@case(timeout=120, alone=True, only="uring")
def a_large_request_does_not_block_the_server(env: Environment) -> None:
    server = env.cluster(size=1, binary=release_of(env)).wait_settled()
    count = 1_000_000
    members = ("%0100d" % number for number in range(count))
    expect_equal(ask_without_blocking(server, "SADD", "set", *members), count, "SADD")
    with connect(server) as client:
        dump = client.ask("DUMP", "set")
        expect_equal(ask_without_blocking(server, "RESTORE", "copy", 0, dump), b"OK", "RESTORE")
        expect_equal(client.ask("SINTERCARD", 2, "set", "copy"), count, "the members")
    queued = [("MULTI",)] + [("RPUSH", "list", b"x" * 20_000)] * 10_000
    expect_equal(ask_without_blocking(server, "EXEC", queued=queued)[-1], 10_000, "EXEC")


@case(timeout=120, alone=True, only="uring")
def a_script_that_compiles_slowly_does_not_block_the_server(env: Environment) -> None:
    server = env.cluster(size=1, binary=release_of(env)).wait_settled()
    expect_equal(ask_without_blocking(server, "EVAL", branches(15_000), 0), 1, "EVAL")
    expect_equal(len(ask_without_blocking(server, "SCRIPT", "LOAD", branches(15_001))), 40, "LOAD")
    expect_equal(ask_without_blocking(server, "SCRIPT", "LOAD", branches(15_002),
                                      queued=[("MULTI",)]), b"QUEUED", "LOAD in a transaction")
    reply = ask_without_blocking(server, "EVAL", "return " + "a or " * 400_000 + "1", 0)
    expect(isinstance(reply, resp.Error) and b"too long to compile" in reply, "the error", reply)


@case(timeout=60)
def a_transaction_can_call_the_script_that_it_loads(env: Environment) -> None:
    with connect(env.cluster().followers()[0]) as client:
        for script in "return 7", "--" + "x" * 50_000 + "\nreturn 7":
            digest = hashlib.sha1(script.encode()).hexdigest().encode()
            replies = client.pipeline([
                ("MULTI",), ("SCRIPT", "FLUSH"), ("SCRIPT", "LOAD", script + "("),
                ("SCRIPT", "LOAD", script), ("EVALSHA", digest, 0), ("EXEC",)])[-1]
            expect(isinstance(replies[1], resp.Error), "a syntax error", replies)
            expect_equal(replies[2:], [digest, 7], "the other replies")
            expect_equal(client.ask("SCRIPT", "EXISTS", digest), [1], "the cache")


@case(timeout=60)
def large_requests_keep_their_place_and_their_errors(env: Environment) -> None:
    cluster = env.cluster()
    script = "--" + "x" * 50_000 + "\nreturn 7"
    wrong_script = script + " return"
    requests = [("DEL", "list"), ("RPUSH", "list", *MEMBERS), ("LLEN", "list"),
                ("MSET", "odd", *MEMBERS), ("EVAL", wrong_script, 0), ("EVAL", script, 0),
                ("SCRIPT", "LOAD", wrong_script), ("RPUSH", "list", *MEMBERS), ("SCRIPT", "FLUSH")]
    for server in cluster.wait_leader(), cluster.followers()[0]:
        with connect(server) as client:
            client.ask("SELECT", 3)
            alone = client.pipeline(requests)
            queued = client.pipeline([("MULTI",), *requests, ("EXEC",)])[-1]
            for replies in alone, queued:
                expect_equal(replies[1:3] + replies[5::2], [30_000, 30_000, 7, 60_000], "replies")
                expect(b"wrong number of arguments" in replies[3], "MSET", replies[3])
                expect(b"Error compiling" in replies[4] and replies[6] == replies[4], replies[4:7])
            expect_equal(client.ask("LINDEX", "list", -1), MEMBERS[-1].encode(), "the last element")
    cluster.wait_equal()


@case(timeout=60)
def the_client_may_leave_and_the_server_may_stop_during_a_job(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.wait_settled()
    with connect(server) as first, connect(server) as second, connect(server) as other:
        ids = [client.ask("CLIENT", "ID") for client in (first, second)]
        first.send(resp.encode("EVAL", branches(100_000), 0))
        expect(first.is_silent(0.5), "the script is being compiled")
        second.send(resp.encode("RPUSH", "list", *MEMBERS))
        expect(second.is_silent(0.5), "the request waits for its turn")
        for number in reversed(ids):
            expect_equal(other.ask("CLIENT", "KILL", "ID", number), 1, "CLIENT KILL")
        expect_equal(other.ask("RPUSH", "list", *MEMBERS), len(MEMBERS), "the next job")
        other.send(resp.encode("EVAL", branches(100_000), 0))
        expect(other.is_silent(0.5), "the script is being compiled")
        cluster.stop()


run()
