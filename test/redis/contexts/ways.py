"""The ways to run a command, and how each of them may change its reply."""

import re
from typing import Any, NamedTuple

import resp

Request = list[bytes]

SCRIPT = b"redis.setresp(%d) return redis.pcall(unpack(ARGV))"
LIBRARY = b"""#!lua name=contexts
redis.register_function('call2', function(KEYS, ARGV) %s end)
redis.register_function('call3', function(KEYS, ARGV) %s end)
redis.register_function{function_name='one', callback=function() return 1 end, flags={'no-writes'}}
""" % (SCRIPT % 2, SCRIPT % 3)
# This write changes nothing, but the server logs it together with the next request.
NEIGHBOR = [b"DEL", b"neighbor"]
SLACK = 600 * 1000  # more than the milliseconds or log entries of a test
CLOCK_ID = re.compile(rb"\d{13}-\d+")


class Way(NamedTuple):
    name: str
    version: int = 0  # that a script selects with redis.setresp; 0: there is no script

    def __str__(self) -> str:
        return self.name + (f" with setresp({self.version})" if self.version else "")

    def wrap(self, request: Request) -> list[Request]:
        return {
            "alone": [request],
            "pipeline": [NEIGHBOR, request],
            "MULTI": [[b"MULTI"], request, [b"EXEC"]],
            "EVAL": [[b"EVAL", SCRIPT % self.version, b"0", *request]],
            "FCALL": [[b"FCALL", b"call%d" % self.version, b"0", *request]],
        }[self.name]

    def receive(self, connection: resp.Connection) -> Any:
        """Reads the replies to a wrapped request, and returns the one of the request itself."""
        if self.name in ("pipeline", "MULTI"):
            connection.receive()
        reply = connection.receive()
        if self.name == "MULTI" and isinstance(reply, resp.Error):
            connection.receive()
        elif self.name == "MULTI" and reply == b"QUEUED":
            replies = connection.receive()
            return replies[0] if isinstance(replies, list) and len(replies) == 1 else replies
        return reply


ALONE, MULTI = Way("alone"), Way("MULTI")
WAYS = [ALONE, Way("pipeline"), MULTI,
        *(Way(name, version) for name in ("EVAL", "FCALL") for version in (2, 3))]


class Unordered(NamedTuple):
    """A map or a set that has been a Lua table. Each member is a list of `width` values."""
    kind: type
    width: int
    members: list[list[Any]]


def through_lua(value: Any, protocol: int, version: int) -> Any:
    """What a client gets if a script returns the reply of a command: see docs/REDIS.md."""
    def convert(inner: Any) -> Any:
        return through_lua(inner, protocol, version)

    if isinstance(value, resp.Map):
        fields = dict(value)  # XREAD repeats a key that its request repeats.
        pairs = [[convert(key), convert(one)] for key, one in fields.items() if one is not None]
        return Unordered(resp.Map if protocol == 3 else list, 2, pairs)
    if isinstance(value, resp.Set):
        return Unordered(resp.Set if protocol == 3 else list, 1, [[convert(one)] for one in value])
    if isinstance(value, list):
        end = value.index(None) if version == 3 and None in value else len(value)
        return [convert(one) for one in value[:end]]
    if isinstance(value, bool):
        return value if protocol == 3 else int(value)
    if isinstance(value, int):
        rounded = int(float(value))
        return rounded if rounded < 2 ** 63 else -2 ** 63
    if isinstance(value, resp.Double):
        return (resp.Double if protocol == 3 else bytes)(value)
    return bytes(value) if isinstance(value, resp.Verbatim) and protocol == 2 else value


def kind_of(value: Any) -> type:
    return value.kind if isinstance(value, Unordered) else type(value)


def agrees(found: Any, wanted: Any, slack: int = 0) -> bool:
    """Whether replies are equal, except for stream IDs from the clock and `slack` in integers."""
    if kind_of(found) is not kind_of(wanted):
        return False
    if isinstance(wanted, Unordered):
        members = [list(pair) for pair in found] if wanted.kind is resp.Map else \
            [found[at:at + wanted.width] for at in range(0, len(found), wanted.width)]
        return len(members) == len(wanted.members) and all(
            any(agrees(member, other, slack) for member in members) for other in wanted.members)
    if isinstance(wanted, (list, tuple)):
        return len(found) == len(wanted) and all(
            agrees(one, other, slack) for one, other in zip(found, wanted))
    if kind_of(wanted) is int:
        return bool(abs(found - wanted) <= slack)
    return bool(found == wanted or (isinstance(wanted, bytes) and CLOCK_ID.fullmatch(found)
                                    and CLOCK_ID.fullmatch(wanted)))
