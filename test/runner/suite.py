"""
Turns the tests that Meson knows into jobs. The suites of a test in meson.build say how:

    cases      a program of test/lib/tap.py: each case is a job; test/quick.txt has the quick ones
    full       any other program that is too slow for the quick tests; see also test/slow.txt
    releases   needs the last release, which is built first

A case runs once, in one of the VARIANTS, unless its program is registered with --io.
"""

import collections
import concurrent.futures
import dataclasses
import importlib
import json
import os
import subprocess
import sys
import zlib

from changed_files import ROOT, read
from scheduler import CORES, Job

sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

from cluster import REPORT_TRAPS, uring_is_allowed
from tap import PATIENCE

BUILD = "build-asan"
# The backend, and the number of network threads. None is the machine's default: no threads on two
# cores.
VARIANTS = [(io, threads) for io in ("uring", "portable") for threads in (None, None, "2")]
SANITIZERS = {
    "ASAN_OPTIONS": "abort_on_error=0:halt_on_error=1:detect_leaks=1:strict_string_checks=1:"
                    + REPORT_TRAPS,
    "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1",
}
# A slow machine may need several times the timeout in meson.build.
PROGRAM_PATIENCE = 6
# A case enforces its own timeout, and then needs time to stop its servers and print their logs.
CLEAN_UP_S = 120
# Jobs with at least this timeout start first, so that the run does not end with one long job.
LONG_S = 100
# Many cases use these modules, and inherit them from the runner. None of them may start a thread.
PRELOADED = ["resp", "base64", "gzip", "hashlib", "http.client", "shlex", "ssl", "tarfile",
             "urllib.request"]


@dataclasses.dataclass
class Settings:
    build: str
    seed: int
    spread: int = 0  # another number gives each case another variant
    io: str | None = None  # with network_threads, the variant of all cases
    network_threads: str | None = None


@dataclasses.dataclass
class Program:
    name: str
    command: list[str]
    environment: dict[str, str]
    timeout_s: int
    priority: int
    suites: list[str]
    sources: list[str]  # the script, or the C files; relative to ROOT

    @property
    def directory(self) -> str:
        return os.path.dirname(self.sources[0])

    @property
    def main_source(self) -> str:
        return next((path for path in self.sources if os.path.basename(path).startswith("test_")),
                    self.sources[0])


def introspect(build: str, subject: str) -> list[dict]:
    with open(os.path.join(build, "meson-info", "intro-%s.json" % subject), "rb") as file:
        return json.load(file)


def with_own_python(command: list[str]) -> list[str]:
    """Meson has found a Python that may lack the modules of requirements.txt."""
    return [sys.executable, *command[1:]] if os.path.basename(command[0]) == "python3" else command


def registered(build: str) -> list[Program]:
    compiled = {target["filename"][0]: target["target_sources"][0]["sources"]
                for target in introspect(build, "targets") if target["type"] == "executable"}
    return [Program(test["name"], with_own_python(test["cmd"]), test["env"], test["timeout"],
                    test["priority"], [suite.rpartition(":")[2] for suite in test["suite"]],
                    [os.path.relpath(path, ROOT)
                     for path in compiled.get(test["cmd"][0], test["cmd"][1:2])])
            for test in introspect(build, "tests")]


def listed_in(path: str) -> list[str]:
    return [word for line in read(path).splitlines() for word in line.partition("#")[0].split()]


def quick_patterns(programs: list[Program]) -> list[str]:
    return listed_in("test/quick.txt") + [program.name + "/" for program in programs
                                          if not {"full", "cases"} & set(program.suites)]


def leave_out_slow_cases(programs: list[Program], patterns: list[str]) -> None:
    """A program that the patterns name runs all its cases."""
    by_name = {program.name: program for program in programs}
    for line in listed_in("test/slow.txt"):
        name, _, case = line.partition("/")
        program = by_name.get(name)
        if program is None or not any(case in read(path) for path in program.sources):
            sys.exit("dev: test/slow.txt names %s, which does not exist" % line)
        if not any(matches_program(pattern, program) for pattern in patterns):
            earlier = program.environment.get("TEST_LEAVE_OUT", "")
            program.environment["TEST_LEAVE_OUT"] = earlier + " " + case


def quick_targets(build: str) -> list[str]:
    """The programs and libraries of the build, except for those that only the suite `full` uses."""
    users = collections.defaultdict(list)
    for test in introspect(build, "tests"):
        for target in test["depends"]:
            users[target].append("kvapp:full" in test["suite"])
    return [os.path.relpath(target["filename"][0], build) for target in introspect(build, "targets")
            if target["type"] in ("executable", "shared library", "custom")
            and target["build_by_default"] and not all(users.get(target["id"], [False]))]


def matches_program(pattern: str, program: Program) -> bool:
    name, slash, _ = pattern.partition("/")
    return name == program.name if slash else name in program.name


def matches_case(pattern: str, case: dict, cases: list[dict]) -> bool:
    """A complete name selects only its own case, even if a longer name contains it."""
    part = pattern.partition("/")[2]
    is_complete = any(other["name"] == part for other in cases)
    return part == case["name"] if is_complete else part in case["name"]


def list_cases(program: Program) -> list[dict]:
    """Empty if the program runs as a whole. That is also how a broken program shows its error."""
    if "cases" not in program.suites:
        return []
    done = subprocess.run(program.command + ["--list"], capture_output=True, check=False,
                          stdin=subprocess.DEVNULL, env=os.environ | program.environment)
    return json.loads(done.stdout) if done.returncode == 0 else []


def variant_options(program: Program, case: dict, settings: Settings) -> list[str]:
    if "--io" in program.command:
        return []
    number = zlib.crc32(case["name"].encode()) + settings.spread
    io, threads = VARIANTS[number % len(VARIANTS)]
    if settings.io or settings.network_threads:
        io, threads = settings.io or io, settings.network_threads
    elif not uring_is_allowed():
        io = "portable"
    return ["--io", case["only"] or io] + (["--network-threads", threads] if threads else [])


def job_of(program: Program, case: dict | None, settings: Settings) -> Job:
    job = Job(group=program.name, name=program.name + "/", command=list(program.command),
              repeat="", timeout_s=program.timeout_s * PROGRAM_PATIENCE, directory=settings.build,
              environment=SANITIZERS | program.environment | {"TEST_SEED": str(settings.seed)})
    options = []
    if case:
        options = variant_options(program, case, settings)
        job.name += case["name"]
        job.command += options + ["--case", case["name"]]
        job.timeout_s = case["timeout"] * PATIENCE + CLEAN_UP_S
        job.alone = case["alone"]
        job.forked = program.command[0] == sys.executable
    if os.path.basename(settings.build) != BUILD:
        options = ["--build", os.path.relpath(settings.build, ROOT)] + options
    job.repeat = " ".join(["./dev test --seed %d" % settings.seed, *options, job.name])
    return job


def plan(patterns: list[str], settings: Settings) -> list[Job]:
    """
    The jobs that the patterns select, in the order in which to start them. A pattern is `all`,
    `quick`, a part of a program's name, or PROGRAM/PART for some cases of exactly that program.
    """
    programs = registered(settings.build)
    is_quick = "quick" in patterns
    patterns = ["" if pattern == "all" else pattern for pattern in patterns if pattern != "quick"]
    if is_quick:
        leave_out_slow_cases(programs, patterns)
        patterns += quick_patterns(programs)
    programs = [program for program in programs
                if any(matches_program(pattern, program) for pattern in patterns)]
    with concurrent.futures.ThreadPoolExecutor(CORES) as pool:
        listed = list(pool.map(list_cases, programs))
    for module in PRELOADED:
        importlib.import_module(module)
    ranked, used = [], set()
    for program, cases in zip(programs, listed):
        own = [pattern for pattern in patterns if matches_program(pattern, program)]
        for case in cases or [None]:
            matching = {pattern for pattern in own
                        if not case or matches_case(pattern, case, cases)}
            if matching:
                used |= matching
                job = job_of(program, case, settings)
                is_long = case["timeout"] >= LONG_S if case else program.priority > 0
                # The hash mixes the programs, so that the demanding cases of one do not coincide.
                ranked.append(((not is_long, zlib.crc32(job.name.encode())), job))
    if unused := [pattern for pattern in patterns if pattern not in used]:
        sys.exit("dev: no test matches %s; `./dev test --list all` prints the names"
                 % ", ".join(unused))
    return [job for _, job in sorted(ranked, key=lambda pair: pair[0])]
