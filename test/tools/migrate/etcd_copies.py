"""Fills an etcd, follows it, and compares it with the cluster's copy."""

import contextlib
from collections.abc import Iterator

import rpc
from cluster import REPORTS, Cluster, Environment
from migrating import Migrate
from tap import expect, wait_until

ALL = {1: b"\0", 2: b"\0"}


@contextlib.contextmanager
def following(env: Environment, cluster: Cluster, *words: str) -> Iterator[Migrate]:
    follower = Migrate(env, cluster, *words).wait_for("Following")
    yield follower
    follower.stop_quietly()
    expect(not REPORTS.search(follower.output()), "a report", follower.output())


def contents(client: rpc.Client) -> tuple[int, list[bytes]]:
    """The revision, and the encoded KeyValues."""
    response = client.call("KV/Range", ALL)
    return response.revision, response.fields.get(2, [])


def wait_equal(old: rpc.Client, new: rpc.Client) -> None:
    revision = old.call("KV/Range", {1: b"a"}).revision
    wait_until(lambda: rpc.error_of(new.call, "KV/Range", {1: b"a", 4: revision}) is None, 40,
               f"kvapp has revision {revision}")
    expect(contents(old) == contents(new), "the keyspaces differ")


def put_many(client: rpc.Client, prefix: bytes, count: int, size: int) -> None:
    for first in range(0, count, 100):
        client.call("KV/Txn", {2: [{2: {1: b"%s%05d" % (prefix, number), 2: b"v" * size}}
                                   for number in range(first, first + 100)]})
