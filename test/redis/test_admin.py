"""
What operators and tests do with a server: SAVE, SHUTDOWN, FAILOVER, WAITAOF, DEBUG, and the
parameters of CONFIG that applications set.
"""

import os
import re
import shlex
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from differential import REDIS_7, RedisServer
from play import told
from tap import case, expect, expect_equal, run, wait_until

DEBUG = ("--enable-debug-command", "yes")
LIKE_REDIS = """
    a2 FAILOVER
    a2 FAILOVER TO
    a2 FAILOVER TO a b
    a2 FAILOVER TO 127.0.0.1 1
    a2 FAILOVER TO 127.0.0.1 1 FORCE
    a2 FAILOVER ABORT
    a2 FAILOVER ABORT TIMEOUT 5
    a2 FAILOVER TIMEOUT 0
    a2 FAILOVER TIMEOUT x
    a2 FAILOVER TIMEOUT 5 TIMEOUT 6
    a2 FAILOVER x
    a2 SHUTDOWN x
    a2 SHUTDOWN ABORT
    a2 SHUTDOWN ABORT NOW
    a2 SHUTDOWN SAVE NOSAVE
    a2 BGSAVE x
    a2 BGSAVE SCHEDULE x
    a2 SAVE
    a2 SAVE x
    a2 BGREWRITEAOF
    a2 MEMORY PURGE
    a2 MULTI
    a2 SAVE
    a2 SHUTDOWN
    a2 EXEC
"""
TYPES = ("string integer double bignum null array set map attrib push verbatim true false "
         "nosuch").split()
DEBUG_LIKE_REDIS = """
    a2 DEBUG
    a2 DEBUG nosuch
    a2 DEBUG SLEEP
    a2 DEBUG SLEEP x
    a2 DEBUG SLEEP -1
    a2 DEBUG SLEEP 0.01
    a2 DEBUG ERROR
    a2 DEBUG ERROR 'MINE of an application'
    a2 DEBUG LOG
    a2 DEBUG LOG message
    a2 DEBUG SET-ACTIVE-EXPIRE 0
    a2 DEBUG QUICKLIST-PACKED-THRESHOLD 100b
    a2 DEBUG DIGEST
    a2 DEBUG DIGEST-VALUE nosuch
    a2 DEBUG RELOAD
    a2 DEBUG POPULATE x
    a2 SET key:1 mine
    a2 DEBUG POPULATE 3
    a2 DEBUG POPULATE 3 other 10
    a2 DEBUG POPULATE 2 short 3
    a2 MGET key:0 key:1 key:2 other:0 other:2 short:1
    a2 DBSIZE
    a2 MULTI
    a2 DEBUG PROTOCOL integer
    a2 DEBUG SLEEP 0
    a2 EXEC
"""
# Which mistake counts for a user who may not read all keys.
SORTS = """
    a2 ACL SETUSER limited on nopass +@all ~a*
    a2 RPUSH a 2 1
    b2 AUTH limited x
""" + "".join("    b2 %s\n" % line for line in """SORT a
    SORT a BY x*
    SORT a BY x
    SORT a GET #
    SORT a GET x BY
    SORT a GET
    SORT a LIMIT 0 1 GET x
    SORT a LIMIT 0 x GET x
    SORT a LIMIT 0 GET x
    SORT a x GET x
    SORT a DESC ALPHA ASC BY x*
    SORT a STORE get ALPHA
    SORT a STORE ab BY x*
    SORT_RO a STORE ab BY x*
    SORT_RO a BY x* STORE ab
    MULTI
    SORT a BY x*
    PING
    EXEC
    EVAL "return redis.pcall('SORT_RO','a','STORE','ab','BY','x*')" 1 a
    EVAL "return redis.pcall('SORT_RO','a','BY','x*','STORE','ab')" 1 a""".split("\n"))
# Nothing waits in a transaction, but XREAD in a script may not even ask for it.
WAITS = """
    a2 EVAL "return redis.pcall('xread','BLOCK','0','STREAMS','s','0')" 1 s
    a2 MULTI
    a2 EVAL "return redis.pcall('xread','BLOCK','0','STREAMS','s','0')" 1 s
    a2 XREAD BLOCK 0 STREAMS s 0
    a2 XREADGROUP GROUP g c BLOCK 0 STREAMS s >
    a2 BLPOP s 0
    a2 EXEC
"""
for NAME in TYPES:
    DEBUG_LIKE_REDIS += "a2 DEBUG PROTOCOL %s\n" % NAME
    if NAME != "attrib":  # The tests' client does not know them.
        DEBUG_LIKE_REDIS += "a3 DEBUG PROTOCOL %s\n" % NAME
# What applications, test suites and tools set.
PARAMETERS = """
    client-output-buffer-limit 'pubsub 1mb 2kb 3 normal 0 0 0'
    client-output-buffer-limit 'replica 1 2 3'
    client-output-buffer-limit 'pubsub 1mb 2kb x'
    client-output-buffer-limit 'x 1 2 3'
    client-output-buffer-limit 'x 1 2'
    slave-priority 1 slave-priority 2
    repl-backlog-size 0
    repl-backlog-size 5mb
    min-replicas-to-write 0
    set-max-intset-entries 3b
    maxmemory-clients 5%
    maxmemory-clients 101%
    maxmemory-clients 10mb
    maxmemory-clients x
    latency-tracking-info-percentiles '99.9 50'
    latency-tracking-info-percentiles 101
    latency-tracking-info-percentiles x
    latency-tracking-info-percentiles ''
    appendfsync x
    appendfsync everysec
    appendonly x
    appendonly no
    save '1 2 3 4'
    save '-1 2'
    save 1
    save ''
    list-max-listpack-size 9999999999
    list-max-listpack-size -1
    hash-max-ziplist-entries 5 zset-max-listpack-value 6
    stream-node-max-entries 10
    acllog-max-len 0
    maxmemory-policy noeviction
    lua-time-limit 10
    busy-reply-threshold -1
    maxclients 0
    maxclients 500
    timeout -1
    timeout 2147483648
    timeout 300
    tcp-keepalive 0
    databases 20
    appendonly yes timeout x
    save '' maxmemory 100mb timeout 0 notify-keyspace-events KEA
    maxmemory 0
    maxmemory-policy lru
    maxmemory-samples 0
    lfu-log-factor x
    maxmemory-policy allkeys-lru MAXMEMORY-POLICY allkeys-lfu
    maxmemory-policy allkeys-lru timeout x
    timeout 7 maxmemory-policy allkeys-lru maxmemory 1x
    maxmemory-policy Volatile-TTL maxmemory 1gb lfu-decay-time 3 notify-keyspace-events Ee timeout 9
    maxmemory-policy noeviction
    maxmemory 0
    nosuch 1
"""
KEPT = ("client-output-buffer-limit", "repl-backlog-size", "maxmemory-clients", "appendfsync",
        "appendonly", "save", "hash-max-listpack-entries", "zset-max-ziplist-value", "maxclients",
        "lua-time-limit", "busy-reply-threshold", "timeout", "tcp-keepalive", "slave-priority",
        "latency-tracking-info-percentiles", "maxmemory", "notify-keyspace-events",
        "maxmemory-policy", "maxmemory-samples", "lfu-*")
# Here such a value would promise what kvapp does not do.
HARMFUL = {"proto-max-bulk-len 2gb": "512 MiB", "min-replicas-to-write 1": "a majority",
           "acl-pubsub-default allchannels": "name allchannels`",
           "replica-priority 0": "any voter", "replica-serve-stale-data yes": "never get stale",
           "tcp-keepalive 5": "every 60 seconds"}
REFUSED = {
    "REPLICAOF 127.0.0.1 1": "FAILOVER to change the leader",
    "SLAVEOF NO ONE": "FAILOVER to change the leader",
    "MIGRATE 127.0.0.1 1 key 0 1": "with RESTORE",
    "MODULE LOAD /tmp/a.so": "scripts or functions",
}


def settings(connection):
    """In the order of names: Redis's is random."""
    found = connection.ask("CONFIG", "GET", *KEPT)
    return sorted(zip(found[::2], found[1::2]))


def expect_alike(env, text, *arguments):
    redis = RedisServer(env.ports.take(), env.folder, *arguments)
    try:
        wanted = told(redis.address, text)
    finally:
        redis.stop()
    server = env.cluster(size=1, arguments=arguments + REDIS_7).wait_leader()
    for theirs, ours in zip(wanted, told(server.client_address, text)):
        expect_equal(ours, theirs, "what redis-server does")


@case()
def answers_are_those_of_redis(env):
    expect_alike(env, LIKE_REDIS + SORTS + WAITS)


@case()
def commands_that_make_no_sense_say_what_to_do_instead(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        for line, advice in REFUSED.items():
            answer = connection.ask(*line.split())
            expect(isinstance(answer, resp.Error) and advice in bytes(answer).decode(), line,
                   answer)


@case()
def a_backup_script_sees_that_bgsave_has_ended(env):
    """Such scripts wait until LASTSAVE changes, also when there was nothing new to save."""
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.ask("SET", "planet", "earth")
        for _ in range(2):
            before = connection.ask("LASTSAVE")
            time.sleep(1.1)
            expect_equal(connection.ask("BGSAVE"), b"Background saving started", "BGSAVE")
            wait_until(lambda since=before: connection.ask("LASTSAVE") > since, 10, "it has saved")
        connection.ask("SET", "planet", "mars")
        expect_equal(connection.ask("SAVE"), b"OK", "SAVE")
        expect(b"rdb_changes_since_last_save:0\r\n" in connection.ask("INFO", "persistence"),
               "everything is in the snapshot")


@case()
def shutdown_ends_a_leader_whose_clients_go_on(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    with resp.Connection(cluster.followers()[0].client_address) as other:
        with resp.Connection(leader.client_address) as connection:
            connection.ask("SET", "planet", "earth")
            connection.send(resp.encode("SHUTDOWN", "NOSAVE"))
            expect(connection.is_closed(), "it gets no reply")
        expect_equal(leader.wait(), 0, "exit status")
        expect("SHUTDOWN from 127.0.0.1:" in leader.log(), "the log says who did it")
        expect_equal(other.ask("SET", "planet", "mars"), b"OK", "a write")
    leader.start()
    wait_until(lambda: leader.status(1), 10, "it is back")
    expect_equal(resp.ask(leader.client_address, "GET", "planet"), b"mars", "the newest value")


@case()
def failover_hands_the_leadership_to_the_replica(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    target = cluster.followers()[-1]
    host, port = target.client_address.split(":")
    with resp.Connection(target.client_address) as connection:
        answer = connection.ask("FAILOVER")
        expect(b"is a replica. The master is %s" % leader.client_address.encode() in answer,
               "a replica names the master", answer)
    with resp.Connection(leader.client_address) as connection:
        expect(b"is not a replica" in connection.ask("FAILOVER", "TO", host, "1"), "a wrong port")
        expect_equal(connection.ask("FAILOVER", "TO", host, port, "TIMEOUT", 5000), b"OK", "OK")
        expect_equal(connection.ask("ROLE")[:3], [b"slave", host.encode(), int(port)], "its role")
        expect_equal(connection.ask("SET", "a", "b"), b"OK", "a write there")


@case()
def waitaof_counts_the_disks_of_a_majority(env):
    cluster = env.cluster()
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        connection.ask("SET", "a", "b")
        expect_equal(connection.ask("WAITAOF", 1, 2, 0), [1, 2], "all three disks")
        cluster.followers()[0].terminate()
        connection.ask("SET", "a", "c")
        expect_equal(connection.ask("WAITAOF", 1, 2, 100), [1, 1], "after the timeout")
        for words in ((2, 0, 0), (-1, 0, 0), (0, -1, 0), ("x", 0, 0), (0, 0, -1), (0, 0, "x")):
            expect(isinstance(connection.ask("WAITAOF", *words), resp.Error), "an error", words)


# ---- CONFIG ----

@case()
def config_set_takes_what_redis_takes(env):
    lines = [shlex.split(line) for line in PARAMETERS.strip().splitlines()]
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        with resp.Connection(redis.address) as theirs, \
                resp.Connection(env.cluster(size=1).wait_leader().client_address) as ours:
            for words in lines:
                expect_equal(ours.ask("CONFIG", "SET", *words),
                             theirs.ask("CONFIG", "SET", *words), words)
            expect_equal(settings(ours), settings(theirs), "the values at the end")
    finally:
        redis.stop()


@case()
def config_set_refuses_what_would_promise_too_much(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        for line, reason in HARMFUL.items():
            answer = connection.ask("CONFIG", "SET", *line.split())
            expect(isinstance(answer, resp.Error) and reason in bytes(answer).decode(), line,
                   answer)


@case()
def timeout_ends_clients_that_are_idle_and_nobody_else(env):
    address = env.cluster(size=1).wait_leader().client_address
    with resp.Connection(address) as idle, resp.Connection(address) as subscriber, \
            resp.Connection(address) as waiting, resp.Connection(address) as busy:
        subscriber.ask("SUBSCRIBE", "channel")
        waiting.send(resp.encode("BLPOP", "list", 0))
        idle.ask("PING")
        busy.ask("CONFIG", "SET", "timeout", 1)
        wait_until(lambda: busy.ask("CLIENT", "LIST").count(b"\n") == 3, 10, "one has left")
        expect(idle.is_closed(), "the idle one")
        busy.ask("PUBLISH", "channel", "message")
        busy.ask("RPUSH", "list", "element")
        expect_equal(subscriber.receive()[2], b"message", "the subscriber stays")
        expect_equal(waiting.receive(), [b"list", b"element"], "the waiting one, too")


@case()
def limits_for_clients_that_do_not_read_hold(env):
    address = env.cluster(size=1).wait_leader().client_address
    value = b"x" * 100000
    defaults = ("client-output-buffer-limit", "normal 0 0 0 pubsub 0 0 0", "maxmemory-clients", 0)

    def is_gone(admin, number):
        """Keeps some 300 KB unread for a subscriber, beyond what the sockets take."""
        unread = re.findall(rb" omem=(\d+)", admin.ask("CLIENT", "LIST", "ID", number))
        if unread and int(unread[0]) < 300000:
            admin.pipeline([("PUBLISH", "c", value)] * 3)
        return not unread

    with resp.Connection(address) as admin:
        admin.ask("SET", "large", value)
        for name, limit, subscribes in (("client-output-buffer-limit", "pubsub 200kb 0 0", True),
                                        ("client-output-buffer-limit", "pubsub 0 50kb 1", True),
                                        ("client-output-buffer-limit", "normal 1mb 0 0", False),
                                        ("client-output-buffer-limit", "normal 0 1mb 1", False),
                                        ("maxmemory-clients", "1mb", False)):
            admin.pipeline([("CONFIG", "SET", *defaults), ("CONFIG", "SET", name, limit)])
            with resp.Connection(address) as slow:
                number = slow.ask("CLIENT", "ID")
                if subscribes:
                    slow.ask("SUBSCRIBE", "c")
                else:
                    slow.send(resp.encode("GET", "large") * 400)
                wait_until(lambda number=number: is_gone(admin, number), 10,
                           "%s %s ends the connection" % (name, limit))


@case()
def latency_tracking_can_be_turned_off(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.pipeline([("GET", "a"), ("CONFIG", "SET", "latency-tracking", "no")])
        expect_equal(connection.ask("LATENCY", "HISTOGRAM"), [], "LATENCY HISTOGRAM")
        expect(b"usec" not in connection.ask("INFO", "latencystats"), "INFO latencystats")


@case()
def maxclients_limits_the_connections(env):
    server = env.cluster(size=1).wait_leader()
    with resp.Connection(server.client_address) as connection:
        expect_equal(connection.ask("CONFIG", "SET", "maxclients", 1), b"OK", "CONFIG SET")
        with resp.Connection(server.client_address) as other:
            expect_equal(other.ask("PING"), b"ERR max number of clients reached", "the error")
            expect(other.is_closed(), "a second client is refused")
        expect_equal(connection.ask("CONFIG", "SET", "clients-max", 10), b"OK", "the option")
        expect_equal(resp.ask(server.client_address, "PING"), b"PONG", "now there is room")


# ---- DEBUG ----

@case()
def debug_is_refused_unless_an_option_allows_it(env):
    expect_alike(env, "a2 DEBUG SLEEP 0\na2 DEBUG HELP\na2 DEBUG DIGEST")
    expect_alike(env, "a2 DEBUG SLEEP 0", "--enable-debug-command", "local")


@case()
def debug_needs_only_its_own_right(env):
    cluster = env.cluster(arguments=DEBUG)
    cluster.wait_leader()
    with resp.Connection(cluster.followers()[0].client_address) as connection:
        connection.ask("ACL", "SETUSER", "tester", "on", "nopass", "+debug")
        connection.ask("AUTH", "tester", "any")
        for line in "POPULATE 3", "OBJECT key:1", "DIGEST", "DIGEST-VALUE key:1", "RELOAD":
            answer = connection.ask("DEBUG", *line.split())
            expect("Error" not in repr(answer) and not isinstance(answer, resp.Error), line, answer)
        expect(isinstance(connection.ask("GET", "key:1"), resp.Error), "it gives no other right")


@case()
def debug_answers_as_redis(env):
    expect_alike(env, DEBUG_LIKE_REDIS, *DEBUG)


@case()
def debug_object_tells_encodings_and_sizes(env):
    lines = (("SET", "n", 12), ("SET", "t", "some text"), ("RPUSH", "l", "a"), ("SADD", "s", 1, 2),
             ("HSET", "h", "f", "v"), ("ZADD", "z", 1, "m"))

    def play(address):
        found = []
        with resp.Connection(address) as connection:
            for words in lines:
                connection.ask(*words)
                fields = connection.ask("DEBUG", "OBJECT", words[1]).split()
                found.append([field for field in fields if b"encoding" in field or b"len" in field])
            return found + [connection.ask("DEBUG", "OBJECT", "nosuch")]

    redis = RedisServer(env.ports.take(), env.folder, *DEBUG)
    try:
        wanted = play(redis.address)
    finally:
        redis.stop()
    expect_equal(play(env.cluster(size=1, arguments=DEBUG).wait_leader().client_address), wanted,
                 "what redis-server tells")


@case()
def debug_sleep_holds_all_clients_back_and_keeps_the_leadership(env):
    cluster = env.cluster(arguments=DEBUG)
    leader = cluster.wait_leader()
    term = leader.status().term
    with resp.Connection(leader.client_address) as one, \
            resp.Connection(leader.client_address) as other:
        one.ask("PING")
        other.ask("PING")
        start = time.monotonic()
        one.send(resp.encode("DEBUG", "SLEEP", "1.2"))
        time.sleep(0.1)
        expect_equal(other.ask("SET", "a", "b"), b"OK", "a write of another client")
        expect(1 < time.monotonic() - start < 5, "it has waited", time.monotonic() - start)
        expect_equal(one.receive(), b"OK", "the answer")
    expect_equal(leader.status().term, term, "the term: nobody else was elected")


@case()
def equal_data_have_equal_digests(env):
    writes = (("SET", "a", "1"), ("RPUSH", "l", "a", "b"), ("SADD", "s", "x", "y"),
              ("HSET", "h", "f", "v"), ("ZADD", "z", 1, "m"), ("XADD", "x", "1-1", "f", "v"))
    cluster = env.cluster(arguments=DEBUG)
    cluster.wait_leader()
    with resp.Connection(cluster.followers()[0].client_address) as connection:
        digests = set()
        for order in (writes, writes[::-1]):
            connection.ask("FLUSHALL")
            for words in order:
                connection.ask(*words)
            digests.add(connection.ask("DEBUG", "DIGEST"))
        expect_equal(len(digests), 1, "digests of the same data")
        before = connection.ask("DEBUG", "DIGEST-VALUE", "l", "a")
        connection.ask("RPUSH", "l", "c")
        after = connection.ask("DEBUG", "DIGEST-VALUE", "l", "a")
        expect(before[0] != after[0] and before[1] == after[1], "only one has changed", after)
        expect(connection.ask("DEBUG", "DIGEST") not in digests, "another digest")


if __name__ == "__main__":
    run()
