"""
The file that records the last passing commit of each step of the rotation, and what follows from
it. A step is in one of these states:

    ok        it passed, and neither the product nor its own files have changed since
    stale     they have changed, the recorded commit is not in this clone, or it has never passed
    failed    its last run failed
    skipped   its last run left out a case, which is not a pass
"""

import dataclasses
import functools
import os
import sys

import changed_files
from changed_files import ROOT
from rotation_steps import Step

PATH = ".ci/rotation.txt"
NEVER = "-"
ROW = "%-26s %-10s %-20s %7s  %-7s %s\n"
HEADER = ("# Written by `./dev nightly`; `./dev status` explains it. Times are in UTC.\n"
          + ROW % ("# step", "passed at", "on", "seconds", "result", "at"))


@dataclasses.dataclass
class Entry:
    passed_commit: str = NEVER
    passed_time: str = NEVER  # in ISO 8601, so it sorts after NEVER
    seconds: int = 0  # the duration of the last run
    result: str = NEVER  # of the last run: ok, failed or skipped
    commit: str = NEVER  # of the last run


def load() -> dict[str, Entry]:
    entries = {}
    text = changed_files.read(PATH) if os.path.exists(os.path.join(ROOT, PATH)) else ""
    for number, line in enumerate(text.splitlines(), 1):
        if fields := line.partition("#")[0].split():
            try:
                name, passed_commit, passed_time, seconds, result, commit = fields
                entries[name] = Entry(passed_commit, passed_time, int(seconds), result, commit)
            except ValueError:
                sys.exit("dev: line %d of %s does not have the six columns of its heading; correct "
                         "or delete it" % (number, PATH))
    return entries


def save(entries: dict[str, Entry], steps: list[Step]) -> None:
    """Drops the entries of steps that no longer exist."""
    path = os.path.join(ROOT, PATH)
    with open(path + ".new", "w", encoding="utf-8") as file:
        file.write(HEADER)
        file.writelines(ROW % (step.name, *dataclasses.astuple(entries[step.name]))
                        for step in steps if step.name in entries)
    os.replace(path + ".new", path)


@functools.cache
def changes_since(commit: str) -> list[str] | None:
    is_known = commit != NEVER and changed_files.has_commit(commit)
    return changed_files.since(commit) if is_known else None


def has_changed(step: Step, commit: str) -> bool:
    changes = changes_since(commit)
    return changes is None or step.is_affected_by(changes)


def state(step: Step, entry: Entry) -> str:
    if entry.result in ("failed", "skipped"):
        return entry.result
    return "stale" if has_changed(step, entry.passed_commit) else "ok"


def in_order(steps: list[Step], entries: dict[str, Entry]) -> list[Step]:
    """
    The steps that have gone longest without passing come first. A step that has already run on
    today's files waits for the others, or one that keeps failing would use up every budget.
    """
    def urgency(step: Step) -> tuple[bool, bool, str]:
        entry = entries.get(step.name, Entry())
        return not has_changed(step, entry.commit), state(step, entry) == "ok", entry.passed_time

    return sorted(steps, key=urgency)
