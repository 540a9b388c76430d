"""
Changes random requests after which the two databases would stay different, or that would take too
long. normal.py says why some of them are never sent.
"""

import commands_acl
import commands_geo
import commands_sort
import commands_stream
import request_keys
from vocabulary import COUNTERS, DISTANCES_KEY, KEYS, LEX_KEY, LONG, POINT_KEYS, WEIGHT_KEYS

# Where the cursor is.
CURSOR_AT = {b"scan": 1, b"hscan": 2, b"sscan": 2, b"zscan": 2}
WRONG_CURSORS = (b"x", b"1x")
RANDOM = (b"hrandfield", b"srandmember", b"zrandmember")
# Where the timeout is.
TIMEOUT_AT = {b"blpop": -1, b"brpop": -1, b"blmove": 5, b"brpoplpush": 3, b"blmpop": 1,
              b"bzpopmin": -1, b"bzpopmax": -1, b"bzmpop": 1}
TIME_AT_2 = (b"expire", b"pexpire", b"setex", b"psetex", b"hexpire", b"hpexpire")
TIME_OPTIONS = (b"set", b"getex", b"hello", b"hgetex", b"hsetex", b"increx", b"msetex")
BY_LEX = (b"zrangebylex", b"zrevrangebylex", b"zremrangebylex", b"zlexcount")
BY_SCORE = (b"zcount", b"zrange", b"zrangebyscore", b"zrevrangebyscore", b"zremrangebyscore",
            b"zrangestore")
ADD_OPTIONS = (b"nx", b"xx", b"gt", b"lt", b"ch", b"incr")


def tame(make, words):
    """Returns the changed words. `make` is a random_requests.Generator."""
    words = list(words)
    name = words[0].lower()
    if name == b"sort" and b"store" in [word.lower() for word in words] and \
            commands_sort.Options(words).has_ties():
        words = [word for word in words if word.lower() != b"alpha"]
    tame_keys(make, name, words)
    tame_times(make, name, words)
    if name[:3] == b"geo":
        words = commands_geo.tame(words)
    if name == b"client" and len(words) > 2 and words[1].lower() == b"reply" and \
            words[2].lower() in (b"off", b"skip"):
        words[2] = b"on"
    if name == b"config" and len(words) > 1 and words[1].lower() == b"set":
        words[2:] = [b"nosuch", b"1"]
    if name == b"hello" and len(words) > 1 and words[1] in (b"2", b"3"):
        words[1] = make.protocol
    if name == b"acl" and len(words) > 2 and words[1].lower() in (b"setuser", b"deluser"):
        words = commands_acl.tame(words)
    cursor = CURSOR_AT.get(name, len(words))
    if cursor < len(words) and words[cursor] not in WRONG_CURSORS:
        words[cursor] = b"0"
    if name in RANDOM and len(words) > 2 and is_too_many(words[2]):
        words[2] = b"-50"
    if name == b"watch":
        words[1:] = [word.replace(b"stream:", b"set:") for word in words[1:]]
    if name == b"xadd":
        words = [b"9-*" if word == b"*" else word for word in words]
    if name in (b"zrank", b"zrevrank") and not make.is_for_redis_8:
        words = words[:3]
    if name == b"xread" and not make.is_for_redis_8:
        words = [b"-" if word == b"+" else word for word in words]
    if name in BY_SCORE:  # Redis reads a number up to a zero byte.
        words[2:] = [word.replace(b"\0", b"") for word in words[2:]]
    if name in (b"xread", b"xreadgroup"):
        words = commands_stream.with_short_waits(words)
    if name == b"wait" and len(words) > 2:
        words[1:] = [word if not word.isdigit() else b"0" for word in words[1:]]
    return tame_for_redis_8(name, words) if make.is_for_redis_8 else words


def tame_for_redis_8(name: bytes, words: list[bytes]) -> list[bytes]:
    """See NEVER_SENT in normal_8.py."""
    options = [word.lower() for word in words]
    if name == b"wait" or name == b"auth" and len(words) == 3 and words[1] != b"default" or \
            name == b"hello" and b"auth" in options and words[3:4] != [b"default"]:
        return [b"PING"]
    if name == b"sort" and b"alpha" not in options:
        return [b"GET" if word.lower() == b"store" else word for word in words]
    if name in (b"lset", b"lindex", b"lrem", b"lpos"):
        return [b"2147483648" if b"922337203685477" in word else word for word in words]
    if name in (b"xadd", b"xtrim") and (b"delref" in options or b"acked" in options):
        return [word for word in words if word != b"~"]
    if name in (b"xclaim", b"xautoclaim", b"xreadgroup", b"xgroup"):
        at = 4 if name == b"xgroup" else 3
        words[at:at + 1] = [word or b"c4" for word in words[at:at + 1]]
    if name == b"bitfield":
        return [b"#900" if word == b"#9000000" else word for word in words]
    if name == b"xreadgroup" and b"claim" in options and b"streams" in options:
        count = (len(words) - options.index(b"streams") - 1) // 2
        return words[:len(words) - count] + [b">"] * count
    if name[:1] == b"h" and b"expire" in name:
        return [word for word, before in zip(words, [b""] + words)
                if word != before or word not in (b"NX", b"XX", b"GT", b"LT")]
    if name == b"set" and any(word[:2] == b"if" for word in options[3:]):
        left_out = (b"nx", b"xx") if has_whole_digests(options) else (b"nx", b"xx", b"get")
        return words[:3] + [word for word in words[3:] if word.lower() not in left_out]
    if name == b"command" and len(words) == 3 and options[1].startswith(b"getkeys"):
        return words + [b"x"]
    return words


def has_whole_digests(options: list[bytes]) -> bool:
    return all(len(digest) == 16 for option, digest in zip(options, options[1:])
               if option in (b"ifdeq", b"ifdne"))


def tame_keys(make, name, words):
    """New keys would show in SCAN."""
    options = [word.lower() for word in words]
    by_lex = name in BY_LEX or name in (b"zrange", b"zrangestore") and b"bylex" in options
    allowed = [LEX_KEY] if by_lex or name == b"zadd" else \
        POINT_KEYS + [DISTANCES_KEY] if name[:3] == b"geo" or name == b"zrange" else \
        POINT_KEYS + [LEX_KEY] if name == b"zrem" else \
        WEIGHT_KEYS + COUNTERS + [LEX_KEY] if name in (b"set", b"mset", b"del") else \
        COUNTERS if name == b"get" else []
    for place in request_keys.places(words):
        if name[:2] == b"pf" and words[place] not in COUNTERS:
            words[place] = COUNTERS[0]
        elif name[:2] != b"pf" and words[place] not in KEYS + allowed:
            words[place] = make.key()
    source = 2 if name == b"zrangestore" else 1
    if by_lex and len(words) > source:
        words[source] = LEX_KEY
    if name == b"zadd" and len(words) > 1 and words[1] == LEX_KEY:
        first = next((at for at in range(2, len(words)) if options[at] not in ADD_OPTIONS), 2)
        for place in range(first, len(words), 2):
            words[place] = b"0"


def tame_times(make, name, words):
    """Expiries must be far away, and nothing waits for long."""
    for place in range(2, len(words)):
        before = words[place - 1].lower()
        relative = name in TIME_AT_2 and place == 2 or \
            name in TIME_OPTIONS and before in (b"ex", b"px")
        if relative and words[place].isdigit() and 0 < int(words[place]) < LONG:
            words[place] = b"%d" % make.random.randrange(LONG, 100 * LONG)
    if name == b"restore" and len(words) > 2 and words[2].isdigit() and int(words[2]) > 2 ** 62:
        words[2] = b"%d" % 2 ** 62  # Redis 7.0 lets the sum overflow, and deletes the key.
    timeout = TIMEOUT_AT.get(name, len(words))
    if -len(words) < timeout < len(words) and is_long(words[timeout]):
        words[timeout] = b"0.01"


def is_long(word):
    """Whether a command would wait for long with this timeout, or Redis lets it overflow."""
    try:
        return float(word) == 0 or float(word) > 0.01
    except ValueError:
        return word[:2].lower() == b"0x"  # Redis reads such a number, too.


def is_too_many(word):
    """Whether Redis would return so many elements, repeating them, that no memory suffices."""
    return word[:1] == b"-" and word[1:].isdigit() and 1000 < int(word[1:]) < 2 ** 63
