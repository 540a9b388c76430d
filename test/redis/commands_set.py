"""Random requests for sets; see random_requests.py."""

from commands_script import RANDOM_ELEMENTS

KEYS = [b"set:1", b"set:1", b"set:2", b"key:2"]
SHARE = 1.0
SCAN = b"SSCAN"
READ = [b"SMEMBERS"]  # everything in a key, which is the second word
COMMANDS = [word.encode() for word in (
    "sadd srem sismember smismember smembers scard spop srandmember smove sinter sintercard "
    "sinterstore sunion sunionstore sdiff sdiffstore sscan").split()]

# Removes random elements, and adds them again.
POP = b"""local found = redis.call('SPOP', KEYS[1], ARGV[1])
for _, element in ipairs(found) do
    if redis.call('SISMEMBER', KEYS[1], element) == 1 then return 'still there' end
end
if #found > 0 then redis.call('SADD', KEYS[1], unpack(found)) end
return #found"""


def requests(make):
    """
    Returns pairs: a function that makes a request, and its weight. The first two add elements.
    """
    choice, element, several = make.random.choice, make.element, make.several

    def key():
        return make.key(KEYS)

    def limit():
        return choice([[]] * 4 + [[b"LIMIT", make.count()], [b"LIMIT", b"2"]] * 2 + [[b"LIMIT"]])

    return [
        (lambda: [b"SADD", key()] + make.elements(), 12),
        (lambda: [b"SADD", key()] + make.many(), 2),
        (lambda: [b"SREM", key()] + several(element), 5),
        (lambda: [b"SREM", key()] + make.many(), 0.5),
        (lambda: [b"SISMEMBER", key(), element()], 6),
        (lambda: [b"SMISMEMBER", key()] + several(element), 3),
        (lambda: [b"SMEMBERS", key()], 3),
        (lambda: [b"SCARD", key()], 3),
        # The key is deleted afterwards, so it is not the most common one.
        (lambda: [b"SPOP", make.key(KEYS[2:])], 1),
        (lambda: [b"SPOP", make.key(KEYS[2:]), make.count()], 2),
        (lambda: [b"SRANDMEMBER", key()], 2),
        (lambda: [b"SRANDMEMBER", key(), make.count()], 3),
        (lambda: [b"SMOVE", key(), key(), element()], 5),
        (lambda: [b"SINTER"] + make.keys(KEYS), 4),
        (lambda: [b"SUNION"] + make.keys(KEYS, 4), 3),
        (lambda: [b"SDIFF"] + make.keys(KEYS), 6),
        (lambda: [b"SINTERSTORE", key()] + make.keys(KEYS), 3),
        (lambda: [b"SUNIONSTORE", key()] + make.keys(KEYS, 4), 3),
        (lambda: [b"SDIFFSTORE", key()] + make.keys(KEYS), 5),
        (lambda: [b"SINTERCARD"] + make.numbered(make.keys(KEYS)) + limit(), 5),
        (lambda: [b"SSCAN", key(), make.cursor()] + make.page_options(), 3),
    ]


def waiting(_make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    return []


def scripts(make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    return [
        (b"srandmember", lambda: [RANDOM_ELEMENTS, b"1", make.key(KEYS), b"SRANDMEMBER",
                                  make.count(), b"SISMEMBER"]),
        (b"spop", lambda: [POP, b"1", make.key(KEYS), make.count()]),
    ]
