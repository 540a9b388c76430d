"""KV.FOLLOW: a cluster that follows a source commits its position with the data."""

import os
import sys
import time
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))

import resp
from cluster import Environment
from tap import case, expect, expect_equal, release_of, run, wait_until

Request = tuple[Any, ...]


def transaction(epoch: int, old: str, new: str, *writes: Request) -> list[Request]:
    return [("MULTI",), ("KV.FOLLOW", "AT", "old", epoch, old, new), *writes, ("EXEC",)]


def follow(redis: resp.Connection, epoch: int, old: str, new: str, *writes: Request) -> Any:
    return redis.pipeline(transaction(epoch, old, new, *writes))[-1]


def link(redis: resp.Connection) -> dict[bytes, Any]:
    (fields,) = redis.ask("KV.FOLLOWING")
    return dict(zip(fields[::2], fields[1::2]))


def codes(replies: list[Any]) -> list[Any]:
    return [reply.split()[0] if isinstance(reply, resp.Error) else reply for reply in replies]


@case()
def writes_of_the_source_are_applied_once_and_others_are_refused(env: Environment) -> None:
    cluster = env.cluster()
    with resp.Connection(cluster.followers()[0].client_address) as redis:
        first = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        others = [("SET", "a", 1), ("HSET", "h", "f", 1), ("FLUSHALL",),
                  ("EVAL", "return redis.call('INCR', 'a')", 0), ("SWAPDB", 0, 1)]
        for request in others:
            expect_equal(codes([redis.ask(*request)]), [b"READONLY"], request[0])
        wait_until(lambda: env.client(cluster, "health").stdout ==
                   b"OK, the cluster follows redis://old:6379, so its Redis keys are read-only "
                   b"until the cut-over\n", 15, "the source in health")
        wait_until(lambda: env.json(cluster, "health").get("migration") ==
                   {"keyspace": "redis", "source": "redis://old:6379"}, 15, "the source in JSON")
        expect_equal(redis.ask("ACL", "SETUSER", "reader"), b"OK", "a new user")
        expect_equal(follow(redis, first, "", "1", ("INCR", "a")), [b"OK", 1], "a write")
        expect_equal(codes(follow(redis, first, "", "1", ("INCR", "a"))),
                     [b"POSITION", b"READONLY"], "the same write again")
        second = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        expect_equal(codes(follow(redis, first, "1", "2", ("INCR", "a"))),
                     [b"FENCED", b"READONLY"], "a write of the previous program")
        expect_equal(follow(redis, second, "1", "2", ("INCR", "a")), [b"OK", 2], "its successor")
        replies = redis.pipeline([("MULTI",), ("KV.FOLLOW", "START", "new", "REDIS", "redis://new"),
                                  ("EVAL", "return 1", 0), ("EXEC",)])
        expect_equal(codes(replies[-1]), [b"ERR", 1], "START in a transaction with a script")
        expect_equal(follow(redis, second, "2", "2", ("EVAL", "return 1", 0)), [b"OK", 1], "AT")
        expect_equal(codes([redis.ask(*others[-2])]), [b"READONLY"], "the next script")
        expect_equal(redis.ask("KV.FOLLOW", "STOP"), 1, "removed links")
        expect_equal(codes(follow(redis, second, "2", "3", ("INCR", "a"))),
                     [b"NOLINK", b"READONLY"], "a write of the source after the cut-over")
        expect_equal(redis.ask("INCR", "a"), 3, "an application's write")
    cluster.wait_equal()


@case()
def large_replies_do_not_break_a_link(env: Environment) -> None:
    cluster = env.cluster()
    with resp.Connection(cluster.followers()[0].client_address) as redis:
        for _ in range(24):
            redis.ask("RPUSH", "jobs", *[b"x" * 5000] * 100)
        redis.ask("RPUSH", "jobs", b"x" * 5000, b"x" * 3_000_000)
        # The stream for replicas reads the reply to BLPOP.
        expect_equal(redis.ask("KV.SOURCE", "START", "a" * 40, ""), b"OK", "the start of a stream")
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        moves = [("LMOVE", "jobs", "taken", "LEFT", "LEFT")] * 1200
        # Pipelined transactions may share an entry, which the leader prepares on a fork.
        replies = redis.pipeline([*transaction(epoch, "", "1"),
                                  *transaction(epoch, "1", "2", *moves),
                                  *transaction(epoch, "2", "3", ("LPOP", "jobs", 1200))])
        replies.append(follow(redis, epoch, "3", "4", ("RPOPLPUSH", "jobs", "taken"),
                              ("BLPOP", "jobs", 0)))
        results = [reply for reply in replies if isinstance(reply, list)]
        expect_equal([set(result) for result in results], [{b"OK"}] * 4, "the replies")
        expect_equal((link(redis)[b"error"], redis.ask("LLEN", "taken"), redis.ask("LLEN", "jobs")),
                     (b"", 1201, 0))
    cluster.wait_equal()


@case()
def the_source_decides_which_messages_of_a_producer_are_duplicates(env: Environment) -> None:
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as redis:
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        now = int(time.time() * 1000)
        writes = [("XADD", "s", "IDMP", "p", message, entry, "f", "v") for message, entry in
                  (("a", now), ("a", "*"), ("imported", "*"), ("a", now + 1))]
        follow(redis, epoch, "", "1", *writes)
        expect_equal(redis.ask("KV.FOLLOW", "STOP"), 1, "removed links")
        expect_equal(redis.pipeline([writes[1], ("XLEN", "s")]), [b"%d-0" % (now + 1), 2],
                     "a retry after the cut-over")


@case()
def forms_that_only_a_source_sends_are_applied(env: Environment) -> None:
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as redis:
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        writes = [*(("XADD", "s", n, "f", "v") for n in (1, 2, 3)), ("HSET", "h", "a", 1, "b", 2),
                  ("RPUSH", "l", "a", "b", "c"), ("MSET", "w:a", "4e-320", "w:b", -1),
                  ("SETRANGE", "w:b", 2_000_000, "x"), ("SORT", "l", "BY", "w:*", "STORE", "l"),
                  ("XTRIM", "s", "MAXLEN", "=", 0, "LIMIT", 1),
                  ("HPEXPIREAT", "h", 2 ** 50, "LT", "LT", "FIELDS", 1, "a"),
                  ("HPEXPIREAT", "h", 2 ** 45, "XX", "LT", "FIELDS", 2, "a", "b")]
        expect_equal(follow(redis, epoch, "", "1", *writes)[-3:], [3, [1], [1, 0]], "replies")
        expect_equal(redis.ask("LRANGE", "l", 0, -1), [b"b", b"c", b"a"], "the sorted list")
        redis.ask("KV.FOLLOW", "STOP")
        expect_equal(codes(redis.pipeline(writes[-4:])), [b"ERR"] * 4, "the same from a client")


@case()
def nothing_expires_for_the_source_even_after_a_restart(env: Environment) -> None:
    cluster = env.cluster(size=1)
    later = int(time.time() + 1000) * 1000
    with resp.Connection(cluster.servers[0].client_address) as redis:
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        follow(redis, epoch, "", "1", ("SET", "renewed", 5, "PXAT", 1), ("SET", "gone", 1),
               ("PEXPIREAT", "gone", 1), ("HSET", "h", "f", 5),
               ("HPEXPIREAT", "h", 1, "FIELDS", 1, "f"))
        expect_equal(redis.pipeline([("GET", "renewed"), ("HGET", "h", "f")]), [None, None],
                     "what readers see")
        expect_equal(redis.ask("SAVE"), b"OK", "a snapshot")
    cluster.stop()
    with resp.Connection(cluster.start().servers[0].client_address) as redis:
        expect_equal(codes([redis.ask("SET", "a", 1)]), [b"READONLY"], "an application's write")
        replies = follow(redis, epoch, "1", "2", ("INCR", "renewed"), ("HINCRBY", "h", "f", 1),
                         ("PEXPIREAT", "renewed", later), ("HPERSIST", "h", "FIELDS", 1, "f"))
        expect_equal(replies, [b"OK", 6, 6, 1, [1]], "late writes of the source")
        redis.ask("KV.FOLLOW", "STOP")
        wait_until(lambda: b"db0:keys=2," in redis.ask("INFO", "keyspace"), 10, "the purge")
        expect_equal(redis.pipeline([("GET", "renewed"), ("HGET", "h", "f")]), [b"6", b"6"],
                     "the renewed values")


@case()
def keys_expire_for_readers_while_the_source_is_silent(env: Environment) -> None:
    cluster = env.cluster()
    with (resp.Connection(cluster.wait_leader().client_address) as redis,
          resp.Connection(cluster.followers()[0].client_address) as follower):
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        follow(redis, epoch, "", "1", ("SET", "first", 1, "PX", 300), ("SET", "next", 2, "PX", 900),
               ("SET", "lasting", 3, "EX", 1000), ("HSET", "h", "f", 4, "g", 5),
               ("HPEXPIRE", "h", 900, "FIELDS", 1, "f"))
        time.sleep(0.35)
        expect_equal(follower.ask("GET", "first"), None, "the first key to expire")
        time.sleep(0.75)
        expect_equal(follower.pipeline([("MGET", "next", "lasting"), ("HKEYS", "h")]),
                     [[None, b"3"], [b"g"]], "what expires after it")
        expect_equal(follow(redis, epoch, "1", "2", ("INCR", "next")), [b"OK", 3], "a late write")


@case()
def a_failed_write_breaks_the_link_until_it_is_reset(env: Environment) -> None:
    with resp.Connection(env.cluster(size=1).servers[0].client_address) as redis:
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        follow(redis, epoch, "", "1", ("SET", "a", 1), ("LPUSH", "a", 1))
        expect(link(redis)[b"error"].startswith(b"lpush: WRONGTYPE"), "the error", link(redis))
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        expect_equal(codes(follow(redis, epoch, "1", "2")), [b"BROKEN"], "after a takeover")
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379", "RESET")
        expect_equal(follow(redis, epoch, "", "1", ("FLUSHALL",)), [b"OK", b"OK"], "a new copy")
        expect_equal(link(redis)[b"position"], b"1", "the position after FLUSHALL")
        # The error is replicated state, so all versions must store the same words.
        follow(redis, epoch, "1", "2", ("LPUSH", "a", 1), ("INCR", "a"))
        expect(link(redis)[b"error"].endswith(b": the key has another type of value"),
               "the released text", link(redis))


@case()
def a_blocked_client_takes_nothing_from_the_source(env: Environment) -> None:
    cluster = env.cluster()
    for server in (cluster.wait_settled(), cluster.followers()[0]):
        with resp.Connection(server.client_address) as redis, \
                resp.Connection(server.client_address) as worker:
            worker.send(resp.encode("BLPOP", "jobs", 0))
            wait_until(lambda r=redis: b"blocked_clients:1" in r.ask("INFO"), 10, "it blocks")
            epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
            follow(redis, epoch, "", "1", ("RPUSH", "jobs", "job"))
            expect_equal(codes([worker.receive()]), [b"READONLY"], "the worker's reply")
            redis.ask("KV.FOLLOW", "STOP")
            expect_equal(redis.ask("LPOP", "jobs"), b"job", "the job")


@case()
def a_cache_evicts_nothing_until_the_cut_over(env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env), arguments=(
        "--cache-size", "1M", "--maxmemory", "40mb", "--maxmemory-policy", "allkeys-lru"))
    with resp.Connection(cluster.servers[0].client_address) as redis:
        epoch = redis.ask("KV.FOLLOW", "START", "old", "REDIS", "redis://old:6379")
        follow(redis, epoch, "", "0")
        value = b"v" * 100_000
        for count in range(1000):
            requests = transaction(epoch, str(count), str(count + 1), ("SET", count, value))
            errors = [reply for reply in redis.pipeline(requests) if isinstance(reply, resp.Error)]
            if errors:
                break
        # A server that already knows that it is full refuses the SET. Otherwise it refuses EXEC.
        expect(errors and b"OOM" in errors[0], "the source's write is refused", errors)
        expect_equal([redis.ask("DBSIZE"), link(redis)[b"position"], link(redis)[b"error"]],
                     [count, b"%d" % count, b""], "keys, position and error")
        redis.ask("KV.FOLLOW", "STOP")
        wait_until(lambda: redis.ask("SET", "new", value) == b"OK", 10, "a write")
        wait_until(lambda: b"evicted_keys:0" not in redis.ask("INFO"), 10, "evictions")


if __name__ == "__main__":
    run()
