"""The 16 databases that clients of Redis can select."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from tap import case, expect, expect_equal, run, wait_until

COUNT = 16


def keys(connection, database):
    answers = connection.pipeline([("SELECT", database), ("KEYS", "*"), ("DBSIZE",)])
    expect_equal(answers[2], len(answers[1]), "DBSIZE of %d" % database)
    return sorted(answers[1])


def fill(connection):
    """Gives each database the same key with its own value, and a key of its own."""
    for database in range(COUNT):
        connection.pipeline([("SELECT", database), ("SET", "same", database),
                             ("SET", "key%d" % database, "v", "PX", 100000000)])


def check(connection):
    for database in range(COUNT):
        expect_equal(keys(connection, database), [b"key%d" % database, b"same"], "keys")
        expect_equal(connection.ask("GET", "same"), b"%d" % database, "value")


@case(timeout=60)
def each_database_has_its_own_keys_on_every_server_after_restarts_and_snapshots(env):
    cluster = env.cluster(arguments=["--snapshot-entries", "20"])
    with resp.Connection(cluster.followers()[0].client_address) as connection:
        fill(connection)
    for server in cluster.servers:
        with resp.Connection(server.client_address) as connection:
            check(connection)
    expect_equal(env.client(cluster, "snapshot").returncode, 0, "snapshots")
    expect_equal(env.client(cluster, "list").stdout, b"key0\nsame\n", "the shell's keys")
    for server in cluster.servers:
        server.kill()
    cluster.start()
    cluster.wait_equal()
    with resp.Connection(cluster.followers()[0].client_address) as connection:
        check(connection)
        info = connection.ask("INFO", "keyspace")
        expect(b"db0:keys=2,expires=1" in info and b"db15:keys=2,expires=1" in info, "INFO", info)


@case()
def flushdb_empties_the_selected_database_and_flushall_every_one(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        fill(connection)
        expect_equal(connection.pipeline([("SELECT", 3), ("FLUSHDB",)]), [b"OK", b"OK"], "flush")
        expect_equal([len(keys(connection, database)) for database in range(COUNT)],
                     [2] * 3 + [0] + [2] * 12, "keys left")
        connection.ask("FLUSHALL")
        expect_equal([keys(connection, database) for database in range(COUNT)], [[]] * COUNT,
                     "no key left")


@case()
def keys_are_moved_copied_and_swapped_with_their_expiry(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.pipeline([("SET", "a", 1, "EX", 1000), ("SET", "b", 2), ("SELECT", 1),
                             ("SET", "b", 3), ("SELECT", 0)])
        expect_equal(connection.pipeline([("MOVE", "a", 1), ("MOVE", "b", 1), ("MOVE", "none", 1),
                                          ("COPY", "b", "c", "DB", 2), ("EXISTS", "a", "b", "c")]),
                     [1, 0, 0, 1, 1], "answers")
        expect_equal(connection.pipeline([("SELECT", 1), ("GET", "a"), ("GET", "b"),
                                          ("SWAPDB", 1, 2), ("GET", "c"), ("EXISTS", "a")])[1:],
                     [b"1", b"3", b"OK", b"2", 0], "after the swap")
        left = connection.pipeline([("SELECT", 2), ("TTL", "a")])[1]
        expect(990 <= left <= 1000, "its time to live", left)


@case()
def a_watch_sees_only_changes_in_its_own_database(env):
    address = env.cluster(size=1).wait_leader().client_address
    with resp.Connection(address) as watching, resp.Connection(address) as other:
        other.ask("SELECT", 1)
        for database, expected in ((1, [b"OK"]), (0, None)):
            watching.pipeline([("SELECT", 0), ("WATCH", "k"), ("SELECT", 5)])
            other.pipeline([("SELECT", database), ("SET", "k", "v")])
            expect_equal(watching.pipeline([("MULTI",), ("SET", "k", "w"), ("EXEC",)])[-1],
                         expected, "a change in database %d" % database)


@case()
def a_select_in_a_transaction_or_script_counts_for_what_follows_it(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.pipeline([("MULTI",), ("SET", "k", 0), ("SELECT", 4), ("SET", "k", 4),
                             ("SELECT", 99), ("GET", "k"), ("EXEC",)])
        expect_equal(connection.pipeline([("GET", "k"), ("SELECT", 0), ("GET", "k")]),
                     [b"4", b"OK", b"0"], "after EXEC")
        script = "redis.call('SELECT', ARGV[1]); return redis.call('GET', KEYS[1])"
        expect_equal(connection.pipeline([("EVAL", script, 1, "k", 4), ("GET", "k"), ("SELECT", 4),
                                          ("EVAL", "return redis.call('GET', KEYS[1])", 1, "k")]),
                     [b"4", b"0", b"OK", b"4"], "a script begins with the client's")
        connection.pipeline([("MULTI",), ("SELECT", 7), ("DISCARD",)])
        expect_equal(connection.ask("GET", "k"), b"4", "after DISCARD")
        expect(b" db=4 " in connection.ask("CLIENT", "INFO"), "CLIENT INFO")
        connection.ask("RESET")
        expect_equal(connection.ask("GET", "k"), b"0", "after RESET")


@case()
def a_key_expires_in_any_database(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.pipeline([("SELECT", 9), ("SET", "k", "v", "PX", 50)])
        wait_until(lambda: connection.ask("DBSIZE") == 0, 5, "it is removed")


if __name__ == "__main__":
    run()
