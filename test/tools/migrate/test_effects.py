"""Every kind of write reaches a real redis-server replica with the same result."""

import contextlib
import os
import random
import sys
from typing import Any
from collections.abc import Iterator

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../redis")]

import random_requests
import resp
from cluster import Environment
from differential import REDIS_7, RedisServer
from migrating import PATIENCE_S, Redis
from steps import Writer
from tap import case, expect, expect_equal, run, wait_until

Request = tuple[Any, ...]

FIXED_SEED = 20240501
LONG_AGO_MS = 10 ** 12
ROUNDS = 30
REQUESTS_PER_ROUND = 300
SCRIPTING = {b"multi", b"exec", b"discard", b"eval", b"evalsha", b"script", b"fcall", b"function"}
READS = {b"string": ("GET",), b"list": ("LRANGE", 0, -1), b"set": ("SMEMBERS",),
         b"zset": ("ZRANGE", 0, -1, "WITHSCORES"), b"hash": ("HGETALL",)}


def info(redis: resp.Connection) -> dict[str, str]:
    lines = redis.ask("INFO").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def as_dict(fields: list[Any]) -> dict[bytes, Any]:
    return dict(zip(fields[::2], fields[1::2]))


def pending_of(group: dict[bytes, Any]) -> list[Any]:
    """Leaves out recent delivery times, which a replica limits to its own clock."""
    return [(entry, consumer, min(time_ms, LONG_AGO_MS), count)
            for entry, consumer, time_ms, count in group[b"pending"]]


def stream_of(redis: resp.Connection, key: bytes) -> Any:
    """Leaves out how entries are packed, and when consumers were last seen."""
    stream = as_dict(redis.ask("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [[group[b"name"], group[b"last-delivered-id"], group[b"entries-read"],
               pending_of(group), [as_dict(consumer)[b"name"] for consumer in group[b"consumers"]]]
              for group in map(as_dict, stream[b"groups"])]
    return [stream[b"entries"], stream[b"last-generated-id"], stream[b"entries-added"],
            max(stream[b"max-deleted-entry-id"], b"0-1"), groups]


def value_of(redis: resp.Connection, key: bytes) -> Any:
    kind = bytes(redis.ask("TYPE", key))
    if kind == b"stream":
        return stream_of(redis, key)
    name, *rest = READS[kind]
    value = redis.ask(name, key, *rest)
    if kind == b"zset":
        return list(zip(value[::2], map(float, value[1::2])))
    return set(value) if kind == b"set" else as_dict(value) if kind == b"hash" else value


def contents(redis: resp.Connection) -> dict[Any, Any]:
    found: dict[Any, Any] = {"functions": sorted(
        as_dict(library)[b"library_code"] for library in redis.ask("FUNCTION", "LIST", "WITHCODE"))}
    for database in range(16):
        redis.ask("SELECT", database)
        for key in redis.ask("KEYS", "*"):
            found[database, key] = (value_of(redis, key), redis.ask("PEXPIRETIME", key))
    redis.ask("SELECT", 0)
    return found


class Pair:
    """Connections to a kvapp server and to its replica."""

    def __init__(self, primary: resp.Connection, replica: resp.Connection):
        self.primary, self.replica = primary, replica

    def write(self, *requests: Request) -> list[Any]:
        replies = self.primary.pipeline(list(requests))
        expect(not any(isinstance(reply, resp.Error) for reply in replies), "writes", replies)
        return replies

    def offset(self) -> int:
        return int(info(self.primary)["master_repl_offset"])

    def wait_for_replica(self) -> None:
        offset = self.offset()
        wait_until(lambda: int(info(self.replica)["slave_repl_offset"]) >= offset, 20, "the offset")

    def expect_equal(self, what: str, errors: int = 0) -> None:
        self.wait_for_replica()
        wanted, found = contents(self.primary), contents(self.replica)
        change_stream = self.primary.ask("KV.CHANGES")
        if change_stream and self.primary.ask("TYPE", change_stream) == b"stream":
            del wanted[0, change_stream]
        for key in wanted.keys() | found.keys():
            expect(found.get(key) == wanted.get(key), "%s: %r is\n%.900r\nand not\n%.900r" % (
                what, key, found.get(key), wanted.get(key)))
        expect_equal(int(info(self.replica)["unexpected_error_replies"]), errors,
                     what + ": commands that failed at the replica")
        expect_equal(info(self.primary)["sync_full"], "1", "full syncs")


@contextlib.contextmanager
def replicated(env: Environment) -> Iterator[Pair]:
    (address,) = env.cluster(size=1, arguments=REDIS_7).client_addresses
    server = RedisServer(env.ports.take(), env.folder)
    try:
        with (resp.Connection(address, PATIENCE_S) as primary,
              resp.Connection(server.address, PATIENCE_S) as replica):
            replica.ask("REPLICAOF", *address.split(":"))
            wait_until(lambda: info(replica)["master_link_status"] == "up", 15, "the link")
            yield Pair(primary, replica)
    finally:
        server.stop()


def random_writes(writer: Writer, names: set[bytes]) -> list[Request]:
    """Returns requests of the differential test. No transaction stays open."""
    makers = [writer.collection] * 4 + [writer.plain, writer.scripts, writer.mixed]
    requests: list[Request] = []
    while len(requests) < REQUESTS_PER_ROUND:
        requests.append(("SELECT", writer.random.choice([0, 0, 0, 0, 1])))
        requests += [one.words for step in writer.random.choice(makers)(0) for one in step.parts
                     if one.words[0].lower() in names]
        requests.append(("DISCARD",))
    return requests


def compare_random_writes(env: Environment, seed: int) -> None:
    print("# requests by seed %d" % seed)
    groups = [group for group in random_requests.GROUPS if group != "fields"]
    writer = Writer(random_requests.Generator(random.Random(seed), groups), 2)
    with replicated(env) as pair:
        writes = pair.primary.ask("COMMAND", "LIST", "FILTERBY", "ACLCAT", "write")
        names = {name.split(b"|")[0] for name in writes} | SCRIPTING
        for number in range(ROUNDS):
            pair.primary.pipeline(random_writes(writer, names))
            pair.expect_equal("round %d" % number)


@case(timeout=90)
def random_writes_give_the_replica_equal_keys(env: Environment) -> None:
    compare_random_writes(env, FIXED_SEED)


@case(timeout=60)
def commands_that_redis_7_lacks_become_older_ones(env: Environment) -> None:
    entries = [("XADD", "x", "%d-0" % i, "field", i) for i in range(1, 13)]
    with replicated(env) as pair:
        pair.write(*entries, ("XGROUP", "CREATE", "x", "g", 0),
                   ("XREADGROUP", "GROUP", "g", "a", "COUNT", 8, "STREAMS", "x", ">"),
                   ("XACK", "x", "g", "2-0"), ("XTRIM", "x", "MAXLEN", 3, "ACKED"))
        pair.expect_equal("a trim that leaves a gap")
        pair.write(("XACKDEL", "x", "g", "IDS", 1, "4-0"), ("XDELEX", "x", "IDS", 1, "5-0"),
                   ("XDELEX", "x", "DELREF", "IDS", 1, "6-0"),
                   ("XREADGROUP", "GROUP", "g", "b", "COUNT", 2, "CLAIM", 0, "STREAMS", "x", ">"),
                   ("XADD", "x", "DELREF", "MAXLEN", 7, "*", "field", "last"),
                   ("MSETEX", 2, "a", 1, "b", 2, "EX", 1000), ("SET", "a", 3, "IFEQ", 1, "KEEPTTL"),
                   ("DELEX", "b", "IFEQ", 2), ("HSETEX", "h", "FIELDS", 2, "a", 1, "b", 2),
                   ("HGETDEL", "h", "FIELDS", 1, "a"))
        pair.expect_equal("newer commands")
        pair.write(("XCLAIM", "x", "g", "c", 0, "9-0", "TIME", 12345, "FORCE"),
                   ("XNACK", "x", "g", "FAIL", "IDS", 1, "8-0"),
                   ("SET", "b", "bits"), ("BITOP", "DIFF", "c", "b", "a"), ("INCREX", "n"),
                   ("ZADD", "z", 5, "m"), ("ZUNIONSTORE", "u", 2, "z", "z", "AGGREGATE", "COUNT"))
        pair.expect_equal("commands of Redis 8.8")


@case(timeout=60)
def a_replica_has_every_key_except_the_change_stream(env: Environment) -> None:
    steps = """XADD log 1-0 a 1; CONFIG SET changes-stream log; SET a 1; XGROUP CREATE log g 0
        XREADGROUP GROUP g c STREAMS log >; XACK log g 1-0; XDEL log 1-0; COPY log copy
        SWAPDB 0 1; COPY log log DB 1; SWAPDB 0 1; FLUSHDB; FLUSHALL; MOVE log 2; RENAME log old
        COPY old log REPLACE; RENAME old log; SET log text; APPEND log more; SWAPDB 0 2; DEL log
        RPUSH list 1; RENAME list log; RPUSH log 2; LPOP log 2; EXPIRE log 1000
        CONFIG SET changes-stream other; XADD log * a 1"""
    with replicated(env) as pair:
        for step in steps.replace("\n", ";").split(";"):
            pair.write(tuple(step.split()))
            pair.expect_equal(step)
        pair.write(("CONFIG", "SET", "changes-stream", ""))
        pair.expect_equal("a disabled change stream")


@case(timeout=90)
def a_long_stream_does_not_take_a_command_for_each_entry(env: Environment) -> None:
    """A standby site limits the number of commands in a transaction."""
    length = 120000
    redis = Redis(env)
    redis.ask("EVAL", "for i = 1, ARGV[1] do redis.call('XADD', 's', i, 'a', 1) end", 0, length)
    with replicated(env) as pair:
        pair.write(("RESTORE", "s", 0, redis.ask("DUMP", "s")))
        pair.wait_for_replica()
        expect_equal(pair.replica.ask("XLEN", "s"), length, "entries")
        commands = int(info(pair.replica)["total_commands_processed"])
        expect(commands < length, "commands at the replica", commands)


@case(timeout=60)
def expired_keys_and_fields_are_deleted_at_the_replica(env: Environment) -> None:
    with replicated(env) as pair:
        # Redis 7.0 stands in for a later version, so it rejects HPEXPIREAT.
        port = info(pair.replica)["tcp_port"]
        pair.write(("KV.FOLLOW", "RECORD", "", f"replica:127.0.0.1:{port}", "field-ttl"))
        pair.write(("SET", "string", 1, "PX", 20), ("RPUSH", "list", 1), ("PEXPIRE", "list", 20),
                   ("MULTI",), ("HSET", "hash", "kept", 1, "gone", 2),
                   ("HPEXPIRE", "hash", 20, "FIELDS", 1, "gone"), ("SET", "other", 1), ("EXEC",))
        wait_until(lambda: pair.replica.ask("HKEYS", "hash") == [b"kept"] and
                   pair.replica.ask("DBSIZE") == 2, 20, "the deletions")
        pair.expect_equal("a transaction with HPEXPIRE, which Redis 7.0 lacks", errors=1)


@case(timeout=60)
def small_changes_of_large_values_have_small_effects(env: Environment) -> None:
    numbers = range(12000)
    large = b"large" * 400000
    with replicated(env) as pair:
        pair.write(("SADD", "set", *numbers), ("RPUSH", "list", *numbers), ("RPUSH", "list", large),
                   ("HSET", "hash", *numbers), ("HSET", "hash", "large", large),
                   ("SET", "string", large), ("APPEND", "string", large),
                   ("XADD", "stream", "*", "large", large), ("SORT", "set", "STORE", "sorted"),
                   ("ZUNIONSTORE", "zset", 1, "set"))
        pair.expect_equal("large values")
        before = pair.offset()
        pair.write(("SPOP", "set", 5), ("HINCRBYFLOAT", "hash", 9000, 0.1), ("BLPOP", "list", 1),
                   ("BZPOPMAX", "zset", 1), ("EXPIRE", "string", 1000), ("RENAME", "list", "other"),
                   ("XADD", "stream", "MAXLEN", "~", 10, "*", "a", 1), ("MOVE", "hash", 1))
        pair.expect_equal("small changes")
        expect(pair.offset() - before < 2000, "bytes in the stream", pair.offset() - before)


if __name__ == "__main__":
    run()
