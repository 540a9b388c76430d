"""Turns the syntax in kvapp's command table into requests that visit much of a dataset."""

import dataclasses
import random
from collections.abc import Iterator
from typing import Any

import resp
from datasets import COLLECTIONS, Request, Size
from migrating import as_dict

# The kinds of data for each group of commands, and for the commands that differ from their group.
KINDS = {
    **{group: (group,) for group in (*COLLECTIONS, "geo", "hyperloglog")},
    "bitmap": ("string",), "string": ("string", "keys"), "generic": COLLECTIONS,
}
OWN_KINDS = {
    **dict.fromkeys("""decr decrby incr incrby incrbyfloat lcs keys scan randomkey exists touch type
        expire expireat pexpire pexpireat persist ttl pttl expiretime pexpiretime
        object|refcount""".split(), ("keys",)),
    **dict.fromkeys(("del", "unlink"), (*COLLECTIONS, "keys")),
    **dict.fromkeys(("sort", "sort_ro"), ("list", "set", "sorted-set")),
    # These do not depend on the data.
    **dict.fromkeys("""migrate wait object|freq object|idletime object|help xgroup|help
        xinfo|help""".split(), ()),
}
# With these tokens, the result depends on the time or on chance, or the area is almost empty.
UNUSED_TOKENS = {"*", "ANY", "BLOCK", "IDLE", "M", "FT"}
# Without their optional arguments, these commands would visit only a few elements.
NEED_OPTIONS = {"lpop", "rpop", "spop", "zpopmin", "zpopmax", "lmpop", "blmpop", "zmpop", "bzmpop",
                "srandmember", "hrandfield", "zrandmember", "xautoclaim", "xpending", "pfadd",
                "bitfield", "bitfield_ro"}
PAYLOAD = "<payload>"

# The values of arguments, by "command name", "TOKEN name", "kind name", "name", or else by type.
# {i} is the number of an element, and {amount} how many elements the request should visit.
VALUES = {name: value for value, names in {
    "a": "key, source, src",
    "b": "lmove destination, blmove destination, smove destination",
    "result": "destination, destkey, dst, newkey, STORE key, STOREDIST key, restore key",
    "key:{i}": "keys key, key1",
    "key:0": "key2",
    "{element}": "string",
    "field:{i}": "field",
    "{i}": "integer, double",
    "{amount}": "count, num-matches, limit, stop, end, max, len",
    "{twice}": "scan count, hscan count, sscan count, zscan count",
    "0": "start, min, cursor, ttl, min-idle-time, LIMIT offset, "
         "destination-db, xread id, max_deleted_entry_id",
    "1": "keys offset, bit, setbit value, rank, frequency",
    "2": "numkeys, db, weight",
    "0.01": "timeout",
    "100000000": "seconds, milliseconds",
    "4000000000": "unix-time-seconds",
    "4000000000000": "unix-time-milliseconds",
    "*0*": "pattern",
    "weight:*": "BY pattern, GET pattern",
    "string": "type",
    "AND|OR|XOR": "operation",
    "u8|i33": "encoding",
    "{longitude}": "longitude",
    "{latitude}": "latitude",
    "{reach}": "radius, width, height",
    "-": "zlexcount min, zrangebylex min, zrevrangebylex min, zremrangebylex min",
    "[{element}": "zlexcount max, zrangebylex max, zrevrangebylex max, zremrangebylex max",
    "{i}-1": "id, last-id",
    ">|0": "xreadgroup id",
    "{half}": "threshold, ltrim start",
    "group": "group, groupname",
    "group:{i}": "xgroup|create groupname",
    "alice": "consumer, consumername",
    "bob": "xclaim consumer, xautoclaim consumer",
    PAYLOAD: "serialized-value",
}.items() for name in names.split(", ")}


@dataclasses.dataclass
class Command:
    name: str
    kind: str
    arguments: list[Any]
    writes: bool


@dataclasses.dataclass
class Template:
    """One choice of a command's options. Each part is a pattern, and whether it is repeated."""

    parts: list[tuple[str, bool]]

    def __str__(self) -> str:
        return " ".join(pattern + "..." * is_repeated for pattern, is_repeated in self.parts)

    def request(self, size: Size, first: int, amount: int, repeats: int) -> Request:
        more = {"amount": amount, "twice": 2 * amount, "half": size.count // 2,
                "reach": 2000 * amount / size.count}
        return [word for pattern, is_repeated in self.parts for word in size.fill(
            pattern, range(first, first + (repeats if is_repeated else 1)), **more)]


def documented(docs: list[Any]) -> Iterator[tuple[str, dict[bytes, Any]]]:
    for name, fields in as_dict(docs).items():
        fields = as_dict(fields)
        if b"subcommands" in fields:
            yield from documented(fields[b"subcommands"])
        else:
            yield name.decode(), fields


def commands(kvapp_address: str, redis_address: str) -> list[Command]:
    """Returns the data commands that both servers have, once for each kind of data."""
    found = []
    for name, fields in documented(resp.ask(kvapp_address, "COMMAND", "DOCS")):
        info, = resp.ask(redis_address, "COMMAND", "INFO", name)
        if info is not None:
            found += [Command(name, kind, fields.get(b"arguments", []), b"write" in info[2])
                      for kind in OWN_KINDS.get(name, KINDS.get(fields[b"group"].decode(), ()))]
    return found


def value_of(command: Command, token: str, name: str, kind: str) -> str:
    names = [f"{scope} {name}" for scope in (command.name, token, command.kind)] + [name, kind]
    return random.choice(next(VALUES[one] for one in names if one in VALUES).split("|"))


def is_usable(argument: list[Any]) -> bool:
    return as_dict(argument).get(b"token", b"").decode() not in UNUSED_TOKENS


def expand(command: Command, arguments: list[Any], outer: str = "") -> Iterator[tuple[str, bool]]:
    """Yields the parts of a template. `outer` is the token of the enclosing argument."""
    for argument in map(as_dict, filter(is_usable, arguments)):
        name, kind, token = (argument.get(key, b"").decode()
                             for key in (b"name", b"type", b"token"))
        flags = argument.get(b"flags", [])
        is_needed = kind != "pure-token" and (
            command.name in NEED_OPTIONS or (command.name.endswith("scan") and name == "count"))
        if b"optional" in flags and not is_needed and random.random() < 0.6:
            continue
        parts = []
        if kind in ("oneof", "block"):
            inner = list(filter(is_usable, argument[b"arguments"]))
            parts = list(expand(command, [random.choice(inner)] if kind == "oneof" else inner,
                                token))
        elif kind != "pure-token":
            parts = [(value_of(command, token or outer, name, kind), False)]
        if b"multiple_token" in flags:
            parts.insert(0, (token, False))
        elif token:
            yield token, False
        pattern = " ".join(text for text, _ in parts)
        if b"multiple" not in flags:
            yield from parts
        elif "{" in pattern:
            yield pattern, True
        else:  # The two keys, or a value for each of them.
            yield "a b" if pattern == "a" else f"{pattern} {pattern}", False


def choose(command: Command) -> Template:
    """The options may exclude each other, or be too new for redis-server."""
    return Template([(command.name.replace("|", " "), False), *expand(command, command.arguments)])
