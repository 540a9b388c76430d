"""
Counts and prints the results of jobs.

Each "ok" and "not ok" line of TAP is one case. A program that crashed, timed out, or exited before
the end of its plan counts as one more failed case, and so does a check that failed. In CI, a
skipped case counts as failed unless EXPECTED_SKIPS lists its reason.
"""

import collections
import re
import time
from typing import TextIO

from scheduler import Job, Result

CASE = re.compile(r"^(ok|not ok)\b\s*(\d*)\s*(?:-\s*)?(.*)$")
PLAN = re.compile(r"^1\.\.(\d+)(.*)")
SKIP = re.compile(r"#\s*SKIP\b", re.IGNORECASE)
# The exit status of a test program that has nothing to do on this machine.
STATUS_SKIPPED = 77
# The reasons for which CI may skip a case, as the tests print them. Each is a limit of the kernel
# or of the user's permissions. A missing program, or a wrong version of one, does not belong here.
EXPECTED_SKIPS = (
    "io_uring",  # Old kernels lack it, and Docker's default seccomp profile forbids it.
    "no control group",  # Needs a writable cgroup hierarchy with the memory controller.
    "the system has no",  # The kernel has no cgroup v2, or no pressure information.
    "only root can",
    "mkfs.ext4",  # Only root can mount a loop device.
    # These need root or unprivileged user namespaces.
    "network namespaces are forbidden",
    "there are no mount namespaces",
    "no file system can be mounted",
    "this command fails: unshare",
    "nft does not work here",  # The kernel has no nf_tables.
    "this machine has no IPv6",
    "open files",  # The hard limit is too low, and only root can raise it.
)
TAIL_LINES = 60
SLOWEST_COUNT = 10


def is_expected_skip(line: str) -> bool:
    _, *reasons = SKIP.split(line)
    return any(expected in reason for reason in reasons for expected in EXPECTED_SKIPS)


class Outcome:
    """The cases of one job."""

    def __init__(self, result: Result, is_ci: bool) -> None:
        self.result = result
        self.passed = 0
        self.skipped: list[str] = []
        self.failed: list[str] = []
        self.diagnostics: list[str] = []  # the comments after failed cases
        planned = 0 if result.job.background else self.parse(result.output)
        seen = self.passed + len(self.skipped) + len(self.failed)
        if result.status is None:
            self.failed.append("(timed out after %d s)" % result.job.timeout_s)
        elif result.status == STATUS_SKIPPED and seen == 0 and not result.job.background:
            self.skipped.append(result.job.name)
        elif result.status != 0 and not self.failed:
            self.failed.append("(exited with status %d)" % result.status)
        elif seen < planned:
            self.failed.append("(exited after %d of %d cases)" % (seen, planned))
        elif seen == 0 and not result.job.background:
            self.passed += 1
        if is_ci:
            self.failed += ["(unexpected skip) " + line for line in self.skipped
                            if not is_expected_skip(line)]
            self.skipped = list(filter(is_expected_skip, self.skipped))

    def parse(self, output: str) -> int:
        """Returns the number of planned cases."""
        planned = 0
        failing = False
        for line in output.splitlines():
            if plan := PLAN.match(line):
                planned += int(plan[1])
                if SKIP.search(plan[2]):
                    self.skipped.append(self.result.job.name + plan[2])
            elif case := CASE.match(line):
                failing = case[1] == "not ok"
                if failing:
                    self.failed.append(case[3])
                elif SKIP.search(case[3]):
                    self.skipped.append(case[3])
                else:
                    self.passed += 1
            elif failing and line.startswith("#"):
                self.diagnostics.append(line.removeprefix("# "))
        return planned

    def describe_failure(self) -> str:
        lines = self.diagnostics[:TAIL_LINES] or self.result.output.splitlines()[-TAIL_LINES:]
        lines += self.result.errors.splitlines()[-TAIL_LINES:]
        return "\n".join(["", "FAILED " + self.result.job.name]
                         + ["    " + name for name in self.failed]
                         + ["      " + line for line in lines]
                         + ["    to repeat: " + self.result.job.repeat, ""])


def counts(outcomes: list[Outcome]) -> str:
    line = "%d passed, %d failed" % (sum(outcome.passed for outcome in outcomes),
                                     sum(len(outcome.failed) for outcome in outcomes))
    skipped = sum(len(outcome.skipped) for outcome in outcomes)
    return line + (", %d skipped" % skipped if skipped else "")


def seconds_of(outcomes: list[Outcome]) -> tuple[float, float]:
    """The sums of elapsed time and of CPU time."""
    return (sum(outcome.result.seconds for outcome in outcomes),
            sum(outcome.result.cpu_seconds for outcome in outcomes))


class Report:
    """Prints failures immediately, a line for each finished group, and a summary."""

    def __init__(self, jobs: list[Job], log: TextIO, is_ci: bool) -> None:
        self.log = log
        self.is_ci = is_ci
        self.started = time.monotonic()
        self.expected = collections.Counter(job.group for job in jobs)
        self.groups: dict[str, list[Outcome]] = collections.defaultdict(list)
        self.outcomes: list[Outcome] = []

    def add(self, result: Result) -> None:
        outcome, job = Outcome(result, self.is_ci), result.job
        self.outcomes.append(outcome)
        group = self.groups[job.group]
        group.append(outcome)
        print("==== %s: %s, %.2f s, %.2f s CPU\n%s\n%s%s"
              % (job.name, "FAILED" if outcome.failed else "ok", result.seconds,
                 result.cpu_seconds, job.repeat, result.output, result.errors),
              file=self.log, flush=True)
        if outcome.failed:
            print(outcome.describe_failure())
        if len(group) == self.expected[job.group]:
            print("%4d/%d  %-32s %-6s %s"
                  % (len(self.outcomes), self.expected.total(), job.group,
                     "FAILED" if any(each.failed for each in group) else "ok",
                     "" if job.background else counts(group)))

    def print_slowest(self) -> None:
        checks = {name: group for name, group in self.groups.items()
                  if group[0].result.job.background}
        programs = {name: group for name, group in self.groups.items() if name not in checks}
        cases = {each.result.job.name: [each] for group in programs.values() for each in group
                 if len(group) > 1}
        for title, rows in ("checks", checks), ("programs", programs), ("cases", cases):
            if len(rows) > 1:
                print("\n seconds     CPU  slowest " + title)
                times = sorted((seconds_of(group), name) for name, group in rows.items())
                for seconds, name in reversed(times[-SLOWEST_COUNT:]):
                    print("%8.1f%8.1f  %s" % (*seconds, name))
        print("\n%d jobs took %.0f s and %.0f s of CPU time; their output is in %s"
              % (len(self.outcomes), time.monotonic() - self.started,
                 seconds_of(self.outcomes)[1], self.log.name))

    def finish(self) -> bool:
        """Prints the summary, which ends with the counts. Returns whether nothing failed."""
        self.print_slowest()
        for reason in sorted({line for outcome in self.outcomes for line in outcome.skipped}):
            print("skipped: " + reason)
        failures = [outcome.result.job for outcome in self.outcomes if outcome.failed]
        for job in failures:
            print("failed: %s\n    to repeat: %s" % (job.name, job.repeat))
        if any(not outcome.result.job.background for outcome in self.outcomes):
            print(counts(self.outcomes))
        return not failures
