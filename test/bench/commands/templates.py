"""Makes Redis requests from templates."""

import hashlib
import itertools
import json
import random
import re
from collections.abc import Callable

from resp import encode

RECORDS = "local t = {} for i = 1, #ARGV do t[i] = {id = i, name = ARGV[i], tags = {'a', 'b'}} end "
SCRIPTS = {
    "compute": "local s = 0 for i = 1, ARGV[1] * 100 do s = (s * 31 + i) % 1000003 end return s",
    "tables": "local t = {} for i = 1, ARGV[1] * 5 do "
              "t[i] = string.format('%s:%d', ARGV[2], i * 7919 % 1009) end "
              "table.sort(t) return #table.concat(t, ',')",
    "reads": "local n = 0 for i = 1, #KEYS do n = n + #redis.call('get', KEYS[i]) end return n",
    "writes": "for i = 1, #ARGV do redis.call('hincrby', KEYS[1], ARGV[i], 1) end return #ARGV",
    "range": "return #redis.call('zrange', KEYS[1], ARGV[1], ARGV[2], 'withscores')",
    "unlock": "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end "
              "return 0",
    "cjson": RECORDS + "return #cjson.decode(cjson.encode(t))",
    "cmsgpack": RECORDS + "return #cmsgpack.unpack(cmsgpack.pack(t))",
}


def compact(value: object) -> str:
    """Spaces would separate arguments."""
    return json.dumps(value, separators=(",", ":"))


class Inputs:
    """
    In a template, `;` separates commands, `[...]` repeats its text about 10 times, `<...>` about
    100 times, and `{name}` is one of `fields`. A large collection has `size` elements: 500 times
    `<...>`. The seed changes all sizes and contents.
    """

    def __init__(self, seed: str) -> None:
        self.random = random.Random(seed)
        self.few, self.many = self.about(10), self.about(100)
        self.size = self.many * 500
        self.text = self.random.randbytes(1 << 20).hex()
        self.sequence, self.index, self.start = itertools.count(), 0, 0
        word, value, page, big = map(self.about, (16, 100, 4000, 250000))
        uniform = self.random.uniform
        self.fields: dict[str, Callable[[], object]] = {
            "i": lambda: self.index,  # The number of the request.
            "next": lambda: next(self.sequence),  # 0, 1, 2 and so on.
            "field": lambda: next(self.sequence) % self.few,  # An element of a small collection.
            "id": lambda: self.below(self.size),  # An element of a large collection.
            "any": lambda: self.below(10 * self.size),  # One of MANY_KEYS.
            "small": lambda: self.below(1000),  # One of the small collections.
            "from": lambda: self.start,  # A range of about 100 elements in a large collection.
            "to": lambda: self.start + self.many,
            "many": lambda: self.many,
            "number": lambda: self.below(1 << 23),
            "score": lambda: round(uniform(0, self.size), 3),
            "place": lambda: f"{uniform(13, 14):.6f} {uniform(52, 53):.6f}",
            "word": lambda: self.characters(word),
            "value": lambda: self.characters(value),
            "page": lambda: self.characters(page),
            "big": lambda: self.characters(big),
            "record": lambda: compact(self.record()),
            "catalog": lambda: compact({"items": [self.record() for _ in range(10 * self.many)]}),
            "item": lambda: f"$.items[{self.below(10 * self.many)}]",  # A record of a catalog.
            "cheap": lambda: f"$.items[?(@.price<{self.below(20) + 1})]",
            **{name: hashlib.sha1(script.encode()).hexdigest for name, script in SCRIPTS.items()},
        }

    def __getitem__(self, name: str) -> object:
        return self.fields[name]()

    def about(self, number: int) -> int:
        return round(number * self.random.uniform(0.7, 1.4))

    def below(self, limit: int) -> int:
        return int(self.random.random() * limit)

    def characters(self, count: int) -> str:
        start = self.below(len(self.text) - count)
        return self.text[start:start + count]

    def record(self) -> dict[str, object]:
        return {"id": self.below(1 << 23), "name": self.characters(20), "sold": False,
                "price": round(self.random.uniform(1, 1000), 2), "visits": 0,
                "tags": [self.characters(6) for _ in range(3)],
                "address": {"city": self.characters(10), "zip": self.below(100000)}}

    def requests(self, template: str, count: int) -> list[bytes]:
        template = re.sub(r"\[(.*?)\]", lambda match: f" {match[1]} " * self.few, template)
        template = re.sub(r"<(.*?)>", lambda match: f" {match[1]} " * self.many, template)
        self.sequence, requests = itertools.count(), []
        for self.index in range(count):
            self.start = self.below(self.size - self.many)
            commands = [command.split() for command in template.format_map(self).split(";")]
            requests.append(b"".join([encode(*words) for words in commands if words]))
        return requests
