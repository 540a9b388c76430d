"""Scripts on any of three servers: they are atomic, and every client gets its reply."""

import concurrent.futures
import os
import select
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from tap import case, expect, expect_equal, release_of, run, wait_until

GET = "return redis.call('GET', KEYS[1])"
SHORT_LIMIT = ["--script-time-limit", "500"]


def expect_error(answer, code):
    expect(isinstance(answer, resp.Error) and answer.code == code, "an error " + code, answer)


ADD = "local n = redis.call('GET', KEYS[1]) or 0 redis.call('SET', KEYS[1], n + 1) return n + 1"


@case(timeout=60)
def concurrent_scripts_lose_no_increment(env):
    """Each script reads, computes and writes."""
    cluster = env.cluster()
    cluster.wait_leader()
    connections = [resp.Connection(address) for address in cluster.client_addresses * 3]
    rounds, found = 20, []
    for _ in range(rounds):
        for connection in connections:
            connection.send(resp.encode("EVAL", ADD, 1, "n"))
        found += [connection.receive() for connection in connections]
    expect_equal(sorted(found), list(range(1, rounds * len(connections) + 1)), "what they gave")
    cluster.wait_equal()


@case(timeout=60)
def a_setting_that_is_changed_next_to_a_script_is_kept(env: Environment) -> None:
    cluster = env.cluster()
    script, name = ["EVAL", "return 1", 0], "notify-keyspace-events"
    with resp.Connection(cluster.followers()[0].client_address) as connection:
        for classes, before, after in ((b"gK", [["MULTI"]], [script, ["EXEC"]]),
                                       (b"hE", [script], []),
                                       (b"", [["MULTI"], script], [["EXEC"]])):
            connection.pipeline([*before, ["CONFIG", "SET", name, classes], *after])
            cluster.wait_equal()
            expect_equal(connection.ask("CONFIG", "GET", name)[1], classes, name)


@case(timeout=60)
def a_script_counts_the_subscribers_of_all_servers(env: Environment) -> None:
    cluster = env.cluster()
    first, second = (server.client_address for server in cluster.followers())
    with resp.Connection(first) as subscriber:
        subscriber.ask("SUBSCRIBE", "news")
        script = "return {redis.call('PUBSUB', 'NUMSUB', 'news'), redis.call('PUBSUB', 'CHANNELS')}"
        expect_equal(resp.ask(second, "EVAL", script, 0), [[b"news", 1], [b"news"]])


@case(timeout=60)
def a_script_sees_earlier_writes_of_its_pipeline(env):
    cluster = env.cluster()
    cluster.wait_leader()
    for address in cluster.client_addresses:
        with resp.Connection(address) as connection:
            requests = [["SET", "n", 5], ["EVAL", ADD, 1, "n"], ["GET", "n"],
                        ["EVAL", "return 7", 0], ["EVALSHA", "0" * 40, 0],
                        ["EVAL", ADD, 1, "n"], ["DEL", "n"]]
            connection.send(b"".join(resp.encode(*words) for words in requests))
            answers = [connection.receive() for _ in requests]
            expect_error(answers.pop(4), "NOSCRIPT")
            expect_equal(answers, [b"OK", 6, b"6", 7, 7, 1], "answers")


@case(timeout=60)
def followers_redirect_scripts_that_can_write_if_configured(env):
    cluster = env.cluster(arguments=["--redis-writes", "moved"])
    leader = cluster.wait_leader()
    for server in cluster.followers():
        answer = resp.ask(server.client_address, "EVAL", ADD, 1, "n")
        expect_error(answer, "MOVED")
        expect(answer.endswith(leader.client_address.encode()), "the leader's address", answer)
        expect_equal(resp.ask(server.client_address, "EVAL_RO", GET, 1, "n"), None, "n")
    expect_equal(resp.ask(leader.client_address, "EVAL", ADD, 1, "n"), 1, "on the leader")


@case(timeout=60)
def a_script_waits_for_a_new_leader(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    others = [server.client_address for server in cluster.followers()]
    for number, address in enumerate(others, 1):
        expect_equal(resp.ask(address, "EVAL", ADD, 1, "n"), number, "before")
    leader.kill()
    asked, done = 2, 2
    while done < 4:
        answer = resp.ask(others[done % 2], "EVAL", ADD, 1, "n")
        asked += 1
        if isinstance(answer, resp.Error):
            expect_error(answer, "UNKNOWN")  # The killed leader may have executed it.
        else:
            expect(done < answer <= asked, "the sum", answer, asked)
            done += 1


@case(timeout=120)
def a_cancelled_command_that_cannot_stop_does_not_block_its_server(env: Environment) -> None:
    cluster = env.cluster(binary=release_of(env), arguments=["--script-time-limit", "60000"])
    leader, (successor, _) = cluster.wait_settled(), cluster.followers()
    size, step = 10**6, 10**5
    # Once SORT has read its elements, it cannot stop before it has sorted them.
    script = ("EVAL", "redis.call('SORT', 'list', 'ALPHA', 'LIMIT', %d, 1) " % (size - 1)
              + "return redis.call('INCR', 'runs')", 0)
    with resp.Connection(leader.client_address, 90) as writer, \
            resp.Connection(leader.client_address, 90) as prober, \
            concurrent.futures.ThreadPoolExecutor() as pool:
        for first in range(0, size, step):
            writer.ask("RPUSH", "list", *(n * 7919 % size for n in range(first, first + step)))
        before_s = leader.cpu_seconds()
        writer.ask(*script)
        script_s = leader.cpu_seconds() - before_s
        writer.send(resp.encode(*script))
        wait_until(lambda: leader.cpu_seconds() > before_s + 1.4 * script_s, 30, "it sorts again")
        pool.submit(env.client, cluster, "leader", "transfer", str(successor.id))
        reply, longest_s = pool.submit(writer.receive), 0.0
        while not reply.done():
            before_s = leader.cpu_seconds()
            prober.ask("PING")
            longest_s = max(longest_s, leader.cpu_seconds() - before_s)
        expect_equal(reply.result(), 2, "the script has one effect")
        expect(longest_s < script_s / 4, "CPU time while a PING waited", longest_s, script_s)


@case(timeout=60)
def a_scan_goes_on_when_the_leader_has_died(env):
    """In a script, which keeps its cursor in a key, and in a client that asks another server."""
    page = """local cursor = redis.call("GET", KEYS[2]) or 0
    local page = redis.call(ARGV[1], KEYS[1], cursor, "COUNT", 100)
    redis.call("SET", KEYS[2], page[1]) return page[2]"""
    cluster = env.cluster()
    leader = cluster.wait_settled()
    with resp.Connection(cluster.followers()[0].client_address) as client:
        for first in range(0, 2000, 100):
            names = ["member%d" % i for i in range(first, first + 100)]
            pairs = [word for name in names for word in (1, name)]
            client.pipeline([("HSET", "hash", *pairs[1:], 1), ("SADD", "set", *names),
                             ("ZADD", "sorted", *pairs), ("MSET", *pairs[1:], 1)])
        scans = [("HSCAN", "hash", 2), ("SSCAN", "set", 1), ("ZSCAN", "sorted", 2)]
        seen = {key: set(client.ask("EVAL", page, 2, key, key + ":at", scan)[::step])
                for scan, key, step in scans}
        expect_equal(client.ask("SCAN", 0, "COUNT", 2 ** 63 - 1)[0], b"0", "the largest page")
        cursor, keys = resp.ask(leader.client_address, "SCAN", 0)
        leader.kill()
        for scan, key, step in scans:
            while client.ask("GET", key + ":at") != b"0":
                seen[key].update(client.ask("EVAL", page, 2, key, key + ":at", scan)[::step])
            expect_equal(len(seen[key]), 2000, scan)
        while cursor != b"0":
            cursor, more = client.ask("SCAN", cursor, "COUNT", 1000)
            keys += more
        expect(len([key for key in set(keys) if key.startswith(b"member")]) == 2000, "SCAN")


@case(timeout=60)
def a_scan_goes_on_where_it_was_while_a_long_write_is_executed(env):
    """The server cannot look for a cursor's place among keys that are being changed."""
    address = env.cluster(size=1).servers[0].client_address
    for first in range(0, 100000, 10000):
        values = [number * 7919 % 200003 for number in range(first, first + 10000)]
        resp.ask(address, "RPUSH", "long", *values)
    resp.ask(address, "MSET", *[word for number in range(500) for word in ("key%d" % number, 1)])
    with resp.Connection(address) as slow, resp.Connection(address) as scanning:
        for _ in range(3):
            cursor, seen = scanning.ask("SCAN", 0, "MATCH", "key*")
            while cursor != b"0":
                slow.send(resp.encode("SORT", "long", "ALPHA", "STORE", "sorted"))
                while cursor != b"0" and not select.select([slow.socket], [], [], 0)[0]:
                    cursor, keys = scanning.ask("SCAN", cursor, "MATCH", "key*")
                    seen += keys
                expect_equal(slow.receive(), 100000, "SORT")
            expect_equal(len(seen), 500, "keys")
            expect_equal(len(set(seen)), 500, "different keys")


@case()
def an_answer_larger_than_a_frame_comes_through_a_follower(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    items = [bytes([65 + i]) * 1000000 for i in range(9)]
    for item in items:
        resp.ask(leader.client_address, "RPUSH", "list", item)
    read = "return redis.call('LRANGE', KEYS[1], 0, -1)"
    for count, address in enumerate(cluster.client_addresses, 1):
        with resp.Connection(address) as connection:
            answers = connection.pipeline([
                ("EVAL_RO", read, 1, "list"), ("EVAL", "return 7", 0),
                ("EVAL", "redis.call('INCR', 'n') " + read, 1, "list"), ("GET", "n")])
            expect(answers == [items, 7, items, b"%d" % count], "the answers at " + address)


@case(timeout=60)
def a_script_can_pass_as_many_values_as_in_redis(env):
    server, = env.cluster(size=1).servers
    push = """for i = 1, #ARGV, 7000 do
        redis.call("RPUSH", KEYS[1], unpack(ARGV, i, math.min(i + 6999, #ARGV))) end
    return redis.call("LLEN", KEYS[1])"""
    values = "local values = {} for i = 1, 7999 do values[i] = i end "
    for name in "call", "pcall":
        script = values + "return redis.%s('RPUSH', KEYS[1], unpack(values))" % name
        expect_equal(resp.ask(server.client_address, "EVAL", script, 1, name), 7999, name)
    expect_equal(resp.ask(server.client_address, "EVAL", push, 1, "many", *["x"] * 200000), 200000,
                 "arguments of EVAL")


@case(timeout=60)
def pipelined_scripts_are_answered_in_order(env):
    """Many share a log entry; one that is stopped does not harm the others."""
    cluster = env.cluster(arguments=SHORT_LIMIT)
    cluster.wait_leader()
    add = ["EVAL", ADD, 1, "n"]
    requests = [*[add] * 100, ["EVAL", "while true do end", 0], add, ["INCR", "n"], ["PING"], add]
    for address in cluster.client_addresses:
        with resp.Connection(address) as connection:
            connection.send(b"".join(resp.encode(*words) for words in requests))
            answers = [connection.receive() for _ in requests]
            expect_error(answers.pop(100), "ERR")
            expect_equal(answers, [*range(1, 103), b"PONG", 103], "answers")
            connection.ask("DEL", "n")


@case(timeout=60)
def pipelined_calls_of_long_scripts_each_run_their_own_text(env):
    """A batch has each text once, also after its first requests are answered or have failed."""
    cluster = env.cluster(arguments=SHORT_LIMIT)
    cluster.wait_leader()
    padding = " --" + "x" * 20000
    texts = [f"return redis.call('INCRBY', KEYS[1], {step}){padding}" for step in (1, 100)]
    for address in cluster.client_addresses:
        with resp.Connection(address) as connection:
            digest = connection.ask("SCRIPT", "LOAD", texts[0])
            pair = [["EVALSHA", digest, 1, "a"], ["EVAL", texts[1], 1, "b"]]
            requests = [*pair * 3, ["EVAL", "while true do end" + padding, 0], *pair * 2,
                        ["EVALSHA", digest, 2, "a"], pair[0], ["DEL", "a", "b"]]
            connection.send(b"".join(resp.encode(*words) for words in requests))
            answers = [connection.receive() for _ in requests]
            expect_error(answers.pop(11), "ERR")
            expect_error(answers.pop(6), "ERR")
            expect_equal(answers, [1, 100, 2, 200, 3, 300, 4, 400, 5, 500, 6, 2], "answers")
    cluster.wait_equal()


@case(timeout=60)
def many_pipelines_of_scripts_leave_all_servers_equal(env):
    """The leader runs later scripts while the entries of earlier ones are replicated."""
    cluster = env.cluster()
    leader = cluster.wait_leader()
    connections = [resp.Connection(leader.client_address) for _ in range(20)]
    for connection in connections:
        connection.send(resp.encode("EVAL", ADD, 1, "n") * 50)
    found = [connection.receive() for connection in connections for _ in range(50)]
    expect_equal(sorted(found), list(range(1, 1001)), "what they gave")
    cluster.wait_equal()


@case(timeout=60)
def other_clients_are_served_while_a_script_runs(env):
    """The server stops the script at its limit. Until then it goes on with everything else."""
    cluster = env.cluster(arguments=SHORT_LIMIT)
    leader = cluster.wait_leader()
    with resp.Connection(leader.client_address) as slow, \
            resp.Connection(leader.client_address) as other:
        slow.send(resp.encode("EVAL", "while true do end", 0))
        answered = 0
        while not select.select([slow.socket], [], [], 0)[0]:
            expect_equal(other.ask("GET", "n"), None, "n")
            answered += 1
        expect_error(slow.receive(), "ERR")
        expect(answered > 5, "other requests were answered meanwhile", answered)
        expect_equal(other.ask("EVAL", ADD, 1, "n"), 1, "the next script")


@case(timeout=60)
def a_running_script_can_be_killed_at_any_server(env):
    cluster = env.cluster()
    cluster.wait_leader()
    endless = "redis.call('SET', KEYS[1], 1) while true do redis.call('GET', KEYS[1]) end"
    library = "#!lua name=lib\nredis.register_function('endless', function(KEYS) %s end)" % endless
    expect_equal(resp.ask(cluster.client_addresses[0], "FUNCTION", "LOAD", library), b"lib", "LOAD")
    for address in cluster.client_addresses:
        with resp.Connection(address) as slow, resp.Connection(address) as other:
            for kind, wrong, request in (("SCRIPT", "FUNCTION", ["EVAL", endless, 1, "n"]),
                                         ("FUNCTION", "SCRIPT", ["FCALL", "endless", 1, "n"])):
                expect_error(other.ask(kind, "KILL"), "NOTBUSY")
                slow.send(resp.encode(*request))
                while other.ask(wrong, "KILL").code == "NOTBUSY":
                    expect(not select.select([slow.socket], [], [], 0)[0], "it runs")
                expect_equal(other.ask(kind, "KILL"), b"OK", kind + " KILL")
                answer = slow.receive()
                expect(b"Script killed by user" in answer, "the script's answer", answer)
                expect_equal(other.ask("GET", "n"), None, "what it wrote")


def transact(connection, *requests):
    """Returns the reply to EXEC."""
    requests = [["MULTI"], *requests, ["EXEC"]]
    connection.send(b"".join(resp.encode(*words) for words in requests))
    return [connection.receive() for _ in requests][-1]


@case(timeout=60)
def a_transaction_whose_script_is_stopped_does_nothing(env):
    address = env.cluster(size=1, arguments=SHORT_LIMIT).wait_leader().client_address
    with resp.Connection(address) as slow, resp.Connection(address) as other:
        for is_killed, reason in (True, b"Script killed by user"), (False, b"took more than"):
            slow.send(b"".join(resp.encode(*words) for words in (
                ["MULTI"], ["SET", "n", 1], ["EVAL", "while true do end", 0], ["EXEC"])))
            if is_killed:
                wait_until(lambda: other.ask("SCRIPT", "KILL") == b"OK", 10, "SCRIPT KILL")
            one, script = [slow.receive() for _ in range(4)][-1]
            expect(b"was stopped, so the transaction had no effect" in one, "the reply to SET", one)
            expect(reason in script, "the reply to EVAL", script)
            expect_equal(other.ask("GET", "n"), None, "what it wrote")


@case(timeout=60)
def transactions_can_contain_scripts(env):
    cluster = env.cluster()
    cluster.wait_leader()
    add = ["EVAL", ADD, 1, "n"]
    for address in cluster.client_addresses:
        with resp.Connection(address) as connection:
            connection.ask("SET", "n", 5)
            answers = transact(connection, ["GET", "n"], add, ["PING"], ["INCR", "n"], add,
                               ["MSETNX", "n", 0, "m", 0], ["EVALSHA", "0" * 40, 0], ["GET", "n"])
            expect_error(answers.pop(6), "NOSCRIPT")
            expect_equal(answers, [b"5", 6, b"PONG", 7, 8, 0, b"8"], "answers")
            expect_equal(transact(connection, add), [9], "alone")
            connection.ask("WATCH", "n")
            expect_equal(transact(connection, add, ["GET", "n"]), [10, b"10"], "as it was")
            connection.ask("WATCH", "n")
            expect_equal(resp.ask(address, "INCR", "n"), 11, "another client's")
            expect_equal(transact(connection, add, ["GET", "n"]), None, "it has changed")
            expect_error(transact(connection, add, ["KV.REVISION", "n"]), "EXECABORT")
            expect_equal(transact(connection, ["EVAL", "return 1", 0], ["DBSIZE"], ["KEYS", "*"]),
                         [1, 1, [b"n"]], "the whole keyspace")
            expect_equal(connection.ask("GET", "n"), b"11", "at the end")


@case(timeout=60)
def concurrent_transactions_with_scripts_lose_no_increment(env):
    """A WATCH fails if another client, or a script of the same batch, has written the key."""
    cluster = env.cluster()
    cluster.wait_leader()
    connections = [resp.Connection(address) for address in cluster.client_addresses * 3]
    done, refused = 0, 0
    while done < 60:
        for connection in connections:
            connection.send(resp.encode("WATCH", "n") + resp.encode("GET", "n"))
        for connection in connections:
            connection.receive()
            after = int(connection.receive() or 0) + 1
            connection.send(resp.encode("MULTI") + resp.encode("SET", "n", after) +
                            resp.encode("EVAL", GET, 1, "n") + resp.encode("EXEC"))
        answers = [[connection.receive() for _ in range(4)][-1] for connection in connections]
        new = [int(answer[1]) for answer in answers if answer is not None]
        expect_equal(new, list(range(done + 1, done + 1 + len(new))), "what they set")
        done += len(new)
        refused += len(connections) - len(new)
    expect(refused > 0, "some had to try again")
    cluster.wait_equal()


@case()
def a_script_can_keep_the_empty_arrays_of_a_json_text(env: Environment) -> None:
    edit = ("cjson.decode_array_with_array_mt(ARGV[2]) local cart = cjson.decode(ARGV[1]) "
            "table.remove(cart[1]) return cjson.encode(cart)")
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as client:
        text = '[[1],[ ],{},{"a":[[]]},"[{}]"]'
        expect_equal(client.ask("EVAL", edit, 0, text, "on"), b'[[],[],{},{"a":[[]]},"[{}]"]')
        expect_equal(client.ask("EVAL", edit, 0, text, "off"), b'[{},{},{},{"a":[{}]},"[{}]"]')


run()
