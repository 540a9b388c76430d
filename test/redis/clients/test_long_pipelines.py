"""Long pipelines and transactions, from clients that send everything before they read."""

import contextlib
import os
import re
import select
import socket
import ssl
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import Environment, Server
from tap import case, expect, expect_equal, release_of, run, wait_until

import redis

MIB = 1024 * 1024
KEY = b"k" * 2000
VALUE = b"v" * 3000
COUNT = 12000  # Both the requests and the replies exceed all socket buffers.
GETS = resp.encode("GET", KEY) * COUNT


def connect(server: Server, tls: ssl.SSLContext | None = None) -> resp.Connection:
    client = resp.Connection(server.client_address, timeout=60, tls=tls)
    expect_equal(client.ask("SET", KEY, VALUE), b"OK")
    return client


def expect_values(client: resp.Connection) -> None:
    expect(all(client.receive() == VALUE for _ in range(COUNT)), "the replies to GET")


def buffered(server: Server) -> int:
    clients = resp.ask(server.client_address, "CLIENT", "LIST")
    return sum(map(int, re.findall(rb" qbuf=(\d+)", clients)))


@case(timeout=120)
def redis_py_sends_a_long_pipeline_to_a_follower(env: Environment) -> None:
    cluster = env.cluster()
    cluster.wait_settled()
    with redis.Redis.from_url("redis://" + cluster.followers()[0].client_address) as client:
        pipeline = client.pipeline(transaction=False).set(KEY, VALUE)
        for _ in range(COUNT):
            pipeline.get(KEY)
        expect(pipeline.execute() == [True] + [VALUE] * COUNT, "the replies")


@case(timeout=120)
def large_values_and_transactions_work_in_a_long_pipeline_with_tls(env: Environment) -> None:
    folder = os.path.join(env.folder, "certs")
    env.run("cert", "--dir", folder)
    own, root = os.path.join(folder, "server-127.0.0.1"), os.path.join(folder, "ca.pem")
    server = env.cluster(size=1, arguments=["--tls", "allow", "--tls-ca", root, "--tls-cert",
                                            own + ".pem", "--tls-key", own + "-key.pem"])
    large = os.urandom(12 * MIB)
    with connect(server.wait_settled(), ssl.create_default_context(cafile=root)) as client:
        replies = client.pipeline([
            ("SET", "a", large), ("GET", "a"), ("SET", "b", large), ("PUBLISH", "c", large),
            ("MULTI",), *[("INCR", "n")] * COUNT, ("EXEC",), ("GET", "b")])
    expect(replies[:4] == [b"OK", large, b"OK", 0], "the large values")
    expect(replies[-2:] == [list(range(1, COUNT + 1)), large], "the replies after them")


@case(timeout=120)
def buffered_requests_are_executed_after_the_client_has_closed_its_side(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    with connect(server) as client:
        client.send(GETS + resp.encode("INCR", "n"))
        client.socket.shutdown(socket.SHUT_WR)
        expect_equal(resp.ask(server.client_address, "INCR", "n"), 1, "another client is served")
        time.sleep(1)  # The server reads ahead up to the end of the stream.
        expect_values(client)
        expect_equal(client.receive(), 2, "the last reply")
        expect(client.is_closed(), "the server closes the connection")


@case(timeout=120)
def a_long_pipeline_can_follow_a_streamed_reply(env: Environment) -> None:
    elements = [bytes(MIB // 2)] * 30
    with connect(env.cluster(size=1).wait_settled()) as client:
        client.pipeline([("RPUSH", "list", element) for element in elements])
        client.send(b"MULTI\r\nLRANGE list 0 -1\r\nDEL list\r\nEXEC\r\n" + GETS)
        expect([client.receive() for _ in range(4)][-1] == [elements, 1], "the list")
        expect_values(client)


@case(timeout=120)
def requests_after_quit_do_not_block_the_client(env: Environment) -> None:
    with connect(env.cluster(size=1).wait_settled()) as client:
        client.ask("SET", "k", VALUE)
        client.send(resp.encode("MGET", *["k"] * 6000) + resp.encode("QUIT") + GETS)
        expect(client.socket.recv(1) == b"*", "the reply begins")


@case(timeout=120, alone=True)
def a_client_that_reads_gets_backpressure(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    with connect(server) as client:
        requests, sent, received = memoryview(GETS), 0, 0
        while received < 60 * MIB:
            client.socket.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                sent += client.socket.send(requests[sent % len(GETS):])
            client.socket.settimeout(60)
            received += len(client.socket.recv(64 * 1024))
            time.sleep(0.001)
        expect(buffered(server) < 16 * MIB, "buffered bytes:", buffered(server))


@case(timeout=120)
def a_backlog_of_writes_does_not_hold_up_ping_and_info(env: Environment) -> None:
    cluster = env.cluster(arguments=["--memory-max", "64M"], binary=release_of(env))
    leader = cluster.wait_settled()
    followers = cluster.followers()
    with contextlib.ExitStack() as stack:
        operator, small, *writers = [stack.enter_context(connect(leader)) for _ in range(22)]
        for follower in followers:
            follower.pause()
        for writer in writers:  # The node takes 1/80 of its memory.
            writer.send(resp.encode("SET", "k", bytes(MIB // 10)))
        wait_until(lambda: re.search(rb" qbuf=\d{5}", operator.ask("CLIENT", "LIST")), 5,
                   "some writers are held back")
        small.send(resp.encode("INCR", "n"))
        for _ in range(3):
            pong, info = operator.pipeline([("PING",), ("INFO", "raft")])
            expect(pong == b"PONG" and b"raft_term" in info, "the replies", pong, info)
        expect_equal(select.select([one.socket for one in (small, *writers)], [], [], 0)[0], [],
                     "writers that have a reply")
        for follower in followers:
            follower.resume()
        expect_equal(small.receive(), 1, "the small write")
        expect_equal({writer.receive() for writer in writers}, {b"OK"}, "the large writes")


@case(timeout=120)
def administrative_commands_of_many_clients_do_not_block_the_server(env: Environment) -> None:
    server = env.cluster(size=1, binary=release_of(env)).wait_settled()
    alone, queued = b"COMMAND DOCS\r\n", b"MULTI\r\nCOMMAND DOCS\r\nEXEC\r\n"
    with contextlib.ExitStack() as stack:
        probe, *others = [stack.enter_context(connect(server)) for _ in range(201)]
        server.pause()  # All requests arrive together.
        for number, client in enumerate(others):
            client.send((alone if number % 2 else queued) + b"SUBSCRIBE done\r\n")
        probe.send(b"KEYS none\r\n" * 5 + b"PUBSUB NUMSUB done\r\n")  # Each KEYS takes a turn.
        server.resume()
        done = [probe.receive() for _ in range(6)][-1][1]
        expect(done < len(others) // 2, "the probe does not wait for most others", done)
        wait_until(lambda: probe.ask("PUBSUB", "NUMSUB", "done")[1] == len(others), 60,
                   "every client is served")


@case(timeout=120)
def a_pipeline_that_exceeds_memory_is_disconnected_with_a_warning(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--memory-max", "128M"],
                         binary=release_of(env)).wait_settled()
    with connect(server) as client:
        client.send(GETS)
        expect_values(client)
        with contextlib.suppress(resp.Closed):
            for _ in range(10):
                client.send(GETS)
                expect_equal(resp.ask(server.client_address, "SET", "other", 1), b"OK")
            expect(False, "the server has buffered more than its memory limit")
    wait_until(lambda: "requests and unread replies" in server.log(), 10, "the warning")
    expect_equal(resp.ask(server.client_address, "SET", "other", 1), b"OK")


@case(timeout=120)
def a_transaction_checks_100000_watched_keys(env: Environment) -> None:
    cluster = env.cluster(binary=release_of(env))
    cluster.wait_settled()
    watch = ("WATCH", *["account:%016d" % number for number in range(100000)])
    with connect(cluster.followers()[0]) as client:
        for write in (("INCR", "n"), ("EVAL", "return redis.call('INCR', 'm')", 0)):
            transaction = [("MULTI",), write, ("EXEC",)]
            replies = client.pipeline([watch, ("INCR", watch[50000]), *transaction])
            expect_equal((replies[0], replies[-1]), (b"OK", None), "after a change")
            expect_equal(client.pipeline([watch, *transaction])[-1], [1], "without a change")


@case(timeout=120)
def a_transaction_can_have_many_keyless_commands(env: Environment) -> None:
    requests, wanted = [], []
    for number in range(5000):
        requests += [("SELECT", number % 2), ("INCR", "n"), ("PING",), ("ECHO", KEY[:700]),
                     ("PUBLISH", "c", number), ("CLIENT", "SETNAME", "name")]
        wanted += [b"OK", number // 2 + 1, b"PONG", KEY[:700], 0, b"OK"]
    with connect(env.cluster(size=1).wait_settled()) as client:
        expect(client.pipeline([("MULTI",), *requests, ("EXEC",)])[-1] == wanted, "the replies")


run()
