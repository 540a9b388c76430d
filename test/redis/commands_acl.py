"""
Random requests about users; see random_requests.py. A connection logs in as one of the USERS for a
while, and everything that it sends then is compared, too.
"""

# `default` stays as it is, since all connections begin with it.
USERS = [b"alice", b"carl"]
# Users that come and go: nobody logs in as one of them.
OTHERS = [b"dave", b"eve"]
PASSWORD = b"secret"
CATEGORIES = [word.encode() for word in (
    "all all keyspace read write set sortedset list hash string bitmap hyperloglog geo stream "
    "pubsub admin fast slow blocking dangerous connection transaction scripting nosuch").split()]
COMMANDS = [word.encode() for word in (
    "get set del incr hset mget keys client|id client|list client config|get ping eval multi exec "
    "info sort copy zunionstore xadd acl|whoami publish scan geoadd debug client|kill nosuch "
    "client|nosuch").split()]
PATTERNS = [word.encode() for word in
            "a* key:* *:1 set:* * hash:? [ab] stream:* list:*".split()]


def rule(make):
    """Returns a rule that does not concern passwords."""
    choice = make.random.choice
    return choice([
        lambda: b"+@" + choice(CATEGORIES), lambda: b"+@" + choice(CATEGORIES),
        lambda: choice([b"+", b"+", b"-"]) + choice(COMMANDS), lambda: b"-@" + choice(CATEGORIES),
        lambda: b"~" + choice(PATTERNS),
        # In kvapp, %RW~* is ~*.
        lambda: choice([b"%R~", b"%W~", b"%RW~", b"%r~", b"%X~"]) + choice(PATTERNS[:4]),
        lambda: b"&" + choice(PATTERNS), lambda: b"+select|" + choice([b"0", b"1"]),
        lambda: choice([b"allkeys", b"ALLKEYS", b"resetkeys", b"allchannels", b"resetchannels",
                        b"allcommands", b"nocommands", b"clearselectors", b"sanitize-payload",
                        b"skip-sanitize-payload", b"x", b""]),
        lambda: b"(" + choice([b"~b* +@read", b"+set %W~a", b"+@all", b"~b*  +get ", b"", b"x"]) +
        b")",
    ])()


def rules(make):
    found = [rule(make) for _ in range(make.random.randrange(0, 6))]
    if make.random.random() < 0.05:
        found.append(make.random.choice([b"(+get", b"#123", b"!" + b"0" * 64, b"+get|x", b"a b"]))
    return found


def request(make):
    """Returns a request that shows or changes users."""
    choice = make.random.choice

    def any_user():
        return choice(USERS + OTHERS + [b"default", b"nobody"])

    return choice([
        lambda: [b"ACL", b"SETUSER", choice(OTHERS)] + rules(make),
        lambda: [b"ACL", b"SETUSER", choice(OTHERS), choice([b"nopass", b"resetpass", b"reset",
                                                             b">" + PASSWORD, b"on", b"OFF"])],
        lambda: [b"ACL", b"DELUSER"] + [choice(OTHERS + [b"nobody"])] * choice([1, 1, 2]),
        lambda: [b"ACL", b"DELUSER", b"dave", b"default"],
        lambda: [b"ACL", b"GETUSER", any_user()], lambda: [b"ACL", b"LIST"],
        lambda: [b"ACL", b"USERS"], lambda: [b"ACL", b"WHOAMI"], lambda: [b"ACL", b"CAT"],
        lambda: [b"ACL", b"CAT", choice([b"hash", b"READ", b"nosuch"])],
        lambda: [b"ACL", b"GENPASS"] + choice([[], [b"32"], [b"5"], [b"0"], [b"x"], [b"9999"]]),
        lambda: [b"ACL", b"LOG"] + choice([[], [b"2"], [b"RESET"], [b"x"], [b"-1"]]),
        lambda: [b"ACL", b"DRYRUN", any_user()] + make.request(),
        lambda: [b"ACL", b"DRYRUN", any_user(), choice([b"nosuch", b"get", b"client"])],
        lambda: [b"ACL", choice([b"SAVE", b"LOAD", b"HELP", b"nosuch"])], lambda: [b"ACL"],
    ])()


def set_user(make):
    """Returns the request that makes one of the USERS, who may do many things."""
    return [b"ACL", b"SETUSER", make.random.choice(USERS), b"reset", b"on", b">" + PASSWORD] + \
        make.random.choice([[], [b"+@all"], [b"allkeys"], [b"+@all", b"~a*"], [b"+@all", b"allkeys",
                                                                               b"-get"]]) + \
        rules(make)


def tame(words):
    """Changes a mutated request, so that connections do not end and `default` keeps its rules."""
    if words[1].lower() == b"deluser":
        return words[:2] + [word for word in words[2:] if word not in USERS] + [b"nobody"]
    name = words[2] if words[2] in USERS + OTHERS else OTHERS[0]
    return words[:2] + [name] + words[3:]
