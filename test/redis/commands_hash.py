"""Random requests for hashes; see random_requests.py."""

from commands_script import RANDOM_ELEMENTS, RANDOM_PAIRS

KEYS = [b"hash", b"hash", b"key:1"]
SHARE = 0.9
SCAN = b"HSCAN"
READ = [b"HGETALL"]  # everything in a key, which is the second word
COMMANDS = [word.encode() for word in (
    "hset hsetnx hmset hget hmget hgetall hkeys hvals hlen hstrlen hexists hdel hincrby "
    "hincrbyfloat hscan hrandfield").split()]


def requests(make):
    """
    Returns pairs: a function that makes a request, and its weight. The first two add elements.
    """
    choice, value, several = make.random.choice, make.value, make.several

    def key():
        return make.key(KEYS)

    def field():
        return choice([b"n1", b"n2", b"x", b"y"]) if make.random.random() < 0.6 else make.element()

    def pairs():
        names = several(field) + choice([[], [b"x", b"y", b"n1"]])
        return [word for name in names for word in (name, value())]

    def many():
        return [word for name in make.many() for word in (name, make.element())]

    def number():
        return choice([b"n1", b"n2", b"n3", field()])

    return [
        (lambda: [b"HSET", key()] + pairs(), 8),
        (lambda: [b"HSET", key(), number(), make.integer()], 4),
        (lambda: [choice([b"HSET", b"HMSET"]), key()] + many(), 2),
        (lambda: [b"HSETNX", key(), field(), value()], 4),
        (lambda: [b"HMSET", key()] + pairs(), 4),
        (lambda: [b"HGET", key(), field()], 5),
        (lambda: [b"HMGET", key()] + several(field), 4),
        (lambda: [b"HGETALL", key()], 3),
        (lambda: [b"HKEYS", key()], 3),
        (lambda: [b"HVALS", key()], 3),
        (lambda: [b"HLEN", key()], 3),
        (lambda: [b"HSTRLEN", key(), field()], 5),
        (lambda: [b"HEXISTS", key(), field()], 5),
        (lambda: [b"HDEL", key()] + several(field), 5),
        (lambda: [b"HDEL", key()] + make.many(), 0.5),
        (lambda: [b"HINCRBY", key(), number(), make.integer()], 6),
        (lambda: [b"HINCRBYFLOAT", key(), number(), make.number()], 6),
        (lambda: [b"HSCAN", key(), make.cursor()] + make.page_options(), 5),
        (lambda: [b"HRANDFIELD", key()], 2),
        (lambda: [b"HRANDFIELD", key(), make.count()], 3),
        (lambda: [b"HRANDFIELD", key(), make.count(), choice(
            [b"WITHVALUES", b"withvalues"] * 3 + [b"WITHSCORES"])], 4),
    ]


def waiting(_make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    return []


def scripts(make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    def start(program):
        return [program, b"1", make.key(KEYS), b"HRANDFIELD", make.count()]
    return [
        (b"hrandfield", lambda: start(RANDOM_ELEMENTS) + [b"HEXISTS"]),
        (b"hrandfield", lambda: start(RANDOM_PAIRS) + [b"HGET", b"WITHVALUES"]),
    ]
