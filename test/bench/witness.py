"""
Compares two data members and a witness with three data members, in alternating rounds: write
throughput, and the gap between acknowledged writes when the leader is killed under load.
"""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import cluster as library
from tap import wait_until

LOAD_SECONDS = 0.3


@contextlib.contextmanager
def started(binary: str, has_witness: bool) -> Iterator[library.Cluster]:
    with library.place_for_benchmarks() as (folder, ports):
        cluster = library.Cluster(binary, folder, ports)
        cluster.server(3).arguments += ["--witness"] if has_witness else []
        try:
            yield cluster.start()
        finally:
            cluster.stop()


def throughput(cluster: library.Cluster) -> float:
    done = subprocess.run(
        [cluster.binary, "bench", "--cluster", cluster.text, "--clients", "50", "--pipeline", "16",
         "--requests", "1000000", "--key-space", "100000", "--json", "put"],
        capture_output=True, check=True, timeout=600, env=library.environment_of())
    return float(json.loads(done.stdout)["ops_per_second"])


def write_gap_ms(cluster: library.Cluster) -> float:
    leader = cluster.wait_settled()
    load = library.Writers(cluster, 8, "gap", None)
    load.start()
    time.sleep(LOAD_SECONDS)
    leader.kill()
    count = load.count
    wait_until(lambda: load.count > count + 100, 30, "writes continue")
    load.stop()
    leader.start()
    cluster.wait_settled()
    return 1000 * load.longest_gap()


def compare(binary: str, name: str, measure: Callable[[library.Cluster], float],
            rounds: int) -> None:
    with started(binary, False) as plain, started(binary, True) as mixed:
        results = list(zip(*[(measure(plain), measure(mixed)) for _ in range(rounds)]))
    medians = [statistics.median(values) for values in results]
    print(f"{name}, {rounds} rounds")
    for label, median, values in zip(("three data members", "with a witness"), medians, results):
        print(f"  {label}: median {median:,.0f} ({min(values):,.0f} to {max(values):,.0f})")
    print(f"  ratio {medians[1] / medians[0]:.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kvapp", required=True, help="the binary")
    parser.add_argument("--witness", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--failover", type=int, default=50, metavar="N", help="(%(default)s)")
    options = parser.parse_args()
    binary = os.path.abspath(options.kvapp)
    compare(binary, "writes per second", throughput, 5)
    compare(binary, "write gap in ms", write_gap_ms, options.failover)


main()
