"""
The data that commands run on, and what the test must know about some rows. A row that is not named
here gets generated requests, which must succeed and agree in every context.
"""

import re
import shlex

from ways import LIBRARY, Request


def requests(text: str) -> list[Request]:
    """Parses requests that are separated by semicolons or lines."""
    lines = (shlex.split(line) for line in text.replace("\n", ";").split(";"))
    return [[word.replace("<LF>", "\n").encode() for word in line] for line in lines if line]


def quoted(text: str) -> str:
    """Returns the text as one word for `requests`."""
    return shlex.quote(text.replace("\n", "<LF>"))


def each(names: str, value: str) -> dict[str, str]:
    return dict.fromkeys(names.split(), value)


NOW_MS = 4102444800000  # The generator's absolute expiries are close to this time, in 2100.

# The generator names two keys of each type. The second one is missing, unless it is created here.
KEYS = requests(f"""
    SET string0 5 PXAT {NOW_MS}; SET string1 1.5; SET bitmap0 abc
    PFADD hyperloglog0 0 1 a
    HSET hash0 0 1 1 2 2 a 3 1.5 4 b; HPEXPIREAT hash0 {NOW_MS} FIELDS 2 0 3; HSET hash1 0 a 1 5
    RPUSH list0 0 1 2 3 4 1; SADD set0 0 1 2 3 4; SADD set1 3 4 5
    ZADD sorted-set0 0 0 1 1 2 2 2.5 3 7 4; ZADD sorted-set1 1 1 1 3 1 5
    GEOADD geo0 13.4 52.5 0 13.41 52.51 1 13.5 52.6 2 0 0 3
    XADD stream0 0-1 a 1; XADD stream0 0-2 b 2; XADD stream0 0-3 c 3; XGROUP CREATE stream0 a 0
    XREADGROUP GROUP a a COUNT 2 STREAMS stream0 >
    BF.MADD bloom0 0 1 2 3
    FT.SUGADD suggestion0 0 1; FT.SUGADD suggestion0 1 2 PAYLOAD p; FT.SUGADD suggestion0 Ab 3
    JSON.SET json0 $ '{{"a":[1,2.5,"a",null],"o":{{"a":[3],"n":1}},"n":2,"s":"a b","t":true}}'
""")
KEY_NAMES = {word[:-1] + number for request in KEYS for word in request
             for number in (b"0", b"1") if re.fullmatch(rb"[a-z-]+0", word)}

# The generator's index, its synonyms and its alias. "@@" stands for the prefix of a step.
INDEX, SYNONYMS, ALIAS = requests("""
    FT.CREATE @@i PREFIX 1 @@hash SCHEMA 0 AS A TAG 1 AS B NUMERIC SORTABLE 2 AS C TEXT
    FT.SYNUPDATE @@i g a 1
    FT.ALIASADD @@a @@i
""")

# How to read the state that is not in keys.
READ_REST = requests("""
    KV.FOLLOWING; KV.SETTINGS; KV.INDEXES; KV.USERS; KV.ETCDINFO; FUNCTION LIST
""")

READ_ANY_KEY = requests("PEXPIRETIME <key>; DUMP <key>")
# The DUMP of these types has times from the clock.
READ_KEY = {
    b"hash": requests("""
        PEXPIRETIME <key>; HGETALL <key>; HPEXPIRETIME <key> FIELDS 8 0 1 2 3 4 5 6 7
    """),
    b"stream": requests("""
        PEXPIRETIME <key>; XINFO STREAM <key>; XRANGE <key> - +; XINFO GROUPS <key>
        XPENDING <key> a
    """),
}

OTHER_LIBRARY = quoted("#!lua name=other\nredis.register_function('two', function() return 2 end)")

# For rows whose arguments the generator cannot guess, or must not choose. The last request is the
# one under test, and <reply> is the last value in the reply before it.
EXAMPLES = {
    "acl|dryrun": "ACL DRYRUN default get k",
    "acl|getuser": "ACL GETUSER default",
    "acl|log": "ACL LOG 1",
    "acl|deluser": "ACL SETUSER a; ACL DELUSER a",
    "acl|setuser": "ACL SETUSER a on nopass ~a* +get",
    "auth": "AUTH default any",
    "client|caching": "CLIENT TRACKING ON OPTIN; CLIENT CACHING YES",
    "client|kill": "CLIENT KILL ID 999999999",
    "client|pause": "CLIENT PAUSE 0",
    "client|reply": "CLIENT REPLY ON",
    "client|unblock": "CLIENT UNBLOCK 999999999",
    "cluster|replicas": "CLUSTER REPLICAS unknown",
    "cluster|slaves": "CLUSTER SLAVES unknown",
    "command|docs": "COMMAND DOCS bf.add",
    "command|getkeys": "COMMAND GETKEYS mset a 1 b 2",
    "command|getkeysandflags": "COMMAND GETKEYSANDFLAGS lmove a b LEFT LEFT",
    "command|info": "COMMAND INFO json.set",
    "command|list": "COMMAND LIST FILTERBY PATTERN bf.*",
    "config|get": "CONFIG GET databases",
    "config|set": "CONFIG SET slowlog-max-len 128",
    "debug": "DEBUG PROTOCOL map",
    "discard": "MULTI; DISCARD",
    "exec": "MULTI; EXEC",
    "eval": "EVAL 'return redis.call(\"incr\", \"counter\")' 0",
    "eval_ro": "EVAL_RO 'return 1' 0",
    "evalsha": "SCRIPT LOAD 'return 1'; EVALSHA <reply> 0",
    "evalsha_ro": "SCRIPT LOAD 'return 1'; EVALSHA_RO <reply> 0",
    "failover": "FAILOVER ABORT",
    "fcall": "FCALL call2 0 incr counter",
    "fcall_ro": "FCALL_RO one 0",
    "ft.config": "FT.CONFIG GET TIMEOUT",
    "ft.cursor": "FT.AGGREGATE 0:i * LOAD 1 @A WITHCURSOR COUNT 1; "
                 "FT.CURSOR READ 0:i <reply> COUNT 9",
    "ft.hybrid": "FT.CREATE h PREFIX 1 h: SCHEMA x TEXT v VECTOR FLAT 6 TYPE INT8 DIM 2 "
                 "DISTANCE_METRIC L2; HSET h:1 x a v ab; HSET h:2 x b v cd; "
                 "FT.HYBRID h SEARCH b VSIM @v $v PARAMS 2 v ab",
    "function|delete": "FUNCTION DELETE contexts",
    "function|load": f"FUNCTION LOAD {OTHER_LIBRARY}",
    "function|restore": "FUNCTION DUMP; FUNCTION FLUSH; FUNCTION RESTORE <reply>",
    "hello": "HELLO 3",
    "info": "INFO cluster",
    "kv.backup": "KV.BACKUP DONE directory 0 program 1 host",
    "kv.config": "KV.CONFIG maxmemory-policy volatile-ttl",
    "kv.configure": "KV.CONFIGURE maxmemory-policy noeviction; "
                    "KV.CONFIGURE maxmemory-policy volatile-ttl",
    "kv.fence": "KV.FENCE missing 0",
    "kv.follow": "KV.FOLLOW START a REDIS a",
    "kv.initadmin": f"ACL SETUSER a; KV.INITADMIN b #{'0' * 64}",  # The cluster stays open.
    "kv.machine": "KV.MACHINE FORGET a:1",
    "kv.notify": "KV.NOTIFY Kt",
    "kv.pin": "KV.PIN LOOSE a",
    "kv.shard": "KV.SHARD MERGE a",
    "kv.trust": "KV.TRUST ACCEPT",
    "kv.source": f"KV.SOURCE START {'a' * 40} ''",
    "latency|histogram": "LATENCY HISTOGRAM restore",
    "psubscribe": "PSUBSCRIBE a*",
    "punsubscribe": "PUNSUBSCRIBE a*",
    "psync": "PSYNC ? wrong",
    "script|load": "SCRIPT LOAD 'return 1'",
    "shutdown": "SHUTDOWN ABORT",
    "ssubscribe": "SSUBSCRIBE a",
    "subscribe": "SUBSCRIBE a",
    "sunsubscribe": "SUNSUBSCRIBE a",
    "sync": "SYNC wrong",
    "unsubscribe": "UNSUBSCRIBE a",
    "wait": "WAIT 0 0",
    "waitaof": "WAITAOF 0 0 0",
}

# How to revert the changes that FLUSHALL keeps.
LOAD_LIBRARY = f"FUNCTION FLUSH; FUNCTION LOAD {quoted(LIBRARY.decode())}"
CLEANUPS = {
    **each("function|delete function|flush function|load", LOAD_LIBRARY),
    **each("acl|setuser kv.initadmin", "ACL DELUSER a"),
    **each("kv.config kv.configure", "KV.CONFIG maxmemory-policy noeviction"),
    "kv.backup": "KV.BACKUP FORGET",
    "kv.follow": "KV.FOLLOW STOP",
    "kv.notify": "KV.NOTIFY ''",
    "kv.source": "KV.SOURCE STOP",
}

# These rows change the connection, so each runs on a new one.
CHANGE_CONNECTION = set("""
    auth client|caching client|pause client|reply client|setname client|tracking discard exec hello
    kv.allshards kv.fence kv.spanslots monitor multi psubscribe punsubscribe quit reset select
    ssubscribe subscribe sunsubscribe unsubscribe watch
""".split())

# Parsing this reply takes so long that it runs in only a third of the contexts, but in each way.
EXPENSIVE = {"command"}

# ---- differences by design, with their reasons ----

# These rows must get the same error in every context, like containers and refused rows.
NEVER_SUCCEED = {
    **each("cluster|replicas cluster|slaves", "success needs the id of the present leader"),
    **each("failover shutdown", "success would change or stop the leader"),
    **each("psync sync", "success turns the connection into a replication stream"),
    **each("function|kill script|kill", "no script is running"),
    "config|rewrite": "the servers have no configuration file",
    "kv.etcdimport": "it must follow KV.FOLLOW AT in the same transaction",
    "latency|graph": "the servers have no latency samples",
}

# As in Redis, MULTI executes or refuses these instead of queueing them.
NOT_QUEUED = {"multi", "exec", "discard", "watch", "quit", "reset"}

# These are refused in MULTI or in scripts, although their flags allow them.
NOT_IN_MULTI = {"monitor": "as in Redis"}
NOT_IN_SCRIPTS = each("""
    cluster|info cluster|keyslot cluster|myid cluster|myshardid cluster|nodes cluster|shards
    cluster|replicas cluster|slaves cluster|slots asking readonly readwrite lastsave kv.slowlog
    slowlog|get slowlog|len slowlog|reset
    memory|doctor memory|malloc-stats memory|purge memory|stats sentinel|get-master-addr-by-name
    sentinel|master sentinel|masters sentinel|myid sentinel|replicas sentinel|sentinels
    sentinel|slaves
""", "the reply depends on the client's server or its options, but scripts run on the leader")

# The integers in these replies are times or log indexes, so they may differ by ways.SLACK.
TIMED = {"ttl", "pttl", "httl", "hpttl", "pexpiretime", "hpexpiretime", "xpending", "xreadgroup",
         "xinfo|consumers", "xinfo|stream", "kv.follow", "kv.following"}

# Only the types of these replies must agree, as for rows with the flags random and shows_revision.
VARYING = {
    **each("acl|genpass kv.ticket", "it is random"),
    **each("client|id client|info client|list hello", "it describes connections"),
    **each("cluster|myid cluster|nodes cluster|shards role sentinel|myid sentinel|sentinels",
           "it describes the client's server"),
    **each("ft.info kv.slotcheck kv.slowlog "
           "latency|doctor latency|histogram latency|latest latency|reset "
           "memory|doctor memory|malloc-stats memory|stats slowlog|get slowlog|len",
           "it has a server's statistics"),
    **each("wait waitaof", "it counts the servers that have caught up"),
    **each("lastsave time", "it is a time"),
    "exec": "in a pipeline, it also executes the request before it",
}
# The last value in the reply to a request with this option is a random cursor.
CURSOR_OPTION = b"WITHCURSOR"
