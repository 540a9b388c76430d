"""
Writes a log whose entries exceed the limits of their release: the size of a reply, the budgets for
work and memory, and the size of an entry. Which commands of such an entry take effect depends on
those limits, so later versions must replay it with the limits of that time.
"""

import contextlib
import dataclasses
from typing import Any

import native
import resp
from cluster import Cluster
from tap import expect, expect_equal

MIB = 1024 * 1024
TOO_MUCH_WORK = b"too much work"
NO_MEMORY = b"OOM"
Request = tuple[Any, ...]
COUNT: Request = ("INCR", "after the limit")
# These make a transaction too large for one entry.
PADDING: list[Request] = [("RPUSH", "padding", b"p" * 700000)] * 2 + [("DEL", "padding")]
# Commands whose work depends on the stored data.
COSTLY = """
SORT numbers GET # STORE result
SUNIONSTORE result numbers set
SINTERSTORE result numbers numbers
SDIFFSTORE result numbers set
SSCAN numbers 0 MATCH x* COUNT 5000
ZUNIONSTORE result 2 places numbers
ZINTERSTORE result 2 places numbers
ZRANGESTORE result places 0 199
GEOSEARCHSTORE result places FROMLONLAT 0 0 BYRADIUS 200 km
BITCOUNT page
BITOP NOT result page
PFMERGE visitors visitors visitors
"""
# The same, with less work.
CHEAP = """
LPOS row none
LREM row 0 none
LINSERT row BEFORE 999 new
COPY page result REPLACE
LCS line line LEN
"""


@dataclasses.dataclass
class Step:
    """A pipeline, and a text that must be among its replies to prove that it met the limit."""

    requests: list[Request]
    error: bytes = b""
    entries_min: int = 0


def transaction(*requests: Request) -> list[Request]:
    return [("MULTI",), *requests, ("EXEC",)]


def text(letter: str, size: int) -> bytes:
    return letter.encode() * size


def fill() -> list[Step]:
    """Makes a string of 1 MB, and collections with ten elements of 30 KB."""
    elements = [text(letter, 30000) for letter in "abcdefghij"]
    return [Step([("SETRANGE", "megabyte", 999999, "x"), ("RPUSH", "list", *elements)]),
            Step([("SADD", "set", *elements)]),
            Step([("ZADD", "zset", *(word for one in elements for word in (1, one)))]),
            Step([("HSET", "hash", *(word for one in elements for word in (one[:1], one)))]),
            Step([("XADD", "stream", number + 1, "field", one)
                  for number, one in enumerate(elements)]),
            Step([("XGROUP", "CREATE", "stream", group, 0) for group in ("read", "claimed")]),
            Step([("XREADGROUP", "GROUP", "claimed", "alice", "STREAMS", "stream", ">")])]


def reply_limit() -> list[Step]:
    """Four GETs leave room for four elements. The entry continues, and its reply is streamed."""
    gets: list[Request] = [("GET", "megabyte")] * 4
    writes: list[Request] = [
        ("LPOP", "list", 3), ("RPOP", "list", 5), ("LMPOP", 1, "list", "LEFT", "COUNT", 5),
        ("LMOVE", "list", "moved", "LEFT", "LEFT"), ("SPOP", "set", 5), ("ZPOPMIN", "zset", 5),
        ("ZMPOP", 1, "zset", "MAX", "COUNT", 5),
        ("HGETDEL", "hash", "FIELDS", 5, *"abcde"),
        ("HGETEX", "hash", "EX", 3153600000, "FIELDS", 5, *"fghij"),
        ("GETDEL", "megabyte"), ("GETSET", "megabyte", "small"), ("SET", "megabyte", "1", "GET"),
        ("GETEX", "megabyte", "EX", 3153600000), ("SORT", "list", "ALPHA"),
        ("XREADGROUP", "GROUP", "read", "bob", "STREAMS", "stream", ">"),
        ("XAUTOCLAIM", "stream", "claimed", "bob", 0, 0),
        ("XCLAIM", "stream", "claimed", "carol", 0, *range(1, 11))]
    after: list[Request] = [("GET", "megabyte"), COUNT]
    keys = ("megabyte", "list", "set", "zset", "hash", "stream")
    refill = Step([("COPY", "saved " + key, key, "REPLACE") for key in keys])
    steps = [Step([("COPY", key, "saved " + key) for key in keys])]
    for write in writes:
        steps += [Step(transaction(*gets, write, *after)), refill]
    return steps + [Step(transaction(*gets, *writes, *after)), refill,
                    # A pipeline ends its entry early, and continues in another one.
                    Step([("INCR", "pipeline"), *gets, *after, *gets, ("LPOP", "list")])]


def large_collections() -> list[Step]:
    """The reply of a single command exceeds the limit."""
    queue = Step([("COPY", "saved queue", "queue")])
    return [
        Step([("RPUSH", "saved queue", text("q", 100000))] * 45),
        queue, Step([("LPOP", "queue", 45)]),
        queue,
        Step([("EVAL", "redis.call('INCR', 'script') return #redis.call('LPOP', 'queue', 45)", 0)]),
        queue, Step(transaction(("LRANGE", "queue", 0, -1), ("DEL", "queue"))),
        Step([("XADD", "jobs", number + 1, "job", text("j", 100000)) for number in range(45)]),
        Step([("XGROUP", "CREATE", "jobs", group, 0) for group in ("cut", "series", "join")]),
        # These claim more entries than fit in one reply.
        Step([("XREADGROUP", "GROUP", "cut", "alice", "STREAMS", "jobs", ">")]),
        Step([("XREADGROUP", "GROUP", "cut", "bob", "STREAMS", "jobs", ">")]),
        Step([("XAUTOCLAIM", "jobs", "cut", "carol", 0, 0)]),
        Step([("XCLAIM", "jobs", "cut", "dave", 0, *range(1, 46))])]


def work_limit() -> list[Step]:
    union: Request = ("ZUNIONSTORE", "result", 60000, *["many"] * 60000)
    sort: Request = ("SORT", "numbers", "STORE", "result")
    places = [word for number in range(1000) for word in (number / 100, 0, number)]
    return [
        Step([("SADD", "numbers", *range(1000)), ("RPUSH", "row", *range(1000)),
              ("GEOADD", "places", *places), ("SETRANGE", "page", 200000, "x"),
              ("SET", "line", text("l", 300)), ("PFADD", "visitors", *range(1000)),
              ("SADD", "many", *range(10000))]),
        Step([("CONFIG", "SET", "command-time-limit", "5ms")]),
        # A pipeline's entry ends where its work is spent, and the rest is logged again. So the
        # counter shows how much work each command was charged.
        *(Step([tuple(line.split()), COUNT] * 250, entries_min=2)
          for line in COSTLY.strip().splitlines()),
        Step(transaction(COUNT, *[sort] * 2)),
        Step([("CONFIG", "SET", "command-time-limit", "1ms")]),
        *(Step([tuple(line.split()), COUNT] * 250, entries_min=2)
          for line in CHEAP.strip().splitlines()),
        # These are not charged for the size of the string, so their entry does not end early.
        Step([("APPEND", "page", "x"), ("SETRANGE", "page", 5, "y"),
              ("BITFIELD", "page", "INCRBY", "u8", 0, 1), COUNT] * 100),
        Step(transaction(COUNT, *[sort] * 200), TOO_MUCH_WORK),
        Step([union], TOO_MUCH_WORK),
        Step(transaction(COUNT, union), TOO_MUCH_WORK),
        Step(transaction(*PADDING, COUNT, union), TOO_MUCH_WORK),
        Step([("CONFIG", "SET", "command-time-limit", 60000)])]


def memory_limit() -> list[Step]:
    """Each COPY counts as 8 MiB."""
    copies: list[Request] = [("COPY", "inverted", "copy %d" % number) for number in range(40)]
    return [
        Step([("SETRANGE", "bits", 8 * MIB, "x"), ("BITOP", "NOT", "inverted", "bits")]),
        Step([("SETBIT", "sparse", 2 ** 32 - 1, 1), ("CONFIG", "SET", "maxmemory", "100mb")]),
        Step([("BITOP", "NOT", "result", "sparse")], NO_MEMORY),
        Step(transaction(COUNT, *copies), NO_MEMORY),
        Step(transaction(*PADDING, COUNT, *copies), NO_MEMORY),
        Step(copies, NO_MEMORY),
        # A cache refuses the entry, evicts keys, and logs the transaction again.
        Step([("EXPIRE", request[2], 3153600000) for request in copies]),
        Step([("DEL", "copy 0"), ("CONFIG", "SET", "maxmemory-policy", "volatile-random")]),
        Step(transaction(COUNT, *copies[-3:]), entries_min=3),
        Step([("CONFIG", "SET", "maxmemory", 0, "maxmemory-policy", "noeviction")])]


def several_entries() -> list[Step]:
    """Series and JOINs. A script's effects claim more jobs than fit in one reply."""
    series = """redis.call('SET', KEYS[1], string.rep('s', 700000))
                redis.call('SET', KEYS[2], string.rep('t', 700000))
                redis.call('XREADGROUP', 'GROUP', 'series', 'bob', 'STREAMS', KEYS[3], '>')"""
    joined = """redis.call('SET', KEYS[1], string.rep('j', 2000000))
                return #redis.call(unpack(ARGV))"""
    return [
        Step([("EVAL", series, 3, "series 1", "series 2", "jobs")]),
        Step([("EVAL", joined, 1, "joined",
               "XREADGROUP", "GROUP", "join", "bob", "STREAMS", "jobs", ">")]),
        Step([("EVAL", joined, 1, "joined", "XAUTOCLAIM", "jobs", "join", "carol", 0, 0)]),
        # The reply of this JOIN exceeds 64 MiB.
        Step(transaction(*PADDING, *[("GET", "megabyte")] * 68, ("GETDEL", "megabyte"),
                         ("LPOP", "list"), COUNT)),
        Step([("COPY", "inverted", "shared"), ("APPEND", "shared", "x")])]


def write_native_batch(cluster: Cluster) -> None:
    """A native batch whose replies do not fit fails as a whole."""
    with cluster.client() as client:
        client.put(b"native", text("n", 1000000))
        commands = [native.command(native.GET, key=b"native"),
                    native.command(native.APPEND, key=b"native", value=b"x")] * 6
        with contextlib.suppress(native.Failed):
            client.call(native.BATCH, commands=commands, session=(client.session, 2, 1))
        expect_equal(len(client.get(b"native")[0]), 1000000, "the size after the batch")


def write(cluster: Cluster) -> dict[int, str]:
    """Returns the digest of the state after each step, by the index of its last entry."""
    server = cluster.wait_settled()
    digests = {}

    def note_digest() -> None:
        state = server.status()
        digests[state.applied] = "%016x" % state.digest

    with resp.Connection(server.client_address, timeout=60) as connection:
        for step in (fill() + memory_limit() + reply_limit() + large_collections() + work_limit() +
                     several_entries()):
            before = server.status().applied
            last = connection.pipeline(step.requests)[-1]
            errors = [reply for reply in (last if isinstance(last, list) else [last])
                      if isinstance(reply, resp.Error)]
            expect(any(step.error in error for error in errors) if step.error else not errors,
                   "errors of %.200r:" % (step.requests[-3:],), errors[:3])
            note_digest()
            expect(max(digests) - before >= step.entries_min,
                   "too few entries for %.200r" % (step.requests[-3:],))
    write_native_batch(cluster)
    note_digest()
    return digests
