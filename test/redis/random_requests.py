"""
Random requests in Redis's protocol for differential.py: every command that kvapp knows, with every
option, right and wrong.

The replies of two correct servers do not depend on the time: expiries are far in the future or in
the past, and rarely equal.
"""

import functools

import commands_acl
import commands_bits
import commands_dump
import commands_fields
import commands_geo
import commands_hash
import commands_list
import commands_newer
import commands_set
import commands_sort
import commands_sorted
import commands_stream
from tame import tame
from vocabulary import INTEGERS, NO_INTEGERS, STRINGS, TEXTS, Words, cased

GROUPS = {"hash": commands_hash, "fields": commands_fields, "set": commands_set,
          "list": commands_list, "sorted": commands_sorted, "sort": commands_sort,
          "stream": commands_stream, "bits": commands_bits, "geo": commands_geo,
          "dump": commands_dump}
GROUPS_OF_REDIS_8 = {**GROUPS, "newer": commands_newer}


class Strings:
    """What the modules of other groups say, too."""

    KEYS = STRINGS
    SHARE = 1.3


class Generator(Words):
    """Makes random requests, as lists of words."""

    def __init__(self, random, groups=tuple(GROUPS), unknown=()):
        """
        Besides strings, the requests use the given groups of commands, without the unknown ones,
        which are names in lower case.
        """
        super().__init__(random)
        self.unknown = unknown
        self.is_for_redis_8 = "newer" in groups and commands_newer.COMMANDS[0] not in unknown
        self.special_scripts = []
        self.iterations = [lambda: [b"SCAN"]]
        self.reads = [[b"GET"], [b"TYPE"], [b"PEXPIRETIME"]]
        # Pairs as those of table(): all, those that can wait, and those of each group with it.
        self.all, self.waiting = self.table(), []
        self.groups = [(Strings, self.all)]
        total = sum(weight for _, weight in self.all)
        for name in groups:
            if GROUPS_OF_REDIS_8[name].COMMANDS[0] not in unknown:
                self.add(GROUPS_OF_REDIS_8[name], total)

    def add(self, group, total):
        """Adds the requests of a group, in proportion to the total weight of other ones."""
        pairs = group.requests(self)
        self.groups.append((group, pairs))
        scale = group.SHARE * total / sum(weight for _, weight in pairs)
        self.all = self.all + [(maker, weight * scale) for maker, weight in pairs]
        self.waiting += [(maker, 1) for command, maker in group.waiting(self)
                         if command not in self.unknown]
        if group.READ:
            self.reads.append(group.READ)
        self.special_scripts += [maker for command, maker in group.scripts(self)
                                 if command not in self.unknown]
        if group.SCAN and group.SCAN.lower() not in self.unknown:
            self.iterations.append(functools.partial(self.iteration, group))

    def collection(self):
        """Returns a group with its pairs; one with more commands more often."""
        return self.random.choices(self.groups, [group.SHARE for group, _ in self.groups])[0]

    def iteration(self, group):
        """Returns the start of a request that iterates over a collection."""
        return [group.SCAN, self.key(group.KEYS)]

    def times(self):
        return [lambda: [b"EX", self.span()], lambda: [b"PX", self.span()],
                lambda: [b"EXAT", self.moment(1)], lambda: [b"PXAT", self.moment(1000)]]

    def set_options(self):
        return self.options(self.times() + [lambda: [b"NX"], lambda: [b"XX"], lambda: [b"GET"],
                                            lambda: [b"KEEPTTL"]])

    def expire_options(self):
        return self.options([lambda: [b"NX"], lambda: [b"XX"], lambda: [b"GT"], lambda: [b"LT"]],
                            0.35)

    def pairs(self):
        return [word for key in self.several(self.key) for word in (key, self.value())]

    def scan_options(self):
        types = [b"string", b"STRING", b"list", b"hash", b"set", b"zset", b"stream", b"x"]
        words = self.page_options()
        if self.random.random() < 0.4:
            words += [b"TYPE", self.random.choice(types)]
        return words

    def lcs_options(self):
        return self.options([lambda: [b"LEN"], lambda: [b"IDX"], lambda: [b"IDX"],
                             lambda: [b"MINMATCHLEN", self.index()], lambda: [b"WITHMATCHLEN"]],
                            0.55)

    def table(self):
        """Returns pairs: a function that makes a request, and its weight."""
        key, any_key, value, choice = self.key, self.any_key, self.value, self.random.choice
        return [
            (lambda: [b"SET", key(), value()], 6),
            (lambda: [b"SET", key(), value()] + self.set_options(), 10),
            (lambda: [b"GET", key()], 8),
            (lambda: [b"SETNX", key(), value()], 2),
            (lambda: [b"SETEX", key(), self.span(), value()], 2),
            (lambda: [b"PSETEX", key(), self.span(), value()], 2),
            (lambda: [b"GETSET", key(), value()], 2),
            (lambda: [b"GETDEL", key()], 2),
            (lambda: [b"GETEX", key()] + self.options(self.times() + [lambda: [b"PERSIST"]]), 4),
            (lambda: [b"MGET"] + self.several(key), 3),
            (lambda: [b"MSET"] + self.pairs(), 3),
            (lambda: [b"MSETNX"] + self.pairs(), 3),
            (lambda: [choice([b"DEL", b"UNLINK"])] + self.several(any_key, 3), 4),
            (lambda: [choice([b"EXISTS", b"TOUCH"])] + self.several(any_key), 3),
            (lambda: [b"TYPE", any_key()], 2),
            (lambda: [choice([b"EXPIRE", b"PEXPIRE"]), any_key(), self.span()] +
             self.expire_options(), 6),
            (lambda: [b"EXPIREAT", any_key(), self.moment(1)] + self.expire_options(), 4),
            (lambda: [b"PEXPIREAT", any_key(), self.moment(1000)] + self.expire_options(), 4),
            (lambda: [choice([b"TTL", b"PTTL", b"EXPIRETIME", b"PEXPIRETIME"]), any_key()], 6),
            (lambda: [b"PERSIST", any_key()], 2),
            (lambda: [choice([b"INCR", b"DECR"]), key()], 4),
            (lambda: [choice([b"INCRBY", b"DECRBY"]), key(), self.integer()], 5),
            (lambda: [b"INCRBYFLOAT", key(), self.number()], 5),
            (lambda: [b"APPEND", key(), value()], 3),
            (lambda: [b"STRLEN", key()], 2),
            (lambda: [choice([b"GETRANGE", b"SUBSTR"]), key(), self.index(), self.index()], 4),
            (lambda: [b"SETRANGE", key(), b"%d" % self.random.randrange(-1, 40), value()], 3),
            (lambda: [b"SETRANGE", key(), choice(
                [b"1048576", b"1048577", b"536870912", b"9223372036854775807", b"x"]), value()], 1),
            (lambda: [b"SCAN", self.cursor()] + self.scan_options(), 2),
            (lambda: [b"KEYS", self.pattern()], 3),
            (lambda: [b"RANDOMKEY"], 1),
            (lambda: [choice([b"RENAME", b"RENAMENX"]), any_key(), any_key()], 4),
            (lambda: [b"COPY", any_key(), any_key()] + self.options(
                [lambda: [b"REPLACE"], lambda: [b"DB", self.database()]]), 4),
            (lambda: [b"MOVE", any_key(), self.database()], 2),
            (lambda: [b"SWAPDB", self.database(), self.database()], 0.5),
            (lambda: [choice([b"FLUSHDB", b"FLUSHALL"])] + choice(
                [[], [], [b"ASYNC"], [b"SYNC"], [b"x"], [b"SYNC", b"ASYNC"]]), 0.4),
            (lambda: [b"LCS", key(), key()] + self.lcs_options(), 4),
            (lambda: choice(self.about_the_server()), 6),
            (self.about_the_connection, 6),
            (lambda: commands_acl.request(self), 4),
            (lambda: choice(self.about_messages()), 4),
            (self.nonsense, 1.5),
            (lambda: [choice([b"EXEC", b"DISCARD", b"UNWATCH"])], 0.5),
        ]

    def database(self):
        return self.random.choice([b"0", b"0", b"0", b"1", b"1", b"15", b"16", b"-1", b"x"])

    @staticmethod
    def about_the_server():
        return [[b"INFO"], [b"INFO", b"replication"], [b"INFO", b"server", b"clients"],
                [b"INFO", b"nosuch"], [b"COMMAND"], [b"COMMAND", b"COUNT"], [b"COMMAND", b"LIST"],
                [b"COMMAND", b"DOCS", b"nosuch"], [b"COMMAND", b"DOCS", b"get"],
                [b"COMMAND", b"INFO", b"nosuch"], [b"COMMAND", b"INFO"],
                [b"COMMAND", b"GETKEYS", b"MSET", b"a", b"1", b"b", b"2"],
                [b"COMMAND", b"GETKEYS", b"GET", b"a"], [b"COMMAND", b"GETKEYS", b"PING"],
                [b"COMMAND", b"GETKEYS", b"GET"], [b"COMMAND", b"GETKEYS", b"nosuch", b"x"],
                [b"COMMAND", b"nosuch"], [b"COMMAND", b"COUNT", b"x"],
                [b"CONFIG", b"GET", b"save"], [b"CONFIG", b"GET", b"nosuch"],
                [b"CONFIG", b"GET", b"*"], [b"CONFIG", b"SET", b"nosuch", b"1"],
                [b"CONFIG", b"GET"], [b"CONFIG", b"nosuch"], [b"CONFIG"],
                [b"CONFIG", b"REWRITE"], [b"CONFIG", b"RESETSTAT"],
                [b"INFO", b"all"], [b"INFO", b"everything"], [b"INFO", b"default", b"cpu"],
                [b"SLOWLOG", b"GET"], [b"SLOWLOG", b"GET", b"-1"], [b"SLOWLOG", b"GET", b"x"],
                [b"SLOWLOG", b"GET", b"-2"], [b"SLOWLOG", b"GET", b"1", b"2"],
                [b"SLOWLOG", b"LEN"], [b"SLOWLOG", b"RESET"], [b"SLOWLOG", b"nosuch"],
                [b"SLOWLOG", b"HELP"], [b"SLOWLOG"], [b"LATENCY", b"LATEST"],
                [b"LATENCY", b"HISTORY", b"command"], [b"LATENCY", b"HISTORY"],
                [b"LATENCY", b"GRAPH", b"nosuch"], [b"LATENCY", b"RESET"],
                [b"LATENCY", b"RESET", b"a", b"b"], [b"LATENCY", b"DOCTOR"],
                [b"LATENCY", b"HISTOGRAM", b"nosuch"], [b"LATENCY", b"HISTOGRAM", b"get"],
                [b"LATENCY", b"HELP"], [b"LATENCY", b"nosuch"], [b"MEMORY", b"DOCTOR"],
                [b"MEMORY", b"STATS"], [b"MODULE", b"LIST"], [b"MODULE", b"LIST", b"x"],
                [b"MODULE", b"HELP"], [b"LASTSAVE"], [b"LASTSAVE", b"x"],
                [b"CLIENT", b"HELP"], [b"COMMAND", b"help"], [b"CONFIG", b"HELP"],
                [b"MEMORY", b"HELP"], [b"SCRIPT", b"HELP"], [b"SCRIPT", b"EXISTS", b"x"],
                [b"SCRIPT", b"LOAD", b"return 1"], [b"SCRIPT", b"FLUSH"], [b"SCRIPT", b"nosuch"],
                [b"COMMAND", b"GETKEYS", b"EVAL", b"x", b"2", b"a", b"b", b"c"],
                [b"CLUSTER", b"INFO"], [b"CLUSTER", b"KEYSLOT", b"a"], [b"CLUSTER", b"nosuch"],
                [b"ROLE"], [b"ROLE", b"x"], [b"READONLY"], [b"READWRITE"], [b"TIME"],
                [b"WAIT", b"0", b"0"], [b"WAIT", b"x", b"0"], [b"WAIT", b"0", b"x"],
                [b"WAIT", b"0", b"-1"], [b"WAIT", b"0"], [b"MEMORY", b"USAGE", b"a"],
                [b"MEMORY", b"USAGE", b"nosuchkey"], [b"MEMORY", b"USAGE", b"a", b"SAMPLES", b"5"],
                [b"MEMORY", b"USAGE", b"a", b"SAMPLES"], [b"MEMORY", b"USAGE", b"a", b"x", b"5"],
                [b"MEMORY", b"USAGE", b"a", b"SAMPLES", b"x"], [b"MEMORY", b"nosuch"]]

    def about_messages(self):
        """Nobody subscribes to these channels."""
        return [[b"PUBLISH", self.key(), self.value()], [b"SPUBLISH", self.key(), self.value()],
                [b"PUBSUB", b"CHANNELS"], [b"PUBSUB", b"CHANNELS", self.pattern()],
                [b"PUBSUB", b"NUMSUB"] + self.several(self.key), [b"PUBSUB", b"NUMSUB"],
                [b"PUBSUB", b"NUMPAT"],
                [b"PUBSUB", b"SHARDCHANNELS"], [b"PUBSUB", b"SHARDNUMSUB"] + self.several(self.key),
                [b"PUBSUB"], [b"PUBSUB", b"nosuch"], [b"PUBSUB", b"HELP"]]

    def about_the_connection(self):
        choice = self.random.choice
        return choice([
            lambda: [b"PING"], lambda: [b"PING", self.value()], lambda: [b"ECHO", self.value()],
            lambda: [b"PING", b"a", b"b"],
            # Mostly the first database, so that connections meet in it.
            lambda: [b"SELECT", choice([b"0"] * 10 + [self.database()])],
            lambda: [b"AUTH", b"x"], lambda: [b"AUTH", b"default", b"x"],
            lambda: [b"AUTH", b"bob", b"x"], lambda: [b"AUTH", b"a", b"b", b"c"],
            lambda: [b"HELLO"], lambda: [b"HELLO", choice([b"1", b"4", b"x", b"", b"-3"])],
            lambda: [b"HELLO", self.protocol, b"AUTH", choice([b"default", b"bob"]), b"x"],
            lambda: [b"HELLO", self.protocol, b"SETNAME", choice([b"name", b"na me", b""])],
            lambda: [b"HELLO", self.protocol, choice([b"AUTH", b"SETNAME", b"nosuch"])],
            lambda: [b"CLIENT", choice([b"ID", b"GETNAME", b"LIST", b"INFO", b"nosuch"])],
            lambda: [b"CLIENT", b"SETNAME", choice([b"n1", b"", b"with space", b"n\n",
                                                    b"\xc3\xa4"])],
            lambda: [b"CLIENT", b"LIST"] + choice([
                [b"TYPE", b"normal"], [b"TYPE", b"x"], [b"ID", b"99999999"], [b"ID", b"x"],
                [b"ID", b"-17"], [b"ID", b"+1"], [b"ID", b"18446744073709551615"],
                [b"ID"], [b"x"], [b"TYPE", b"pubsub"]]),
            lambda: [b"CLIENT", b"NO-EVICT", choice([b"on", b"OFF", b"x"])],
            lambda: [b"CLIENT", b"REPLY", choice([b"on", b"x"])],
            lambda: [b"CLIENT"], lambda: [b"CLIENT", b"ID", b"x"],
        ])()

    protocol = b"2"  # of the connections; HELLO does not change it

    def nonsense(self):
        return self.random.choice([
            [b"nosuch"], [b"NoSuch", b"a", b"b"], [b""], [b"nosuch", b"x" * 300],
            [b"no\r\nsuch", b"a\r\nb"], [b"n" * 200, b"a"], [b"get|x"], [b"config|get", b"a"],
            [b"nosuch"] + [b"word%d" % n for n in range(30)], [b"nosuch", b""], [b"GET ", b"a"],
            [b"nosuch", b"\x00\xff'\"\\"]])

    def mutate(self, words):
        """Removes, adds, repeats, moves or changes a word."""
        words = list(words)
        how = self.random.randrange(5)
        place = self.random.randrange(1, len(words)) if len(words) > 1 else 0
        if how == 0 and place:
            del words[place]
        elif how == 1:
            words.insert(self.random.randrange(1, len(words) + 1), self.random.choice(
                NO_INTEGERS + INTEGERS + [b"NX", b"EX", b"GET", b"REPLACE"]))
        elif how == 2 and place:
            words.insert(place, words[place])
        elif how == 3 and place:
            other = self.random.randrange(1, len(words))
            words[place], words[other] = words[other], words[place]
        elif place:
            words[place] = self.random.choice(NO_INTEGERS + TEXTS[:4])
        return words

    def request(self, pairs=None):
        """Returns a request made by one of the pairs (default: all)."""
        makers, weights = zip(*(pairs or self.all))
        while True:
            words = self.random.choices(makers, weights)[0]()
            if words[0].lower() in self.unknown:
                continue
            if self.random.random() < 0.06:
                words = self.mutate(words)
            words = tame(self, words)
            return [cased(self.random, words[0])] + words[1:]
