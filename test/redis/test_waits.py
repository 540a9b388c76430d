"""Clients that wait for an element: BLPOP and its siblings, on any server."""

import os
import socket
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from tap import case, expect, expect_equal, run, wait_until

WAIT_S = 20


class Waiter(threading.Thread):
    """Sends one request on a connection of its own, and keeps the answer."""

    def __init__(self, address, *words):
        super().__init__(daemon=True)
        self.address = address
        self.connection = resp.Connection(address, timeout=WAIT_S)
        self.words = words
        self.answer = None
        self.ended = None

    def begin(self):
        """Returns when the request has a reply, or its place in the leader's queue."""
        number = self.connection.ask("CLIENT", "ID")
        self.start()
        with resp.Connection(self.address, timeout=WAIT_S) as other:
            wait_until(lambda: not self.is_alive() or
                       b" flags=b " in other.ask("CLIENT", "LIST", "ID", number),
                       WAIT_S, "the client is blocked")
            other.ask("EXISTS", "any")  # A read reaches the leader after the blocked request.
        return self

    def run(self):
        try:
            self.answer = self.connection.ask(*self.words)
        except resp.Closed:
            pass
        self.ended = time.monotonic()

    def give_up(self):
        self.connection.socket.shutdown(socket.SHUT_RDWR)
        self.end()

    def end(self):
        self.join(WAIT_S)
        expect(not self.is_alive(), "it has an answer", self.words)
        self.connection.close()
        return self.answer


@case(timeout=60)
def waiting_clients_of_all_servers_are_served_in_their_order(env):
    cluster = env.cluster()
    waiters = [Waiter(cluster.client_addresses[number % 3], "BLPOP", "other", "queue", 0).begin()
               for number in range(9)]
    last = Waiter(cluster.client_addresses[0], "BLPOP", "queue", 1)
    with resp.Connection(cluster.client_addresses[1]) as connection:
        expect_equal(connection.ask("RPUSH", "queue", *range(9)), 9, "elements")
        answers = [waiter.end() for waiter in waiters]
        expect_equal(answers, [[b"queue", b"%d" % number] for number in range(9)], "answers")
        expect_equal(connection.ask("EXISTS", "queue"), 0, "nothing is left")
        begun = time.monotonic()
        expect_equal(last.begin().end(), None, "null after a second")
        expect(0.9 < last.ended - begun < 5, "the time that it waited", last.ended - begun)


@case(timeout=60)
def each_command_waits_for_its_type_and_answers_as_without_waiting(env):
    cluster = env.cluster()
    address = cluster.followers()[0].client_address
    commands = [
        (("BRPOP", "l", 0), ("RPUSH", "l", "a", "b"), [b"l", b"b"]),
        (("BLMOVE", "from", "to", "LEFT", "RIGHT", 0), ("RPUSH", "from", "x"), b"x"),
        (("BRPOPLPUSH", "to2", "to", 0), ("RPUSH", "to2", "y"), b"y"),
        (("BLMPOP", 0, 2, "m", "n", "LEFT", "COUNT", 2), ("RPUSH", "n", 1, 2, 3),
         [b"n", [b"1", b"2"]]),
        (("BZPOPMIN", "z", 0), ("ZADD", "z", 2, "two", 1, "one"), [b"z", b"one", b"1"]),
        (("BZPOPMAX", "z2", 0), ("ZADD", "z2", 2, "two", 1, "one"), [b"z2", b"two", b"2"]),
        (("BZMPOP", 0, 1, "z3", "MAX"), ("ZADD", "z3", 2, "two"), [b"z3", [[b"two", b"2"]]]),
    ]
    with resp.Connection(address) as connection:
        for waits, writes, wanted in commands:
            waiter = Waiter(address, *waits).begin()
            connection.ask(*writes)
            expect_equal(waiter.end(), wanted, waits[0])
        connection.ask("SET", "string", "v")
        answer = Waiter(address, "BLPOP", "string", 0).begin().end()
        expect(answer.startswith(b"WRONGTYPE"), "a key of another type", answer)


@case(timeout=60)
def values_of_other_types_do_not_disturb_clients_that_wait(env):
    """As in Redis: only the key that has an element matters, and the destination."""
    cases = [
        (("BLPOP", "a", "b", 0), [("ZADD", "a", 1, "x"), ("RPUSH", "b", 1)], [b"b", b"1"]),
        (("BLPOP", "a", 0), [("SET", "a", "x"), ("DEL", "a"), ("RPUSH", "a", 1)], [b"a", b"1"]),
        (("BRPOP", "a", 0), [("HSET", "a", "x", 1), ("DEL", "a"), ("RPUSH", "a", 1)], [b"a", b"1"]),
        (("BLMPOP", 0, 2, "a", "b", "LEFT"), [("SET", "a", "x"), ("RPUSH", "b", 1)],
         [b"b", [b"1"]]),
        (("BZPOPMIN", "a", "b", 0), [("RPUSH", "a", 1), ("ZADD", "b", 1, "x")], [b"b", b"x", b"1"]),
        (("BZMPOP", 0, 2, "a", "b", "MIN"), [("SET", "a", "x"), ("ZADD", "b", 1, "x")],
         [b"b", [[b"x", b"1"]]]),
        (("BLMOVE", "a", "b", "LEFT", "LEFT", 0),
         [("SET", "a", 1), ("DEL", "a"), ("RPUSH", "a", 1)], b"1"),
        (("XREAD", "BLOCK", 0, "STREAMS", "a", "b", "$", "$"),
         [("SET", "a", "x"), ("XADD", "b", "1-1", "f", "v")], [[b"b", [[b"1-1", [b"f", b"v"]]]]]),
    ]
    cluster = env.cluster()
    for server in (cluster.wait_leader(), cluster.followers()[0]):
        with resp.Connection(server.client_address) as connection:
            for waits, writes, wanted in cases:
                waiter = Waiter(server.client_address, *waits).begin()
                for words in writes:
                    connection.ask(*words)
                expect_equal(waiter.end(), wanted, waits)
                connection.ask("FLUSHALL")
            waiter = Waiter(server.client_address, "BRPOPLPUSH", "a", "b", 0).begin()
            connection.ask("SET", "b", "x")
            connection.ask("RPUSH", "a", 1)
            expect(waiter.end().startswith(b"WRONGTYPE"), "a destination of another type")
            expect_equal(connection.ask("LLEN", "a"), 1, "the element stays")
            connection.ask("FLUSHALL")


@case(timeout=60)
def a_wrong_destination_is_an_error_and_the_next_client_gets_the_element(env):
    """The destination changes its type while the client waits, and again behind the push."""
    cluster = env.cluster()
    addresses = [cluster.wait_settled().client_address, cluster.followers()[0].client_address]
    moves = [("BRPOPLPUSH", "jobs", "to", 0), ("BLMOVE", "jobs", "to", "LEFT", "LEFT", 0)]
    with resp.Connection(addresses[0]) as connection:
        for first, second in (addresses, addresses[::-1], addresses[1:] * 2):
            wrong = [Waiter(first, *words).begin() for words in moves]
            right = Waiter(second, "BLPOP", "jobs", 0).begin()
            answers = connection.pipeline([("SET", "to", "x"), ("RPUSH", "jobs", "job"),
                                           ("DEL", "to", "jobs")])
            expect_equal(answers, [b"OK", 1, 1], "the element is taken behind the push")
            for waiter in wrong:
                expect(waiter.end().startswith(b"WRONGTYPE"), "the error", waiter.answer)
            expect_equal(right.end(), [b"jobs", b"job"], "the next client")


@case(timeout=60)
def a_consumer_hears_that_its_stream_or_group_is_gone(env):
    """With the same words as from Redis 7.0."""
    no_stream = b"UNBLOCKED the stream key no longer exists"
    no_group = b"NOGROUP the consumer group this client was blocked on no longer exists"
    cases = [(("SET", "events", "x"), no_stream), (("DEL", "events"), no_stream),
             (("RENAME", "events", "other"), no_stream), (("FLUSHALL",), no_stream),
             (("PEXPIRE", "events", 20), no_stream),
             (("SORT", "list", "STORE", "events"), no_stream),
             (("XGROUP", "DESTROY", "events", "group"), no_group)]
    cluster = env.cluster()
    address = cluster.followers()[0].client_address
    with resp.Connection(address) as connection:
        for write, wanted in cases:
            connection.ask("RPUSH", "list", 1)
            connection.ask("XGROUP", "CREATE", "events", "group", "$", "MKSTREAM")
            waiter = Waiter(address, "XREADGROUP", "GROUP", "group", "me", "BLOCK", 0, "STREAMS",
                            "events", ">").begin()
            connection.ask(*write)
            expect_equal(waiter.end(), wanted, write)
            connection.ask("FLUSHALL")
        connection.ask("XGROUP", "CREATE", "events", "group", "$", "MKSTREAM")
        waiter = Waiter(address, "XREADGROUP", "GROUP", "group", "me", "BLOCK", 0, "STREAMS",
                        "events", ">").begin()
        connection.pipeline([("DEL", "events"),
                             ("XGROUP", "CREATE", "events", "group", 0, "MKSTREAM")])
        expect_equal(waiter.end(), no_stream, "a stream that is made anew")


@case(timeout=60)
def the_command_after_a_push_finds_its_elements_taken(env):
    cluster = env.cluster()
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    for waits_at, pushes_at in ((leader, leader), (follower, leader), (leader, follower),
                                (follower, follower)):
        with resp.Connection(pushes_at.client_address) as connection:
            waiter = Waiter(waits_at.client_address, "BLPOP", "queue", 0).begin()
            answers = connection.pipeline([("RPUSH", "queue", 1, 2), ("LLEN", "queue"),
                                           ("LPOP", "queue"), ("EXISTS", "queue")])
            expect_equal(answers, [2, 1, b"2", 0], "a pipeline")
            expect_equal(waiter.end(), [b"queue", b"1"], "the element")
            waiter = Waiter(waits_at.client_address, "BLPOP", "queue", 0).begin()
            answers = connection.pipeline([
                ("EVAL", "return redis.call('RPUSH', KEYS[1], 1, 2)", 1, "queue"),
                ("EVAL", "return redis.call('LPOP', KEYS[1])", 1, "queue"), ("EXISTS", "queue")])
            expect_equal(answers, [2, b"2", 0], "a pipeline of scripts")
            expect_equal(waiter.end(), [b"queue", b"1"], "the element")
            waiter = Waiter(waits_at.client_address, "BLMOVE", "queue", "next", "LEFT", "LEFT", 0)
            last = Waiter(waits_at.client_address, "BRPOP", "next", 0).begin()
            waiter.begin()
            expect_equal(connection.ask("RPUSH", "queue", "x"), 1, "as before anybody takes it")
            expect_equal(connection.ask("EXISTS", "queue", "next"), 0, "both were served")
            expect_equal((waiter.end(), last.end()), (b"x", [b"next", b"x"]), "the same element")


REPEATS = 3000
# A blocking request, the request that adds an element for it, and the element in its reply.
REPEATED = [
    (("BLPOP", "none", "jobs", 0), lambda n: ("RPUSH", "jobs", n), lambda reply: reply[1]),
    (("BLMOVE", "jobs", "done", "LEFT", "LEFT", 0), lambda n: ("RPUSH", "jobs", n), bytes),
    (("BZPOPMIN", "scores", 0), lambda n: ("ZADD", "scores", n, n), lambda reply: reply[1]),
    (("XREADGROUP", "GROUP", "group", "me", "COUNT", 1, "BLOCK", 0, "STREAMS", "events", ">"),
     lambda n: ("XADD", "events", "*", "n", n), lambda reply: reply[0][1][0][1][1]),
]


@case(timeout=120)
def repeated_blocking_commands_share_entries_and_still_wait(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    with resp.Connection(leader.client_address, timeout=WAIT_S) as producer:
        producer.ask("XGROUP", "CREATE", "events", "group", 0, "MKSTREAM")
        for server in (leader, cluster.followers()[0]):
            for words, add, element_of in REPEATED:
                producer.pipeline([add(n) for n in range(REPEATS)])
                before = leader.status().last_index
                with resp.Connection(server.client_address, timeout=WAIT_S) as worker:
                    worker.send(resp.encode(*words) * (REPEATS + 20) + resp.encode("PING"))
                    found = [element_of(worker.receive()) for _ in range(REPEATS)]
                    entries = leader.status().last_index - before
                    expect(entries < REPEATS // 10, "few entries", words, entries)
                    expect(worker.is_silent(), "the next command waits", words)
                    for n in range(REPEATS, REPEATS + 20):
                        producer.ask(*add(n))
                        found.append(element_of(worker.receive()))
                    expect_equal(worker.receive(), b"PONG", "the request after them")
                expect_equal(found, [b"%d" % n for n in range(REPEATS + 20)], "the elements")


@case(timeout=60)
def each_of_many_repeated_blocking_commands_waits_for_its_whole_timeout(env):
    with resp.Connection(env.cluster().followers()[0].client_address, timeout=WAIT_S) as connection:
        connection.ask("RPUSH", "jobs", *range(100))
        began = time.monotonic()
        replies = connection.pipeline([("BLPOP", "jobs", 0.1)] * 105 + [("RPUSH", "jobs", "new")])
        expect(time.monotonic() - began >= 0.5, "five timeouts, one after the other")
        expect_equal(replies, [[b"jobs", b"%d" % n] for n in range(100)] + [None] * 5 + [1],
                     "the replies")


@case(timeout=60)
def pipelined_stream_reads_without_block_share_entries(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    with resp.Connection(cluster.followers()[0].client_address, timeout=WAIT_S) as connection:
        connection.ask("XGROUP", "CREATE", "events", "group", 0, "MKSTREAM")
        before = leader.status().last_index
        replies = connection.pipeline([request for n in range(1, REPEATS) for request in (
            ("XREADGROUP", "GROUP", "group", "me", "STREAMS", "events", ">"),
            ("XADD", "events", n, "n", n), ("XREAD", "STREAMS", "events", n - 1))])
        expect(leader.status().last_index - before < REPEATS // 10, "few entries")
    added = [[[b"events", [[b"%d-0" % n, [b"n", b"%d" % n]]]]] for n in range(1, REPEATS)]
    expect_equal(replies[0::3], [None] + added[:-1], "the replies to XREADGROUP")
    expect_equal(replies[2::3], added, "the replies to XREAD")


@case(timeout=60)
def a_client_that_loses_its_rights_gets_no_element(env):
    cluster = env.cluster()
    commands = [(("BLPOP", "queue", 0), ("RPUSH", "queue", "secret")),
                (("BZPOPMIN", "scores", 0), ("ZADD", "scores", 1, "secret")),
                (("XREAD", "BLOCK", 0, "STREAMS", "events", "$"),
                 ("XADD", "events", "*", "secret", 1))]
    for server in (cluster.wait_leader(), cluster.followers()[0]):
        with resp.Connection(cluster.wait_leader().client_address) as admin:
            for number, (waits, write) in enumerate(commands):
                name = "guest%d-%d" % (server.id, number)
                admin.ask("ACL", "SETUSER", name, "on", ">word", "~*", "+@all")
                waiter = Waiter(server.client_address, *waits)
                expect_equal(waiter.connection.ask("AUTH", name, "word"), b"OK", "login")
                waiter.begin()
                admin.ask("ACL", "SETUSER", name, "resetkeys", "~public:*")
                admin.ask(*write)
                expect(waiter.end().startswith(b"NOPERM"), waits, waiter.answer)
                admin.ask("FLUSHALL")


@case(timeout=60)
def a_push_without_effect_leaves_clients_waiting_in_their_order(env):
    """The leader offers an element before it knows the outcome of the push."""
    cluster = env.cluster()
    leader, follower = cluster.wait_leader().client_address, cluster.followers()[0].client_address
    for first, second in ((leader, follower), (follower, leader)):
        waiters = [Waiter(address, "BLPOP", "queue", 0).begin() for address in (first, second)]
        with resp.Connection(leader) as connection:
            replies = connection.pipeline([("WATCH", "guard"), ("INCR", "guard"), ("MULTI",),
                                           ("RPUSH", "queue", "x", "y"), ("EXEC",)])
            expect_equal(replies[-1], None, "the transaction is aborted")
            for waiter, job in zip(waiters, (b"a", b"b")):
                expect_equal(connection.ask("RPUSH", "queue", job), 1, "the push")
                expect_equal(waiter.end(), [b"queue", job], "the job")


@case(timeout=60)
def a_long_pipeline_continues_in_order_after_it_has_served_clients(env):
    cluster = env.cluster()
    address = cluster.followers()[0].client_address
    waiters = [Waiter(address, "BLPOP", "queue", 0).begin() for _ in range(2)]
    with resp.Connection(address, timeout=WAIT_S) as connection:
        replies = connection.pipeline([("RPUSH", "queue", number) for number in range(4000)])
        expect_equal(replies, [1, 1, *range(1, 3999)], "the lengths")
        expect_equal([waiter.end()[1] for waiter in waiters], [b"0", b"1"], "the first jobs")
        expect_equal(connection.ask("LRANGE", "queue", 0, -1),
                     [b"%d" % number for number in range(2, 4000)], "the other jobs")


@case(timeout=60)
def a_transaction_that_pushes_and_revokes_gives_no_element(env):
    cluster = env.cluster()
    for server in (cluster.wait_leader(), cluster.followers()[0]):
        with resp.Connection(cluster.wait_leader().client_address) as admin:
            name = "guest%d" % server.id
            admin.ask("ACL", "SETUSER", name, "on", ">word", "~*", "+@all")
            waiter = Waiter(server.client_address, "BLPOP", name, 0)
            expect_equal(waiter.connection.ask("AUTH", name, "word"), b"OK", "login")
            waiter.begin()
            replies = admin.pipeline([("MULTI",), ("RPUSH", name, "secret"),
                                      ("ACL", "SETUSER", name, "resetkeys"), ("EXEC",)])
            expect_equal(replies[-1], [1, b"OK"], "the transaction")
            expect(waiter.end().startswith(b"NOPERM"), "the client is refused", waiter.answer)
            expect_equal(admin.ask("LLEN", name), 1, "the element stays")


@case(timeout=60)
def info_and_client_list_show_who_waits(env):
    cluster = env.cluster()
    for server in cluster.servers:
        waiters = [Waiter(server.client_address, "BLPOP", "queue", 0).begin(),
                   Waiter(server.client_address, "XREAD", "BLOCK", 0, "STREAMS", "s", "$").begin()]
        with resp.Connection(server.client_address) as connection:
            expect(b"blocked_clients:2\r\n" in connection.ask("INFO", "clients"), "two wait")
            lines = connection.ask("CLIENT", "LIST").splitlines()
            expect_equal(sorted(line.split(b" cmd=")[1].split()[0] for line in lines
                                if b" flags=b " in line), [b"blpop", b"xread"], "who waits")
        for waiter in waiters:
            waiter.give_up()


@case(timeout=60)
def a_blocking_command_can_have_a_megabyte_of_keys(env):
    keys = [b"%0100d" % number for number in range(10000)]
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as client:
        expect_equal(client.ask("BLPOP", *keys, 0.1), None, "within the limit")
        expect(b"arguments of a blocking command" in client.ask("BLPOP", *keys * 2, 0), "above it")


@case()
def wrong_arguments_are_an_error_at_once(env):
    cluster = env.cluster()
    for server in cluster.servers:
        with resp.Connection(server.client_address, timeout=WAIT_S) as connection:
            for words in (("BLMPOP", 0, 1, "l", "LEFT", "COUNT"), ("BLMPOP", 0, 1, "l", "MIN"),
                          ("BZMPOP", 0, 2, "z", "MIN"), ("BLMOVE", "l", "m", "LEFT", "UP", 0),
                          ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", "x", ">")):
                answer = connection.ask(*words)
                expect(isinstance(answer, resp.Error) and answer.code == "ERR", words, answer)


@case(timeout=60)
def a_client_that_is_gone_takes_no_element(env):
    cluster = env.cluster()
    gone = [Waiter(server.client_address, "BLPOP", "queue", 0).begin()
            for server in cluster.servers]
    for waiter in gone:
        waiter.give_up()
    before = cluster.wait_settled().status().applied
    time.sleep(1)
    expect_equal(cluster.wait_equal()[0].applied, before, "entries while nobody is served")
    with resp.Connection(cluster.client_addresses[2]) as connection:
        connection.ask("RPUSH", "queue", "a")
        expect_equal(connection.ask("LRANGE", "queue", 0, -1), [b"a"], "it is still there")


class Worker(threading.Thread):
    """Takes jobs until there is one with the name "end"."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address = address
        self.jobs = []
        self.unknown = 0
        self.start()

    def run(self):
        with resp.Connection(self.address, timeout=60) as connection:
            while True:
                answer = connection.ask("BLPOP", "jobs", 2)
                if isinstance(answer, resp.Error):
                    self.unknown += answer.code == "UNKNOWN"
                elif answer is not None and answer[1] == b"end":
                    return
                elif answer is not None:
                    self.jobs.append(answer[1])


@case(timeout=60)
def the_shortest_wait_finds_what_is_there(env):
    cluster = env.cluster()
    for server in cluster.servers:
        with resp.Connection(server.client_address) as connection:
            connection.ask("XGROUP", "CREATE", "events", "group%d" % server.id, 0, "MKSTREAM")
            read = ("XREADGROUP", "GROUP", "group%d" % server.id, "consumer", "BLOCK", 1, "STREAMS",
                    "events", ">")
            for number in range(30):
                connection.ask("RPUSH", "queue", number)
                expect_equal(connection.ask("BLPOP", "queue", "0.001"),
                             [b"queue", b"%d" % number], "element")
                connection.ask("XADD", "events", "*", "number", number)
                expect(connection.ask(*read) is not None, "entry", number)


@case(timeout=60)
def a_client_that_ends_its_requests_while_it_waits_gets_no_error(env):
    server = env.cluster(size=1).servers[0]
    for words in (("BLPOP", "queue", 0), ("XREAD", "BLOCK", 0, "STREAMS", "events", "$")):
        waiter = Waiter(server.client_address, *words).begin()
        waiter.connection.socket.shutdown(socket.SHUT_WR)
        expect_equal(waiter.end(), None, "answer to %s" % words[0])
    expect(b"errorstat" not in resp.ask(server.client_address, "INFO", "errorstats"), "no error")


@case(timeout=60)
def a_server_that_hangs_takes_no_elements(env):
    """Nor does it keep those of other servers' clients."""
    cluster = env.cluster()
    hangs, other = cluster.followers()
    lost = [Waiter(hangs.client_address, "BLPOP", "queue", 0).begin() for _ in range(5)]
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        hangs.pause()
        waiter = Waiter(other.client_address, "BLPOP", "queue", 0).begin()
        for number in range(5):
            expect_equal(connection.ask("RPUSH", "queue", number) > 0, True, "push")
        expect_equal(waiter.end(), [b"queue", b"0"], "a client that has waited less")
        hangs.kill()
        expect_equal(connection.ask("LRANGE", "queue", 0, -1), [b"1", b"2", b"3", b"4"], "the rest")
    for waiter in lost:
        expect_equal(waiter.end(), None, "a client of the server that hung")


@case(timeout=60)
def the_message_of_a_script_does_not_overtake_the_reply_to_an_earlier_one(env):
    """The earlier script pushes an element, and its reply waits for a server that hangs."""
    cluster = env.cluster()
    address, hangs = cluster.wait_leader().client_address, cluster.followers()[0]
    waiter = Waiter(hangs.client_address, "BLPOP", "queue", 0).begin()
    with resp.Connection(address) as subscriber, resp.Connection(address) as earlier:
        subscriber.ask("SUBSCRIBE", "news")
        hangs.pause()
        earlier.send(resp.encode("EVAL", "return redis.call('RPUSH', KEYS[1], 'job')", 1, "queue"))
        wait_until(lambda: resp.ask(address, "EXISTS", "queue"), WAIT_S, "the element is stored")
        resp.ask(address, "EVAL", "return redis.call('PUBLISH', 'news', 'later')", 0)
        expect_equal(subscriber.receive()[2], b"later", "the message")
        expect_equal(earlier.receive(0.1), 1, "the reply to the earlier script")
    hangs.kill()
    waiter.end()


@case(timeout=60)
def a_server_that_stops_takes_no_elements(env):
    cluster = env.cluster()
    server = cluster.followers()[0]
    waiter = Waiter(server.client_address, "BLPOP", "queue", 0).begin()
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        server.pause()
        connection.ask("RPUSH", "queue", "job")
        server.process.terminate()
        server.resume()
        server.wait()
        answer = waiter.end()
        expect(answer == [b"queue", b"job"] or connection.ask("LLEN", "queue") == 1, "job", answer)


@case()
def a_short_wait_has_the_answer_of_its_key_on_a_busy_server(env):
    server, = env.cluster(size=1).servers
    done = threading.Event()

    def keep_busy():
        with resp.Connection(server.client_address) as connection:
            connection.ask("SADD", "members", *range(20000))
            while not done.is_set():
                connection.ask("SDIFF", "members", "none")

    busy = threading.Thread(target=keep_busy)
    busy.start()
    with resp.Connection(server.client_address) as client:
        client.ask("SET", "text", "1")
        answers = {bytes(client.ask("BLPOP", "text", "0.001") or b"nothing") for _ in range(200)}
    done.set()
    busy.join()
    expect([answer for answer in answers if answer.startswith(b"WRONGTYPE")] == list(answers),
           "only errors", answers)


@case(timeout=60)
def without_a_majority_nobody_is_told_that_there_is_nothing(env):
    cluster = env.cluster()
    server = cluster.followers()[0]
    with resp.Connection(server.client_address, timeout=WAIT_S) as connection:
        connection.ask("RPUSH", "queue", "job")
        connection.ask("XADD", "events", "1-1", "f", "v")
        patient = Waiter(server.client_address, "BLPOP", "other", WAIT_S).begin()
        others = [other for other in cluster.servers if other is not server]
        for other in others:
            other.kill()
        for words in (("BLPOP", "queue", 1), ("BLMOVE", "queue", "next", "LEFT", "LEFT", 1),
                      ("XREAD", "BLOCK", 500, "STREAMS", "events", "0"), ("BLPOP", "other", 1)):
            answer = connection.ask(*words)
            expect(isinstance(answer, resp.Error) and answer.code in ("CLUSTERDOWN", "UNKNOWN"),
                   words, answer)
        for other in others:
            other.start()
        cluster.wait_leader()
        expect_equal(connection.ask("RPUSH", "other", "late"), 1, "push")
        expect_equal(patient.end(), [b"other", b"late"], "a client that waited all the time")


@case(timeout=120)
def no_job_is_lost_or_done_twice_when_leaders_die(env):
    """The workers ask a server that lives on; the leaders that die are other ones."""
    cluster = env.cluster(size=5)
    stays = cluster.followers()[0]
    workers = [Worker(stays.client_address) for _ in range(4)]
    pushed = 0
    uncertain = set()
    with resp.Connection(stays.client_address, timeout=60) as connection:
        for _ in range(4):
            leader = cluster.wait_leader()
            until = time.monotonic() + 1.5
            while time.monotonic() < until:
                answer = connection.ask("RPUSH", "jobs", pushed)
                if isinstance(answer, resp.Error):
                    uncertain.add(b"%d" % pushed)
                pushed += 1
            if leader is not stays:
                leader.kill()
                cluster.wait_leader()
                leader.start()
        wait_until(lambda: connection.ask("LLEN", "jobs") == 0, 20, "all jobs are taken")
        for _ in workers:
            connection.ask("RPUSH", "jobs", "end")
    for worker in workers:
        worker.join(20)
        expect(not worker.is_alive(), "the worker has ended")
    done = [job for worker in workers for job in worker.jobs]
    expect_equal(len(done), len(set(done)), "no job was done twice")
    lost = {b"%d" % number for number in range(pushed)} - set(done) - uncertain
    print("# %d jobs, %d with an uncertain push, %d answers unknown"
          % (pushed, len(uncertain), sum(worker.unknown for worker in workers)))
    expect(len(lost) <= sum(worker.unknown for worker in workers), "no job was lost", lost)
    cluster.wait_equal()


if __name__ == "__main__":
    run()
