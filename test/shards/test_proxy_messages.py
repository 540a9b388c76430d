"""Notifications, shard channels and client-side caches of plain clients, across shards."""

import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import resp
from cluster import Environment
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until


def bytes_of(*words: Any) -> list[bytes]:
    return list(resp.words_of(words))


@case()
def notifications_of_all_shards_arrive_once(env: Environment) -> None:
    shards = Shards(env, 3).start()
    with shards.connect_plainly(1) as listener, shards.connect_plainly(2) as writer:
        writer.ask("CONFIG", "SET", "notify-keyspace-events", "E$")
        listener.ask("PSUBSCRIBE", "*")
        with shards.connect(1) as direct:
            direct.ask("SUBSCRIBE", "__keyevent@0__:set")
            for number in range(3):
                writer.ask("SET", shards.key_of(number), 1)
                expect_equal(listener.receive(),
                             bytes_of("pmessage", "*", "__keyevent@0__:set", shards.key_of(number)))
            expect_equal(direct.receive()[-1], shards.key_of(1).encode())
            expect(direct.is_silent(), "a cluster client gets the events of other shards")
        writer.ask("PUBLISH", "news", "once")
        expect_equal(listener.receive(), bytes_of("pmessage", "*", "news", "once"))
        expect_equal(listener.ask("PUNSUBSCRIBE"), [b"punsubscribe", b"*", 0])
        writer.ask("SET", shards.key_of(0), 2)
        expect(listener.is_silent(), "a message has come twice, or too late")


@case()
def shard_channels_work_at_any_server_and_through_a_split(env: Environment) -> None:
    shards = Shards(env, 2).start()
    channels = [f"room{index}" for index in range(12)]
    with shards.connect_plainly(0) as listener, shards.connect_plainly(1) as publisher:
        for channel in channels:
            listener.ask("SSUBSCRIBE", channel)
        for channel in channels:
            expect_equal(publisher.ask("SPUBLISH", channel, "plain"), 1)
            expect_equal(listener.receive(), bytes_of("smessage", channel, "plain"))
            publisher.pipeline([("MULTI",), ("SPUBLISH", channel, "queued"), ("EXEC",)])
            expect_equal(listener.receive(), bytes_of("smessage", channel, "queued"))
        shards.split(0)
        expect(any(shards.owner(channel) == 2 for channel in channels), "no channel has moved")
        for channel in channels:
            shards.ask_owner("SPUBLISH", channel, "direct")
            expect_equal(listener.receive(), bytes_of("smessage", channel, "direct"))


@case()
def cached_keys_of_other_shards_are_invalidated(env: Environment) -> None:
    shards = Shards(env, 2).start()
    key, uncached = shards.key_of(1, "app:"), shards.key_of(1, "other:")
    invalidation = [b"invalidate", [key.encode()]]
    for options in [], ["OPTIN"], ["BCAST", "PREFIX", "app:"]:
        with shards.connect_plainly(0, 3) as cache:
            expect_equal(cache.ask("CLIENT", "TRACKING", "ON", *options), b"OK")
            if options:
                cache.ask("GET", uncached)
            if options == ["OPTIN"]:
                cache.ask("CLIENT", "CACHING", "YES")
            cache.ask("GET", key)
            shards.ask(1, "SET", uncached, 1)
            shards.ask(1, "SET", key, 1)
            expect_equal(cache.receive(), invalidation)
    with shards.connect_plainly(0) as cache, shards.connect_plainly(0) as listener:
        cache.ask("CLIENT", "TRACKING", "ON", "REDIRECT", listener.ask("CLIENT", "ID"))
        listener.ask("SUBSCRIBE", "__redis__:invalidate")
        expect_equal(cache.ask("GET", key), b"1")
        shards.ask(1, "SET", key, 2)
        expect_equal(listener.receive(), [b"message", b"__redis__:invalidate", [key.encode()]])


@case()
def a_failover_flushes_caches_and_keeps_subscriptions(env: Environment) -> None:
    shards = Shards(env, 2, 3).start()
    key = shards.key_of(1)
    with shards.connect_plainly(0, 3) as cache, shards.connect_plainly(0) as listener:
        cache.ask("CLIENT", "TRACKING", "ON")
        cache.ask("GET", key)
        listener.ask("SSUBSCRIBE", key)
        shards.await_leader(1).kill()
        expect_equal(cache.receive(), [b"invalidate", None])
        wait_until(lambda: cache.ask("SPUBLISH", key, "again") == 1, 10, "the listener is back")
        expect_equal(listener.receive(), bytes_of("smessage", key, "again"))


if __name__ == "__main__":
    run()
