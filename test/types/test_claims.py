"""Consumer groups: XREADGROUP CLAIM in large groups, commands that find nothing, and the lag."""

import os
import random
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment, Server
from tap import case, expect, expect_equal, run, wait_until

BUSY = 25_000
HOUR_MS = 3_600_000
CALL = "return redis.call(unpack(ARGV))"


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


def deliver(client: resp.Connection, key: str, count: int) -> None:
    """Makes the entries from 1-0 on pending for the consumer `busy`."""
    client.ask("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
    for first in range(1, count + 1, 1000):
        client.pipeline([("XADD", key, number, "f", "v")
                         for number in range(first, min(first + 1000, count + 1))])
    client.ask("XREADGROUP", "GROUP", "g", "busy", "STREAMS", key, ">")


def claim(*options: Any, key: str = "s", idle_ms: int = HOUR_MS) -> tuple[Any, ...]:
    return ("XREADGROUP", "GROUP", "g", "heir", *options, "CLAIM", idle_ms, "STREAMS", key, ">")


def numbers(reply: Any) -> list[int]:
    return [int(entry[0].split(b"-")[0]) for entry in reply[0][1]] if reply else []


def age(number: int, idle_ms: int) -> tuple[Any, ...]:
    return ("XCLAIM", "s", "g", "dead", 0, number, "IDLE", idle_ms, "JUSTID")


@case(timeout=120)
def idle_entries_are_claimed_after_any_number_of_busy_ones(env: Environment) -> None:
    cluster = env.cluster()
    leader = cluster.wait_settled()
    with connect(cluster.followers()[0]) as client:
        deliver(client, "s", BUSY)
        client.pipeline([age(BUSY - 1, 2 * HOUR_MS), age(BUSY, 3 * HOUR_MS), age(1, HOUR_MS)])
        expect_equal(numbers(client.ask("EVAL", CALL, 0, *claim("COUNT", 2))), [BUSY, BUSY - 1],
                     "the longest idle, in a script")
        expect_equal(numbers(client.pipeline([("MULTI",), claim(), ("EXEC",)])[-1][0]), [1])

        client.ask("RESTORE", "s", 0, client.ask("DUMP", "s"), "REPLACE")
        client.ask(*age(BUSY, HOUR_MS - 1000))
        expect_equal(numbers(client.ask(*claim("BLOCK", 0))), [BUSY], "a worker that waits")

        leader.kill()
        cluster.wait_leader()
        client.ask(*age(BUSY - 2, HOUR_MS))
        expect_equal(numbers(client.ask(*claim())), [BUSY - 2], "after a failover")
    leader.start()
    cluster.wait_equal(60)


@case(timeout=120)
def a_poll_costs_the_same_in_a_large_group(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()
    seconds = {}
    with connect(server) as client:
        for key, count in ("small", 10), ("large", BUSY):
            deliver(client, key, count)
            client.ask(*claim(key=key, idle_ms=0))
            client.ask("XTRIM", key, "MAXLEN", count // 2)  # These stay pending.
            client.ask(*claim(key=key))
            before = server.cpu_seconds()
            expect_equal(set(client.pipeline([claim(key=key)] * 3000)), {None}, "the replies")
            seconds[key] = server.cpu_seconds() - before
    expect(seconds["large"] < 5 * seconds["small"] + 0.2, "CPU time", seconds)


@case(timeout=120)
def claims_agree_with_xpending_after_random_writes(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=["--snapshot-entries", "200"])
    with connect(cluster.wait_leader()) as client:
        deliver(client, "s", 300)
        for _ in range(300):
            number = random.randint(1, 300)
            client.pipeline([age(random.randint(1, 300), random.randint(1, 99) * HOUR_MS),
                             random.choice((
                                 ("XACK", "s", "g", number), ("XDEL", "s", number),
                                 ("XDELEX", "s", "DELREF", "IDS", 1, number),
                                 ("XNACK", "s", "g", "FAIL", "IDS", 1, number, "FORCE"),
                                 ("XAUTOCLAIM", "s", "g", "busy", 0, number, "COUNT", 1)))])
            if random.random() < 0.2:
                alive = {entry[0] for entry in client.ask("XRANGE", "s", "-", "+")}
                idle = sorted((-ms, int(name[:-2])) for name, _, ms, _ in client.ask(
                    "XPENDING", "s", "g", "IDLE", HOUR_MS, "-", "+", 300) if name in alive)
                expect_equal(numbers(client.ask(*claim("COUNT", 3))),
                             [number for _, number in idle[:3]], "the claimed entries")
        pending = client.ask("XPENDING", "s", "g")
    cluster.servers[0].terminate()
    cluster.servers[0].start()
    expect_equal(resp.ask(cluster.wait_leader().client_address, "XPENDING", "s", "g"), pending,
                 "after loading a snapshot")


@case()
def released_entries_are_claimed_in_the_order_of_release(env: Environment) -> None:
    with connect(env.cluster(size=1).wait_leader()) as client:
        deliver(client, "s", 5)
        client.pipeline([age(2, HOUR_MS), ("XNACK", "s", "g", "FAIL", "IDS", 2, 5, 1),
                         ("XNACK", "s", "g", "FAIL", "IDS", 1, 4)])
        expect_equal(numbers(client.ask(*claim("COUNT", 2))), [5, 1], "the first two")
        client.ask("XNACK", "s", "g", "FAIL", "IDS", 1, 1)
        expect_equal([one[1] for one in client.ask("XINFO", "CONSUMERS", "s", "g")],
                     [b"busy", b"dead", b"heir"], "the consumers")
        expect_equal(numbers(client.ask(*claim())), [4, 1, 2], "the others")


@case()
def the_lag_is_what_is_left_to_read(env: Environment) -> None:
    with connect(env.cluster(size=1).wait_leader()) as client:
        deliver(client, "s", 1)
        client.pipeline([("XADD", "s", number, "f", "v") for number in range(2, 10)])
        for request, lag in ((("XTRIM", "s", "MAXLEN", 3), 3), (claim("COUNT", 1), 2),
                             (("XTRIM", "s", "MAXLEN", 0), 0), (("XADD", "s", 10, "f", "v"), 1),
                             (("XADD", "s", 11, "f", "v"), 2), (("XADD", "s", 12, "f", "v"), 3),
                             (("XDEL", "s", 11), None), (claim(), 0),
                             (("XGROUP", "SETID", "s", "g", "$", "ENTRIESREAD", 99), 0)):
            client.ask(*request)
            expect_equal(client.ask("XINFO", "GROUPS", "s")[0][-1], lag, request)


@case(timeout=60)
def a_poll_that_finds_nothing_shows_that_its_consumer_is_alive(env: Environment) -> None:
    cluster = env.cluster()
    leader = cluster.wait_settled()
    read = ("XREADGROUP", "GROUP", "g")
    waiting = (*read, "b", "BLOCK", 1, "STREAMS", "s", ">")
    polls = [(*read, "a", "STREAMS", "s", ">"), waiting, ("XCLAIM", "s", "g", "c", 0, 1),
             ("XAUTOCLAIM", "s", "g", "d", 0, 0),
             ("EVAL", CALL, 0, *read, "e", "STREAMS", "s", ">")]
    with connect(cluster.followers()[0]) as client:
        def seen_times() -> list[int]:
            consumers = client.ask("XINFO", "STREAM", "s", "FULL")[-1][0][-1]
            expect_equal({one[5] for one in consumers}, {-1}, "the active times")
            return [one[3] for one in consumers]

        client.ask("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        client.pipeline(polls)
        first = wait_until(lambda: len(times := seen_times()) == len(polls) and times, 10,
                           "the consumers")
        time.sleep(1.5)
        client.pipeline(polls)
        wait_until(lambda: min(seen_times()) > max(first), 10, "later seen times")

        start, commit = time.monotonic(), leader.status().commit
        client.pipeline([waiting] * 100)
        entries = leader.status().commit - commit
        expect(entries < 5 + 3 * (time.monotonic() - start), "log entries of 100 waits", entries)
    cluster.wait_equal()


@case()
def redis_7_0_mode_creates_no_consumer_for_an_empty_poll(env: Environment) -> None:
    with connect(env.cluster(size=1).wait_leader()) as client:
        replies = client.pipeline([("CONFIG", "SET", "redis-compatibility", "7.0"),
                                   ("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"), claim(),
                                   ("XAUTOCLAIM", "s", "g", "d", 0, 0),
                                   ("XINFO", "CONSUMERS", "s", "g")])
        expect_equal((replies[0], replies[-1]), (b"OK", []), "the consumers")


if __name__ == "__main__":
    run()
