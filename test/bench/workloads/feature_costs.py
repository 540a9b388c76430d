"""
Measures what optional features cost. Two clusters take turns: one with default settings, and one
with a single feature. Figures are medians of the ratios between them.
"""

import argparse
import contextlib
import dataclasses
import os
import subprocess
import sys
from collections.abc import Callable
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import cluster as library
import resp
from certificates import Authority
from compare import Results, measure_throughput, positive, print_row, ratio
from loads import LOADS
from systems import PRODUCTION, Kvapp, configure, info, tls_arguments
from tap import expect_equal, wait_until

MEASURED = [LOADS["set"], LOADS["limiter"]]


class Trial:
    """Each public method starts a cluster with one feature."""

    def __init__(self, stack: contextlib.ExitStack, binary: str) -> None:
        self.stack, self.binary = stack, binary
        self.folder, self.ports = stack.enter_context(library.place_for_benchmarks())
        self.client_options: list[str] = []

    def plain(self, **options: Any) -> Kvapp:
        return Kvapp(self.stack, self.binary, self.folder, self.ports, **options)

    def configured(self, settings: dict[str, str]) -> Kvapp:
        system = self.plain()
        configure(system, settings)
        return system

    def tracking(self) -> Kvapp:
        system = self.plain()
        client = self.stack.enter_context(resp.Connection(system.address))
        client.ask("HELLO", 3)
        expect_equal(client.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "other:"), b"OK")
        return system

    def replica(self) -> Kvapp:
        system, port = self.plain(), str(self.ports.take())
        self._spawn("redis-server", "--bind", library.HOST, "--port", port, "--save", "",
                    "--replicaof", *system.address.split(":"))
        wait_until(lambda: "online" in info(system.address, "replication").get("slave0", ""), 30,
                   "the replica")
        return system

    def archiver(self) -> Kvapp:
        system, archive = self.plain(), os.path.join(self.folder, "archive")
        os.mkdir(archive)
        self._spawn(self.binary, "client", "--cluster", system.cluster.text, "backup", "--every",
                    "1h", "--log-every", "1s", archive)
        wait_until(lambda: os.listdir(archive), 30, "the first backup")
        return system

    def tls(self) -> Kvapp:
        authority = Authority(self.folder)
        self.client_options = ["--tls", "--cacert", authority.path]
        return self.plain(arguments=tls_arguments(authority))

    def _spawn(self, *words: str) -> None:
        process = self.stack.enter_context(subprocess.Popen(
            words, cwd=self.folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env=library.environment_of(), preexec_fn=library.die_with_parent))
        self.stack.callback(process.kill)
        self.stack.callback(lambda: expect_equal(process.poll(), None, f"status of {words[0]}"))


FEATURES: dict[str, Callable[[Trial], Kvapp]] = {
    "production settings": lambda trial: trial.configured(PRODUCTION),
    "all keyspace notifications": lambda trial: trial.configured({"notify-keyspace-events": "AKE"}),
    "client tracking": Trial.tracking,
    "the change stream": lambda trial: trial.configured({"changes-stream": "changes"}),
    "a Redis replica": Trial.replica,
    "log archiving": Trial.archiver,
    "TLS": Trial.tls,
    "a witness": lambda trial: trial.plain(has_witness=True),
}


def measure(binary: str, start: Callable[[Trial], Kvapp], rounds: int) -> list[float]:
    ratios = []
    with contextlib.ExitStack() as stack:
        baseline = Trial(stack, binary).plain()
        trial = Trial(stack, binary)
        system = start(trial)
        for load in MEASURED:
            own_load = dataclasses.replace(load, options=trial.client_options)
            default, changed = Results(), Results()
            for _ in range(rounds):
                measure_throughput(baseline, load, default)
                measure_throughput(system, own_load, changed)
            ratios += [ratio(changed.rate, default.rate), ratio(changed.cpu_us, default.cpu_us)]
    return ratios


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench --features", description=__doc__)
    parser.add_argument("--kvapp", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--features", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--rounds", type=positive, default=5, help="(default: 5)")
    options = parser.parse_args()
    print_row("feature", *(cell for load in MEASURED
                           for cell in (f"{load.title}: throughput", "leader's CPU time")))
    print("|---" * (1 + 2 * len(MEASURED)) + "|")
    for title, start in FEATURES.items():
        ratios = measure(os.path.abspath(options.kvapp), start, options.rounds)
        print_row(title, *(f"{one:.2f}" for one in ratios))


if __name__ == "__main__":
    main()
