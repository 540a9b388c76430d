"""Bloom filters on real servers. test_bloom.c covers hashing, limits and damaged input."""

import contextlib
import os
import re
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Cluster, Environment
from migrating import Migrate, info
from tap import case, expect, expect_equal, release_of, run, wait_until

COPY_SCRIPT = """
local iterator, chunk = 0
repeat
    iterator, chunk = unpack(redis.call('BF.SCANDUMP', KEYS[1], iterator))
    if iterator ~= 0 then redis.call('BF.LOADCHUNK', KEYS[2], iterator, chunk) end
until iterator == 0
"""
CALL = "return redis.pcall(unpack(ARGV))"
MIB = 1024 * 1024
HUGE = ("BF.RESERVE", "huge", 0.001, 100_000_000)  # 198 MB
ITEMS = [f"item:{number}" for number in range(300)]


def connect(env: Environment) -> resp.Connection:
    return resp.Connection(env.cluster(size=1).wait_leader().client_address, timeout=30)


def expect_error(reply: Any, text: bytes) -> None:
    expect(isinstance(reply, resp.Error) and text in reply, "expected the error", text, reply)


@case()
def a_follower_replies_in_the_protocol_of_the_client(env: Environment) -> None:
    cluster = env.cluster()
    cluster.wait_settled()
    replies = {2: [b"*2\r\n:1\r\n:0\r\n", b":1\r\n", b"*1\r\n:100\r\n"],
               3: [b"*2\r\n#t\r\n#f\r\n", b"#t\r\n", b"%1\r\n+Capacity\r\n:100\r\n"]}
    for protocol, wanted in replies.items():
        requests = [("BF.MADD", protocol, "a", "a"), ("BF.EXISTS", protocol, "a"),
                    ("BF.INFO", protocol, "CAPACITY")]
        with resp.Connection(cluster.followers()[0].client_address, protocol=protocol) as client:
            expect_equal([client.ask_raw(*request) for request in requests], wanted)
    cluster.wait_equal()


@case()
def a_transaction_sees_its_own_items(env: Environment) -> None:
    with connect(env) as client:
        replies = client.pipeline([("MULTI",), ("BF.RESERVE", "f", 0.001, 1, "NONSCALING"),
                                   ("BF.ADD", "f", "a"), ("BF.ADD", "f", "b"),
                                   ("BF.MEXISTS", "f", "a", "b"), ("EXEC",)])[-1]
    expect_error(replies.pop(2), b"filter is full")
    expect_equal(replies, [b"OK", 1, [1, 0]])


@case()
def only_a_new_item_aborts_a_transaction_that_watches_the_filter(env: Environment) -> None:
    with connect(env) as client:
        for wanted in None, [1]:
            expect_equal(client.pipeline([("WATCH", "f"), ("BF.ADD", "f", "a"), ("MULTI",),
                                          ("BF.CARD", "f"), ("EXEC",)])[-1], wanted)


@case()
def a_script_copies_a_filter_in_chunks(env: Environment) -> None:
    with connect(env) as client:
        expect_equal(client.ask("EVAL", "return redis.call('BF.MADD', KEYS[1], 'a', 'a')", 1, "f"),
                     [1, 0])
        client.ask("BF.MADD", "f", *ITEMS)
        expect_equal(client.ask("EVAL", COPY_SCRIPT, 2, "f", "copy"), None)
        expect_equal(client.ask("DUMP", "copy"), client.ask("DUMP", "f"))


@case()
def filters_cause_no_keyspace_events(env: Environment) -> None:
    address = env.cluster(size=1).wait_leader().client_address
    resp.ask(address, "CONFIG", "SET", "notify-keyspace-events", "KA")
    with resp.Connection(address) as subscriber:
        subscriber.ask("SUBSCRIBE", "__keyspace@0__:f")
        resp.ask(address, "BF.ADD", "f", "a")
        resp.ask(address, "DEL", "f")
        expect_equal(subscriber.receive()[-1], b"del", "the first event")


@case(timeout=60)
def a_standby_site_gets_a_chunk_that_exceeds_a_log_entry(env: Environment) -> None:
    address = env.cluster(size=1).wait_leader().client_address
    standby = env.cluster(size=1)
    migrate = Migrate(env, standby, "redis://" + address).wait_for("caught up")
    chunk = bytes(range(256)) * 12_000
    with resp.Connection(address, timeout=30) as client:
        expect_equal(client.pipeline([("BF.RESERVE", "f", 0.01, 3_000_000),
                                      ("BF.LOADCHUNK", "f", 8 + len(chunk), chunk)]), [b"OK"] * 2)
        expect(chunk.startswith(client.ask("BF.SCANDUMP", "f", 8)[1]), "the bits are stored")
        dump = client.ask("DUMP", "f")
    wait_until(lambda: resp.ask(standby.client_addresses[0], "DUMP", "f") == dump, 30,
               "the standby site has the filter")
    migrate.stop_quietly()


@case(timeout=60)
def export_and_import_keep_a_large_sparse_filter(env: Environment) -> None:
    source, target = env.cluster(size=1), env.cluster(size=1)
    path = os.path.join(env.folder, "dump.rdb")
    resp.ask(source.client_addresses[0], "BF.INSERT", "f", "CAPACITY", 100_000_000, "ITEMS", *ITEMS)
    env.run("export", "--cluster", source.text, path).check_returncode()
    expect(os.path.getsize(path) < 3_000_000, "the zeros are compressed")
    env.run("import", "--cluster", target.text, path).check_returncode()
    expect_equal(resp.ask(target.client_addresses[0], "BF.MEXISTS", "f", "other", *ITEMS),
                 [0] + [1] * len(ITEMS))


# ---- filters that can never fit ----

def small_cluster(env: Environment, size: int) -> Cluster:
    """Only one server has a limit, and it is a follower if there is one."""
    cluster = env.cluster(size=size, arguments=["--cache-size", "1M"], binary=release_of(env))
    leader = cluster.wait_settled()
    smallest = (cluster.followers() or [leader])[0]
    limit = int(info(smallest.client_address, "used_memory")) + 32 * MIB
    expect_equal(resp.ask(smallest.client_address, "CONFIG", "SET", "memory-max", limit), b"OK")
    wait_until(lambda: int(info(leader.client_address, "migration_free_memory")) < limit, 20,
               "the leader knows the limit")
    return cluster


def expect_too_large(reply: Any) -> None:
    """The error names the filter's size, the capacity and the remedy."""
    wanted = rb"OOM .* need (\d+) MiB.* only \d\d(\.\d)? MiB.* more memory"
    expect(isinstance(reply, resp.Error) and re.match(wanted, reply) is not None,
           "the refusal", reply)


def replies_in_each_context(client: resp.Connection, request: tuple[Any, ...]) -> list[Any]:
    return [client.ask(*request), client.pipeline([("MULTI",), request, ("EXEC",)])[-1][0],
            client.ask("EVAL", CALL, 0, *request)]


@case()
def a_filter_that_the_smallest_server_cannot_hold_is_refused(env: Environment) -> None:
    cluster = small_cluster(env, 3)
    for server in cluster.servers:
        with resp.Connection(server.client_address) as client:
            for request in HUGE, ("BF.INSERT", "huge", "CAPACITY", 100_000_000, "ITEMS", "a"):
                for reply in replies_in_each_context(client, request):
                    expect_too_large(reply)
            expect_equal(client.pipeline([("EXISTS", "huge"),
                                          ("BF.RESERVE", server.id, 0.001, 5_000_000)]), [0, b"OK"])
    cluster.wait_equal()


@case()
def it_is_refused_as_the_first_write_of_a_new_cluster(env: Environment) -> None:
    """That write arrives before the cluster's feature level is committed."""
    cluster = env.cluster(size=1, arguments=["--memory-max", "64M"], binary=release_of(env),
                          wait=False)
    deadline = time.monotonic() + 20
    reply = None
    while reply is None or (isinstance(reply, resp.Error) and not reply.startswith(b"OOM")):
        expect(time.monotonic() < deadline, "the server does not serve", reply)
        with contextlib.suppress(OSError):
            reply = resp.ask(cluster.client_addresses[0], *HUGE)
    expect_too_large(reply)


@case()
def a_filter_does_not_scale_beyond_the_capacity(env: Environment) -> None:
    cluster = small_cluster(env, 3)
    with resp.Connection(cluster.followers()[1].client_address) as client:
        for key, expansion in ("f", 32768), ("modest", 2):
            client.ask("BF.RESERVE", key, 1e-9, 1000, "EXPANSION", expansion)
            expect_equal(client.ask("BF.MADD", key, *range(999)), [1] * 999)
        for reply in replies_in_each_context(client, ("BF.MADD", "f", "last", "extra")):
            expect_too_large(reply)
        expect_equal(client.ask("BF.ADD", "f", "last"), 1, "an item that needs no subfilter")
        for request in ("BF.ADD", "f", "extra"), ("BF.INSERT", "f", "ITEMS", "extra"):
            for reply in replies_in_each_context(client, request):
                expect_too_large(reply)
        expect_equal(client.pipeline([("BF.ADD", "f", 7), ("BF.CARD", "f"),
                                      ("BF.MADD", "modest", "last", "extra")]), [0, 1000, [1, 1]])
    cluster.wait_equal()


@case(timeout=60)
def a_full_cache_takes_a_filter_that_fits_and_evicts_nothing_for_another(env: Environment) -> None:
    server = small_cluster(env, 1).servers[0]
    with resp.Connection(server.client_address, timeout=30) as client:
        expect_equal(client.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru"), b"OK")
        for number in range(500):
            expect_equal(client.ask("SET", number, b"v" * 100_000), b"OK")
        count = client.ask("DBSIZE")
        expect(count < 500, "the cache is full")
        expect_too_large(client.ask(*HUGE))
        expect(client.ask("DBSIZE") > 0.8 * count, "the keys remain")
        expect_equal(client.ask("BF.RESERVE", "f", 0.001, 5_000_000), b"OK")
        for first in range(0, 5000, 100):
            expect_equal(client.ask("BF.MADD", "f", *range(first, first + 100)), [1] * 100)
        expect(client.ask("MEMORY", "USAGE", "f") > 9 * MIB, "the filter has all its blocks")


@case(timeout=60)
def restoring_and_migrating_accept_any_filter(env: Environment) -> None:
    source, target = env.cluster(size=1).wait_leader(), small_cluster(env, 1)
    address = target.client_addresses[0]
    resp.ask(source.client_address, "BF.INSERT", "copied", "CAPACITY", 30_000_000, "ITEMS", "a")
    migrate = Migrate(env, target, "redis://" + source.client_address).wait_for("caught up")
    expect_equal(resp.ask(source.client_address, *HUGE), b"OK")
    wait_until(lambda: resp.ask(address, "EXISTS", "copied", "huge") == 2, 20, "both filters")
    migrate.stop_quietly()
    with resp.Connection(address, timeout=30) as client:
        expect_equal(client.ask("KV.FOLLOW", "STOP"), 1, "stopped links")
        expect_too_large(client.ask("BF.INSERT", "new", "CAPACITY", 30_000_000, "ITEMS", "a"))
        expect_equal(client.ask("RESTORE", "restored", 0, client.ask("DUMP", "copied")), b"OK")
        expect_equal(client.ask("BF.MADD", "restored", "a", "b"), [0, 1])


run()
