"""An index is complete whenever it answers, and neither it nor a query holds the server up."""

import itertools
import os
import random
import shlex
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment, Server
from indexes import expect_error, expect_reply, is_waiting, send, succeed
from control_group import in_containers
from tap import case, expect, expect_equal, release_of, run, wait_until

LIMIT_MIB = 168  # room for the index of about 5,000 documents with 100 words
CREATE = "FT.CREATE i PREFIX 1 k: SCHEMA t TAG n NUMERIC x TEXT"
COUNT = "FT.SEARCH i @t:{a} LIMIT 0 0"
KEYS = "FT.SEARCH i @t:{a} NOCONTENT"
# Each of these patterns visits all words.
SLOW = "FT.SEARCH i '@t:{a} -(%s)' LIMIT 0 0 DIALECT 2" % "|".join(f"*q{n}*" for n in range(300))


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=60)


def write(client: resp.Connection, numbers: range, words: int = 1) -> int:
    """Writes documents with distinct words, until one is refused. Returns how many were stored."""
    stored = 0
    step = 4000 // (words + 3)
    for first in range(0, len(numbers), step):
        replies = client.pipeline([
            ("HSET", f"k:{n}", "t", "a", "n", n, "x", " ".join(f"w{n}x{w}" for w in range(words)))
            for n in numbers[first:first + step]])
        stored += sum(isinstance(reply, int) for reply in replies)
        if stored < first + len(replies):
            break
    return stored


def info(client: resp.Connection) -> dict[bytes, Any]:
    reply = client.ask("FT.INFO", "i")
    reply += reply[reply.index(b"Index Errors") + 1]
    return dict(zip(reply[::2], reply[1::2]))


@case(timeout=120)
def a_query_is_complete_right_after_a_definition_a_restart_or_a_failover(env: Environment) -> None:
    cluster = env.cluster(arguments=["--snapshot-entries", "50"])
    leader, (follower, other) = cluster.wait_settled(), cluster.followers()
    client = connect(follower)
    write(client, range(4000))
    expect_equal(send(client, CREATE, COUNT), [b"OK", [4000]])
    expect_equal(send(client, "FT.ALTER i SCHEMA ADD t AS u TAG", "FT.SEARCH i @u:{a} LIMIT 0 0"),
                 [b"OK", [4000]])
    other.kill()
    for number in range(200):
        succeed(client, f"DEL k:{number}")
    other.start()
    cluster.wait_equal()
    expect_reply(connect(other), COUNT, [3800])
    leader.kill()
    cluster.wait_leader()
    expect_equal(send(client, "DEL k:3999", COUNT), [1, [3799]])
    leader.start()
    cluster.wait_equal()
    expect_reply(connect(leader), COUNT, [3799])


@case(timeout=120)
def numbers_that_change_during_a_scan_are_found_with_their_last_value(env: Environment) -> None:
    client = connect(env.cluster(size=1).wait_leader())
    count = 30000
    numbers = dict(enumerate(random.sample(range(count), count)))
    for batch in itertools.batched(numbers.items(), 1000):
        client.pipeline([("HSET", f"k:{key}", "n", number) for key, number in batch])
    succeed(client, CREATE)
    while info(client)[b"indexing"]:
        deleted, *changed = random.sample(range(count), 10)
        numbers |= {key: random.randrange(count) for key in changed}
        numbers.pop(deleted, None)
        succeed(client, f"DEL k:{deleted}", *(f"HSET k:{key} n {numbers[key]}" for key in changed))
    for low in range(0, count, 1000):
        expect_reply(client, f"FT.SEARCH i '@n:[{low} {low + 999}]' LIMIT 0 0",
                     [sum(low <= number < low + 1000 for number in numbers.values())])


@case()
def an_index_follows_every_way_of_changing_a_key(env: Environment) -> None:
    client = connect(env.cluster(size=1).wait_leader())
    succeed(client, CREATE, "HSET k:1 t a")
    expect_reply(client, KEYS, [1, b"k:1"])
    client.ask("RESTORE", "k:2", 0, client.ask("DUMP", "k:1"))
    expect_reply(client, KEYS, [2, b"k:1", b"k:2"])
    for line, keys in (
            ("MOVE k:1 1", [b"k:2"]),
            ("SWAPDB 0 1", [b"k:1"]),
            ("EVAL \"redis.call('SWAPDB', 1, 0)\" 0", [b"k:2"]),
            ("EVAL \"redis.call('RENAME', 'k:2', 'k:3')\" 0", [b"k:3"]),
            ("COPY k:3 k:4", [b"k:3", b"k:4"]),
            ("SUNIONSTORE k:3 nothing", [b"k:4"]),
            ("HSET k:4 n many", [])):
        succeed(client, line)
        expect_equal(send(client, KEYS)[0], [len(keys), *keys], line)
    expect_equal([info(client)[name] for name in (b"last indexing error key", b"num_docs")],
                 [b"k:4", 0])
    succeed(client, "HPEXPIRE k:4 1 FIELDS 1 n", "HSET k:5 t a", "PEXPIRE k:5 1", "HSET k:6 t a",
            "HPEXPIRE k:6 1 FIELDS 1 t")
    time.sleep(0.02)
    expect_reply(client, "FT.SEARCH i * NOCONTENT", [1, b"k:4"])


@case()
def the_writes_of_a_discarded_script_leave_the_index(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=["--script-time-limit", "300ms"])
    client, other = connect(cluster.servers[0]), connect(cluster.servers[0])
    succeed(client, CREATE, "HSET k:1 t a", KEYS)
    client.send(resp.encode("EVAL", """
        redis.call('RENAME', 'k:1', 'k:2')
        while redis.call('FT.SEARCH', 'i', '@t:{a}', 'NOCONTENT')[2] == 'k:2' do end""", 0))
    while is_waiting(client):
        expect_reply(other, KEYS, [1, b"k:1"])
    expect(b"time" in client.receive(), "the script has seen its own write until its time limit")
    expect_reply(client, KEYS, [1, b"k:1"])


@case(timeout=90)
def writes_continue_during_a_slow_query_which_sees_one_state(env: Environment) -> None:
    server = env.cluster(size=1, binary=release_of(env)).wait_leader()
    slow, writer, later = connect(server), connect(server), connect(server)
    succeed(writer, CREATE)
    write(writer, range(5000), words=10)
    expect_error(slow, SLOW + " TIMEOUT 50", "raise its TIMEOUT")
    succeed(slow, "FT.CONFIG SET TIMEOUT 40")
    expect_error(slow, SLOW, "more than 40 ms")
    expect_error(slow, SLOW + " TIMEOUT 60", "more than 60 ms")
    slow.send(resp.encode(*shlex.split(SLOW), "TIMEOUT", 0))
    renamed = 0
    while is_waiting(slow) and renamed < 20:
        expect_reply(writer, f"RENAME k:{renamed} k:new{renamed}", b"OK")
        renamed += 1
    expect(renamed >= 10, "writes are acknowledged during the query", renamed)
    expect_equal(send(later, "MULTI", "DEL k:4999", COUNT, "EXEC")[-1], [1, [4999]])
    expect_equal(slow.receive(), [5000])
    expect_reply(later, "FT.SEARCH i '@n:[0 0]' NOCONTENT", [1, b"k:new0"])


@case(timeout=90)
def a_pattern_finds_all_its_words_or_names_the_limit(env: Environment) -> None:
    client = connect(env.cluster(size=1, binary=release_of(env)).wait_leader())
    succeed(client, CREATE)
    write(client, range(2000), words=100)
    expect_reply(client, "FT.SEARCH i w* LIMIT 0 0", [2000])
    succeed(client, "HSET k:more x wone")
    expect_error(client, "FT.SEARCH i w* LIMIT 0 0", "more than 200000 terms")


@case(timeout=120)
def an_index_that_does_not_fit_fails_alone_and_returns_by_itself(env: Environment) -> None:
    server = in_containers(env, LIMIT_MIB, size=1).wait_leader()
    client = connect(server)
    write(client, range(12000), words=100)
    succeed(client, CREATE)
    expect_error(client, COUNT, "OOM the index needs more")
    expect_equal(info(client)[b"background indexing status"], b"OOM failure")
    expect_equal(send(client, "HGET k:7 n", "SET other 1"), [b"7", b"OK"])
    wait_until(lambda: "index i needs more" in server.log(), 10, "a warning")
    client.ask("DEL", *(f"k:{number}" for number in range(1000, 12000)))
    wait_until(lambda: send(client, COUNT) == [[1000]], 30, "the index is rebuilt")


@case(timeout=120)
def a_store_that_its_index_fills_refuses_writes_and_stays_searchable(env: Environment) -> None:
    cluster = in_containers(env, LIMIT_MIB, size=1)
    server = cluster.wait_leader()
    client = connect(server)
    succeed(client, CREATE)
    stored = write(client, range(20000), words=100)
    expect(2000 < stored < 20000, "writes fill the memory, and are then refused", stored)
    expect_reply(client, COUNT, [stored])
    server.kill()
    server.start()
    client = connect(cluster.wait_leader())
    expect_reply(client, COUNT, [stored])
    succeed(client, "FT.DROPINDEX i")
    wait_until(lambda: write(client, range(8000), words=100) == 8000, 30, "room for more keys")


@case(timeout=120)
def a_cache_evicts_keys_for_their_index(env: Environment) -> None:
    server = in_containers(env, LIMIT_MIB, size=1,
                           arguments=["--maxmemory-policy", "allkeys-lru"]).wait_leader()
    client = connect(server)
    succeed(client, CREATE)
    expect_equal(write(client, range(9000), words=100), 9000, "accepted writes")
    [found], keys = send(client, "MULTI", COUNT, "DBSIZE", "EXEC")[-1]
    expect(2000 < found == keys < 9000, "the index has the remaining keys", found, keys)
    expect("index i needs more" not in server.log(), "the index was never dropped")


if __name__ == "__main__":
    run()
