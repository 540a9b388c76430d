"""
kvapp with its default redis-compatibility replies as Redis 8.8 does. $KVAPP_TEST_REDIS_8 is the
path of that server. Otherwise conda or one of its kind installs it from conda-forge.
"""

import os
import random
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../redis"))

import conda
import differential
import notifications
import resp
from cluster import Environment
from tap import case, expect, expect_equal, run

COUNT = 20000
# These have the same events only in Redis 8.
NEWER_COMMANDS = """
SET s v|SET s w IFEQ v|DELEX s IFEQ w|INCREX s EX 100|INCREX s PERSIST|MSETEX 2 s 1 t 2|DELEX s
HSET h a 1 b 2 c 3|HEXPIRE h 100 FIELDS 1 a|HPERSIST h FIELDS 1 a|HEXPIRE h 0 FIELDS 1 a
HGETEX h EX 100 FIELDS 1 b|HGETEX h PXAT 1 FIELDS 1 b|HSETEX h EX 100 FIELDS 1 d 1
HGETDEL h FIELDS 2 c d|XADD f 1-1 a 1|XADD f 2-1 a 1|XGROUP CREATE f g 0|XDELEX f IDS 1 1-1
XREADGROUP GROUP g c STREAMS f >|XACKDEL f g IDS 1 2-1|SET f v|RENAME x f|COPY t f REPLACE
""".replace("\n", "|").strip("|").split("|")


def start_redis(env: Environment) -> differential.RedisServer:
    program = (os.environ.get("KVAPP_TEST_REDIS_8")
               or conda.install("redis-server", "build-redis8", "redis-server=8.8"))
    return differential.RedisServer(env.ports.take(), env.folder, *differential.UNLIMITED,
                                    program=program)


def compare(env: Environment, protocol: int, size: int) -> None:
    seed = random.randrange(2 ** 32)
    print(f"# requests by seed {seed}, RESP{protocol}, {size} servers")
    redis = start_redis(env)
    try:
        cluster = env.cluster(size=size, arguments=["--redis-mode", "standalone"])
        found = differential.compare(cluster, redis.address, seed, COUNT // size, protocol)
    finally:
        redis.stop()
    expect(not found, "\n".join(found).replace("\n", " | "))
    cluster.wait_equal()


@case(timeout=180)
def replies_in_resp2_equal_those_of_redis_8(env: Environment) -> None:
    compare(env, 2, 1)


@case(timeout=180)
def replies_in_resp3_equal_those_of_redis_8(env: Environment) -> None:
    compare(env, 3, 1)


@case(timeout=180)
def replies_of_any_of_three_servers_equal_those_of_redis_8(env: Environment) -> None:
    compare(env, random.choice([2, 3]), 3)


@case(timeout=60)
def every_server_publishes_the_notifications_of_redis_8(env: Environment) -> None:
    commands = notifications.COMMANDS + NEWER_COMMANDS
    redis = start_redis(env)
    try:
        wanted, = notifications.events([redis.address], commands, "AKEnoc")
    finally:
        redis.stop()
    for heard in notifications.events(env.cluster().client_addresses, commands, "AKEnoc"):
        expect_equal(heard, wanted, "messages")


@case()
def acl_rules_may_name_every_command_and_category_of_redis_8(env: Environment) -> None:
    redis = start_redis(env)
    try:
        names = resp.ask(redis.address, "COMMAND", "LIST")
        names += [b"@" + name for name in resp.ask(redis.address, "ACL", "CAT")]
    finally:
        redis.stop()
    address, = env.cluster(size=1).client_addresses
    rules = [sign + name for sign in (b"+", b"-") for name in names]
    expect_equal(resp.ask(address, "ACL", "SETUSER", "user", *rules), b"OK")


run()
