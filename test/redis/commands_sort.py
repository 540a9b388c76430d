"""Random requests to sort lists, sets and sorted sets; see random_requests.py."""

from vocabulary import NUMBERS_KEY, WEIGHT_KEYS

KEYS = [b"list:1", b"set:1", b"sorted:1", NUMBERS_KEY, NUMBERS_KEY]
SHARE = 0.3
SCAN = None
READ = None
COMMANDS = [b"sort", b"sort_ro"]
# After any number that was too large, Redis's SORT fails until another one was read.
NO_RANGE_ERROR = [b"INCRBYFLOAT", b"none", b"x"]
PATTERNS = [b"w:*", b"w:*", b"w:*", b"key:*", b"key:*->n1", b"w:*->x", b"*", b"w:1"]
NUMBERS = [b"1", b"2", b"3", b"10", b"-5", b"3.5", b"0", b"-0", b"1e3", b"inf", b"-inf", b"02"]

# Sorts the elements of a set by their texts. Redis compares these up to a zero byte.
SORT_WITHOUT_ZEROS = b"""for _, element in ipairs(redis.pcall('SMEMBERS', KEYS[1])) do
    if element:find('%z') then redis.call('SREM', KEYS[1], element) end
end
return redis.call('SORT', KEYS[1], 'BY', 'nosort', unpack(ARGV))"""


def requests(make):
    """
    Returns pairs: a function that makes a request, and its weight. The first two add elements.
    """
    choice, several = make.random.choice, make.several

    def key():
        return make.key(KEYS)

    def number():
        return make.number() if make.random.random() < 0.02 else choice(NUMBERS)

    def numbers():
        return several(number, 12)

    def scores():
        return [word for each in numbers() for word in (number(), each)]

    def weights():
        return [word for name in several(lambda: choice(WEIGHT_KEYS))
                for word in (name, choice([number(), make.element()]))]

    def limit():
        return [b"LIMIT", choice([b"0", b"1", b"2", b"-1", make.index()]),
                choice([b"2", b"5", b"-1", b"100", make.index()])]

    def options():
        return make.options([
            lambda: [b"BY", choice(PATTERNS + [b"nosort", b"NoSort"])], limit,
            lambda: [b"GET", choice(PATTERNS + [b"#", b"#"])],
            lambda: choice([[b"ASC"], [b"DESC"], [b"desc"]]), lambda: [b"ALPHA"]], 0.7)

    def by_texts():
        pattern = choice(PATTERNS)
        return [b"BY", pattern, b"GET", pattern, b"ALPHA"] + choice([[], limit(), [b"DESC"]])

    return [
        (lambda: [b"RPUSH", NUMBERS_KEY] + numbers(), 4),
        (lambda: [b"MSET"] + weights(), 5),
        (lambda: [b"SADD", NUMBERS_KEY] + numbers(), 2),
        (lambda: [b"ZADD", NUMBERS_KEY] + scores(), 2),
        (lambda: [b"DEL", choice(WEIGHT_KEYS + [NUMBERS_KEY] * 4)], 2),
        (lambda: [choice([b"SORT", b"SORT_RO"]), key()] + options(), 12),
        (lambda: [choice([b"SORT", b"SORT_RO"]), key()] + by_texts(), 5),
        (lambda: [choice([b"SORT", b"SORT", b"SORT", b"SORT_RO"]), key()] + options() +
         [b"STORE", make.any_key()], 5),
    ]


def waiting(_make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    return []


def scripts(make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    return [
        (b"sort", lambda: [SORT_WITHOUT_ZEROS, b"1", make.key(KEYS)] +
         make.random.choice([[], [b"DESC"], [b"LIMIT", b"1", b"2"], [b"GET", b"#"]])),
    ]


class Options:
    """The options of a SORT: patterns, and whether there are others."""

    def __init__(self, words):
        self.patterns, self.columns, self.alpha, self.limit = [], [], False, False
        at = 2
        while at < len(words):
            name = words[at].lower()
            if name == b"by":
                self.patterns += words[at + 1:at + 2]
            elif name == b"get":
                self.columns += words[at + 1:at + 2]
            self.alpha = self.alpha or name == b"alpha"
            self.limit = self.limit or name == b"limit"
            at += {b"by": 2, b"get": 2, b"store": 2, b"limit": 3}.get(name, 1)

    def is_unsorted(self):
        """Whether sets keep their order. One such pattern counts, even if another one follows."""
        return any(b"*" not in pattern for pattern in self.patterns)

    def is_by_text(self):
        """Whether a script that sorts a set gets its elements in the order of their texts."""
        return self.alpha or self.is_unsorted()

    def has_ties(self):
        """Whether Redis may leave elements in any order, because their texts are equal."""
        return self.alpha and self.patterns and self.columns != self.patterns[-1:]
