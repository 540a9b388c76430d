"""Random requests for bitmaps and HyperLogLogs; see random_requests.py."""

from vocabulary import COUNTERS

KEYS = [b"a", b"b", b"key:1"]
SHARE = 0.5
SCAN = None
READ = [b"GET"]
COMMANDS = [word.encode() for word in (
    "bitcount bitfield bitfield_ro bitop bitpos getbit setbit pfadd pfcount pfmerge").split()]
TYPES = [b"u1", b"u4", b"u8", b"u16", b"u63", b"i1", b"i5", b"i8", b"i32", b"i64"]
WRONG_TYPES = [b"u64", b"i65", b"u0", b"x8", b"u", b"", b"8", b"U8", b"i-1", b"u8 "]
FIELDS = [b"GET", b"SET", b"SET", b"INCRBY", b"INCRBY", b"INCRBY"]


def requests(make):
    """
    Returns pairs: a function that makes a request, and its weight. The first two add elements.
    """
    choice, several = make.random.choice, make.several

    def key():
        return make.key(KEYS)

    def bit():
        """Returns the position of a bit, which is seldom far away or wrong."""
        if make.random.random() < 0.9:
            return b"%d" % make.random.randrange(200)
        return choice([b"8388607", b"8388608", b"4294967296", make.integer()])

    def position():
        return choice([b"0", b"1", b"-1", b"5", b"-9", b"17", make.index()])

    def ends():
        """Returns a range."""
        if make.random.random() < 0.1:
            return [position(), position(), b"x"]
        return [position(), position()] + choice([[], [], [b"BYTE"], [b"BIT"], [b"bit"]])

    def field():
        """Returns a part of a BITFIELD."""
        if make.random.random() < 0.25:
            return [b"OVERFLOW", choice([b"WRAP", b"SAT", b"FAIL", b"sat", b"x"])]
        verb = choice(FIELDS)
        words = [verb, choice(TYPES if make.random.random() < 0.97 else WRONG_TYPES),
                 choice([b"#%d" % make.random.randrange(12), b"%d" % make.random.randrange(200),
                         choice([b"#x", b"#-1", b"#", b"-1", b"8388608", b"#9000000"])])]
        number = make.integer()
        while verb == b"SET" and number.startswith(b"-922337203685477"):
            number = make.integer()  # With OVERFLOW SAT, Redis stores the largest number for it.
        return words if verb == b"GET" else words + [number]

    def fields():
        words = [word for _ in range(make.random.randrange(5)) for word in field()]
        return words if make.random.random() < 0.97 else words[:-1]

    def counters():
        return several(lambda: choice(COUNTERS), 3)

    return [
        (lambda: [b"SETBIT", key(), bit(), choice([b"0", b"1", b"1", make.integer()])], 8),
        (lambda: [b"PFADD", choice(COUNTERS)] + make.many(), 3),
        (lambda: [b"GETBIT", key(), bit()], 3),
        (lambda: [b"BITCOUNT", key()] + choice(
            [[], [b"0"], ends(), ends()]), 6),
        (lambda: [b"BITPOS", key(), choice([b"0", b"1", b"1", make.integer()])] + choice(
            [[], [position()], ends(), ends()]), 8),
        (lambda: [b"BITOP", choice([b"AND", b"OR", b"XOR", b"NOT", b"or", b"x"]), key()] +
         several(key, 3), 6),
        (lambda: [b"BITFIELD", key()] + fields(), 10),
        (lambda: [b"BITFIELD_RO", key()] + choice([fields(), [b"GET", choice(TYPES), bit()]]), 3),
        (lambda: [b"PFADD", choice(COUNTERS)] + make.elements()[:make.random.randrange(9)], 4),
        (lambda: [b"PFCOUNT", choice(COUNTERS)] + counters(), 4),
        (lambda: [b"PFMERGE", choice(COUNTERS)] + counters(), 3),
        (lambda: [b"GET", choice(COUNTERS)], 2),
    ]


def waiting(_make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    return []


def scripts(_make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    return []
