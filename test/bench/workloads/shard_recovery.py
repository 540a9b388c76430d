"""
Fills three shards, each with two data members and a witness, and measures how long they take to
recover: from the loss of all leaders, from a restart of all servers, and from the loss of a member,
which a new server replaces. The servers have default options, and need over twice as much memory as
the data. Values are random, so they do not compress.
"""

import argparse
import contextlib
import itertools
import os
import random
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import cluster as library
import resp
from loads import run
from sharded_cluster import SLOTS, slot_of
from tap import expect, expect_equal, wait_until

SHARDS = 3
VALUE_BYTES = 1000
BATCH = 200
TIMEOUT_S = 900

Result = TypeVar("Result")


class Shard:
    def __init__(self, binary: str, folder: str, ports: library.Ports, number: int) -> None:
        self.folder, self.ports, self.number = tempfile.mkdtemp(dir=folder), ports, number
        self.cluster = library.Cluster(binary, self.folder, ports,
                                       arguments=["--shard", str(number)])
        self.cluster.server(3).arguments.append("--witness")
        self.tags = [tag for tag in range(3000) if slot_of(str(tag)) * SHARDS // SLOTS == number]

    def key(self, index: int) -> bytes:
        return b"key:{%d}:%011d" % (self.tags[index // BATCH % len(self.tags)], index)

    def connect(self) -> resp.Connection:
        leader = self.cluster.wait_leader(TIMEOUT_S)
        return resp.Connection(leader.client_address, timeout=TIMEOUT_S)

    def fill(self, count: int) -> None:
        values = random.Random(self.number)
        with self.connect() as connection:
            for first in range(0, count, BATCH):
                pairs = ((self.key(index), values.randbytes(VALUE_BYTES))
                         for index in range(first, min(first + BATCH, count)))
                expect_equal(connection.ask("MSET", *itertools.chain(*pairs)), b"OK", "MSET")
        self.cluster.wait_equal(TIMEOUT_S)

    def accepts_write(self) -> bool:
        for server in self.cluster.running:
            with contextlib.suppress(OSError, resp.Closed, resp.NoAnswer):
                if resp.ask(server.client_address, "SET", self.key(0), "new") == b"OK":
                    return True
        return False

    def await_write(self) -> None:
        wait_until(self.accepts_write, TIMEOUT_S, f"shard {self.number} accepts a write")

    def key_count(self) -> int:
        with self.connect() as connection:
            count: int = connection.ask("DBSIZE")
            return count

    def replace(self, old: library.Server) -> None:
        """Returns when the new server is a voter, and has applied the whole log."""
        new = library.Server(old.binary, 4, self.ports.take(), self.folder, [])
        new.arguments = ["--node-id", "4", "--bind", new.address, "--data-dir", new.data, "--shard",
                         str(self.number), "--join", self.cluster.running[0].address]
        self.cluster.servers[self.cluster.servers.index(old)] = new
        new.start()
        client(self.cluster.binary, self.cluster.text, "--shard", self.number, "member", "replace",
               old.id, f"4={new.address}")
        self.cluster.wait_equal(TIMEOUT_S)


def client(binary: str, addresses: str, *words: object) -> None:
    run([binary, "client", "--cluster", addresses, "--timeout", f"{TIMEOUT_S}s", *words],
        env=library.environment_of())


def in_parallel(action: Callable[[Shard], Result], shards: list[Shard]) -> list[Result]:
    with ThreadPoolExecutor() as pool:
        return list(pool.map(action, shards))


@contextlib.contextmanager
def timed(title: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    print(f"{title}: {time.monotonic() - began:.2f} s", flush=True)


def measure(shards: list[Shard], count: int) -> None:
    with timed(f"loading {SHARDS * count:,} values of {VALUE_BYTES} bytes"):
        in_parallel(lambda shard: shard.fill(count), shards)

    leaders = [shard.cluster.wait_settled(TIMEOUT_S) for shard in shards]
    with timed("killing all leaders, until every shard accepts a write"):
        for leader in leaders:
            leader.process.kill()
        in_parallel(Shard.await_write, shards)

    for server in (server for shard in shards for server in shard.cluster.servers):
        server.kill()
    with timed("restarting all servers, until every shard accepts a write"):
        for shard in shards:
            shard.cluster.start(wait=False)
        in_parallel(Shard.await_write, shards)

    lost = [shard.cluster.wait_settled(TIMEOUT_S) for shard in shards][0]
    lost.destroy()
    shards[0].await_write()
    with timed("replacing a lost data member of one shard"):
        shards[0].replace(lost)
    expect_equal(in_parallel(Shard.key_count, shards), [count] * SHARDS, "the numbers of keys")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench --recovery", description=__doc__)
    parser.add_argument("--kvapp", required=True, type=os.path.abspath, help=argparse.SUPPRESS)
    parser.add_argument("--recovery", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--gigabytes", type=float, default=6, metavar="N",
                        help="the size of all values (default: %(default)s)")
    options = parser.parse_args()
    count = int(options.gigabytes * 1e9 / VALUE_BYTES / SHARDS)
    expect(count > 0, "--gigabytes must be positive")
    with library.place_for_benchmarks() as (folder, ports), contextlib.ExitStack() as stack:
        shards = [Shard(options.kvapp, folder, ports, number) for number in range(SHARDS)]
        for shard in shards:
            stack.callback(shard.cluster.stop, TIMEOUT_S)
            shard.cluster.start()
        client(options.kvapp, "/".join(shard.cluster.text for shard in shards), "shard", "assemble")
        measure(shards, count)


if __name__ == "__main__":
    main()
