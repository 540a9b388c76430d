"""
The intended differences between the replies of kvapp and redis-server 7.0.15. Each names the row
of docs/reference/differences.md that explains it, and normal_8.py adds those from Redis 8.8. All
other replies must be equal byte for byte. So must errors, unless a rule says that they differ, too.
"""

from typing import Any

import commands_geo
import commands_sort
import commands_stream
import normal_8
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


def same_fields(words: list[bytes], found: bytes, wanted: bytes) -> bool:
    has_values = b"novalues" not in [word.lower() for word in words]
    return (same_pairs if has_values else same_sorted)(words, found, wanted)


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
    """The same for an array."""
    compare = near(unit)

    def compare_all(words, found, wanted):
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
    """redis-server 7.0 lacks these commands. test/types tests them."""
    return name.startswith((b"json.", b"bf.", b"ft."))


ERRORS_DIFFER = True
# Commands of later Redis versions. test/store, test/types and clients/ test them.
NEWER = {name.encode() for name in (
    "delex delifeq digest hexpire hexpireat hexpiretime hgetdel hgetex hpersist hpexpire "
    "hpexpireat hpexpiretime hpttl hsetex httl increx msetex waitaof xackdel xcfgset xdelex "
    "xidmprecord xnack "
    "bf.add bf.card bf.debug bf.exists bf.info bf.insert bf.loadchunk bf.madd bf.mexists "
    "bf.reserve bf.scandump").split()}

# For each row of differences.md: commands, and the function that compares their replies.
TABLE = {
    "Unspecified orders": [
        ("keys hkeys hvals smembers sinter sunion sdiff", same_sorted),
        ("hgetall", same_pairs),
        ("scan sscan", same_page(same_sorted)),
        ("hscan", same_page(same_fields)),
        ("zscan", same_page(same_scores)),
        ("sort sort_ro", same_sort),
        ("function|list", same_parts),
        ("acl|list acl|getuser", same_rules),
        ("dump", same_kind),  # commands_dump.py restores each value.
    ],
    "Random results": [
        ("randomkey", both_keys),
        ("hrandfield srandmember zrandmember spop", same_form),  # After SPOP, steps.py deletes.
        ("acl|genpass", same_size),
    ],
    "Times": [
        ("ttl expiretime", near(1)),
        ("pttl pexpiretime", near(1000)),
        ("httl hexpiretime", near_each(1)),
        ("hpttl hpexpiretime", near_each(1000)),
        ("time", near_time),
        ("xpending xinfo xreadgroup", same_but_times),
    ],
    "PFCOUNT": [("get", same_counter)],
    "Order of checks": [("function|load function|restore", another_mistake, ERRORS_DIFFER)],
    "Error texts": [
        ("expire pexpire expireat pexpireat", same_but_blanks, ERRORS_DIFFER),
        ("acl|dryrun", same_but_zeros),
        ("lcs", beyond_redis, ERRORS_DIFFER),
    ],
    "Distances": [
        ("zrange", same_range),
        ("geodist georadius georadius_ro georadiusbymember georadiusbymember_ro",
         commands_geo.same_distances),
        ("geosearch geosearchstore", same_search, ERRORS_DIFFER),
    ],
    "Modules": [("hello", same_hello), ("module|list", same_modules)],
    "Server details": [
        ("info role wait lastsave cluster client|id client|list client|info config|get slowlog|get "
         "slowlog|len latency|histogram latency|doctor memory|doctor memory|stats acl|log",
         same_kind),
        ("memory|usage", same_kind_or_over),
        ("config|set acl|load acl|save", anything, ERRORS_DIFFER),
    ],
    "COMMAND and HELP": [
        ("command command|count command|list command|info command|docs acl|cat acl|help "
         "client|help command|help config|help function|help latency|help memory|help module|help "
         "object|help pubsub|help script|help slowlog|help xgroup|help xinfo|help", same_kind),
    ],
    "OBJECT ENCODING": [("object|encoding object|refcount", same_kind)],
    "PUBSUB": [("pubsub|channels pubsub|shardchannels pubsub|numpat", same_kind)],
    "Administration in transactions": [("function|stats", same_kind)],
}
# The rows of what `same` allows for many commands.
GENERAL = ("Order of checks", "Negative zero", "Administration in transactions")
# The rows of requests that are never sent, since the two databases would stay different.
NEVER_SENT = {
    "WATCH": "a stream; a missing key that one batch of writes creates and deletes",
    "Overflows": "a timeout beyond 292 million years; such a TTL in RESTORE; BITFIELD SET of -2^63",
    "Malformed numbers": "a zero byte in a range of scores; SORT after a number out of range",
    "Limits": "keys beyond 64 KiB, members beyond 32 MiB",
    "Unspecified orders": "SCAN with an unknown cursor; SORT ALPHA STORE with ties",
    "Times": "XADD with the id *",
    "Trimming": "XADD of an id that is 2^48 ms later",
    "ACL patterns": "%RW~*",
}

RULES = {name: rule for rules in TABLE.values() for rule in rules for name in rule[0].split()}


def documented_rows() -> set[str]:
    return {*TABLE, *GENERAL, *NEVER_SENT, *dict(normal_8.CHANGES), *normal_8.NEVER_SENT}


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


def same(words, found, wanted, queue=None, is_redis_8=False):
    """
    Whether kvapp's reply is right, given that of Redis. `queue`: the requests of the transaction
    that this EXEC executes.
    """
    if found == wanted:
        return True
    if words is None:
        return False
    if words[0].lower() == b"exec" and queue is not None:
        return same_exec(found, wanted, queue, is_redis_8)
    if is_earlier_mistake(words, found, wanted):
        return True
    if is_redis_8:
        if normal_8.refuses_empty_weight(words, found, wanted):
            return True
        found, wanted = normal_8.normalized(words, found), normal_8.normalized(words, wanted)
        if found == wanted:
            return True
    if words[0].lower()[:1] in b"zbe":  # A score of -0 becomes 0 in kvapp.
        found, wanted = with_positive_zeros(found), with_positive_zeros(wanted)
        if found == wanted:
            return True
    rule = rule_of(words)
    if rule is None:
        return False
    if (is_error(found) or is_error(wanted)) and ERRORS_DIFFER not in rule[2:]:
        return False
    return rule[1](words, found, wanted)


def same_exec(found, wanted, queue, is_redis_8):
    if found[:1] != b"*" or wanted[:1] != b"*":
        return False
    ours, theirs = resp.elements(found), resp.elements(wanted)
    return len(ours) == len(theirs) == len(queue) and all(
        same(words, one, other, is_redis_8=is_redis_8) or
        (shows_users(words) and changes_users(queue[number:]))
        for number, (words, one, other) in enumerate(zip(queue, ours, theirs)))


def shows_users(words):
    return words is not None and words[0].lower() == b"acl"


def changes_users(requests):
    """kvapp answers ACL LIST when the whole transaction has been applied."""
    return any(words[0].lower() == b"acl" and words[1].lower() in (b"setuser", b"deluser")
               for words in requests if words and len(words) > 1)
