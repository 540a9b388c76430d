"""
Commands and options that Debian's redis-server 7.0 does not have. newer.txt has what newer versions
of Redis and Valkey answer.
"""

import os
import random
import re
import shlex
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "..")]

import resp
from cluster import Environment
from differential import RedisServer
from tap import case, expect, expect_equal, run, wait_until


def outcome(connection, listener, request):
    """The reply and the events of a request, as newer.txt has them."""
    connection.send(resp.encode(*shlex.split(request)))
    words = re.sub(r"\$\d+\r\n", "", connection.receive_raw().decode()).split()
    connection.ask("SET", "end", "")
    while (message := listener.receive())[3] != b"end":
        words.append("!%s:%s" % (message[2].decode().split(":")[1], message[3].decode()))
    return " ".join(words)


@case(timeout=60)
def replies_and_events_are_those_of_redis_and_valkey(env):
    cluster = env.cluster()
    cluster.wait_settled()
    address = cluster.followers()[0].client_address
    with open(os.path.join(HERE, "newer.txt"), encoding="utf-8") as file, \
            resp.Connection(address) as listener, resp.Connection(address) as second, \
            resp.Connection(address, protocol=3) as third:
        connections = {"2": second, "3": third}
        listener.ask("CONFIG", "SET", "notify-keyspace-events", "EA")
        listener.ask("PSUBSCRIBE", "*")
        for line in file:
            if line[0] in connections:
                request, wanted = line[2:].rstrip("\n").split(" => ")
                expect_equal(outcome(connections[line[0]], listener, request), wanted, request)


@case()
def claim_takes_the_entries_that_have_been_idle_longest(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.pipeline([("XADD", "s", n, "f", "v") for n in range(1, 7)] + [
            ("XGROUP", "CREATE", "s", "g", 0),
            ("XREADGROUP", "GROUP", "g", "a", "COUNT", 4, "STREAMS", "s", ">"),
            ("XCLAIM", "s", "g", "a", 0, 1, 3, "IDLE", 100000),
            ("XCLAIM", "s", "g", "a", 0, 2, "IDLE", 200000), ("XDEL", "s", 3)])
        (_, entries), = connection.ask("XREADGROUP", "GROUP", "g", "b", "COUNT", 3, "CLAIM", 90000,
                                       "STREAMS", "s", ">")
        expect_equal([(name, idle // 100000, count) for name, _, idle, count in entries],
                     [(b"2-0", 2, 2), (b"1-0", 1, 2), (b"5-0", 0, 0)], "entries")
        expect_equal([(name, count) for name, _, _, count in
                      connection.ask("XPENDING", "s", "g", "-", "+", 9, "b")],
                     [(b"1-0", 3), (b"2-0", 3), (b"5-0", 1)], "what is pending for the consumer")


@case()
def workers_that_wait_claim_what_becomes_idle(env):
    cluster = env.cluster()
    leader = cluster.wait_settled()
    read = ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "CLAIM", 300, "STREAMS", "s", ">")
    with resp.Connection(leader.client_address) as admin, \
            resp.Connection(cluster.followers()[0].client_address) as first, \
            resp.Connection(leader.client_address) as second:
        admin.ask("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        first.send(resp.encode(*read))
        second.send(resp.encode(*read))
        wait_until(lambda: b"blocked_clients:1" in admin.ask("INFO", "clients"), 10, "one waits")
        admin.ask("XADD", "s", 1, "f", "v")
        found = sorted(worker.receive()[0][1][0][2:] for worker in (first, second))
        expect(found[0] == [0, 0] and found[1][0] >= 300 and found[1][1] == 1,
               "one gets the new entry, and the other one when it is idle", found)


@case()
def the_last_entry_of_an_empty_stream_is_waited_for(env):
    address = env.cluster(size=1).wait_leader().client_address
    with resp.Connection(address) as admin, resp.Connection(address) as reader:
        reader.send(resp.encode("XREAD", "BLOCK", 0, "STREAMS", "s", "+"))
        wait_until(lambda: b"blocked_clients:1" in admin.ask("INFO", "clients"), 10, "it waits")
        admin.ask("XADD", "s", 1, "f", "v")
        expect_equal(reader.receive(), [[b"s", [[b"1-0", [b"f", b"v"]]]]], "XREAD")


@case()
def a_rough_trim_spares_what_is_not_acknowledged(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.pipeline([("XADD", "s", n, "f", "v") for n in range(1, 451)] + [
            ("XGROUP", "CREATE", "s", "g", 0),
            ("XREADGROUP", "GROUP", "g", "c", "COUNT", 420, "STREAMS", "s", ">"),
            ("XACK", "s", "g", *range(2, 400))])
        expect_equal(connection.pipeline([
            ("XTRIM", "s", "MAXLEN", "~", 200, "ACKED"), ("XTRIM", "s", "MINID", 440, "ACKED"),
            ("XTRIM", "s", "MAXLEN", 0, "DELREF"), ("XPENDING", "s", "g", "-", "+", 9)]),
            [199, 199, 52, []], "removed entries, and those that stay pending")


@case()
def a_producer_is_remembered_across_a_restart_but_not_for_ever(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.wait_leader()
    large = ("XADD", "s", "IDMPAUTO", "p", "*", "f", b"v" * 2_000_000)
    small = ("XADD", "t", "IDMP", "p", "m", "*", "f", "v")
    first = resp.ask(server.client_address, *large)
    expect_equal(resp.ask(server.client_address, "SAVE"), b"OK", "a snapshot")
    server.kill()
    server.start()
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        expect_equal(connection.ask(*large), first, "the id of a retry")
        expect(connection.ask(*large[:-1], b"v" * 1_999_999 + b"w") != first, "another value")
        _, _, first = connection.pipeline([small, ("XCFGSET", "t", "IDMP-DURATION", 1), small])
        wait_until(lambda: connection.ask(*small) != first, 10, "the message is forgotten")


@case()
def a_released_entry_is_claimed_immediately_and_stays_fatal(env: Environment) -> None:
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.pipeline([("XADD", "s", n, "f", "v") for n in range(1, 5)] + [
            ("XGROUP", "CREATE", "s", "g", 0),
            ("XREADGROUP", "GROUP", "g", "a", "STREAMS", "s", ">"),
            ("XNACK", "s", "g", "SILENT", "IDS", 1, 1), ("XNACK", "s", "g", "FAIL", "IDS", 1, 2),
            ("XNACK", "s", "g", "FATAL", "IDS", 1, 3),
            ("XREADGROUP", "GROUP", "g", "b", "CLAIM", 3600000, "STREAMS", "s", ">")])
        expect_equal([(owner, count) for _, owner, _, count in
                      connection.ask("XPENDING", "s", "g", "-", "+", 9)],
                     [(b"b", 1), (b"b", 2), (b"b", 2 ** 63 - 1), (b"a", 1)], "pending entries")


@case()
def kill_maxage_spares_young_clients(env):
    address = env.cluster(size=1).wait_leader().client_address
    with resp.Connection(address) as old:
        old.ask("CLIENT", "NO-TOUCH", "on")
        expect(b" flags=T " in old.ask("CLIENT", "INFO"), "the flag of NO-TOUCH")
        expect_equal(resp.ask(address, "CLIENT", "KILL", "MAXAGE", 1000), 0, "while it is young")
        time.sleep(1.1)
        expect(resp.ask(address, "CLIENT", "KILL", "MAXAGE", 1) >= 1 and old.is_closed(), "later")


@case()
def all_servers_are_one_shard(env):
    cluster = env.cluster()
    cluster.wait_settled()
    shard, = {resp.ask(address, "CLUSTER", "MYSHARDID") for address in cluster.client_addresses}
    expect(re.fullmatch(rb"[0-9a-f]{40}", shard), "the id", shard)


@case()
def ranges_of_members_with_different_scores_are_those_of_redis(env):
    chance = random.Random(1)
    bounds = ["-", "+"] + [sign + letter for sign in "[(" for letter in "abcdefgh"]
    lines = []
    for size in [chance.randint(2, 7) for _ in range(100)] + [500] * 10:
        members = chance.sample("abcdefgh", size) if size < 8 else \
            sorted("%s%d" % (chance.choice("abcdefgh"), n) for n in range(size))
        lines += ["DEL z", "ZADD z " + " ".join(
            "%d %s" % (chance.randrange(3) if size < 8 else n, member)
            for n, member in enumerate(members))]
        for limit in "", "LIMIT 0 2", "LIMIT 1 2", "LIMIT 2 -1":
            ends = "%s %s" % (chance.choice(bounds), chance.choice(bounds))
            lines += ["ZRANGEBYLEX z %s %s" % (ends, limit), "ZLEXCOUNT z " + ends,
                      "ZREVRANGEBYLEX z %s %s" % (ends, limit),
                      "ZRANGESTORE y z %s BYLEX %s" % (ends, limit)]
        lines += ["ZREMRANGEBYLEX z " + ends, "ZRANGE z 0 -1"]
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        with resp.Connection(redis.address) as connection:
            wanted = connection.pipeline([line.split() for line in lines])
    finally:
        redis.stop()
    cluster = env.cluster(size=1)
    with resp.Connection(cluster.wait_settled().client_address) as connection:
        connection.ask("XDELEX", "none", "IDS", 1, 1)  # Raises the cluster to level 7.
        found = connection.pipeline([line.split() for line in lines])
    for line, reply, wanted_reply in zip(lines, found, wanted):
        expect_equal(reply, wanted_reply, line)


if __name__ == "__main__":
    run()
