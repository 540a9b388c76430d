"""
Measures how long a single server takes from its start to its first read, with a data set and with
ten times as much. kvapp restarts first with the log that the writes have left, and then after SAVE.
With --peer, Valkey or Redis loads the same data from an RDB file, in alternating rounds. Values are
random, so they do not compress. Only one server runs at a time.
"""

import argparse
import contextlib
import functools
import os
import pathlib
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import cluster as library
import resp
from tap import expect_equal, wait_until

KEY = b"key:%011d"
BATCH_BYTES = 200_000
TIMEOUT_S = 600


def serves_reads(address: str) -> bool:
    with contextlib.suppress(OSError), resp.Connection(address, timeout=TIMEOUT_S) as connection:
        return connection.ask("EXISTS", KEY % 0) in (0, 1)
    return False


@contextlib.contextmanager
def running(command: list[str], address: str) -> Iterator[resp.Connection]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          env=library.environment_of(), start_new_session=True) as process:
        try:
            wait_until(lambda: process.poll() is not None or serves_reads(address), TIMEOUT_S,
                       "the server has started")
            if process.returncode is not None:
                sys.exit(f"exited with status {process.returncode}: {' '.join(command)}")
            with resp.Connection(address, timeout=TIMEOUT_S) as connection:
                yield connection
        finally:
            process.terminate()


def fill(connection: resp.Connection, keys: int, value_size: int) -> None:
    value = functools.partial(random.Random(1).randbytes, value_size)
    batch = 1 + BATCH_BYTES // (len(KEY % 0) + value_size)
    for first in range(0, keys, batch):
        numbers = range(first, min(first + batch, keys))
        connection.ask("MSET", *(word for number in numbers for word in (KEY % number, value())))


def drop_page_cache(folder: str) -> None:
    for path in filter(pathlib.Path.is_file, pathlib.Path(folder).rglob("*")):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def save(connection: resp.Connection) -> None:
    while b"still being written" in (reply := connection.ask("SAVE")):
        pass
    expect_equal(reply, b"OK", "the reply to SAVE")


def restart_seconds(command: list[str], address: str, keys: int) -> float:
    began = time.monotonic()
    with running(command, address) as connection:
        expect_equal(connection.ask("DBSIZE"), keys, "the number of keys")
        return time.monotonic() - began


def measure(options: argparse.Namespace, keys: int) -> dict[str, list[float]]:
    """Returns the restart times of each system, in seconds."""
    with library.place_for_benchmarks() as (folder, ports):
        server = library.Cluster(options.kvapp, folder, ports, size=1).server(1)
        address = server.client_address
        kvapp = [options.kvapp, "server", *server.arguments]
        with running(kvapp, address) as connection:
            fill(connection, keys, options.value_size)
        peers = []
        if options.peer:
            peer = [options.peer, "--bind", library.HOST, "--port", address.split(":")[1],
                    "--dir", folder, "--save", ""]
            peers.append((os.path.basename(options.peer), peer))
            with running(peer, address) as connection:
                fill(connection, keys, options.value_size)
                save(connection)
        times: dict[str, list[float]] = {}

        def run_rounds(label: str) -> None:
            for name, command in [(label, kvapp), *peers] * options.rounds:
                if options.cold:
                    drop_page_cache(folder)
                times.setdefault(name, []).append(restart_seconds(command, address, keys))

        run_rounds("kvapp before SAVE")
        with running(kvapp, address) as connection:
            save(connection)
        run_rounds("kvapp after SAVE")
        return times


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench --restart", description=__doc__)
    parser.add_argument("--kvapp", required=True, type=os.path.abspath, help=argparse.SUPPRESS)
    parser.add_argument("--restart", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--peer", metavar="VALKEY-SERVER", help="the binary to compare with")
    parser.add_argument("--keys", type=int, default=400_000,
                        help="in the smaller data set (%(default)s)")
    parser.add_argument("--value-size", type=int, default=1000, help="(%(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="(%(default)s)")
    parser.add_argument("--cold", action="store_true",
                        help="drop the files from the page cache before each start")
    options = parser.parse_args()
    medians: dict[str, list[float]] = {}
    for keys in options.keys, 10 * options.keys:
        print(f"{keys:,} values of {options.value_size} bytes", flush=True)
        for name, times in measure(options, keys).items():
            median = statistics.median(times)
            medians.setdefault(name, []).append(median)
            print(f"  {name}: median {median:.2f} s ({min(times):.2f} to {max(times):.2f})")
    for name, (small, large) in medians.items():
        print(f"{name}: ten times the data takes {large / small:.1f} times as long")


if __name__ == "__main__":
    main()
