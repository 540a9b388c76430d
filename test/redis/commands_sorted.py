"""Random requests for sorted sets; see random_requests.py."""

from commands_script import RANDOM_ELEMENTS, RANDOM_PAIRS
from vocabulary import LEX_KEY

KEYS = [b"sorted:1", b"sorted:1", b"sorted:2", b"{t}x"]
SHARE = 2.0
SCAN = b"ZSCAN"
READ = [b"ZRANGE", b"0", b"-1", b"WITHSCORES"]  # everything in a key, which is the second word
COMMANDS = [word.encode() for word in (
    "zadd zincrby zrem zcard zscore zmscore zcount zlexcount zrank zrevrank zrange zrangestore "
    "zrevrange zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex zremrangebyrank "
    "zremrangebyscore zremrangebylex zpopmin zpopmax zmpop zrandmember zunion zunionstore zinter "
    "zinterstore zintercard zdiff zdiffstore zscan bzpopmin bzpopmax bzmpop").split()]
SCORES = [b"0", b"1", b"2", b"3", b"1.5", b"-1", b"-inf", b"+inf", b"10", b"1e3"]
LEX_BOUNDS = [b"-", b"+", b"[", b"(", b"[x", b"(x", b"[1", b"(2", b"[word", b"(e1", b"[e5",
              b"[\xff"]


def value_of(score):
    """Returns a number for sorting, also for words that are no numbers."""
    try:
        return float(score) if score != b"nan" else 0
    except ValueError:
        return 0


def lex_order(bound):
    return b"" if bound == b"-" else b"\xff" * 2 if bound == b"+" else bound[1:]


class Maker:
    """Makes the words of requests for sorted sets."""

    def __init__(self, make):
        self.make, self.choice = make, make.random.choice

    def key(self):
        return self.make.key(KEYS)

    def keys(self, most=3):
        return self.make.keys(KEYS, most)

    def seldom(self, words):
        return words if self.make.random.random() < 0.2 else []

    def score(self):
        if self.make.random.random() < 0.8:
            return self.choice(SCORES)
        return self.make.number()

    def bounds(self):
        """Returns the ends of a range of scores, which mostly is not empty."""
        if self.make.random.random() < 0.3:
            return [b"-inf", b"+inf"]
        ends = [self.score(), self.score()]
        if self.make.random.random() < 0.7:
            ends.sort(key=value_of)
        return [(b"(" if self.make.random.random() < 0.3 else b"") + end for end in ends]

    def lex_bounds(self):
        if self.make.random.random() < 0.3:
            return [b"-", b"+"]
        if self.make.random.random() < 0.08:
            return [self.choice([b"x", b"", b"+inf", b"--"]), self.choice(LEX_BOUNDS)]
        return sorted([self.choice(LEX_BOUNDS), self.choice(LEX_BOUNDS)], key=lex_order)

    def scores(self, elements):
        return [word for element in elements for word in (self.score(), element)]

    def add_options(self):
        return self.make.options([lambda: [b"NX"], lambda: [b"XX"], lambda: [b"GT"],
                                  lambda: [b"LT"], lambda: [b"CH"], lambda: [b"CH"]], 0.45)

    def limit(self):
        if self.make.random.random() < 0.6:
            return []
        return [b"LIMIT", self.choice([b"0", b"0", b"1", b"2", self.make.index()]),
                self.choice([b"1", b"2", b"10", b"-1", self.make.index()])]

    def with_scores(self):
        return self.choice([[], [b"WITHSCORES"], [b"withscores"]])

    def shuffled(self, *options):
        options = list(options)
        self.make.random.shuffle(options)
        return sum(options, [])

    def range(self):
        """Returns the words of a ZRANGE by index or score: a key with the ends, and options."""
        reverse = self.choice([[], [b"REV"]])
        if self.make.random.random() < 0.4:
            return [self.key()] + self.make.ends(), [reverse, self.seldom(self.limit())]
        ends = self.bounds()
        return [self.key()] + ends[::-1 if reverse else 1], [[b"BYSCORE"], reverse, self.limit()]

    def lex_range(self):
        """The same for a range of elements."""
        reverse, ends = self.choice([[], [b"REV"]]), self.lex_bounds()
        return [LEX_KEY] + ends[::-1 if reverse else 1], [[b"BYLEX"], reverse, self.limit()]

    def any_range(self, more):
        """Returns the words of ZRANGE after its name."""
        words, options = self.lex_range() if self.make.random.random() < 0.25 else self.range()
        return words + self.shuffled(*options, more)

    def combined(self, more):
        """Returns the words that ZUNION and ZINTER have in common."""
        keys, options = self.keys(), [more]
        if self.make.random.random() < 0.4:
            weights = [self.score() for _ in keys]
            options.append([b"WEIGHTS"] + weights + self.seldom(self.seldom([b"1"])))
        if self.make.random.random() < 0.4:
            options.append([b"AGGREGATE", self.choice([b"SUM", b"MIN", b"MAX", b"max", b"x"])])
        return self.make.numbered(keys) + self.shuffled(*options)


def requests(make):
    """
    Returns pairs: a function that makes a request, and its weight. The first two add elements.
    """
    the = Maker(make)
    choice, key, keys, element = make.random.choice, the.key, the.keys, make.element
    several, count = make.several, make.count
    return [
        (lambda: [b"ZADD", key()] + the.scores(make.elements()), 12),
        (lambda: [b"ZADD", key()] + the.scores(make.many()), 2),
        (lambda: [b"ZADD", key()] + the.add_options() + the.scores(several(element)), 12),
        (lambda: [b"ZADD", key()] + the.add_options() + [b"INCR", the.score(), element()], 4),
        (lambda: [b"ZINCRBY", key(), the.score(), element()], 5),
        (lambda: [b"ZREM", key()] + several(element), 4),
        (lambda: [b"ZREM", key()] + make.many(), 0.5),
        (lambda: [b"ZCARD", key()], 3),
        (lambda: [b"ZSCORE", key(), element()], 5),
        (lambda: [b"ZMSCORE", key()] + several(element), 3),
        (lambda: [choice([b"ZRANK", b"ZREVRANK"]), key(), element()], 12),
        (lambda: [b"ZCOUNT", key()] + the.bounds(), 6),
        (lambda: [b"ZRANGE"] + the.any_range(the.with_scores()), 12),
        (lambda: [b"ZRANGESTORE", key()] + the.any_range(the.seldom(the.with_scores())), 6),
        (lambda: [b"ZREVRANGE", key()] + make.ends() + the.with_scores(), 4),
        (lambda: [b"ZRANGEBYSCORE", key()] + the.bounds() +
         the.shuffled(the.with_scores(), the.limit()), 6),
        (lambda: [b"ZREVRANGEBYSCORE", key()] + the.bounds()[::-1] +
         the.shuffled(the.with_scores(), the.limit()), 6),
        (lambda: [b"ZREMRANGEBYRANK", key()] + choice(
            [[b"0", b"0"], [b"-1", b"-1"], [b"1", b"2"], [make.index(), make.index()]]), 4),
        (lambda: [b"ZREMRANGEBYSCORE", key()] + the.bounds(), 3),
        (lambda: [choice([b"ZPOPMIN", b"ZPOPMAX"]), key()], 3),
        (lambda: [choice([b"ZPOPMIN", b"ZPOPMAX"]), key(), count()], 4),
        (lambda: [b"ZMPOP"] + make.numbered(keys()) + pop_options(make), 4),
        (lambda: [b"ZRANDMEMBER", key()], 2),
        (lambda: [b"ZRANDMEMBER", key(), count()] + the.with_scores(), 4),
        (lambda: [choice([b"ZUNION", b"ZINTER"])] + the.combined(the.with_scores()), 12),
        (lambda: [choice([b"ZUNIONSTORE", b"ZINTERSTORE"]), key()] +
         the.combined(the.seldom(the.with_scores())), 8),
        (lambda: [b"ZDIFF"] + make.numbered(keys()) + the.with_scores(), 6),
        (lambda: [b"ZDIFFSTORE", key()] + make.numbered(keys()), 4),
        (lambda: [b"ZINTERCARD"] + make.numbered(keys()) + choice(
            [[], [b"LIMIT", count()], [b"LIMIT", b"2"], [b"LIMIT"]]), 6),
        (lambda: [b"ZSCAN", key(), make.cursor()] + make.page_options(), 3),
    ] + lex_requests(make, the)


def lex_requests(make, the):
    """The same for ranges of elements, which need a key whose elements have equal scores."""
    choice, several, element = make.random.choice, make.several, make.element

    def zeros(elements):
        return [word for element in elements for word in (b"0", element)]

    return [
        (lambda: [b"ZADD", LEX_KEY] + zeros(make.elements()), 5),
        (lambda: [b"ZADD", LEX_KEY] + zeros(make.many()), 0.5),
        (lambda: [b"ZREM", LEX_KEY] + several(element), 1),
        (lambda: choice([[b"SET", LEX_KEY, b"1"]] + [[b"DEL", LEX_KEY]] * 5), 1),
        (lambda: [b"ZLEXCOUNT", LEX_KEY] + the.lex_bounds(), 4),
        (lambda: [b"ZRANGEBYLEX", LEX_KEY] + the.lex_bounds() + the.limit(), 4),
        (lambda: [b"ZREVRANGEBYLEX", LEX_KEY] + the.lex_bounds()[::-1] + the.limit(), 4),
        (lambda: [b"ZREMRANGEBYLEX", LEX_KEY] + the.lex_bounds(), 3),
    ]


def pop_options(make):
    """Returns the end of ZMPOP: which elements, and how many."""
    return [make.random.choice([b"MIN", b"MAX", b"min", b"Max"])] + make.random.choice(
        [[]] * 5 + [[b"COUNT", make.count()], [b"COUNT", b"2"]] * 2 + [[b"COUNT"], [b"x"]])


def waiting(make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    keys = Maker(make).keys
    return [
        (b"bzpopmin", lambda: [b"BZPOPMIN"] + keys() + [make.timeout()]),
        (b"bzpopmax", lambda: [b"BZPOPMAX"] + keys() + [make.timeout()]),
        (b"bzmpop", lambda: [b"BZMPOP", make.timeout()] + make.numbered(keys()) +
         pop_options(make)),
    ]


def scripts(make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    def start(program):
        return [program, b"1", make.key(KEYS), b"ZRANDMEMBER", make.count()]
    return [
        (b"zrandmember", lambda: start(RANDOM_ELEMENTS) + [b"ZSCORE"]),
        (b"zrandmember", lambda: start(RANDOM_PAIRS) + [b"ZSCORE", b"WITHSCORES"]),
    ]
