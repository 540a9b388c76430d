"""
Writes a log whose entries exceed the limits of their release: the size of a reply, the work of a
batch, and the size of an entry. Which commands of such an entry take effect depends on those
limits, so later versions must replay it with the limits of that time.
"""

import dataclasses
from typing import Any

import native
import resp
from cluster import Cluster
from tap import expect

MIB = 1024 * 1024
TOO_LARGE = b"the reply would be too large"
TOO_MUCH_WORK = b"too much work"
Request = tuple[Any, ...]


@dataclasses.dataclass
class Step:
    """A pipeline, and a text that must be among its replies to prove that it met the limit."""

    requests: list[Request]
    error: bytes = b""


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
    """Four GETs leave room for four elements, so each write gets a part of its reply, or none."""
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
    after: list[Request] = [("GET", "megabyte"), ("INCR", "after the limit")]
    steps = [Step(transaction(*gets, write, *after), TOO_LARGE) for write in writes]
    return steps + [Step(transaction(*gets, *writes, *after), TOO_LARGE),
                    # A pipeline ends its entry early, and continues in another one.
                    Step([("INCR", "pipeline"), *gets, *after, *gets, ("LPOP", "list")])]


def work_limit() -> list[Step]:
    numbers = list(range(5000))
    overwrite: list[Request] = [("SETRANGE", "megabyte", number, "y") for number in range(200)]
    grow: list[Request] = [("SETRANGE", "grown %d" % number, 999999, "x") for number in range(50)]
    return [
        Step([("SADD", "numbers", *numbers)]),
        Step(transaction(*overwrite, ("INCR", "after the limit")), TOO_MUCH_WORK),
        Step(transaction(*grow, ("INCR", "after the limit")), TOO_MUCH_WORK),
        Step([("DEL", *(request[1] for request in grow))]),
        Step(transaction(*(("SORT", "numbers", "GET", "#", "STORE", "sorted %d" % number)
                           for number in range(30))), TOO_MUCH_WORK),
        Step(transaction(*(("SUNIONSTORE", "union %d" % number, "numbers", "set")
                           for number in range(40))), TOO_MUCH_WORK),
        Step(transaction(*(("COPY", "megabyte", "copy %d" % (number % 3), "REPLACE")
                           for number in range(200))), TOO_MUCH_WORK),
        Step(overwrite),
        # A command alone has no budget.
        Step([("SORT", "numbers", "LIMIT", 0, 20, "GET", "megabyte", "STORE", "alone"),
              ("DEL", "alone")])]


def several_entries() -> list[Step]:
    """Series and JOINs. `padding` makes a transaction too large for one entry."""
    padding: list[Request] = [("RPUSH", "padding", text("p", 700000))] * 2 + [("DEL", "padding")]
    series = """redis.call('SET', KEYS[1], string.rep('s', 700000))
                redis.call('SET', KEYS[2], string.rep('t', 700000))
                redis.call('XREADGROUP', 'GROUP', 'series', 'bob', 'STREAMS', KEYS[3], '>')"""
    # The script got as many jobs as fit in 4 MiB, but its JOIN delivered all of them.
    joined = """redis.call('SET', KEYS[1], string.rep('j', 2000000))
                return #redis.call(unpack(ARGV))"""
    return [
        Step([("XADD", "jobs", number + 1, "job", text("j", 100000)) for number in range(45)]),
        Step([("XGROUP", "CREATE", "jobs", group, 0) for group in ("series", "join")]),
        Step([("EVAL", series, 3, "series 1", "series 2", "jobs")]),
        Step([("EVAL", joined, 1, "joined",
               "XREADGROUP", "GROUP", "join", "bob", "STREAMS", "jobs", ">")]),
        Step([("EVAL", joined, 1, "joined", "XAUTOCLAIM", "jobs", "join", "carol", 0, 0)]),
        Step([("SETRANGE", "bits", 8 * MIB, "x")]),
        Step(transaction(*padding, *(("BITOP", "NOT", "inverted %d" % number, "bits")
                                     for number in range(8))), TOO_MUCH_WORK),
        # In a JOIN, only BITOP has a budget, and the reply may have 64 MiB.
        Step(transaction(*padding, *(("SETRANGE", "megabyte", number, "z")
                                     for number in range(200)))),
        Step(transaction(*padding, *[("GET", "megabyte")] * 68, ("GETDEL", "megabyte"),
                         ("LPOP", "list"), ("INCR", "after the limit")), TOO_LARGE),
        Step([("COPY", "inverted 0", "shared"), ("APPEND", "shared", "x")])]


def write_native_batch(cluster: Cluster) -> None:
    """A batch with a session stores how many of its commands stayed within the budget."""
    with cluster.client() as client:
        client.put(b"native", text("n", 1000000))
        appends = [native.command(native.APPEND, key=b"native", value=b"x")] * 200
        reply = client.call(native.BATCH, commands=appends, session=(client.session, 2, 1))
        expect(0 < reply.count < len(appends), "the batch exceeds the budget", reply.count)


def write(cluster: Cluster) -> dict[int, str]:
    """Returns the digest of the state after each step, by the index of its last entry."""
    server = cluster.wait_settled()
    digests = {}

    def note_digest() -> None:
        state = server.status()
        digests[state.applied] = "%016x" % state.digest

    with resp.Connection(server.client_address, timeout=60) as connection:
        for step in fill() + reply_limit() + work_limit() + several_entries():
            last = connection.pipeline(step.requests)[-1]
            errors = [reply for reply in (last if isinstance(last, list) else [last])
                      if isinstance(reply, resp.Error)]
            expect(any(step.error in error for error in errors) if step.error else not errors,
                   "errors of %.200r:" % (step.requests[-3:],), errors[:3])
            note_digest()
    write_native_batch(cluster)
    note_digest()
    return digests
