"""
Requests that do not fit one log entry: large values, transactions, arguments of scripts, RESTORE
and import. They are logged in parts, and must look to clients as they do in redis-server.
"""

import contextlib
import itertools
import os
import random
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))
sys.path.insert(0, os.path.join(HERE, ".."))

import resp
import small_disk
from cluster import Environment
from differential import REDIS_7, RedisServer
from tap import case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024
ONE, TWO = (random.Random(size).randbytes(size) for size in (MIB + 1, 3 * MIB + 17))
SMALL = [b"%0120d" % number for number in range(18000)]
PAIRS = [word for one in SMALL for word in (one[-6:], one)]
STORE = "return redis.call('SET', KEYS[1], ARGV[1])"
LIBRARY = ("#!lua name=lib\nredis.register_function('store', function(keys, args) "
           "return redis.call('APPEND', keys[1], args[1]) end)")

STRINGS = [
    ("SET", "a", ONE), ("GET", "a"), ("SET", "a", TWO, "NX"), ("SET", "a", TWO, "XX", "GET"),
    ("SET", "b", ONE, "EX", 5000), ("SET", "b", ONE, "KEEPTTL"), ("PERSIST", "b"),
    ("SET", "c", ONE, "PXAT", 1), ("SET", "c", ONE, "NOW"), ("EXISTS", "c"),
    ("SETEX", "c", 0, ONE), ("SETEX", "c", 5000, ONE), ("PSETEX", "d", 5000000, ONE),
    ("SETNX", "d", TWO), ("SETNX", "e", ONE), ("SETNX", "e", ONE, "more"), ("GETSET", "e", TWO),
    ("MSET", "f", ONE, "g", "small", "h", TWO), ("MSETNX", "i", ONE, "h", ONE),
    ("MSETNX", "i", ONE, "j", ONE), ("MSET", "k", ONE, "odd"), ("APPEND", "g", ONE),
    ("APPEND", "l", ONE), ("SETRANGE", "h", 100, ONE), ("SETRANGE", "m", 2 * MIB, ONE),
    ("SETRANGE", "m", 512 * MIB - 5, ONE), ("RPUSH", "list", 1), ("APPEND", "list", ONE),
    ("MGET", *"abcdefghijklm"), ("DBSIZE",)]
TRANSACTIONS = [
    ("WATCH", "a"), ("MULTI",), ("SET", "a", ONE), ("INCR", "n"), ("APPEND", "a", ONE), ("EXEC",),
    ("WATCH", "n"), ("INCR", "n"), ("MULTI",), ("SET", "a", TWO), ("EXEC",),
    ("MULTI",), ("SET", "a", TWO), ("DISCARD",), ("MULTI",), ("SET", "a", TWO), ("NO",), ("EXEC",),
    ("MULTI",), ("SET", "b", ONE), ("EVAL", "return redis.call('STRLEN', 'b')", 0), ("EXEC",),
    ("WATCH", "n"), ("MULTI",), *[("RPUSH", "queue", one) for one in SMALL], ("SET", "c", ONE),
    ("EXEC",), ("MGET", "a", "b", "c", "n")]
MANY = [
    ("RPUSH", "many", *SMALL), ("LRANGE", "many", -2, -1), ("HSET", "hash", *PAIRS),
    ("SADD", "set", *SMALL), ("SMISMEMBER", "set", *SMALL), ("MSET", *PAIRS),
    ("MGET", *PAIRS[::2]), ("DEL", *PAIRS[::2]), ("RPUSH", "many", ONE[1:], ONE[1:], ONE[1:])]
SCRIPTS = [
    ("EVAL", STORE, 1, "a", TWO), ("GET", "a"), ("EVAL_RO", "return #ARGV", 0, *SMALL),
    ("FUNCTION", "LOAD", "REPLACE", LIBRARY), ("FCALL", "store", 1, "a", ONE), ("GET", "a"),
    ("EVAL", "for i = 1, 6 do redis.call('SET', 'copy' .. i, ARGV[1]) end", 0, TWO),
    ("GET", "copy6")]


@contextlib.contextmanager
def redis_server(env):
    """A connection to a new redis-server."""
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        with resp.Connection(redis.address) as connection:
            yield connection
    finally:
        redis.stop()


def connect(server):
    return resp.Connection(server.client_address, timeout=60)


def used_memory(connection):
    text = connection.ask("INFO", "memory").decode()
    return int(text.split("used_memory_dataset:")[1].split()[0])


def expect_error(answer, code, text=""):
    expect(isinstance(answer, resp.Error) and answer.code == code and text.encode() in answer,
           "an error", code, text, str(answer)[:200])


def expect_no_parts(connection, most=MIB // 4):
    wait_until(lambda: used_memory(connection) < most, 20, "the parts are removed")


def ask_all(connection, requests):
    """Sends slices of a pipeline, since both sides have to read while they write."""
    answers = []
    while len(answers) < len(requests):
        count = 999 if requests[len(answers)][0] == "RPUSH" else 2
        answers += connection.pipeline(requests[len(answers):len(answers) + count])
    return answers


@case(timeout=240)
def large_requests_get_the_answers_of_redis_at_the_leader_and_at_a_follower(env):
    cluster = env.cluster(arguments=REDIS_7)
    with redis_server(env) as theirs:
        theirs.pipeline([("SET", "string", TWO), ("HSET", "hash", *PAIRS)])
        dumps = [("RESTORE", key, 0, theirs.ask("DUMP", key)) for key in ("string", "hash")]
        restores = [*dumps, *dumps, ("GET", "string"), ("HLEN", "hash")]
        for requests in (STRINGS, TRANSACTIONS, MANY, SCRIPTS, restores):
            requests = [("FLUSHALL",), *requests]
            wanted = ask_all(theirs, requests)
            for server in (cluster.wait_leader(), cluster.followers()[0]):
                with connect(server) as ours:
                    for words, got, right in zip(requests, ask_all(ours, requests), wanted):
                        expect(got == right, str(words[:2])[:99], str(got)[:99], str(right)[:99])
    with connect(cluster.wait_leader()) as connection:
        connection.ask("FLUSHALL")
        expect_no_parts(connection)
    cluster.wait_equal()


@case(timeout=120)
def a_value_survives_the_death_of_the_leader_and_is_appended_once(env):
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    request = resp.encode("APPEND", "k", TWO * 3)
    with connect(follower) as writer, connect(follower) as reader:
        writer.send(request[:4 * MIB])
        wait_until(lambda: used_memory(reader) > 2 * MIB, 20, "parts are in the state")
        expect_equal(reader.ask("EXISTS", "k"), 0, "nothing is visible")
        leader.kill()
        writer.send(request[4 * MIB:])
        expect_equal(writer.receive(), 3 * len(TWO), "the size")
    leader.start()
    cluster.wait_equal(60)
    with connect(leader) as reader:
        expect(reader.ask("GET", "k") == TWO * 3, "the value")


@case(timeout=90)
def without_a_quorum_the_client_gets_an_error_behind_its_request(env):
    cluster = env.cluster()
    leader, follower, other = cluster.wait_leader(), *cluster.followers()
    with connect(follower) as connection:
        connection.ask("PING")
        leader.kill()
        other.kill()
        answers = connection.pipeline([("SET", "k", TWO), ("PING",)])
        expect_error(answers[0], "CLUSTERDOWN")
        expect_equal(answers[1], b"PONG", "the next request")


@case(timeout=60)
def the_parts_of_a_client_that_leaves_are_removed(env):
    server = env.cluster(size=1).wait_leader()
    with connect(server) as other:
        with connect(server) as leaving:
            leaving.send(resp.encode("SET", "k", TWO)[:-100])
            wait_until(lambda: used_memory(other) > 2 * MIB, 20, "parts are in the state")
        expect_no_parts(other)
        expect_equal(other.ask("DBSIZE"), 0, "keys")


@case(timeout=90)
def full_memory_refuses_a_value_in_the_middle_and_is_free_again(env):
    cluster = env.cluster(arguments=["--memory-max", "60M"], binary=release_of(env))
    for server in (cluster.wait_leader(), cluster.followers()[0]):
        with connect(server) as connection:
            answers = connection.pipeline([("SET", "k", TWO * 25), ("MULTI",), ("EXISTS", "k"),
                                           ("EXEC",), ("RPUSH", "k", *[ONE[1:]] * 64)])
            expect_error(answers[0], "OOM")
            expect_equal(answers[3], [0], "the key")
            expect_error(answers[4], "OOM", "free memory")
            expect_no_parts(connection)
            wait_until(lambda c=connection: c.ask("SET", "small", 1) == b"OK", 30, "writes go on")


@case(timeout=90)
def the_command_that_exceeds_a_limit_of_a_transaction_gets_the_error(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--memory-max", "64M"],
                         binary=release_of(env)).wait_leader()
    page, keys = ONE[:MIB // 2], ["k"] * 600000
    with connect(server) as connection:
        def expect_at_fault(fitting, culprit, text, code="OOM"):
            small = [("SET", "k", 1), ("KV.FENCE", "k", 0)]
            replies = connection.pipeline(
                [("MULTI",), *fitting, *small, culprit, *small, ("PING",), ("EXEC",)])
            expect_error(replies.pop(len(fitting) + 3), code, text)
            expect_error(replies.pop(), "EXECABORT", "previous errors")
            expect_equal(set(replies[1:]), {b"QUEUED"}, "the replies to the other commands")

        count = int(connection.ask("CONFIG", "GET", "client-query-buffer-limit")[1]) // len(page)
        half = [("ECHO", page * (count // 2))]
        expect_at_fault(half * 2, ("ECHO", page * (count * 3 // 4)), "bytes of commands")
        most = ("RPUSH", "list", *[page] * (count * 3 // 4))
        expect_at_fault([most], ("RPUSH", "list", *[page] * (count // 2)), "keys and values")
        expect_at_fault([], ("RPUSH", "list", *[page] * count * 2), "free memory")
        connection.ask("CONFIG", "SET", "maxmemory", "2gb")
        expect_at_fault([("INFO",)] * 1024, ("INFO",), "1024 administrative commands", "ERR")
        expect_at_fault([("MGET", *keys)], ("MGET", *keys), "1048576 commands or keys", "ERR")
        expect_equal(connection.ask("DBSIZE"), 0, "keys")


@case(timeout=120)
def a_request_may_use_all_that_is_free_below_maxmemory(env: Environment) -> None:
    cluster = env.cluster(arguments=["--maxmemory", "96mb"], binary=release_of(env))
    page = ONE[:100000]
    with connect(cluster.wait_settled()) as connection:
        connection.pipeline([("SET", number, page) for number in range(400)])
    for server in cluster.wait_leader(), cluster.followers()[0]:
        with connect(server) as connection:
            for requests in ([("EVAL", STORE, 1, "job", page * 250)],
                             [("MULTI",), *[("RPUSH", "job", page)] * 250, ("EXEC",)]):
                wait_until(lambda c=connection: int(c.ask(
                    "CONFIG", "GET", "client-query-buffer-limit")[1]) > 30 * MIB, 20, "the limit")
                replies = connection.pipeline([*requests, ("DEL", "job")])
                expect_equal([one for one in replies if isinstance(one, resp.Error)], [], "errors")
                expect_equal(replies[-1], 1, "the job was stored")
            expect_error(connection.ask("EVAL", STORE, 1, "job", page * 600), "OOM")
            expect_equal(connection.ask("SET", "small", 1), b"OK", "the next write")


@case()
def a_new_memory_limit_applies_to_the_very_next_request(env: Environment) -> None:
    cluster = env.cluster(arguments=["--memory-max", "64M"], binary=release_of(env))
    cluster.wait_settled()
    for name, server in itertools.product(("memory-max", "maxmemory"), cluster.servers):
        with connect(server) as connection:
            for size, is_large in ("2gb", True), ("64mb", False):
                _, (_, limit) = connection.pipeline(
                    [("CONFIG", "SET", name, size), ("CONFIG", "GET", "client-query-buffer-limit")])
                expect((int(limit) > 64 * MIB) == is_large, "the request limit", name, size, limit)


@case(timeout=90)
def no_command_of_a_transaction_runs_if_one_is_too_large(env: Environment) -> None:
    cluster = env.cluster(size=2, binary=release_of(env))
    key, member, comment = "k" * 70000, "m" * (33 * MIB), "--" + "x" * (2 * MIB)
    library = "#!lua name=a\nredis.register_function('a', function() end)\n"
    too_large = [
        ("SET", key, 1), ("GET", key), ("RENAME", "job", key), ("SADD", "set", member),
        ("XADD", "stream", "*", member, 1), ("KEYS", "a" * 200000),
        ("BLPOP", *[key[:60000]] * 30, 0), ("EVAL", comment, 0), ("SCRIPT", "LOAD", comment),
        ("FUNCTION", "LOAD", library + comment),
        ("FUNCTION", "LOAD", library + "while true do end"),
        ("ACL", "SETUSER", "app", "~" + "x" * 40000),
        ("ACL", "SETUSER", "half", "~" + "y" * 20000)]
    wrong = [("SET", "a", 1, "EX", "soon"), ("EVAL", comment[:50000] + "\nif", 0), ("INCR", "list"),
             ("FUNCTION", "LOAD", library + "if"), ("SETRANGE", "a", 512 * MIB, "x")]
    with connect(cluster.followers()[0]) as connection:
        connection.pipeline([("RPUSH", "list", 1), ("ACL", "SETUSER", "half", "~" + "x" * 20000)])
        for request, is_pipelined in itertools.product(too_large + wrong, (False, True)):
            requests = [("MSET", "job", 1, "other", 1), ("MULTI",), ("DEL", "other"), request,
                        ("DEL", "job"), ("EXEC",), ("EXISTS", "job", "other")]
            replies = (connection.pipeline(requests) if is_pipelined
                       else [connection.ask(*words) for words in requests])
            if request in too_large:
                expect_error(replies[-2], "EXECABORT")
            else:
                expect(isinstance(replies[-2][1], resp.Error), "an error in EXEC's reply", replies)
            expect_equal(replies[-1], 2 * (request in too_large), f"keys after {request[0]}")
    cluster.wait_equal()


@case(timeout=180, only="uring")
def a_key_that_one_entry_writes_a_million_times_survives_a_restart(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=["--script-time-limit", "120s"], binary=release_of(env))
    count = 1_100_000
    with resp.Connection(cluster.wait_settled().client_address, timeout=120) as connection:
        replies = connection.pipeline([
            ("EVAL", "for i = 1, ARGV[1] do redis.call('INCR', 'n') end", 0, count), ("SAVE",)])
        expect_equal(replies, [None, b"OK"], "the script and the snapshot")
    cluster.stop()
    expect_equal(resp.ask(cluster.start().wait_settled().client_address, "GET", "n"), b"%d" % count)


@case(timeout=120, only="uring")
def msetnx_takes_as_many_keys_as_mset(env: Environment) -> None:
    request = ("MSETNX", *range(1_200_000))
    with connect(env.cluster(size=1, binary=release_of(env)).wait_settled()) as connection:
        replies = connection.pipeline([request, ("MULTI",), request, ("DEL", 0), ("EXEC",),
                                       ("DBSIZE",)])
        expect_equal((replies[0], *replies[-2:]), (1, [0, 1], 599_999), "the replies")


@case(timeout=180)
def a_long_exec_keeps_its_replies_and_messages_in_order(env: Environment) -> None:
    cluster = env.cluster(size=2)
    page, pings = ONE[:MIB // 2], [("PING",)] * 17000
    for server in cluster.wait_settled(), cluster.followers()[0]:
        with connect(server) as connection:
            connection.pipeline([("FLUSHALL",), ("SET", "small", 1), ("SET", "large", page * 3),
                                 ("RPUSH", "list", *[page] * 10), ("HELLO", 3), ("SUBSCRIBE", "c")])
            for read in ("GET", "small"), ("GET", "large"), ("LRANGE", "list", 0, -1):
                value = connection.ask(*read)
                replies = connection.pipeline(
                    [("MULTI",), read, ("PUBLISH", "c", "m"), *pings, read, ("EXEC",)])
                expect(replies[-1] == [value, 1, *[b"PONG"] * len(pings), value], "EXEC", read)
                expect_equal(list(connection.receive()), [b"message", b"c", b"m"], "the message")
            connection.ask("UNSUBSCRIBE")
            wait_until(lambda: all(resp.ask(one.client_address, "PUBLISH", "c", "") == 0
                                   for one in cluster.servers), 20, "the end of the subscription")


@case(timeout=60)
def a_transaction_is_executed_whole_if_its_client_leaves(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    requests = [("MULTI",), ("SET", "k", 1), *[("COMMAND", "DOCS")] * 50,
                ("SCRIPT", "LOAD", "return 1"), ("EXEC",)]
    with connect(server) as connection:
        sha = connection.ask("SCRIPT", "LOAD", "return 1")
        connection.ask("SCRIPT", "FLUSH")
        with connect(server) as leaving:
            leaving.send(b"".join(resp.encode(*request) for request in requests))
            wait_until(lambda: connection.ask("GET", "k") == b"1", 30, "the write")
        expect_equal(connection.ask("SCRIPT", "EXISTS", sha), [1], "the last command")


@case(timeout=90)
def a_large_delete_works_with_full_memory(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    keys = [b"%01000d" % number for number in range(1500)]
    script = "for _, key in ipairs(KEYS) do redis.call('DEL', key) end return #KEYS"
    with connect(leader) as first, connect(cluster.followers()[0]) as second:
        first.pipeline([("MSET", *[word for key in keys for word in (b"%d" % group + key, 1)])
                        for group in range(3)])
        first.ask("CONFIG", "SET", "memory-max", "1M")
        wait_until(lambda: first.ask("SET", "small", 1) != b"OK", 10, "writes are refused")
        expect_error(second.ask("RPUSH", "list", *keys), "OOM")
        expect_equal(first.ask("DEL", *[b"0" + key for key in keys]), 1500, "DEL")
        expect_equal(second.ask("UNLINK", *[b"1" + key for key in keys]), 1500, "UNLINK")
        expect_equal(second.ask("EVAL", script, 1500, *[b"2" + key for key in keys]), 1500, "EVAL")
        expect_error(second.ask("EVAL", STORE, 1, "k", ONE + ONE[:MIB // 2]), "OOM")
        expect_error(second.ask("DEL", *keys * 4), "OOM")  # Its parts would take too much.
        expect_no_parts(first)


@case(timeout=90)
def a_full_disk_refuses_a_value_in_the_middle(env):
    cluster = env.cluster(size=1, start=False)
    with small_disk.small_disks(cluster):
        cluster.start()
        with connect(cluster.wait_leader()) as connection:
            answers = connection.pipeline([("SET", "k", TWO * 30), ("EXISTS", "k")])
            expect_error(answers[0], "OOM", "disk is full")
            expect_equal(answers[1], 0, "the key")


@case(timeout=60)
def nothing_is_logged_for_a_request_that_will_be_refused(env):
    server = env.cluster(size=1).wait_leader()
    with connect(server) as connection:
        connection.pipeline([("ACL", "SETUSER", "u", "on", ">p", "~mine*", "+@all"),
                             ("AUTH", "u", "p")])
        before = server.status().last_index
        expect_error(connection.ask("SET", "other", TWO), "NOPERM", "a key")
        expect_error(connection.ask("SET", "mine" * 20000, TWO), "ERR", "key is larger")
        name = bytes(32 * 1024 * 1024 + 1)
        for words in (("SADD", "mine", name), ("HSET", "mine", name, "value"),
                      ("XADD", "mine", "*", name[1:], "a", ONE[1:], "b")):
            expect_error(connection.ask(*words), "ERR", "33554432 for a member, field name")
        expect_error(connection.ask("INFO", TWO), "ERR", "larger than 2097152")
        expect_equal(server.status().last_index, before, "the log")
        expect_equal(connection.ask("SET", "mine", TWO), b"OK", "its own key")
        connection.send(b"*3\r\n$3\r\nSET\r\n$4\r\nmine\r\n$536870913\r\n")
        expect_error(connection.receive(), "ERR", "Protocol error: invalid bulk length")


@case(timeout=60)
def set_can_compare_and_store_large_values(env):
    with connect(env.cluster(size=1).wait_leader()) as connection:
        answers = connection.pipeline([
            ("MSETEX", 1, "k", ONE, "EX", 5000), ("SET", "k", TWO, "IFEQ", "other"),
            ("SET", "k", TWO, "IFEQ", ONE), ("STRLEN", "k")])
        expect_equal(answers, [1, None, b"OK", len(TWO)], "answers")


@case(timeout=60)
def slowlog_and_monitor_show_large_requests_shortened(env):
    server = env.cluster(size=1).wait_leader()
    shown = b"x" * 64 + b"... (%d more bytes)" % (2 * MIB - 64)
    with connect(server) as connection, connect(server) as monitor:
        connection.ask("CONFIG", "SET", "slowlog-log-slower-than", 0)
        monitor.ask("MONITOR")
        connection.ask("SET", "k", b"x" * 2 * MIB, "EX", 100)
        expect(monitor.receive().endswith(b'"SET" "k" "%s" "EX" "100"' % shown), "the value")
        connection.ask("EVAL", "return 1", 0, TWO)
        expect(monitor.receive().endswith(b'"0" "... (1 more arguments)"'), "the argument")
        entries = [entry[3] for entry in connection.ask("SLOWLOG", "GET")]
        expect([b"SET", b"k", shown, b"EX", b"100"] in entries, "the slow log")


@case(timeout=90)
def import_and_the_native_client_write_large_strings(env):
    cluster = env.cluster(size=1)
    with redis_server(env) as theirs:
        theirs.pipeline([("SET", "a", TWO, "EX", 5000), ("SET", "b", ONE), ("SAVE",)])
    expect_equal(env.client(cluster, "put", "b", "-x", stdin=TWO).stdout, b"OK\n", "put")
    done = env.run("import", "--cluster", cluster.text,
                   os.path.join(env.folder, "dump.rdb"))
    expect(b"key:b: in database 0, it exists" in done.stdout + done.stderr, "b is left out", done)
    with connect(cluster.wait_leader()) as connection:
        expect(connection.ask("MGET", "a", "b") == [TWO, TWO], "the values")
        expect(connection.ask("TTL", "a") > 4000, "the expiry")


run()
