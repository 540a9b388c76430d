"""Function libraries, which all shards share."""

import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import resp
from cluster import Environment
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until


def library(name: str, result: int, padding: int = 0) -> str:
    return (f"#!lua name={name}\n--{'x' * padding}\n"
            f"redis.register_function('{name}', function() return {result} end)")


def results(shards: Shards, name: str) -> list[Any]:
    """Returns what the function returns in each shard, or None where it is missing."""
    replies = [shards.ask(number, "FCALL", name, 1, shards.key_of(number))
               for number in range(len(shards.clusters))]
    return [None if reply == b"ERR Function not found" else reply for reply in replies]


def ask_directly(shards: Shards, number: int, *requests: tuple[Any, ...]) -> Any:
    with shards.connect(number) as connection:
        return connection.pipeline([("KV.SPANSLOTS",), *requests])[-1]


@case(timeout=90)
def each_change_is_in_force_in_all_shards_when_it_is_acknowledged(env: Environment) -> None:
    shards = Shards(env, 3).start()
    expect_equal(shards.ask(1, "FUNCTION", "LOAD", library("one", 1)), b"one")
    expect_equal(results(shards, "one"), [1] * 3)
    expect(b"already exists" in shards.ask(2, "FUNCTION", "LOAD", library("one", 2)), "replaced")
    dump = shards.ask(2, "FUNCTION", "DUMP")
    shards.ask(0, "FUNCTION", "LOAD", "REPLACE", library("one", 2))
    expect_equal(results(shards, "one"), [2] * 3)
    for name in "big", "huge":
        expect_equal(shards.ask(2, "FUNCTION", "LOAD", library(name, 3, 990_000)), name.encode())
    expect_equal(shards.ask(2, "FUNCTION", "DELETE", "one"), b"OK")
    expect_equal([results(shards, name) for name in ("one", "huge")], [[None] * 3, [3] * 3])
    expect_equal(shards.ask(1, "FUNCTION", "RESTORE", dump, "FLUSH"), b"OK")
    expect_equal([results(shards, name) for name in ("one", "huge")], [[1] * 3, [None] * 3])
    with shards.connect(1) as connection:
        replies = connection.pipeline([("FUNCTION", "FLUSH"), ("FUNCTION", "LIST"),
                                       ("INCR", shards.key_of(1))])
    expect_equal((replies, results(shards, "one")), ([b"OK", [], 1], [None] * 3))


@case(timeout=60)
def a_cluster_client_may_send_a_change_to_every_shard(env: Environment) -> None:
    shards = Shards(env, 2).start()

    def ask_all(*words: Any) -> list[Any]:
        return [ask_directly(shards, number, ("FUNCTION", *words)) for number in (1, 0)]

    expect_equal(ask_all("LOAD", library("one", 1)), [b"one"] * 2)
    dump = shards.ask(0, "FUNCTION", "DUMP")
    expect_equal(ask_all("DELETE", "one"), [b"OK"] * 2)
    expect_equal(ask_all("DELETE", "two"), [b"ERR Library not found"] * 2)
    expect_equal(ask_all("RESTORE", dump), [b"OK"] * 2)
    expect_equal(results(shards, "one"), [1, 1])
    for name in "abc":
        shards.ask(0, "FUNCTION", "LOAD", library(name, 2, 600_000))
    dump = shards.ask(0, "FUNCTION", "DUMP")  # more than a log entry
    expect_equal(ask_all("FLUSH"), [b"OK"] * 2)
    expect_equal(ask_all("RESTORE", dump), [b"OK"] * 2)
    expect_equal(results(shards, "c"), [2, 2])


@case(timeout=90)
def a_shard_that_was_down_catches_up(env: Environment) -> None:
    shards = Shards(env, 2).start()
    for name in "flushed", "kept":
        shards.ask(0, "FUNCTION", "LOAD", library(name, 1))
    shards.clusters[1].stop()
    for words in (("FLUSH",), ("LOAD", library("kept", 2, 700_000)),
                  ("LOAD", library("added", 3, 700_000))):  # too much for a patch
        before = shards.ask(0, "FUNCTION", "LIST")
        with shards.connect(0) as connection:  # The reply waits for the other shard.
            connection.send(resp.encode("FUNCTION", *words))
            wait_until(lambda old=before: shards.ask(0, "FUNCTION", "LIST") != old, 10, "a change")
    shards.clusters[1].start()
    wait_until(lambda: results(shards, "kept") == [2, 2], 20, "the shard has the libraries")
    expect_equal([results(shards, name) for name in ("added", "flushed")], [[3, 3], [None, None]])


@case(timeout=90)
def a_library_of_one_shard_stays_until_a_change_names_it(env: Environment) -> None:
    shards = Shards(env, 3).start()
    for number, name in (0, "both"), (1, "both"), (1, "own"), (2, "last"), (2, "taken"):
        shards.change_only(number, "FUNCTION", "LOAD", library(name, number))
    shards.ask(0, "FUNCTION", "LOAD", library("taken", 7))
    shards.ask(0, "ACL", "SETUSER", "someone")
    expect_equal([results(shards, name) for name in ("both", "own", "taken")],
                 [[0, 1, None], [None, 1, None], [7, 7, 2]])
    shards.ask(2, "FUNCTION", "LOAD", "REPLACE", library("both", 9))
    expect_equal(shards.ask(1, "FUNCTION", "DELETE", "own"), b"OK")
    expect_equal([results(shards, name) for name in ("both", "own", "last")],
                 [[9] * 3, [None] * 3, [None, None, 2]])
    shards.ask(0, "FUNCTION", "FLUSH")
    expect_equal(results(shards, "last"), [None] * 3)


if __name__ == "__main__":
    run()
