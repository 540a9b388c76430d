"""The steps of the rotation: every check that is too slow for the gate."""

import dataclasses
import itertools
import os
import re
from collections.abc import Callable, Set
from functools import cached_property, partial

import step_inputs
from changed_files import ROOT, files, matching, read
from parts import Part
from step_inputs import c_program, end_to_end, product, runner

# Searches have no natural end. Their length is fixed, so that a pass always means the same.
SIMULATOR_S = 180
FUZZ_S = 45
RACES_S = 180
SCALE_S = 600
SOAK_S = 600
ACCEPTANCE_SOAK_S = 300
SEEDS_PER_RUN = 10**6
# What a step is expected to take on two cores until it has run: by its name, or else its kind.
ESTIMATES_S = {
    "tests": 450, "soak": SOAK_S, "soak_known_failures": 30, "simulator": SIMULATOR_S,
    "simulator_tiny": 600, "analysis": 200, "warnings": 600, "mutations": 550, "coverage": 450,
    "races": 500, "scale": SCALE_S, "fuzz": FUZZ_S, "static": 700, "accept": 300,
    "accept_arm64": 1200, "accept_backlogs": 5200, "accept_cache": 1200, "accept_cgroup2": 2300,
    "accept_etcd_suites": 1000, "accept_rewind": 1600, "accept_witness_outage": 2900,
    "accept_packages": 1500, "speed": 700,
}
# The steps that write to one directory or package cache.
RESOURCES = {
    "build-fuzz": r"fuzz_.*",
    "build-static and build-package":
        r"static_.*|accept_(arm64|image|packages|processors|release)",
    "build-kubernetes":
        r"accept_(etcd_kubernetes|kubernetes|chart_upgrade|(sharded|witness)_chart)",
    "npm and Maven": r"accept_(backlogs|cache|etcd_clients|growth|large_jobs|manual|queues|undo|"
                     r"shard_clients|witness_queues)",
}


@dataclasses.dataclass
class Step:
    name: str
    arguments: str  # for ./dev
    find_inputs: Callable[[], Set[str]]  # the files that it uses, apart from TOOLING
    alone: bool = False  # it measures time, or keeps all CPUs busy

    @property
    def kind(self) -> str:
        return self.name.partition("_")[0]

    @property
    def estimate_s(self) -> int:
        return ESTIMATES_S.get(self.name, ESTIMATES_S[self.kind])

    @property
    def resource(self) -> str | None:
        return next((key for key, users in RESOURCES.items() if re.fullmatch(users, self.name)),
                    None)

    @cached_property
    def inputs(self) -> Set[str]:
        return self.find_inputs() | step_inputs.TOOLING

    def is_affected_by(self, paths: list[str]) -> bool:
        """Today's files do not show what used a deleted file, so a deletion affects every step."""
        return any(not os.path.exists(os.path.join(ROOT, path)) or path in self.inputs
                   for path in paths)


def in_parts(name: str, count: int, arguments: str, inputs_of: Callable[[Part], Set[str]],
             alone: bool) -> list[Step]:
    return [Step("%s_%d" % (name, number), "%s --part %d/%d" % (arguments, number, count),
                 partial(inputs_of, Part(number, count)), alone)
            for number in range(1, count + 1)]


def stem(path: str) -> str:
    return os.path.splitext(os.path.basename(path))[0]


def simulator_steps(seed: int) -> list[Step]:
    first = seed * SEEDS_PER_RUN
    seeds = "--seeds %d..%d --for %d" % (first, first + SEEDS_PER_RUN - 1, SIMULATOR_S)
    kinds = {
        "": "",
        "_tiny": "--tiny",
        "_witnesses": "--witnesses",
        "_shards": "--shards %d" % (2 + seed % 3),
        "_splits": "--splits 2" + ("", " --witnesses", " --shards 2")[seed % 3],
        "_migration": "--migration --splits " + ("2", "3 --witnesses", "2 --shards 2")[seed % 3],
        "_accidents": "--accidents" + ("", "", " --witnesses")[seed % 3],
    }
    return [Step("simulator" + suffix, " ".join(filter(None, ("sim", options, seeds))),
                 step_inputs.simulator, alone=True) for suffix, options in kinds.items()]


def acceptance_step(script: str) -> Step:
    return Step("accept_" + stem(script).removeprefix("test_"),
                "accept " + os.path.basename(script), partial(step_inputs.acceptance, script),
                "alone=True" in read(script))


def steps_by_kind(seed: int) -> list[Step]:
    soak = partial(end_to_end, "test/soak/soak.py")
    return [
        *in_parts("tests", 12, "test all --spread %d" % seed, step_inputs.tests, alone=True),
        *in_parts("analysis", 12, "check", step_inputs.analysis, alone=True),
        *simulator_steps(seed),
        *(Step(stem(path), "fuzz %d %s" % (FUZZ_S, os.path.basename(path)),
               partial(step_inputs.fuzzer, path)) for path in files("test/fuzz/fuzz_*.c")),
        *map(acceptance_step, files("test/accept/test_*.py")),
        Step("soak", "soak %ds" % SOAK_S, soak, alone=True),
        Step("soak_known_failures", "soak --check-known", soak, alone=True),
        *in_parts("mutations", 4, "mutations",
                  lambda _: end_to_end("test/sim/mutations.py") | matching("test/raft/*"),
                  alone=False),
        Step("warnings", "check warnings",
             lambda: product() | runner() | matching("*.[ch]", "*/meson.build"), alone=True),
        Step("coverage", "coverage",
             lambda: step_inputs.simulator() | runner() | matching("test/raft/*")
             | c_program("test/raft/*.c", "test/log/*.c", "test/lib/slow_cases.c")),
        Step("races", "races %d" % RACES_S,
             lambda: end_to_end("test/accept/test_threads.py") | runner()
             | matching("test/io/*", "*/test_vector_index.c", "test/tidy/races.txt")),
        Step("scale", "scale --budget %d" % SCALE_S, partial(end_to_end, "test/scale/at_scale.py")),
        Step("speed", "bench --commands --regressions --seed %d" % seed,
             partial(end_to_end, "test/bench/commands/commands.py"), alone=True),
        *(Step("static_" + processor, "static " + processor,
               lambda: product() | {"deploy/static.sh", "deploy/train.py"})
          for processor in ("x86_64", "aarch64")),
    ]


def steps(seed: int = 1) -> list[Step]:
    """
    In the order in which steps run that have never passed. The kinds take turns, so that a short
    run in a fresh clone does not spend its whole budget on one kind.
    """
    kinds = [list(group) for _, group in itertools.groupby(steps_by_kind(seed),
                                                           lambda step: step.kind)]
    return [step for turn in itertools.zip_longest(*kinds) for step in turn if step]
