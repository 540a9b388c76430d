"""Large and slow scripts: they work as in Redis, or are stopped without any effect."""

import os
import select
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from tap import case, expect, expect_equal, release_of, run, wait_until

BUSY = "redis.call('INCR', 'n') while os.clock() < ARGV[1] / 1000 do end return 1"


def connect(address: str) -> resp.Connection:
    return resp.Connection(address, timeout=120)


def expect_error(reply: object, text: bytes) -> None:
    expect(isinstance(reply, resp.Error) and text in reply, "the error", text, reply)


@case(timeout=60)
def the_time_limit_can_be_changed_at_run_time(env: Environment) -> None:
    with connect(env.cluster(size=1).wait_leader().client_address) as client:
        expect_equal(client.ask("CONFIG", "SET", "script-time-limit", 100), b"OK", "CONFIG SET")
        expect_equal(client.ask("EVAL", BUSY, 0, 50), 1, "within the limit")
        for script in (BUSY, "table.insert({}, 2^31, 1)", "('x'):rep(1e6):find('.-y')",
                       "while true do pcall(loadstring, ('f() '):rep(1e5)) end"):
            expect_error(client.ask("EVAL", script, 0, 300), b"--script-time-limit")
        expect_equal(client.ask("GET", "n"), b"1", "stopped scripts have no effect")
        client.ask("CONFIG", "SET", "script-time-limit", 0)
        expect_equal(client.ask("EVAL", BUSY, 0, 300), 1, "without a limit")


@case(timeout=60)
def a_forwarded_script_does_not_time_out_while_it_runs(env: Environment) -> None:
    cluster = env.cluster(arguments=["--script-time-limit", "0"])
    leader = cluster.wait_settled()
    follower = next(server for server in cluster.servers if server is not leader)
    with connect(follower.client_address) as client:
        client.send(resp.encode("EVAL", "while true do end", 0))
        expect(not select.select([client.socket], [], [], 11)[0], "no reply after ten seconds")
        wait_until(lambda: resp.ask(follower.client_address, "SCRIPT", "KILL") == b"OK", 20, "KILL")
        expect_error(client.receive(), b"Script killed by user")


@case(timeout=180)
def a_script_can_make_many_changes_and_return_a_large_pop(env: Environment) -> None:
    cluster = env.cluster(arguments=["--script-time-limit", "0"], binary=release_of(env))
    cluster.wait_settled()
    items = [b"%d" % number + b"x" * 1000000 for number in range(1, 71)]
    with connect(cluster.client_addresses[0]) as client:
        many = "for i = 1, 110000 do redis.call('INCR', 'n') end return redis.call('GET', 'n')"
        expect_equal(client.ask("EVAL", many, 0), b"110000", "many changes")
        fill = "for i = 1, 70 do redis.call('RPUSH', 'l', i .. ('x'):rep(1e6)) end"
        expect_equal(client.ask("EVAL", fill, 0), None, "large changes")
    for address in cluster.client_addresses:
        with connect(address) as client:
            expect_equal(client.ask("COPY", "l", "queue"), 1, "COPY")
            popped = client.ask("EVAL", "return table.concat(redis.call('LPOP', 'queue', 69))", 0)
            expect(popped == b"".join(items[:69]), "the reply at " + address, popped[:200])
            expect_equal(client.ask("LLEN", "queue"), 1, "what is left")
            replies = client.pipeline([("MULTI",), ("LRANGE", "l", 0, 9), ("DEL", "queue"),
                                       ("EVAL", "return 7", 0), ("EXEC",)])
            expect(replies[-1] == [items[:10], 1, 7], "a transaction at " + address)
    cluster.wait_equal()


@case(timeout=60)
def a_transaction_with_a_script_has_no_effect_after_a_limit(env: Environment) -> None:
    with connect(env.cluster(size=1).wait_leader().client_address) as client:
        client.ask("SADD", "s", 1)
        for request in (("SRANDMEMBER", "s", -2000000000),
                        ("EVAL", "redis.pcall('SRANDMEMBER', 's', -2e9) return 1", 0),
                        ("EVAL", "redis.pcall('GET', ('k'):rep(1e5)) return 1", 0)):
            replies = client.pipeline([("MULTI",), ("INCR", "n"), request,
                                       ("EVAL", "return redis.call('DEL', 's')", 0), ("EXEC",)])
            expect(all(isinstance(one, resp.Error) for one in replies[-1]), "errors", replies)
            expect_equal(client.ask("KEYS", "*"), [b"s"], "keys")


@case(timeout=60)
def large_scripts_and_libraries_work(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with connect(cluster.wait_settled().client_address) as client:
        script = "local n = 0 " + "n = n + 1 " * 200000 + "return n"
        expect_equal(client.ask("EVAL", script, 0), 200000, "EVAL")
        expect_equal(client.ask("EVALSHA", client.ask("SCRIPT", "LOAD", script), 0), 200000, "SHA")
        for name in "a", "b":
            library = ("#!lua name=%s\nredis.register_function('%s', function() local n = 0 %s "
                       "return n end)" % (name, name, "n = n + 1 " * 100000)).ljust(1024000)
            expect_error(client.ask("FUNCTION", "LOAD", library + " "), b"at most 1024000 bytes")
            expect_equal(client.ask("FUNCTION", "LOAD", library), name.encode(), "FUNCTION LOAD")
        expect_equal(client.ask("FCALL", "b", 0), 100000, "FCALL")


def library_of(name: str, body: str) -> str:
    return f"#!lua name={name}\nredis.register_function('{name}', function() return 7 end) {body}"


@case(timeout=240)
def the_largest_dump_of_libraries_can_be_restored(env: Environment) -> None:
    cluster = env.cluster(size=2, binary=release_of(env))
    cluster.wait_settled()
    body = "for i = 1, 1e6 do end --" + os.urandom(511000).hex()
    with connect(cluster.followers()[0].client_address) as client:
        loaded = [client.ask("FUNCTION", "LOAD", library_of(f"f{i}", body)) for i in range(33)]
        expect_equal(loaded[-2], b"f31", "the last library that fits")
        expect_error(loaded[-1], b"32 MiB")
        dump = client.ask("FUNCTION", "DUMP")
        client.ask("FUNCTION", "DELETE", "f0")
        expect_equal(client.ask("FUNCTION", "RESTORE", dump, "REPLACE"), b"OK", "RESTORE")
        replies = client.pipeline([("MULTI",), ("FUNCTION", "FLUSH"), ("FUNCTION", "RESTORE", dump),
                                   ("EXEC",), ("FCALL", "f0", 0)])
        expect_equal(replies[-2:], [[b"OK", b"OK"], 7], "in a transaction")
    cluster.stop()
    cluster.start()
    with connect(cluster.wait_settled().client_address) as client:
        expect(client.ask("FUNCTION", "DUMP") == dump, "the same libraries after a restart")


@case(timeout=120)
def a_slow_library_does_not_block_the_server(env: Environment) -> None:
    address = env.cluster(size=1).wait_leader().client_address
    slow = "local s = '0' for i = 1, 20 do s = s .. s end while s + 1 do end"
    with connect(address) as client, connect(address) as other:
        client.send(resp.encode("CLIENT", "ID")
                    + resp.encode("FUNCTION", "LOAD", library_of("slow", slow)))
        expect_equal(other.ask("CLIENT", "KILL", "ID", client.receive()), 1, "CLIENT KILL")
        expect_equal(other.ask("FUNCTION", "LOAD", library_of("f", "")), b"f", "the next library")


@case(timeout=120)
def freeing_many_small_values_does_not_silence_the_server(env: Environment) -> None:
    """CPU time does not depend on the machine's load."""
    server = env.cluster(size=1, arguments=["--script-time-limit", "0"],
                         binary=release_of(env)).wait_settled()

    def cpu_seconds() -> float:
        with open(f"/proc/{server.process.pid}/schedstat", encoding="ascii") as file:
            return int(file.read().split()[0]) / 1e9

    strings = "local t = {} for i = 1, 2e6 do t['k' .. i * 7919 % 2000003] = 'v' .. i end return 1"
    with connect(server.client_address) as client, connect(server.client_address) as probe:
        longest = 0.0
        for request, wanted in (("EVAL", strings, 0), 1), (("MEMORY", "PURGE"), b"OK"):
            client.send(resp.encode(*request))
            while not select.select([client.socket], [], [], 0.005)[0]:
                before = cpu_seconds()
                probe.ask("PING")
                longest = max(longest, cpu_seconds() - before)
            expect_equal(client.receive(), wanted, "the reply")
    expect(longest < 0.4, "the longest silence in seconds", longest)


@case(timeout=60)
def pairs_returns_a_large_array_in_order(env: Environment) -> None:
    script = "local t = {} for i = 300000, 1, -1 do t[i] = i end return (next(t))"
    with connect(env.cluster(size=1).wait_leader().client_address) as client:
        expect_equal(client.ask("EVAL", script, 0), 1, "the first key")


@case()
def changes_that_affect_only_the_bytes_of_long_strings_are_logged(env: Environment) -> None:
    fill = ("redis.call('FLUSHALL') for d = 1, 2 do redis.call('SELECT', d) "
            "redis.call('SET', 'k', string.rep(d, 2000)) redis.call('APPEND', 'k', 'x') end ")
    copy = ("for d = 1, 2 do redis.call('SELECT', d) "
            "redis.call('COPY', 'k', 'copy', 'DB', 1, 'REPLACE') end")
    with connect(env.cluster(size=1).wait_leader().client_address) as client:
        client.ask("SELECT", 1)
        for change, key in ("redis.call('SWAPDB', 1, 2)", "k"), (copy, "copy"):
            expect_equal(client.ask("EVAL", fill + change, 0), None, "the script's reply")
            expect_equal(client.ask("GETRANGE", key, 0, 0), b"2", change)


@case(timeout=60)
def a_large_argument_is_stored_in_order_with_other_changes(env: Environment) -> None:
    script = ("redis.call('SET', 'k', 'first') redis.call('SETNX', 'k', ARGV[1]) "
              "for i = 1, 2 do redis.call('APPEND', 'k', ARGV[1]) redis.call('APPEND', 'k', i) end")
    cluster = env.cluster()
    for server in cluster.wait_settled(), cluster.followers()[0]:
        value = os.urandom(3000000)
        with connect(server.client_address) as client:
            expect_equal(client.ask("EVAL", script, 0, value), None, "the script's reply")
            expect(client.ask("GET", "k") == b"first%s1%s2" % (value, value), "the value")
    cluster.wait_equal()


run()
