"""Which words of a request are keys, for the commands that write or read keys."""

# The first key, the last one (negative: from the end), and the step between two keys.
SPANS = {
    b"bitop": (2, -1, 1), b"pfcount": (1, -1, 1), b"pfmerge": (1, -1, 1),
    b"mget": (1, -1, 1), b"del": (1, -1, 1), b"unlink": (1, -1, 1), b"exists": (1, -1, 1),
    b"touch": (1, -1, 1), b"watch": (1, -1, 1), b"mset": (1, -1, 2), b"msetnx": (1, -1, 2),
    b"rename": (1, 2, 1), b"renamenx": (1, 2, 1), b"copy": (1, 2, 1), b"lcs": (1, 2, 1),
    b"memory": (2, 2, 1), b"smove": (1, 2, 1), b"sinter": (1, -1, 1), b"sunion": (1, -1, 1),
    b"sdiff": (1, -1, 1), b"sinterstore": (1, -1, 1), b"sunionstore": (1, -1, 1),
    b"sdiffstore": (1, -1, 1), b"lmove": (1, 2, 1), b"rpoplpush": (1, 2, 1),
    b"blmove": (1, 2, 1), b"brpoplpush": (1, 2, 1), b"blpop": (1, -2, 1), b"brpop": (1, -2, 1),
    b"xgroup": (2, 2, 1), b"xinfo": (2, 2, 1), b"object": (2, 2, 1),
    b"bzpopmin": (1, -2, 1), b"bzpopmax": (1, -2, 1), b"zrangestore": (1, 2, 1),
    b"geosearchstore": (1, 2, 1),
}
# Where the number of keys is, which follow it.
NUMBERED = {
    b"sintercard": 1, b"lmpop": 1, b"blmpop": 2, b"zmpop": 1, b"bzmpop": 2, b"zunion": 1,
    b"zinter": 1, b"zdiff": 1, b"zintercard": 1, b"zunionstore": 2, b"zinterstore": 2,
    b"zdiffstore": 2,
}
# These write the key at 1, too.
STORING = (b"zunionstore", b"zinterstore", b"zdiffstore")
# Commands without keys, and those that cannot stand in a script. All others have one key at 1.
OTHERS = {word.encode() for word in (
    "acl auth client cluster command config dbsize debug discard echo eval eval_ro evalsha "
    "evalsha_ro exec fcall fcall_ro flushall flushdb function hello info keys kv.fence kv.slowlog "
    "kv.ticket lastsave latency migrate module monitor move multi ping psubscribe publish pubsub "
    "punsubscribe quit randomkey readonly readwrite replicaof reset role scan script select "
    "sentinel slowlog spublish ssubscribe subscribe sunsubscribe swapdb time unsubscribe unwatch "
    "wait xread xreadgroup").split()}


def knows(name):
    """Whether the command, in lower case, has keys and can stand in a script."""
    return name not in OTHERS and name.replace(b"_", b"").isalnum()


def places(words):
    """Returns the indexes of the words that are keys."""
    name = words[0].lower()
    if name in (b"sort", b"sort_ro"):
        return [at for at in range(1, len(words)) if at == 1 or words[at - 1].lower() == b"store"]
    if name in (b"georadius", b"georadiusbymember"):
        return [at for at in range(1, len(words))
                if at == 1 or at > 5 and words[at - 1].lower() in (b"store", b"storedist")]
    if name in SPANS:
        first, last, step = SPANS[name]
    elif name in NUMBERED:
        number = NUMBERED[name]
        count = words[number] if len(words) > number else b""
        first, last, step = number + 1, number + (int(count) if count.isdigit() else 0), 1
    elif name == b"msetex":
        count = words[1] if len(words) > 1 else b""
        first, last, step = 2, 2 * int(count) if count.isdigit() else 0, 2
    elif name in (b"xread", b"xreadgroup"):
        # The keys are the first half of what follows this word.
        lower = [word.lower() for word in words] + [b"streams"]
        before = lower.index(b"streams")
        first, last, step = before + 1, before + (len(words) - before - 1) // 2, 1
    elif name in OTHERS and name != b"move":
        return []
    else:
        first, last, step = 1, 1, 1
    end = len(words) + last if last < 0 else last
    stored = [1] if name in STORING and len(words) > 1 else []
    return stored + list(range(first, min(end + 1, len(words)), step))
