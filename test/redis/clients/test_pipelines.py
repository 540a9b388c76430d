"""
Pipelines in which commands, scripts and transactions take turns: they share log entries, and the
messages of their scripts outlive the leader.
"""

import os
import sys
import threading

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))

import resp
from cluster import Environment
from tap import case, expect, expect_equal, run, wait_until

ADD = "return redis.call('INCR', KEYS[1])"
LIBRARY = ("#!lua name=lib\n"
           "redis.register_function('add', function(keys) return redis.call('INCR', keys[1]) end)")
JOB = "redis.call('INCR', 'jobs') redis.call('PUBLISH', 'jobs', ARGV[1]) return 1"


def applied(server):
    """The index of the newest entry: that of a write is the revision of its key."""
    resp.ask(server.client_address, "SET", "probe", 1)
    return resp.ask(server.client_address, "KV.REVISION", "probe")


@case(timeout=60)
def commands_scripts_and_transactions_in_turn_share_entries(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    resp.ask(leader.client_address, "FUNCTION", "LOAD", LIBRARY)
    for server in (leader, cluster.followers()[0]):
        with resp.Connection(server.client_address) as connection:
            digest = connection.ask("SCRIPT", "LOAD", ADD)
            requests, wanted = [("DEL", "n", "m")], [0 if server is leader else 1]
            for n in range(0, 1200, 6):
                requests += [("INCR", "n"), ("EVAL", ADD, 1, "n"), ("MGET", "n", "m"),
                             ("EVALSHA", digest, 1, "n"), ("MULTI",), ("INCR", "n"), ("INCR", "n"),
                             ("EXEC",), ("FCALL", "add", 1, "n")]
                wanted += [n + 1, n + 2, [b"%d" % (n + 2), None], n + 3, b"OK", b"QUEUED",
                           b"QUEUED", [n + 4, n + 5], n + 6]
            before = applied(leader)
            expect_equal(connection.pipeline(requests), wanted, "replies")
            entries = applied(leader) - before
            expect(entries < 30, "few entries for 1,200 writes", entries)
    cluster.wait_equal()


@case(timeout=60)
def a_request_that_fails_does_not_harm_its_neighbours(env):
    cluster = env.cluster(arguments=["--script-time-limit", "500"])
    cluster.wait_leader()
    script = ("EVAL", ADD, 1, "n")
    with resp.Connection(cluster.followers()[0].client_address) as connection:
        connection.pipeline([("SET", "large", "x" * 1000000), ("SET", "watched", 1),
                             ("WATCH", "watched"), ("SET", "watched", 2)])
        answers = connection.pipeline([
            script, ("MULTI",), ("INCR", "n"), script, ("EXEC",), ("INCR", "n"),
            ("MULTI",), ("INCR", "n"), ("EVAL", "while true do end", 0), ("EXEC",), script,
            ("MGET", *["large"] * 6), script, ("INCR", "large"), ("KV.REVISION", "n"), script])
        expect_equal([answers[i] for i in (0, 4, 5, 10, 12, 15)], [1, None, 2, 3, 4, 5], "numbers")
        expect(all(isinstance(one, resp.Error) for one in answers[9]), "stopped", answers[9])
        expect_equal([len(one) for one in answers[11]], [1000000] * 6, "more than a frame")
        expect(isinstance(answers[13], resp.Error), "no number", answers[13])
        expect(0 < answers[14] < connection.ask("KV.REVISION", "n"), "a revision", answers[14])
    cluster.wait_equal()


@case(timeout=60)
def script_kill_does_not_undo_a_long_command_behind_a_script(env):
    address = env.cluster(size=1).wait_leader().client_address
    with resp.Connection(address) as connection, resp.Connection(address) as other:
        connection.ask("RPUSH", "list", *(n * 7919 % 100003 for n in range(30000)))
        connection.send(resp.encode("EVAL", "return 1", 0)
                        + resp.encode("SORT", "list", "STORE", "sorted"))
        for _ in range(50):
            other.ask("SCRIPT", "KILL")
        connection.receive()
        expect_equal([connection.receive(), connection.ask("LLEN", "sorted")], [30000] * 2, "sizes")


@case(timeout=60)
def with_full_memory_only_what_stores_is_refused(env):
    cluster = env.cluster(size=1)
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        connection.pipeline([("SET", "n", 1), ("CONFIG", "SET", "maxmemory", 1048576)])
        wait_until(lambda: isinstance(connection.ask("SET", "probe", 1), resp.Error), 10, "OOM")
        answers = connection.pipeline([
            ("EVAL", "return 7", 0), ("SET", "m", 1), ("GET", "n"), ("EVAL", ADD, 1, "m"),
            ("MULTI",), ("DEL", "n"), ("GET", "n"), ("EXEC",), ("EXISTS", "m")])
        expect_equal([one.code if isinstance(one, resp.Error) else one for one in answers],
                     [7, "OOM", b"1", "OOM", b"OK", b"QUEUED", b"QUEUED", [1, None], 0], "replies")


@case()
def a_transaction_is_answered_in_the_protocol_of_its_time(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        transaction = [("MULTI",), ("HSET", "h", "a", 1), ("HGETALL", "h"), ("EXEC",)]
        answers = connection.pipeline([*transaction, ("HELLO", 3)])
        expect_equal(answers[3], [1, [b"a", b"1"]], "RESP2")


def subscriber(server):
    connection = resp.Connection(server.client_address)
    connection.ask("SUBSCRIBE", "jobs")
    return connection


@case(timeout=60)
def messages_of_acknowledged_scripts_outlive_the_leader(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    followers = cluster.followers()
    listeners = [subscriber(server) for server in followers]
    acknowledged, ends = [], threading.Event()

    def work(worker):
        with resp.Connection(followers[0].client_address) as connection:
            while not ends.is_set():
                name = b"%d.%d" % (worker, len(acknowledged))
                if connection.ask("EVAL", JOB, 0, name) == 1:
                    acknowledged.append(name)

    workers = [threading.Thread(target=work, args=(i,)) for i in range(10)]
    for worker in workers:
        worker.start()
    wait_until(lambda: len(acknowledged) > 200, 20, "scripts before")
    leader.kill()
    count = len(acknowledged)
    wait_until(lambda: len(acknowledged) > count + 200, 20, "scripts afterwards")
    ends.set()
    for worker in workers:
        worker.join()
    resp.ask(followers[0].client_address, "EVAL", JOB, 0, "end")
    for listener in listeners:
        heard = list(iter(lambda one=listener: one.receive()[2], b"end"))
        expect_equal(set(acknowledged) - set(heard), set(), "lost messages")
        expect_equal(len(heard), len(set(heard)), "each one once")


@case()
def a_subscriber_gets_no_message_of_an_earlier_script(env):
    cluster = env.cluster()
    leader = cluster.wait_leader().client_address
    for _ in range(20):
        resp.ask(leader, "EVAL", JOB, 0, "early")
        with subscriber(cluster.followers()[0]) as listener, resp.Connection(leader) as one:
            one.pipeline([("EVAL", JOB, 0, "first"), ("PUBLISH", "jobs", "second")])
            expect_equal([listener.receive()[2], listener.receive()[2]], [b"first", b"second"],
                         "messages")


@case()
def a_script_does_not_overtake_the_messages_before_it(env):
    leader = env.cluster(size=1).wait_leader()
    library = ("#!lua name=tell\nredis.register_function('tell', "
               "function(_, words) return redis.call('publish', 'jobs', words[1]) end)")
    with subscriber(leader) as listener, resp.Connection(leader.client_address) as one:
        one.ask("FUNCTION", "LOAD", library)
        one.pipeline([("MULTI",), ("INCR", "n"), ("PUBLISH", "jobs", 1), ("EXEC",),
                      ("EVAL", JOB, 0, 2), ("PUBLISH", "jobs", 3), ("FCALL", "tell", 0, 4),
                      ("PUBLISH", "jobs", 5), ("MULTI",), ("INCR", "n"),
                      ("EVAL", "return redis.call(unpack(ARGV))", 0, "PUBLISH", "jobs", 6),
                      ("EXEC",)])
        expect_equal([int(listener.receive()[2]) for _ in range(6)], [1, 2, 3, 4, 5, 6], "messages")
        before = applied(leader)
        one.pipeline([("EVAL", ADD, 1, "n"), ("PUBLISH", "other", 1)] * 100)
        expect(applied(leader) - before < 10, "other scripts share an entry")


@case()
def the_messages_of_a_transaction_with_a_script_keep_their_order(env: Environment) -> None:
    cluster = env.cluster()
    cluster.wait_leader()
    call = ("EVAL", "return redis.call(unpack(ARGV))", 0)
    body = [("PUBLISH", "jobs", 1), ("SET", "n", 1), (*call, "PUBLISH", "jobs", 2), ("PING",),
            ("PUBLISH", "jobs", 3), ("INCR", "n")]
    with subscriber(cluster.servers[0]) as listener:
        for address in cluster.client_addresses:
            with resp.Connection(address) as one:
                replies = one.pipeline([("WATCH", "n"), ("DEL", "m"), ("SET", "n", 0), ("MULTI",),
                                        *body, ("EXEC",)])
                expect_equal(replies[-1], None, "after a watched key has changed")
                replies = one.pipeline([("WATCH", "n"), ("MULTI",), *body, ("EXEC",)])
                expect_equal(replies[-1], [1, b"OK", 1, b"PONG", 1, 2], "EXEC")
                expect_equal([int(listener.receive()[2]) for _ in range(3)], [1, 2, 3], "messages")


run()
