"""
Random steps for differential.py: what one connection sends at once. Steps are pipelines,
transactions, scripts, subscriptions, complete SCANs, and bytes that are no request.
"""

from types import ModuleType

import commands_acl
import commands_function
import commands_script
import normal_8
import request_keys
import resp
import vocabulary
from commands_sort import NO_RANGE_ERROR

CONNECTIONS = 3
STEP_REQUESTS_MAX = 40
# After these a request is in no transaction.
ENDS = (b"exec", b"discard", b"reset")
# Far bit offsets make long strings, and the two servers have different limits for LCS. kvapp takes
# strings of 4 MiB. Both refuse two long ones, but only kvapp then discards the transaction.
WITHIN_LCS_LIMITS = b"""
local sizes = {}
for i, key in ipairs(KEYS) do
    sizes[i] = redis.call('TYPE', key).ok == 'string' and redis.call('STRLEN', key) or 0
end
if math.max(unpack(sizes)) > 4 * 2^20 or sizes[1] * sizes[2] >= 2^27 then
    redis.call('DEL', unpack(KEYS))
end"""


def shown(word):
    """Returns a word for people, who do not want to read hundreds of letters."""
    return repr(word)[1:] if len(word) < 100 else "%r... (%d bytes)" % (word[:20], len(word))


class Part:
    """
    The bytes of one request, its words (None: not a request), and the number of replies. `first`
    and `then` are requests that always stand before and after it.
    """

    def __init__(self, data, words=None, replies=1, closes=False, first=None, then=None):
        self.words, self.closes, self.first, self.then = words, closes, first, then
        others = [request for request in (first, then) if request]
        self.data = (resp.encode(*first) if first else b"") + data + \
            (resp.encode(*then) if then else b"")
        self.replies = replies + len(others)

    def __repr__(self):
        requests = [words for words in (self.first, self.words, self.then) if words is not None]
        if self.data == b"".join(resp.encode(*words) for words in requests):
            return ", then ".join(" ".join(map(shown, words)) for words in requests)
        return "bytes " + shown(self.data)


class Step:
    """
    Requests that one connection sends together; or a complete iteration: a command of the SCAN
    family with its key, if it has one, and its options.
    """

    def __init__(self, connection, parts, scan=None):
        self.connection, self.parts, self.scan = connection, parts, scan

    def __repr__(self):
        lines = ["all pages of %r" % (self.scan,)] if self.scan is not None else self.parts
        return "".join("  [%d] %s\n" % (self.connection, line) for line in lines)


def part(*words):
    words = resp.words_of(words)
    return Part(resp.encode(*words), words)


INLINE = [
    (b"PING\r\n", [b"PING"]), (b"ping\n", [b"PING"]), (b"  SET a inline  \r\n", [b"SET"]),
    (b"SET a \"x\\x41\\n\\\"\"\r\n", [b"SET"]), (b"SET b 'it\\'s'\r\n", [b"SET"]),
    (b"GET a\r\n", [b"GET"]), (b"GET\r\n", [b"GET"]), (b"nosuch a b\r\n", [b"nosuch"]),
    (b"SET a ''\r\n", [b"SET"]), (b"ECHO \"\\t\\b\\a\\q\\xzz\"\r\n", [b"ECHO"]),
]
NOTHING = [b"\r\n", b"\n", b"*0\r\n", b"*-1\r\n", b"   \r\n", b"*-10\r\n"]
SENSELESS = [
    b"*1\r\n:3\r\n", b"*x\r\n", b"*1\r\n$-1\r\n", b"*1\r\n$x\r\n", b"*1\r\n$600000000\r\n",
    b"GET \"a\r\n", b"GET 'a'b\r\n", b"*2\r\n$3\r\nGET\r\n+a\r\n", b"*99999999999\r\n",
    b"*1\r\n$99999999999\r\n", b"SET a \"b\"c\r\n", b"*1\r\n\r\n",
    b"*" + b"1" * 70000, b"a" * 70000,
]


class Writer:
    """Makes steps from random requests, and sequences such as transactions."""

    def __init__(self, make, protocol):
        self.random = make.random
        self.make = make  # a random_requests.Generator
        self.make.protocol = b"%d" % protocol
        self.protocol = protocol
        self.open = set()  # connections with a transaction that has not ended

    def request(self, pairs=None):
        words = self.make.request(pairs)
        name, first, then = words[0].lower(), None, None
        if name == b"spop" and len(words) > 1:
            # It removes other elements on each server, after which the sets would differ.
            then = [b"DEL", words[1]]
        elif name == b"xnack" and len(words) > 2:  # See normal_8.py.
            then = [b"XGROUP", b"DESTROY", *words[1:3]]
        elif name in (b"sort", b"sort_ro"):
            first = NO_RANGE_ERROR
        elif name == b"lcs" and len(words) > 2:
            first = [b"EVAL", WITHIN_LCS_LIMITS, b"2", *words[1:3]]
        return Part(resp.encode(*words), words, first=first, then=then)

    def script(self, group: ModuleType) -> Part:
        while True:
            words = group.request(self.make)
            if not self.make.is_for_redis_8 or normal_8.suits_scripts(words):
                return part(*words)

    def some(self, most=STEP_REQUESTS_MAX):
        count = self.random.choice([1, 1, 2, 3, 5, 10, 20, 40])
        return [self.request() for _ in range(self.random.randrange(1, min(count, most) + 1))]

    def steps(self):
        """Returns the next steps, on random connections."""
        number = self.random.randrange(CONNECTIONS)
        if number in self.open:
            self.open.discard(number)
            return [Step(number, self.some(5) + [part(self.random.choice(["EXEC", "DISCARD"]))])]
        makers, weights = zip(*(
            (self.plain, 60), (self.transaction, 20), (self.watch, 8), (self.watch_absent, 3),
            (self.scan, 5), (self.size, 4), (self.silent, 2), (self.inline, 4),
            (self.senseless, 1.5), (self.leave, 1), (self.reset, 1), (self.huge, 0.3),
            (self.scripts, 8), (self.users, 6), (self.select, 4), (self.subscribe, 4),
            (self.look, 2), (self.wait, 3 if self.make.waiting else 0),
            (self.collection, 50), (self.mixed, 15)))
        maker, = self.random.choices(makers, weights)
        return maker(number)

    def plain(self, number):
        return [Step(number, self.some())]

    def collection(self, number):
        """Fills a key, and then uses commands of its type."""
        group, pairs = self.make.collection()
        self.make.focus = self.random.choice(group.KEYS)
        # Keys that types share are mostly strings.
        chance = 0.7 if self.make.focus in vocabulary.STRINGS else 0.2
        parts = [part("DEL", self.make.focus)] if self.random.random() < chance else []
        parts += [self.request(pairs[:2]) for _ in range(self.random.randrange(1, 4))]
        parts += [self.request(pairs) for _ in range(self.random.randrange(1, 20))]
        if self.random.random() < 0.3:
            parts = [part("MULTI")] + self.with_waiting(parts) + [part("EXEC")]
        self.make.focus = None
        return [Step(number, parts)]

    def transaction(self, number):
        parts = [part("MULTI")] + self.with_waiting(self.some(12))
        how = self.random.random()
        if how < 0.05:
            self.open.add(number)
        else:
            parts.append(part("EXEC" if how < 0.9 else "DISCARD"))
        return [Step(number, parts + (self.some(5) if how > 0.5 else []))]

    def wait(self, number):
        """Sends requests that wait for some milliseconds, if there are no elements."""
        return [Step(number, [self.request(self.make.waiting)
                              for _ in range(self.random.randrange(1, 4))])]

    def with_waiting(self, parts):
        """Adds requests that do not wait within a transaction."""
        for _ in range(self.random.choice([0, 1, 4, 8]) if self.make.waiting else 0):
            end = next((at for at, one in enumerate(parts) if one.words[0].lower() in ENDS),
                       len(parts))
            parts.insert(self.random.randrange(end + 1), self.request(self.make.waiting))
        return parts

    def watch(self, number):
        parts = []
        keys = [key.replace(b"stream:", b"set:")  # normal.py says why.
                for key in self.make.several(self.make.key, 3)]
        for key in keys:
            parts.append(part("SETNX", key, self.make.value()))
        parts.append(part("WATCH", *keys))
        steps = [Step(number, parts)]
        if self.random.random() < 0.7:
            steps.append(Step(self.random.randrange(CONNECTIONS), self.some(3)))
        if self.random.random() < 0.15:
            steps.append(Step(number, [part("UNWATCH")]))
        return steps + [Step(number, [part("MULTI")] + self.some(5) + [part("EXEC")])]

    def watch_absent(self, number):
        key = vocabulary.ABSENT_KEY
        steps = [Step(number, [part("DEL", key), part("WATCH", key)])]
        if self.random.random() < 0.5:
            steps.append(Step(self.random.randrange(CONNECTIONS), [part("SET", key, "v")]))
        return steps + [Step(number, [part("MULTI"), part("GET", "a"), part("EXEC"),
                                      part("DEL", key)])]

    def scan(self, number):
        options = []
        if self.random.random() < 0.5:
            options += [b"MATCH", self.make.pattern()]
        if self.random.random() < 0.7:
            options += [b"COUNT", self.random.choice([b"1", b"2", b"3", b"20", b"1000"])]
        return [Step(number, [], (self.random.choice(self.make.iterations)(), options))]

    def size(self, number):
        # Redis counts expired keys until a command looks at them.
        return [Step(number, [part("SCAN", 0, "COUNT", 1000), part("DBSIZE")])]

    def look(self, number, count=3):
        """Reads everything in some keys."""
        keys = self.random.sample(vocabulary.EVERY_KEY, count)
        return [Step(number, [part(read[0], key, *read[1:])
                              for key in keys for read in self.make.reads])]

    def last_look(self):
        return self.look(CONNECTIONS, 12)

    def silent(self, number):
        def some(most):  # CLIENT REPLY ON gets a reply.
            return [one for one in self.some(most)
                    if one.words[0].lower() != b"client" and one.replies == 1]
        if self.random.random() < 0.5:
            parts = []
            for one in some(3):
                parts += [Part(resp.encode("CLIENT", "REPLY", "SKIP"), replies=0),
                          Part(one.data, one.words, replies=0)]
            return [Step(number, parts + [part("PING")])]
        hushed = [Part(one.data, one.words, replies=0) for one in some(5)]
        return [Step(number, [Part(resp.encode("CLIENT", "REPLY", "OFF"), replies=0)] + hushed +
                     [part("CLIENT", "REPLY", "ON"), part("PING")])]

    def inline(self, number):
        data, words = self.random.choice(INLINE)
        return [Step(number, self.some(3) + [Part(self.random.choice(NOTHING), replies=0),
                                             Part(data, words)] + self.some(3))]

    def senseless(self, number):
        parts, last = self.some(5), Part(self.random.choice(SENSELESS), closes=True)
        if self.make.is_for_redis_8:  # It must arrive whole: see normal_8.py.
            return [Step(number, parts), Step(number, [last])]
        return [Step(number, parts + [last])]

    def leave(self, number):
        words = resp.words_of(["QUIT"])
        return [Step(number, self.some(5) + [Part(resp.encode(*words), words, closes=True)])]

    def select(self, number):
        database = self.random.choice(["0", "0", "1", "15", "16", "-1", "x", "", "99999999999"])
        parts = self.some(3) + [part("SELECT", database)] + self.some(3)
        return [Step(number, parts + ([part("SELECT", 0)] if self.random.random() < 0.8 else []))]

    def subscribe(self, number):
        """Subscribes to channels and patterns, uses the connection, and unsubscribes again."""
        kind = self.random.choice(["", "P", "S"])
        names = ["listen:%d" % self.random.randrange(3) for _ in range(self.random.randrange(1, 4))]
        parts = [Part(resp.encode(kind + "SUBSCRIBE", *names), replies=len(names))]
        parts += [part("PING"), part("PING", "x"), part("GET", "a"), part("ECHO", "x")]
        if self.protocol == 3 and not self.make.is_for_redis_8:
            words = ["SPUBLISH" if kind == "S" else "PUBLISH", names[0], self.make.value()]
            parts.append(Part(resp.encode(*words), replies=2))
        if self.random.random() < 0.2:
            return [Step(number, parts + [part("RESET"), part("HELLO", self.protocol)])]
        return [Step(number, parts + [Part(resp.encode(kind + "UNSUBSCRIBE", *names),
                                           replies=len(names)), part("GET", "a")])]

    def reset(self, number):
        return [Step(number, [part("MULTI")] + self.some(2) +
                     [part("RESET"), part("HELLO", self.protocol)])]

    def users(self, number):
        """Logs in as a user, whose rules another connection may change meanwhile."""
        user = commands_acl.set_user(self.make)
        begin = [part(*user), part("AUTH", user[2], commands_acl.PASSWORD)] + self.some(8)
        end = self.some(8)
        if self.random.random() < 0.3:
            end = [part("MULTI")] + end + [part("EXEC")]
        if self.random.random() < 0.2:
            end.append(self.script(commands_script))
        end += [part("RESET"), part("HELLO", self.protocol)]
        login = []
        if self.make.is_for_redis_8:  # The login may fail, so it must be alone.
            login, begin = [Step(number, [one]) for one in begin[:2]], begin[2:]
        if self.random.random() < 0.6:
            return login + [Step(number, begin + end)]
        change = part("ACL", "SETUSER", user[2], *commands_acl.rules(self.make))
        return login + [Step(number, begin), Step((number + 1) % CONNECTIONS, [change]),
                        Step(number, end)]

    def scripts(self, number):
        group = self.random.choice([commands_script, commands_script, commands_function])
        parts = [self.script(group) for _ in range(self.random.randrange(1, 6))]
        if self.random.random() < 0.5:
            parts += [one for one in self.some(5)
                      if request_keys.knows(one.words[0].lower())]
            self.random.shuffle(parts)
            parts = [part("MULTI")] + parts + [part("EXEC")]
        return [Step(number, parts)]

    def mixed(self, number):
        """Sends scripts, transactions and other commands in one pipeline."""
        parts = []
        for _ in range(self.random.randrange(2, 7)):
            if self.random.random() < 0.3:
                parts += [part("MULTI"), *self.with_waiting(self.some(4)), part("EXEC")]
            else:
                parts += [one for step in self.scripts(number) for one in step.parts]
            parts += self.some(4)
        return [Step(number, parts)]

    def huge(self, number):
        key = self.make.key()
        size = self.random.choice([1048575, 1048576, 1000000])
        return [Step(number, [part("SET", key, b"x" * size), part("APPEND", key, "y"),
                              part("STRLEN", key), part("GETRANGE", key, -5, -1),
                              part("SETRANGE", key, 1048570, "123456"),
                              part("SETRANGE", key, 1048570, "1234567"), part("STRLEN", key),
                              part("DEL", key)])]
