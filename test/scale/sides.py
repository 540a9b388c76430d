"""The two sides of the comparison: sends requests, measures CPU time, and compares stored data."""

import math
import subprocess
import time
from collections.abc import Iterable
from typing import Any

import datasets
import resp
from cluster import cpu_seconds_of
from datasets import Request, Size
from tap import expect

TIMEOUT_S = 120
ORIGINALS = 1  # the database from which `a` and `b` are restored
DATABASES = (0, 2)  # that requests use
END = b"the end of the replies"
PAGE_SIZE = 4_000_000


def encode(requests: Iterable[Request]) -> bytes:
    return b"".join(resp.encode(*words) for words in requests)


def split(replies: bytes) -> list[bytes]:
    return resp.elements(b"*\r\n" + replies)


class Side:
    """redis-server, or a kvapp cluster with the address of one server."""

    def __init__(self, address: str, processes: list[subprocess.Popen]) -> None:
        self.address, self.processes = address, processes
        self.restored: Any = None  # the arguments of `restore`, until the data changes

    def exchange(self, requests: bytes, database: int = 0) -> bytes:
        """Sends everything before it reads, like redis-py. Parsing the replies would be slow."""
        end = b"$%d\r\n%s\r\n" % (len(END), END)
        with resp.Connection(self.address, TIMEOUT_S) as connection:
            if database != 0:
                connection.ask("SELECT", database)
            connection.send(requests + resp.encode("ECHO", END))
            deadline = time.monotonic() + TIMEOUT_S
            while not connection.received.endswith(end):
                connection.more(deadline)
            return bytes(connection.received[:-len(end)])

    def ask(self, *words: Any, database: int = 0) -> Any:
        return resp.parse(self.exchange(resp.encode(*words), database))[0]

    def demand(self, requests: list[Request], database: int = 0) -> None:
        replies = self.exchange(encode(requests), database)
        expect(b"\n-" not in b"\n" + replies, f"{requests[0][0]} has failed:", replies[:300])

    def idle_cpu_seconds(self) -> list[float]:
        """Waits for background work, such as freeing memory, but not for more than two seconds."""
        after = list(map(cpu_seconds_of, self.processes))
        for _ in range(200):
            time.sleep(0.01)
            before, after = after, list(map(cpu_seconds_of, self.processes))
            if sum(after) - sum(before) < 0.002:
                break
        return after

    def measure(self, requests: bytes, writes: bool) -> tuple[bytes, float]:
        """Returns the replies, and the CPU time of the busiest server."""
        if writes:
            self.restored = None
        before = self.idle_cpu_seconds()
        replies = self.exchange(requests)
        return replies, max(new - old for old, new in zip(before, self.idle_cpu_seconds()))

    def load(self, kind: str, key: str, size: Size, database: int = 0) -> None:
        for requests in datasets.load(kind, key, size):
            self.demand(requests, database)

    def restore(self, kind: str, keys: list[str], size: Size) -> None:
        """Leaves only these keys, with their original values."""
        if self.restored == (kind, keys, size):
            return
        self.restored = None
        for database in DATABASES:
            self.demand([["FLUSHDB"]], database)
        if kind == "keys":
            self.load(kind, "a", size)
        if "weight:*" in keys:
            self.load("weights", "a", size)
        for key in sorted({"a", "b"}.intersection(keys)):
            if not self.ask("EXISTS", key, database=ORIGINALS):
                self.load(kind, key, size, ORIGINALS)
            self.demand([["COPY", key, key, "DB", 0]], ORIGINALS)
        self.restored = (kind, keys, size)

    def clear(self) -> None:
        """Also deletes the originals, which a new kind or size requires."""
        self.demand([["FLUSHALL"]])
        self.restored = None

    def value(self, key: str, database: int) -> Any:
        """Returns the value in a form that does not depend on the server."""
        def lines(*requests: Request) -> list[bytes]:
            return self.exchange(encode(requests), database).split(b"\r\n")

        kind = self.ask("TYPE", key, database=database)
        if kind == b"set":
            return sorted(lines(["SMEMBERS", key]))
        if kind == b"hash":
            fields = lines(["HGETALL", key])
            return sorted(zip(fields[2::4], fields[4::4]))
        if kind == b"zset":
            members = lines(["ZRANGE", key, 0, -1, "WITHSCORES"])
            return dict(zip(members[2::4], map(float, members[4::4])))
        if kind == b"list":
            return lines(["LRANGE", key, 0, -1])
        if kind == b"stream":
            return lines(["XRANGE", key, "-", "+"], ["XINFO", "GROUPS", key],
                         ["XPENDING", key, "group"])
        string = self.ask("GET", key, database=database)
        # Only Redis caches the result of PFCOUNT in a HyperLogLog's header.
        return string[:8] + string[16:] if string and string.startswith(b"HYLL") else string

    def key_counts(self) -> list[list[bytes]]:
        """The numbers of keys and of TTLs in each database."""
        return [line.split(b",")[:2] for line in self.ask("INFO", "keyspace").split()
                if line.startswith(tuple(b"db%d:" % number for number in DATABASES))]


def are_equal(found: Any, wanted: Any) -> bool:
    """The distances that GEOSEARCHSTORE stores as scores may differ in their last digits."""
    return found == wanted or (
        isinstance(found, dict) and isinstance(wanted, dict) and found.keys() == wanted.keys() and
        all(not score.is_integer() and math.isclose(found[member], score)
            for member, score in wanted.items() if found[member] != score))


def data_difference(kvapp: Side, redis: Side, kind: str, size: Size) -> str | None:
    if kvapp.key_counts() != redis.key_counts():
        return f"kvapp has {kvapp.key_counts()}, Redis has {redis.key_counts()}"
    if kind == "keys":
        step = max(1, min(PAGE_SIZE // size.width, 10_000))
        for first in range(0, 2 * size.count, step):
            request = resp.encode("MGET", *(f"key:{i}" for i in range(first, first + step)))
            if kvapp.exchange(request) != redis.exchange(request):
                return f"the values from key:{first} on differ"
    for database in DATABASES:
        for key in ("a", "b", "result"):
            if redis.ask("EXISTS", key, database=database) and not are_equal(
                    kvapp.value(key, database), redis.value(key, database)):
                return f"the values of {key} differ"
    return None
