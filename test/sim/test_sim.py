"""
Runs the simulator as users do: fixed seeds, seeds of past bugs, and random seeds must pass, and a
seed must have the same hash in every build. A large set of seeds must reach every rare branch.
"""

import os
import random
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))

from cluster import Environment
from tap import case, release_of, run

FIXED_SEEDS = "1..8"
FIXED_WITNESS_SEEDS = "1..3"
BRANCH_SEEDS = "1..600"      # in the release build
BEYOND_SEEDS = "1..200"
PRESSURE_SEEDS = "1..6"
WITNESS_SEEDS = "1..40"
WITNESS_BRANCH_SEEDS = "1..200"
FIXED_SHARD_SEEDS = "1..4"
SHARD_BRANCH_SEEDS = "1..100"
FIXED_ACCIDENT_SEEDS = "1..20"
ACCIDENT_SEEDS = "1..300"
SPLIT_BRANCH_SEEDS = "1..200"
MIGRATION_BRANCH_SEEDS = "1..120"
CRASHED = (("2", "2", "none"), ("5", "3", "power"))
PROGRESS = re.compile(r"^\d+ seeds, .* commits\n", re.MULTILINE)  # printed once a minute
FRESH_SECONDS = 5


def sim(binary: str, *words: str) -> tuple[int, str, str]:
    done = subprocess.run((binary, "sim") + words, capture_output=True, check=False, text=True)
    return done.returncode, done.stdout, PROGRESS.sub("", done.stderr)


def expect_well(binary: str, *words: str) -> str:
    status, out, err = sim(binary, *words)
    if status != 0 or err:
        raise AssertionError("\n".join([" ".join(words), out[-3000:], err[-3000:]]))
    return out


def reached(out: str) -> dict[str, int]:
    counts = re.findall(r"^ +(\d+)  (.*)$", out.split("\nreached\n")[1], re.MULTILINE)
    return {words: int(count) for count, words in counts}


def read_header() -> str:
    with open(os.path.join(HERE, "../../src/sim/sim.h"), encoding="utf-8") as file:
        return file.read()


def expect_fixed_seeds(binary: str) -> None:
    expect_well(binary, "--seeds", FIXED_SEEDS)
    expect_well(binary, "--seeds", FIXED_WITNESS_SEEDS, "--witnesses")
    expect_well(binary, "--seeds", FIXED_SHARD_SEEDS, "--shards", "3")
    expect_well(binary, "--seeds", FIXED_SHARD_SEEDS, "--splits", "2")
    expect_well(binary, "--seeds", FIXED_SHARD_SEEDS, "--splits", "2", "--migration")
    expect_well(binary, "--seeds", FIXED_ACCIDENT_SEEDS, "--accidents")


def expect_same_run(env: Environment, seed: int, *options: str) -> None:
    lines = [expect_well(binary, "--seed", str(seed), *options)
             for binary in (env.binary, env.binary, release_of(env))]
    if len(set(lines)) != 1 or "hash" not in lines[0]:
        raise AssertionError("\n".join(lines))


@case(timeout=150, only="portable")
def fixed_seeds_pass(env: Environment) -> None:
    expect_fixed_seeds(release_of(env))


@case(timeout=150, only="portable")
def fixed_seeds_pass_under_the_sanitizers(env: Environment) -> None:
    expect_fixed_seeds(env.binary)


@case(timeout=150, only="portable")
def seeds_of_past_bugs_pass(env: Environment) -> None:
    with open(os.path.join(HERE, "seeds.txt"), encoding="utf-8") as file:
        lines = [line.split("#")[0].split() for line in file]
    for words in filter(None, lines):
        expect_well(release_of(env), *words)


@case(timeout=150, only="portable")
def random_seeds_pass(env: Environment) -> None:
    first = random.randrange(10**9) * 1000
    print("# fresh seeds from %d on" % first)
    expect_well(env.binary, "--seeds", "%d..%d" % (first, first + 999),
                "--for", str(FRESH_SECONDS))


@case(timeout=150, only="portable")
def the_same_seed_is_the_same_run_on_every_build(env: Environment) -> None:
    expect_same_run(env, 1)


@case(timeout=150, only="portable")
def more_seeds_are_the_same_run_on_every_build(env: Environment) -> None:
    for seed in 2, 3:
        expect_same_run(env, seed)
        expect_same_run(env, seed, "--shards", str(seed))
        expect_same_run(env, seed, "--splits", str(seed))
        expect_same_run(env, seed, "--splits", str(seed), "--migration")


@case(timeout=900, only="portable")
def every_rare_branch_is_reached(env: Environment) -> None:
    counts = reached(expect_well(release_of(env), "--seeds", BRANCH_SEEDS))
    witnesses = reached(expect_well(release_of(env), "--seeds", WITNESS_BRANCH_SEEDS,
                                    "--witnesses"))
    counts |= {words: count for words, count in witnesses.items() if "witness" in words}
    shards = reached(expect_well(release_of(env), "--seeds", SHARD_BRANCH_SEEDS, "--shards", "3"))
    counts |= {words: count for words, count in shards.items() if "shard" in words}
    splits = reached(expect_well(release_of(env), "--seeds", SPLIT_BRANCH_SEEDS, "--splits", "2"))
    counts |= {words: count for words, count in splits.items() if "split" in words}
    migrations = reached(expect_well(release_of(env), "--seeds", MIGRATION_BRANCH_SEEDS,
                                     "--splits", "2", "--migration"))
    counts |= {words: count for words, count in migrations.items() if "kvapp migrate" in words}
    accidents = reached(expect_well(release_of(env), "--seeds", ACCIDENT_SEEDS, "--accidents"))
    counts |= {words: count for words, count in accidents.items() if "accident" in words}
    missed = [words for words, count in counts.items() if count == 0 and "tiny limits" not in words]
    if missed or len(counts) < 20:
        raise AssertionError("never reached: " + ", ".join(missed))


@case(timeout=150, only="portable")
def witnesses_hand_over_copy_snapshots_and_change_roles(env: Environment) -> None:
    out = expect_well(release_of(env), "--seeds", WITNESS_SEEDS, "--witnesses", "--jobs", "1")
    summary = re.search(r"^witnesses .*", out, re.MULTILINE)
    if summary is None or " 0 " in summary[0]:
        raise AssertionError(out)


@case(timeout=150, only="portable")
def servers_under_pressure_come_near_their_ceiling_and_stay_below_it(env: Environment) -> None:
    out = expect_well(release_of(env), "--seeds", PRESSURE_SEEDS, "--pressure", "--jobs", "1")
    if int(re.search(r"(\d+) within 10% of the ceiling", out).group(1)) == 0:
        raise AssertionError(out)


@case(timeout=900, only="portable")
def every_crash_point_is_survived(env: Environment) -> None:
    for seed, seconds, faults in CRASHED:
        out = expect_well(release_of(env), "--seed", seed, "--duration", seconds,
                          "--faults", faults, "--crash-points")
        runs, crashes = (int(re.search(what, out).group(1))
                         for what in (r"^runs +(\d+)", r"elections, (\d+) crashes"))
        counts = reached(out)
        documents = counts["a transaction on a JSON document and a Bloom filter"]
        searches = counts["a search whose hits matched a full scan"]
        if runs < 1000 or min(crashes, documents, searches) < runs / 2:
            raise AssertionError(out)


@case(timeout=900, only="portable")
def beyond_the_fault_budget_every_reply_is_correct(env: Environment) -> None:
    out = expect_well(release_of(env), "--seeds", BEYOND_SEEDS, "--beyond",
                      "--faults", "io-error,rot,power,kill,stall")
    for words, least in (("a damaged log set aside", 1),
                         ("a server stopped by a disk failure", 20)):
        if int(re.search(r"(\d+)  " + words, out).group(1)) < least:
            raise AssertionError(out)


@case(timeout=60, only="portable")
def a_run_has_enough_requests(env: Environment) -> None:
    out = expect_well(env.binary, "--seed", "1", "--faults", "none")
    operations, answered = map(int, re.search(r"(\d+) operations, (\d+) answered", out).groups())
    if operations < 500 or answered < 0.95 * operations:
        raise AssertionError(out)


@case(timeout=60, only="portable")
def a_trace_shows_elections_commits_and_requests(env: Environment) -> None:
    out = expect_well(env.binary, "--seed", "2", "--duration", "4", "--trace")
    for word in ("leads term", "commit", "client 1: operation", "everything heals"):
        if word not in out:
            raise AssertionError("the trace has no " + word)


@case(timeout=60, only="portable")
def wrong_options_are_refused(env: Environment) -> None:
    for words in (("--seeds", "5"), ("--seeds", "9..3"), ("--nodes", "2"),
                  ("--nodes", "1", "--witnesses"), ("--shards", "5"),
                  ("--shards", "2", "--splits", "3"), ("--migration",),
                  ("--shards", "2", "--nodes", "5"), ("--shards", "2", "--beyond"),
                  ("--faults", "rain"), ("--crash-points",), ("--seeds", "1..2", "--trace")):
        status, out, err = sim(env.binary, *words)
        if status != 2 or out or not err.startswith("kvapp sim: "):
            raise AssertionError("%r: %d, %r, %r" % (words, status, out, err))


@case(timeout=60, only="portable")
def the_help_names_every_fault(env: Environment) -> None:
    faults = re.findall(r'X\([A-Z_]+, "([a-z-]+)"\)', read_header())
    said = expect_well(env.binary, "--help").split("--faults LIST")[1].split("[default")[0]
    missing = set(faults) - set(re.findall(r"[a-z-]+", said))
    if len(faults) < 10 or missing:
        raise AssertionError("of %d faults the help lacks %s" % (len(faults), sorted(missing)))


if __name__ == "__main__":
    run()
