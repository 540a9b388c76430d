"""Redis clients and three servers: pipelines, transactions, leader changes, limits, expiry."""

import os
import random
import re
import socket
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import HOST
from tap import case, expect, expect_equal, release_of, run, wait_until

TOLERANCE_S = 0.15  # of the time at which a key expires
CONTENTION_S = 0.35  # delay on a busy machine
NOT_DONE = ("CLUSTERDOWN", "TRYAGAIN")
# The request for the address of the primary.
MASTER = ("SENTINEL", "get-master-addr-by-name", "kvapp")


def connect(server, **options):
    return resp.Connection(server.client_address, **options)


def ask(server, *words, timeout=10.0):
    return resp.ask(server.client_address, *words, timeout=timeout)


def error_of(answer, code):
    expect(isinstance(answer, resp.Error) and answer.code == code, "an error " + code, answer)


def host_and_port(server):
    host, port = server.client_address.rsplit(":", 1)
    return [host.encode(), port.encode()]


# ---- any server ----

@case()
def any_server_answers_writes_and_reads(env):
    cluster = env.cluster()
    for writer in cluster.servers:
        expect_equal(ask(writer, "SET", "k", "by %d" % writer.id), b"OK", "set")
        for reader in cluster.servers:
            expect_equal(ask(reader, "GET", "k"), b"by %d" % writer.id, "get")
    for server in cluster.servers:
        ask(server, "INCR", "n")
    expect_equal([ask(server, "GET", "n") for server in cluster.servers], [b"3"] * 3, "sum")
    cluster.wait_equal()


@case()
def every_command_of_the_table_gets_a_reply(env):
    cluster = env.cluster(size=1)
    server, = cluster.servers
    cluster.wait_leader()
    # The reply to SYNC and PSYNC is not RESP; test/tools/migrate/test_source.py reads it.
    names = [name for name in ask(server, "COMMAND", "LIST")
             if name not in (b"quit", b"shutdown", b"sync", b"psync")]
    expect(len(names) > 80, "commands", names)
    for name in names:
        arity = ask(server, "COMMAND", "INFO", name)[0][1]
        subcommands = [row[0] for row in ask(server, "COMMAND", "INFO", name)[0][9]]
        for words in [[name]] + [row.split(b"|") for row in subcommands]:
            with connect(server) as connection:
                if words[-1] != b"reply":  # CLIENT REPLY OFF is not answered.
                    connection.ask(*words, *[b"1"] * (abs(arity) - len(words)))
    expect(server.running, "the server runs")


@case()
def a_pipeline_is_answered_in_order(env):
    cluster = env.cluster()
    cluster.wait_leader()
    for server in cluster.servers:
        with connect(server) as connection:
            connection.ask("SET", "k", "old")
            requests, wanted = [], []
            for n in range(300):
                requests += [("GET", "k"), ("SET", "k", n), ("GET", "k"), ("PING",),
                             ("STRLEN", "k")]
                wanted += [b"old" if n == 0 else b"%d" % (n - 1), b"OK", b"%d" % n, b"PONG",
                           len(str(n))]
            expect_equal(connection.pipeline(requests), wanted, "answers")


@case()
def a_request_that_is_too_large_gets_an_error_and_the_connection_stays(env):
    cluster = env.cluster()
    value = b"x" * (3 * 1024 * 1024)
    for server in cluster.servers:
        with connect(server) as connection:
            expect(connection.ask("ECHO", value) == value, "ECHO is not an administrative command")
            answers = connection.pipeline([("SET", "k", "1"), ("INFO", value), ("INCR", "k"),
                                           ("MULTI",), ("INFO", value), ("EXEC",)])
            expect_equal([answers[n] for n in (0, 2, 3)], [b"OK", 2, b"OK"], "the others")
            for n in (1, 4):
                error_of(answers[n], "ERR")
                expect("larger than 2097152 bytes" in str(answers[n]), "why", answers[n])
            error_of(answers[5], "EXECABORT")
            connection.send(resp.encode("CLIENT", "REPLY", "SKIP") + resp.encode("INFO", value))
            expect_equal(connection.ask("GET", "k"), b"2", "behind one that is not answered")


@case()
def native_and_redis_clients_share_a_port(env):
    cluster = env.cluster()
    with cluster.client() as native_client:
        native_client.put(b"native", b"1")
        expect_equal([ask(server, "INCR", "native") for server in cluster.servers], [2, 3, 4],
                     "incremented")
        expect_equal(native_client.get(b"native")[0], b"4", "get")


@case()
def a_connection_can_switch_between_resp2_and_resp3(env):
    cluster = env.cluster(size=1)
    with connect(cluster.servers[0]) as connection:
        expect_equal(connection.ask_raw("GET", "nosuch"), b"$-1\r\n", "null")
        connection.send(resp.encode("HELLO", 3) + resp.encode("GET", "nosuch"))
        hello = connection.receive()
        expect(isinstance(hello, resp.Map), "a map", hello)
        expect_equal(dict(hello)[b"proto"], 3, "proto")
        expect_equal(connection.receive_raw(), b"_\r\n", "null")
        expect_equal(connection.ask("CLIENT", "SETINFO", "lib-name", "x"), b"OK", "setinfo")
        expect(b"lib-name=x" in connection.ask("CLIENT", "INFO"), "it is remembered")
        expect_equal(connection.ask("CLIENT", "LIST", "ID", "-17"), b"", "nobody has that id")
        expect_equal(connection.ask("RESET"), b"RESET", "reset")
        expect_equal(connection.ask_raw("GET", "nosuch"), b"$-1\r\n", "null")


@case()
def client_info_has_the_fields_that_clients_read(env):
    with connect(env.cluster(size=1).wait_leader()) as connection:
        for command in ("INFO", "LIST"):
            words = connection.ask("CLIENT", command).decode().split()
            fields = dict(word.split("=", 1) for word in words)
            for name in ("id", "age", "idle", "db", "sub", "psub", "ssub", "multi", "qbuf",
                         "qbuf-free", "argv-mem", "multi-mem", "rbs", "rbp", "obl", "oll", "omem",
                         "tot-mem", "redir", "resp"):
                expect(fields.get(name, "").lstrip("-").isdigit(), name, fields)
            expect_equal(fields["cmd"], "client|" + command.lower(), "what it does")


@case()
def client_reply_skip_skips_the_reply_to_the_next_request(env):
    skip = b"CLIENT REPLY SKIP\r\n"
    with connect(env.cluster(size=1).wait_leader()) as connection:
        for hushed in (b"PING\r\n", skip + b"PING\r\n", b"RESET\r\n", b"NOSUCH\r\n"):
            connection.send(skip + hushed + b"ECHO next\r\n")
            expect_equal(connection.receive(), b"next", hushed)


# ---- transactions ----

@case(timeout=60)
def a_watched_key_that_appears_and_disappears_aborts_the_transaction(env: Any) -> None:
    """Otherwise two workers would both take the only job of a queue."""
    cluster = env.cluster()
    pop = [("MULTI",), ("ZREM", "jobs", "job"), ("EXEC",)]
    add = "ZADD", "jobs", 1, "job"
    ways = ([add], [("EVAL", "redis.call(unpack(ARGV))", 0, *add)],
            [("SELECT", 1), add, ("SWAPDB", 0, 1), ("SELECT", 0)])
    for server in cluster.servers:
        with connect(server) as slow, connect(cluster.servers[0]) as fast, connect(server) as other:
            for requests in ways:
                slow.ask("WATCH", "jobs")
                other.pipeline([("CLIENT", "TRACKING", "ON"), ("CLIENT", "TRACKING", "OFF")])
                if requests is not ways[0]:
                    fast.ask("SET", "unrelated", 1)
                fast.pipeline(requests)
                expect_equal(slow.ask("ZRANGE", "jobs", 0, 0), [b"job"])
                expect_equal(fast.pipeline(pop)[-1], [1], "the first worker")
                expect_equal(slow.pipeline(pop)[-1], None, "the second worker")
            slow.ask("WATCH", "jobs")
            fast.pipeline([("SET", "unrelated", 1), ("DEL", "jobs"), ("SELECT", 1), add,
                           ("FLUSHDB",), ("SELECT", 0)])
            expect_equal(slow.ask("EXISTS", "jobs"), 0)
            expect_equal(slow.pipeline(pop)[-1], [0], "after writes to other keys")


@case()
def a_write_on_any_server_aborts_a_watching_transaction(env):
    cluster = env.cluster()
    cluster.wait_leader()
    for watcher in cluster.servers:
        for writer in cluster.servers:
            with connect(watcher) as one:
                one.ask("SET", "k", "1")
                expect_equal(one.ask("WATCH", "k"), b"OK", "watch")
                ask(writer, "SET", "k", "2")
                expect_equal(one.pipeline([("MULTI",), ("SET", "k", "3"), ("EXEC",)]),
                             [b"OK", b"QUEUED", None], "aborted")
                expect_equal(one.ask("GET", "k"), b"2", "unchanged")
                expect_equal(one.pipeline([("WATCH", "k"), ("MULTI",), ("INCR", "k"), ("PING",),
                                           ("EXEC",)])[-1], [3, b"PONG"], "executed")


@case()
def transactions_of_many_clients_lose_no_increment(env):
    cluster = env.cluster()
    cluster.wait_leader()
    ask(cluster.servers[0], "SET", "n", "0")
    connections = [connect(server) for server in cluster.servers for _ in range(2)]
    done = 0
    while done < 60:
        one, other = random.sample(connections, 2)
        found = []
        for connection in (one, other):
            connection.ask("WATCH", "n")
            found.append(int(connection.ask("GET", "n")))
        answers = [connection.pipeline([("MULTI",), ("SET", "n", value + 1), ("EXEC",)])[-1]
                   for connection, value in zip((one, other), found)]
        expect_equal(answers, [[b"OK"], None], "the first one wins")
        done += 1
    expect_equal(ask(cluster.servers[0], "GET", "n"), b"60", "sum")
    for connection in connections:
        connection.close()


# ---- a pipeline has no limits that its requests alone do not have ----

def expect_pipeline(env, requests, wanted):
    """Sends the requests to the leader and to a follower, and expects the same replies."""
    cluster = env.cluster()
    leader = cluster.wait_settled()
    for server in (leader, cluster.followers()[0]):
        with connect(server, timeout=30.0) as connection:
            found = connection.pipeline(requests)
        for number, (one, other) in enumerate(zip(found, wanted)):
            expect(one == other, "answer %d of %s" % (number, requests[number][0]),
                   repr(one)[:100], repr(other)[:100])
        expect_equal(len(found), len(wanted), "answers")


@case(timeout=60)
def a_pipeline_can_read_more_than_one_batch_reply_holds(env):
    large = bytes(1000000)
    expect_pipeline(env, [("SETRANGE", "k", 1000000 - 1, b"\0")] + [("GET", "k")] * 20,
                    [1000000] + [large] * 20)


@case(timeout=60)
def writes_that_return_large_values_are_executed_once(env):
    large = b"x" * 1000000
    expect_pipeline(env, [("SET", "n", "0"), ("SET", "k", large)] +
                    [("GETSET", "k", large), ("INCR", "n")] * 9 + [("MGET", "k", "k", "n")],
                    [b"OK", b"OK"] + [answer for number in range(1, 10)
                                      for answer in (large, number)] + [[large, large, b"9"]])


@case(timeout=60)
def a_pipeline_can_be_more_work_than_one_entry_allows(env):
    # With sanitizers one of the entries takes half a second, so a cluster would elect a new leader.
    size = 1000000
    with connect(env.cluster(size=1).wait_leader(), timeout=30.0) as connection:
        connection.ask("SET", "k", b"x" * size)
        expect_equal(connection.pipeline([("APPEND", "k", "x")] * 400),
                     [size + number for number in range(1, 401)], "sizes")


@case(timeout=60)
def a_pipeline_can_have_many_expensive_requests(env):
    values = [b"a" * 5000, b"b" * 4999 + b"a"]
    keys = ["key-%05d" % number for number in range(9000)]
    put = [word for key in keys for word in (key, "")]
    cluster = env.cluster(size=1)
    with connect(cluster.wait_leader(), timeout=30.0) as connection:
        connection.ask("MSET", "a", values[0], "b", values[1])
        expect_equal(connection.pipeline([("LCS", "a", "b", "LEN")] * 12), [1] * 12, "LCS")
        connection.ask("MSET", *put)
        pages = connection.pipeline([("SET", "x", "1")] + [("SCAN", "0", "COUNT", "10000")] * 60)
        expect(all(isinstance(page, list) and page[1] for page in pages[1:]), "pages")


@case(timeout=60)
def an_expensive_scan_can_stand_anywhere_in_a_pipeline(env):
    # With a pattern as long as the keys, comparing a few keys exceeds the work of a batch.
    size, count = 4096, 520
    keys = [b"a" * (size - 4) + b"%04d" % number for number in range(count)]
    scan = ("SCAN", "0", "COUNT", "10000", "MATCH", b"b" * size)
    with connect(env.cluster(size=1).wait_leader(), timeout=30.0) as connection:
        for at in range(0, count, 130):
            connection.ask("MSET", *[word for key in keys[at:at + 130] for word in (key, "")])
        empty = [b"0", []]
        expect_equal(connection.pipeline([scan, ("INCR", "n"), scan, scan, ("INCR", "n")]),
                     [empty, 1, empty, empty, 2], "with writes")
        expect_equal(connection.pipeline([("PING",), scan, ("GET", "n"), scan]),
                     [b"PONG", empty, b"2", empty], "with reads")


@case()
def commands_about_the_connection_wait_for_an_earlier_transaction(env):
    with connect(env.cluster(size=1).wait_leader()) as connection:
        found = connection.pipeline([("MULTI",), ("CLIENT", "SETNAME", "bob"), ("EXEC",),
                                     ("CLIENT", "GETNAME")])
        expect_equal(found[2:], [[b"OK"], b"bob"], "the name")
        found = connection.pipeline([("SET", "x", "1"), ("SET", "y", "1"), ("INFO", "keyspace")])
        expect(b"keys=2" in found[2], "INFO", found[2])
        connection.send(b"CLIENT REPLY SKIP\r\nWAIT 5 100\r\nPING\r\n")
        expect_equal(connection.receive(), b"PONG", "the answer that was not skipped")


@case()
def the_revision_of_a_lock_fences_writes(env):
    cluster = env.cluster()
    cluster.wait_leader()
    with connect(cluster.servers[0]) as owner, connect(cluster.servers[1]) as other:
        taken = owner.pipeline([("MULTI",), ("SET", "lock", "me", "NX", "PX", "300"),
                                ("KV.REVISION", "lock"), ("EXEC",)])[-1]
        expect(taken[0] == b"OK" and taken[1] > 0, "taken", taken)
        token = taken[1]
        expect_equal(other.ask("KV.REVISION", "lock"), token, "anybody can read it")
        refused = other.pipeline([("MULTI",), ("SET", "lock", "you", "NX", "PX", "100000"),
                                  ("EXEC",)])[-1]
        expect_equal(refused, [None], "it is taken")

        def write(connection, token, value):
            return connection.pipeline([("KV.FENCE", "lock", token), ("MULTI",),
                                        ("SET", "data", value), ("EXEC",)])
        expect_equal(write(owner, token, "1"), [b"OK", b"OK", b"QUEUED", [b"OK"]], "the owner")
        wait_until(lambda: other.ask("SET", "lock", "you", "NX", "PX", "100000"), 5,
                   "the lock goes")
        later = other.ask("KV.REVISION", "lock")
        expect(later > token, "tokens rise", token, later)
        expect_equal(write(owner, token, "2")[-1], None, "the owner that slept")
        expect_equal(write(other, later, "3")[-1], [b"OK"], "the new owner")
        expect_equal(owner.ask("GET", "data"), b"3", "data")
        expect_equal(owner.ask("KV.REVISION", "nosuch"), None, "of nothing")


@case()
def a_fence_can_stand_inside_a_transaction(env):
    cluster = env.cluster()
    cluster.wait_leader()
    with connect(cluster.servers[0]) as owner:
        token = owner.pipeline([("SET", "lock", "me"), ("KV.REVISION", "lock")])[-1]

        def write(token):
            return owner.pipeline([("MULTI",), ("SET", "data", "1"), ("KV.FENCE", "lock", token),
                                   ("EXEC",)])
        expect_equal(write(token), [b"OK", b"QUEUED", b"QUEUED", [b"OK", b"OK"]], "the owner")
        expect_equal(owner.ask("DEL", "data", "lock"), 2, "given back")
        expect_equal(write(token)[-1], None, "later")
        expect_equal(owner.ask("GET", "data"), None, "nothing was written")


@case()
def a_transaction_with_a_wrong_fence_writes_nothing(env):
    with connect(env.cluster(size=1).wait_leader()) as owner:
        owner.ask("SET", "lock", "me")
        multi, put = [("MULTI",)], [("SET", "data", "1"), ("EXEC",)]
        answers = owner.pipeline([("WATCH", *["k"] * (2**20 + 1))] + multi + put)
        expect_equal(answers[0], b"ERR at most 1048576 keys can be watched", "too many keys")
        error_of(answers[-1], "EXECABORT")
        for wrong in (("KV.FENCE", "lock", "x"), ("KV.FENCE", "lock"),
                      ("KV.FENCE", bytes(65537), "1"), ("KV.FENCE", bytes(3000000), "1"),
                      ("WATCH",)):
            for words in ([wrong] + multi + put, multi + [wrong] + put):
                answers = owner.pipeline(words)
                error_of(answers[words.index(wrong)], "ERR")
                error_of(answers[-1], "EXECABORT")
        expect_equal(owner.ask("GET", "data"), None, "data")


# ---- the leader ----

@case()
def followers_answer_moved_if_configured(env):
    cluster = env.cluster(arguments=["--redis-writes", "moved"])
    leader = cluster.wait_settled()
    for follower in cluster.followers():
        for words, slot in ((("SET", "foo", "1"), 12182), (("SET", "{foo}bar", "1"), 12182),
                            (("DEL", "123456789"), 12739),
                            (("MSET", "foo", "1", "bar", "2"), 12182)):
            expect_equal(ask(follower, *words),
                         b"MOVED %d %s" % (slot, leader.client_address.encode()), words[0])
        expect_equal(ask(follower, "GET", "foo"), None, "reads are answered")
        with connect(follower) as connection:
            answers = connection.pipeline([("MULTI",), ("SET", "foo", "1"), ("EXEC",)])
        expect_equal([isinstance(answer, resp.Error) and answer.code for answer in answers],
                     [False, "MOVED", "EXECABORT"], "in a transaction")
        expect_equal(ask(follower, "CLUSTER", "KEYSLOT", "foo"), 12182, "slot")
    expect_equal(ask(leader, "SET", "foo", "1"), b"OK", "on the leader")


@case()
def followers_reject_writes_if_configured(env):
    cluster = env.cluster(arguments=["--redis-writes", "refuse"])
    leader = cluster.wait_settled()
    for follower in cluster.followers():
        expect_equal(ask(follower, "SET", "k", "1"),
                     b"READONLY You can't write against a read only replica.", "set")
        expect_equal(ask(follower, "GET", "k"), None, "get")
    expect_equal(ask(leader, "SET", "k", "1"), b"OK", "on the leader")


@case(timeout=60)
def all_ways_to_find_the_primary_return_the_leader(env):
    cluster = env.cluster()

    def check(leader):
        for server in cluster.running:
            wait_until(lambda server=server: ask(server, *MASTER) == host_and_port(leader), 10,
                       "server %d names the leader" % server.id)
            slots = ask(server, "CLUSTER", "SLOTS")
            expect_equal(slots[0][:2] + [slots[-1][1]], [0, slots[0][1], 16383], "slots")
            expect_equal([bytes(word) if isinstance(word, bytes) else b"%d" % word
                          for word in slots[0][2][:2]], host_and_port(leader), "their master")
            role = ask(server, "ROLE")
            info = ask(server, "INFO", "replication")
            if server is leader:
                expect_equal(role[0], b"master", "role")
                expect(b"role:master" in info, "info", info)
            else:
                expect_equal([role[0], role[1], b"%d" % role[2]],
                             [b"slave"] + host_and_port(leader), "role")
                expect(b"role:slave" in info, "info", info)
            expect(b"cluster_state:ok" in ask(server, "CLUSTER", "INFO"), "cluster")
            expect_equal(ask(server, "SENTINEL", "get-master-addr-by-name", "other"),
                         host_and_port(leader), "by any name")
            expect_equal(len(ask(server, "SENTINEL", "sentinels", "kvapp")), 2, "sentinels")
            expect_equal(len(ask(server, "SENTINEL", "replicas", "kvapp")), 2, "replicas")
    leader = cluster.wait_settled()
    check(leader)
    leader.kill()
    check(cluster.wait_leader())


@case()
def wait_at_a_follower_tells_what_the_leader_knows(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    asked, other = cluster.followers()
    with connect(asked) as client:
        for words in ("SET", "k", "v"), ("EVAL", "return redis.call('INCR', 'n')", 0):
            client.ask(*words)
            expect_equal([client.ask("WAIT", wanted, 5000) for wanted in (2, 0, 1)], [2, 2, 2],
                         "all have it")
        other.pause()
        client.ask("SET", "k", "w")
        begin = time.monotonic()
        expect_equal(client.ask("WAIT", 2, 200), 1, "one is paused")
        expect(time.monotonic() - begin >= 0.2, "it has waited")
        other.resume()
        expect_equal(client.ask("WAIT", 2, 0), 2, "it is back")
        leader.kill()
        client.ask("SET", "k", "x")
        expect_equal(client.ask("WAIT", 1, 20000), 1, "after the death of the leader")


def fields(server, section):
    return dict(line.split(b":", 1) for line in ask(server, "INFO", section).splitlines()
                if b":" in line)


def hello(server):
    answer = ask(server, "HELLO")
    return dict(zip(answer[::2], answer[1::2]))


@case()
def the_mode_fits_what_cluster_answers(env):
    server, = env.cluster(size=1).servers

    def modes():
        return hello(server)[b"mode"], fields(server, "server")[b"redis_mode"], \
            fields(server, "cluster")[b"cluster_enabled"]
    expect_equal(modes(), (b"cluster", b"standalone", b"1"), "mode")
    expect_equal(ask(server, "CONFIG", "SET", "redis-mode", "cluster"), b"OK", "CONFIG SET")
    expect_equal(modes(), (b"cluster", b"cluster", b"1"), "mode")
    expect(b"cluster_enabled:1\r\n" in ask(server, "CLUSTER", "INFO"), "CLUSTER INFO")
    expect_equal(ask(server, "CONFIG", "SET", "redis-mode", "standalone"), b"OK", "CONFIG SET")
    expect_equal(modes(), (b"standalone", b"standalone", b"0"), "mode")
    for words in ("CLUSTER", "INFO"), ("CLUSTER", "SLOTS"), ("CLUSTER", "NODES"), ("READONLY",):
        expect_equal(ask(server, *words), b"ERR This instance has cluster support disabled", words)


@case()
def the_announced_version_is_an_option(env):
    server = env.cluster(size=1, arguments=["--redis-version", "8.2.10"]).wait_leader()
    expect_equal((hello(server)[b"version"], fields(server, "server")[b"redis_version"],
                  ask(server, "CONFIG", "GET", "redis-version")[1]), (b"8.2.10",) * 3, "version")
    for version in "8.2", "8.2.0.1", "8..0", "8.2.1000", "v8.2.0":
        done = env.run("server", "--data-dir", server.data, "--redis-version", version)
        expect(done.returncode == 2 and b"three numbers" in done.stderr, version, done)


@case()
def every_server_says_that_it_is_a_master_if_it_is_told_to(env):
    cluster = env.cluster(arguments=["--redis-role", "master"])
    for server in cluster.servers:
        expect_equal((ask(server, "ROLE")[0], hello(server)[b"role"],
                      fields(server, "replication")[b"role"]), (b"master",) * 3, "role")
        expect(b"master_host" not in fields(server, "replication"), "no other master")
        expect_equal(ask(server, "SET", "k", server.id), b"OK", "a write")
        error_of(ask(server, "CONFIG", "SET", "redis-writes", "refuse"), "ERR")
        expect_equal(ask(server, "SENTINEL", "get-master-addr-by-name", "m"),
                     host_and_port(cluster.wait_leader()), "Sentinel still names the leader")


@case()
def clients_are_not_sent_to_a_follower_that_is_down(env):
    cluster = env.cluster()
    lost = cluster.followers()[0]
    where = host_and_port(lost)

    def seen_by(server):
        """What becomes of `lost` in SENTINEL, CLUSTER SLOTS and CLUSTER NODES."""
        replicas = [dict(zip(each[::2], each[1::2]))
                    for each in ask(server, "SENTINEL", "replicas", "kvapp")]
        flags, = [each[b"flags"] for each in replicas if [each[b"ip"], each[b"port"]] == where]
        slots, = ask(server, "CLUSTER", "SLOTS")
        line, = [line for line in ask(server, "CLUSTER", "NODES").splitlines()
                 if b" %s:%s@" % tuple(where) in line]
        return flags, [where[0], int(where[1])] in [each[:2] for each in slots[2:]], \
            b"slave,fail " in line
    others = [server for server in cluster.running if server is not lost]
    for server in others:
        wait_until(lambda server=server: seen_by(server) == (b"slave", True, False), 10, "all up")
    lost.kill()
    for server in others:
        wait_until(lambda server=server: seen_by(server) ==
                   (b"s_down,slave,disconnected", False, True), 10, "one down")
    leader = cluster.wait_leader()
    expect_equal(len(ask(leader, "ROLE")[2]), 1, "followers that ROLE names")
    expect(b"connected_slaves:1\r\n" in ask(leader, "INFO", "replication"), "INFO")


@case(timeout=60)
def clients_are_not_sent_to_a_leader_that_is_down(env):
    cluster = env.cluster(arguments=["--debug-mode"])  # Elections take seconds.
    leader = cluster.wait_settled()
    follower = cluster.followers()[0]

    def flags():
        master, = ask(follower, "SENTINEL", "masters")
        return dict(zip(master[::2], master[1::2]))[b"flags"]
    wait_until(lambda: flags() == b"master", 10, "it is up")
    leader.kill()
    wait_until(lambda: flags() == b"s_down,master,disconnected", 10, "it is down")


@case(timeout=60)
def slots_without_a_leader_are_an_error(env):
    cluster = env.cluster()
    last, *others = cluster.servers
    for server in others:
        server.kill()

    def refuses(words):
        answer = ask(last, "CLUSTER", words)
        return isinstance(answer, resp.Error) and answer.code == "CLUSTERDOWN"
    for words in ("SLOTS", "SHARDS"):
        wait_until(lambda words=words: refuses(words), 20, words)


@case()
def wait_counts_the_followers_that_have_the_write(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    with connect(leader) as connection:
        expect_equal(connection.pipeline([("SET", "k", "v"), ("WAIT", 2, 5000)]), [b"OK", 2],
                     "both followers")
        cluster.followers()[0].kill()
        began = time.monotonic()
        expect_equal(connection.pipeline([("SET", "k", "w"), ("WAIT", 2, 300), ("PING",)]),
                     [b"OK", 1, b"PONG"], "one of them")
        took = time.monotonic() - began
        expect(0.29 <= took < 5, "as long as it said", took)
    with connect(next(s for s in cluster.running if s is not leader)) as connection:
        expect(connection.pipeline([("SET", "k", "x"), ("WAIT", 1, 1000)])[1] >= 1,
               "what a follower answered is with a majority")


@case(timeout=60)
def wait_does_not_count_a_new_voter_without_the_write(env):
    cluster = env.cluster(size=1)
    other = env.joiner(cluster, 2)
    env.client(cluster, "member", "add", "2=" + other.address, "--learner")
    other.start()
    with connect(cluster.servers[0]) as connection:
        expect_equal(connection.pipeline([("SET", "k", "v"), ("WAIT", 1, 20000)]), [b"OK", 1],
                     "it is there")
        other.kill()
        expect_equal(connection.pipeline([("SET", "k", "w")]), [b"OK"], "the one voter has it")
        env.client(cluster, "--timeout", "1000", "member", "promote", "2", "--force")
        # Without the new voter there is no leader, who alone could tell.
        answer = connection.ask("WAIT", 1, 100)
        expect(answer == 0 or answer.code == "CLUSTERDOWN", "nobody else has it", answer)


# ---- no leader ----

@case(timeout=60)
def without_a_quorum_writes_get_an_error_that_names_the_reason(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    ask(leader, "SET", "n", "1")
    left = cluster.followers()[0]
    with connect(left) as connection:
        expect_equal(connection.ask("INCR", "n"), 2, "before")
        for server in cluster.servers:
            if server is not left:
                server.kill()
        began = time.monotonic()
        answer = connection.ask("INCR", "n")
        took = time.monotonic() - began
        expect(isinstance(answer, resp.Error), "an error", answer)
        # The first one may have been on its way to the leader when that was killed.
        expect(answer.code in NOT_DONE + ("UNKNOWN",), "which", answer)
        expect(took < 10, "soon", took)
        done_most = 3 if answer.code == "UNKNOWN" else 2
        answer = connection.ask("INCR", "n")
        expect(isinstance(answer, resp.Error) and answer.code in NOT_DONE, "certainly not", answer)
        # If each of them waited for a leader, there would be no answer for hours.
        answers = connection.pipeline([("INCR", "n")] * 10000)
        expect(all(answer.code in NOT_DONE for answer in answers), "none of them", answers[-1])
        expect_equal(connection.ask("PING"), b"PONG", "the connection goes on")
        read = connection.ask("GET", "n")
        expect(isinstance(read, resp.Error) and read.code in NOT_DONE, "a read neither", read)
        for server in cluster.servers:
            if server is not left:
                server.start()
        cluster.wait_leader()
        expect(2 <= int(connection.ask("GET", "n")) <= done_most, "what came of it")


@case(timeout=60)
def a_write_on_a_stalled_leader_is_answered_by_the_next_one(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    follower = cluster.followers()[0]
    with connect(follower) as connection, connect(leader) as stalled:
        expect_equal(connection.ask("SET", "n", "0"), b"OK", "before")
        leader.pause()
        stalled.send(resp.encode("INCR", "m"))
        answers = connection.pipeline([("INCR", "n"), ("GET", "n"), ("PING",)])
        expect_equal(answers, [1, b"1", b"PONG"], "after an election")
        leader.resume()
        expect_equal(stalled.receive(), 1, "a client of the stalled one")
        cluster.wait_equal()
        expect_equal(connection.ask("MGET", "n", "m"), [b"1", b"1"], "once")


@case(timeout=90)
def a_leader_that_shuts_down_leaves_no_outcome_unknown(env):
    cluster = env.cluster()
    for n in range(8):
        leader = cluster.wait_settled()
        follower = cluster.followers()[n % 2]
        with connect(follower) as connection:
            expect_equal(connection.ask("SET", "n", "0"), b"OK", "before")
            follower.pause()
            time.sleep(0.06)  # Now the leader heard the other follower last, and chooses it.
            connection.send(resp.encode("INCR", "n"))
            leader.expected_end = True
            leader.process.terminate()
            time.sleep(0.03)
            follower.resume()  # It still believes that the stopped server leads.
            expect_equal(connection.receive(), 1, "the answer")
        expect_equal(leader.wait(), 0, "exit status")
        leader.start()
    cluster.wait_equal()


INCREMENT = "return redis.call('INCR', KEYS[1])"
INCREMENTS = [
    [("INCR", "n")],
    [("INCR", "n"), ("PING",), ("INCR", "n")],
    [("MULTI",), ("INCR", "n"), ("EXEC",)],
    [("EVAL", INCREMENT, "1", "n")],
    [("EVAL", INCREMENT, "1", "n"), ("EVAL", INCREMENT, "1", "n")],
    [("MULTI",), ("EVAL", INCREMENT, "1", "n"), ("EXEC",)],
]


def numbers_in(answers):
    """What INCR has returned, also within the answers to EXEC."""
    for answer in answers:
        expect(not isinstance(answer, resp.Error), "no error", answer)
        yield from answer if isinstance(answer, list) else [answer] if answer != b"PONG" else []


@case(timeout=90)
def clients_of_followers_do_not_notice_that_the_leader_dies(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    clients = [(connect(server), requests)
               for requests in INCREMENTS for server in cluster.followers() * 3]
    returned = []
    for round_number in range(40):
        for connection, requests in clients:
            connection.send(b"".join(resp.encode(*request) for request in requests))
        if round_number == 20:
            leader.kill()
        for connection, requests in clients:
            answers = [connection.receive() for _ in requests]
            returned += numbers_in([answer for answer in answers
                                    if answer not in (b"OK", b"QUEUED")])
    expect_equal(sorted(returned), list(range(1, len(returned) + 1)), "each number once")
    for connection, _ in clients:
        connection.close()


def is_up(server):
    """Sends a PING, since a connection alone proves nothing: with io_uring the kernel keeps the
    port of a killed process for some 10 ms."""
    try:
        return ask(server, "PING") == b"PONG"
    except (OSError, resp.Closed):
        return False


@case(timeout=90)
def a_restarted_server_answers_while_it_applies_its_log(env):
    server = env.cluster(size=1, binary=release_of(env)).wait_leader()
    with connect(server, timeout=30.0) as connection:
        connection.ask("SET", "k", b"x" * 1000000)
        # Few bytes, but much work to repeat. In the first second of a replay, all requests wait.
        enough = server.cpu_seconds() + 6
        while server.cpu_seconds() < enough:
            connection.pipeline([("BITOP", "NOT", "k", "k")] * 16)
    server.kill()
    server.start()
    wait_until(lambda: is_up(server), 20, "it answers")
    with connect(server, timeout=30.0) as reader, connect(server, timeout=30.0) as other:
        reader.send(resp.encode("STRLEN", "k"))
        answered = 0
        while reader.is_silent(0.001):
            expect_equal(other.ask("PING"), b"PONG", "an answer")
            answered += 1
    expect(answered > 3, "answers between the entries of the log", answered)


# ---- misbehaving clients ----

@case()
def malformed_bytes_end_the_connection_after_earlier_replies(env):
    cluster = env.cluster()
    for server in cluster.servers:
        with connect(server) as connection:
            connection.send(resp.encode("SET", "k", "v") + resp.encode("GET", "k") +
                            b"*1\r\n!3\r\nGET\r\n" + resp.encode("SET", "k", "never"))
            expect_equal([connection.receive_raw() for _ in range(3)],
                         [b"+OK\r\n", b"$1\r\nv\r\n",
                          b"-ERR Protocol error: expected '$', got '!'\r\n"], "answers")
            expect(connection.is_closed(), "closed")
        expect_equal(ask(server, "GET", "k"), b"v", "nothing behind it was done")


@case(timeout=60)
def clients_that_send_garbage_do_no_harm(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    sockets = []
    for number in range(100):
        server = cluster.servers[number % 3]
        one = socket.create_connection((HOST, int(host_and_port(server)[1])), timeout=5)
        sockets.append(one)
        kind = number % 5
        garbage = random.randbytes(random.randrange(1, 5000))
        try:
            one.sendall({0: garbage, 1: b"*" + garbage, 2: b"*3\r\n$3\r\nSET\r\n$" + garbage,
                         3: b"*1000000\r\n$1000000\r\n" + garbage,
                         4: b"GET " + garbage.replace(b"\n", b"")}[kind])
        except OSError:
            pass  # The server closed the connection before the end.
    for server in cluster.servers:
        expect_equal(ask(server, "SET", "k", "v"), b"OK", "others are served")
    for one in sockets:
        one.close()
    expect(cluster.wait_leader() is leader, "the leader has not changed")
    cluster.wait_equal()


@case()
def inline_commands_can_be_typed_byte_by_byte(env):
    server = env.cluster(size=1).servers[0]
    with connect(server) as connection:
        connection.send(b"set k \"a b\\x00\"\r\n\r\nGET k\nget 'k'\r\n  PING  \r\n")
        expect_equal([connection.receive() for _ in range(4)],
                     [b"OK", b"a b\x00", b"a b\x00", b"PONG"], "answers")
        for letter in b"PING\r\n":
            connection.send(bytes([letter]))
            time.sleep(0.005)
        expect_equal(connection.receive(), b"PONG", "byte by byte")
        for letter in resp.encode("GET", "k"):
            connection.send(bytes([letter]))
        expect_equal(connection.receive(), b"a b\x00", "byte by byte")


@case(timeout=60)
def a_client_that_never_reads_needs_no_memory_for_its_replies(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    ask(leader, "SET", "large", b"x" * 100000)
    before = leader.resident_kib()
    deaf = []
    for server in [leader, leader, cluster.followers()[0]]:
        one = socket.create_connection((HOST, int(host_and_port(server)[1])))
        one.setblocking(False)
        deaf.append(one)
    request = resp.encode("GET", "large") * 2000
    until = time.monotonic() + 3
    sent = 0
    while time.monotonic() < until:
        for one in deaf:
            try:
                sent += one.send(request) if sent < 60 * 2**20 else 0
            except BlockingIOError:
                pass
            except OSError:
                pass  # The server may close the connection, too.
        expect(ask(leader, "INCR", "n") > 0, "others are served")
    buffered = sum(map(int, re.findall(rb" qbuf=(\d+)", ask(leader, "CLIENT", "LIST"))))
    grown = leader.resident_kib() - before - buffered // 1024
    # The replies have more than 2 x 200 MB.
    expect(grown < 100 * 1024, "memory grew by KiB", grown, sent)
    for one in deaf:
        one.close()


@case()
def clients_can_disconnect_while_their_requests_are_executed(env):
    cluster = env.cluster()
    expect_equal(ask(cluster.wait_leader(), "INCR", "n"), 1, "it serves")
    for number in range(200):
        with connect(cluster.servers[number % 3]) as connection:
            connection.send(resp.encode("INCR", "n") * random.randrange(1, 20) +
                            resp.encode("WATCH", "n") + resp.encode("MULTI"))
    found = [ask(server, "GET", "n") for server in cluster.servers]
    expect(int(found[0]) <= int(found[2]) <= 200 * 20, "counter", found)
    cluster.wait_equal()


# ---- limits ----

@case()
def too_large_arguments_get_errors(env):
    server = env.cluster(size=1).servers[0]
    with connect(server) as connection:
        key = "k" * 65537
        for words in (("SET", key, "v"), ("GET", key), ("DEL", key), ("MSET", "a", "1", key, "2"),
                      ("WATCH", key), ("HSCAN", key, 0), ("SORT", "k", "STORE", key),
                      ("SADD", "k", b"v" * (32 * 1024 * 1024 + 1))):
            error_of(connection.ask(*words), "ERR")
        expect_equal(connection.ask("DBSIZE"), 0, "nothing was stored")
        expect_equal(connection.ask("SET", "k" * 65536, b"v" * 1024 * 1024), b"OK", "the largest")
        expect_equal(connection.ask("STRLEN", "k" * 65536), 1024 * 1024, "it is there")
        error_of(connection.ask("SETRANGE", "k" * 65536, 512 * 1024 * 1024, "v"), "ERR")


@case()
def every_request_of_a_pipeline_can_have_a_large_reply(env):
    server = env.cluster(size=1).servers[0]
    with connect(server, timeout=25) as connection:
        value = b"v" * 1024 * 1024
        connection.ask("SET", "large", value)
        for before in ([], [("SET", "k", "v")]):
            connection.send(b"".join(resp.encode(*words)
                                     for words in before + [("GET", "large")] * 100))
            for _ in before:
                expect_equal(connection.receive(), b"OK", "a write before them")
            for number in range(100):
                answer = connection.receive()
                expect(answer == value, "answer", number, answer[:60])
        expect_equal(connection.ask("MGET", *["large"] * 8), [value] * 8, "mget")


@case()
def a_transaction_can_read_and_write_large_values(env):
    server = env.cluster(size=1).servers[0]
    with connect(server) as connection:
        connection.ask("SET", "large", b"v" * 1024 * 1024)
        for _ in range(2):
            answers = connection.pipeline(
                [("MULTI",), ("INCR", "n")] + [("GET", "n"), ("GETRANGE", "large", 0, 2)] * 10 +
                [("EXEC",)])
            expect_equal(answers[2], b"QUEUED", "a read")
            expect(isinstance(answers[-1], list) and len(answers[-1]) == 21, "executed",
                   answers[-1])
            connection.ask("SETRANGE", "large", 0, "www")
            connection.ask("SET", "large", "small now")


@case()
def a_transaction_can_have_a_thousand_requests(env):
    server = env.cluster(size=1).servers[0]
    with connect(server) as connection:
        answers = connection.pipeline([("MULTI",)] + [("INCR", "n")] * 1000 + [("EXEC",)])
        expect_equal(answers[-1], list(range(1, 1001)), "executed")


@case()
def a_transaction_may_have_more_commands_than_a_log_entry(env):
    server = env.cluster(size=1).servers[0]
    with connect(server) as connection:
        words = [("WATCH", "k"), ("MULTI",)] + [("INCR", "n")] * 16384 + [("EXEC",)]
        answers = connection.pipeline(words)
        expect_equal(answers[-1], list(range(1, 16385)), "executed")


# ---- expiry ----

@case(timeout=60, alone=True)
def keys_expire_on_time_on_every_server(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    with connect(leader) as connection:
        for number in range(50):
            connection.ask("SET", "k%d" % number, "v", "PX", 1500)
        ends = time.monotonic() + 1.5
    watching = [connect(server) for server in cluster.servers]
    gone = {}
    while len(gone) < 3 and time.monotonic() < ends + 5:
        for number, one in enumerate(watching):
            if number not in gone:
                exists = one.ask("EXISTS", "k49")
                now = time.monotonic()
                if exists == 0:
                    gone[number] = now - ends
    expect_equal(len(gone), 3, "on all servers")
    for number, late in gone.items():
        expect(-TOLERANCE_S <= late <= TOLERANCE_S + CONTENTION_S, "late by", number, late)
    wait_until(lambda: all(server.status().key_count == 0 for server in cluster.servers), 5,
               "and they take no place any more")
    for one in watching:
        one.close()
    cluster.wait_equal()


@case()
def absolute_expiries_are_exact_to_the_millisecond(env):
    server = env.cluster(size=1).servers[0]
    with connect(server) as connection:
        for moment in (4102444800001, 4102444800499, 4102444800500, 4102444800999):
            connection.ask("SET", "k", "v", "PXAT", moment)
            expect_equal(connection.ask("PEXPIRETIME", "k"), moment, "milliseconds")
            expect_equal(connection.ask("EXPIRETIME", "k"), (moment + 500) // 1000, "seconds")
        connection.ask("SET", "k", "v", "EX", 100)
        left = connection.ask("PTTL", "k")
        expect(99000 <= left <= 100000, "milliseconds left", left)
        expect(abs(connection.ask("PEXPIRETIME", "k") - time.time() * 1000 - left) < 1000,
               "the server's clock is that of people")


@case(timeout=90)
def expiries_survive_restarts_leader_changes_and_snapshots(env):
    cluster = env.cluster(arguments=["--snapshot-bytes", "64K"])
    leader = cluster.wait_settled()
    ask(leader, "SET", "long", "v", "PXAT", 4102444800123)
    ask(leader, "SET", "never", "v")
    ask(leader, "SET", "short", "v", "PX", 6000)
    ends = time.monotonic() + 6
    with connect(leader) as connection:
        for _ in range(20):
            connection.pipeline([("SET", "filling", random.randbytes(5000)) for _ in range(10)])
    wait_until(lambda: all("snapshot at entry" in server.log() for server in cluster.servers), 15,
               "snapshots")

    def check(server):
        expect_equal(ask(server, "PEXPIRETIME", "long"), 4102444800123, "long")
        expect_equal(ask(server, "TTL", "never"), -1, "never")
        left = ends - time.monotonic()
        found = ask(server, "PTTL", "short") / 1000
        if left > 0.5:
            expect(abs(found - left) < TOLERANCE_S + CONTENTION_S, "left", found, left)
    check(leader)
    leader.kill()
    for server in [cluster.wait_leader()] + cluster.followers():
        check(server)
    for server in cluster.servers:
        if server.running:
            server.kill()
    for server in cluster.servers:
        server.start()
    cluster.wait_leader()
    for server in cluster.servers:
        check(server)
    time.sleep(max(0.0, ends + TOLERANCE_S + CONTENTION_S - time.monotonic()))
    expect_equal([ask(server, "EXISTS", "short", "long", "never") for server in cluster.servers],
                 [2, 2, 2], "keys")
    cluster.wait_equal()


run()
