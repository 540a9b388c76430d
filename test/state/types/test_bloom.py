"""Bloom filters on real servers. test_bloom.c covers hashing, limits and damaged input."""

import os
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import resp
from cluster import Environment
from migrating import Migrate
from tap import case, expect, expect_equal, run, wait_until

COPY_SCRIPT = """
local iterator, chunk = 0
repeat
    iterator, chunk = unpack(redis.call('BF.SCANDUMP', KEYS[1], iterator))
    if iterator ~= 0 then redis.call('BF.LOADCHUNK', KEYS[2], iterator, chunk) end
until iterator == 0
"""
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


run()
