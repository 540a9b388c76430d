"""
Random requests with the commands and options that Redis has gained since 7.0; see
random_requests.py. Those for the expiries of fields are in commands_fields.py.
"""

from typing import Any
from collections.abc import Callable

import commands_hash
import commands_sorted
import commands_stream

Request = list[bytes]
Requests = list[tuple[Callable[[], Request], float]]

KEYS = [b"a", b"stream:1", b"stream:1", b"key:1"]
SHARE = 1.0
SCAN = None
READ = None
COMMANDS = [word.encode() for word in
            "delex digest increx msetex xackdel xcfgset xdelex xnack".split()]
DIGESTS = [b"9555e8555c62dcfd", b"9555E8555C62DCFD", b"0" * 16, b"x" * 16, b"95"]  # of "hello"
POLICIES = [[], [b"KEEPREF"], [b"DELREF"], [b"ACKED"]]


def stream_requests(make: Any) -> Requests:
    the = commands_stream.Maker(make)
    choice = make.random.choice

    def ids() -> Request:
        return [b"IDS"] + make.numbered(make.several(the.id))

    def producer() -> Request:
        name = choice([b"p1", b"p1", b"p2", b""])
        return choice([[b"IDMPAUTO", name], [b"IDMP", name, choice([b"1", b"2", b""])]])

    return [
        (lambda: [b"XADD", the.key(), b"6-*"] + the.fields(), 8),
        (lambda: [b"XGROUP", b"CREATE", the.key(), the.group(), b"0", b"MKSTREAM"], 4),
        (lambda: [b"XREADGROUP", b"GROUP", the.group(), the.consumer()] + the.count() +
         choice([[], [b"CLAIM", the.idle()]]) + choice([[], [], [b"NOACK"]]) + the.streams(b">"),
         8),
        (lambda: [b"XADD", the.key()] + choice(POLICIES) + the.trim() + [the.new_id()] +
         the.fields(), 2),
        (lambda: [b"XADD", the.key()] + producer() + [the.new_id()] + the.fields(), 1),
        (lambda: [b"XTRIM", the.key()] + the.trim() + choice(POLICIES), 2),
        (lambda: [b"XDELEX", the.key()] + choice(POLICIES) + ids(), 3),
        (lambda: [b"XACKDEL", the.key(), the.group()] + choice(POLICIES) + ids(), 3),
        (lambda: [b"XNACK", the.key(), the.group(), choice([b"SILENT", b"FAIL", b"FATAL"])] +
         ids() + make.options([lambda: [b"RETRYCOUNT", make.count()], lambda: [b"FORCE"]], 0.3), 3),
        (lambda: [b"XCFGSET", the.key()] + make.options(
            [lambda: [choice([b"IDMP-DURATION", b"IDMP-MAXSIZE"]), make.count()]], 0.7), 1),
        (lambda: [b"XREAD"] + the.count() + the.streams(b"+"), 2),
        (lambda: [b"XPENDING", the.key(), the.group(), b"-", b"+", b"10"], 2),
        (lambda: [b"XINFO", b"STREAM", the.key(), b"FULL"], 2),
    ]


def requests(make: Any) -> Requests:
    """The first two add elements."""
    choice, key, value = make.random.choice, make.key, make.value

    def comparison() -> Request:
        return choice([[choice([b"IFEQ", b"IFNE"]), choice([b"hello", value()])],
                       [choice([b"IFDEQ", b"IFDNE"]), choice(DIGESTS)]])

    def counted_pairs() -> Request:
        pairs = make.pairs()
        return make.numbered(pairs[::2])[:1] + pairs

    def increx_options() -> Request:
        unit, number = choice([(b"BYINT", make.integer), (b"BYFLOAT", make.number)])
        return choice([[], [unit, number()], [unit, number()]]) + make.options(
            make.times() + [lambda: [choice([b"SATURATE", b"PERSIST", b"ENX"])]] * 2 +
            [lambda: [choice([b"LBOUND", b"UBOUND"]), number()]] * 3)

    def sorted_keys() -> Request:
        return make.numbered(make.keys(commands_sorted.KEYS))

    return stream_requests(make) + [
        (lambda: [b"SET", key(), choice([b"hello", make.integer()])], 4),
        (lambda: [b"SET", key(), value()] + comparison() + make.set_options(), 5),
        (lambda: [b"DELEX", key()] + choice([[], comparison(), comparison()]), 4),
        (lambda: [b"DIGEST", key()], 2),
        (lambda: [b"MSETEX"] + counted_pairs() + make.options(
            make.times() + [lambda: [choice([b"NX", b"XX", b"KEEPTTL"])]] * 2), 4),
        (lambda: [b"INCREX", key()] + increx_options(), 8),
        (lambda: [b"BITOP", choice([b"DIFF", b"DIFF1", b"ANDOR", b"ONE"]), key()] +
         make.several(key, 3), 4),
        (lambda: [b"HSCAN", key(commands_hash.KEYS), b"0", b"NOVALUES"] + make.page_options(), 2),
        (lambda: [choice([b"ZRANK", b"ZREVRANK"]), key(commands_sorted.KEYS), make.element(),
                  b"WITHSCORE"], 3),
        (lambda: [choice([b"ZUNION", b"ZINTER"])] + sorted_keys() +
         [b"AGGREGATE", b"COUNT", b"WITHSCORES"], 2),
        (lambda: [b"CLIENT"] + choice([
            [b"NO-TOUCH", choice([b"on", b"OFF", b"x"])], [b"KILL", b"MAXAGE", b"99999999"],
            [b"KILL", b"MAXAGE", b"x"],
            [b"SETINFO", choice([b"lib-name", b"LIB-VER", b"x"]), choice([b"v1", b"a b"])]]), 2),
    ]


def waiting(_make: Any) -> list[Any]:
    return []


def scripts(_make: Any) -> list[Any]:
    return []
