"""
Redis Cluster clients that write during a split. Each appends rising numbers to lists, with its own
kind of request, so the lists show afterwards whether a write was lost, doubled or reordered.
"""

import collections
import itertools
import threading
import time
from collections.abc import Callable, Iterable
from typing import Any

import resp
from sharded_cluster import Shards
from tap import expect, expect_equal, wait_until

TAGS = [f"{{tag{index}}}" for index in range(12)]
SCRIPT = "redis.call('RPUSH', KEYS[1], ARGV[1]) return redis.call('INCR', KEYS[2])"
REDIRECTIONS_MAX = 3
PATIENCE_S = 30


class Moved(Exception):
    """Nothing has happened. The argument is the owner's address."""


class Unknown(Exception):
    """The write may have happened."""


def fill(shards: Shards, keys: Iterable[str], value: bytes | str = "v",
         words: Iterable[Any] = ()) -> list[str]:
    """Writes the keys to their owners, and returns those that were accepted."""
    by_owner = collections.defaultdict(list)
    for key in keys:
        by_owner[shards.owner(key)].append(key)
    accepted = []
    for owner, own in by_owner.items():
        with shards.connect(owner) as connection:
            for at in range(0, len(own), 500):
                part = own[at:at + 500]
                replies = connection.pipeline([("SET", key, value, *words) for key in part])
                expect(all(reply == b"OK" or resp.is_oom(reply) for reply in replies), "SET failed",
                       set(replies))
                accepted += [key for key, reply in zip(part, replies) if reply == b"OK"]
    return accepted


def fill_to_limit(shards: Shards, value: bytes) -> list[str]:
    """Writes new keys until a shard refuses one."""
    keys: list[str] = []
    while len(keys) % 100 == 0:
        more = fill(shards, (f"fill{len(keys) + index}" for index in range(100)), value)
        keys += more
        if not more:
            break
    return keys


def expect_stored(shards: Shards, keys: list[str], value: bytes) -> None:
    for number in range(len(shards.clusters)):
        own = [key for key in keys if shards.owner(key) == number]
        with shards.connect(number) as connection:
            for at in range(0, len(own), 500):
                replies = connection.pipeline([("GET", key) for key in own[at:at + 500]])
                expect(set(replies) == {value}, f"shard {number} lacks a key, from", own[at])


def checked(replies: list[Any]) -> list[Any]:
    for reply in replies:
        if isinstance(reply, resp.Error):
            raise Moved(reply.split()[2].decode()) if reply.code == "MOVED" else Unknown(reply)
    return replies


# ---- the kinds of writes: each appends numbers to the list `key`, and returns those it has ----

def by_pipeline(connection: resp.Connection, key: str, numbers: list[int]) -> list[int]:
    replies = connection.pipeline([("RPUSH", key, number) for number in numbers])
    done = list(itertools.takewhile(lambda reply: isinstance(reply, int), replies))
    if not done:
        checked(replies)
    return numbers[:len(done)]


def by_transaction(connection: resp.Connection, key: str, numbers: list[int]) -> list[int]:
    checked(connection.pipeline([("MULTI",), ("RPUSH", key, *numbers),
                                 ("INCRBY", f"{key}:count", len(numbers)), ("EXEC",)]))
    return numbers


def by_watch(connection: resp.Connection, key: str, numbers: list[int]) -> list[int]:
    count = checked(connection.pipeline([("UNWATCH",), ("WATCH", f"{key}:count"),
                                         ("GET", f"{key}:count")]))[2]
    replies = checked(connection.pipeline([
        ("MULTI",), ("SET", f"{key}:count", int(count or 0) + 1), ("RPUSH", key, numbers[0]),
        ("EXEC",)]))
    return [] if replies[-1] is None else numbers[:1]


def by_script(connection: resp.Connection, key: str, numbers: list[int]) -> list[int]:
    checked([connection.ask("EVAL", SCRIPT, 2, key, f"{key}:count", numbers[0])])
    return numbers[:1]


Kind = Callable[[resp.Connection, str, list[int]], list[int]]


class Writer(threading.Thread):
    """Follows MOVED. After any other error, it tries the next server with new numbers."""

    def __init__(self, load: Load, name: str, kind: Kind) -> None:
        super().__init__(daemon=True)
        self.load, self.kind = load, kind
        self.keys = [f"{tag}:{name}" for tag in TAGS]
        self.acknowledged: dict[str, list[int]] = {key: [] for key in self.keys}
        self.connections: dict[str, resp.Connection] = {}
        self.addresses = dict.fromkeys(self.keys, load.seeds[0])

    def write(self, key: str, numbers: list[int]) -> None:
        for _ in range(REDIRECTIONS_MAX + 1):
            address = self.addresses[key]
            if address not in self.connections:
                self.connections[address] = resp.Connection(address)
            try:
                self.acknowledged[key] += self.kind(self.connections[address], key, numbers)
                return
            except Moved as moved:
                self.addresses[key] = moved.args[0]
        raise Unknown("too many redirections")

    def run(self) -> None:
        seeds = itertools.cycle(self.load.seeds)
        for first, key in zip(itertools.count(0, 4), itertools.cycle(self.keys)):
            if self.load.stopping.wait(self.load.pause_s):
                break
            began = time.monotonic()
            try:
                self.write(key, list(range(first, first + 4)))
                self.load.latencies.append(time.monotonic() - began)
            except (Unknown, OSError, resp.Closed, resp.NoAnswer) as error:
                self.load.errors.append(f"{key}: {error!r}")
                if broken := self.connections.pop(self.addresses[key], None):
                    broken.close()
                self.addresses[key] = next(seeds)
        for connection in self.connections.values():
            connection.close()


class Load:
    """One writer of each kind, and one that takes locks and records their fencing tokens. With
    `is_plain`, they use the client ports instead of the direct ports."""

    def __init__(self, shards: Shards, pause_s: float = 0.005, is_plain: bool = False) -> None:
        self.shards, self.pause_s = shards, pause_s
        if len(shards.clusters) == 1 and not is_plain:
            shards.open_direct_port()
        self.seeds = [server.client_address if is_plain else server.direct_address
                      for server in shards.servers if not server.is_witness]
        self.stopping = threading.Event()
        self.errors: list[str] = []
        self.latencies: list[float] = []
        self.tokens: dict[str, list[int]] = collections.defaultdict(list)
        kinds: dict[str, Kind] = {"pipeline": by_pipeline, "transaction": by_transaction,
                                  "watch": by_watch, "script": by_script, "lock": self.by_lock}
        self.writers = [Writer(self, name, kind) for name, kind in kinds.items()]
        shards.env.load.append(self)
        for writer in self.writers:
            writer.start()

    def by_lock(self, connection: resp.Connection, key: str, numbers: list[int]) -> list[int]:
        lock = f"{key}:held"
        replies = checked(connection.pipeline([
            ("MULTI",), ("SET", lock, numbers[0]), ("KV.REVISION", lock), ("DEL", lock),
            ("RPUSH", key, numbers[0]), ("INCR", f"{key}:count"), ("EXEC",)]))
        self.tokens[key].append(replies[-1][1])
        return numbers[:1]

    def advance(self) -> None:
        """Waits until every key has had another write."""
        lists = [numbers for writer in self.writers for numbers in writer.acknowledged.values()]
        sizes = [len(numbers) for numbers in lists]
        wait_until(lambda: all(len(numbers) > size for numbers, size in zip(lists, sizes)),
                   PATIENCE_S, "the clients write to all keys")

    def stop_quietly(self) -> None:
        self.stopping.set()

    def check(self, allows_errors: bool = False) -> None:
        """Stops the writers, and compares the lists with what they have seen."""
        self.advance()
        self.stopping.set()
        for writer in self.writers:
            writer.join()
        expect(allows_errors or not self.errors, "the clients got errors", self.errors[:5])
        for writer in self.writers:
            for key, acknowledged in writer.acknowledged.items():
                with self.shards.connect(self.shards.owner(key)) as connection:
                    items, count = connection.pipeline([("LRANGE", key, 0, -1),
                                                        ("GET", f"{key}:count")])
                stored = [int(item) for item in items]
                expect_equal(len(stored), len(set(stored)), f"the distinct numbers in {key}")
                known = set(acknowledged)
                expect_equal([one for one in stored if one in known or not allows_errors],
                             acknowledged, f"the numbers in {key}")
                if writer.kind is not by_pipeline:
                    expect_equal(int(count), len(stored), f"the counter of {key}")
        for key, tokens in self.tokens.items():
            expect(tokens == sorted(set(tokens)), f"the fencing tokens of {key} fell", tokens)
