"""Random requests with serialised values; see random_requests.py."""

from vocabulary import STRINGS

KEYS = STRINGS[:3]
SHARE = 0.25
SCAN = None
READ = None
COMMANDS = [b"dump", b"object", b"restore"]

# What redis-server 7.0.15 answered to DUMP of a small value of each type.
VALUES = [bytes.fromhex(text) for text in (
    "000568656c6c6f0a006372df766534200a",
    "00c0290a0028210bf0afb62067",
    "120102121200000004008178020101817902dffb02ff0a008c3d98e3f1d036a6",
    "0b0e02000000030000000100020003000a00a5025ce26d6e4d1b",
    "0203c00104776f726401780a0081cbf21f4679f02e",
    "101111000000040081780201010101817902ff0a00e6e30b676a9a42bb",
    "11191900000006000101dffd02817802010181790283322e3504ff0a0050dbab8307dc346f",
    "1301100000000000000005000000000000000126260000000f00020100010101817802000102010001000101"
    "01040102010101000102010401ff0206010501000002010167000081ffffffffffffffff00000a002095abc7"
    "44d22552",
)]

# Copies a value by its serialised form. Later requests see whether both are equal.
COPY = b"""local value = redis.call('DUMP', KEYS[1])
return value and redis.call('RESTORE', KEYS[2], ARGV[1], value, 'REPLACE')"""


def requests(make):
    """Returns pairs: a function that makes a request, and its weight."""
    choice, key = make.random.choice, make.any_key

    def changed():
        """Returns a value with one other byte, so that its checksum is wrong."""
        value = bytearray(choice(VALUES))
        value[make.random.randrange(len(value))] ^= 1 + make.random.randrange(255)
        return bytes(value)

    def expiry():
        return choice([[b"0"], [b"0"], [make.moment(1000), b"ABSTTL"]])

    def restore():
        time, *absolute = expiry()
        return [b"RESTORE", key(), time, choice(VALUES), b"REPLACE"] + absolute

    # An existing key is only an error if nothing else is wrong: kvapp looks at it last.
    return [
        (restore, 6),
        (lambda: [b"RESTORE", key(), b"0", choice(VALUES)], 2),
        (lambda: [b"RESTORE", key(), b"0", choice([changed(), b"", b"x"]), b"REPLACE"], 1),
        (lambda: [b"RESTORE", key(), make.span(), VALUES[0], b"REPLACE"] + make.options(
            [lambda: [b"IDLETIME", make.integer()], lambda: [b"FREQ", make.integer()],
             lambda: [b"ABSTTL"], lambda: [b"X"]]), 2),
        (lambda: [b"DUMP", key()], 1),
        (lambda: [b"OBJECT", choice([b"ENCODING", b"REFCOUNT", b"FREQ", b"X"]), key()], 2),
    ]


def waiting(_make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    return []


def scripts(make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    # One for each type, so that it is as usual as the scripts of other types.
    return [(b"restore", lambda: [COPY, b"2", make.any_key(), make.any_key(), b"0"])] * 5
