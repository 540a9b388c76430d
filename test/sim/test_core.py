"""
The core works without any feature: kvapp-core-sim links only the core and the general files of the
simulator, and passes the same checks as `kvapp sim`, with native clients.
"""

import glob
import os
import re
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

from cluster import Environment
from tap import case, expect, expect_equal, run

FEATURES = ("types", "redis", "etcd", "shards", "search", "scripts", "console")
# These directories of src/sim are not named after a feature, but need some.
NOT_GENERAL = FEATURES + ("generated", "viewer")


def expect_work(env: Environment, minimums: dict[str, int], *words: str) -> None:
    """The runs must pass. Each key of `minimums` follows a number in their report."""
    done = subprocess.run((env.binary, "sim", "--jobs", "1") + words, capture_output=True,
                          check=False, text=True)
    expect(done.returncode == 0, done.stderr[-1000:] + done.stdout[-800:])
    for name, minimum in minimums.items():
        found = re.search(r"(\d+) +" + re.escape(name), done.stdout)
        count = int(found[1]) if found else 0
        expect(count >= minimum, "%d %s, instead of at least %d" % (count, name, minimum))


def symbols_of(types: str, *paths: str) -> set[str]:
    """The symbols whose type is one of these letters of nm."""
    listed = subprocess.run(("nm", "--format=posix") + paths, capture_output=True, check=True,
                            text=True).stdout
    return set(re.findall(r"^([a-z]\w+) [%s] " % types, listed, re.MULTILINE))


@case(timeout=150, only="portable")
def seeds_pass_with_requests_and_faults(env: Environment) -> None:
    expect_work(env, {
        "answered": 2000, "commits": 1000, "elections": 20, "crashes": 10, "power losses": 1,
        "connections stalled by a blocked link": 1, "a state restored from a snapshot": 1,
        "a joint membership entered and left": 1, "a retried write answered from its session": 1,
        "a key that expired": 1, "a rewound state with the cluster's digest": 1,
    }, "--seeds", "1..24", "--duration", "10")


@case(timeout=150, only="portable")
def seeds_with_witnesses_pass(env: Environment) -> None:
    expect_work(env, {"answered": 1000, "hand-overs": 1, "copies": 1, "role changes": 1},
                "--seeds", "1..8", "--duration", "10", "--witnesses")


@case(timeout=150, only="portable")
def a_new_cluster_respects_an_old_member_that_has_not_connected(env: Environment) -> None:
    expect_work(env, {}, "--seed", "15", "--duration", "2", "--witnesses")


@case(timeout=150, only="portable")
def seeds_with_accidents_pass(env: Environment) -> None:
    expect_work(env, {"answered": 100, "crashes": 50}, "--seeds", "1..10", "--accidents")


@case(timeout=60, only="portable")
def the_program_has_no_symbol_of_a_feature(env: Environment) -> None:
    build = os.path.join(os.path.dirname(os.path.abspath(env.binary)), "..", "..", "src")
    libraries = {path: os.path.basename(os.path.dirname(path))
                 for path in glob.glob(os.path.join(build, "*", "*.a"))}
    # Linking makes hidden symbols local, and a static name may equal a feature's global one.
    statics = symbols_of("tdrb", *(path for path in libraries if libraries[path] not in FEATURES))
    linked = symbols_of("TDRBtdrb", env.binary) - statics
    expect("kvapp_node_step" in linked, "the program has no symbols")
    for feature in FEATURES:
        symbols = symbols_of("TDRB", *(path for path in libraries if libraries[path] == feature))
        expect(symbols, "no symbols of", feature)
        expect_equal(symbols & linked, set(), feature)


@case(timeout=60, only="portable")
def general_files_include_no_feature(_env: Environment) -> None:
    directory = os.path.join(ROOT, "src", "sim")
    forbidden = re.compile(r'#include "(?:sim/)?(?:%s)/.*' % "|".join(NOT_GENERAL))
    for path in glob.glob("**/*.[ch]", root_dir=directory, recursive=True):
        if path.split("/")[0] not in NOT_GENERAL and path != "clients/client_kinds.c":
            with open(os.path.join(directory, path), encoding="utf-8") as file:
                expect_equal(forbidden.findall(file.read()), [], path)


if __name__ == "__main__":
    run()
