"""
The applications that a round may draw. Each loads its share of the data, and then takes one small
step after another. Their keys begin with a capital letter, so that drawn commands never name them.
With shards, each shard gets its own instance of an application, whose keys have a hash tag.
A split moves some of the instances to the new shard.
"""

import itertools
import json
import random
import threading
import time

import table_requests
from clients import (FORMS, Client, Console, Etcd, PlainClient, Redis, Request, error_of,
                     invites_retry)
from deployment import Deployment

BATCH_BYTES = 256 << 10


class Application:
    name = ""
    probability = 0.5  # that a round draws it
    weight = 0  # its share of the initial data
    period_s = 0.05
    user = "app"
    is_in_every_shard = True

    def __init__(self, site: Deployment, chance: random.Random, shard: int) -> None:
        self.site, self.chance = site, chance
        self.tag = site.draw_tag(shard, chance)
        kind = PlainClient if site.setup.has_plain_clients else Client
        self.client = kind(site, chance.choice(site.data_members(shard)), self.name, self.tag,
                           self.user)

    def load(self, size: int) -> None:
        """Stores about so many bytes, unless the cluster is full earlier."""

    def step(self) -> None:
        raise NotImplementedError

    def send(self, request: Request) -> object:
        return self.client.send(self.chance.choice(FORMS), request)

    def insist(self, *requests: Request) -> bool:
        """Returns False if the cluster still refuses after a few attempts."""
        for _ in range(5):
            if not any(map(error_of, self.client.pipeline(requests))):
                return True
            self.site.pause(0.2)
        return False


class Counters(Application):
    """Runs in every round, so that promise 3 is always checked."""
    name, probability = "counters", 1.0

    def step(self) -> None:
        if self.chance.random() < 0.5:
            self.client.increment()
        else:
            note = self.chance.randbytes(self.chance.randrange(50_000))
            self.send(["SET", "Note" + self.tag, note])


class Sessions(Application):
    """Many small keys of one size, which keep coming even if memory is full."""
    name, probability, weight, period_s = "sessions", 0.7, 6, 0.1

    def __init__(self, site: Deployment, chance: random.Random, shard: int) -> None:
        super().__init__(site, chance, shard)
        self.size = chance.choice((60, 200, 600, 1000))
        self.count = 0
        self.lock = threading.Lock()  # An import adds keys, too.

    def key(self, number: int) -> bytes:
        return b"Session:%08d" % number + self.tag.encode()

    def batch(self, size: int) -> Request:
        with self.lock:
            numbers = range(self.count, self.count + size // (self.size + 40))
            self.count = numbers.stop
        return ["MSET", *(word for number in numbers
                          for word in (self.key(number), self.chance.randbytes(self.size)))]

    def load(self, size: int) -> None:
        for _ in range(size // BATCH_BYTES):
            if not self.insist(self.batch(BATCH_BYTES)):
                break

    def step(self) -> None:
        request = self.batch(BATCH_BYTES // 8)
        reply = self.client.ask(*request)
        if invites_retry(reply) and self.client.ask("EXISTS", request[1]) == 1:
            self.site.timeline.violate(3, f"an MSET was applied, but failed with {error_of(reply)}")


class Pages(Application):
    """A cache of rendered pages, whose size drifts between 200 bytes and 100 KB."""
    name, probability, weight = "pages", 0.4, 4

    def __init__(self, site: Deployment, chance: random.Random, shard: int) -> None:
        super().__init__(site, chance, shard)
        self.size = chance.choice((1000, 10_000, 50_000))
        self.count = 0

    def page(self, number: int) -> Request:
        return ["SET", f"Page:{number}{self.tag}", self.chance.randbytes(self.size), "EX", 3600]

    def load(self, size: int) -> None:
        for _ in range(size // BATCH_BYTES):
            first, self.count = self.count, self.count + BATCH_BYTES // self.size
            if not self.insist(*map(self.page, range(first, self.count))):
                break

    def step(self) -> None:
        self.size = min(100_000, max(200, round(self.size * self.chance.uniform(0.8, 1.27))))
        self.count += 1
        self.client.ask("GET", f"Page:{self.chance.randrange(self.count)}{self.tag}")
        self.send(self.page(self.chance.choice((self.count, self.chance.randrange(self.count)))))


class Queue(Application):
    """Jobs in a list, with a stream of results that a consumer group reads."""
    name, probability, weight = "queue", 0.4, 1

    def __init__(self, site: Deployment, chance: random.Random, shard: int) -> None:
        super().__init__(site, chance, shard)
        self.jobs, self.working, self.results = (
            name + self.tag for name in ("Jobs", "Working", "Results"))

    def push(self, count: int) -> Request:
        return ["LPUSH", self.jobs, *(self.chance.randbytes(500) for _ in range(count))]

    def load(self, size: int) -> None:
        self.insist(["XGROUP", "CREATE", self.results, "readers", "$", "MKSTREAM"])
        for _ in range(size // BATCH_BYTES):
            if not self.insist(self.push(BATCH_BYTES // 500)):
                break

    def step(self) -> None:
        self.send(self.push(self.chance.randint(1, 2)))
        job = self.client.ask("BLMOVE", self.jobs, self.working, "RIGHT", "LEFT", 0.1)
        if job and not error_of(job):
            self.client.send("transaction", ["LREM", self.working, 1, job],
                             ["XADD", self.results, "MAXLEN", "~", 1000, "*", "job", job])
        self.send(["XREADGROUP", "GROUP", "readers", "one", "NOACK", "STREAMS", self.results, ">"])


class Documents(Application):
    """Hashes or JSON documents of 100 words, with a full-text index."""
    name, probability, weight = "documents", 0.4, 4
    BYTES_EACH = 1800  # including the index
    COUNT_MAX = 25_000  # Each restart indexes them again, which takes most of a round's CPU time.

    def __init__(self, site: Deployment, chance: random.Random, shard: int) -> None:
        super().__init__(site, chance, shard)
        # The instances of all shards share one index, so they must agree on the type.
        self.is_json = chance.random() < 0.3 and not site.setup.shards
        vocabulary = [chance.randbytes(4).hex() for _ in range(20_000)]
        frequencies = itertools.accumulate(1 / rank for rank in range(1, len(vocabulary) + 1))
        self.words = chance.choices(vocabulary, cum_weights=list(frequencies), k=100_000)
        self.count = 1

    def key(self, number: int) -> bytes:
        return b"Document:%d" % number + self.tag.encode()

    def field(self, name: str, kind: str) -> list[str]:
        return [f"$.{name}", "AS", name, kind] if self.is_json else [name, kind]

    def document(self, number: int) -> Request:
        at = self.chance.randrange(len(self.words) - 100)
        fields = {"kind": f"kind{number % 100}", "body": " ".join(self.words[at:at + 100])}
        if self.is_json:
            return ["JSON.SET", self.key(number), "$", json.dumps(fields)]
        return ["HSET", self.key(number), *itertools.chain(*fields.items())]

    def load(self, size: int) -> None:
        if self.client.member.shard == 0:
            self.insist(["FT.CREATE", "Documents", "ON", "JSON" if self.is_json else "HASH",
                         "PREFIX", 1, "Document:", "SCHEMA", *self.field("kind", "TAG"),
                         *self.field("body", "TEXT")])
        count_max = self.COUNT_MAX // len(self.site.timeline.shard_numbers)
        for first in range(0, min(count_max, size // self.BYTES_EACH), 200):
            self.count = first + 200
            if not self.insist(*map(self.document, range(first, self.count))):
                break
        for member in self.site.data_members():  # A query waits until the index is complete.
            with Redis(self.site, member) as client:
                client.ask("FT.SEARCH", "Documents", "*", "LIMIT", 0, 0)

    def step(self) -> None:
        self.send(self.document(self.chance.randrange(self.count)))
        self.client.ask("FT.SEARCH", "Documents", self.chance.choice(self.words), "LIMIT", 0, 3)


class Bitmaps(Application):
    """One large value, with a bit for each visitor."""
    name, probability, weight, period_s = "bitmaps", 0.3, 2, 0.2
    SIZE_MAX = 400 << 20

    def __init__(self, site: Deployment, chance: random.Random, shard: int) -> None:
        super().__init__(site, chance, shard)
        self.size = 1

    def load(self, size: int) -> None:
        for offset in range(0, min(size, self.SIZE_MAX), BATCH_BYTES):
            if not self.insist(["SETRANGE", "Visitors" + self.tag, offset,
                                self.chance.randbytes(BATCH_BYTES)]):
                break
            self.size = offset + BATCH_BYTES
        self.site.timeline.largest_value = max(self.site.timeline.largest_value, self.size)

    def step(self) -> None:
        self.send(["SETBIT", "Visitors" + self.tag, self.chance.randrange(8 * self.size), 1])


class Feeds(Application):
    """A list of a few MB, which a worker at each data member reads as a whole."""
    name, probability, period_s = "feeds", 0.4, 0.5
    ITEM_BYTES = 100_000

    def __init__(self, site: Deployment, chance: random.Random, shard: int) -> None:
        super().__init__(site, chance, shard)
        self.key = "Feed" + self.tag
        self.length = chance.choice((20, 40, 60))
        site.timeline.largest_value = max(site.timeline.largest_value,
                                          self.length * self.ITEM_BYTES)

    def load(self, size: int) -> None:
        for _ in range(self.length):
            if not self.insist(["RPUSH", self.key, self.chance.randbytes(self.ITEM_BYTES)]):
                break

    def step(self) -> None:
        self.client.close()
        self.client.member = self.chance.choice(self.site.data_members(self.client.member.shard))
        if self.send(["LRANGE", self.key, 0, self.length - 1]) == []:  # It was evicted.
            self.load(0)


class Locks(Application):
    """Takes an etcd lock, renews it for a while, and releases it."""
    name, probability, period_s = "locks", 0.4, 0.2
    is_in_every_shard = False  # etcd is in shard 0.
    TTL_S = 3

    def step(self) -> None:
        timeline = self.site.timeline
        with Etcd(self.site, self.chance.choice(self.site.data_members())) as etcd:
            renewed = timeline.now()
            if not (lease := etcd.post("lease/grant", TTL=self.TTL_S).get("ID")):
                return
            etcd.post("kv/txn", compare=[{"key": b"/lock", "target": "CREATE"}],
                      success=[{"request_put": {"key": b"/lock", "value": b"me", "lease": lease}}])
            for _ in range(self.chance.randrange(10)):
                self.site.pause(self.period_s)
                sent, response = timeline.now(), etcd.post("lease/keepalive", ID=lease)
                if "TTL" in response:
                    renewed = sent
                elif "error" not in response and timeline.now() < renewed + self.TTL_S:
                    timeline.violate(6, "a lease ended before its TTL", since=renewed)
            etcd.post("lease/revoke", ID=lease)


class Commands(Application):
    """Requests for the rows of the command table, from about half of its groups."""
    name, probability, period_s, user = "commands", 0.4, 0.01, "commands"
    # Its own keys and counter. Flushes would remove the data of the other applications.
    RULES = ("resetkeys", "~[a-z]*", "~Counter:commands*", "-flushall", "-flushdb", "-swapdb")
    SLOW_S = 0.25

    def __init__(self, site: Deployment, chance: random.Random, shard: int) -> None:
        if shard == 0:
            site.add_user(self.user, *self.RULES)
        super().__init__(site, chance, shard)
        seed = chance.getrandbits(32)
        self.table = site.stack.enter_context(table_requests.Table(site.build, seed))
        self.rows = [row for row in self.table.rows.values()
                     if "store" in row.flags and not row.flags & {"admin", "container", "refused"}
                     and random.Random(f"{seed} {row.group}").random() < 0.6]

    def step(self) -> None:
        row = self.chance.choice(self.rows)
        # A blocking command does not wait in a transaction or script.
        form = self.chance.choice(FORMS[1:] if "blocking" in row.flags else FORMS)
        self.table.now_ms = round(time.time() * 1000)
        timeline = self.site.timeline
        # With a huge number as an argument, a small request can be a large write.
        with timeline.span(f"{row.name.upper()} ({form})", is_large_write=True) as span:
            self.client.send(form, self.table.draw(row.name))
        if span.end - span.start < self.SLOW_S and self.client.connection:
            timeline.spans.remove(span)


class Edits(Application):
    """An operator in the web console, whose largest requests are those of a 4 MiB value."""
    name, probability, period_s = "edits", 0.3, 0.3

    def __init__(self, site: Deployment, chance: random.Random, shard: int) -> None:
        super().__init__(site, chance, shard)
        self.client = Console(site, chance.choice(site.data_members(shard)), self.name, self.tag)

    def step(self) -> None:
        key = "Edited" + self.tag
        if self.chance.random() < 0.9:
            self.client.send("transaction", ["SET", key, self.chance.randbytes(1000)])
            return
        with self.site.timeline.span("a large edit", is_large_write=True):
            self.client.send("transaction", ["SET", key, "\0" * (4 << 20)], ["GET", key])


APPLICATIONS = (Counters, Feeds, Documents, Bitmaps, Queue, Pages, Sessions, Locks, Commands, Edits)
