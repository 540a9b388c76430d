"""Searches run side by side, each sees one state, and no write waits for one."""

import os
import shlex
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment, Server
from indexes import expect_reply, is_waiting, send, succeed
from tap import case, expect, expect_equal, release_of, run

DOCUMENTS = 5000
COUNT = "FT.SEARCH i * LIMIT 0 0"
# Takes long to find its hits, because each of these patterns visits all words.
SLOW_MATCH = "FT.SEARCH i '-(%s)' LIMIT 0 0 DIALECT 2 TIMEOUT 0" % "|".join(
    f"*q{n}*" for n in range(900))
# Finds its hits immediately, and then takes long for each.
REPORT = "FT.AGGREGATE i * TIMEOUT 0 LOAD 3 @__key @n @x %s" % " ".join(
    ["APPLY 'split(@x, \"w\")' AS parts"] * 200) + (
        " GROUPBY 0 REDUCE SUM 1 @n AS sum REDUCE COUNT_DISTINCT 1 @__key AS keys")
REPORTED = [1, [b"sum", b"%d" % sum(range(DOCUMENTS)), b"keys", b"%d" % DOCUMENTS]]


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


def start(env: Environment) -> tuple[Server, resp.Connection]:
    server = env.cluster(size=1, binary=release_of(env)).wait_leader()
    client = connect(server)
    succeed(client, "FT.CREATE i PREFIX 1 k: SCHEMA n NUMERIC x TEXT",
            "FT.CREATE notes PREFIX 1 note: SCHEMA t TAG")
    for first in range(0, DOCUMENTS, 500):
        client.pipeline([("HSET", f"k:{n}", "n", n, "x", " ".join(f"w{n}x{w}" for w in range(10)))
                         for n in range(first, first + 500)])
    expect_reply(client, COUNT, [DOCUMENTS])
    return server, client


def begin(server: Server, *lines: str) -> resp.Connection:
    """Sends the requests, and gives the server time to start them."""
    client = connect(server)
    client.send(b"".join(resp.encode(*shlex.split(line)) for line in lines))
    time.sleep(0.05)
    return client


@case(timeout=90)
def a_report_keeps_its_state_while_others_change_and_search_its_index(env: Environment) -> None:
    server, client = start(env)
    report = begin(server, REPORT)
    for number in range(1, 6):
        # The new key takes the id that the last one had in the index.
        succeed(client, f"DEL k:{DOCUMENTS - number}", f"HSET k:new{number} n -1")
        expect_reply(client, "FT.SEARCH i '@n:[-1 -1]' LIMIT 0 0", [number])
    expect_equal(send(client, "MULTI", "DEL k:7", COUNT, "EXEC")[-1], [1, [DOCUMENTS - 1]])
    expect(is_waiting(report), "all of that has happened during the report")
    expect_equal(report.receive(), REPORTED)


@case(timeout=90)
def a_sorted_report_loads_its_own_documents_after_their_ids_were_reused(env: Environment) -> None:
    server, client = start(env)
    report = begin(server, REPORT.replace("TIMEOUT 0", f"TIMEOUT 0 SORTBY 1 @n MAX {DOCUMENTS}"))
    for number in range(5):
        succeed(client, f"DEL k:{DOCUMENTS - 1 - number}", COUNT)
    expect(is_waiting(report), "all of that has happened during the report")
    expect_equal(report.receive(), REPORTED)


@case(timeout=90)
def a_slow_match_delays_only_searches_that_need_its_index_to_change(env: Environment) -> None:
    server, client = start(env)
    slow = begin(server, SLOW_MATCH)
    succeed(client, "SET other 1", "HSET note:1 t a")
    expect_reply(client, COUNT, [DOCUMENTS])
    replies = send(client, "MULTI", "HSET note:2 t a", "FT.SEARCH notes * LIMIT 0 0", "EXEC")
    expect_equal(replies[-1], [1, [2]])
    transaction = begin(server, "MULTI", "DEL k:1", "INCR runs", COUNT, "EXEC")
    replies = send(client, "SET lock 1", "EVAL \"return redis.call('INCR', 'n')\" 0", "GET runs")
    expect_equal(replies, [b"OK", 1, None], "writes and scripts pass the waiting transaction")
    expect(is_waiting(slow), "all of that has happened during the search")
    expect_equal(slow.receive(), [DOCUMENTS])
    expect_equal([transaction.receive() for _ in range(5)][-1], [1, 1, [DOCUMENTS - 1]])


@case(timeout=120)
def overlapping_searches_do_not_starve_a_transaction(env: Environment) -> None:
    server, _ = start(env)
    first = begin(server, SLOW_MATCH)
    transaction = begin(server, "MULTI", "DEL k:1", COUNT, "EXEC")
    second = begin(server, SLOW_MATCH)
    expect_equal(first.receive(), [DOCUMENTS])
    expect_equal([transaction.receive() for _ in range(4)][-1], [1, [DOCUMENTS - 1]])
    time.sleep(0.2)
    expect(is_waiting(second), "the later search has waited")
    # It starts when the transaction has run, which may be before that is committed.
    expect(second.receive() in ([DOCUMENTS], [DOCUMENTS - 1]), "it succeeds")


@case(timeout=120)
def searches_that_have_waited_for_an_index_start_together(env: Environment) -> None:
    server, client = start(env)
    has_ended = threading.Event()

    def write() -> None:
        while not has_ended.is_set():
            client.pipeline([("HSET", "k:1", "n", n) for n in range(20)])

    writer = threading.Thread(target=write)
    first = begin(server, SLOW_MATCH)
    writer.start()
    try:
        time.sleep(0.05)
        slow = [connect(server) for _ in range(6)]
        for one in slow:
            one.send(resp.encode(*shlex.split(SLOW_MATCH)))
        time.sleep(0.05)
        quick = begin(server, COUNT)
        expect_equal([first.receive(), quick.receive()], [[DOCUMENTS]] * 2)
        expect(all(map(is_waiting, slow)), "it has not waited for those ahead of it")
    finally:
        has_ended.set()
        writer.join()


@case(timeout=90)
def searches_outlive_the_index_that_they_have_begun_with(env: Environment) -> None:
    server, client = start(env)
    slow, report = begin(server, SLOW_MATCH), begin(server, REPORT)
    succeed(client, "FLUSHALL", "FT.CREATE i PREFIX 1 k: SCHEMA n TAG", "HSET k:1 n a")
    expect_reply(client, "FT.SEARCH i @n:{a} NOCONTENT", [1, b"k:1"])
    expect(is_waiting(slow) and is_waiting(report), "the new index has answered first")
    expect_equal([slow.receive(), report.receive()], [[DOCUMENTS], REPORTED])


@case(timeout=120)
def many_searches_wait_for_a_free_task(env: Environment) -> None:
    server, client = start(env)
    query = "FT.SEARCH i '-(%s)' LIMIT 0 0 DIALECT 2" % "|".join(f"*q{n}*" for n in range(20))
    clients = [connect(server) for _ in range(30)]
    for one in clients:
        one.send(resp.encode(*shlex.split(query)))
    expect_reply(client, "HGET k:7 n", b"7")
    expect_equal([one.receive() for one in clients], [[DOCUMENTS]] * len(clients))


if __name__ == "__main__":
    run()
