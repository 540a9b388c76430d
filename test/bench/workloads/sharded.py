"""
Compares three shards of three servers with one kvapp cluster, and with a Valkey or Redis Cluster of
three primaries with two replicas each. All have production settings and appendfsync always. Each
shard gets its own 50 connections. The systems take turns; figures are medians.

CPU time is measured twice. With all shards under load, nine servers compete for the cores, which
also slows down clusters without shards. Loading one shard at a time shows the cost of shards alone.
"""

import argparse
import contextlib
import dataclasses
import os
import shutil
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import cluster as library
import resp
from compare import Results, flush, positive, print_row, ratio
from loads import LOADS, RANDOM, Command, run
from sharded_cluster import SLOTS
from systems import PRODUCTION, Kvapp, Peer, System, configure, cpu_seconds, key_in
from tap import wait_until

SHARDS = 3
RANGES = [range(-(-SLOTS * i // SHARDS), -(-SLOTS * (i + 1) // SHARDS)) for i in range(SHARDS)]
WORKLOADS = ("set", "sessions", "hashes", "pages", "limiter", "plain-set", "plain-get")


def start_kvapp(stack: contextlib.ExitStack, binary: str, folder: str,
                ports: library.Ports) -> list[System]:
    shards = [Kvapp(stack, binary, tempfile.mkdtemp(dir=folder), ports, ["--shard", str(number)])
              for number in range(SHARDS)]
    run([binary, "client", "--cluster", "/".join(shard.cluster.text for shard in shards),
         "shard", "assemble"], env=library.environment_of())
    configure(shards[0], PRODUCTION)
    return [*shards]


def start_peer(stack: contextlib.ExitStack, binary: str, folder: str,
               ports: library.Ports) -> list[System]:
    shards = [Peer(stack, binary, folder, ports, slots) for slots in RANGES]
    for shard in shards[1:]:
        shards[0].meet(shard.address)
    for shard in shards:
        configure(shard, PRODUCTION)
    wait_until(lambda: all(serves(shard) for shard in shards), 60, "the cluster is whole")
    return [*shards]


def serves(shard: Peer) -> bool:
    return b"cluster_state:ok" in resp.ask(shard.address, "CLUSTER", "INFO")


def for_shard(load: Command, number: int) -> Command:
    """Adds the shard's hash tag to the key, which is the first word with a random part."""
    words = list(load.words)
    position = next(i for i, word in enumerate(words) if RANDOM in str(word))
    words[position] += f"{{{key_in(RANGES[number])}}}"
    return dataclasses.replace(load, words=words)


def apply(shards: list[System], load: Command, concurrency: int = SHARDS) -> float:
    """Returns the seconds that it took to run the load on all shards."""
    began = time.monotonic()
    with ThreadPoolExecutor(concurrency) as pool:
        list(pool.map(lambda i: for_shard(load, i).throughput(shards[i].address),
                      range(len(shards))))
    seconds = time.monotonic() - began
    for shard in shards:
        shard.settle()
    return seconds


def measure(shards: list[System], load: Command, concurrency: int, results: Results) -> None:
    for shard in shards:
        flush(shard)
    if load.setup:
        apply(shards, load.setup)
    count = load.count * len(shards)
    before = sum(map(cpu_seconds, shards))
    results.rate.append(count / apply(shards, load, concurrency))
    results.cpu_us.append((sum(map(cpu_seconds, shards)) - before) * 1e6 / count)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench --shards", description=__doc__)
    parser.add_argument("--kvapp", required=True, type=os.path.abspath, help=argparse.SUPPRESS)
    parser.add_argument("--shards", nargs="*", choices=WORKLOADS, metavar="NAME",
                        help=f"only some of: {', '.join(WORKLOADS)}")
    parser.add_argument("--peer", default=shutil.which("valkey-server") or "redis-server",
                        help="the path of valkey-server or redis-server (default: %(default)s)")
    parser.add_argument("--rounds", type=positive, default=5, help="(default: 5)")
    options = parser.parse_args()
    if shutil.which(options.peer) is None:
        parser.error(f"cannot run {options.peer}; pass the path of valkey-server with --peer")
    return options


def main() -> None:
    options = parse()
    with library.place_for_benchmarks() as (folder, ports), contextlib.ExitStack() as stack:
        single: list[System] = [Kvapp(stack, options.kvapp, folder, ports)]
        configure(single[0], PRODUCTION)
        shards = start_kvapp(stack, options.kvapp, folder, ports)
        peer = start_peer(stack, options.peer, folder, ports)
        print_row("workload", "operations/s", f"relative to {peer[0].name}",
                  "leaders' CPU µs per operation", "relative to one cluster",
                  "loading one shard at a time")
        print("|---" * 6 + "|")
        for load in (LOADS[name] for name in options.shards or WORKLOADS):
            assert isinstance(load, Command)
            ours, theirs, in_turn, alone = Results(), Results(), Results(), Results()
            for _ in range(options.rounds):
                measure(shards, load, SHARDS, ours)
                measure(peer, load, SHARDS, theirs)
                measure(shards, load, 1, in_turn)
                measure(single, load, 1, alone)
            print_row(load.title, f"{statistics.median(ours.rate):,.0f}",
                      f"{ratio(ours.rate, theirs.rate):.2f}",
                      f"{statistics.median(ours.cpu_us):.1f}",
                      f"{ratio(ours.cpu_us, alone.cpu_us):.2f}",
                      f"{ratio(in_turn.cpu_us, alone.cpu_us):.2f}")


if __name__ == "__main__":
    main()
