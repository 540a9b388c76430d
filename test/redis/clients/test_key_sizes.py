"""Empty keys, keys of 64 KiB, and members, field names and stream entries above 1 MiB."""

import contextlib
import os
import random
import sys
from typing import Any
from collections.abc import Iterator

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))
sys.path.insert(0, os.path.join(HERE, ".."))

import resp
from cluster import Environment, Server
from differential import REDIS_7, RedisServer
from tap import case, expect, expect_equal, release_of, run, wait_until

Request = list[bytes]

MIB = 1024 * 1024
LONG = b"k" * 65536
# ONE fits a log entry. TWO and TWIN do not, and differ only in their last byte.
ONE, TWO = b"1" * (MIB + 1), random.Random(2).randbytes(MIB + MIB // 3) + b"a"
WORDS = {"EMPTY": b"", "LONG": LONG, "ONE": ONE, "TWO": TWO, "TWIN": TWO[:-1] + b"b",
         "CALL": b"return redis.call(unpack(ARGV))",
         # how Sidekiq takes a job out of its retry set
         "POLL": b"local job = redis.call('zrange', KEYS[1], '-inf', 9, 'byscore', 'limit', 0, 1)"
                 b"[1] redis.call('zrem', KEYS[1], job) return job"}

KEYS = """GET K; SET K 1; INCR K; APPEND K 0; MGET K a; KEYS *; KEYS K; SCAN 0 MATCH K; RANDOMKEY;
    EXPIREAT K 9999999999; EXPIRETIME K; RENAME K a; COPY a K; LCS a K; MOVE K 1; MSETNX K 1 b 2;
    SET K TWO; STRLEN K; WATCH K; DEL K; MULTI; SET K 1; EXEC; WATCH K; MULTI; HSET K f v; EXEC;
    HSCAN K 0; HSET K g TWO; EVAL CALL 1 K DEL K; RPUSH l 2 1; SORT l STORE K; LMOVE K K LEFT RIGHT;
    BLPOP none K 0; SET K 7; RPUSH names K; SORT names BY * GET *; SADD s m; SUNIONSTORE K s;
    SSCAN K 0; GEOADD g 1 1 p; GEORADIUS g 1 1 5 km STORE K; ZSCAN K 0; BZPOPMIN K 0;
    XADD K 1 f v; XGROUP CREATE K g 0; XREADGROUP GROUP g c STREAMS K >; TYPE K; DBSIZE"""
MEMBERS = """ZADD z 1 TWO 1 TWIN 2 ONE 3 small; ZRANGE z 0 -1 WITHSCORES; ZSCORE z TWIN;
    ZINCRBY z 5 ONE; ZRANK z TWIN; ZUNIONSTORE u 2 z z; ZREM z TWO; ZDIFF 2 u z; ZPOPMAX z;
    BZPOPMIN z 0; EVAL POLL 1 u; EVAL CALL 0 ZADD z 0 TWO; MULTI; ZADD z 9 ONE; ZPOPMIN z; EXEC;
    SADD s TWO TWIN; SMOVE s t TWO; SMISMEMBER t TWO TWIN; SINTER s t; SSCAN s 0;
    SORT s ALPHA STORE l; LREM l 0 TWIN; SPOP s; HSET h TWO ONE; HGETALL h; HINCRBY h TWIN 2;
    HDEL h TWO TWIN; GEOADD g 1 1 TWO; GEOSEARCH g FROMMEMBER TWO BYRADIUS 1 km;
    XADD x 1 TWO v TWIN ONE; XLEN x; XRANGE x - +; MSET w1 TWIN w2 TWO w3 ONE w4 2;
    RPUSH n 1 2 3 4 5; SORT n BY w* ALPHA STORE o; LRANGE o 0 -1; SORT_RO n BY w* ALPHA"""
WRITES = """ZADD EMPTY 1 TWO 2 a 3 ONE; HSET LONG TWO ONE TWIN v a b; SADD s TWO a;
    XADD x 1 TWO ONE; XADD x 2""" + f" field {'v' * 4000}" * 400
READS = "ZRANGE EMPTY 0 -1; HMGET LONG TWO TWIN a; SMISMEMBER s TWO TWIN; XRANGE x - +; DBSIZE"


def parse(text: str, **more: bytes) -> list[Request]:
    words = {**WORDS, **more}
    return [[words.get(word, word.encode()) for word in line.split()] for line in text.split(";")]


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


@contextlib.contextmanager
def redis_server(env: Environment) -> Iterator[resp.Connection]:
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        with resp.Connection(redis.address) as connection:
            yield connection
    finally:
        redis.stop()


def compare(ours: resp.Connection, theirs: resp.Connection, requests: list[Request]) -> None:
    for words in requests:
        got, wanted = ours.ask(*words), theirs.ask(*words)
        if got != wanted:
            expect(False, [word[:20] for word in words[:9]], str(got)[:200], str(wanted)[:200])


def compare_in_cluster(env: Environment, requests: list[Request]) -> None:
    cluster = env.cluster(arguments=REDIS_7)
    with redis_server(env) as theirs:
        for server in (cluster.wait_leader(), cluster.followers()[0]):
            with connect(server) as ours:
                compare(ours, theirs, [[b"FLUSHALL"], *requests])
            cluster.wait_equal()


def scan(connection: resp.Connection, *words: Any) -> list[bytes]:
    cursor, found = b"0", []
    for _ in range(100):
        cursor, page = connection.ask(*words, cursor, "COUNT", 1)
        found += page
        if cursor == b"0":
            break
    return found


@case(timeout=60)
def empty_and_long_keys_work_as_in_redis(env: Environment) -> None:
    compare_in_cluster(env, parse(KEYS + "; FLUSHALL", K=b"") + parse(KEYS, K=LONG))


@case(timeout=120)
def large_members_work_as_in_redis(env: Environment) -> None:
    compare_in_cluster(env, parse(MEMBERS))


@case(timeout=120)
def a_member_may_have_32_mib(env: Environment) -> None:
    server = env.cluster(size=1, binary=release_of(env)).wait_leader()
    requests = """ZADD z 1 JOB; ZSCAN z 0; SAVE; COPY z y; EVAL POLL 1 y; COPY z y; BZPOPMIN y 0;
        MULTI; ZPOPMIN z; EXEC; DBSIZE"""
    with redis_server(env) as theirs, connect(server) as ours:
        compare(ours, theirs, parse(requests, JOB=b"j" * (32 * MIB)))


@case(timeout=60)
def consumers_get_a_stream_entry_of_many_small_fields(env: Environment) -> None:
    compare_in_cluster(env, parse("XADD x 1" + " field V" * 1200 + """; XGROUP CREATE x g 0;
        XREADGROUP GROUP g c BLOCK 0 STREAMS x >; XCLAIM x g d 0 1; XAUTOCLAIM x g e 0 0;
        XREAD BLOCK 0 STREAMS x 0""", V=bytes(4000)))


@case(timeout=60)
def scans_return_each_long_key_and_large_member_once(env: Environment) -> None:
    keys = [b""] + [LONG[2:] + b"%02d" % number for number in range(40)]
    members = [TWO * 2 + b"%02d" % number for number in range(12)]
    with connect(env.cluster(size=1).wait_leader()) as connection:
        connection.pipeline([("SET", key, 1) for key in keys[1:]])
        for member in members:
            connection.ask("SADD", "", member)
        expect(scan(connection, "SCAN") == keys, "the keys")
        expect(scan(connection, "SSCAN", "") == members, "the members")
        expect(connection.ask("KEYS", LONG[2:] + b"1*") == keys[11:21], "a long pattern")


@case(timeout=60)
def waiting_tracking_and_subscribed_clients_hear_of_such_keys(env: Environment) -> None:
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    with connect(leader) as writer, connect(follower) as reader, \
            connect(follower) as waiter, connect(follower) as listener:
        writer.ask("CONFIG", "SET", "notify-keyspace-events", "Ex")
        listener_id = listener.ask("CLIENT", "ID")
        for channel in ("__redis__:invalidate", "__keyevent@0__:expired"):
            listener.ask("SUBSCRIBE", channel)
        reader.ask("CLIENT", "TRACKING", "ON", "REDIRECT", listener_id)
        for key in (b"", LONG):
            reader.ask("GET", key)
            waiter.send(resp.encode("BZPOPMIN", key, 0))
            wait_until(lambda: b"blocked_clients:1" in reader.ask("INFO"), 20, "the client waits")
            writer.ask("ZADD", key, 1, TWO)
            expect(waiter.receive() == [key, TWO, b"1"], "the pop")
            expect(listener.receive()[2] == [key], "the invalidation")
            writer.ask("SET", key, 1, "PX", 1)
            expect(listener.receive()[2] == key, "the notification")


@case()
def acl_rules_cover_the_empty_key(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with connect(cluster.wait_leader()) as connection:
        connection.pipeline([("SET", "", "secret"),
                             ("ACL", "SETUSER", "default", "resetkeys", "~k*")])
        for words in parse("GET EMPTY; COPY k EMPTY; HSCAN EMPTY 0; SORT k STORE EMPTY"):
            expect_equal(connection.ask(*words).code, "NOPERM", words)
        expect_equal(connection.ask("SET", LONG, 1), b"OK")
    for command in (("get", ""), ("put", "", "v"), ("hgetall", "")):
        done = env.client(cluster, *command)
        expect(done.returncode != 0 and b"permission" in done.stderr + done.stdout, done)


@case()
def the_shell_writes_lists_and_watches_such_keys(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with connect(cluster.wait_leader()) as connection:
        connection.ask("CONFIG", "SET", "changes-stream", "changes")
        start = cluster.wait_leader().status().last_index + 1
        env.client(cluster, stdin=b'put "" v\nsadd %s %s\n' % (LONG, ONE * 2))
        expect_equal([connection.ask("GET", ""), connection.ask("SISMEMBER", LONG, ONE * 2)],
                     [b"v", 1])
    for line in (b"sismember %s %s" % (LONG, ONE * 2), b"exists " + b" ".join([LONG] * 21)):
        done = env.client(cluster, stdin=line + b"\n")
        expect(b"1\n" in done.stdout and b"Error" not in done.stdout, done.stdout[:300])
    expect(LONG in env.client(cluster, "list").stdout, "the listing")
    done = env.client(cluster, "watch", "k", "--from", str(start), "--limit", "1")
    expect(LONG in done.stdout, "the first change with the prefix", done.stdout[:99], done.stderr)


@case(timeout=90)
def snapshots_dumps_and_rdb_files_keep_them(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server, file = cluster.wait_leader(), os.path.join(env.folder, "export.rdb")
    with redis_server(env) as theirs:
        with connect(server) as ours:
            compare(ours, theirs, parse(WRITES + "; SAVE"))
        server.kill()
        server.start()
        with connect(cluster.wait_leader()) as ours:
            for source, target in ((ours, theirs), (theirs, ours)):
                compare(ours, theirs, parse(READS))
                for key in (b"", LONG, b"s", b"x"):
                    dump = source.ask("DUMP", key)
                    expect_equal(target.ask("RESTORE", key, 0, dump, "REPLACE"), b"OK", key[:9])
            for command in ("export", "import"):
                done = env.run(command, "--cluster", cluster.text, file)
                expect_equal(done.returncode, 0, done)
                compare(ours, theirs, parse(READS))
                ours.ask("FLUSHALL")


@case(timeout=90)
def a_redis_replica_receives_them(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()
    with redis_server(env) as replica, connect(server) as ours:
        for last in (b"full sync", b"stream"):
            for words in parse(f"FLUSHALL; {WRITES}; SET last LAST", LAST=last):
                ours.ask(*words)
            replica.ask("REPLICAOF", *server.client_address.split(":"))
            wait_until(lambda last=last: replica.ask("GET", "last") == last, 30, "it has caught up")
            compare(ours, replica, parse(READS))


run()
