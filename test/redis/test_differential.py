"""Sends the same requests to kvapp and to redis-server, and expects the same replies."""

import os
import random
import re
import subprocess
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import blocked_clients
import differential
import resp
from normal import NEWER, documented_rows, is_of_module
from tap import case, expect, expect_equal, run

FIXED_SEED = 20240501
COUNT = 5000
# kvapp refuses these, whatever their arguments are, or has other subcommands.
OTHER_SYNTAX = (b"debug", b"migrate", b"module|loadex", b"replicaof", b"slaveof")
# Redis has these only since later versions.
NEWER_OPTIONS = (b"IFEQ", b"IFNE", b"IFDEQ", b"IFDNE")
NEWER_TIPS = {b"client|setname", b"config|resetstat", b"config|rewrite", b"latency|reset",
              b"msetnx", b"randomkey", b"scan"}
NEWER_ARITY = {b"zrank", b"zrevrank"}
NEWER_SYNTAX = NEWER_ARITY | {b"client|kill", b"hscan", b"zscan", b"xadd", b"xreadgroup", b"xtrim",
                              b"zinter", b"zinterstore", b"zunion", b"zunionstore"}


def sides(env, size=1, arguments=()):
    redis = differential.RedisServer(env.ports.take(), env.folder, *differential.UNLIMITED)
    arguments = ["--redis-mode", "standalone", *differential.REDIS_7, *arguments]
    return env.cluster(size=size, arguments=arguments), redis


def compare(env, seed, protocol, size=1, count=COUNT):
    cluster, redis = sides(env, size)
    print("# requests by seed %d, RESP%d, %d servers" % (seed, protocol, size))
    try:
        found = differential.compare(cluster, redis.address, seed, count, protocol)
    finally:
        redis.stop()
    expect(not found, "\n".join(found).replace("\n", " | "))
    cluster.wait_equal()


@case(timeout=60)
def replies_in_resp2_equal_those_of_redis(env):
    compare(env, FIXED_SEED, 2)


@case(timeout=60)
def replies_in_resp3_equal_those_of_redis(env):
    compare(env, FIXED_SEED, 3)


@case(timeout=60)
def replies_of_any_of_three_servers_equal_those_of_redis(env):
    compare(env, random.randrange(2 ** 32), random.choice([2, 3]), size=3)


def compare_blocked(env, seed: int, size: int, count: int) -> None:
    # A client loses its turn if its server is silent for six heartbeats, as it may be under load.
    cluster, redis = sides(env, size, ["--heartbeat-interval", "250", "--election-timeout-min",
                                       "1200", "--election-timeout-max", "1500"])
    print("# blocked clients by seed %d, %d servers" % (seed, size))
    try:
        cluster.wait_settled()
        found = blocked_clients.compare(cluster.client_addresses, redis.address, seed, count)
    finally:
        redis.stop()
    expect(found is None, found)


@case(timeout=60)
def blocked_clients_are_served_as_in_redis(env):
    compare_blocked(env, FIXED_SEED, size=1, count=300)


@case(timeout=60)
def blocked_clients_of_three_servers_are_served_as_in_redis(env):
    compare_blocked(env, FIXED_SEED + 1, size=3, count=200)


@case()
def every_tolerated_difference_is_a_row_of_the_manual(_env: Any) -> None:
    path = os.path.join(os.path.dirname(os.path.abspath(__file__)),
                        "../../docs/reference/differences.md")
    with open(path, encoding="utf-8") as page:
        rows = set(re.findall(r"^\| ([^|]+) \|", page.read(), re.MULTILINE))
    expect_equal(documented_rows() - rows, set(), "topics without a row")


@case()
def every_command_of_redis_for_keys_is_among_the_requests(env):
    address, = env.cluster(size=1).client_addresses
    make = differential.random_requests.Generator(random.Random(FIXED_SEED))
    made = {make.request(pairs)[0].lower() for pairs in (make.all, make.waiting)
            for _ in range(20000)}
    made |= {b"dbsize", b"migrate"}  # by steps.py, after a SCAN; always refused
    for category in "read", "write":
        names = resp.ask(address, "COMMAND", "LIST", "FILTERBY", "ACLCAT", category)
        missing = [name for name in names if name not in made | NEWER and b"|" not in name
                   and not name.startswith(b"kv.") and not is_of_module(name)]
        expect(not missing, "random_requests.py makes no", *missing)


@case()
def keys_of_requests_and_their_flags_are_those_of_redis(env):
    """COMMAND GETKEYS and GETKEYSANDFLAGS, by which proxies route requests."""
    cluster, redis = sides(env)
    requests = """SET k v|SET k v EX 1 GET|GET k|MGET a b|MSETNX a 1 b 2|DEL a b|TOUCH a b|
        COPY a b|RENAME a b|RENAMENX a b|EXPIRE k 1|TYPE k|MOVE k 1|SORT k|
        SORT k BY x GET # STORE d|SORT_RO k|HSET h f v|HSETNX h f v|HDEL h f|HGETALL h|
        HINCRBY h f 1|LINSERT l BEFORE a b|LPOP l|LREM l 1 a|LMOVE a b LEFT LEFT|
        BLMOVE a b LEFT LEFT 0|BLPOP a b 0|LMPOP 1 a LEFT|BLMPOP 0 2 a b LEFT|SADD s m|
        SMOVE a b m|SINTERSTORE d a b|SUNIONSTORE d a b c|SINTERCARD 2 a b|ZADD z 1 m|
        ZMPOP 2 a b MIN|ZUNION 2 a b|ZDIFFSTORE d 2 a b|ZRANGESTORE d s 0 1|BZPOPMIN a b 0|
        XADD k * f v|XREAD COUNT 1 STREAMS a b 0 0|XREADGROUP GROUP g c STREAMS a b 0 0|
        XGROUP CREATE k g 0|XINFO STREAM k|XAUTOCLAIM k g c 0 0|EVAL x 2 a b c|EVAL x 0|
        EVAL_RO x 1 k|WATCH a b|MEMORY USAGE k|LCS a b|SPUBLISH c m|PUBLISH c m|PING x|GET a b|
        nosuch x|CLIENT HELP|BITFIELD k|BITFIELD k GET u8 0|BITFIELD k GET u8 0 SET u8 0 1|
        BITFIELD k OVERFLOW FAIL GET u8 0|BITFIELD k INCRBY u8 0 1|BITFIELD k GET u8|BITFIELD k x"""
    try:
        for line in requests.split("|"):
            for name in "GETKEYS", "GETKEYSANDFLAGS":
                words = ["COMMAND", name, *line.split()]
                expect_equal(resp.ask(cluster.client_addresses[0], *words),
                             resp.ask(redis.address, *words), " ".join(words))
    finally:
        redis.stop()


@case(timeout=60)
def two_servers_of_redis_do_not_differ(env):
    """Otherwise the comparison itself is wrong."""
    one, other = [differential.RedisServer(env.ports.take(), env.folder, *differential.UNLIMITED)
                  for _ in range(2)]
    seed = random.randrange(2 ** 32)
    print("# requests by seed %d" % seed)
    try:
        found = differential.compare(one, other.address, seed, COUNT, random.choice([2, 3]))
    finally:
        one.stop()
        other.stop()
    expect(not found, "\n".join(found).replace("\n", " | "))


@case(timeout=60)
def command_info_equals_that_of_redis(env):
    cluster, redis = sides(env)
    try:
        with resp.Connection(cluster.client_addresses[0]) as ours, \
                resp.Connection(redis.address) as theirs:
            names = [name for name in ours.ask("COMMAND", "LIST") if b"|" not in name]
            expect(len(names) > 60, "commands", names)
            own = {name for name in names if name.startswith(b"kv.")} | {b"sentinel"} | NEWER
            own |= set(filter(is_of_module, names))
            wrong = []
            for name in names:
                found, = ours.ask("COMMAND", "INFO", name)
                wanted, = theirs.ask("COMMAND", "INFO", name)
                if name in NEWER_ARITY:
                    wanted[1] = -wanted[1]
                if name in own and wanted is None:
                    continue
                if wanted is None or shown(found) != shown(wanted):
                    wrong.append((name, wanted and shown(wanted), shown(found)))
    finally:
        redis.stop()
    expect(not wrong, "name, arity, flags, first key, last key, step; Redis's, then ours:",
           *wrong[:10])


def routing(info: list[Any]) -> tuple[list[bytes], list[Any]]:
    """Returns a command's routing tips, and where its keys are and how it uses them."""
    specs = [dict(zip(spec[::2], spec[1::2])) for spec in info[8]]
    return ([tip for tip in info[7] if b"_policy:" in tip],
            [(sorted(set(spec[b"flags"]) - {b"variable_flags"}), spec[b"begin_search"],
              spec[b"find_keys"]) for spec in specs])


@case(timeout=60)
def command_info_routes_requests_like_that_of_redis(env):
    cluster, redis = sides(env)
    try:
        with resp.Connection(cluster.client_addresses[0]) as ours, \
                resp.Connection(redis.address) as theirs:
            names = set(ours.ask("COMMAND", "LIST")) & set(theirs.ask("COMMAND", "LIST"))
            expect(len(names) > 200, "commands that both have", names)
            pairs = {name: [routing(side.ask("COMMAND", "INFO", name)[0])
                            for side in (theirs, ours)] for name in names}
    finally:
        redis.stop()
    expect_equal({name for name, pair in pairs.items() if pair[0][0] != pair[1][0]}, NEWER_TIPS)
    # kvapp refuses MIGRATE, and its PFCOUNT never writes.
    expect_equal({name for name, pair in pairs.items() if pair[0][1] != pair[1][1]},
                 {b"migrate", b"pfcount"})


@case(timeout=60)
def command_docs_have_the_syntax_of_redis(env):
    cluster, redis = sides(env)
    try:
        with resp.Connection(cluster.client_addresses[0], protocol=3) as ours, \
                resp.Connection(redis.address, protocol=3) as theirs:
            names = [name for name in ours.ask("COMMAND", "LIST")
                     if name not in {*OTHER_SYNTAX, *NEWER_SYNTAX} and
                     theirs.ask("COMMAND", "DOCS", name)]
            expect(len(names) > 80, "commands that both have", names)
            for name in names:
                expect_equal(arguments_of(ours, name), arguments_of(theirs, name), name)
        # For containers redis-cli also shows the subcommands, and Redis has more of them.
        lines = b"".join(b"help %s\n" % name.replace(b"|", b" ") for name in names
                         if not any(other.startswith(name + b"|") for other in names))
        found, wanted = [syntax_lines(address, lines)
                         for address in (cluster.client_addresses[0], redis.address)]
        for option in NEWER_OPTIONS:
            found = [re.sub(rb"\|%s [a-z-]+" % option, b"", line) for line in found]
    finally:
        redis.stop()
    expect_equal(len(wanted), lines.count(b"\n"), "lines of syntax")
    expect_equal(found, wanted, "what redis-cli shows")


def arguments_of(connection, name):
    (_, docs), = connection.ask("COMMAND", "DOCS", name)
    return [syntax(argument) for argument in dict(docs).get(b"arguments", [])]


def syntax(argument):
    """An argument without versions and without the names of groups, which no client shows."""
    fields = dict(argument)
    inner = [syntax(each) for each in fields.get(b"arguments", [])
             if dict(each).get(b"token") not in NEWER_OPTIONS]
    return (None if inner else fields[b"name"], fields[b"type"], fields.get(b"token"),
            sorted(fields.get(b"flags", [])), fields.get(b"key_spec_index"), inner)


def syntax_lines(address, lines):
    """Returns what redis-cli shows about commands, without the summaries."""
    host, port = address.split(":")
    done = subprocess.run(["redis-cli", "-h", host, "-p", port], input=lines, check=True,
                          stdout=subprocess.PIPE, timeout=30)
    return [line for line in done.stdout.splitlines() if line and b":\x1b[0m " not in line]


def shown(info):
    """
    Returns the six fields that every version has, with sorted flags. One flag is about replicas of
    Redis that load a copy.
    """
    return info[:2] + [sorted(set(info[2]) - {b"no_async_loading"})] + info[3:6]


run()
