"""
The soak test: runs random applications and operator actions against real clusters, and checks
eight promises. See README.md.

The exit status is 0 if the test passed, 1 if it failed, and 77 if this machine cannot run it.
"""

import argparse
import collections
import itertools
import os
import signal
import sys
import time
from collections.abc import Iterator

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[1:1] = [os.path.join(TESTS, path) for path in ("lib", "etcd", "runner")]

from actions import ACTIONS
from applications import APPLICATIONS
from known_failures import KnownFailure, read_known_failures
from namespaces import enter_namespaces, need_namespaces
from nightly import duration
from plan import NOT_WITH_SHARDS, ONLY_WITH_SHARDS, PLAIN, STANDBY, Plan, draw
from promises import violations
from results import STATUS_SKIPPED
from rounds import Result, run_round
from tap import Skip, chosen_seed
from timeline import PROMISES, Violation

ATTEMPTS = 10  # to show a known failure, since a seed does not fix the timing
LAST_ACTIONS = 12
LOG_LINES = 12


def names(text: str) -> list[str]:
    known = [one.name for one in (*APPLICATIONS, *ACTIONS)] + [PLAIN, STANDBY]
    if unknown := set(text.split(",")) - set(known):
        raise argparse.ArgumentTypeError(
            f"{', '.join(sorted(unknown))} is unknown; choose from {', '.join(known)}")
    return text.split(",")


def memory_mib(text: str) -> int:
    if not text.isdigit() or not 128 <= int(text) <= 1024:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of MiB from 128 to 1024")
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("time", nargs="?", type=duration, default=0, metavar="TIME",
        help="start new rounds for this long, such as 20m (default: one round)")
    add("--kvapp", required=True, metavar="BINARY", help="the release binary to test")
    add("--build", default=os.path.join(os.path.dirname(TESTS), "build"), metavar="DIRECTORY",
        help="the build directory that has test/draw_requests (default: build)")
    add("--seed", type=int, help="the first round's seed; later rounds count up (default: random)")
    add("--memory", type=memory_mib, metavar="MIB", help="the limit of each data member")
    add("--mode", choices=("store", "cache"), help="whether a full cluster refuses or evicts")
    add("--shards", type=int, choices=(0, 2, 3), help="the number of shards; 0 for none")
    add("--with", dest="needed", type=names, default=[], metavar="NAMES",
        help="skip the seeds that do not draw all of these applications and actions")
    add("--only", type=names, metavar="NAMES",
        help="omit all other applications and actions, to narrow down a failure")
    add("--check-known", nargs="*", metavar="NAME",
        help="instead, check that these known failures still occur (default: all)")
    add("--no-known", action="store_true", help="treat known failures like new ones")
    add("--keep-going", action="store_true", help="continue after a round has failed")
    add("--keep", action="store_true", help="keep each round's directory, with the logs")
    parser.set_defaults(release=None, io="auto")  # for cluster.Environment
    options = parser.parse_args()
    if not os.access(options.kvapp, os.X_OK):
        parser.error(f"{options.kvapp} is not a program; run ./dev build")
    if not os.access(os.path.join(options.build, "test/draw_requests"), os.X_OK):
        parser.error(f"the generator of requests is missing; run ninja -C {options.build} "
                     "test/draw_requests")
    if options.only and not set(options.needed) <= set(options.only):
        parser.error("--only omits a name of --with; add it to both")
    for name in options.needed:
        if options.shards is not None and (
                reason := (NOT_WITH_SHARDS if options.shards else ONLY_WITH_SHARDS).get(name)):
            parser.error(f"--shards {options.shards} omits {name}, because {reason}")
    return options


class Soak:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.known = [] if options.no_known else read_known_failures()
        self.start = time.monotonic()
        self.rounds = 0
        self.failures: list[str] = []  # the commands that repeat them
        self.seen: collections.Counter[str] = collections.Counter()
        self.closest: tuple[float, str] | None = None  # the least free memory, and where

    def say(self, text: str) -> None:
        minutes, seconds = divmod(round(time.monotonic() - self.start), 60)
        print(f"{minutes:3}:{seconds:02} {text}", flush=True)

    def plans(self) -> Iterator[Plan]:
        options = self.options
        for seed in itertools.count(chosen_seed(options.seed)):
            plan = draw(seed, options.memory, options.mode, options.only, options.shards)
            if set(options.needed) <= set(plan.names()):
                yield plan

    def soak(self) -> None:
        for plan in self.plans():
            self.play(plan, self.options.only)
            if (time.monotonic() > self.start + self.options.time
                    or self.failures and not self.options.keep_going):
                break

    def check_known(self, entry: KnownFailure) -> None:
        plan = draw(entry.seed, only=entry.only)
        if not any(entry.name in self.play(plan, entry.only) for _ in range(ATTEMPTS)):
            self.say(f"FAILED: {entry.name} did not occur in {ATTEMPTS} rounds. If it is fixed, "
                     "remove it from test/soak/known_failures.ini")
            self.failures.append(f"./dev soak --check-known {entry.name}")

    def play(self, plan: Plan, only: list[str] | None) -> set[str]:
        """Runs and reports a round. Returns the names of the known failures that occurred."""
        self.say(str(plan))
        result = run_round(plan, self.options)
        self.rounds += 1
        seen, new = set(), []
        for violation in violations(result.timeline):
            text = result.timeline.describe(violation)
            matches = {one.name for one in self.known if one.matches(violation.promise, text)}
            seen |= matches
            if not matches:
                new.append(violation)
        self.seen.update(seen)
        for peak, limit in result.peaks:
            found = limit - peak, f"{peak:.0f} of {limit} MiB, with seed {plan.seed}"
            self.closest = min(self.closest or found, found)
        peaks = ", ".join(f"{peak:.0f}/{limit}" for peak, limit in result.peaks)
        self.say(f"{'FAILED' if new else 'ok'}; peaks in MiB: {peaks}"
                 + (f"; known: {', '.join(sorted(seen))}" if seen else ""))
        if new:
            self.failures.append(self.command(plan, only))
            print_failure(plan, result, new)
            print(f"To repeat the round: {self.failures[-1]}\n", flush=True)
        return seen

    def command(self, plan: Plan, only: list[str] | None) -> str:
        options = self.options
        values = {"kvapp": options.kvapp, "seed": str(plan.seed), "memory": options.memory,
                  "mode": options.mode, "only": only and ",".join(only),
                  "shards": options.shards is not None and str(options.shards)}
        return " ".join([sys.executable, os.path.relpath(__file__),
                         *(f"--{name} {value}" for name, value in values.items() if value),
                         *["--no-known"] * options.no_known])

    def summarize(self) -> None:
        self.say(f"rounds: {self.rounds}, failures: {len(self.failures)}")
        if self.closest:
            print(f"The peak closest to its limit: {self.closest[1]}")
        for name, count in self.seen.most_common():
            print(f"Known failure {name}, rounds: {count}")
        for command in self.failures:
            print(f"Failed: {command}")


def print_failure(plan: Plan, result: Result, found: list[Violation]) -> None:
    timeline = result.timeline
    for number, log in result.logs.items():
        print(f"\nThe end of the log of machine {number}:")
        print("\n".join("    " + line[:300] for line in log.splitlines()[-LOG_LINES:]))
    print("\nThe last actions:")
    for span in [span for span in timeline.spans if span.start <= found[0].end][-LAST_ACTIONS:]:
        print(f"    {span.start:5.1f} to {span.end:5.1f} s  {span.name}")
    for promise in dict.fromkeys(violation.promise for violation in found):
        print(f"\nSeed {plan.seed} broke promise {promise}: {PROMISES[promise]}.")
        for violation in [one for one in found if one.promise == promise][:LAST_ACTIONS]:
            print(f"    {violation.start:5.1f} to {violation.end:5.1f} s  "
                  + timeline.describe(violation))


def main() -> int:
    options = parse_options()
    enter_namespaces()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # removes the control groups
    soak = Soak(options)
    try:
        need_namespaces()
        if options.check_known is None:
            soak.soak()
        else:
            entries = {entry.name: entry for entry in soak.known}
            if unknown := set(options.check_known) - set(entries):
                sys.exit(f"test/soak/known_failures.ini has no entry {', '.join(unknown)}")
            for name in options.check_known or entries:
                soak.check_known(entries[name])
    except Skip as skip:
        print(f"The soak test needs root, control groups and loop devices: {skip}")
        return STATUS_SKIPPED
    except KeyboardInterrupt:
        soak.summarize()
        return 128 + signal.SIGINT
    soak.summarize()
    return 1 if soak.failures else 0


if __name__ == "__main__":
    sys.exit(main())
