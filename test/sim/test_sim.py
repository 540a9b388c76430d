"""
Runs the simulator as users do: fixed seeds, seeds of past bugs, and random seeds must pass, and a
seed must have the same hash in every build. --suite selects the slower cases: in `nightly`, a large
set of seeds must reach every rare branch. Prints TAP.
"""

import argparse
import os
import re
import subprocess
import sys
import time

FIXED_SEEDS = "1..8"         # under the sanitizers
FIXED_WITNESS_SEEDS = "1..3"
BRANCH_SEEDS = "1..600"      # in the release build
HASH_SEEDS = (1, 2, 3)
BEYOND_SEEDS = "1..200"
PRESSURE_SEEDS = "1..6"
WITNESS_SEEDS = "1..40"
WITNESS_BRANCH_SEEDS = "1..200"
CRASHED = (("2", "2", "none"), ("5", "3", "power"))
FRESH_SECONDS = 5
HUNG_SECONDS = 600           # for runs that never end; a busy machine may be very slow
CRASH_POINTS_SECONDS = 3600  # for the thousands of runs of one seed

OPTIONS = argparse.Namespace()
CASES = []  # pairs: a function, and its suite


class Skip(Exception):
    pass


def case(suite="quick"):
    def register(function):
        CASES.append((function, suite))
        return function
    return register


def sim(binary, *words, timeout=HUNG_SECONDS):
    done = subprocess.run((binary, "sim") + words, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          timeout=timeout, check=False, text=True)
    return done.returncode, done.stdout, done.stderr


def expect_well(binary, *words, timeout=HUNG_SECONDS):
    status, out, err = sim(binary, *words, timeout=timeout)
    if status != 0 or err:
        raise AssertionError("\n".join([" ".join(words), out[-3000:], err[-3000:]]))
    return out


def reached(out: str) -> dict[str, int]:
    counts = re.findall(r"^ +(\d+)  (.*)$", out.split("\nreached\n")[1], re.MULTILINE)
    return {words: int(count) for count, words in counts}


def read_header() -> str:
    path = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../src/sim/sim.h")
    with open(path, encoding="utf-8") as file:
        return file.read()


def release():
    if not os.path.exists(OPTIONS.release):
        raise Skip("no release build")
    return OPTIONS.release


@case()
def fixed_seeds_pass():
    expect_well(OPTIONS.kvapp, "--seeds", FIXED_SEEDS)
    expect_well(OPTIONS.kvapp, "--seeds", FIXED_WITNESS_SEEDS, "--witnesses")


@case()
def seeds_of_past_bugs_pass():
    binary = OPTIONS.release if os.path.exists(OPTIONS.release) else OPTIONS.kvapp
    with open(os.path.join(os.path.dirname(__file__), "seeds.txt"), encoding="utf-8") as file:
        lines = [line.split("#")[0].split() for line in file]
    for words in filter(None, lines):
        expect_well(binary, *words)


@case()
def known_failures_still_occur() -> None:
    binary = OPTIONS.release if os.path.exists(OPTIONS.release) else OPTIONS.kvapp
    table = read_header().split("#define KNOWN_FAILURES(X)")[1].split("\n\n")[0]
    rows = re.findall(r'"([^"]+)",[\s\\]+"(--[^"]+)"', table)
    if len(rows) != table.count(" X("):
        raise AssertionError("a row of KNOWN_FAILURES names no run:" + table)
    for words, options in rows:
        if words not in expect_well(binary, *options.split()):
            raise AssertionError(
                f'kvapp sim {options} no longer shows that "{words}". If that bug is fixed, remove '
                "its row from KNOWN_FAILURES in src/sim/sim.h. Otherwise choose another seed.")


@case()
def random_seeds_pass():
    first = int(os.environ.get("TEST_SEED", time.time() * 1000)) % 1000000000 * 1000
    print("# fresh seeds from %d on" % first)
    expect_well(OPTIONS.kvapp, "--seeds", "%d..%d" % (first, first + 999),
                "--for", str(FRESH_SECONDS))


@case()
def the_same_seed_is_the_same_run_on_every_build():
    for seed in HASH_SEEDS:
        lines = [expect_well(binary, "--seed", str(seed))
                 for binary in (OPTIONS.kvapp, OPTIONS.kvapp, release())]
        if len(set(lines)) != 1 or "hash" not in lines[0]:
            raise AssertionError("\n".join(lines))


@case(suite="nightly")
def every_rare_branch_is_reached():
    counts = reached(expect_well(release(), "--seeds", BRANCH_SEEDS))
    witnesses = reached(expect_well(release(), "--seeds", WITNESS_BRANCH_SEEDS, "--witnesses"))
    counts |= {words: count for words, count in witnesses.items() if "witness" in words}
    missed = [words for words, count in counts.items() if count == 0 and "tiny limits" not in words]
    if missed or len(counts) < 20:
        raise AssertionError("never reached: " + ", ".join(missed))


@case(suite="full")
def witnesses_hand_over_copy_snapshots_and_change_roles() -> None:
    out = expect_well(release(), "--seeds", WITNESS_SEEDS, "--witnesses", "--jobs", "1")
    summary = re.search(r"^witnesses .*", out, re.MULTILINE)
    if summary is None or " 0 " in summary[0]:
        raise AssertionError(out)


@case(suite="full")
def servers_under_pressure_come_near_their_ceiling_and_stay_below_it() -> None:
    out = expect_well(release(), "--seeds", PRESSURE_SEEDS, "--pressure", "--jobs", "1")
    if int(re.search(r"(\d+) within 10% of the ceiling", out).group(1)) == 0:
        raise AssertionError(out)


@case(suite="full")
def every_crash_point_is_survived():
    for seed, seconds, faults in CRASHED:
        out = expect_well(release(), "--seed", seed, "--duration", seconds, "--faults", faults,
                          "--crash-points", timeout=CRASH_POINTS_SECONDS)
        runs, crashes = (int(re.search(what, out).group(1))
                         for what in (r"^runs +(\d+)", r"elections, (\d+) crashes"))
        counts = reached(out)
        documents = counts["a transaction on a JSON document and a Bloom filter"]
        searches = counts["a search whose hits matched a full scan"]
        if runs < 1000 or min(crashes, documents, searches) < runs / 2:
            raise AssertionError(out)


@case(suite="nightly")
def beyond_the_fault_budget_every_reply_is_correct():
    out = expect_well(release(), "--seeds", BEYOND_SEEDS, "--beyond",
                      "--faults", "io-error,rot,power,kill,stall")
    for words, least in (("a damaged log set aside", 1),
                         ("a server stopped by a disk failure", 20)):
        if int(re.search(r"(\d+)  " + words, out).group(1)) < least:
            raise AssertionError(out)


@case()
def a_run_has_enough_requests():
    out = expect_well(OPTIONS.kvapp, "--seed", "1", "--faults", "none")
    operations, answered = map(int, re.search(r"(\d+) operations, (\d+) answered", out).groups())
    if operations < 500 or answered < 0.95 * operations:
        raise AssertionError(out)


@case()
def a_trace_shows_elections_commits_and_requests():
    out = expect_well(OPTIONS.kvapp, "--seed", "2", "--duration", "4", "--trace")
    for word in ("leads term", "commit", "client 1: operation", "everything heals"):
        if word not in out:
            raise AssertionError("the trace has no " + word)


@case()
def wrong_options_are_refused():
    for words in (("--seeds", "5"), ("--seeds", "9..3"), ("--nodes", "2"),
                  ("--nodes", "1", "--witnesses"),
                  ("--faults", "rain"), ("--crash-points",), ("--seeds", "1..2", "--trace")):
        status, out, err = sim(OPTIONS.kvapp, *words)
        if status != 2 or out or not err.startswith("kvapp sim: "):
            raise AssertionError("%r: %d, %r, %r" % (words, status, out, err))


@case()
def the_help_names_every_fault():
    faults = re.findall(r'X\([A-Z_]+, "([a-z-]+)"\)', read_header())
    said = expect_well(OPTIONS.kvapp, "--help").split("--faults LIST")[1].split("[default")[0]
    missing = set(faults) - set(re.findall(r"[a-z-]+", said))
    if len(faults) < 10 or missing:
        raise AssertionError("of %d faults the help lacks %s" % (len(faults), sorted(missing)))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--kvapp", required=True)
    parser.add_argument("--release", required=True)
    parser.add_argument("--suite", choices=["quick", "full", "nightly"], default="quick")
    parser.parse_args(namespace=OPTIONS)
    cases = [function for function, suite in CASES if suite == OPTIONS.suite]
    sys.stdout.reconfigure(line_buffering=True)
    print("1..%d" % len(cases))
    failed = False
    for number, function in enumerate(cases, 1):
        began = time.monotonic()
        try:
            function()
            print("ok %d - %s" % (number, function.__name__))
        except Skip as skip:
            print("ok %d - %s # SKIP %s" % (number, function.__name__, skip))
        except (AssertionError, subprocess.TimeoutExpired) as error:
            failed = True
            print("not ok %d - %s" % (number, function.__name__))
            print("\n".join("# " + line for line in str(error).split("\n")))
        print("# %.1f s" % (time.monotonic() - began))
    sys.exit(1 if failed else 0)


main()
