"""
The data on which the commands run. Most kinds have two keys, `a` and `b`, which share half of their
elements. An element is its number, padded with zeros, so all orders of elements agree.
"""

import dataclasses
from collections.abc import Iterator
from typing import Any

Request = list[Any]
COLLECTIONS = ("list", "set", "hash", "sorted-set", "stream")
CHUNK_SIZE = 500_000  # bytes of elements in one request that loads data
# The start of a request that loads a kind, and the words for each element.
LOADS = {
    "list": ("RPUSH {key}", "{element}"),
    "set": ("SADD {key}", "{element}"),
    "hash": ("HSET {key}", "field:{i} {element}"),
    "sorted-set": ("ZADD {key}", "{i} {element}"),
    "geo": ("GEOADD {key}", "{longitude} {latitude} {element}"),
    "hyperloglog": ("PFADD {key}", "{element}"),
    "keys": ("MSET", "key:{i} {element}"),
    "weights": ("MSET", "weight:{element} -{i}"),
}


@dataclasses.dataclass(frozen=True)
class Size:
    count: int  # of elements
    width: int  # bytes of each

    def __str__(self) -> str:
        return f"{self.count}x{self.width}"

    def fill(self, pattern: str, numbers: range, **more: Any) -> list[str]:
        """Returns the words of the pattern for each of the numbers."""
        return [word for i in numbers for word in pattern.format(
            i=i, element=str(i).zfill(self.width), longitude=i % 1009 / 100,
            latitude=i / self.count, **more).split(" ")]


def load(kind: str, key: str, size: Size) -> Iterator[list[Request]]:
    """Yields pipelines that create the key. Three quarters of a stream's entries are pending."""
    numbers = range(size.count) if key == "a" else range(size.count // 2, size.count * 3 // 2)
    step = max(1, min(CHUNK_SIZE // size.width, 2000))
    if kind == "stream":
        yield [["XGROUP", "CREATE", key, "group", 0, "MKSTREAM"]]
    for chunk in (numbers[first:first + step] for first in range(0, size.count, step)):
        if kind == "string":
            yield [["APPEND", key, "".join(size.fill("{element}", chunk))]]
        elif kind == "stream":
            yield [["XADD", key, f"{i}-1", "field", element]
                   for i, element in zip(chunk, size.fill("{element}", chunk))]
            yield [["XREADGROUP", "GROUP", "group", "alice", "COUNT", len(chunk) * 3 // 4,
                    "STREAMS", key, ">"]]
        else:
            start, pattern = LOADS[kind]
            yield [start.format(key=key).split() + size.fill(pattern, chunk)]
