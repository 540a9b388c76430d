"""Messages of up to 64 MiB: delivery, order, output limits and memory."""

import os
import random
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from certificates import Authority
from cluster import Environment
from subscribers import Subscriber, connected, wait_connected
from control_group import Limited, case_under_each_limit, limited_binary
from tap import case, expect, expect_equal, run, wait_until

MIB = 1024 * 1024
PUBLISH_KEY = "return redis.call('PUBLISH', 'c', redis.call('GET', KEYS[1]))"


def text_of(size: int) -> bytes:
    """Returns random bytes whose period does not divide the size of a part."""
    return (random.randbytes(100003) * (size // 100003 + 1))[:size]


def subscriber_count(client: resp.Connection) -> int:
    return client.ask("PUBSUB", "NUMSUB", "c")[1]


def client_memory(client: resp.Connection) -> int:
    lines = client.ask("INFO", "memory").decode().split()
    return next(int(line.split(":")[1]) for line in lines if line.startswith("mem_clients_normal"))


@case(timeout=90, alone=True)
def the_largest_message_reaches_every_server_and_a_larger_one_is_refused(env: Environment) -> None:
    cluster = connected(env)
    text = text_of(64 * MIB)
    term = cluster.wait_leader().status().term
    subscribers = [Subscriber(server, "c", protocol=2 + number % 2)
                   for number, server in enumerate(cluster.servers)]
    with resp.Connection(cluster.wait_leader().client_address, 30.0) as client:
        expect_equal(client.pipeline([("PUBLISH", "c", text), ("PUBLISH", "c", "after")]), [3, 3],
                     "receivers")
        for subscriber in subscribers:
            expect(subscriber.messages(2) == [text, b"after"], "both messages, in order")
            subscriber.close()
        replies = client.pipeline([("MULTI",), ("SPUBLISH", "c", text + b"x"), ("EXEC",)])
        expect(b"at most 67108864 bytes" in replies[1] and b"EXECABORT" in replies[2], replies)
    expect_equal(cluster.wait_leader().status().term, term, "the term")


@case(timeout=90)
def large_and_small_messages_keep_their_order_in_transactions_and_scripts(env: Environment) -> None:
    cluster = connected(env)
    one, other = cluster.followers()
    text = text_of(12 * MIB)
    with resp.Connection(one.client_address, 30.0) as client, \
            Subscriber(other, "c*", command="PSUBSCRIBE") as subscriber, \
            Subscriber(other, "s", command="SSUBSCRIBE") as shard:
        replies = client.pipeline([
            ("MULTI",), ("SETEX", "large", 600, text), ("PUBLISH", "c", text), ("SET", "small", 1),
            ("PUBLISH", "c", "small"), ("SPUBLISH", "s", text), ("EXEC",)])
        expect_equal(replies[-1], [b"OK", 1, b"OK", 1, 1], "the transaction")
        expect(subscriber.messages(2) == [text, b"small"], "the messages of the transaction")
        expect(shard.messages(1) == [text], "the message of the shard channel")
        for key in ("large", "small") * 2:
            expect_equal(client.ask("EVAL", PUBLISH_KEY, 1, key), 1, "receivers of the script")
        expect(subscriber.messages(4) == [text, b"1"] * 2, "the log does not overtake parts")
    with Subscriber(one, "own", protocol=3) as client:
        client.send(b"".join(resp.encode(*words) for words in (
            ("MULTI",), ("PUBLISH", "own", text), ("PING",), ("EXEC",))))
        replies = [client.receive() for _ in range(5)]
        expect_equal(replies[3], [1, b"PONG"], "the reply comes first")
        expect(replies[4][-1] == text, "a subscriber gets its own message")


@case(timeout=60)
def only_a_subscriber_that_does_not_read_breaks_the_output_limit(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()
    text = text_of(16 * MIB)
    with resp.Connection(server.client_address, 30.0) as client, ThreadPoolExecutor() as pool, \
            Subscriber(server, "c") as reading, Subscriber(server, "c"):
        client.ask("CONFIG", "SET", "client-output-buffer-limit", "pubsub 1mb 0 0")
        heard = pool.submit(reading.messages, 3)
        expect_equal(client.pipeline([("PUBLISH", "c", text)] * 2)[0], 2, "receivers")
        wait_until(lambda: subscriber_count(client) < 2, 20, "a subscriber is disconnected")
        expect_equal(client.ask("PUBLISH", "c", "last"), 1, "receivers")
        expect(heard.result() == [text, text, b"last"], "the one that reads gets everything")
    expect("is not reading" in server.log(), "the log gives the reason")


@case(timeout=60)
def subscribers_share_one_copy_which_counts_as_client_memory(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()
    subscribers = [Subscriber(server, "c", protocol=2 + number % 2) for number in range(10)]
    subscribers += [Subscriber(server, "c" + "*" * number, command="PSUBSCRIBE")
                    for number in range(10)]
    with resp.Connection(server.client_address, 30.0) as client:
        expect_equal(client.ask("PUBLISH", "c", text_of(40 * MIB)), 20, "receivers")
        size = client_memory(client)
        expect(39 * MIB < size < 45 * MIB, "the memory of clients", size)
        for subscriber in subscribers:
            subscriber.close()
        wait_until(lambda: client_memory(client) < MIB, 10, "the message is freed")


@case_under_each_limit(timeout=60)
def a_message_that_is_not_published_is_freed_and_leaves_the_connection_usable(
        limited: Limited) -> None:
    server = limited(144, size=1).wait_settled()
    first, second = text_of(3 * MIB), text_of(3 * MIB)
    with resp.Connection(server.client_address, 30.0) as client, \
            Subscriber(server, "c") as subscriber:
        replies = client.pipeline([
            ("PUBLISH", "c", b"x" * (40 * MIB)),
            ("MULTI",), ("PUBLISH", "c", first), ("DISCARD",),
            ("WATCH", "k"), ("SET", "k", 1), ("MULTI",), ("PUBLISH", "c", first), ("EXEC",),
            ("MULTI",), ("PUBLISH", "c", second), ("PUBLISH", "c", first), ("EXEC",)])
        expect(b"publish fewer or smaller messages" in replies[0], "the error", replies[0])
        expect_equal([replies[8], replies[-1]], [None, [1, 1]], "the transactions")
        expect(subscriber.messages(2) == [second, first], "only the last one publishes")
        with resp.Connection(server.client_address) as leaving:
            leaving.send(resp.encode("PUBLISH", "c", first)[:-100])
        wait_until(lambda: client_memory(client) < MIB, 10, "all messages are freed")


@case(timeout=60)
def a_server_without_memory_for_a_message_disconnects_only_its_subscribers(
        env: Environment) -> None:
    cluster = env.cluster(size=2, start=False)
    large, small = cluster.servers
    small.binary = limited_binary(env, 64)
    cluster.start()
    wait_connected(cluster)
    with resp.Connection(large.client_address, 30.0) as client, \
            resp.Connection(small.client_address, 30.0) as observer, \
            Subscriber(small, "c") as subscriber, Subscriber(small, "other") as other:
        text = text_of(3 * MIB)
        client.ask("PUBLISH", "c", text)
        expect(subscriber.messages(1) == [text], "a message that fits")
        client.ask("PUBLISH", "c", text_of(64 * MIB))
        wait_until(lambda: subscriber_count(observer) == 0, 10, "the subscriber is disconnected")
        client.ask("PUBLISH", "other", "after")
        expect_equal(other.messages(1), [b"after"], "another channel")


@case(timeout=60)
def a_large_message_is_delivered_over_tls(env: Environment) -> None:
    authority = Authority(env.folder)
    cluster = env.cluster(size=2, arguments=[
        "--tls=allow", "--tls-ca", authority.path, "--tls-cert", authority.sign("server")])
    wait_connected(cluster)
    tls = ssl.create_default_context(cafile=authority.path)
    text = text_of(10 * MIB)
    with Subscriber(cluster.servers[0], "c", tls=tls) as subscriber, \
            resp.Connection(cluster.servers[1].client_address, tls=tls) as client:
        expect_equal(client.ask("PUBLISH", "c", text), 1, "receivers")
        expect(subscriber.messages(1) == [text], "the message")


run()
