"""
Compares the simulator's hashes of the working tree with those of another commit. A hash covers
every turn, delivered byte and file operation of a run, so equal hashes show that a refactoring has
preserved these runs. Pressure runs count real allocations, so they are reported separately.
"""

import argparse
import dataclasses
import hashlib
import json
import os
import pathlib
import re
import shlex
import shutil
import sys
import time

import changed_files
from changed_files import ROOT, git
from scheduler import CORES, Job, Result, Scheduler

sys.path.insert(0, os.path.join(ROOT, "test", "compat"))

import released

# A binary for each commit, and the hashes of each binary.
CACHE = pathlib.Path(ROOT, "build-same")
RELEASE_OPTIONS = ("-Dbuildtype=release", "-Db_ndebug=if-release")
# The options of the simulator, and how many seeds they get for every 100 plain ones.
KINDS = {"": 100, "--witnesses": 10, "--shards 3": 10, "--splits 2": 10, "--accidents": 5,
         "--pressure": 2}
RUN_TIMEOUT_S = 900
PROGRESS_PERIOD_S = 15


@dataclasses.dataclass(frozen=True)
class Run:
    seed: int
    options: str

    def __str__(self) -> str:
        return f"--seed {self.seed} {self.options}".strip()

    @property
    def has_pressure(self) -> bool:
        """The simulator also makes one seed in 200 a pressure run: see pressure_choose."""
        return self.options == "--pressure" or self.seed % 200 == 197

    def command(self, binary: pathlib.Path) -> list[str]:
        return [str(binary.absolute()), "sim", *str(self).split()]


def hash_of(result: Result) -> str | None:
    found = re.search(r" passed: .* hash (\w+)$", result.output, re.MULTILINE)
    return found[1] if found and result.status == 0 else None


def hashes_of(binary: pathlib.Path, runs: list[Run]) -> dict[str, str]:
    """The hash of each run that passes. Only the runs that the cache lacks are simulated."""
    path = CACHE / (hashlib.sha256(binary.read_bytes()).hexdigest() + ".json")
    hashes = json.loads(path.read_bytes()) if path.exists() else {}
    # Pressure runs take longest, so they start first.
    jobs = [Job("sim", str(run), run.command(binary), "", RUN_TIMEOUT_S)
            for run in sorted(runs, key=lambda run: not run.has_pressure) if str(run) not in hashes]
    print(f"{binary}: {len(jobs)} runs to simulate, {len(runs) - len(jobs)} cached")
    shown = time.monotonic()
    try:
        for count, result in enumerate(Scheduler(jobs, CORES).run(), 1):
            if found := hash_of(result):
                hashes[result.job.name] = found
            if time.monotonic() - shown >= PROGRESS_PERIOD_S:
                print(f"{time.strftime('%H:%M:%S')} {count} of {len(jobs)} runs")
                shown = time.monotonic()
    finally:
        path.with_suffix(".new").write_text(json.dumps(hashes), encoding="ascii")
        path.with_suffix(".new").replace(path)
    return hashes


def compare(old: pathlib.Path, new: pathlib.Path, runs: list[Run]) -> bool:
    """A run that fails has no hash, so it is never equal."""
    before, after = hashes_of(old, runs), hashes_of(new, runs)
    failed = [run for run in runs if str(run) not in before or str(run) not in after]
    different = [run for run in runs if run in failed or before[str(run)] != after[str(run)]]
    for run in different:
        print(f"{'pressure run' if run.has_pressure else 'run'} {run}: "
              f"{before.get(str(run), 'FAILED')} before, {after.get(str(run), 'FAILED')} now")
        print("    to repeat: diff",
              *(f"<({shlex.join(run.command(binary))} --trace)" for binary in (old, new)), "| head")
    for has_pressure, name in (True, "pressure runs (may differ)"), (False, "other runs"):
        group = [run for run in runs if run.has_pressure == has_pressure]
        print(f"{name}: {sum(run not in different for run in group)} of {len(group)} are equal")
    return not failed and all(run.has_pressure for run in different)


def binaries_for(name: str | None) -> tuple[pathlib.Path, pathlib.Path]:
    """The binaries of the commit and of the working tree. ./dev has just built the latter."""
    new = pathlib.Path(ROOT, "build", "kvapp")
    is_clean = not changed_files.since("HEAD")
    name = name or ("HEAD~" if is_clean else "HEAD")
    if not changed_files.has_commit(name):
        sys.exit(f"dev: this clone has no commit {name}")
    if is_clean:
        # The next change will be compared with this commit, and need not build it again.
        kept = CACHE / git("rev-parse", "--short=12", "HEAD")[0] / "kvapp"
        kept.parent.mkdir(exist_ok=True)
        os.replace(shutil.copy(new, kept.with_suffix(".new")), kept)
    commit, subject = git("log", "-1", "--abbrev=12", "--format=%h%n%s", name, "--")
    print(f"comparing the working tree with {commit} ({subject})")
    if not (CACHE / commit / "kvapp").exists():
        print("building that commit, which takes a few minutes")
    return pathlib.Path(released.build(commit, str(CACHE), RELEASE_OPTIONS)), new


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./dev same", description=__doc__,
        epilog="The exit status is 1 if a run fails, or if any but a pressure run differs.")
    sides = parser.add_mutually_exclusive_group()
    sides.add_argument("commit", nargs="?", metavar="COMMIT",
                       help="default: HEAD, or its parent if nothing is uncommitted")
    sides.add_argument("--binaries", nargs=2, type=pathlib.Path, metavar=("OLD", "NEW"),
                       help="compare these two programs, and build nothing")
    parser.add_argument("--seeds", type=int, default=200, metavar="N",
                        help="the number of plain runs (%(default)s); the others scale with it")
    options = parser.parse_args()
    if options.seeds < 1:
        parser.error("--seeds must be at least 1")
    for binary in options.binaries or []:
        if not binary.is_file() or not os.access(binary, os.X_OK):
            parser.error(f"{binary} is not a program")
    return options


def main() -> int:
    options = parse_options()
    sys.stdout.reconfigure(line_buffering=True)
    CACHE.mkdir(exist_ok=True)
    runs = [Run(seed, kind) for kind, share in KINDS.items()
            for seed in range(1, options.seeds * share // 100 + 1)]
    old, new = options.binaries or binaries_for(options.commit)
    return 0 if compare(old, new, runs) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except RuntimeError as failure:
        sys.exit(f"dev: {failure}")
    except KeyboardInterrupt:
        sys.exit("dev: interrupted")
