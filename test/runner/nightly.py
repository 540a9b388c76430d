"""
Runs the steps of the rotation that have gone longest without passing, with a new seed, and records
each result in the git ref refs/rotation/record. So the next run continues where this one stopped.

A step starts only if its last run, or else its estimate, would fit into the rest of the budget. The
first step always starts, and no step is cut short, so that the long steps finish too.
"""

import argparse
import collections
import datetime
import os
import random
import re
import shlex
import sys
import time

import changed_files
import rotation_record
import rotation_steps
from changed_files import ROOT, git
from results import STATUS_SKIPPED
from rotation_record import Entry
from rotation_steps import Step
from scheduler import Job, Result, Scheduler

LOGS = "build-nightly"
# Many steps mostly wait.
STEPS_AT_ONCE = 2
# Each case has its own timeout, and the longest is three hours.
STEP_TIMEOUT_S = 4 * 3600
UNITS_S = {"": 1, "s": 1, "m": 60, "h": 3600}
SKIPPED_CASES = re.compile(r"^\d+ passed, \d+ failed, \d+ skipped$", re.MULTILINE)


class BudgetScheduler(Scheduler):
    """Drops the jobs that would end after the budget."""

    def __init__(self, jobs: list[Job], budget_s: int, expected_s: dict[str, int]) -> None:
        super().__init__(jobs, STEPS_AT_ONCE)
        self.first = jobs[0]
        self.deadline = time.monotonic() + budget_s
        self.expected_s = expected_s

    def next_job(self) -> Job | None:
        left_s = self.deadline - time.monotonic()
        self.foreground = collections.deque(
            job for job in self.foreground
            if job is self.first or self.expected_s[job.name] < left_s)
        return super().next_job()

    def start(self, job: Job, idle: bool) -> None:
        print("%s %-26s started" % (time.strftime("%H:%M:%S"), job.name))
        super().start(job, idle)


def duration(text: str) -> int:
    match = re.fullmatch(r"([1-9]\d*)([smh]?)", text)
    if not match:
        raise argparse.ArgumentTypeError("%r is not a time such as 600s, 90m or 8h" % text)
    return int(match[1]) * UNITS_S[match[2]]


def log_of(name: str) -> str:
    return os.path.join(LOGS, name + ".log")


def job_of(step: Step, seed: int) -> Job:
    environment = {"TEST_SEED": str(seed),
                   "KVAPP_SOAK_SECONDS": str(rotation_steps.ACCEPTANCE_SOAK_S)}
    variables = " ".join("%s=%s" % variable for variable in environment.items())
    command = "exec ./dev %s >%s 2>&1" % (step.arguments, shlex.quote(log_of(step.name)))
    return Job(step.name, step.name, ["sh", "-c", command],
               "%s ./dev %s" % (variables, step.arguments), STEP_TIMEOUT_S, environment,
               alone=step.alone, resource=step.resource)


def judge(result: Result) -> tuple[str, list[str]]:
    """Returns ok, failed or skipped, with the reasons for skips or commands to repeat failures."""
    with open(log_of(result.job.name), encoding="utf-8", errors="replace") as file:
        log = file.read()
    if result.status == STATUS_SKIPPED:
        return "skipped", log.splitlines()[-1:]
    if result.status == 0:
        if SKIPPED_CASES.search(log):
            return "skipped", re.findall(r"^skipped: (.*)", log, re.MULTILINE)
        return "ok", []
    commands = re.findall(r"to repeat: (.*)", log)
    commands += ["./dev sim " + words for words in re.findall(r"^replay +\S+ sim (.*)", log, re.M)
                 if result.job.name.startswith("simulator")]
    return "failed", ["to repeat: " + command
                      for command in dict.fromkeys(commands or [result.job.repeat])]


def record(step: Step, verdict: str, seconds: float, commit: str) -> None:
    now = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
    entry = Entry(commit=commit, time=now, seconds=round(seconds), result=verdict)
    if verdict == "ok":
        entry.passed_commit, entry.passed_time = commit, now
    rotation_record.add({step.name: entry})


def run_steps(steps: list[Step], budget_s: int, seed: int) -> dict[str, str]:
    """Returns the verdict of each step that has finished."""
    commit = git("rev-parse", "--short=10", "HEAD")[0]
    uncommitted = changed_files.since(commit)
    by_name = {step.name: step for step in steps}
    expected_s = ({step.name: step.estimate_s for step in steps}
                  | {name: entry.seconds for name, entry in rotation_record.load().items()})
    scheduler = BudgetScheduler([job_of(step, seed) for step in steps], budget_s, expected_s)
    verdicts = {}
    try:
        for result in scheduler.run():
            step = by_name[result.job.name]
            verdicts[step.name], notes = judge(result)
            if step.is_affected_by(uncommitted + changed_files.since(commit)):
                notes.append("not recorded, because its files differ from commit " + commit)
            else:
                record(step, verdicts[step.name], result.seconds, commit)
            print("%s %-26s %s after %.0f s" % (time.strftime("%H:%M:%S"), step.name,
                                                verdicts[step.name], result.seconds),
                  *notes, sep="\n    ")
    except KeyboardInterrupt:
        print("interrupted; the next run repeats the unfinished steps")
    return verdicts


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev nightly", description=__doc__,
                                     epilog="The exit status is 1 if a step failed.")
    parser.add_argument("budget", type=duration, metavar="BUDGET", help="such as 600s, 90m or 8h")
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help="only the step NAME, or else the steps whose name contains NAME")
    parser.add_argument("--seed", type=int, default=random.randrange(1, 2**31))
    parser.add_argument("--push", action="store_true",
                        help="fetch the record from origin first, and push it afterwards")
    return parser.parse_intermixed_args()


def select(steps: list[Step], words: list[str]) -> list[Step]:
    names = set()
    for word in words or [""]:
        matching = ([step.name for step in steps if step.name == word]
                    or [step.name for step in steps if word in step.name])
        if not matching:
            sys.exit("dev: no step's name contains %s; `./dev status --all` lists them" % word)
        names.update(matching)
    return [step for step in steps if step.name in names]


def main() -> int:
    options = parse_options()
    sys.stdout.reconfigure(line_buffering=True)
    os.chdir(ROOT)
    os.makedirs(LOGS, exist_ok=True)
    steps = select(rotation_steps.steps(options.seed), options.names)
    if options.push:
        rotation_record.fetch()
    print("seed %d; the output of each step is in %s" % (options.seed, log_of("STEP")))
    verdicts = run_steps(rotation_record.in_order(steps, rotation_record.load()), options.budget,
                         options.seed)
    print("\n%d of %d steps ran; `./dev status` shows what is left" % (len(verdicts), len(steps)))
    for verdict in "skipped", "failed":
        if names := [name for name, found in verdicts.items() if found == verdict]:
            print("%s: %s" % (verdict, " ".join(names)))
    if options.push:
        rotation_record.push()
    return int("failed" in verdicts.values())


if __name__ == "__main__":
    sys.exit(main())
