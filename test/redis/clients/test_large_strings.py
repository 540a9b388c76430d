"""Strings above 1 MiB: their commands beside redis-server, and large replies on every way."""

import os
import random
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))
sys.path.insert(0, os.path.join(HERE, ".."))

import resp
from cluster import Environment
from differential import RedisServer
from migrating import info
from tap import case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024
BLOCK = 16 * 1024
NOTHING = ("EVAL", "return 1", 0)  # With it, the leader answers a whole transaction.


def connect(server, protocol=2):
    return resp.Connection(server.client_address, timeout=30, protocol=protocol)


def store(connection, key, size):
    """Gives the key a value of random bytes, and returns it."""
    value = random.Random(size).randbytes(size)
    connection.ask("DEL", key)
    for at in range(0, size, MIB):
        expect_equal(connection.ask("APPEND", key, value[at:at + MIB]), min(at + MIB, size), "size")
    return value


def count_hits(server) -> int:
    return int(info(server.client_address, "keyspace_hits"))


def expect_same(found, wanted, what):
    if found != wanted:
        expect_equal(repr(found)[:200], repr(wanted)[:200], what)
        raise AssertionError(what + ": they differ behind their beginning")


def random_request(chance):
    choice = chance.choice
    key, other = choice("abc"), choice("abc")

    def place():
        """Mostly near the end of a block."""
        return max(0, choice([0, 1, 63, 64, 65, 66, 130]) * BLOCK + chance.randrange(-9, 9))

    def index():
        return choice([place(), place(), -place(), -1])

    def bit():
        return place() * 8 + chance.randrange(8)

    def value():
        size = choice([1, 7, 20, BLOCK, 2 * BLOCK + 1])
        return choice([chance.randbytes(size), bytes(size), b"\xff" * size])

    def ends():
        return choice([(), (index(), index()), (index() * 8 + 3, index() * 8 + 5, "BIT")])

    def field():
        return choice(["u1", "i13", "u63", "i64"]), bit()

    return choice([
        ("APPEND", key, value()), ("SETRANGE", key, place(), value()),
        ("SETRANGE", key, place(), value()), ("SETRANGE", key, place(), ""),
        ("SETBIT", key, bit(), choice([0, 1])), ("GETBIT", key, bit()), ("STRLEN", key),
        ("GETRANGE", key, index(), index()), ("BITCOUNT", key, *ends()),
        ("BITPOS", key, choice([0, 1]), *ends()),
        ("BITFIELD", key, "INCRBY", *field(), 99, "GET", *field(), "SET", *field(), 0),
        ("BITFIELD_RO", key, "GET", *field()),
        choice([("BITOP", "NOT", key, other), ("BITOP", choice(["AND", "OR", "XOR"]), key, *"ab")]),
        choice([("GET", key), ("MGET", key, "none", other), ("GETEX", key, "PERSIST"),
                ("GETSET", key, "x"), ("GETDEL", key), ("SET", key, "x", "NX", "GET")]),
        choice([("COPY", key, other, "REPLACE"), ("RENAME", key, other), ("EXPIRE", key, 999),
                ("PERSIST", key), ("TYPE", key), ("INCR", key), ("INCRBYFLOAT", key, 1),
                ("PFADD", key, "x"), ("HGET", key, "f"), ("SETRANGE", key, 512 * MIB, "x"),
                ("SORT", "names", "ALPHA", "GET", "*")]),
    ])


@case()
def bitfield_changes_no_copy_and_keeps_the_digest(env: Environment) -> None:
    cluster = env.cluster()
    with connect(cluster.wait_leader()) as connection:
        original = store(connection, "a", 2 * MIB)
        changed = bytearray(original)
        for number, at in enumerate([5, 6, BLOCK - 1, 5, MIB, 5, MIB]):
            if number in (0, 4):
                connection.ask("COPY", "a", "b", "REPLACE")
                original = bytes(changed)
            changed[at] = (changed[at] + 3) % 256
            reply = connection.ask("BITFIELD", "a", "INCRBY", "u8", f"#{at}", 3)
            expect_equal(reply, [changed[at]])
            expect_same(connection.ask("GET", "b"), original, "the copy")
        expect_same(connection.ask("GET", "a"), bytes(changed), "the value")
    # A server that loads a snapshot hashes every block again.
    expect_equal(env.client(cluster, "snapshot").returncode, 0, "snapshot")
    follower = cluster.followers()[0]
    follower.terminate()
    follower.start()
    cluster.wait_equal()


@case(timeout=120)
def commands_answer_as_redis_does(env):
    seed = random.randrange(1 << 32)
    print("# seed %d" % seed)
    chance = random.Random(seed)
    cluster = env.cluster()
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        with resp.Connection(redis.address) as theirs, connect(cluster.followers()[0]) as ours:
            requests = [("RPUSH", "names", "a")]
            for _ in range(300):
                expect_same(ours.pipeline(requests), theirs.pipeline(requests),
                            repr([[repr(word)[:20] for word in words] for words in requests]))
                requests = [random_request(chance) for _ in range(chance.choice([1, 4]))]
                # The bytes of a HyperLogLog are its own, so it gets no key that does not exist.
                if any(words[0] == "PFADD" for words in requests):
                    requests = [("SETBIT", "a", 9 * MIB, 1), ("PFADD", "a", "x")]
    finally:
        redis.stop()
    cluster.wait_equal()


@case(timeout=120)
def every_server_returns_large_strings_in_pipelines_and_transactions(env):
    cluster = env.cluster()
    for server, protocol in zip([cluster.wait_leader()] + cluster.followers(), (2, 3, 2)):
        with connect(server, protocol) as connection:
            value = store(connection, "k", 5 * MIB + 3)
            reads = [("GET", "k"), ("STRLEN", "k"), ("MGET", "k", "none", "k"),
                     ("GETRANGE", "k", 5, -6), ("PING",)]
            wanted = [value, len(value), [value, None, value], value[5:-5], b"PONG"]
            for before in ([], [("SET", "n", 1)], [NOTHING]):
                what = "behind %r at node %d" % (before, server.id)
                expect_same(connection.pipeline(before + reads)[len(before):], wanted, what)
                answers = connection.pipeline([("MULTI",)] + before + reads + [("EXEC",)])
                expect_same(answers[-1][len(before):], wanted, "a transaction " + what)
            for words in (("GETSET", "c", "x"), ("GETDEL", "c"), ("GETEX", "c", "EX", 99),
                          ("GETSET", "c", value[:2 * MIB]), ("SET", "c", "x", "GET"),
                          ("SET", "c", "x", "IFNE", "y", "GET"), ("KV.SWAP", "c", "x"),
                          ("EVAL", "return redis.call('GETDEL', 'c')", 0)):
                connection.ask("COPY", "k", "c", "REPLACE")
                expect_same(connection.ask(*words), value, "%r at node %d" % (words, server.id))
            connection.send(resp.encode("CLIENT", "REPLY", "SKIP") + resp.encode("GET", "k"))
            expect_equal(connection.ask("PING"), b"PONG", "behind a skipped reply")
    cluster.wait_equal()


@case(timeout=120)
def a_slow_client_gets_the_value_that_it_asked_for_and_then_its_messages(env):
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    with connect(leader) as writer, connect(leader, 3) as near, connect(follower, 3) as far:
        value = store(writer, "k", 24 * MIB)
        for reader in (near, far):
            reader.ask("SUBSCRIBE", "news")
        near.send(resp.encode("GET", "k"))
        far.send(b"".join(resp.encode(*words)
                          for words in (("MULTI",), NOTHING, ("MGET", "k", "k"), ("EXEC",))))
        near.more(time.monotonic() + 10)
        for _ in range(3):
            far.receive()
        while len(far.received) - far.at < 100:
            far.more(time.monotonic() + 10)
        writer.pipeline([("SETRANGE", "k", 23 * MIB, "new"), ("FLUSHALL",), ("PUBLISH", "news", 1)])
        time.sleep(17)  # longer than a server keeps a string that nobody asks for
        expect_same(near.receive(), value, "at the leader")
        expect_same(far.receive(), [1, [value, value]], "through the leader")
        for reader in (near, far):
            expect_equal(reader.receive(), [b"message", b"news", b"1"], "the message")


@case(timeout=120)
def values_below_a_mebibyte_are_sent_as_they_were_when_they_were_read(env: Environment) -> None:
    """From 32 KiB on, such a value is sent from where it is stored, up to 4 MiB for each batch."""
    cluster = env.cluster()
    writer = connect(cluster.wait_leader())
    sizes = [10, 2 * BLOCK, 2 * BLOCK + 1, 300_000, MIB + 1, *range(MIB - 8, MIB)]
    keys = [f"k{size}" for size in sizes]
    for server in cluster.wait_leader(), cluster.followers()[0]:
        values = [store(writer, key, size) for key, size in zip(keys, sizes)]
        gets = [("GET", key) for key in keys]
        asked = [  # what each client sends, and what it must receive
            (gets[2:4], values[2:4]),
            ([("MGET", "none", *keys[:5])], [[None, *values[:5]]]),
            ([("MGET", *keys)], [values]),
            ([("MULTI",), *gets, ("EXEC",)], [b"OK", *[b"QUEUED"] * len(gets), values]),
            ([("CLIENT", "REPLY", "SKIP"), gets[3], gets[2], ("PING",)], [values[2], b"PONG"]),
            (gets[5:9], values[5:9])]
        expect_same(connect(server).pipeline(gets * 3), values * 3, "a long pipeline")
        hits = count_hits(server)
        readers = [connect(server) for _ in asked]
        for reader, (requests, _) in zip(readers, asked):
            reader.send(b"".join(resp.encode(*request) for request in requests))
        wanted = hits + 2 + 5 + 2 * len(keys) + 2 + 4
        wait_until(lambda s=server, n=wanted: count_hits(s) >= n, 20, "the reads")
        for key in keys:
            writer.pipeline([("SETRANGE", key, 5, "changed"), ("SETBIT", key, 3, 1),
                             ("SETBIT", key, 4, 0), ("APPEND", key, "x"), ("DEL", key)])
        cluster.wait_equal()
        for number, (reader, (_, replies)) in enumerate(zip(readers, asked)):
            expect_same([reader.receive() for _ in replies], replies, f"client {number}")


@case(timeout=60)
def clients_may_leave_in_the_middle_or_stop_sending(env):
    cluster = env.cluster()
    for server in (cluster.wait_leader(), cluster.followers()[0]):
        with connect(server) as connection:
            value = store(connection, "k", 16 * MIB)
            for _ in range(5):
                with connect(server) as leaving:
                    leaving.send(resp.encode("GETEX", "k", "PERSIST") * 3)
                    leaving.more(time.monotonic() + 10)
            connection.send(resp.encode("GETDEL", "k") + resp.encode("QUIT"))
            expect_same([connection.receive(), connection.receive()], [value, b"OK"], "with QUIT")
            expect(connection.is_closed(), "the connection ends")


@case(timeout=90)
def a_reply_goes_on_while_a_snapshot_replaces_the_state(env):
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    with connect(leader) as writer, connect(follower) as reader:
        value = store(writer, "k", 24 * MIB)
        reader.send(resp.encode("GET", "k"))
        reader.more(time.monotonic() + 10)
        follower.pause()
        wait_until(lambda: "has been silent" in leader.log(), 30, "the leader gives it up")
        for _ in range(4):  # The log reaches back to the snapshot before the newest one.
            newer = store(writer, "k", 3 * MIB)
            expect_equal(writer.ask("SAVE"), b"OK", "a snapshot")
        follower.resume()
        cluster.wait_equal(30)
        expect("is sending a snapshot" in follower.log(), "it has got a snapshot", follower.log())
        expect_same(reader.receive(), value, "the old value")
        expect_same(reader.ask("GET", "k"), newer, "the new one")


@case(timeout=90)
def a_client_is_disconnected_if_the_rest_of_its_reply_dies_with_the_leader(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    with connect(cluster.followers()[0]) as reader:
        store(reader, "k", 24 * MIB)
        reader.pipeline([("MULTI",), NOTHING, ("GET", "k")])
        reader.send(resp.encode("EXEC"))
        reader.more(time.monotonic() + 10)
        leader.kill()
        leader.start()
        try:
            expect(False, "no whole reply", repr(reader.receive())[:100])
        except resp.Closed:
            pass


@case(timeout=60)
def a_follower_completes_large_replies_to_writes_when_the_leader_dies(env):
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    get = ("GET", "k")
    pipelines = [[("INCR", "n"), get], [("RPUSH", "list", 1), get], [("GETEX", "k", "EX", 900)],
                 [NOTHING, get], [get, NOTHING], [("MULTI",), ("INCR", "n"), get, ("EXEC",), get],
                 [("COPY", "k", "copy"), ("GETDEL", "copy")]]
    with connect(follower) as connection:
        value = store(connection, "k", 12 * MIB)
        connection.ask("STRLEN", "k")
    readers = [connect(follower) for _ in pipelines]
    for reader, requests in zip(readers, pipelines):
        reader.send(b"".join(resp.encode(*words) for words in requests))
        while len(reader.received) < 1000:
            resp.Connection.more(reader, time.monotonic() + 10)
    leader.kill()
    for reader, requests in zip(readers, pipelines):
        with reader:
            expect(value in [reader.receive() for _ in requests], "the whole value", requests)


@case(timeout=60)
def a_value_stays_data_if_its_last_part_is_refused_immediately(env):
    cluster = env.cluster()
    leader, (follower, other) = cluster.wait_leader(), cluster.followers()
    tail = b"x" * 200 + b"\r\nECHO data\r\n"
    request = resp.encode("SET", "k", b"x" * 2 * MIB + tail)
    sent = len(request) - len(tail) - 2
    with connect(follower) as connection:
        commit = leader.status().commit
        connection.send(request[:sent])
        wait_until(lambda: follower.status().commit >= commit + 2, 10, "the first parts are stored")
        time.sleep(1)  # for any further parts, which no reply shows
        leader.kill()
        other.kill()
        for _ in range(2):  # After the second, the follower no longer waits for a leader.
            refusal = resp.ask(follower.client_address, "GET", "k")
            expect(refusal.startswith(b"CLUSTERDOWN"), "a read without a leader", refusal)
        connection.send(request[sent:] + resp.encode("PING"))
        replies = [connection.receive(), connection.receive()]
        expect_equal([reply.split()[0] for reply in replies], [b"CLUSTERDOWN", b"PONG"], replies)


@case()
def gaps_need_no_memory_and_a_result_that_does_not_fit_is_refused(env):
    cluster = env.cluster(arguments=["--memory-max", "400M"], binary=release_of(env))
    with connect(cluster.followers()[0]) as connection:
        answers = connection.pipeline([("SETBIT", "k", 2 ** 32 - 1, 1), ("BITOP", "NOT", "n", "k"),
                                       ("BITOP", "OR", "o", "k", "k"), ("BITPOS", "o", 1)])
        expect(answers[1].startswith(b"OOM") and b"the result needs 512" in answers[1], "NOT",
               answers)
        expect_equal(answers[2:], [512 * MIB, 2 ** 32 - 1], "OR")
        large = [("MULTI",), *[("SET", "padding", "x" * MIB)] * 2]
        for _ in range(20):  # Some uploads end while the follower applies one of their parts.
            cluster.wait_equal()  # The follower estimates the result, so it needs the source.
            answer = connection.pipeline([*large, ("BITOP", "NOT", "n", "k"), ("EXEC",)])[-1]
            expect(b"the result needs 512" in answer, "in a large transaction", answer)
        answer = connection.pipeline([*large, ("SETBIT", "new", 2 ** 32 - 1, 1),
                                      ("BITOP", "NOT", "n", "new"), ("EXEC",)])[-1]
        expect(b"OOM" in answer, "with a source from the transaction", answer)
        expect_equal(connection.ask("EXISTS", "padding", "new", "n"), 0, "keys of the transaction")


@case(timeout=120)
def dump_export_backup_restore_and_the_native_client_carry_large_strings(env):
    cluster = env.cluster(size=1)
    server = cluster.wait_leader()
    with connect(server) as connection:
        value = store(connection, "k", 6 * MIB) + bytes(MIB) + b"end"
        connection.ask("SETRANGE", "k", 7 * MIB, "end")
        dumped = connection.ask("DUMP", "k")
        expect_same(connection.ask("EVAL", "return redis.call('DUMP', 'k')", 0), dumped, "script")
        expect_equal(connection.ask("OBJECT", "ENCODING", "k"), b"raw", "encoding")
        expect(connection.ask("MEMORY", "USAGE", "k") > len(value), "MEMORY USAGE")
    expect_same(env.client(cluster, "--raw", "get", "k").stdout, value + b"\n",
                "the native client")
    expect_same(env.client(cluster, "--raw", "dump", "k").stdout, dumped + b"\n", "its DUMP")

    done = env.run("export", "--cluster", cluster.text, os.path.join(env.folder, "dump.rdb"))
    expect_equal(done.returncode, 0, "export: %r" % done.stderr)
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        wait_until(lambda: resp.ask(redis.address, "DBSIZE") == 1, 10, "Redis has read the file")
        expect_equal(resp.ask(redis.address, "RESTORE", "r", 0, dumped), b"OK", "RESTORE")
        expect_same(resp.ask(redis.address, "MGET", "k", "r"), [value, value], "in Redis")
    finally:
        redis.stop()

    path = os.path.join(env.folder, "backup")
    expect_equal(env.client(cluster, "backup", path).returncode, 0, "backup")
    other = env.cluster(size=1, start=False)
    done = env.run("restore", path, "--node-id", str(other.servers[0].id), "--cluster", other.text,
                   "--data-dir", other.servers[0].data)
    expect_equal(done.returncode, 0, "restore: %r" % done.stderr)
    other.start()
    expect_same(resp.ask(other.wait_leader().client_address, "GET", "k"), value, "restored")


if __name__ == "__main__":
    run()
