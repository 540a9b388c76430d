"""
A write copies what it shares with a snapshot, a reply, a savepoint or a script's fork, and large
results do not fit the holes of deleted keys. None of that gets a server in a full container killed.
"""

import contextlib
import os
import random
import re
import subprocess
import sys
import threading
from typing import Any
from collections.abc import Callable, Iterator

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("..", "../../lib")]

import native
import resp
from cluster import Cluster, Environment
from control_group import container, containers, set_limit
from tap import case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024
CONTAINER_MIB = 128
BATCH = 1000
BATCH_COUNT_MAX = 16384
VALUE = b"v" * 200  # small enough to be stored in the leaves

Request = tuple[Any, ...]


def is_refused(reply: object) -> bool:
    """EXEC replies with EXECABORT, followed by the cause."""
    return isinstance(reply, resp.Error) and b"OOM command not allowed" in reply


def name(number: int) -> bytes:
    return b"job:%07d" % number


def names(numbers: Any) -> list[bytes]:
    return [name(number) for number in numbers]


def mset(numbers: Any, value: bytes = VALUE) -> Request:
    return ("MSET", *[word for key in names(numbers) for word in (key, value)])


def hset(numbers: Any) -> Request:
    return ("HSET", "jobs", *mset(numbers)[1:])


def sadd(numbers: Any) -> Request:
    return ("SADD", "jobs", *[key + VALUE[:100] for key in names(numbers)])


def rpush(numbers: Any) -> Request:
    return ("RPUSH", "jobs", *[VALUE if number % 5 else b"done" for number in numbers])


def zadd(numbers: Any) -> Request:
    """The order of the scores is unrelated to that of the members."""
    return ("ZADD", "jobs", *[word for number in numbers
                              for word in (number * 7919 % 10007, name(number) + VALUE[:80])])


def expect_no_error(reply: Any, what: str) -> None:
    expect(not isinstance(reply, resp.Error), what, reply)


def fill(redis: resp.Connection, write: Callable[[range], Request]) -> int:
    """Returns how many elements fit, also after a snapshot has released its copies."""
    count = 0
    for _ in range(3):
        while not is_refused(redis.ask(*write(range(count, count + BATCH)))):
            count += BATCH
        redis.ask("SAVE")
    return count


def scattered(count: int, wanted: int) -> Iterator[list[int]]:
    numbers = random.Random(1).sample(range(count), wanted)
    return (numbers[first:first + BATCH] for first in range(0, wanted, BATCH))


@contextlib.contextmanager
def store(env: Environment, size: int = 1) -> Iterator[tuple[Cluster, resp.Connection]]:
    cluster = env.cluster(size=size, binary=release_of(env), start=False)
    with containers(cluster, CONTAINER_MIB):
        cluster.start()
        with resp.Connection(cluster.wait_settled().client_address, timeout=60) as redis:
            yield cluster, redis
        expect_equal(len(cluster.running), size, "servers that run")
        cluster.wait_equal()
        stalled = [server.id for server in cluster.servers if "not enough memory" in server.log()]
        expect_equal(stalled, [], "servers that have stalled")


def check_deletes_during_snapshots(env: Environment, size: int, write: Callable[[range], Request],
                                   delete: Callable[[list[int]], Request]) -> None:
    with store(env, size) as (cluster, redis):
        count = fill(redis, write)
        expect_no_error(redis.ask(*delete([0])), "a change for the snapshot")
        path = os.path.join(env.folder, "backup")
        with subprocess.Popen([env.binary, "client", "--cluster", cluster.text, "backup", path],
                              stdout=subprocess.DEVNULL) as backup:
            for server in cluster.servers:
                resp.ask(server.client_address, "BGSAVE")
            for reply in redis.pipeline([delete(some) for some in scattered(count, count // 3)]):
                expect_no_error(reply, "the delete")
        expect_equal(backup.returncode, 0, "the exit status of the backup")


@case(timeout=120)
def keys_can_be_deleted_during_a_backup(env: Environment) -> None:
    check_deletes_during_snapshots(env, 1, mset, lambda some: ("DEL", *names(some)))


@case(timeout=180)
def so_can_the_fields_of_a_large_hash_at_every_member(env: Environment) -> None:
    check_deletes_during_snapshots(env, 3, hset, lambda some: ("HDEL", "jobs", *names(some)))


@case(timeout=120)
def and_scripts_can_delete_them(env: Environment) -> None:
    script = "return redis.call('DEL', unpack(KEYS))"
    check_deletes_during_snapshots(env, 1, mset,
                                   lambda some: ("EVAL", script, len(some), *names(some)))


@case(timeout=120)
def slow_searches_give_way_to_deletes(env: Environment) -> None:
    """Deletes copy the leaves that a search shares, and these cannot be compacted either."""
    slow = ("FT.SEARCH", "notes", "-(%s)" % "|".join(f"*q{n}*" for n in range(600)),
            "LIMIT", 0, 0, "DIALECT", 2)
    has_ended = threading.Event()

    def search(address: str) -> None:
        with resp.Connection(address, timeout=60) as client:
            while not has_ended.is_set():
                client.ask(*slow)

    with store(env) as (cluster, redis):
        redis.ask("FT.CREATE", "notes", "PREFIX", 1, "note:", "SCHEMA", "text", "TEXT")
        redis.pipeline([("HSET", f"note:{n}", "text", f"a{n} b{n} c{n}") for n in range(2000)])
        count = fill(redis, lambda numbers: mset(numbers, VALUE[:60]))
        searchers = [threading.Thread(target=search, args=[cluster.servers[0].client_address])
                     for _ in range(3)]
        for searcher in searchers:
            searcher.start()
        try:
            for some in scattered(count, count // 2):
                expect_equal(redis.ask("DEL", *names(some)), len(some), "the deleted keys")
        finally:
            has_ended.set()
            for searcher in searchers:
                searcher.join()
        expect_equal(redis.ask(*slow), [2000], "a search afterwards")


def check_deletes_beside_a_stalled_client(env: Environment, requests: bytes) -> None:
    with store(env) as (cluster, redis):
        count = fill(redis, mset)
        with resp.Connection(cluster.servers[0].client_address) as stalled:
            stalled.send(requests)
            for some in scattered(count, count // 2):
                expect_equal(redis.ask("DEL", *names(some)), len(some), "the deleted keys")


@case(timeout=120)
def a_stalled_reader_of_the_whole_database_is_disconnected_in_time(env: Environment) -> None:
    check_deletes_beside_a_stalled_client(env, resp.encode("KEYS", "*") * 4)


@case(timeout=120)
def so_is_a_replica_that_stalls_in_its_full_sync(env: Environment) -> None:
    check_deletes_beside_a_stalled_client(env, resp.encode("PSYNC", "?", "-1"))


@case(timeout=120)
def a_script_or_transaction_that_copies_too_much_is_refused(env: Environment) -> None:
    script = "for i = 0, ARGV[1], 4 do redis.call('DEL', string.format('job:%07d', i)) end"
    heavy = [("MULTI",), ("LREM", "none", 0, "x")]  # Only light deletes need no savepoint.
    with store(env) as (_, redis):
        count = fill(redis, mset)
        expect(is_refused(redis.ask("EVAL", script, 0, count)), "the script is refused")
        touches = [("PEXPIRE", key, 10**9) for key in names(range(0, count, 8))]
        replies = redis.pipeline([*heavy, *touches, ("EXEC",)])
        expect(is_refused(replies[-1]), "the transaction is refused", str(replies[-1])[:200])
        expect_equal(redis.pipeline([("DBSIZE",), ("TTL", name(0))]), [count, -1], "no effect")
        expect_equal(redis.ask("EVAL", script, 0, 8000), None, "a smaller script")
        replies = redis.pipeline([*heavy, *touches[-2000:], ("EXEC",)])
        expect_equal(replies[-1], [0] + [1] * 2000, "a smaller transaction")


@case(timeout=120)
def so_is_one_command_in_them_but_it_works_alone(env: Environment) -> None:
    remove = ("ZREMRANGEBYSCORE", "jobs", 0, 5000)
    with store(env) as (_, redis):
        count = fill(redis, zadd)
        reply = redis.ask("EVAL", "return redis.call(unpack(ARGV))", 0, *remove)
        expect(is_refused(reply), "the script is refused", reply)
        replies = redis.pipeline([("MULTI",), remove, ("ZCARD", "jobs"), ("EXEC",)])
        expect(is_refused(replies[-1]), "the transaction is refused", replies)
        few = ("ZREMRANGEBYSCORE", "jobs", 0, 20)
        removed, left = redis.pipeline([("MULTI",), few, ("ZCARD", "jobs"), ("EXEC",)])[-1]
        expect(removed > 0 and removed + left == count, "a small range", removed, left)
        expect(redis.ask(*remove) > count // 3, "the command alone")


@case(timeout=120)
def the_same_goes_for_a_list(env: Environment) -> None:
    remove = ("LREM", "jobs", 0, "done")
    with store(env) as (_, redis):
        count = fill(redis, rpush)
        reply = redis.ask("EVAL", "return redis.call(unpack(ARGV))", 0, *remove)
        expect(is_refused(reply), "the script is refused", reply)
        replies = redis.pipeline([("MULTI",), remove, ("LLEN", "jobs"), ("EXEC",)])
        expect(is_refused(replies[-1]), "the transaction is refused", replies)
        expect_equal(redis.ask(*remove), count // 5, "the command alone")


@case(timeout=120)
def the_largest_batch_of_the_c_library_fits_the_reserve(env: Environment) -> None:
    with store(env) as (cluster, redis):
        count = fill(redis, mset)
        keys = names(random.Random(1).sample(range(count), BATCH_COUNT_MAX))
        with cluster.client() as client:
            client.call(native.BATCH, commands=[
                native.command(native.EXPIRE, key=key, expiry=(native.AFTER, 10**9))
                for key in keys])
        expect(all(redis.ask("TTL", key) > 0 for key in keys[::BATCH]), "the keys expire")


@case(timeout=120)
def a_transaction_takes_a_whole_queue_from_a_full_store(env: Environment) -> None:
    with store(env) as (_, redis):
        count = fill(redis, rpush)
        for last, remove in (count // 2 - 1, ("LTRIM", "jobs", count // 2, -1)), \
                            (-1, ("DEL", "jobs")):
            reply = redis.pipeline([("MULTI",), ("LRANGE", "jobs", 0, last), remove, ("EXEC",)])[-1]
            expect_no_error(reply, remove[0])
            expect_equal(len(reply[0]), count // 2, "the jobs")


@case(timeout=120)
def under_maxmemory_a_large_pop_uses_the_memory_of_the_machine(env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env), arguments=["--memory-max", "64M"])
    with resp.Connection(cluster.wait_settled().client_address, timeout=60) as redis:
        count = fill(redis, sadd)
        expect_equal(len(redis.ask("SPOP", "jobs", count // 5)), count // 5, "the jobs")


@case(timeout=120)
def a_transaction_without_a_savepoint_never_stops_at_a_pop(env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env),
                          arguments=["--memory-max", "64M", "--maxmemory-policy", "volatile-lru"])
    with resp.Connection(cluster.wait_settled().client_address, timeout=60) as redis:
        redis.pipeline([sadd(range(first, first + BATCH)) for first in range(0, 200000, BATCH)])
        redis.pipeline([("SET", number, VALUE * 500, "EX", 1000) for number in range(800)])
        reply = redis.pipeline([("MULTI",), ("INCR", "before"), ("SPOP", "jobs", 50000),
                                ("INCR", "after"), ("EXEC",)])[-1]
        expect_no_error(reply, "the transaction")
        expect_equal([reply[0], len(reply[1]), reply[2]], [1, 50000, 1], "its replies")


def check_large_pop(env: Environment, write: Callable[[range], Request], pop: str,
                    size: str) -> None:
    """The reply holds the old value while it is sent, so the pop copies what it leaves behind."""
    with store(env) as (_, redis):
        count = fill(redis, write)
        many = (pop, "jobs", count // 4)
        expect(is_refused(redis.ask(*many)), "the pop is refused")
        replies = redis.pipeline([("MULTI",), many, (size, "jobs"), ("EXEC",)])
        expect(is_refused(replies[-1]), "the transaction is refused", str(replies[-1])[:200])
        expect_equal(redis.ask(size, "jobs"), count, "no effect")
        while redis.ask(size, "jobs") > count // 3:
            expect_no_error(redis.ask(pop, "jobs", 5000), "a smaller pop")
        wait_until(lambda: isinstance(redis.ask(*many), list), 10, "the large pop fits")


@case(timeout=120)
def a_full_store_refuses_a_pop_that_copies_too_much(env: Environment) -> None:
    check_large_pop(env, sadd, "SPOP", "SCARD")


@case(timeout=120)
def also_of_a_sorted_set(env: Environment) -> None:
    check_large_pop(env, zadd, "ZPOPMIN", "ZCARD")


@case(timeout=120)
def until_freed_memory_is_usable_the_error_says_to_wait(env: Environment) -> None:
    with store(env) as (_, redis):
        count = fill(redis, mset)
        redis.pipeline([("DEL", *names(some)) for some in scattered(count, count // 2)])
        for number in range(count // 2 * len(VALUE) * 3 // 4 // 500000):
            while is_refused(reply := redis.ask("SET", number, b"r" * 500000)):
                expect(b"being compacted: try again" in reply, "the error", number, reply)


@case(timeout=120)
def also_if_only_a_follower_needs_to_compact(env: Environment) -> None:
    cluster = env.cluster(binary=release_of(env), start=False)
    groups = {server.id: env.after_servers.enter_context(container(server, 8 * CONTAINER_MIB))
              for server in cluster.servers}
    cluster.start()
    leader, small = cluster.wait_settled(), cluster.followers()[0]
    set_limit(groups[small.id], CONTAINER_MIB)
    invert = ("BITOP", "NOT", "absent", "visitors")
    with resp.Connection(leader.client_address, timeout=60) as redis, \
            resp.Connection(small.client_address, timeout=60) as at_small:
        redis.ask("SETRANGE", "visitors", 30 * MIB, "x")
        fill(redis, zadd)
        # Compaction waits for the snapshot.
        at_small.pipeline([("ZREMRANGEBYSCORE", "jobs", 0, 6000), ("BGSAVE",)])
        wait_until(lambda: "being compacted" in str(redis.ask(*invert)), 10, "the advice to wait")
        wait_until(lambda: not is_refused(redis.ask(*invert)), 30, "the request is served")


@case(timeout=240)
def a_large_result_follows_a_cleanup_also_in_a_replay(env: Environment) -> None:
    with store(env, size=3) as (cluster, redis):
        redis.ask("SET", "visitors", os.urandom(25 * MIB))
        count = fill(redis, mset)
        for some in scattered(count, count * 3 // 4):
            redis.ask("DEL", *names(some))

        def is_served() -> bool:
            reply = redis.ask("BITOP", "NOT", "absent", "visitors")
            expect(reply == 25 * MIB or is_refused(reply), "the reply", reply)
            return not is_refused(reply)

        wait_until(is_served, 20, "the freed memory takes the result")
        cluster.wait_equal()
        for server in cluster.servers:
            server.kill()
        cluster.start()
        expect_equal(resp.ask(cluster.wait_settled().client_address, "STRLEN", "absent"), 25 * MIB,
                     "the result after the restart")


def check_wait_for_a_higher_limit(env: Environment, takes_snapshot: bool, message: str) -> None:
    cluster = env.cluster(size=1, binary=release_of(env), arguments=["--snapshot-bytes", "1G"])
    server = cluster.wait_settled()
    with resp.Connection(server.client_address, timeout=60) as redis:
        redis.pipeline([("SET", number, b"v" * 10000) for number in range(10000)])
        if takes_snapshot:
            redis.ask("SAVE")
    server.terminate()
    with container(server, 64) as group:
        server.start()
        wait_until(lambda: message in server.log() or not server.running, 30, "the warning")
        set_limit(group, 256)
        expect_equal(resp.ask(cluster.wait_leader().client_address, "DBSIZE"), 10000, "the keys")


@case(timeout=120)
def a_server_whose_limit_was_lowered_waits_until_it_is_raised(env: Environment) -> None:
    check_wait_for_a_higher_limit(env, False, "not enough memory to apply entry")
    check_wait_for_a_higher_limit(env, True, "not enough memory to load the snapshot")


@case(timeout=120)
def a_server_restarts_within_a_limit_that_was_lowered_after_its_data_shrank(
        env: Environment) -> None:
    cluster = env.cluster(size=1, binary=release_of(env), arguments=["--snapshot-bytes", "1G"],
                          start=False)
    server = cluster.servers[0]

    def snapshot_index() -> int:
        return max(int(name.removeprefix("snapshot-"), 16) for name in os.listdir(server.data)
                   if re.fullmatch("snapshot-[0-9a-f]{16}", name))

    with container(server, 256) as group:
        cluster.start()
        with resp.Connection(cluster.wait_settled().client_address, timeout=60) as redis:
            redis.pipeline([("SET", number, b"v" * 10000) for number in range(10000)])
            redis.ask("SAVE")
            large = snapshot_index()
            redis.ask("DEL", *range(1000, 10000))
            wait_until(lambda: int(re.findall(rb"used_memory_rss:(\d+)", redis.ask("INFO"))[0])
                       < 60 * MIB, 30, "the memory is returned")
        expect_equal(snapshot_index(), large, "the snapshot while it fits")
        set_limit(group, 96)
        wait_until(lambda: snapshot_index() > large, 30, "a smaller snapshot")
        server.kill()
        server.start()
        expect_equal(resp.ask(cluster.wait_leader().client_address, "DBSIZE"), 1000, "the keys")


if __name__ == "__main__":
    run()
