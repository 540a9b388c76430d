"""
The further differences between the replies of kvapp and redis-server 8.8. As in normal.py, each
names its row in docs/reference/differences.md.

Each function takes a request and the bytes of either server's reply, and removes the difference.
"""

import functools
import re
from collections.abc import Callable

import resp

Words = list[bytes]

# Errors that a script has caught are strings.
MISTAKE = re.compile(rb"(-|\$\d+\r\n)(ERR|WRONGTYPE|NOGROUP) ")
LONG_NUMBER = re.compile(rb"(?:,|\$\d+\r\n)(-?[\d.]{16,}|-?[\d.]+e[+-]\d+)\r\n")
COMMAND_RULES = re.compile(rb"[+-]@all( [+-][^ )]*)*| ?(skip-)?sanitize-payload")
# For each row, the fields of XINFO that differ.
STREAM_FIELDS = {
    "XINFO": (b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked", b"iids-added",
              b"iids-duplicates", b"nacked-count"),
    "Idle consumers": (b"inactive", b"active-time"),
}


def is_aggregate(raw: bytes) -> bool:
    return raw[:1] in b"*%~" and raw[1:2] != b"-"


def map_leaves(raw: bytes, change: Callable[[bytes], bytes]) -> bytes:
    if not is_aggregate(raw):
        return change(raw)
    head = raw[:raw.index(b"\n") + 1]
    return head + b"".join(map_leaves(element, change) for element in resp.elements(raw))


def joined(kind: bytes, elements: list[bytes]) -> bytes:
    return b"%s%d\r\n" % (kind, len(elements) // (2 if kind == b"%" else 1)) + b"".join(elements)


def bulk(text: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(text), text)


def without_fields(raw: bytes, names: tuple[bytes, ...]) -> bytes:
    """Removes these fields and their values from maps, at any depth."""
    if not is_aggregate(raw):
        return raw
    kept, elements = [], iter(resp.elements(raw))
    for element in elements:
        if element in map(bulk, names):
            next(elements)
        else:
            kept.append(without_fields(element, names))
    return joined(raw[:1], kept)


def error_texts(_words: Words, raw: bytes) -> bytes:
    """The comparison with Redis 7.0 checks the texts. Other errors, such as NOPERM, stay."""
    def without_text(leaf: bytes) -> bytes:
        if not MISTAKE.match(leaf):
            return leaf
        return b"-ERR\r\n" if leaf[:1] == b"-" else bulk(b"ERR")
    return map_leaves(raw, without_text)


def digits(words: Words, raw: bytes) -> bytes:
    """The numbers must still be equal."""
    def shortest(leaf: bytes) -> bytes:
        match = LONG_NUMBER.fullmatch(leaf)
        if not match or match[1].count(b".") > 1:
            return leaf
        text = repr(float(match[1])).encode()
        return b",%s\r\n" % text if leaf[:1] == b"," else bulk(text)
    has_scores = words[0].lower().startswith((b"z", b"bz", b"geo", b"eval", b"fcal"))
    return map_leaves(raw, shortest) if has_scores else raw


def increx(words: Words, raw: bytes) -> bytes:
    if words[0].lower() != b"increx":
        return raw
    return map_leaves(raw, lambda leaf: bulk(leaf[1:-2]) if leaf[:1] == b"," else leaf)


def acl_rules(words: Words, raw: bytes) -> bytes:
    """The requests of users, and ACL DRYRUN, check what the rules mean."""
    if [word.lower() for word in words[:2]] not in ([b"acl", b"list"], [b"acl", b"getuser"]) or \
            not is_aggregate(raw):
        return raw
    raw = map_leaves(raw, lambda leaf: bulk(COMMAND_RULES.sub(b"", resp.parse(leaf)[0]))
                     if leaf[:1] == b"$" else leaf)
    if words[1].lower() == b"list":
        return raw
    name, flags, *others = resp.elements(raw)
    kept = [flag for flag in resp.elements(flags) if flag != bulk(b"")]
    return joined(raw[:1], [name, joined(flags[:1], kept), *others])


def version(words: Words, raw: bytes) -> bytes:
    """Redis 8.8 has a module for vector sets."""
    if words[0].lower() == b"hello" and is_aggregate(raw):
        fields = resp.elements(raw.replace(bulk(b"8.8.0"), bulk(b"8.4.0")))
        return joined(raw[:1], fields[:-1] + [b"*0\r\n" if b"vectorset" in raw else fields[-1]])
    return b"*0\r\n" if words[0].lower() == b"module" and b"vectorset" in raw else raw


def stream_fields(names: tuple[bytes, ...], words: Words, raw: bytes) -> bytes:
    return without_fields(raw, names) if words[0].lower() == b"xinfo" else raw


CHANGES = [
    ("Error texts", error_texts),
    ("Digits of doubles", digits),
    ("INCREX", increx),
    ("ACL LIST", acl_rules),
    ("Modules", version),
    *((row, functools.partial(stream_fields, names)) for row, names in STREAM_FIELDS.items()),
]
# tame.py and steps.py keep these requests from Redis 8.8.
NEVER_SENT = {
    "Missing replies": "a wrong password in a pipeline; a malformed request in two chunks",
    "Own messages": "PUBLISH to a channel of the same RESP3 connection",
    "Overflows": "LSET, LINDEX, LREM and LPOS near 2^63",
    "Conditions": "IFEQ and the like with NX or XX; a short digest with GET; HEXPIRE with GT GT",
    "Trimming": "~ with DELREF or ACKED",
    "COMMAND and HELP": "COMMAND GETKEYS with a command without arguments",
    "ACL categories": "WAIT, whose categories differ",
    "CLAIM": "CLAIM with an id other than >",
    "Limits": "a string that is too long for LCS",
    "XNACK": "anything about a group after XNACK; a consumer with an empty name",
    "Malformed numbers": "SORT by numbers with STORE, or in a script",
}


def refuses_empty_weight(words: Words, found: bytes, wanted: bytes) -> bool:
    """The row "Malformed numbers". The comparison with Redis 7.0 checks which weights are valid."""
    return words[0].lower() in (b"sort", b"sort_ro") and found[:1] == b"*" and \
        wanted.startswith(b"-ERR One or more scores")


def suits_scripts(words: Words) -> bool:
    """No difference can be removed from what a script makes of a reply."""
    return not {word.lower() for word in words} & {
        b"sort", b"sort_ro", b"httl", b"hpttl", b"hexpiretime", b"hpexpiretime", b"claim", b"xnack",
        b"byfloat"}


def normalized(words: Words, raw: bytes) -> bytes:
    if raw.startswith((b"NoAnswer", b"Closed", b"Malformed")):
        return raw
    for _, change in CHANGES:
        raw = change(words, raw)
    return raw
