"""Runs tests and checks for ./dev, which has built what they need. test/README.md explains how."""

import argparse
import contextlib
import os
import random
import subprocess
import sys

import changed_files
import changed_tests
import checks
import parts
import suite
from results import Report
from scheduler import Job, Scheduler


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev test")
    parser.add_argument("patterns", nargs="*", metavar="NAME",
                        default=["quick"],
                        help="quick (the default), changed, all, a part of a program's name, or "
                             "PROGRAM/CASE")
    parts.add_option(parser)
    parser.add_argument("--seed", type=int,
                        default=os.environ.get("TEST_SEED", random.getrandbits(31)),
                        help="for random tests; default: $TEST_SEED, or a new one")
    parser.add_argument("--io", choices=["uring", "portable"], help="the backend of all cases")
    parser.add_argument("--network-threads", metavar="N", help="for the servers of all cases")
    parser.add_argument("--spread", type=int, default=0, metavar="N",
                        help="another N gives the cases other backends and network threads")
    parser.add_argument("--jobs", type=int, metavar="N",
                        help="run N jobs at a time, regardless of the load")
    parser.add_argument("--list", action="store_true", help="print the jobs instead of running")
    parser.add_argument("--build", default=suite.BUILD, metavar="DIR",
                        help="another build directory, which must be built already")
    parser.add_argument("--check", choices=["all", "changed", "ci", "warnings"],
                        help=argparse.SUPPRESS)
    parser.add_argument("--print-targets", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--no-tests", action="store_true", help=argparse.SUPPRESS)
    return parser.parse_intermixed_args()


def test_jobs(options: argparse.Namespace) -> list[Job]:
    settings = suite.Settings(os.path.abspath(options.build), options.seed, options.spread,
                              options.io, options.network_threads)
    programs = suite.registered(settings.build)
    patterns = options.patterns
    if "changed" in patterns:
        chosen = changed_tests.patterns(changed_files.since_main(), programs)
        print("the tests of the changed files: " + " ".join(chosen))
        patterns = chosen + [pattern for pattern in patterns if pattern != "changed"]
    # A program's file decides its part, so that a change to the file concerns only that part.
    in_part = {program.name for program in programs if options.part.has(program.main_source)}
    jobs = [job for job in suite.plan(patterns, settings) if job.group in in_part]
    need_releases = {program.name for program in programs if "releases" in program.suites}
    if not options.list and any(job.group in need_releases for job in jobs):
        print("building the last release, unless it is cached")
        # If this fails, the cases that need a release report why.
        subprocess.run([sys.executable, os.path.join(suite.ROOT, "test", "compat", "released.py")],
                       stdout=subprocess.DEVNULL, check=False)
    return jobs


def main() -> int:
    options = parse_options()
    if options.print_targets:
        print(*(suite.quick_targets(options.build) if options.patterns == ["quick"] else ["all"]))
        return 0
    sys.stdout.reconfigure(line_buffering=True)
    jobs = [] if options.no_tests else test_jobs(options)
    if options.check:
        jobs += checks.plan(options.check, options.part)
    if options.list:
        print("\n".join(job.repeat for job in sorted(jobs, key=lambda job: job.name)))
        return 0
    # Jobs that run alone come first, when there are still background jobs for the spare time.
    jobs.sort(key=lambda job: not job.alone)
    with (open(os.path.join(options.build, "jobs.log"), "w", encoding="utf-8") as log,
          contextlib.closing(Scheduler(jobs, options.jobs).run()) as results):
        report = Report(jobs, log, is_ci=options.check == "ci")
        for result in results:
            report.add(result)
    return 0 if report.finish() else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit("dev: interrupted")
