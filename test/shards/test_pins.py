"""Prefix rules, which keep an application's keys together in shard 0."""

import json
import os
import sys
import threading
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import resp
from cluster import Environment
from migrating import Redis
from shard_backups import back_up, restore_all, restore_shard
from sharded_cluster import Shards, slot_of
from tap import case, expect, expect_equal, run, wait_until

NUMBERS = range(60)


def direct(shards: Shards, number: int) -> resp.Connection:
    """Returns a connection that sees only the keys of one shard."""
    connection = shards.connect(number)
    connection.ask("KV.SPANSLOTS")
    return connection


def stored(shards: Shards, number: int, pattern: str = "*") -> list[str]:
    with direct(shards, number) as connection:
        return sorted(key.decode() for key in connection.ask("KEYS", pattern))


def pins(shards: Shards, *words: str) -> Any:
    return json.loads(shards.succeed("--json", "shard", "pins", *words))


def rules(shards: Shards, *words: str) -> list[str]:
    return [f"{one['rule']} {one['prefix']}" for one in pins(shards, *words)["rules"]]


def refusal(shards: Shards, *words: str) -> str:
    done = shards.run(*words)
    expect(done.returncode != 0, "it was accepted", words, done.stdout)
    return done.stderr.decode()


def put(shards: Shards, keys: list[str]) -> None:
    """Writes with the C library, which starts at the last shard, and knows nothing else."""
    done = shards.env.run("client", "--cluster", shards.clusters[-1].text,
                          stdin="".join(f"put {key} v\n" for key in keys).encode())
    expect_equal(done.returncode, 0, done)


@case(timeout=120)
def pinned_keys_stay_in_shard_0_through_splits(env: Environment) -> None:
    shards = Shards(env, 0).start()
    pinned = [f"{prefix}{i}" for prefix in ("rq:job:", "rq:log:keep:") for i in NUMBERS]
    others = [f"{prefix}{i}" for prefix in ("page:", "rq:log:") for i in NUMBERS]
    put(shards, pinned + others)
    expect_equal(rules(shards, "pin", "rq:", "spread", "rq:log:"), ["pin rq:", "spread rq:log:"])
    words = ["--pin", "rq:log:keep:"]
    preview = shards.succeed("shard", "split", "0", "127.0.0.2", "--force", "--dry-run", *words)
    expect("pin    rq:log:keep:" in preview and "120 of the 240 keys" in preview, preview)
    expect_equal(len(rules(shards)), 2, "the preview has changed the rules")
    shards.split(0, *words)
    shards.split(0)
    put(shards, [f"rq:new:{i}" for i in NUMBERS])
    pinned += [f"rq:new:{i}" for i in NUMBERS]
    for number in range(3):
        expect_equal(stored(shards, number), sorted(
            [key for key in others if shards.owner(key) == number] + pinned * (number == 0)))
    first, second = shards.key_of(1, "rq:job:"), shards.key_of(2, "rq:job:")
    with shards.connect(0) as connection:
        replies = connection.pipeline([
            ("WATCH", first), ("MULTI",), ("APPEND", first, "1"), ("APPEND", second, "2"),
            ("EXEC",), ("EVAL", "#!lua\nreturn redis.call('GET', ARGV[1])", 1, first, second),
            ("SADD", "rq:ids", second[7:]), ("SORT", "rq:ids", "BY", "nosort", "GET", "rq:job:*")])
        expect_equal(replies[4:], [[2, 2], b"v2", 1, [b"v2"]])
        expect(b"patterns of SORT" in connection.ask("SORT", "rq:ids", "GET", "rq:*"),
               "a pattern may name keys that are spread")
    expect_equal(shards.succeed("eval", "return redis.call('GET', KEYS[1])", "1", first).strip(),
                 "v1")
    own = shards.key_of(0, "rq:job:")
    with direct(shards, 0) as connection:
        expect(own.encode() not in connection.ask("CLUSTER", "GETKEYSINSLOT", slot_of(own), 9), own)
    with direct(shards, 1) as connection:
        expect(b"non local key" in connection.ask("EVAL", "return redis.call('SET', ARGV[1], 1)", 1,
                                                  shards.key_of(1), first), "a script's write")


@case(timeout=60)
def an_assembly_sets_the_first_rules(env: Environment) -> None:
    shards = Shards(env, 2).start(assemble=False)
    shards.succeed("shard", "assemble", "--spread", "cache:", "--loose", "cache:")
    expect_equal(rules(shards), ["pin ", "spread cache:", "loose cache:"])
    keys = [shards.key_of(1, prefix) for prefix in ("cache:", "unacked")]
    put(shards, keys)
    expect_equal([stored(shards, 1), stored(shards, 0)], [keys[:1], keys[1:]])
    expect("shard pins" in refusal(shards, "shard", "assemble", "--pin", "a"), "a second assembly")
    expect("shard pins" in refusal(shards, "shard", "split", "0", "127.0.0.2", "--pin", "a"),
           "a later split")


@case(timeout=90)
def with_shards_only_a_prefix_without_keys_moves(env: Environment) -> None:
    shards = Shards(env, 2).start()
    key, deeper = shards.key_of(1, "job:"), shards.key_of(1, "job:log:")
    put(shards, [key, deeper, "jog", "joa"])
    expect(f"shard 1 has the key {key}" in refusal(shards, "shard", "pins", "pin", "job:"), key)
    expect_equal(rules(shards, "loose", "job:"), ["loose job:"])
    shards.succeed("delete", key)
    expect(deeper in refusal(shards, "shard", "pins", "pin", "job:"), "the second key")
    with direct(shards, 1) as waiting:
        waiting.send(resp.encode("BLPOP", key, 30))
        wait_until(lambda: b"blocked_clients:1" in shards.ask(1, "INFO"), 10, "the client waits")
        expect_equal(rules(shards, "remove", "job:", "pin", "job:", "spread", "job:log:"),
                     ["pin job:", "spread job:log:"])
        expect(isinstance(waiting.receive(), resp.Error), "it would wait at the wrong shard")
    put(shards, [key])
    expect_equal([stored(shards, number, "job:*") for number in (0, 1)], [[key], [deeper]])
    expect("shard 0 has" in refusal(shards, "shard", "pins", "remove", "job:"), "unpinned")
    shards.succeed("delete", key)
    expect_equal(rules(shards, "remove", "job:"), ["spread job:log:"])
    put(shards, [key])
    expect_equal(stored(shards, 1, "job:*"), sorted([key, deeper]))


@case(timeout=90)
def an_unfinished_change_blocks_only_its_prefix_until_it_is_cancelled(env: Environment) -> None:
    shards = Shards(env, 2).start()
    key, other = shards.key_of(1, "job:"), shards.key_of(1)
    generation = shards.ask(1, "KV.PIN", "PIN", "job:")
    shards.clusters[1].stop()
    shards.clusters[1].start()
    with direct(shards, 1) as connection:
        for request in (("SET", key, 1), ("GET", key),
                        ("EVAL", "return redis.call('SET', ARGV[1], 1)", 1, other, key)):
            expect(isinstance(connection.ask(*request), resp.Error), "it was served", request)
        replies = connection.pipeline([("MULTI",), ("SET", other, 1), ("SET", key, 1), ("EXEC",)])
        expect(isinstance(replies[-1], resp.Error), "a part was executed", replies)
        expect_equal(connection.ask("INCR", other), 1)
    expect("unfinished" in shards.succeed("shard", "pins"), "the listing")
    expect_equal(pins(shards, "cancel")["next_rules"], None)
    expect(b"changed meanwhile" in shards.ask(0, "KV.PIN", "COMMIT", generation), "a late commit")
    put(shards, [key])
    expect_equal(stored(shards, 1, "job:*"), [key])


@case(timeout=120)
def a_write_during_a_change_is_never_lost(env: Environment) -> None:
    """The key comes and goes while the rule changes, so changes begin that must be cancelled."""
    shards = Shards(env, 2).start()
    key = shards.key_of(1, "job:")
    stop, lost, written = threading.Event(), [], []

    def write() -> None:
        with direct(shards, 0) as first, direct(shards, 1) as second:
            while not stop.wait(0.01):
                for owner in first, second:
                    if owner.ask("SET", key, 1) != b"OK":
                        continue
                    written.append(owner is first)
                    stop.wait(0.02)
                    while isinstance(reply := owner.ask("DEL", key), resp.Error):
                        if not reply.startswith(b"TRYAGAIN"):
                            break
                    if reply != 1:
                        lost.append(reply)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for edit in ["pin", "remove"] * 3:
            wait_until(lambda edit=edit: shards.run("shard", "pins", edit, "job:").returncode == 0,
                       30, "the prefix is empty at the right moment")
            wait_until(lambda edit=edit: written[-1:] == [edit == "pin"], 10, "the owner serves")
    finally:
        stop.set()
        writer.join()
    expect_equal(lost, [])


@case(timeout=120)
def a_restore_keeps_the_rules_and_drops_keys_that_were_deleted_for_them(env: Environment) -> None:
    shards = Shards(env, 2).start()
    key, other = shards.key_of(1, "job:"), shards.key_of(1)
    put(shards, [key, other])
    old = back_up(shards, "old")
    shards.succeed("delete", key)
    pins(shards, "pin", "job:")
    put(shards, [key])
    copy = restore_all(env, 2, back_up(shards, "new"))
    expect_equal((rules(copy), copy.succeed("get", key).strip()), (["pin job:"], "v"))
    shards.clusters[1].stop()
    shards.clusters[1] = shards.new_cluster(1)
    restore_shard(shards, 1, old)
    shards.clusters[1].start()
    shards.succeed("shard", "assemble")
    expect_equal([stored(shards, 0), stored(shards, 1)], [[key], [other]])
    wait_until(lambda: b"db0:keys=1," in shards.ask(1, "INFO", "keyspace"), 20, "it is swept")


@case(timeout=120)
def an_import_assembles_a_large_value_where_its_key_belongs(env: Environment) -> None:
    redis, shards = Redis(env), Shards(env, 2).start()
    spread, pinned = shards.key_of(1, "rq"), shards.key_of(1, "job:")
    pins(shards, "pin", spread + ":", "pin", "job:")
    elements = [os.urandom(100_000) for _ in range(30)]
    for name in spread, pinned:  # No request for the first is redirected.
        redis.send(("FLUSHALL",), ("RPUSH", name, *elements), ("SAVE",))
        done = env.run("import", "--cluster", shards.clusters[1].text,
                       os.path.join(redis.folder, "dump.rdb"), timeout=90)
        expect_equal(done.returncode, 0, done)
    expect_equal([stored(shards, 0), stored(shards, 1)], [[pinned], [spread]])


@case()
def invalid_rules_are_refused(env: Environment) -> None:
    shards = Shards(env, 0).start()
    for words, reason in ((["pin", "a", "pin", "x" * 129], "at most"), (["pin"], "Usage"),
                          (["pin", "__shard__:a"], "its own keys"), (["tie", "a"], "Usage"),
                          ([word for i in range(30) for word in ("pin", f"{i:0100}")], "at most")):
        expect(reason in refusal(shards, "shard", "pins", *words), "another reason", words)
    expect_equal(rules(shards), [])


if __name__ == "__main__":
    run()
