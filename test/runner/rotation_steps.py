"""The steps of the rotation: every check that is too slow for the gate."""

import dataclasses
import fnmatch
import os
import re
from collections.abc import Iterable

from changed_files import files, read
from python_imports import with_imports

# A change to one of these makes every step stale.
PRODUCT = ("src/*", "include/*", "meson.build", "meson_options.txt")
# These directories have steps of their own, and `./dev test all` does not use them.
NOT_IN_TEST_ALL = ("test/accept/", "test/bench/")
# Searches have no natural end. Their length is fixed, so that a pass always means the same.
SIMULATOR_S = 180
FUZZ_S = 45
RACES_S = 180
SCALE_S = 600
SOAK_S = 600
ACCEPTANCE_SOAK_S = 300
SEEDS_PER_RUN = 10**6
# The programs that acceptance tests run, and what a release contains beside the binary.
ACCEPTANCE_INPUTS = ("test/accept/*/*", "test/accept/*.go", "test/accept/*.yml", "debian/*",
                     "deploy/*", "examples/*", "monitoring/*")
# The steps that write to one directory or package cache.
RESOURCES = {
    "build-fuzz": r"fuzz_.*",
    "build-static and build-package":
        r"static_.*|accept_(arm64|image|packages|processors|release)",
    "build-kubernetes": r"accept_(etcd_kubernetes|kubernetes|witness_chart)",
    "npm and Maven": r"accept_(backlogs|cache|etcd_clients|large_jobs|manual|queues|undo|"
                     r"shard_clients|witness_queues)",
}


@dataclasses.dataclass
class Step:
    name: str
    arguments: str  # for ./dev
    files: Iterable[str]  # patterns for the step's own files; * also matches a slash
    alone: bool = False  # it measures time, or keeps all CPUs busy

    @property
    def resource(self) -> str | None:
        return next((key for key, users in RESOURCES.items() if re.fullmatch(users, self.name)),
                    None)

    def is_affected_by(self, paths: list[str]) -> bool:
        return any(fnmatch.filter(paths, pattern) for pattern in (*PRODUCT, *self.files))


def in_parts(name: str, count: int, arguments: str, own: list[str], alone: bool) -> list[Step]:
    return [Step("%s_%d" % (name, number), "%s --part %d/%d" % (arguments, number, count), own,
                 alone)
            for number in range(1, count + 1)]


def stem(path: str) -> str:
    return os.path.splitext(os.path.basename(path))[0]


def acceptance_step(script: str) -> Step:
    """Some tests run the examples of the manual, and name its pages. Some measure latency."""
    modules = with_imports(script)
    pages = ["*" + page for module in modules
             for page in re.findall(r'"([\w/-]+\.md)"', read(module))]
    name = stem(script).removeprefix("test_")
    return Step("accept_" + name, "accept " + os.path.basename(script),
                [*modules, *pages, *ACCEPTANCE_INPUTS], "alone=True" in read(script))


def steps(seed: int = 1) -> list[Step]:
    """In the order in which steps run that have never passed."""
    tests = ["examples/*", "test/meson.build"] + [
        directory + "*" for directory in files("test/*/") if directory not in NOT_IN_TEST_ALL]
    analyzed = ["*.[ch]", "*.py", "*.js", "*.[cm]js", "*.sh", "dev", ".clang-*", "test/tidy/*"]
    soak = ["test/soak/*", *with_imports("test/soak/soak.py")]
    first = seed * SEEDS_PER_RUN
    seeds = "--seeds %d..%d --for %d" % (first, first + SEEDS_PER_RUN - 1, SIMULATOR_S)
    return [
        *in_parts("tests", 12, "test all --spread %d" % seed, tests, alone=True),
        Step("soak", "soak %ds" % SOAK_S, soak, alone=True),
        Step("soak_known_failures", "soak --check-known", soak, alone=True),
        Step("simulator", "sim " + seeds, [], alone=True),
        Step("simulator_tiny", "sim --tiny " + seeds, [], alone=True),
        Step("simulator_witnesses", "sim --witnesses " + seeds, [], alone=True),
        Step("simulator_shards", "sim --shards %d %s" % (2 + seed % 3, seeds), [], alone=True),
        Step("simulator_splits",
             "sim %s --splits 2 %s" % (("", "--witnesses", "--shards 2")[seed % 3], seeds), [],
             alone=True),
        Step("simulator_accidents",
             "sim --accidents %s %s" % (("", "", "--witnesses")[seed % 3], seeds), [], alone=True),
        *in_parts("analysis", 6, "check", analyzed, alone=True),
        *in_parts("mutations", 4, "mutations", tests, alone=False),
        Step("coverage", "coverage", ["test/raft/*", "test/storage/*"]),
        Step("races", "races %d" % RACES_S,
             ["test/io/*", "test/state/search/vector/*", "test/tidy/races.txt",
              *with_imports("test/accept/test_threads.py")]),
        Step("scale", "scale --budget %d" % SCALE_S, with_imports("test/scale/at_scale.py")),
        *(Step(stem(path), "fuzz %d %s" % (FUZZ_S, os.path.basename(path)), ["test/fuzz/*"])
          for path in files("test/fuzz/fuzz_*.c")),
        *(Step("static_" + processor, "static " + processor, ["deploy/static.sh"])
          for processor in ("x86_64", "aarch64")),
        *map(acceptance_step, files("test/accept/test_*.py")),
    ]
