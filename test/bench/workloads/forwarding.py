"""
Measures plain clients that reach three shards at one address. The peer is twemproxy in front of
three Valkey or Redis primaries, each with two replicas and appendfsync always. A second table
compares the CPU time of all servers for forwarded and for direct requests to one shard. The systems
take turns; figures are medians.
"""

import argparse
import contextlib
import dataclasses
import glob
import os
import shutil
import statistics
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import cluster as library
import resp
from compare import Results, positive, print_row, ratio
from loads import LOADS, Command
from sharded import SHARDS, for_shard, start_kvapp
from systems import PRODUCTION, Kvapp, Peer, System, configure
from tap import wait_until

GETS = dataclasses.replace(LOADS["plain-get"], title="GETs", count=300_000, pipeline=16)
WORKLOADS = [LOADS["set"], GETS, LOADS["sessions"], LOADS["plain-set"], LOADS["plain-get"]]


def start_twemproxy(stack: contextlib.ExitStack, folder: str, ports: library.Ports,
                    shards: list[System]) -> str:
    address = f"{library.HOST}:{ports.take()}"
    path = Path(folder, "nutcracker.yml")
    path.write_text(f"shards:\n  listen: {address}\n  redis: true\n  servers:\n"
                    + "".join(f"    - {shard.address}:1\n" for shard in shards), encoding="ascii")
    process = stack.enter_context(subprocess.Popen(
        [shutil.which("nutcracker") or "/usr/sbin/nutcracker", "-c", path, "-o", f"{path}.log",
         "-a", library.HOST, "-s", str(ports.take())], preexec_fn=library.die_with_parent))
    stack.callback(process.kill)

    def serves() -> bool:
        with contextlib.suppress(ConnectionRefusedError):
            return resp.ask(address, "SET", "ready", 1) == b"OK"
        return False

    wait_until(serves, 10, "twemproxy serves")
    return address


def cpu_us_of_all(shards: list[System]) -> float:
    pids = [server.pid for shard in shards if isinstance(shard, Kvapp)
            for server in shard.cluster.servers]
    return sum(int(Path(path).read_text(encoding="ascii").split()[0])
               for pid in pids for path in glob.glob(f"/proc/{pid}/task/*/schedstat")) / 1000


def measure(shards: list[System], address: str, load: Command, results: Results) -> None:
    before = cpu_us_of_all(shards)
    results.rate.append(load.throughput(address))
    for shard in shards:
        shard.settle()
    results.cpu_us.append((cpu_us_of_all(shards) - before) / load.count)


def compare(rounds: int, load: Command, *sides: tuple[list[System], str]) -> list[Results]:
    """Each side is its shards, and the address that gets the load."""
    found = [Results() for _ in sides]
    for shards, address in sides:
        measure(shards, address, load.setup or load, Results())
    for _ in range(rounds):
        for (shards, address), results in zip(sides, found):
            measure(shards, address, load, results)
    return found


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench --forwarding", description=__doc__)
    parser.add_argument("--kvapp", required=True, type=os.path.abspath, help=argparse.SUPPRESS)
    parser.add_argument("--forwarding", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--peer", default=shutil.which("valkey-server") or "redis-server",
                        help="the path of valkey-server or redis-server (default: %(default)s)")
    parser.add_argument("--rounds", type=positive, default=5, help="(default: 5)")
    return parser.parse_args()


def main() -> None:
    options = parse()
    with library.place_for_benchmarks() as (folder, ports), contextlib.ExitStack() as stack:
        shards = start_kvapp(stack, options.kvapp, folder, ports)
        peers: list[System] = [Peer(stack, options.peer, folder, ports) for _ in range(SHARDS)]
        for peer in peers:
            configure(peer, PRODUCTION)
        entry, proxy = (shards, shards[0].address), start_twemproxy(stack, folder, ports, peers)
        print_row("workload", "operations/s", f"relative to twemproxy and {peers[0].name}")
        print("|---" * 3 + "|")
        for load in WORKLOADS:
            ours, theirs = compare(options.rounds, load, entry, (peers, proxy))
            print_row(load.title, f"{statistics.median(ours.rate):,.0f}",
                      f"{ratio(ours.rate, theirs.rate):.2f}")
        print()
        print_row("workload", "CPU µs of a direct request", "forwarded, relative to that")
        print("|---" * 3 + "|")
        for load in WORKLOADS:
            in_shard = dataclasses.replace(for_shard(load, 1),
                                           setup=load.setup and for_shard(load.setup, 1))
            direct, forwarded = compare(options.rounds, in_shard, (shards, shards[1].address),
                                        entry)
            print_row(load.title, f"{statistics.median(direct.cpu_us):.1f}",
                      f"{ratio(forwarded.cpu_us, direct.cpu_us):.2f}")


if __name__ == "__main__":
    main()
