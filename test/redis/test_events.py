"""Keyspace notifications: the same ones as of redis-server, on every server."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from differential import REDIS_7, RedisServer
from notifications import COMMANDS, events
from tap import case, expect, expect_equal, run, wait_until


@case(timeout=60)
def every_server_tells_what_redis_tells(env):
    cluster = env.cluster(arguments=REDIS_7)
    redis = RedisServer(env.ports.take(), env.folder)
    try:
        wanted, = events([redis.address], COMMANDS)
    finally:
        redis.stop()
    for heard in events(cluster.client_addresses, COMMANDS):
        expect_equal(heard, wanted, "messages")


@case(timeout=60)
def scripts_cause_the_same_notifications_at_the_leader_and_its_followers(env: Environment) -> None:
    scripts = [f"EVAL redis.call(unpack(ARGV)) 0 {command}" for command in COMMANDS
               if not command.startswith("EVAL")]
    first, *others = events(env.cluster().client_addresses, scripts, "AKEnoc")
    expect(len(first) > 2 * len(scripts), "too few messages", len(first))
    expect_equal(others, [first] * 2, "messages")


@case(timeout=60)
def a_key_that_expires_is_told_at_every_server(env):
    cluster = env.cluster()
    for heard in events(cluster.client_addresses, ["SET k v PX 50", "BLPOP none 0.3"]):
        expect_equal(heard[6:8], [(b"__keyspace@0__:k", b"expired"),
                                  (b"__keyevent@0__:expired", b"k")], "messages")


@case(timeout=60)
def only_the_replacement_of_a_whole_value_counts_as_overwriting(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=["--notify-keyspace-events", "Eoc"])
    address = cluster.wait_leader().client_address
    wait_until(lambda: resp.ask(address, "CONFIG", "GET", "notify-*")[1] == b"ocE", 10, "classes")
    heard, = events([address], ["SET a 1", "INCR a", "APPEND a 1", "SET a 2", "SADD b x",
                                "SADD b y", "SUNIONSTORE a b", "RENAME a b", "SET b 1"], "E$oc")
    expect_equal([(channel.partition(b":")[2].decode(), key.decode()) for channel, key in heard
                  if channel.endswith((b"overwritten", b"type_changed"))],
                 [("overwritten", "a"), ("overwritten", "a"), ("type_changed", "a"),
                  ("overwritten", "b"), ("overwritten", "b"), ("type_changed", "b")], "messages")


@case()
def the_class_of_key_misses_is_refused(env: Environment) -> None:
    address, = env.cluster(size=1).client_addresses
    reply = resp.ask(address, "CONFIG", "SET", "notify-keyspace-events", "Em")
    expect(b"remove the class m" in reply, "the remedy", reply)


if __name__ == "__main__":
    run()
