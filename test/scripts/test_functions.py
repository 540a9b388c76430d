"""Functions on real servers: loaded on one, called on any, and still there after restarts."""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../redis")]

import differential
import normal
import resp
from cluster import Environment, fill
from tap import case, expect, expect_equal, run

ADD = """#!lua name=counters
local function add(keys, args)
    return redis.call('INCRBY', keys[1], args[1])
end
redis.register_function('add', add)
redis.register_function{function_name='read', flags={'no-writes'}, callback=function(keys)
    return redis.call('GET', keys[1])
end}
"""
OTHER = "#!lua name=other\nredis.register_function('%s', function() return %d end)"


def expect_error(answer, text):
    expect(isinstance(answer, resp.Error) and text.encode() in answer, text, answer)


def load(server, *words):
    return resp.ask(server.client_address, "FUNCTION", "LOAD", *words)


def names(server):
    """Returns the names of all libraries."""
    return [library[1] for library in resp.ask(server.client_address, "FUNCTION", "LIST")]


@case()
def a_loaded_function_can_be_called_at_every_server_at_once(env):
    cluster = env.cluster()
    for number, server in enumerate(cluster.servers):
        expect_equal(load(server, "REPLACE", OTHER % ("number", number)), b"other", "LOAD")
        for other in cluster.servers:
            expect_equal(resp.ask(other.client_address, "FCALL", "number", 0), number, "FCALL")
            expect_equal(names(other), [b"other"], "FUNCTION LIST")
    for server in cluster.servers:
        expect(b"number_of_functions:1\r\n" in resp.ask(server.client_address, "INFO", "memory"),
               "INFO")
    cluster.wait_equal()


@case()
def functions_work_in_pipelines_and_transactions(env):
    cluster = env.cluster()
    for server in cluster.servers:
        with resp.Connection(server.client_address) as connection:
            answers = connection.pipeline([
                ("FUNCTION", "FLUSH"), ("DEL", "n"), ("FUNCTION", "LOAD", ADD),
                ("FCALL", "add", 1, "n", 5), ("INCR", "n"), ("FCALL", "ADD", 1, "n", 1),
                ("FCALL_RO", "read", 1, "n"), ("MULTI",), ("FCALL", "add", 1, "n", 1),
                ("FUNCTION", "LOAD", OTHER % ("late", 7)), ("FCALL", "late", 0),
                ("FUNCTION", "DELETE", "counters"), ("FCALL", "add", 1, "n", 1), ("EXEC",)])
            expect_equal(answers[2:7], [b"counters", 5, 6, 7, b"7"], "pipeline")
            expect_equal(answers[-1][:4], [8, b"other", 7, b"OK"], "transaction")
            expect_error(answers[-1][4], "Function not found")
            expect_error(connection.ask("FCALL_RO", "late", 0), "Can not execute a script with "
                                                                "write flag")
    cluster.wait_equal()


ORDERS = """#!lua name=orders
local last = 0
local function add(keys, args)
    last = last + 1
    return redis.call('HSET', keys[1], last, args[1])
end
redis.register_function('order', add)
redis.register_function('guarded', function(keys, args) return pcall(add, keys, args) end)
redis.register_function{function_name='draw', flags={'no-writes'}, callback=function()
    last = last + 1
end}
"""


@case()
def a_call_that_changes_its_library_has_no_effect(env: Environment) -> None:
    cluster = env.cluster()
    expect_equal(load(cluster.wait_leader(), ORDERS), b"orders")
    for address in cluster.client_addresses:
        with resp.Connection(address) as client:
            for call in (("FCALL", "order", 1, "o", "tea"), ("FCALL", "guarded", 1, "o", "tea"),
                         ("FCALL_RO", "draw", 0)):
                expect_error(client.ask(*call), "variable 'last'")
                replies = client.pipeline([("SET", "n", 1), call, ("INCR", "n")])
                expect_error(replies[1], "variable 'last'")
                replies = client.pipeline([("MULTI",), ("INCR", "n"), call, ("EXEC",)])
                expect("variable 'last'" in repr(replies[-1]), "EXEC says why", replies)
                expect_equal(client.pipeline([("GET", "n"), ("EXISTS", "o")]), [b"2", 0], "keys")
    cluster.wait_equal()


@case()
def a_user_needs_the_rights_for_what_a_function_does(env):
    cluster = env.cluster()
    expect_equal(load(cluster.servers[0], ADD), b"counters", "LOAD")
    resp.ask(cluster.client_addresses[0], "ACL", "SETUSER", "bob", "on", "nopass", "~mine*",
             "+@all", "-@write", "+incr", "-function|list")
    for address in cluster.client_addresses:
        with resp.Connection(address) as connection:
            connection.ask("AUTH", "bob", "x")
            expect_error(connection.ask("FCALL", "add", 1, "mine", 1), "to run the 'incrby'")
            expect_error(connection.ask("FCALL", "read", 1, "other"), "NOPERM")
            expect_equal(connection.ask("FCALL", "read", 1, "mine"), None, "its own key")
            expect_error(connection.ask("FUNCTION", "FLUSH"), "NOPERM")
            expect_error(connection.ask("FUNCTION", "LIST"), "NOPERM")


@case()
def libraries_can_move_to_redis_and_back(env):
    cluster = env.cluster(size=1)
    redis = differential.RedisServer(env.ports.take(), env.folder)
    texts = [ADD, OTHER % ("late", 7), "#!lua name=long\n" + "-- " + "word " * 2000 +
             "\nredis.register_function{function_name='l', description='%s', "
             "callback=redis.log}" % ("x" * 300)]
    try:
        addresses = [cluster.client_addresses[0], redis.address]
        for source, target in (addresses, addresses[::-1]):
            resp.ask(source, "FUNCTION", "FLUSH")
            for text in texts:
                resp.ask(source, "FUNCTION", "LOAD", text)
            payload = resp.ask(source, "FUNCTION", "DUMP")
            expect_equal(resp.ask(target, "FUNCTION", "RESTORE", payload, "FLUSH"), b"OK", "FLUSH")
            expect_error(resp.ask(target, "FUNCTION", "RESTORE", payload), "already exists")
            for pattern in "counters", "other", "long":
                lists = [resp.ask(address, "FUNCTION", "LIST", "LIBRARYNAME", pattern, "WITHCODE")
                         for address in addresses]
                expect_equal(*[normal.sorted_parts(each) for each in lists], pattern)
    finally:
        redis.stop()


@case()
def a_function_that_cannot_write_runs_while_writes_are_paused(env):
    address, = env.cluster(size=1).client_addresses
    resp.ask(address, "FUNCTION", "LOAD", ADD)
    with resp.Connection(address) as reader, resp.Connection(address) as writer:
        reader.ask("CLIENT", "PAUSE", 60000, "WRITE")
        writer.send(resp.encode("FCALL", "add", 1, "n", 1))
        expect_equal(reader.ask("FCALL", "read", 1, "n"), None, "while writes are paused")
        reader.ask("CLIENT", "UNPAUSE")
        expect_equal(writer.receive(), 1, "the write")


@case(timeout=90)
def libraries_survive_restarts_and_are_in_snapshots_and_backups(env):
    cluster = env.cluster(arguments=["--snapshot-entries", "200"])
    expect_equal(load(cluster.servers[0], ADD), b"counters", "LOAD")
    sleeper = cluster.followers()[0]
    sleeper.kill()
    expect_equal(resp.ask(cluster.wait_leader().client_address, "FLUSHALL"), b"OK", "FLUSHALL")
    fill(cluster, 600, 2000)
    sleeper.start()  # It needs a snapshot.
    cluster.wait_equal()
    expect_equal(resp.ask(sleeper.client_address, "FCALL", "add", 1, "n", 2), 2, "from a snapshot")
    for server in cluster.servers:
        expect_equal(server.terminate(), 0, "exit status")
    cluster.start()
    cluster.wait_leader()
    expect_equal(resp.ask(cluster.client_addresses[0], "FCALL", "add", 1, "n", 2), 4, "restarted")
    path = os.path.join(env.folder, "backup")
    expect_equal(env.client(cluster, "backup", path).returncode, 0, "backup")
    copy = env.cluster(size=1, start=False)
    done = env.run("restore", path, "--node-id", "1", "--cluster", copy.text, "--data-dir",
                   copy.servers[0].data)
    expect_equal(done.returncode, 0, "restore")
    copy.start()
    copy.wait_leader()
    expect_equal(resp.ask(copy.client_addresses[0], "FCALL", "add", 1, "n", 2), 6, "from a backup")


run()
