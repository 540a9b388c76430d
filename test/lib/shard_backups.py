"""Helpers for the tests of backups, archives and restores of a sharded cluster."""

import itertools
from pathlib import Path

from cluster import Environment
from sharded_cluster import Shards
from tap import expect_equal


def tool(env: Environment, *words: str | Path, status: int = 0, **variables: str) -> str:
    """Runs a subcommand, and returns all that it has printed."""
    done = env.run(*map(str, words), timeout=90, environment=variables)
    expect_equal(done.returncode, status, done)
    return str((done.stdout + done.stderr).decode())


def keys_in(shards: Shards) -> dict[str, bytes]:
    found = {}
    for number in range(len(shards.clusters)):
        with shards.connect(number) as connection:
            for key in connection.ask("KEYS", "*"):
                found[key.decode()] = connection.ask("GET", key)
    return found


def fill(shards: Shards, prefix: str) -> dict[str, bytes]:
    """Writes five keys to each shard. Returns all keys of the cluster."""
    for number in range(len(shards.clusters)):
        with shards.connect(number) as connection:
            for key in itertools.islice(shards.keys_of(number, prefix), 5):
                expect_equal(connection.ask("SET", key, f"value of {key}"), b"OK")
    return keys_in(shards)


def restore_shard(shards: Shards, number: int, place: str | Path, **variables: str) -> None:
    for server in shards.clusters[number].servers:
        tool(shards.env, "restore", place, "--shard", str(number), "--cluster", shards.text,
             "--node-id", str(server.id), "--data-dir", server.data, status=0, **variables)


def restore_all(env: Environment, count: int, place: str | Path, **variables: str) -> Shards:
    """Returns a new, assembled cluster with the data of a set."""
    copy = Shards(env, count)
    for number in range(count):
        restore_shard(copy, number, place, **variables)
    return copy.start()
