"""
Client-side caching: CLIENT TRACKING and what belongs to it. A client that keeps copies hears of
every write that they lack, at every server.
"""

import os
import random
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from differential import REDIS_7, RedisServer
from migrating import Redis
from play import told
from tap import case, expect, expect_equal, run, wait_until

ARGUMENTS = """
    a3 CLIENT TRACKING
    a3 CLIENT TRACKING x
    a3 CLIENT TRACKING ON x
    a3 CLIENT TRACKING x BCAST
    a3 CLIENT TRACKING ON PREFIX
    a3 CLIENT TRACKING ON PREFIX a
    a3 CLIENT TRACKING OFF PREFIX a
    a3 CLIENT TRACKING ON REDIRECT x
    a3 CLIENT TRACKING ON REDIRECT 1000000
    a3 CLIENT TRACKING ON REDIRECT 0
    a3 CLIENT TRACKING ON REDIRECT $a3 REDIRECT $a3
    a3 CLIENT TRACKINGINFO
    a3 CLIENT TRACKING OFF
    a3 CLIENT TRACKING ON BCAST OPTIN
    a3 CLIENT TRACKING ON OPTIN OPTOUT
    a3 CLIENT TRACKING ON BCAST PREFIX a PREFIX ab
    a3 CLIENT TRACKING ON BCAST PREFIX b PREFIX a
    a3 CLIENT TRACKINGINFO
    a3 CLIENT TRACKING ON BCAST PREFIX a
    a3 CLIENT TRACKING ON BCAST PREFIX ac
    a3 CLIENT TRACKING ON BCAST PREFIX c NOLOOP
    a3 CLIENT TRACKINGINFO
    a3 CLIENT TRACKING ON
    a3 CLIENT TRACKING ON OPTIN
    a3 CLIENT TRACKING OFF
    a3 CLIENT TRACKING ON BCAST
    a3 CLIENT TRACKINGINFO
    a3 CLIENT TRACKING ON BCAST PREFIX a
    a3 CLIENT TRACKING OFF x
    a3 CLIENT TRACKING OFF
    a3 CLIENT CACHING yes
    a3 CLIENT GETREDIR
    a3 CLIENT TRACKING ON
    a3 CLIENT GETREDIR
    a3 CLIENT CACHING yes
    a3 CLIENT CACHING no
    a3 CLIENT CACHING x
    a3 CLIENT TRACKING ON OPTIN
    a3 CLIENT TRACKING ON OPTOUT
    a3 CLIENT CACHING yes
    a3 CLIENT TRACKING ON
    a3 CLIENT TRACKINGINFO
    a3 CLIENT TRACKING ON OPTOUT NOLOOP
    a3 CLIENT TRACKING ON OPTIN
    a3 CLIENT CACHING yes x
    b2 CLIENT TRACKING ON REDIRECT $a3
    b2 CLIENT TRACKINGINFO
    b2 CLIENT GETREDIR
    b2 RESET
    b2 CLIENT TRACKINGINFO
"""
# Who hears of what.
STEPS = """
    a3 CLIENT TRACKING ON
    a3 GET k
    w2 SET k 1
    w2 SET k 1
    a3 MGET l m
    w2 MSET l 1 m 2
    a3 GET k
    a3 SET k 5
    w2 SET k 4
    a3 GET k
    w2 SELECT 2
    w2 SET k 5
    w2 SELECT 0
    a3 GET k
    w2 FLUSHDB
    w2 FLUSHALL
    a3 GET none
    w2 DEL none
    w2 SET none 1
    a3 GET k
    w2 SET x 1
    w2 RENAME x k
    a3 EVAL "return redis.call('get', KEYS[1])" 1 s
    w2 SET s 1
    a3 MULTI
    a3 GET k
    a3 GET l
    a3 EXEC
    w2 MULTI
    w2 SET k 1
    w2 SET l 1
    w2 SET k 1
    w2 EXEC
    a3 MULTI
    a3 GET k
    a3 SET k 2
    a3 EXEC
    w2 SET k 1
    a3 HSET h f v
    a3 HGET h f
    w2 HSET h f v
    a3 HGET h f
    w2 HDEL h nosuch
    w2 EXPIRE h 100
    a3 HGET h f
    w2 HDEL h f
    a3 EXISTS q1
    a3 TYPE q2
    a3 TTL q3
    a3 GETEX q4
    a3 STRLEN q5
    a3 WATCH q6
    a3 GETSET q7 1
    w2 MSET q1 1 q2 1 q3 1 q4 1 q5 1 q6 1 q7 1
    a3 GET k
    w2 EVAL "redis.call('set','k',1) redis.call('set','m',2)" 0
    a3 CLIENT TRACKING OFF
    a3 GET k
    w2 SET k 1
    a3 CLIENT TRACKING ON OPTIN
    a3 GET k
    w2 SET k 2
    a3 CLIENT TRACKING OFF
    a3 CLIENT TRACKING ON OPTOUT
    a3 GET k
    w2 SET k 2
    a3 RESET
    w2 SET k 2
"""
# Between these lines nothing else may be asked: CLIENT CACHING concerns the next request.
CHOICES = {
    "OPTIN": ["GET k", "CLIENT CACHING YES;GET k;GET l", "CLIENT CACHING YES;PING;GET k",
              "CLIENT CACHING YES;NOSUCH;GET k", "CLIENT CACHING YES;CLIENT ID;GET k",
              "CLIENT CACHING YES;MULTI;GET k;GET l;EXEC;GET m",
              "MULTI;CLIENT CACHING YES;GET k;GET l;EXEC;GET m", "CLIENT CACHING YES;MGET k l"],
    "OPTOUT": ["GET k;CLIENT CACHING NO;GET l;GET m", "MULTI;GET k;CLIENT CACHING NO;GET l;EXEC",
               "CLIENT CACHING NO;MULTI;GET k;EXEC;GET l"],
}
BROADCASTS = """
    a3 CLIENT TRACKING ON BCAST PREFIX a PREFIX b NOLOOP
    b3 CLIENT TRACKING ON BCAST
    w2 MSET a1 1 a0 1 b1 2 c1 3 a 5 a1 6
    a3 SET a1 1
    w2 DEL a1
    a3 MSET a1 1 a2 2
    w2 EVAL "redis.call('mset','a1',1,'a2',2,'b1',2)" 0
    w2 FLUSHALL
    b3 CLIENT TRACKING OFF
    w2 SET a 1
"""
REDIRECTIONS = """
    s2 SUBSCRIBE __redis__:invalidate
    c2 CLIENT TRACKING ON REDIRECT $s2
    d2 CLIENT TRACKING ON BCAST REDIRECT $s2 PREFIX d
    c2 GET k
    w2 SET k 1
    c2 SET k 1
    c2 GET k
    c2 SET k 2
    w2 SET d 1
    w2 FLUSHALL
    s2 UNSUBSCRIBE
    c2 GET k
    w2 SET k 2
    y3 PING
    x3 CLIENT TRACKING ON REDIRECT $y3
    x3 GET k
    w2 SET k 1
    w2 FLUSHALL
    x3 GET k
    y3 QUIT
    w2 SET k 1
    x3 CLIENT TRACKINGINFO
    x3 GET k
    w2 FLUSHALL
"""


def compare(env, play):
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        wanted = play(redis.address)
    finally:
        redis.stop()
    found = play(env.cluster(size=1, arguments=REDIS_7).wait_leader().client_address)
    expect_equal(len(found), len(wanted), "steps")
    for number, (theirs, ours) in enumerate(zip(wanted, found), 1):
        expect_equal(ours, theirs, "what redis-server does in step %d" % number)


def counts(address):
    lines = resp.ask(address, "INFO").decode().split("\r\n")
    return [int(line.split(":")[1]) for line in lines if line.startswith("tracking_")]


@case()
def arguments_and_errors_are_those_of_redis(env):
    compare(env, lambda address: told(address, ARGUMENTS))


@case()
def clients_hear_of_the_writes_of_which_redis_tells_them(env):
    compare(env, lambda address: told(address, STEPS))


@case()
def client_caching_concerns_the_requests_that_it_concerns_in_redis(env):
    def play(address):
        heard = []
        for mode, choices in CHOICES.items():
            for choice in choices:
                with resp.Connection(address, protocol=3) as reader:
                    reader.ask("CLIENT", "TRACKING", "ON", mode)
                    answers = [reader.ask_raw(*line.split()) for line in choice.split(";")]
                    resp.ask(address, "MSET", "k", 1, "l", 1, "m", 1)
                    reader.send(resp.encode("ECHO", "end"))
                    while answers[-1] != b"$3\r\nend\r\n":
                        answers.append(reader.receive_raw())
                    heard.append((choice, answers[len(choice.split(";")):]))
        return heard
    compare(env, play)


@case()
def broadcasts_and_redirections_are_those_of_redis(env):
    compare(env, lambda address: told(address, BROADCASTS) + told(address, REDIRECTIONS))


@case()
def a_library_of_functions_is_no_key(env):
    library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"

    def play(address):
        with resp.Connection(address, protocol=3) as one:
            one.ask("CLIENT", "TRACKING", "ON", "BCAST")
            for words in ("LOAD", library), ("DELETE", "lib"), ("LOAD", library), ("FLUSH",):
                resp.ask(address, "FUNCTION", *words)
            resp.ask(address, "SET", "k", 1)
            return [one.receive()]
    compare(env, play)


class Cache:
    """A client with copies, as libraries have them: pushes come before the reply to a PING."""

    def __init__(self, address):
        self.connection = resp.Connection(address, protocol=3)
        self.connection.ask("CLIENT", "TRACKING", "ON")
        self.copies = {}

    def take(self):
        """The next reply. Copies of which a push tells before it are forgotten."""
        while True:
            value = self.connection.receive()
            if not isinstance(value, resp.Push):
                return value
            for key in list(self.copies) if value[1] is None else value[1]:
                self.copies.pop(key, None)

    def read(self, *keys):
        self.connection.send(b"".join(resp.encode("GET", key) for key in keys))
        for key in keys:
            value = self.take()
            if not isinstance(value, resp.Error):
                self.copies[key] = value

    def hear(self):
        self.connection.send(resp.encode("PING"))
        expect_equal(self.take(), b"PONG", "the answer")
        return self.copies

    def holds(self, **copies):
        return self.hear() == {key.encode(): value for key, value in copies.items()}


SLOW_HEARTBEATS = ["--heartbeat-interval", "1000", "--election-timeout-min", "3000",
                   "--election-timeout-max", "4000"]


@case()
def a_client_hears_of_its_own_write_with_the_reply(env):
    """Neither that nor the write of another client waits for a heartbeat."""
    cluster = env.cluster(arguments=SLOW_HEARTBEATS)
    leader = cluster.wait_leader()
    cache = Cache(cluster.followers()[0].client_address)
    begun = time.monotonic()
    for write in [("SET", "k", 1), ("EVAL", "redis.call('INCR', 'k')", 0), ("DEL", "k")] * 10:
        cache.read(b"k")
        cache.connection.send(resp.encode(*write))
        cache.take()
        expect(cache.holds(), "no copy after its own write", write)
        cache.read(b"other")
        resp.ask(leader.client_address, "INCR", "other")
        expect_equal(cache.connection.receive(), [b"invalidate", [b"other"]], "another's write")
        cache.copies.clear()
    expect(time.monotonic() - begun < 10, "less than a heartbeat each", time.monotonic() - begun)


@case()
def only_writes_behind_a_read_of_a_pipeline_outdate_its_copy(env):
    cluster = env.cluster()
    cluster.wait_leader()
    for server in cluster.servers:
        resp.ask(server.client_address, "MSET", "a", 0, "b", 0, "c", 0)
        cache = Cache(server.client_address)
        cache.read(b"a")
        requests = [("SET", b"a", 1), ("GET", b"a"), ("GET", b"b"), ("SET", b"b", 1),
                    ("DEL", b"c"), ("GET", b"c"), ("SET", b"d", 1)]
        cache.connection.send(b"".join(resp.encode(*words) for words in requests))
        for words in requests:
            value = cache.take()
            if words[0] == "GET":
                cache.copies[words[1]] = value
        expect(cache.holds(a=b"1", c=None), "the copies that are the newest", cache.copies)
        resp.ask(server.client_address, "MSET", "a", 2, "c", 2)
        wait_until(cache.holds, 5, "both are still tracked")


@case()
def an_invalidation_follows_the_reply_of_its_exec(env):
    cluster = env.cluster()
    cluster.wait_leader()
    invalidation = [b"invalidate", [b"a"]]
    for address in cluster.client_addresses:
        with resp.Connection(address, protocol=3) as client:
            client.pipeline([("MSET", "a", 1, "b", 2), ("CLIENT", "TRACKING", "ON")])
            client.ask("GET", "a")
            client.send(b"SET c 1\r\nMULTI\r\nINCR a\r\nGET b\r\nEXEC\r\nGET a\r\n")
            expect_equal([client.receive() for _ in range(7)][4:], [[2, b"2"], invalidation, b"2"],
                         "in a pipeline")
            for line in ("MULTI", "INCR a", "GET a"):
                client.ask(*line.split())
            expect_equal([client.ask("EXEC"), client.receive()], [[3, b"3"], invalidation], "alone")
            resp.ask(address, "DEL", "a")
            expect_equal(client.receive(), invalidation, "the key is tracked again")


@case()
def every_server_tells_its_own_clients(env):
    cluster = env.cluster()
    addresses = cluster.client_addresses
    resp.ask(addresses[0], "MSET", "k", 1, "l", 1, "short", 1)
    resp.ask(addresses[0], "PEXPIRE", "short", 300)
    caches = [Cache(address) for address in addresses]
    for cache in caches:
        cache.read(b"k", b"l", b"short")
    for cache in caches:
        wait_until(lambda one=cache: one.holds(k=b"1", l=b"1"), 5, "the expired key is forgotten")
    resp.ask(addresses[1], "SET", "k", 2)
    for cache in caches:
        wait_until(lambda one=cache: one.holds(l=b"1"), 5, "the written key is forgotten")
    for address in addresses:
        expect_equal(counts(address), [1, 1, 1, 0], "clients, keys, items, prefixes")
    resp.ask(addresses[2], "FLUSHALL")
    for cache in caches:
        wait_until(lambda one=cache: one.holds(), 5, "everything is forgotten")


def race(caches, writer, keys, number, chance):
    """All clients read while one value is written, so each copy may lack this last write."""
    order = caches + [writer]
    chance.shuffle(order)
    asked = {}
    for one in order:
        if one is writer:
            writer.connection.send(resp.encode("SET", chance.choice(keys), number))
            continue
        asked[one] = chance.sample(keys, 2)
        requests = [resp.encode("GET", key) for key in asked[one]]
        if chance.random() < 0.7:
            # These reads are part of a log entry. Its reply may come late, since clients could wait
            # for the element.
            requests.append(resp.encode("RPUSH", "l", number))
        one.connection.send(b"".join(requests + [resp.encode("ECHO", "end")]))
    for one, names in asked.items():
        for key in names:
            one.copies[key] = one.take()
        while one.take() != b"end":
            pass
    writer.take()


def check_races(env, rounds, disturb):
    """Whatever happens between a read, its reply and a write: no copy stays outdated."""
    cluster = env.cluster()
    chance = random.Random(random.randrange(2 ** 32))
    keys = [b"k%d" % number for number in range(4)]
    caches = {address: [Cache(address) for _ in range(4)] for address in cluster.client_addresses}
    writers = {address: Cache(address) for address in cluster.client_addresses}
    for number in range(rounds):
        disturb(cluster, number)
        alive = [server.client_address for server in cluster.running]
        race([cache for address in alive for cache in caches[address]],
             writers[chance.choice(alive)], keys, number, chance)
        values = dict(zip(keys, resp.ask(alive[0], "MGET", *keys)))
        for cache in [cache for address in alive for cache in caches[address]]:
            wait_until(lambda one=cache, truth=values: one.hear().items() <= truth.items(), 5,
                       "the copies of round %d are right or forgotten" % number)


@case()
def no_copy_stays_outdated(env):
    check_races(env, 100, lambda cluster, number: None)


@case()
def no_copy_stays_outdated_when_the_leader_dies(env):
    def disturb(cluster, number):
        if number == 10:
            cluster.wait_leader().kill()
    check_races(env, 50, disturb)


@case()
def a_server_that_is_cut_off_tells_its_clients_to_forget(env):
    cluster = env.cluster()
    server = cluster.followers()[0]
    resp.ask(server.client_address, "SET", "k", 1)
    cache = Cache(server.client_address)
    cache.read(b"k")
    for other in cluster.servers:
        if other is not server:
            other.kill()
    expect(cache.holds(k=b"1"), "for a moment, nothing can have changed")
    wait_until(cache.holds, 10, "everything is forgotten")
    for other in cluster.servers:
        if other is not server:
            other.start()
    cluster.wait_leader()
    cache.read(b"k")
    expect(cache.holds(k=b"1"), "it goes on")


@case()
def a_snapshot_makes_clients_forget(env):
    cluster = env.cluster(arguments=["--snapshot-bytes", "1M"])
    server = cluster.followers()[0]
    resp.ask(server.client_address, "SET", "k", 1)
    cache = Cache(server.client_address)
    cache.read(b"k")
    server.pause()
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        for _ in range(50):  # more than waits for a server that does not read
            connection.ask("SET", "other", b"x" * 1000000)
    server.resume()
    wait_until(lambda: "from the snapshot" in server.log(), 20, "the server loads one")
    wait_until(cache.holds, 5, "even a key that nobody has written is forgotten")


@case()
def the_table_of_keys_is_limited(env):
    address = env.cluster(size=1).wait_leader().client_address
    cache = Cache(address)
    resp.ask(address, "CONFIG", "SET", "tracking-table-max-keys", 10)
    cache.read(*[b"k%d" % number for number in range(30)])
    wait_until(lambda: sorted(cache.hear()) == [b"k%d" % number for number in range(20, 30)], 5,
               "the client knows only the newest")
    expect_equal(counts(address), [1, 10, 10, 0], "clients, keys, items, prefixes")
    cache.connection.close()
    wait_until(lambda: counts(address) == [0, 0, 0, 0], 5, "nothing is left")


@case()
def own_writes_are_not_told_but_the_next_one_is(env):
    cluster = env.cluster()
    for server in cluster.servers:
        with resp.Connection(server.client_address, protocol=3) as one:
            one.ask("CLIENT", "TRACKING", "ON", "NOLOOP")
            for words in ("SET", "k", 1), ("HSET", "h", "f", 1):
                one.ask("EXISTS", words[1])
                one.ask(*words)
                expect(one.is_silent(), "own write at server %d" % server.id, words)
                resp.ask(server.client_address, "DEL", words[1])
                expect_equal(one.receive(), [b"invalidate", [words[1].encode()]], "another one")


@case()
def who_may_not_read_a_key_does_not_hear_of_it(env):
    address = env.cluster(size=1).wait_leader().client_address
    resp.ask(address, "ACL", "SETUSER", "app", "on", "nopass", "~app:*", "%W~log:*", "+@all")
    with resp.Connection(address, protocol=3) as one:
        one.ask("AUTH", "app", "x")
        one.ask("CLIENT", "TRACKING", "ON", "BCAST")
        resp.ask(address, "MSET", "secret", 1, "log:1", 1, "app:1", 1)
        resp.ask(address, "ACL", "SETUSER", "app:user", "on")
        resp.ask(address, "SET", "app:2", 1)
        expect_equal([one.receive() for _ in range(2)],
                     [[b"invalidate", [b"app:%d" % n]] for n in (1, 2)], "messages")


@case()
def many_clients_have_a_key(env):
    address = env.cluster(size=1).wait_leader().client_address
    caches = [Cache(address) for _ in range(300)]
    for cache in caches:
        cache.read(b"k", b"l")
    expect_equal(counts(address), [300, 2, 600, 0], "clients, keys, items, prefixes")
    for cache in caches[::2]:
        cache.connection.close()
    resp.ask(address, "SET", "k", 1)
    for cache in caches[1::2]:
        expect(cache.holds(l=None), "copies")


@case(timeout=60)
def concurrent_scripts_reach_caches_the_change_stream_and_a_replica(env: Environment) -> None:
    """The leader adopts these scripts together, but must report each entry separately."""
    cluster = env.cluster()
    address, rounds = cluster.wait_leader().client_address, 50
    expect_equal(resp.ask(address, "CONFIG", "SET", "changes-stream", "changes"), b"OK")
    replica = Redis(env, "--replicaof", *address.split(":"))
    wait_until(lambda: replica.info("master_link_status") == "up", 20, "the full sync")
    clients = {b"key%d" % number: resp.Connection(address, protocol=3) for number in range(10)}
    for key, client in clients.items():
        client.pipeline([("CLIENT", "TRACKING", "ON", "NOLOOP"), ("LLEN", key)])
    push = "return redis.call('rpush', KEYS[1], 'x')"
    for length in range(1, rounds + 1):
        for key, client in clients.items():
            client.send(resp.encode("EVAL", push, 1, key) + resp.encode("LLEN", key))
        for client in clients.values():
            expect_equal([client.receive(), client.receive()], [length] * 2, "only the replies")
    for key, client in clients.items():
        resp.ask(address, "EVAL", push, 1, key)
        expect_equal(client.receive(), [b"invalidate", [key]], "another client's write")
        client.close()
    wait_until(lambda: all(replica.ask("LLEN", key) == rounds + 1 for key in clients), 20,
               "each push at the replica, once")
    expect_equal(resp.ask(address, "XLEN", "changes"), 1 + len(clients) * (rounds + 1),
                 "a reset, and the pushes")
    cluster.wait_equal()


FOLLOW = "return redis.call('GET', 'price:' .. redis.call('GET', KEYS[1]))"
SHOP = ("#!lua name=shop\nredis.register_function{function_name='price', flags={'no-writes'}, "
        f"callback=function(KEYS) {FOLLOW} end}}")


def invalidations(client: resp.Connection, *requests: tuple[Any, ...]) -> list[Any]:
    """Sends the requests, and returns the keys that are invalidated until their replies and a
    write of this client have arrived. None stands for a flush."""
    heard: list[Any] = []
    for group in (requests, [("DEL", "none")], [("PING",)]):
        client.send(b"".join(resp.encode(*words) for words in group))
        for _ in group:
            while isinstance(value := client.receive(), resp.Push):
                heard += value[1] or [None]
            expect(not isinstance(value, resp.Error), "no error", value)
    return heard


def tracking_client(address: str, *options: str) -> resp.Connection:
    client = resp.Connection(address, protocol=3)
    expect_equal(client.ask("CLIENT", "TRACKING", "ON", *options), b"OK")
    return client


@case(timeout=60)
def undeclared_keys_that_scripts_read_are_tracked(env: Environment) -> None:
    cluster = env.cluster()
    writer = resp.Connection(cluster.wait_leader().client_address)
    writer.pipeline([("FUNCTION", "LOAD", SHOP), ("MSET", "offer", 7, "price:7", 1)])
    script, function = ("EVAL", FOLLOW, 1, "offer"), ("FCALL_RO", "price", 1, "offer")
    large = ("EVAL", "redis.call('GET', 'price:7') return ('x'):rep(5000000)", 0)
    writing = ("EVAL", "redis.call('INCR', 'n') " + FOLLOW, 1, "offer")
    ways: list[tuple[list[str], list[tuple[Any, ...]], list[bytes]]] = [
        ([], [script], [b"price:7"]), ([], [function], [b"price:7"]), ([], [large], [b"price:7"]),
        ([], [writing], [b"price:7"]),
        ([], [("SET", "x", 1), function, ("GET", "y")], [b"price:7"]),
        ([], [("MULTI",), ("SET", "x", 1), script, ("EXEC",)], [b"price:7"]),
        ([], [("EVAL", "redis.call('INCR', 'price:7')", 0)], []),
        (["OPTIN"], [script], []),
        (["OPTIN"], [("CLIENT", "CACHING", "YES"), script], [b"price:7"]),
        (["OPTOUT"], [script], [b"price:7"]),
        (["OPTOUT"], [("CLIENT", "CACHING", "NO"), script], [])]
    for address in cluster.client_addresses:
        for options, requests, wanted in ways:
            with tracking_client(address, *options) as client:
                heard = invalidations(client, *requests)
                writer.ask("SET", "unrelated", 1)
                heard += invalidations(client)
                writer.ask("INCR", "price:7")
                expect_equal((heard, invalidations(client)), ([], wanted), repr(requests))
        with tracking_client(address) as client:
            expect_equal(len(client.ask(*large)), 5000000, "the reply without its report")
            expect_equal(client.ask("EVAL", "return 1", 0), 1, "the next reply")


@case(timeout=60)
def the_next_write_flushes_a_cache_with_untracked_keys(env: Environment) -> None:
    cluster = env.cluster()
    writer = resp.Connection(cluster.wait_leader().client_address)
    writer.pipeline([("RPUSH", "l", 1), ("FT.CREATE", "i", "SCHEMA", "t", "TAG")])
    many = "for i = 1, ARGV[1] do redis.call('GET', ('k'):rep(100) .. i) end"
    search, last = ("FT.SEARCH", "i", "*"), b"k" * 100 + b"2000"
    ways: list[tuple[list[str], list[tuple[Any, ...]], list[Any]]] = [
        ([], [("EVAL_RO", many, 0, 2000)], [last]), ([], [("EVAL_RO", many, 0, 4000)], [None]),
        ([], [("SORT_RO", "l", "GET", "w*")], [None]), ([], [("SORT_RO", "l")], []),
        ([], [("EVAL_RO", "return redis.call('SORT_RO', 'l', 'BY', 'w*')", 0)], [None]),
        (["OPTIN"], [("CLIENT", "CACHING", "YES"), search], [None]), ([], [search], [])]
    for address in cluster.client_addresses:
        for options, requests, wanted in ways:
            writer.ask("SET", last, 0)
            with tracking_client(address, *options) as client:
                heard = invalidations(client, *requests)
                writer.ask("SET", last, 1)
                expect_equal((heard, invalidations(client)), ([], wanted), repr(requests))


@case(timeout=60)
def no_copy_of_a_script_stays_outdated(env: Environment) -> None:
    """Every server's client reads an undeclared key while it is written."""
    cluster = env.cluster()
    writer = resp.Connection(cluster.wait_leader().client_address)
    writer.ask("MSET", "offer", 7, "price:7", 0)
    caches = [Cache(address) for address in cluster.client_addresses * 2]
    for number in range(1, 100):
        for place, cache in enumerate(caches):
            if place == number % len(caches):
                writer.send(resp.encode("SET", "price:7", number))
            cache.connection.send(resp.encode("EVAL_RO", FOLLOW, 1, "offer"))
        for cache in caches:
            cache.copies[b"price:7"] = cache.take()
        writer.receive()
        truth = {b"price:7": b"%d" % number}
        for cache in caches:
            wait_until(lambda one=cache, now=truth: one.hear().items() <= now.items(), 5,
                       f"the copies of round {number} are right or forgotten")


if __name__ == "__main__":
    run()
