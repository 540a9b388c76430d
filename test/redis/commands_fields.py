"""
Random requests about the expiries of single fields; see random_requests.py. Only redis-server 8 has
these commands.
"""

KEYS = [b"hash", b"hash", b"key:1"]
SHARE = 0.5
SCAN = None
READ = None
COMMANDS = [word.encode() for word in (
    "hexpire hpexpire hexpireat hpexpireat httl hpttl hexpiretime hpexpiretime hpersist hgetex "
    "hsetex hgetdel").split()]


def requests(make):
    """Returns pairs: a function that makes a request, and its weight."""
    choice = make.random.choice

    def key():
        return make.key(KEYS)

    def field():
        return choice([b"n1", b"n2", b"x", b"y"]) if make.random.random() < 0.6 else make.element()

    def fields(width=1):
        names = make.several(field)
        return [b"FIELDS"] + make.numbered(names)[:1] + \
            [word for name in names for word in [name, make.value()][:width]]

    def times():
        return choice(make.times())()

    def expire_options():
        return choice([[], [], [b"NX"], [b"XX"], [b"GT"], [b"LT"]])

    return [
        (lambda: [choice([b"HEXPIRE", b"HPEXPIRE"]), key(), make.span()] + expire_options() +
         fields(), 5),
        (lambda: [b"HEXPIREAT", key(), make.moment(1)] + expire_options() + fields(), 5),
        (lambda: [b"HPEXPIREAT", key(), make.moment(1000)] + expire_options() + fields(), 5),
        (lambda: [choice([b"HTTL", b"HPTTL", b"HEXPIRETIME", b"HPEXPIRETIME"]), key()] + fields(),
         8),
        (lambda: [b"HPERSIST", key()] + fields(), 3),
        (lambda: [b"HGETEX", key()] + choice([[], [b"PERSIST"], times(), times()]) + fields(), 5),
        (lambda: [b"HGETDEL", key()] + fields(), 2),
        (lambda: [b"HSETEX", key()] + choice([[], [], [b"FNX"], [b"FXX"]]) +
         choice([[], [b"KEEPTTL"], times(), times()]) + fields(2), 8),
    ]


def waiting(_make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    return []


def scripts(_make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    return []
