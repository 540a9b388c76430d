"""Random words of requests: keys, numbers, elements, times and patterns, right and wrong."""

# The first keys are mostly strings. Each type has keys of its own, and shares some of them.
STRINGS = [b"a", b"b", b"c", b"key:1", b"key:2", b"{t}x", b"\r\n\x00\xff", b"k" * 200]
NUMBERS_KEY = b"numbers"  # a collection of numbers, for SORT
KEYS = STRINGS + [b"hash", b"set:1", b"set:2", b"sorted:1", b"sorted:2", b"list:1", b"list:2",
                  b"stream:1", b"stream:2", NUMBERS_KEY]
# Only for WATCH of a missing key; no other request writes it.
ABSENT_KEY = b"absent"
# A sorted set whose elements all have the score 0. Redis returns anything for a range of elements
# with other scores.
LEX_KEY = b"lex"
# HyperLogLogs. Nothing else may write them: no two servers agree about damaged ones.
COUNTERS = [b"count:1", b"count:2"]
# Points on the earth. Nothing else may write them: a search with COUNT chooses any of the members
# with equal distances.
POINT_KEYS = [b"geo:1", b"geo:2"]
# Distances that searches store. Nothing else may write them, since their last digits may differ.
DISTANCES_KEY = b"distances"
# Strings that SORT looks up for elements.
WEIGHT_KEYS = [b"w:1", b"w:2", b"w:3", b"w:x", b"w:y"]
EVERY_KEY = KEYS + WEIGHT_KEYS + COUNTERS + POINT_KEYS + [DISTANCES_KEY, ABSENT_KEY, LEX_KEY]
INTEGERS = [b"0", b"1", b"-1", b"10", b"41", b"-17", b"9223372036854775807",
            b"-9223372036854775808", b"9223372036854775806", b"1000000000000"]
NO_INTEGERS = [b"", b"x", b"1.5", b" 1", b"1 ", b"01", b"+1", b"-0", b"0x10", b"1e3", b"--1", b"-",
               b"9223372036854775808", b"-9223372036854775809", b"99999999999999999999999",
               b"1\x00"]
FLOATS = [b"1.5", b"-2.25", b"3.0e3", b"0.1", b"1e-5", b"5.0e10", b"123456789.123", b"inf",
          b"-inf", b"nan", b"+1.5", b".5", b"5.", b" 1.5", b"1.5 ", b"0x1p3", b"1e400", b"1e5000",
          b"3.14159265358979323846", b"-0", b"1e17", b"1e18", b"0.1e-20", b"infinity", b"1_0"]
TEXTS = [b"", b"hello", b"Hello World", b"with\r\nlines\r\n", b"\x00\x01\xfe\xff", b"ohmytext",
         b"mynewtext", b"abc" * 40, b"+OK\r\n", b"$-1\r\n", b"12345678901234567890"]
# Elements of collections, and fields of hashes. Larger ones change how both servers store them.
ELEMENTS = [b"x", b"1", b"2", b"y", b"", b"3", b"10", b"-5", b"3.5", b"word", b"two words", b"\r\n",
            b"\x00\xff"]
LARGE = [b"l" * 64, b"l" * 65, b"large" * 300, b"L" * 9000]
ABSOLUTE_S = [4102444800, 4102444801, 9999999999, 33000000000]
PAST_S = [1, 2, 1000000000, 0, -1, -1000000000]
PATTERNS = [b"*", b"a", b"?", b"key:*", b"key:?", b"[ab]", b"[^a]", b"[a-c]", b"[c-a]", b"\\a",
            b"k*k", b"**", b"*\r\n*", b"[", b"[a", b"[^", b"\\", b"", b"*:1", b"*[12]", b"k?y:1",
            b"[\\a]", b"{t}*", b"nosuch*", b"[]", b"a[]"]
INDEXES = [0, 1, 2, 3, 5, 10, -1, -2, -3, -10, 100, -100, 2147483648, 9223372036854775807]
LONG = 10_000_000  # seconds or milliseconds, longer than any run


def cased(random, word):
    """Returns the word with random upper and lower case."""
    how = random.randrange(6)
    if how == 0:
        return word.lower()
    if how == 1:
        return bytes(random.choice((letter, letter ^ 0x20)) if chr(letter).isalpha() else letter
                     for letter in word)
    return word.upper()


class Words:
    """Makes random words."""

    def __init__(self, random):
        self.random = random
        self.focus = None  # a key that is more usual than others, for a while

    def key(self, usual=None):
        """Returns one of the usual keys (default: those of strings), or sometimes any one."""
        if self.focus and self.random.random() < 0.85:
            return self.focus
        return self.random.choice((usual or STRINGS) if self.random.random() < 0.9 else KEYS)

    def keys(self, usual, most=3):
        """Returns some keys, which are mostly different."""
        others = [self.random.choice(usual if self.random.random() < 0.95 else KEYS)
                  for _ in range(self.random.randrange(most))]
        return [self.key(usual)] + others

    def any_key(self):
        return self.random.choice(KEYS)

    def numbered(self, keys):
        """Returns the keys after their number, which is seldom wrong."""
        count = b"%d" % len(keys) if self.random.random() < 0.95 else self.count()
        return [count] + keys

    def several(self, function, most=5):
        return [function() for _ in range(self.random.randrange(1, most + 1))]

    def integer(self):
        if self.random.random() < 0.12:
            return self.random.choice(NO_INTEGERS)
        if self.random.random() < 0.4:
            return b"%d" % self.random.randrange(-1000, 1000)
        return self.random.choice(INTEGERS)

    def number(self):
        return self.random.choice(FLOATS) if self.random.random() < 0.5 else self.integer()

    def value(self):
        how = self.random.randrange(20)
        if how < 7:
            return self.integer()
        if how < 10:
            return self.random.choice(FLOATS)
        if how < 17:
            return self.random.choice(TEXTS)
        if how < 19:
            return self.random.randbytes(self.random.randrange(1, 60))
        return bytes(self.random.choices(b"abcd", k=self.random.randrange(100, 600)))

    def element(self):
        how = self.random.random()
        if how < 0.75:
            return self.random.choice(ELEMENTS[:3] if how < 0.55 else ELEMENTS)
        if how < 0.87:
            return self.random.choice([b"%d", b"e%d"]) % self.random.randrange(200)
        return self.random.choice(LARGE) if how < 0.9 else self.value()

    def elements(self):
        """Returns elements for a collection, so that others are often found in it."""
        found = self.several(self.element, 9)
        if self.random.random() < 0.6:
            found += ELEMENTS[:3]
            self.random.shuffle(found)
        return found

    def many(self):
        """Returns tens or hundreds of elements, in random order."""
        form, first = self.random.choice([b"%d", b"e%d"]), self.random.randrange(20)
        count = self.random.choice([20, 50, 130, 130, 200, 600])
        elements = [form % number for number in range(first, first + count)]
        self.random.shuffle(elements)
        return elements

    def count(self):
        """Returns how many elements a command is to take."""
        how = self.random.random()
        if how < 0.1:
            return self.integer()
        return b"%d" % (self.random.randrange(1, 20) if how < 0.8 else self.random.randrange(-9, 1))

    def index(self):
        if self.random.random() < 0.05:
            return self.random.choice(NO_INTEGERS)
        return b"%d" % self.random.choice(INDEXES)

    def ends(self):
        """Returns two indexes, between which there mostly are elements."""
        if self.random.random() < 0.6:
            return self.random.choice([[b"0", b"-1"], [b"0", b"2"], [b"1", b"-1"], [b"-3", b"-1"],
                                       [b"-100", b"100"], [b"0", b"0"]])
        return [self.index(), self.index()]

    def pattern(self):
        return self.random.choice(PATTERNS)

    def wrong_time(self):
        return self.random.choice(NO_INTEGERS + [b"0", b"-5", b"9223372036854775807",
                                                 b"9223372036854775", b"-9223372036854775808",
                                                 b"9223372036854776"])

    def span(self):
        """Returns a time to live, in seconds or milliseconds: a long one, or a wrong one."""
        if self.random.random() < 0.12:
            return self.wrong_time()
        return b"%d" % self.random.randrange(LONG, 100 * LONG)

    def timeout(self):
        """Returns a time to wait in seconds: a very short one, or a wrong one."""
        if self.random.random() < 0.9:
            return self.random.choice([b"0.001", b"0.01", b"1e-3"])
        return self.random.choice(NO_INTEGERS + FLOATS + [b"-1"])

    def moment(self, unit):
        """Returns a time in seconds (1) or milliseconds (1000) since 1970, or a wrong one."""
        how = self.random.random()
        if how < 0.1:
            return self.wrong_time()
        seconds = self.random.choice(PAST_S if how < 0.25 else ABSOLUTE_S)
        return b"%d" % (seconds * unit + (self.random.choice((0, 1, 499, 500)) if unit > 1 else 0))

    def cursor(self):
        return self.random.choice([b"0", b"0", b"0", b"x", b"1x"])

    def options(self, choices, chance=0.5):
        """Returns the words of some choices, each of which is a function."""
        words = []
        while self.random.random() < chance:
            words += self.random.choice(choices)()
        return words

    def page_options(self):
        """Returns options that all commands of the SCAN family have."""
        return self.options([
            lambda: [b"MATCH", self.pattern()],
            lambda: [b"COUNT", self.random.choice([b"1", b"5", b"100", b"1000", b"0", b"-1", b"x"])]
        ])
