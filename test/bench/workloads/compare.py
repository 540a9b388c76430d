"""
Compares three kvapp servers with a Valkey or Redis primary and two replicas, all with appendfsync
always and TLS. It measures throughput and the leader's CPU time, and then latency at half of each
system's throughput while all its servers write snapshots. The systems take turns; figures are
medians.
"""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import os
import shutil
import statistics
import sys
import types
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import bars
import cluster as library
import npm
import resp
from certificates import Authority
from loads import BALLAST, HERE, LOADS, TIMEOUT_S, UNPIPELINED, Jobs, Load
from systems import PRODUCTION, Kvapp, Peer, System, configure, cpu_seconds, tls_arguments


@dataclasses.dataclass
class Results:
    """Of one system and one workload, with one figure for each round."""

    rate: list[float] = dataclasses.field(default_factory=list)
    cpu_us: list[float] = dataclasses.field(default_factory=list)
    p99_ms: list[float] = dataclasses.field(default_factory=list)
    p999_ms: list[float] = dataclasses.field(default_factory=list)


def flush(system: System) -> None:
    with resp.Connection(system.address, timeout=TIMEOUT_S) as connection:
        connection.ask("FLUSHALL")


def measure_throughput(system: System, load: Load, results: Results, authority: str = "") -> None:
    flush(system)
    if load.setup:
        load.setup.throughput(system.address)
        system.settle()
    before = cpu_seconds(system)
    address = system.tls_address if authority else system.address
    results.rate.append(load.throughput(address, authority))
    system.settle()
    results.cpu_us.append((cpu_seconds(system) - before) * 1e6 / load.count)


def measure_latency(system: System, load: Load, seconds: float, results: Results) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(load.latencies, system.address, statistics.median(results.rate) / 2,
                              seconds)
        while not running.done():
            system.snapshot()
    system.settle()
    quantiles = statistics.quantiles(running.result(), n=1000, method="inclusive")
    results.p99_ms.append(quantiles[989] * 1000)
    results.p999_ms.append(quantiles[998] * 1000)


def measure(systems: list[System], load: Load, options: argparse.Namespace,
            authority: str) -> list[Results]:
    found = [Results() for _ in systems]
    for _ in range(options.rounds):
        for system, results in zip(systems, found):
            measure_throughput(system, load, results, authority)
    if load in UNPIPELINED.values() or options.latency_rounds < 1:
        return found
    for system in systems:
        flush(system)
        BALLAST.throughput(system.address)
        system.settle()
    for _ in range(options.latency_rounds):
        for system, results in zip(systems, found):
            measure_latency(system, load, options.seconds, results)
    return found


def ratio(ours: list[float], theirs: list[float]) -> float:
    return statistics.median(a / b for a, b in zip(ours, theirs))


def print_row(*cells: Any) -> None:
    print("| " + " | ".join(cells) + " |", flush=True)


def report(peer: str, found: dict[str, list[Results]]) -> None:
    median = statistics.median
    print()
    print_row("workload", "operations/s", f"relative to {peer}", "leader's CPU µs per operation",
              f"relative to {peer}")
    print("|---" * 5 + "|")
    for title, (ours, theirs) in found.items():
        print_row(title, f"{median(ours.rate):,.0f}", f"{ratio(ours.rate, theirs.rate):.2f}",
                  f"{median(ours.cpu_us):.1f}", f"{ratio(ours.cpu_us, theirs.cpu_us):.2f}")
    found = {title: pair for title, pair in found.items() if pair[0].p99_ms}
    if not found:
        return
    print()
    print_row("workload", "kvapp: operations/s", "p99, ms", "p99.9, ms", f"{peer}: operations/s",
              "p99, ms", "p99.9, ms")
    print("|---" * 7 + "|")
    for title, pair in found.items():
        print_row(title, *(cell for one in pair for cell in (
            f"{median(one.rate) / 2:,.0f}", f"{median(one.p99_ms):,.0f}",
            f"{median(one.p999_ms):,.0f}")))


def positive(word: str) -> int:
    if int(word) < 1:
        raise ValueError(word)
    return int(word)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench --workloads", description=__doc__)
    parser.add_argument("--kvapp", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--workloads", nargs="*", choices=list(LOADS), metavar="NAME",
                        help=f"only some of: {', '.join(LOADS)}")
    parser.add_argument("--peer", default=shutil.which("valkey-server") or "redis-server",
                        help="the path of valkey-server or redis-server (default: %(default)s)")
    parser.add_argument("--rounds", type=positive, default=5, help="for throughput (default: 5)")
    parser.add_argument("--latency-rounds", type=int, default=3, help="(default: 3; 0: none)")
    parser.add_argument("--seconds", type=positive, default=3,
                        help="of each latency round (default: 3)")
    parser.add_argument("--production", action="store_true",
                        help="set a memory limit, volatile-lru and notifications of expired keys")
    parser.add_argument("--plaintext", action="store_true",
                        help="no TLS; the clients that measure latency never use it")
    parser.add_argument("--chart", metavar="FILE", help="write an SVG chart of the ratios")
    options = parser.parse_args()
    if shutil.which(options.peer) is None:
        parser.error(f"cannot run {options.peer}; pass the path of valkey-server with --peer")
    return options


def main() -> None:
    options = parse()
    binary = os.path.abspath(options.kvapp)
    loads = [LOADS[name] for name in options.workloads or LOADS]
    for load in loads:
        if isinstance(load, Jobs):
            load.node_path = npm.packages(types.SimpleNamespace(binary=binary), HERE)
    found = {}
    with library.place_for_benchmarks() as (folder, ports), contextlib.ExitStack() as stack:
        authority = None if options.plaintext else Authority(folder)
        peer = Peer(stack, options.peer, folder, ports, authority=authority)
        arguments = tls_arguments(authority) if authority else []
        systems: list[System] = [Kvapp(stack, binary, folder, ports, arguments), peer]
        for system in systems if options.production else ():
            configure(system, PRODUCTION)
        for number, load in enumerate(loads, 1):
            print(f"{number} of {len(loads)}: {load.title}", flush=True)
            found[load.title] = measure(systems, load, options, authority.path if authority else "")
    report(peer.name, found)
    if options.chart:
        with open(options.chart, "w", encoding="utf-8") as file:
            file.write(bars.draw(peer.name, list(found),
                                 [ratio(a.rate, b.rate) for a, b in found.values()],
                                 [ratio(a.cpu_us, b.cpu_us) for a, b in found.values()]))


if __name__ == "__main__":
    main()
