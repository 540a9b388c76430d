"""Publish/subscribe: a message reaches the subscribers of every server, in order."""

import os
import random
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import differential
import resp
from cluster import HOST
from subscribers import Subscriber, connected, publish, wait_connected
from control_group import Limited, case_under_each_limit
from tap import case, expect, expect_equal, run, wait_until

import redis


@case(timeout=30)
def a_message_reaches_and_counts_the_subscribers_of_every_server(env):
    cluster = connected(env)
    subscribers = [Subscriber(server, "news", "other", protocol=protocol)
                   for server in cluster.servers for protocol in (2, 3)]
    for server in cluster.servers:
        expect_equal(publish(server, "news", "from %d" % server.id), 6, "count")
        expect_equal(publish(server, "nobody", "x"), 0, "without subscribers")
    for subscriber in subscribers:
        expect_equal(sorted(subscriber.messages(3)), [b"from 1", b"from 2", b"from 3"], "messages")
    for server in cluster.servers:
        with resp.Connection(server.client_address) as connection:
            names = connection.ask("PUBSUB", "CHANNELS")
            expect_equal(sorted(names), [b"news", b"other"], "names")
            expect_equal(connection.ask("PUBSUB", "NUMSUB", "news", "nobody"),
                         [b"news", 6, b"nobody", 0], "numbers")
    subscribers.pop().close()
    expect_equal(subscribers.pop().ask("UNSUBSCRIBE", "news"), [b"unsubscribe", b"news", 1], "less")
    for server in cluster.servers:
        wait_until(lambda to=server: publish(to, "news", "x") == 4, 5, "two have left")


@case(timeout=60)
def whoever_publishes_after_the_confirmation_reaches_the_subscriber(env):
    cluster = connected(env)
    publishers = [resp.Connection(server.client_address) for server in cluster.servers]
    for number in range(200):
        channel = "c%d" % number
        with Subscriber(cluster.servers[number % 3], channel) as subscriber:
            found = [publisher.ask("PUBLISH", channel, "x") for publisher in publishers]
            expect_equal(found, [1, 1, 1], "counts of round %d" % number)
            expect_equal(subscriber.messages(3), [b"x"] * 3, "messages")
    wait_until(lambda: publishers[0].ask("PUBSUB", "CHANNELS") == [], 5, "nothing is left")


@case(timeout=30)
def a_subscription_takes_effect_while_an_earlier_one_awaits_a_stalled_server(env):
    """Celery awaits no confirmation. A PUBLISH that overtakes its SUBSCRIBE makes it hang."""
    cluster = connected(env)
    server, stalled = cluster.wait_leader(), cluster.followers()[0]
    with resp.Connection(server.client_address) as subscriber:
        stalled.pause()
        subscriber.send(resp.encode("SUBSCRIBE", "a") + resp.encode("SUBSCRIBE", "b"))
        for request in ["UNSUBSCRIBE", "a"], ["SUBSCRIBE"], ["SUBSCRIBE", "c"], ["PING"]:
            subscriber.send(resp.encode(*request))
        wait_until(lambda: publish(server, "c", "early") == 1, 5, "the last subscription")
        expect(subscriber.is_silent(0.01), "it has waited for the first confirmation")
        replies = [subscriber.receive() for _ in range(7)]
        stalled.resume()
    expect(isinstance(replies.pop(3), resp.Error), "the invalid request", replies)
    expect_equal(replies, [[b"subscribe", b"a", 1], [b"subscribe", b"b", 2],
                           [b"unsubscribe", b"a", 1], [b"subscribe", b"c", 2],
                           [b"message", b"c", b"early"], [b"pong", b""]])


@case(timeout=30)
def each_pipelined_confirmation_means_that_all_servers_know(env):
    cluster = connected(env)
    with resp.Connection(cluster.servers[0].client_address) as subscriber, \
            resp.Connection(cluster.servers[1].client_address) as other:
        subscriber.send(b"".join(resp.encode("SUBSCRIBE", number) for number in range(500)))
        for number in range(500):
            expect_equal(subscriber.receive(), [b"subscribe", b"%d" % number, number + 1])
            expect_equal(other.ask("PUBSUB", "NUMSUB", number)[1], 1, "subscribers elsewhere")


@case(timeout=30)
def patterns_and_shard_channels_have_their_own_messages(env):
    cluster = connected(env)
    one, other, third = cluster.servers
    with Subscriber(one, "a*", "?b", "[", command="PSUBSCRIBE") as patterns, \
            Subscriber(other, "ab", command="SSUBSCRIBE") as shard, \
            Subscriber(third, "ab") as plain, resp.Connection(third.client_address) as publisher:
        expect_equal(publisher.ask("PUBLISH", "ab", "1"), 3, "both patterns and the channel")
        expect_equal(publisher.ask("SPUBLISH", "ab", "2"), 1, "only the shard channel")
        expect_equal(publisher.ask("PUBLISH", "xab", "3"), 0, "none")
        expect_equal([patterns.receive(), patterns.receive()],
                     [[b"pmessage", b"a*", b"ab", b"1"], [b"pmessage", b"?b", b"ab", b"1"]], "both")
        expect_equal(shard.receive(), [b"smessage", b"ab", b"2"], "shard")
        expect_equal(plain.receive(), [b"message", b"ab", b"1"], "plain")
        expect_equal(publisher.ask("PUBSUB", "NUMPAT"), 3, "patterns")
        expect_equal(publisher.ask("PUBSUB", "SHARDCHANNELS", "a*"), [b"ab"], "shard channels")
        expect_equal(publisher.ask("PUBSUB", "SHARDNUMSUB", "ab"), [b"ab", 1], "shard numbers")
        expect(patterns.is_silent() and shard.is_silent() and plain.is_silent(), "nothing more")


TRANSCRIPTS = [
    """UNSUBSCRIBE | UNSUBSCRIBE a b | PUNSUBSCRIBE | SUNSUBSCRIBE | SUBSCRIBE a b a
    PSUBSCRIBE a* b | SSUBSCRIBE x | PING | PING hi | PING a b | GET a | FOO | MULTI | EXEC | EXEC x
    WATCH a | HELLO 3 | PUBLISH a x | PUBSUB CHANNELS | SUNSUBSCRIBE | UNSUBSCRIBE b | UNSUBSCRIBE a
    GET | PUNSUBSCRIBE a* | GET a | PUNSUBSCRIBE | GET a | PING | SUBSCRIBE a | RESET | GET a
    SSUBSCRIBE x | GET a | SUNSUBSCRIBE y | SUBSCRIBE | PSUBSCRIBE | SSUBSCRIBE | PUBLISH a
    SUNSUBSCRIBE | PUBLISH a | SPUBLISH a | PUBSUB | PUBSUB FOO | PUBSUB NUMPAT x
    PUBSUB CHANNELS a b | PUBSUB NUMSUB | PUBSUB SHARDCHANNELS a b | SUBSCRIBE a | QUIT""",
    """HELLO 3 | SUBSCRIBE a | PUBLISH a hello | PSUBSCRIBE a* | PUBLISH a hello | SSUBSCRIBE a
    SPUBLISH a m | GET a | PING | PING x | PUBSUB CHANNELS | PUBSUB CHANNELS b*
    PUBSUB NUMSUB a b | PUBSUB NUMPAT | PUBSUB SHARDCHANNELS | PUBSUB SHARDNUMSUB a b
    UNSUBSCRIBE x | UNSUBSCRIBE | UNSUBSCRIBE | PUNSUBSCRIBE | SUNSUBSCRIBE | SUBSCRIBE a
    CLIENT REPLY OFF | PUBLISH a hh | SUBSCRIBE q | PING | UNSUBSCRIBE q | CLIENT REPLY ON
    HELLO 2 | GET a | PING""",
    """MULTI | SUBSCRIBE c d | GET a | PSUBSCRIBE c* | UNSUBSCRIBE d | EXEC | GET a | PING
    PUNSUBSCRIBE | UNSUBSCRIBE | CLIENT REPLY OFF | SUBSCRIBE q | PING | UNSUBSCRIBE q
    CLIENT REPLY ON | MULTI | PUBLISH a x | SPUBLISH a x | PUBSUB NUMSUB a | DISCARD | MULTI
    PUBLISH a x | PUBSUB NUMPAT | EXEC""",
]
SILENCE_S = 0.05


def talk(address, requests, counts=None):
    """
    Returns for each request the bytes of its answers, and how many these are. `counts`: how many
    to wait for; without it, until nothing comes for a while.
    """
    found = []
    with resp.Connection(address) as connection:
        for number, request in enumerate(requests):
            connection.send(request.encode() + b"\r\n")
            answers = []
            try:
                while counts is None or len(answers) < counts[number]:
                    answers.append(connection.receive_raw(SILENCE_S if counts is None else 10))
            except (resp.NoAnswer, resp.Closed):
                pass
            found.append(answers)
        try:
            raise AssertionError("one answer too many: %r" % connection.receive(2 * SILENCE_S))
        except (resp.NoAnswer, resp.Closed):
            pass
    return found


@case(timeout=60)
def replies_equal_those_of_redis(env):
    server = connected(env).followers()[0]
    theirs = differential.RedisServer(env.ports.take(), env.folder)
    try:
        for transcript in TRANSCRIPTS:
            requests = [one.strip() for one in transcript.replace("\n", "|").split("|")]
            wanted = talk(theirs.address, requests)
            found = talk(server.client_address, requests, [len(answers) for answers in wanted])
            for request, ours, other in zip(requests, found, wanted):
                if not request.startswith("HELLO"):
                    expect_equal(ours, other, request)
    finally:
        theirs.stop()


@case(timeout=60)
def messages_of_a_publisher_keep_their_order(env):
    cluster = connected(env)
    count = 20000
    subscribers = [Subscriber(server, "a", "b") for server in cluster.servers]
    with resp.Connection(cluster.servers[1].client_address) as publisher:
        for begin in range(0, count, 1000):
            answers = publisher.pipeline([("PUBLISH", "ab"[n % 2], n)
                                          for n in range(begin, begin + 1000)])
            expect_equal(set(answers), {3}, "counts")
    for subscriber in subscribers:
        expect_equal(subscriber.messages(count), [b"%d" % n for n in range(count)], "messages")


@case(timeout=60)
def a_message_comes_after_the_writes_before_it(env):
    cluster = connected(env)
    with Subscriber(cluster.servers[0], "changed") as subscriber, \
            resp.Connection(cluster.servers[1].client_address) as reader, \
            resp.Connection(cluster.servers[2].client_address) as writer:
        for number in range(100):
            requests = [("SET", "k", number), ("PUBLISH", "changed", number), ("SET", "other", 1)]
            if number % 2:
                requests = [("MULTI",)] + requests + [("EXEC",)]
            writer.send(b"".join(resp.encode(*words) for words in requests))
            expect_equal(subscriber.messages(1), [b"%d" % number], "message")
            expect_equal(reader.ask("GET", "k"), b"%d" % number, "the value at that moment")
            answers = [writer.receive() for _ in requests]
            expect_equal(answers[-1][1] if number % 2 else answers[1], 1, "count")


@case(timeout=60)
def a_transaction_publishes_only_if_it_is_executed(env):
    cluster = connected(env)
    with Subscriber(cluster.servers[0], "c") as subscriber, \
            resp.Connection(cluster.servers[1].client_address) as client:
        client.pipeline([("WATCH", "k"), ("SET", "k", 1), ("MULTI",), ("PUBLISH", "c", "never")])
        expect_equal(client.ask("EXEC"), None, "the key has changed")
        client.pipeline([("MULTI",), ("PUBLISH", "c", "never"), ("DISCARD",)])
        client.ask("MULTI")
        client.pipeline([("PUBLISH", "c", n) for n in range(1000)])
        expect_equal(client.ask("EXEC"), [1] * 1000, "counts")
        expect_equal(subscriber.messages(1000), [b"%d" % n for n in range(1000)], "messages")


SCRIPT = """
redis.call('SET', KEYS[1], ARGV[1])
local count = redis.call('PUBLISH', 'c', ARGV[1]) + redis.call('SPUBLISH', 'c', ARGV[1])
redis.call('PUBLISH', 'c', 'then ' .. ARGV[1])
return count"""
ENDLESS = "redis.call('PUBLISH', 'c', 'never') while true do end"


@case(timeout=60)
def a_script_publishes_when_its_changes_are_committed(env):
    cluster = connected(env)
    for address in cluster.client_addresses:
        resp.ask(address, "CONFIG", "SET", "script-time-limit", "50ms")
    subscribers = [Subscriber(server, "c") for server in cluster.servers]
    with resp.Connection(cluster.followers()[0].client_address) as client, \
            resp.Connection(cluster.followers()[1].client_address) as reader:
        for number in range(50):
            expect(isinstance(client.ask("EVAL", ENDLESS, 0), resp.Error), "the script is ended")
            expect_equal(client.ask("EVAL", SCRIPT, 1, "k", number), 3, "count")
            for subscriber in subscribers:
                expect_equal(subscriber.messages(2), [b"%d" % number, b"then %d" % number], "both")
            expect_equal(reader.ask("GET", "k"), b"%d" % number, "value")
        answer = client.ask("EVAL_RO", "return redis.call('PUBLISH', 'c', 'never')", 0)
        expect(b"not allowed from read-only" in answer, "EVAL_RO", answer)
        answers = client.pipeline([("MULTI",), ("EVAL", SCRIPT, 1, "k", "m"), ("GET", "k"),
                                   ("EXEC",)])
        expect_equal(answers[-1], [3, b"m"], "in a transaction")
    for subscriber in subscribers:
        expect_equal(subscriber.messages(2), [b"m", b"then m"], "of the transaction")


ORDER = "redis.call('SET', 'order', ARGV[1]) redis.call('PUBLISH', 'c', ARGV[1]) return 1"


def publish_orders(client: resp.Connection, numbers: range, padding: int = 0) -> None:
    requests = [("EVAL", ORDER, 0, b"%d" % number + b" " * padding) for number in numbers]
    expect_equal(client.pipeline(requests), [1] * len(numbers), "the replies of the scripts")


@case(timeout=60)
def a_restarted_server_publishes_nothing_that_is_older_than_its_subscribers(env):
    cluster = connected(env)
    leader, server = cluster.wait_settled(), cluster.followers()[0]
    with resp.Connection(leader.client_address) as client:
        expect_equal(client.ask("CONFIG", "SET", "notify-keyspace-events", "KA"), b"OK")
        publish_orders(client, range(200))
        cluster.wait_equal()
        server.terminate()
        publish_orders(client, range(200, 400))  # The server misses these.
    cluster.stop()
    server.start()
    wait_until(server.status, 10, "it serves")
    with Subscriber(server, "c", "__keyspace@0__:order") as subscriber:
        leader.start()
        with resp.Connection(cluster.wait_settled().client_address) as client:
            publish_orders(client, range(400, 401))
        expect_equal(subscriber.messages(2), [b"set", b"400"], "its first messages")


@case(timeout=60)
def messages_of_scripts_keep_their_order_after_a_pause_of_the_server(env):
    cluster = env.cluster()
    server = cluster.followers()[0]
    server.terminate()
    leader = cluster.wait_leader()
    # It applies 1 MiB in 100 ms, so new messages arrive while the log brings the dropped ones.
    server.start("--debug-mode", "--heartbeat-interval", "50", "--client-delay", "0")
    cluster.wait_settled()
    wait_connected(cluster)
    with Subscriber(server, "c") as subscriber, resp.Connection(leader.client_address) as client:
        server.pause()
        for first in range(0, 120, 10):
            publish_orders(client, range(first, first + 10), 100000)
        time.sleep(1.2)  # After a second without progress, the leader drops some of these 12 MB.
        server.resume()
        for number in range(120, 220):
            publish_orders(client, range(number, number + 1))
            time.sleep(0.01)
        expect_equal([int(message) for message in subscriber.messages(220)], list(range(220)))
        expect(subscriber.is_silent(), "no message comes twice")


PUBLISH_KEY = "return redis.call(ARGV[1], redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2]))"


@case(timeout=90)
def a_message_of_a_script_that_exceeds_a_frame_reaches_every_server(env):
    cluster = connected(env)
    long_text = random.randbytes(5000000)
    resp.ask(cluster.servers[0].client_address, "SET", "long", long_text)
    resp.ask(cluster.servers[0].client_address, "SET", "short", "c")
    for command, pattern, keys, wanted in (
            ("PUBLISH", "PSUBSCRIBE", ("short", "long"), [b"c", long_text]),
            ("PUBLISH", "PSUBSCRIBE", ("long", "short"), [long_text, b"c"]),
            ("SPUBLISH", "SSUBSCRIBE", ("short", "long"), [b"c", long_text])):
        subscribers = [Subscriber(server, "*" if command == "PUBLISH" else "c", command=pattern)
                       for server in cluster.servers]
        answer = resp.ask(cluster.followers()[0].client_address, "EVAL", PUBLISH_KEY, 2, *keys,
                          command)
        expect(not isinstance(answer, resp.Error), command, answer)
        for subscriber in subscribers:
            expect(subscriber.receive()[-2:] == wanted, "channel and message of", command, keys)
            subscriber.close()


@case_under_each_limit(timeout=60)
def a_script_that_publishes_more_than_the_memory_allows_gets_an_error(
        limited: Limited) -> None:
    server = limited(144, size=1).wait_settled()
    flood = "local m = ('x'):rep(1e6) for i = 1, ARGV[1] do redis.call('PUBLISH', 'c', m) end"
    answer = resp.ask(server.client_address, "EVAL", flood, 0, 100)
    expect(answer.startswith(b"OOM") and b"publish fewer or smaller messages" in answer,
           "the error", answer)
    expect_equal(resp.ask(server.client_address, "EVAL", flood, 0, 10), None, "a tenth of that")


@case(timeout=90)
def a_transaction_with_many_large_messages_loses_none(env):
    cluster = connected(env)
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    messages = [b"%c" % letter * 1000000 for letter in b"abcdefghijklmn"]
    requests = [("RPUSH", "list", message) for message in messages]
    requests += [("PUBLISH", "c", message) for message in messages]
    with Subscriber(follower, "c") as subscriber, resp.Connection(leader.client_address) as client:
        replies = client.pipeline([("MULTI",), *requests, ("EXEC",)])[-1]
        expect_equal(replies[len(messages):], [1] * len(messages), "the numbers of receivers")
        expect(subscriber.messages(len(messages)) == messages, "all messages arrive in order")


@case(timeout=90)
def subscribers_of_a_lost_server_are_forgotten_and_others_go_on(env):
    cluster = connected(env)
    for server in (cluster.followers()[0], cluster.wait_leader()):
        left = [other for other in cluster.servers if other is not server]
        subscribers = [Subscriber(other, "c") for other in left]
        with Subscriber(server, "c"):
            expect_equal(publish(left[0], "c", "0"), 3, "all")
            server.kill()
        wait_until(lambda to=left[0]: publish(to, "c", "1") == 2, 5, "the dead one is forgotten")
        server.start()
        wait_until(lambda to=server: publish(to, "c", "2") == 2, 15, "it learns who listens")
        for subscriber in subscribers:
            found = [subscriber.messages(1)[0]]
            while found[-1] != b"2":
                found += subscriber.messages(1)
            expect(found[0] == b"0" and set(found[1:-1]) == {b"1"}, "messages", found)
            subscriber.close()
        cluster.wait_settled()
        wait_connected(cluster)


@case(timeout=90)
def a_subscriber_that_does_not_read_is_cut_off_and_nobody_notices(env):
    cluster = connected(env)
    one, other = cluster.servers[:2]
    with Subscriber(one, "c") as stuck, Subscriber(one, "c") as reading, \
            resp.Connection(one.client_address) as user, \
            resp.Connection(other.client_address) as publisher:
        sent = 0
        while publisher.ask("PUBLISH", "c", b"x" * 100000) == 2:
            reading.messages(1)
            expect_equal(user.ask("PING"), b"PONG", "others do not wait")
            sent += 100000
            expect(sent < 100e6, "it is cut off at some time")
        expect(sent > 32e6, "not before 32 MiB", sent)
        reading.messages(1)
        expect_equal(publisher.ask("PUBLISH", "c", "x"), 1, "one is left")
        expect_equal(reading.messages(1), [b"x"], "it goes on")
        try:
            while True:
                stuck.receive()
        except resp.Closed:
            pass
    expect("is not reading" in one.log(), "the log says so")


@case(timeout=90)
def a_server_that_hangs_delays_nobody_for_long(env):
    cluster = connected(env)
    hanging = cluster.followers()[0]
    one, other = [server for server in cluster.servers if server is not hanging]
    with Subscriber(hanging, "c") as lost, Subscriber(one, "c") as subscriber, \
            resp.Connection(other.client_address) as publisher:
        hanging.pause()
        begin = time.monotonic()
        Subscriber(one, "more").close()
        expect(time.monotonic() - begin < 10, "a subscription is confirmed after a second")
        count = 400
        heard = []
        thread = threading.Thread(target=lambda: heard.extend(subscriber.messages(count)))
        thread.start()
        counts = [publisher.ask("PUBLISH", "c", b"%d" % n + b"x" * 100000) for n in range(count)]
        thread.join()
        # If each message waited for the server that hangs, this would take 400 s.
        expect(time.monotonic() - begin < 100, "40 MB are published", time.monotonic() - begin)
        expect_equal([int(message.rstrip(b"x")) for message in heard], list(range(count)), "heard")
        expect(counts[0] == 2 and counts[-1] == 1, "counts", counts[0], counts[-1])
        hanging.resume()
        wait_connected(cluster)
        lost.close()


@case(timeout=90, alone=True)
def a_message_for_thousands_does_not_hold_up_others(env):
    cluster = connected(env, size=1)
    server = cluster.servers[0]
    count = 1500
    subscribers = [Subscriber(server, "c") for _ in range(count)]
    waits = []
    ends = threading.Event()

    def use():
        with resp.Connection(server.client_address) as user:
            while not ends.is_set():
                begin = time.monotonic()
                user.ask("GET", "k")
                waits.append(time.monotonic() - begin)
    thread = threading.Thread(target=use)
    thread.start()
    with resp.Connection(server.client_address) as publisher:
        sizes = [10, 1000, 1100, 20000, 100000, 5]
        messages = [bytes([65 + n]) * size for n, size in enumerate(sizes)]
        expect_equal(publisher.pipeline([("PUBLISH", "c", message) for message in messages]),
                     [count] * len(sizes), "counts")
        for subscriber in subscribers:
            expect_equal(subscriber.messages(len(sizes)), messages, "messages")
            subscriber.close()
    ends.set()
    thread.join()
    print("# longest wait of a GET: %.0f ms of %d" % (1000 * max(waits), len(waits)))
    expect(max(waits) < 2, "a GET waited", max(waits))


@case(timeout=60)
def a_client_can_have_many_subscriptions_and_long_names(env):
    server = connected(env, size=1).servers[0]
    with resp.Connection(server.client_address) as client:
        for begin in range(0, 100000, 10000):
            client.send(resp.encode("SUBSCRIBE", *range(begin, begin + 10000)))
            expect_equal([client.receive()[2] for _ in range(10000)][-1], begin + 10000, "number")
        name = b"__keyspace@15__:" + b"x" * 65536
        expect_equal(client.ask("SUBSCRIBE", name)[2], 100001, "the longest name")
        expect_equal(resp.ask(server.client_address, "PUBLISH", name, "text"), 1, "receivers")
        expect(client.receive() == [b"message", name, b"text"], "its message")
        expect(b"at most 65552 bytes" in client.ask("SUBSCRIBE", name + b"x"), "a longer name")
        client.send(resp.encode("UNSUBSCRIBE"))
        expect_equal([client.receive()[2] for _ in range(100001)][-1], 0, "number")
        expect_equal(client.ask("SUBSCRIBE", "more"), [b"subscribe", b"more", 1], "again")


@case(timeout=60)
def python_redis_publishes_and_listens_on_any_server(env):
    cluster = connected(env)
    clients = [redis.Redis(HOST, int(server.client_address.rsplit(":", 1)[1]))
               for server in cluster.servers]
    with clients[0].pubsub() as listener:
        heard = []
        listener.subscribe("one", **{"two": lambda message: heard.append(message["data"])})
        listener.psubscribe("t*")
        for _ in range(3):
            expect(listener.get_message(timeout=5)["type"].endswith("subscribe"), "confirmation")
        expect_equal(clients[1].publish("one", "a"), 1, "count")
        expect_equal(clients[2].publish("two", "b"), 2, "count")
        found = [listener.get_message(timeout=5) for _ in range(3)]
        expect_equal([one and one["data"] for one in found], [b"a", None, b"b"], "messages")
        expect_equal(heard, [b"b"], "the handler")
        listener.ping()
        expect_equal(listener.get_message(timeout=5)["type"], "pong", "pong")
        expect_equal(clients[2].pubsub_numsub("one", "two"), [(b"one", 1), (b"two", 1)], "numsub")
    wait_until(lambda: clients[1].pubsub_channels() == [], 5, "it has left")


if __name__ == "__main__":
    run()
