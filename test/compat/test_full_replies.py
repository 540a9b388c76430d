"""
Writes whose replies have hardly any room left. Until an upgrade from feature level 8 is finished,
the reply to a transaction has a limited size. So each write must find out whether its own reply
still fits before it changes anything.
"""

import os
import random
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path[:0] = [os.path.join(TESTS, path) for path in ("front/redis", "lib")]

import random_requests
import resp
import samples
from cluster import Environment
from tap import case, expect, expect_equal, run

ROUNDS = 200
REPLY_SIZE_MAX = 4 * 1024 * 1024 - 64 * 1024  # base/limits.h
EMPTY_REPLY_SIZE = 32  # store/executor/batch.c
VALUE_SIZE_MAX = 1024 * 1024
ROOM_MAX = 100
LARGE = 3
TIGHT = 10  # writes in a transaction; those that fit soon leave no room for others
TOO_LARGE = b"-ERR the reply would be too large"
# These would remove the large values, or move them.
UNWANTED = {b"flushall", b"flushdb", b"swapdb"}


class Writes:
    """Random requests that may write."""

    def __init__(self, connection):
        self.connection = connection
        self.make = random_requests.Generator(random.Random(random.randrange(2 ** 32)))
        self.make.protocol = b"2"
        self.names = {info[0] for info in connection.ask("COMMAND")
                      if b"write" in info[2]} - UNWANTED

    def some(self, count):
        found = []
        while len(found) < count:
            words = self.make.request(self.make.collection()[1])
            if words[0].lower() in self.names:
                found.append(words)
        return found

    def valid(self, count):
        """Only those that a transaction accepts."""
        requests = self.some(count)
        answers = self.connection.pipeline([["MULTI"]] + requests + [["DISCARD"]])
        return [words for words, answer in zip(requests, answers[1:]) if answer == b"QUEUED"]


def start_at_level_8(env: Environment) -> str:
    """Returns the address of an empty server, whose directory the release with that level wrote."""
    samples.unpack("e33d4c93", env.folder, "voided")
    cluster = samples.single(env, "voided").start()
    expect_equal(env.json(cluster, "upgrade")["level"], 8, "the feature level")
    address = cluster.wait_leader().client_address
    expect_equal(resp.ask(address, "FLUSHALL"), b"OK", "FLUSHALL")
    return address


def execute_with_room(one, tight, room):
    """Returns the replies to writes at the end of a transaction that leaves them so many bytes."""
    before = [["SET", "small", 1]] + [["GET", "large"]] * LARGE + [["GET", "rest"]]
    size = REPLY_SIZE_MAX - LARGE * VALUE_SIZE_MAX - room - \
        EMPTY_REPLY_SIZE * (len(before) + len(tight))
    one.pipeline([["SET", "rest", b"x" * size], ["MULTI"]] + before + tight)
    replies = resp.elements(one.ask_raw("EXEC"))
    expect_equal(len(replies), len(before) + len(tight), "replies")
    return replies[len(before):]


@case()
def a_write_whose_reply_does_not_fit_is_refused(env):
    address = start_at_level_8(env)
    refused = executed = 0
    with resp.Connection(address) as one:
        writes = Writes(one)
        one.ask("SET", "large", b"x" * VALUE_SIZE_MAX)
        for _ in range(ROUNDS):
            one.pipeline(writes.valid(TIGHT))
            for reply in execute_with_room(one, writes.valid(TIGHT), random.randrange(ROOM_MAX)):
                refused += reply.startswith(TOO_LARGE)
                executed += reply[:1] != b"-"
    expect(refused > ROUNDS and executed > ROUNDS, "both outcomes", refused, executed)


@case()
def an_xautoclaim_that_finds_nothing_needs_room_too(env):
    with resp.Connection(start_at_level_8(env)) as one:
        one.ask("SET", "large", b"x" * VALUE_SIZE_MAX)
        one.ask("XGROUP", "CREATE", "stream", "group", 0, "MKSTREAM")
        claim = ["XAUTOCLAIM", "stream", "group", "consumer", 0, 0]
        expect(execute_with_room(one, [claim], 17)[0].startswith(TOO_LARGE), "it is refused")
        expect(execute_with_room(one, [claim], ROOM_MAX)[0].startswith(b"*3"), "it fits")


@case()
def an_xautoclaim_with_the_longest_ids_fits_or_is_refused(env):
    digits = 10 ** 19
    first, second = (b"%d-%d" % (digits, digits + number) for number in range(2))
    claim = ["XAUTOCLAIM", "stream", "group", "consumer", 0, 0, "COUNT", 1]
    with resp.Connection(start_at_level_8(env)) as one:
        one.ask("SET", "large", b"x" * VALUE_SIZE_MAX)
        for room, next_id in (100, None), (101, b"%d-0" % digits), (107, second):
            one.pipeline([["DEL", "stream"], ["XADD", "stream", first, "a", 1],
                          ["XADD", "stream", second, "a", 2],
                          ["XGROUP", "CREATE", "stream", "group", 0],
                          ["XREADGROUP", "GROUP", "group", "other", "STREAMS", "stream", ">"],
                          ["XDEL", "stream", first]])
            reply = execute_with_room(one, [claim], room)[0]
            if next_id is None:
                expect(reply.startswith(TOO_LARGE), "it is refused", reply)
            else:
                expect_equal(reply.split()[2::4], [next_id, first], "the next and the deleted id")


if __name__ == "__main__":
    run()
