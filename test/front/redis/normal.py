"""
The intended differences between the replies of kvapp and redis-server 7.0.15, each with its reason.
All other replies must be equal byte for byte. Errors must always be equal, unless the row says that
they differ, too.
"""

from typing import Any

import commands_geo
import commands_sort
import commands_stream
import resp
import vocabulary
from tame import TIMEOUT_AT

TIME_TOLERANCE_S = 3
NOTHING = (b"$-1\r\n", b"_\r\n", b"*2\r\n$1\r\n0\r\n*0\r\n")


def integer(raw):
    return int(raw[1:-2]) if raw[:1] == b":" else None


def same_kind(_words, found, wanted):
    return found[:1] == wanted[:1]


def same_sorted(_words, found, wanted):
    return found.split(b"\r\n", 1)[0] == wanted.split(b"\r\n", 1)[0] and \
        sorted(resp.elements(found)) == sorted(resp.elements(wanted))


def pairs(raw):
    """Returns the sorted fields and values of a map, or of an array like one."""
    flat = resp.elements(raw)
    return sorted(zip(flat[::2], flat[1::2]))


def same_pairs(_words, found, wanted):
    return found.split(b"\r\n", 1)[0] == wanted.split(b"\r\n", 1)[0] and \
        pairs(found) == pairs(wanted)


def same_scores(_words, found, wanted):
    """Redis writes a score above 1e17 in one of two forms, depending on the set's size."""
    ours, theirs = [[(member, float(score.split(b"\r\n")[1])) for member, score in pairs(raw)]
                    for raw in (found, wanted)]
    return ours == theirs


def same_page(compare):
    """Compares the elements if both pages are complete; differential.py compares iterations."""
    def compare_pages(words, found, wanted):
        if found[:4] != b"*2\r\n" or wanted[:4] != b"*2\r\n":
            return False
        ours, theirs = resp.elements(found), resp.elements(wanted)
        if ours[0] == theirs[0] == b"$1\r\n0\r\n":
            return compare(words, ours[1], theirs[1])
        return same_kind(words, ours[0], theirs[0]) and same_kind(words, ours[1], theirs[1])
    return compare_pages


def same_sort(words, found, wanted):
    """Compares the elements if Redis leaves their order open, or the number of a random part."""
    options = commands_sort.Options(words)
    # Redis compares texts up to a zero byte. Columns do not show the elements.
    has_zeros = options.alpha and (b"\0" in found + wanted or
                                   options.columns != options.patterns[-1:])
    if not (options.has_ties() or options.is_unsorted() or has_zeros):
        return False
    if options.limit:
        return found.split(b"\r\n", 1)[0] == wanted.split(b"\r\n", 1)[0]
    return same_sorted(words, found, wanted)


def form(value):
    """Returns the types of a parsed reply, and of the elements in it."""
    return [form(each) for each in value] if isinstance(value, (list, tuple)) else type(value)


def same_form(_words, found, wanted):
    """Compares random elements: as many, of the same types. Scripts look whether they exist."""
    return found[:1] == wanted[:1] and form(resp.parse(found)[0]) == form(resp.parse(wanted)[0])


def both_keys(_words, found, wanted):
    ours, theirs = resp.parse(found)[0], resp.parse(wanted)[0]
    return (ours is None) == (theirs is None) and (ours is None or ours in vocabulary.EVERY_KEY)


def near(unit):
    """Allows for the time between the two requests. Absolute expiries must be equal."""
    def compare(words, found, wanted):
        ours, theirs = integer(found), integer(wanted)
        if ours is None or theirs is None or min(ours, theirs) < 0:
            return False
        if b"expiretime" in words[0].lower() and theirs // unit in vocabulary.ABSOLUTE_S:
            return ours == theirs
        return abs(ours - theirs) <= TIME_TOLERANCE_S * unit
    return compare


def near_each(unit):
    """The same for an array. All errors are equal, since redis-server 8 has several for each."""
    compare = near(unit)

    def compare_all(words, found, wanted):
        if is_error(found) or is_error(wanted):
            return is_error(found) and is_error(wanted)
        ours, theirs = resp.elements(found), resp.elements(wanted)
        return len(ours) == len(theirs) and all(
            one == other or compare(words, one, other) for one, other in zip(ours, theirs))
    return compare_all


def near_time(_words, found, wanted):
    ours, theirs = resp.parse(found)[0], resp.parse(wanted)[0]
    return len(ours) == len(theirs) == 2 and abs(int(ours[0]) - int(theirs[0])) <= TIME_TOLERANCE_S


def same_modules(_words: Any, found: bytes, wanted: bytes) -> bool:
    """kvapp has built-in modules, and Debian's Redis has none."""
    names = [resp.elements(module)[1] for module in resp.elements(found)]
    return wanted == b"*0\r\n" and names == [b"$6\r\nReJSON\r\n", b"$2\r\nbf\r\n",
                                             b"$6\r\nsearch\r\n"]


def same_hello(_words, found, wanted):
    ours, theirs = resp.elements(found), resp.elements(wanted)
    role = {b"$6\r\nmaster\r\n", b"$7\r\nreplica\r\n"}
    return found[:1] == wanted[:1] and len(ours) == 14 and ours[11] in role and \
        ours[:7] + ours[8:11] + ours[12:13] == theirs[:7] + theirs[8:11] + theirs[12:13] and \
        (ours[13] == theirs[13] or same_modules(None, ours[13], theirs[13]))


def beyond_redis(_words, _found, wanted):
    return wanted.startswith(b"-ERR Insufficient memory")


def same_kind_or_over(words, found, wanted):
    """Redis still measures an expired key until it removes it."""
    return same_kind(words, found, wanted) or \
        (found in (b"$-1\r\n", b"_\r\n") and integer(wanted) is not None)


def sorted_parts(value):
    """Returns a parsed reply whose arrays are sorted."""
    return sorted(map(sorted_parts, value), key=repr) if isinstance(value, (list, tuple)) else value


def same_parts(_words, found, wanted):
    return found[:1] == wanted[:1] and \
        sorted_parts(resp.parse(found)[0]) == sorted_parts(resp.parse(wanted)[0])


def another_mistake(_words, found, wanted):
    return is_error(found) and wanted.endswith(b" already exists\r\n")


def same_but_blanks(_words, found, wanted):
    """Compares errors that quote an argument."""
    return is_error(found) and found.split(b"\0")[0].split() == wanted.split(b"\0")[0].split()


def same_but_zeros(_words, found, wanted):
    """Compares texts that quote a key."""
    ours, theirs = resp.parse(found)[0], resp.parse(wanted)[0]
    begin, _, rest = ours.partition(b"\0")
    return theirs == begin + rest[rest.rfind(b"'"):]


def same_but_times(words, found, wanted):
    """Compares what commands tell about streams."""
    ours, theirs = [commands_stream.without_times(words, resp.parse(raw)[0])
                    for raw in (found, wanted)]
    return ours == theirs


def words_in(value):
    """Returns all words of a parsed reply, in their order."""
    if isinstance(value, (list, tuple)):
        return sorted(word for each in value for word in words_in(each))
    words = str(value).replace("(", " ( ").replace(")", " ) ").replace("'", " ").split()
    # redis-server 7.0 does not know these commands.
    return [word for word in words if word[1:].encode() not in NEWER and
            not word[1:].startswith(("kv.", "sentinel", "client|setinfo", "client|no-touch",
                                     "cluster|myshardid", "json.", "bf.", "@json", "@bloom",
                                     "ft.", "@search"))]


def same_rules(_words, found, wanted):
    """Redis writes single commands in the order of a hash table with a random seed."""
    return found[:1] == wanted[:1] and \
        words_in(resp.parse(found)[0]) == words_in(resp.parse(wanted)[0])


def same_counter(_words, found, wanted):
    """With one key, Redis's PFCOUNT stores the count in the value. kvapp's writes nothing."""
    ours, theirs = resp.parse(found)[0], resp.parse(wanted)[0]
    return ours[:4] == b"HYLL" and ours[:8] + ours[16:] == theirs[:8] + theirs[16:]


def same_size(_words, found, wanted):
    return len(found) == len(wanted)


def anything(_words, _found, _wanted):
    return True


def same_range(words, found, wanted):
    return words[1:2] == [vocabulary.DISTANCES_KEY] and \
        commands_geo.same_distances(words, found, wanted)


def same_search(words, found, wanted):
    if is_error(found) and is_error(wanted):
        return found.lower() == wanted.lower()
    return commands_geo.same_distances(words, found, wanted)


def is_of_module(name: bytes) -> bool:
    """redis-server 7.0 lacks these commands. test/state/types tests them."""
    return name.startswith((b"json.", b"bf.", b"ft."))


ERRORS_DIFFER = True
# Commands that Redis has only since later versions. test/state/machine and clients/ test them.
NEWER = {name.encode() for name in (
    "delex delifeq digest hexpire hexpireat hexpiretime hgetdel hgetex hpersist hpexpire "
    "hpexpireat hpexpiretime hpttl hsetex httl increx msetex waitaof xackdel xcfgset xdelex "
    "xidmprecord xnack "
    "bf.add bf.card bf.debug bf.exists bf.info bf.insert bf.loadchunk bf.madd bf.mexists "
    "bf.reserve bf.scandump").split()}

# command, function that compares the replies, reason for the difference
TABLE = [
    ("keys", same_sorted, "kvapp returns keys in order, Redis does not"),
    ("scan", same_page(same_sorted), "the order as with KEYS; cursors are arbitrary"),
    ("randomkey", both_keys, "a random key"),
    ("get", same_counter, "PFCOUNT writes nothing"),
    ("hgetall", same_pairs, "hashes have no order"),
    ("hkeys", same_sorted, "as HGETALL"),
    ("hvals", same_sorted, "as HGETALL"),
    ("hscan", same_page(same_pairs), "as HGETALL; cursors are arbitrary"),
    ("hrandfield", same_form, "random fields"),
    ("smembers", same_sorted, "sets have no order"),
    ("sinter", same_sorted, "as SMEMBERS"),
    ("sunion", same_sorted, "as SMEMBERS"),
    ("sdiff", same_sorted, "as SMEMBERS"),
    ("sscan", same_page(same_sorted), "as SMEMBERS; cursors are arbitrary"),
    ("srandmember", same_form, "random elements"),
    ("spop", same_form, "random elements; steps.py then deletes the key"),
    ("xpending", same_but_times, "the time of the request"),
    ("xinfo", same_but_times, "times, and how entries are stored"),
    ("zscan", same_page(same_scores), "sets have no order; cursors are arbitrary"),
    ("zrandmember", same_form, "random elements"),
    ("sort", same_sort, "the order of equal texts, and that of sets BY nosort"),
    ("sort_ro", same_sort, "as SORT"),
    ("function|load", another_mistake, "kvapp runs the library before it looks for others, and "
                                       "functions have no order", ERRORS_DIFFER),
    ("function|restore", another_mistake, "as FUNCTION LOAD", ERRORS_DIFFER),
    ("function|stats", same_kind, "in a transaction it counts what that has loaded"),
    ("function|list", same_parts, "libraries and functions have no order"),
    ("zrange", same_range, "the last digits of stored distances"),
    ("geodist", commands_geo.same_distances, "C libraries round sines differently"),
    ("geosearch", same_search, "as GEODIST; Redis repeats how the name was typed", ERRORS_DIFFER),
    ("geosearchstore", same_search, "as GEOSEARCH", ERRORS_DIFFER),
] + [
    (name, commands_geo.same_distances, "as GEODIST") for name in (
        "georadius", "georadius_ro", "georadiusbymember", "georadiusbymember_ro")
] + [
    ("ttl", near(1), "the time of the request"),
    ("pttl", near(1000), "the time of the request"),
    ("expiretime", near(1), "the time of the request; kvapp uses the cluster's clock"),
    ("pexpiretime", near(1000), "the time of the request; kvapp uses the cluster's clock"),
    ("time", near_time, "the time of the request"),
] + [
    (name, near_each(1000 if name[1] == "p" else 1), "the time of the request", ERRORS_DIFFER)
    for name in ("httl", "hpttl", "hexpiretime", "hpexpiretime", "hexpire", "hpexpire",
                 "hexpireat", "hpexpireat", "hpersist", "hgetex", "hsetex", "hgetdel")
] + [
    ("info", same_kind, "describes kvapp"),
    ("role", same_kind, "the position is that in kvapp's log, the replicas are its followers"),
    ("wait", same_kind, "kvapp has replicas; a quorum has every acknowledged write"),
    ("hello", same_hello, "the connection's id; a follower is a replica"),
    ("module|list", same_modules, "JSON documents, Bloom filters and search are built in"),
    ("client|id", same_kind, "the connection's id"),
    ("client|list", same_kind, "addresses and numbers"),
    ("client|info", same_kind, "addresses and numbers"),
    ("command", same_kind, "kvapp has fewer commands"),
    ("command|count", same_kind, "kvapp has fewer commands"),
    ("command|list", same_kind, "kvapp has fewer commands"),
    ("command|info", same_kind, "kvapp has fewer commands; test_differential.py compares their "
                                "first six fields"),
    ("command|docs", same_kind, "the texts are kvapp's own"),
    ("config|get", same_kind, "describes kvapp"),
    ("config|set", anything, "kvapp has other settings", ERRORS_DIFFER),
    ("slowlog|get", same_kind, "other requests take long; test_differential.py compares entries"),
    ("slowlog|len", same_kind, "as SLOWLOG GET"),
    ("latency|histogram", same_kind, "times"),
    ("latency|doctor", same_kind, "the texts are kvapp's own"),
    ("memory|doctor", same_kind, "the texts are kvapp's own"),
    ("memory|stats", same_kind, "describes kvapp"),
    ("lastsave", same_kind, "the servers did not start at the same time"),
    ("cluster", same_kind, "kvapp has fewer subcommands"),
    ("acl|list", same_rules, "single commands have no order"),
    ("acl|getuser", same_rules, "as ACL LIST"),
    ("acl|dryrun", same_but_zeros, "Redis ends the quoted key at a zero byte"),
    ("acl|genpass", same_size, "a random password"),
    ("acl|cat", same_kind, "kvapp has fewer commands"),
    ("acl|log", same_kind, "each server has its own log; test_differential.py compares entries"),
    ("acl|load", anything, "users are part of the data", ERRORS_DIFFER),
    ("acl|save", anything, "as ACL LOAD", ERRORS_DIFFER),
    ("lcs", beyond_redis, "each has its own words for a search that is too large",
     ERRORS_DIFFER),
    ("dump", same_kind, "collections have no order; commands_dump.py restores each value"),
    ("object|encoding", same_kind, "in Redis it also depends on earlier values"),
    ("object|refcount", same_kind, "as OBJECT ENCODING"),
    ("memory|usage", same_kind_or_over, "the stores differ; in kvapp expired keys do not exist"),
    ("pubsub|channels", same_kind, "other servers learn a moment later who has left"),
    ("pubsub|shardchannels", same_kind, "as PUBSUB CHANNELS"),
    ("pubsub|numpat", same_kind, "as PUBSUB CHANNELS"),
] + [
    (name + "|help", same_kind, "kvapp has fewer subcommands, and texts are its own")
    for name in ("acl", "client", "command", "config", "function", "latency", "memory", "module",
                 "object", "pubsub", "script", "slowlog", "xgroup", "xinfo")
] + [
    (name, same_but_blanks, "Redis ends the quoted argument at a zero byte, and removes line ends",
     ERRORS_DIFFER) for name in ("expire", "pexpire", "expireat", "pexpireat")
]
# Never sent, since the two databases would stay different:
#   a timeout beyond 292 million years  Redis calls it negative
#   a zero byte in the ends of a range of scores    Redis reads the number before it
#   keys beyond 64 KiB      kvapp answers an error
#   SCAN with an unknown cursor     Both continue somewhere
#   WATCH of a missing key that is created and deleted    kvapp compares revisions, which are equal.
#                           Redis counts that as a change
#   WATCH of a stream       In Redis, some commands of groups do not count as a change
#   members beyond 32 MiB   kvapp answers an error
#   requests with more than 32776 arguments or 2 MiB    kvapp's limits
#   CLIENT SETINFO          new in Redis 7.2; today's clients expect it
#   SORT after a number out of range    Redis refuses valid numbers, until it reads another one.
#                           steps.py sends one before
#   XADD with the id *      the time of the request
#   XADD of an id that is 2^48 ms later     The next rough XTRIM removes other entries
#   more than one database  redis-server runs with one

RULES = {row[0]: row for row in TABLE}


def rule_of(words):
    name = words[0].lower().decode("latin-1")
    if len(words) > 1:
        found = RULES.get(name + "|" + words[1].lower().decode("latin-1"))
        if found:
            return found
    found = RULES.get(name)
    if found and name == "command" and len(words) > 1:
        return None
    return found


def is_error(raw):
    return raw[:1] in (b"-", b"!")


def is_earlier_mistake(words, found, wanted):
    """
    Whether kvapp names a mistake in the request where Redis names another one, or does not look for
    any since the key is missing or has another type.
    """
    if wanted == b"-ERR Function not found\r\n" and b"umber of keys" in found:
        return True
    # A script's arguments name the command.
    if wanted.startswith(b"-NOPERM") and \
            found.startswith((b"-ERR value is not an integer", b"-ERR numkeys should be")):
        return True  # Redis finds the keys behind "1.5", too.
    if words[0].lower() == b"georadius" and found.startswith(b"-NOPERM"):
        # STORE stands in place of the unit, where Redis looks for no key.
        return is_error(wanted) and words[5].lower() in (b"store", b"storedist")
    is_script = words[0][:4].lower() in (b"eval", b"fcal")
    names = {word.lower() for word in words if is_script} | {words[0].lower()}
    if b"restore" in names and b"BUSYKEY " in wanted:
        return b"ERR " in found  # A script that catches the error returns it as a string.
    if names & {b"getex", b"lcs", b"incrbyfloat", b"hscan", b"sscan", b"zscan"}:
        return b"-ERR" in found and \
            (wanted in NOTHING or b"-WRONGTYPE" in wanted or b"-ERR The specified keys" in wanted)
    if b"bitpos" in names:
        return found.startswith(b"-ERR value is not an integer") and b"-ERR syntax" in wanted
    return b"-ERR timeout" in found and b"-ERR" in wanted and \
        not names.isdisjoint([*TIMEOUT_AT, b"xread", b"xreadgroup"])


def with_positive_zeros(raw):
    return raw.replace(b",-0\r\n", b",0\r\n").replace(b"$2\r\n-0\r\n", b"$1\r\n0\r\n")


def same(words, found, wanted, queue=None):
    """
    Whether kvapp's reply is right, given that of Redis. `queue`: the requests of the transaction
    that this EXEC executes.
    """
    if found == wanted:
        return True
    if words is None:
        return False
    if words[0].lower() == b"exec" and queue is not None:
        return same_exec(found, wanted, queue)
    if is_earlier_mistake(words, found, wanted):
        return True
    if words[0].lower()[:1] in b"zbe":  # A score of -0 becomes 0 in kvapp.
        found, wanted = with_positive_zeros(found), with_positive_zeros(wanted)
        if found == wanted:
            return True
    rule = rule_of(words)
    if rule is None:
        return False
    if (is_error(found) or is_error(wanted)) and ERRORS_DIFFER not in rule[3:]:
        return False
    return rule[1](words, found, wanted)


def same_exec(found, wanted, queue):
    if found[:1] != b"*" or wanted[:1] != b"*":
        return False
    ours, theirs = resp.elements(found), resp.elements(wanted)
    return len(ours) == len(theirs) == len(queue) and all(
        same(words, one, other) or (shows_users(words) and changes_users(queue[number:]))
        for number, (words, one, other) in enumerate(zip(queue, ours, theirs)))


def shows_users(words):
    return words is not None and words[0].lower() == b"acl"


def changes_users(requests):
    """kvapp answers ACL LIST when the whole transaction has been applied."""
    return any(words[0].lower() == b"acl" and words[1].lower() in (b"setuser", b"deluser")
               for words in requests if words and len(words) > 1)
