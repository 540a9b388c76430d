"""
Random requests for streams; see random_requests.py. The ids of new entries are written out, since
the two servers would choose different ones. Idle times are compared with 0 or with days.
"""

KEYS = [b"stream:1", b"stream:1", b"stream:2"]
SHARE = 0.8
SCAN = None
READ = [b"XRANGE", b"-", b"+"]  # everything in a key, which is the second word
COMMANDS = [word.encode() for word in (
    "xadd xlen xrange xrevrange xdel xtrim xsetid xread xgroup xreadgroup xack xpending xclaim "
    "xautoclaim xinfo").split()]
DAYS = b"500000000"  # milliseconds
WRONG_IDS = [b"x", b"", b"-", b"+", b"$", b">", b"*", b"1-", b"-1", b"1-x", b"1-1-1", b"(1-1",
             b"18446744073709551616", b"1-18446744073709551616", b"07-007", b"+5", b"1" * 200]
EDGE_IDS = [b"0", b"0-0", b"0-1", b"9-18446744073709551615"]
# A longer time between entries changes what a rough trim finds.
FAR_IDS = [b"18446744073709551615", b"18446744073709551615-18446744073709551615"]
GROUPS = [b"g"] * 12 + [b"h", b"", b"two words"]
CONSUMERS = [b"c1"] * 4 + [b"c2", b"c3", b""]


class Maker:
    """Makes the words of requests for streams."""

    def __init__(self, make):
        self.make, self.random, self.choice = make, make.random, make.random.choice

    def key(self):
        return self.make.key(KEYS)

    def group(self):
        return self.choice(GROUPS)

    def consumer(self):
        return self.choice(CONSUMERS)

    def id(self, edges=tuple(EDGE_IDS + FAR_IDS)):
        """Returns an id that may exist."""
        how = self.random.random()
        if how < 0.04:
            return self.choice(WRONG_IDS)
        if how < 0.08:
            return self.choice(edges)
        if how < 0.2:
            return b"%d" % self.random.randrange(1, 7)
        if how < 0.7:  # The most usual ones.
            return b"6-%d" % self.random.randrange(4)
        return b"%d-%d" % (self.random.randrange(1, 7), self.random.randrange(0, 9))

    def new_id(self):
        """Returns the id of a new entry, seldom a large one, after which few others fit."""
        how = self.random.random()
        if how < 0.05:
            return self.choice([word for word in WRONG_IDS if word != b"*"])
        if how < 0.051:
            return self.choice(EDGE_IDS)
        if how < 0.9:
            return b"%d-*" % self.choice([1, 2, 3, 4, 5, 6, 6, 6])
        return self.id(EDGE_IDS)

    def bound(self, usual):
        how = self.random.random()
        if how < 0.4:
            return usual
        return (b"(" if how < 0.55 else b"") + self.id()

    def fields(self):
        if self.random.random() < 0.6:
            return [b"name", self.make.element()]
        return [word for name in self.make.several(lambda: self.choice([b"name", b"x", b""]), 3)
                for word in (name, self.make.element())]

    def count(self):
        return self.make.options([lambda: [b"COUNT", self.choice([b"1", b"2", b"3", b"0", b"-1",
                                                                  b"x", b"50"])]], 0.4)

    def trim(self):
        """
        Returns options that trim. Redis and kvapp end their blocks at different places; in Redis
        a deleted entry still ends its block.
        """
        sign = self.choice([[], [], [b"="], [b"~"]])
        threshold = self.choice([[b"MAXLEN"] + sign + [self.choice(
            [b"0", b"5", b"20", b"90", b"-1", b"x", b"1000"])], [b"MINID"] + sign + [
                self.choice(FAR_IDS) if sign == [b"~"] else self.id()]])
        count = self.choice([b"0", b"3", b"100", b"-1", b"x"])
        limit = self.choice([[b"LIMIT", count], [], [], []])
        return threshold + limit

    def streams(self, new):
        """Returns keys and ids."""
        keys = self.make.several(self.key, 2)
        keys = [key for at, key in enumerate(keys) if key not in keys[:at]]
        ids = [new if self.random.random() < 0.6 else self.id() for _ in keys]
        return [b"STREAMS"] + keys + ids + (ids[:1] if self.random.random() < 0.02 else [])

    def claim_options(self):
        return self.make.options([
            lambda: [b"JUSTID"], lambda: [b"FORCE"], lambda: [b"IDLE", self.choice(
                [b"0", b"1000000000", b"x"])], lambda: [b"RETRYCOUNT", self.choice([b"0", b"7"])],
            lambda: [b"LASTID", self.id()], lambda: [b"TIME", b"1000000000"], lambda: [b"x"]], 0.4)

    def idle(self):
        return self.choice([b"0", b"0", DAYS, b"-1", b"x"])


def requests(make):
    """
    Returns pairs: a function that makes a request, and its weight. The first two add elements and
    groups.
    """
    the = Maker(make)
    choice, key, group, consumer = make.random.choice, the.key, the.group, the.consumer
    several, one = make.several, the.id
    return [
        (lambda: [b"XADD", key(), the.new_id()] + the.fields(), 14),
        (lambda: [b"XGROUP", b"CREATE", key(), group(), b"0", b"MKSTREAM"], 8),
        (lambda: [b"XADD", key(), b"6-*"] + the.fields(), 14),
        (lambda: [b"XADD", key()] + make.options([the.trim, lambda: [b"NOMKSTREAM"]]) +
         [the.new_id()] + the.fields(), 4),
        (lambda: [b"XLEN", key()], 3),
        (lambda: [b"XRANGE", key(), the.bound(b"-"), the.bound(b"+")] + the.count(), 6),
        (lambda: [b"XREVRANGE", key(), the.bound(b"+"), the.bound(b"-")] + the.count(), 6),
        (lambda: [b"XDEL", key()] + several(one), 5),
        (lambda: [b"XTRIM", key()] + the.trim(), 2),
        (lambda: [b"XSETID", key(), one()] + make.options(
            [lambda: [b"ENTRIESADDED", make.count()], lambda: [b"MAXDELETEDID", one()]], 0.3), 1),
        (lambda: [b"XREAD"] + the.count() + the.streams(b"$"), 6),
        (lambda: [b"XGROUP", b"CREATE", key(), group(), choice([b"0", b"$", one()])] + make.options(
            [lambda: [b"MKSTREAM"], lambda: [b"ENTRIESREAD", make.count()]], 0.4), 6),
        (lambda: [b"XGROUP", b"SETID", key(), group(), choice([b"0", b"$", one()])] + make.options(
            [lambda: [b"ENTRIESREAD", make.count()]], 0.3), 2),
        (lambda: [b"XGROUP", b"CREATECONSUMER", key(), group(), consumer()], 2),
        (lambda: [b"XGROUP", b"DELCONSUMER", key(), group(), consumer()], 1),
        (lambda: [b"XGROUP", b"DESTROY", key(), group()], 0.5),
        (lambda: [b"XREADGROUP", b"GROUP", group(), consumer()] + the.count() +
         choice([[], [], [b"NOACK"]]) + the.streams(b">"), 16),
        (lambda: [b"XACK", key(), group()] + several(one), 9),
        (lambda: [b"XPENDING", key(), group()], 4),
        (lambda: [b"XPENDING", key(), group()] + choice([[], [], [b"IDLE", the.idle()]]) +
         [the.bound(b"-"), the.bound(b"+"), choice([b"10", b"2", b"0", b"-1"])] +
         choice([[], [consumer()]]), 6),
        (lambda: [b"XCLAIM", key(), group(), consumer(), the.idle()] + several(one) +
         the.claim_options(), 8),
        (lambda: [b"XAUTOCLAIM", key(), group(), consumer(), the.idle(), choice([b"0", one()])] +
         the.count() + choice([[], [b"JUSTID"]]), 4),
        (lambda: [b"XINFO", b"STREAM", key()], 4),
        (lambda: [b"XINFO", b"STREAM", key(), b"FULL"] + the.count(), 4),
        (lambda: [b"XINFO", b"GROUPS", key()], 6),
        (lambda: [b"XINFO", b"CONSUMERS", key(), group()], 3),
    ]


def waiting(make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    the = Maker(make)

    def block():
        return [b"BLOCK", make.random.choice([b"1", b"5", b"5", b"-1", b"x"])]
    return [
        (b"xread", lambda: [b"XREAD"] + block() + the.streams(b"$")),
        (b"xreadgroup", lambda: [b"XREADGROUP", b"GROUP", the.group(), the.consumer()] + block() +
         the.streams(b">")),
    ]


def scripts(_make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    return []


def with_short_waits(words):
    """Returns the words of an XREAD that waits for some milliseconds at most."""
    words = list(words)
    for place in range(1, len(words)):
        is_time = words[place - 1].lower() == b"block" and words[place].isdigit()
        if is_time and not 0 < int(words[place]) < 6:
            words[place] = b"5"
    return words


# ---- replies with times ----

def without_times(words, reply):
    """Returns a parsed reply without what depends on the time or on how entries are stored."""
    name = words[0].lower()
    if name == b"xpending" and isinstance(reply, list) and len(words) > 3:
        return [entry[:2] + [entry[2] // 10000000] + entry[3:] for entry in reply]
    if name == b"xinfo":
        return strip(reply)
    return without_idle_times(reply) if name == b"xreadgroup" else reply


def without_idle_times(reply: object) -> object:
    """With CLAIM, an entry has its id, its fields, its idle time and its deliveries."""
    if not isinstance(reply, (list, tuple)):
        return reply
    if len(reply) == 4 and isinstance(reply[2], int):
        return [*reply[:2], reply[2] // 10000000, reply[3]]
    return [without_idle_times(each) for each in reply]


def strip(reply):
    """Removes the values of these fields, and large numbers, which are times."""
    if isinstance(reply, int):
        return 0 if reply > 1000000000 else reply
    if not isinstance(reply, (list, tuple)):
        return reply
    stripped, before = [], None
    for each in reply:
        is_unlike = before in (b"idle", b"radix-tree-nodes", b"radix-tree-keys") or \
            before == b"inactive" and each != -1
        stripped.append(None if is_unlike else strip(each))
        before = each if isinstance(each, bytes) else None
    return stripped
