"""Random requests for lists; see random_requests.py."""

KEYS = [b"list:1", b"list:1", b"list:2", b"c"]
SHARE = 1.0
SCAN = None
READ = [b"LRANGE", b"0", b"-1"]  # everything in a key, which is the second word
COMMANDS = [word.encode() for word in (
    "lpush rpush lpushx rpushx lpop rpop llen lrange lindex lset linsert lrem ltrim lpos lmove "
    "rpoplpush lmpop blpop brpop blmove brpoplpush blmpop").split()]
SIDES = [b"LEFT", b"RIGHT", b"left", b"Right"]


def requests(make):
    """
    Returns pairs: a function that makes a request, and its weight. The first two add elements.
    """
    choice, element, several, index = make.random.choice, make.element, make.several, make.index

    def key():
        return make.key(KEYS)

    def push():
        return choice([b"LPUSH", b"RPUSH"])

    def pop():
        return choice([b"LPOP", b"RPOP"])

    def where():
        return choice([b"BEFORE", b"AFTER", b"AFTER", b"before"] * 3 + [b"LEFT"])

    def position_options():
        return make.options([
            lambda: [b"RANK", choice([b"1", b"2", b"-1", b"-2", make.count()])],
            lambda: [b"COUNT", choice([b"0", b"1", b"2", make.count()])],
            lambda: [b"MAXLEN", choice([b"0", b"1", b"10", b"100", make.count()])]], 0.6)

    return [
        (lambda: [push(), key()] + make.elements(), 12),
        (lambda: [push(), key()] + make.many(), 2),
        (lambda: [choice([b"LPUSHX", b"RPUSHX"]), key()] + several(element), 6),
        (lambda: [pop(), key()], 3),
        (lambda: [pop(), key(), make.count()], 4),
        (lambda: [b"LLEN", key()], 3),
        (lambda: [b"LRANGE", key()] + make.ends(), 6),
        (lambda: [b"LINDEX", key(), index()], 5),
        (lambda: [b"LSET", key(), index(), element()], 6),
        (lambda: [b"LINSERT", key(), where(), element(), element()], 8),
        (lambda: [b"LREM", key(), make.count(), element()], 7),
        (lambda: [b"LTRIM", key(), index(), index()], 1),
        (lambda: [b"LTRIM", key()] + choice([[b"0", b"-2"], [b"1", b"100"], [b"-90", b"-1"]]), 2),
        (lambda: [b"LPOS", key(), element()], 3),
        (lambda: [b"LPOS", key(), element()] + position_options(), 6),
        (lambda: [b"LMOVE", key(), key(), choice(SIDES), choice(SIDES)], 4),
        (lambda: [b"RPOPLPUSH", key(), key()], 3),
        (lambda: [b"LMPOP"] + make.numbered(make.keys(KEYS)) + pop_options(make), 6),
    ]


def pop_options(make):
    """Returns the end of LMPOP: the side, and how many elements."""
    return [make.random.choice(SIDES)] + make.random.choice(
        [[]] * 5 + [[b"COUNT", make.count()], [b"COUNT", b"2"]] * 2 + [[b"COUNT"], [b"x"]])


def waiting(make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    choice = make.random.choice

    def key():
        return make.key(KEYS)

    return [
        (b"blpop", lambda: [b"BLPOP"] + make.keys(KEYS) + [make.timeout()]),
        (b"brpop", lambda: [b"BRPOP"] + make.keys(KEYS) + [make.timeout()]),
        (b"blmove", lambda: [b"BLMOVE", key(), key(), choice(SIDES), choice(SIDES),
                             make.timeout()]),
        (b"brpoplpush", lambda: [b"BRPOPLPUSH", key(), key(), make.timeout()]),
        (b"blmpop", lambda: [b"BLMPOP", make.timeout()] + make.numbered(make.keys(KEYS)) +
         pop_options(make)),
    ]


def scripts(_make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    return []
