"""
Runs everything that is too slow for .ci/run, with a new seed and within a time budget.

Two steps run at a time, because many of them mostly wait. Searches have no natural end, so each
gets a share of the budget. They come first, so that a short run does not just repeat CI. The other
steps take the time that they need, and the acceptance tests come last, in an order that depends on
the seed. When the budget is spent, the current steps are interrupted and the table lists the
remaining ones as not run.
"""

import argparse
import os
import random
import re
import shlex
import signal
import sys
import time

from checks import files
from scheduler import Job, Result, Scheduler
from suite import ROOT

LOGS = "build-nightly"
# The shares of the budget, in addition to the time for their builds.
SIMULATOR_SHARE = 0.05  # for the real limits, and again for tiny ones and for witnesses
FUZZ_SHARE = 0.1
RACES_SHARE = 0.05
SCALE_SHARE = 0.4  # at most; the step ends when it has run every command
SOAK_SHARE = 0.02  # for each acceptance test that would otherwise run for an hour
SOAK_S_MIN = 120
SEEDS_PER_RUN = 10**6
STEPS_AT_ONCE = 2
# These write to the build directories that all steps use, or measure latency.
ALONE = ("check", "build", "tests", "accept_large", "accept_pipelines")
# The steps that write to one directory or package cache.
RESOURCES = {
    "build-fuzz": r"fuzz_.*",
    "build-static and build-package": r"static|accept_(arm64|image|packages|processors|release)",
    "build-kubernetes": r"accept_(etcd_)?kubernetes",
    "npm and Maven": r"accept_(backlogs|cache|etcd_clients|large_jobs|manual|queues)",
}
UNITS_S = {"": 1, "s": 1, "m": 60, "h": 3600}


def duration(text: str) -> int:
    match = re.fullmatch(r"([1-9]\d*)([smh]?)", text)
    if not match:
        raise argparse.ArgumentTypeError("%r is not a time such as 600s, 90m or 8h" % text)
    return int(match[1]) * UNITS_S[match[2]]


def stems(pattern: str) -> list[str]:
    return [os.path.splitext(os.path.basename(path))[0] for path in files(pattern)]


def steps(budget_s: int, seed: int) -> dict[str, str]:
    """The name of each step, and its arguments for ./dev."""
    def share(part: float) -> int:
        return max(1, round(budget_s * part))

    first = seed * SEEDS_PER_RUN
    simulation = "--seeds %d..%d --for %d" % (first, first + SEEDS_PER_RUN - 1,
                                              share(SIMULATOR_SHARE))
    fuzzers = stems("test/fuzz/fuzz_*.c")
    acceptance = stems("test/accept/test_*.py")
    random.Random(seed).shuffle(acceptance)
    return {
        "build": "build",
        "scale": "scale --budget %d" % share(SCALE_SHARE),
        "simulator": "sim " + simulation,
        "simulator_tiny": "sim --tiny " + simulation,
        "simulator_witnesses": "sim --witnesses " + simulation,
        "races": "races %d" % share(RACES_SHARE),
        **{name: "fuzz %d %s.c" % (share(FUZZ_SHARE / len(fuzzers)), name) for name in fuzzers},
        "tests": "test --spread %d all" % seed,
        "check": "check",
        "mutations": "mutations",
        "coverage": "coverage",
        "static": "static",
        # These run the unit tests of the static ARM64 build under qemu.
        "accept_arm64": "accept test_arm64.py",
        **{name.replace("test", "accept", 1): "accept %s.py" % name for name in acceptance},
    }


def job_of(name: str, arguments: str, environment: dict[str, str], budget_s: int) -> Job:
    log = shlex.quote(os.path.join(LOGS, name + ".log"))
    variables = " ".join("%s=%s" % variable for variable in environment.items())
    resource = next((key for key, users in RESOURCES.items() if re.fullmatch(users, name)), None)
    return Job(name, name, ["sh", "-c", "exec ./dev %s >%s 2>&1" % (arguments, log)],
               "%s ./dev %s" % (variables, arguments), budget_s, environment, alone=name in ALONE,
               resource=resource)


def run_jobs(jobs: list[Job], budget_s: int) -> dict[str, Result]:
    """The results by name. Jobs that have not started within the budget have none."""
    scheduler = Scheduler(jobs, STEPS_AT_ONCE)
    results = {}
    signal.signal(signal.SIGALRM, signal.default_int_handler)
    signal.alarm(budget_s)
    try:
        for result in scheduler.run():
            results[result.job.name] = result
            print(time.strftime("%H:%M:%S"), row(result.job.name, result))
    except KeyboardInterrupt:
        for process in scheduler.running:
            results[process.job.name] = Result(process.job, None, "", "",
                                               time.monotonic() - process.started, 0)
    signal.alarm(0)
    return results


def commands_to_repeat(job: Job) -> list[str]:
    """The commands for single failures that the step has printed, or else the whole step."""
    with open(os.path.join(LOGS, job.name + ".log"), encoding="utf-8", errors="replace") as file:
        log = file.read()
    commands = re.findall(r"to repeat: (.*)", log)
    commands += ["./dev sim " + words for words in re.findall(r"^replay +\S+ sim (.*)", log, re.M)
                 if job.name.startswith("simulator")]
    return list(dict.fromkeys(commands)) or [job.repeat]


def row(name: str, result: Result | None) -> str:
    if result is None:
        return "%-24s not run" % name
    verdict = {0: "ok", None: "out of time"}.get(result.status, "FAILED")
    commands = [] if result.status == 0 else commands_to_repeat(result.job)
    return ("%-24s %-12s %7.0f  %s"
            % (name, verdict, result.seconds, ("\n" + " " * 47).join(commands))).rstrip()


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="./dev nightly", description=__doc__,
        epilog="The exit status is 1 if a step failed, and 3 if the budget was too small.")
    parser.add_argument("budget", type=duration, metavar="BUDGET", help="such as 600s, 90m or 8h")
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help="only the steps whose name contains NAME")
    parser.add_argument("--seed", type=int, default=random.randrange(1, 2**31))
    options = parser.parse_intermixed_args()
    sys.stdout.reconfigure(line_buffering=True)
    every = steps(options.budget, options.seed)
    names = {name for name in every if any(word in name for word in options.names or [""])}
    if not names:
        parser.error("no step's name contains " + " or ".join(options.names))
    # Without the build, two steps could start it at the same time.
    chosen = [name for name in every if name in names or name == "build"]
    os.chdir(ROOT)
    os.makedirs(LOGS, exist_ok=True)
    environment = {"TEST_SEED": str(options.seed),
                   "KVAPP_SOAK_SECONDS": str(max(SOAK_S_MIN, round(options.budget * SOAK_SHARE)))}
    print("%d steps with seed %d; each is listed when it ends" % (len(chosen), options.seed))
    results = run_jobs([job_of(name, every[name], environment, options.budget) for name in chosen],
                       options.budget)
    print("\nseed %d; the output of each step is in %s/STEP.log\n" % (options.seed, LOGS))
    print("%-24s %-12s %7s  %s" % ("step", "result", "seconds", "to repeat"))
    for name in chosen:
        print(row(name, results.get(name)))
    statuses = [results[name].status if name in results else None for name in chosen]
    return 1 if any(statuses) else 3 if None in statuses else 0


if __name__ == "__main__":
    sys.exit(main())
