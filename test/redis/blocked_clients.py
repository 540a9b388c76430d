"""
Compares how kvapp and redis-server serve blocked clients.

In each round, a few clients block one after the other, on random servers. Another client then fills
their keys with a plain write, a pipeline, a transaction or a script, and reads all keys in the same
pipeline. All replies must be equal.

Redis versions differ if a client's keys become ready together: 7.0 serves the client from the key
that was written first, and later versions from the key that the client named first. kvapp serves
clients in order of arrival, each from the first of its keys that has elements. So if Redis 7.0 may
have skipped such a key, the expected replies come from running the clients' commands on Redis in
that order, without blocking. Streams have no priority: as in 7.0, a reply has the stream that was
written first.
"""

import random
import time
from dataclasses import dataclass, field
from typing import Any

import resp
from tap import expect

Words = list[Any]
KEYS = ["a", "b", "c", "d"]
PATIENCE_S = 10
MOVES = ("BLMOVE", "BRPOPLPUSH")
GROUPS = ("one", "two")


@dataclass
class Waiter:
    before: Words  # the words before the keys
    keys: list[str]
    after: Words

    def words(self, keys: list[str] | None = None) -> Words:
        keys = keys or self.keys
        count = [len(keys)] if self.before[0].endswith("MPOP") else []
        return [*self.before, *count, *keys, *self.after]


@dataclass
class Round:
    type: str
    setup: list[Words] = field(default_factory=list)
    waiters: list[Waiter] = field(default_factory=list)
    # Each write is atomic, and consists of one or more requests.
    writes: list[list[Words]] = field(default_factory=list)

    def reads(self) -> list[Words]:
        if self.type == "stream":
            return [["XPENDING", key, group] for key in KEYS for group in GROUPS]
        return [["LRANGE" if self.type == "list" else "ZRANGE", key, 0, -1] for key in KEYS]

    def requests(self) -> list[Words]:
        return [words for write in self.writes for words in write] + self.reads()

    def destinations(self) -> set[str]:
        return {waiter.after[0] for waiter in self.waiters if waiter.before[0] in MOVES}

    def __str__(self) -> str:
        parts = {"setup": self.setup, "blocked": [waiter.words() for waiter in self.waiters],
                 "writes": [words for write in self.writes for words in write]}
        return " | ".join("%s: %s" % (name, "; ".join(" ".join(map(str, words)) for words in part))
                          for name, part in parts.items())


@dataclass
class Outcome:
    served: list[Any]  # the reply of each waiter; None: it was still blocked
    replies: list[Any]  # to Round.requests


# ---- random rounds ----

class Generator:
    def __init__(self, seed: int, redis: resp.Connection) -> None:
        self.random = random.Random(seed)
        self.redis = redis
        self.serial = 0

    def some_keys(self) -> list[str]:
        keys = self.random.sample(KEYS[:3], self.random.choice([1, 2, 2, 3]))
        return keys + keys[:1] if self.random.random() < 0.1 else keys

    def waiter(self, kind: str, has_moves: bool) -> Waiter:
        choice = self.random.choice
        count = choice([[], ["COUNT", 1], ["COUNT", 2], ["count", 10]])
        ends = ["LEFT", "RIGHT"]
        if kind == "stream":
            keys = list(dict.fromkeys(self.some_keys()))
            reader, start = choice([(["XREAD"], "$")] + 3 * [
                (["XREADGROUP", "GROUP", choice(GROUPS + GROUPS[:1]), choice("xyz")], ">")])
            return Waiter([*reader, *count, "BLOCK", 0, "STREAMS"], keys, [start] * len(keys))
        if has_moves and self.random.random() < 0.65:
            source, destination = choice(KEYS[:3]), choice(KEYS)
            way = [choice(ends), choice(ends)]
            return choice([Waiter(["BRPOPLPUSH"], [source], [destination, 0]),
                           Waiter(["BLMOVE"], [source], [destination, *way, 0])])
        keys = [choice(KEYS)] if has_moves and self.random.random() < 0.5 else self.some_keys()
        if kind == "list":
            return choice([Waiter([choice(["BLPOP", "BRPOP"])], keys, [0]),
                           Waiter(["BLMPOP", 0], keys, [choice(ends), *count])])
        return choice([Waiter([choice(["BZPOPMIN", "BZPOPMAX"])], keys, [0]),
                       Waiter(["BZMPOP", 0], keys, [choice(["MIN", "MAX"]), *count])])

    def add(self, kind: str, key: str) -> list[Words]:
        """Returns requests that add a few new elements."""
        numbers = range(self.serial + 1, self.serial + self.random.randint(2, 4))
        self.serial = numbers[-1]
        if kind == "stream":
            return [["XADD", key, number, "n", number] for number in numbers]
        if kind == "list":
            return [[self.random.choice(["LPUSH", "RPUSH"]), key, *numbers]]
        return [["ZADD", key, *[word for number in numbers for word in (number, number)]]]

    def bring(self, made: Round, key: str) -> list[Words]:
        """Returns requests that fill the key from a value which the round's setup creates."""
        source = "source%d" % len(made.setup)
        fill = self.add(made.type, source)
        made.setup += fill
        stores: list[Words] = [["SORT", source, "STORE", key],
                               ["LMOVE", source, key, "LEFT", "LEFT"]]
        if made.type == "zset":
            stores = [["ZUNIONSTORE", key, 1, source], ["ZRANGESTORE", key, source, 0, -1]]
        way = self.random.choice(["RENAME", "COPY", "RESTORE", "MOVE", "STORE"])
        if way == "RESTORE":
            payload = self.redis.pipeline([["DEL", source], *fill, ["DUMP", source]])[-1]
            return [["RESTORE", key, 0, payload, "REPLACE"]]
        if way == "MOVE":
            made.setup.append(["COPY", source, key, "DB", 1])
            return [["SELECT", 1], ["MOVE", key, 0], ["SELECT", 0]]
        if way == "STORE":  # Redis 7.0 wakes no client if the result replaces a string.
            return [["DEL", key], self.random.choice(stores)]
        return [[way, source, key] + ["REPLACE"] * (way == "COPY")]

    def change(self, made: Round) -> list[Words]:
        key = self.random.choice(KEYS[:3])
        chance = self.random.random()
        if chance < 0.65 or made.type == "stream":
            return self.add(made.type, key)
        if chance < 0.85:
            return self.bring(made, key)
        take = "LPOP" if made.type == "list" else "ZPOPMIN"
        return [self.random.choice([["SET", self.random.choice(KEYS), "string"], ["DEL", key],
                                    [take, key], ["B" + take, key, 0]])]

    def swap(self, made: Round) -> list[Words]:
        """Redis wakes the keys of SWAPDB in a random order, which would matter for moves."""
        keys = self.random.sample(KEYS[:3], 1 if made.destinations() else 3)
        fills = [words for key in keys for words in self.add(made.type, key)]
        made.setup += [["SELECT", 1], *fills, ["SELECT", 0]]
        return [["SWAPDB", 0, 1]]

    def round(self) -> Round:
        kind, has_moves = self.random.choice([("list", False), ("list", True), ("list", True),
                                              ("zset", False), ("stream", False)])
        made = Round(kind)
        made.waiters = [self.waiter(kind, has_moves) for _ in range(self.random.randint(2, 6))]
        if kind == "stream":
            made.setup = [["XGROUP", "CREATE", key, group, 0, "MKSTREAM"]
                          for key in KEYS for group in GROUPS]
        form = self.random.choice(["plain", "pipeline", "MULTI", "MULTI", "script", "SWAPDB"])
        if form == "SWAPDB" and kind != "stream":
            made.writes = [self.swap(made)]
            return made
        requests = [words for _ in range(1 if form == "plain" else self.random.randint(2, 4))
                    for words in self.change(made)]
        # XREAD takes nothing, so kvapp does not delay later writes for it: its reply may have their
        # entries, too.
        if form in ("plain", "pipeline") and all(w.before[0] != "XREAD" for w in made.waiters):
            made.writes = [[words] for words in without_blocking(requests)]
        elif form == "script":
            made.writes = [[as_script(without_blocking(requests))]]
        else:
            made.writes = [[["MULTI"], *requests, ["EXEC"]]]
        return made


def without_blocking(requests: list[Words]) -> list[Words]:
    return [[words[0][1:], words[1]] if words[0] in ("BLPOP", "BZPOPMIN") else words
            for words in requests]


def as_script(requests: list[Words]) -> Words:
    calls, arguments = [], []
    for words in requests:
        calls.append("redis.pcall(unpack(ARGV, %d, %d))"
                     % (len(arguments) + 1, len(arguments) + len(words)))
        arguments += words
    return ["EVAL", " ".join(calls), 0, *arguments]


# ---- playing a round ----

class Side:
    """The servers of kvapp, or one of Redis."""

    def __init__(self, addresses: list[str], seed: int) -> None:
        self.random = random.Random(seed)
        self.controls = [resp.Connection(address, PATIENCE_S) for address in addresses]

    def close(self) -> None:
        for control in self.controls:
            control.close()

    def prepare(self, made: Round) -> resp.Connection:
        writer = self.random.choice(self.controls)
        writer.pipeline([["FLUSHALL"], *made.setup])
        return writer

    def block(self, words: Words) -> tuple[resp.Connection, resp.Connection, int]:
        control = self.random.choice(self.controls)
        client = resp.Connection(control.address, PATIENCE_S)
        number = client.ask("CLIENT", "ID")
        client.send(resp.encode(*words))
        deadline = time.monotonic() + PATIENCE_S
        while b" flags=b " not in control.ask("CLIENT", "LIST", "ID", number):
            expect(time.monotonic() < deadline, "the client blocks", words)
        control.ask("EXISTS", "any")  # A read reaches the leader after the blocked request.
        return client, control, number

    def play(self, made: Round, expected: Outcome | None = None) -> Outcome:
        writer = self.prepare(made)
        blocked = [self.block(waiter.words()) for waiter in made.waiters]
        outcome = Outcome([], writer.pipeline(made.requests()))
        for place, (client, control, number) in enumerate(blocked):
            with client:
                # A timeout looks for elements once more, which would hide a missed wake-up.
                if expected is None or expected.served[place] is None:
                    control.ask("CLIENT", "UNBLOCK", number)
                try:
                    outcome.served.append(client.receive())
                except resp.NoAnswer:
                    outcome.served.append("no reply")
        return outcome

    def play_in_order(self, made: Round) -> Outcome:
        """After each write, runs the commands of the waiters that have no reply yet."""
        client = self.prepare(made)
        outcome = Outcome([None] * len(made.waiters), [])
        database = 0
        for write in made.writes:
            outcome.replies += client.pipeline(write)
            database = write[0][1] if write[0][0] == "SELECT" else database
            client.ask("SELECT", 0)
            for place, waiter in enumerate(made.waiters):
                keys = [key for key in waiter.keys if client.ask("TYPE", key) == made.type.encode()]
                if keys and outcome.served[place] is None:
                    outcome.served[place] = client.ask(*waiter.words(keys))
            client.ask("SELECT", database)
        outcome.replies += client.pipeline(made.reads())
        return outcome


def may_skip_priority(made: Round, outcome: Outcome) -> bool:
    """Whether a client was served although a key that it named earlier may have had elements."""
    sources = {}
    for place, (waiter, reply) in enumerate(zip(made.waiters, outcome.served)):
        if reply is not None:
            sources[place] = waiter.keys[0] if waiter.before[0] in MOVES else reply[0].decode()
    left = {key for key, reply in zip(KEYS, outcome.replies[-len(KEYS):]) if reply != []}
    written = {word for write in made.writes[1:] for words in write for word in words}
    filled = {*sources.values(), *made.destinations(), *left, *written}
    return any(filled.intersection(keys[:keys.index(source)])
               for keys, source in ((made.waiters[at].keys, key) for at, key in sources.items()))


def compare(addresses: list[str], redis_address: str, seed: int, count: int) -> str | None:
    """Plays `count` rounds. Returns the first difference."""
    ours, redis = Side(addresses, seed), Side([redis_address], seed)
    generator = Generator(seed, redis.controls[0])
    try:
        while count > 0:
            made = generator.round()
            expected = redis.play(made)
            if made.type != "stream" and may_skip_priority(made, expected):
                if made.destinations():
                    continue  # Running the moves in order of arrival would not be as in Redis.
                expected = redis.play_in_order(made)
            found = ours.play(made, expected)
            if found != expected:
                return "%s | expected: %s | found: %s" % (made, expected, found)
            count -= 1
        return None
    finally:
        ours.close()
        redis.close()
