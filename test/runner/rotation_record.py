"""
The record of each step's last run and last pass, and what follows from it. A step is in one of
these states:

    ok        it passed, and no file that it uses has changed since
    stale     one has changed, the recorded commit is not in this clone, or it has never passed
    failed    its last run failed
    skipped   its last run left out a case, which is not a pass

The record is a JSON file in a git ref of its own. So it adds no commits to a branch, all worktrees
share it, and it can be pushed.
"""

import contextlib
import dataclasses
import fcntl
import functools
import json
import os
import subprocess
import sys
from collections.abc import Iterator

import changed_files
from changed_files import ROOT
from rotation_steps import Step

REF = "refs/rotation/record"
FILE = "record.json"
REMOTE = "origin"
# The machine that runs the rotation need not have a git identity.
IDENTITY = ("-c", "user.name=kvapp rotation", "-c", "user.email=rotation@localhost")
NEVER = "-"


@dataclasses.dataclass
class Entry:
    passed_commit: str = NEVER
    passed_time: str = NEVER  # in ISO 8601 and UTC, so it sorts after NEVER
    # The rest describes the last run.
    commit: str = NEVER
    time: str = NEVER
    seconds: int = 0
    result: str = NEVER  # ok, failed or skipped

    def merged_with(self, other: Entry) -> Entry:
        """Has the later run and the later pass."""
        passed = max(self, other, key=lambda entry: entry.passed_time)
        return dataclasses.replace(max(self, other, key=lambda entry: entry.time),
                                   passed_commit=passed.passed_commit,
                                   passed_time=passed.passed_time)


# ---- the ref ----

def git(*words: str, text: str = "") -> str:
    done = subprocess.run(["git", *IDENTITY, *words], cwd=ROOT, input=text, stdout=subprocess.PIPE,
                          text=True, check=False)
    if done.returncode != 0:
        sys.exit("dev: `git %s` failed" % " ".join(words))
    return done.stdout.strip()


def load(commit: str = REF) -> dict[str, Entry]:
    """A fresh clone has no record."""
    if not changed_files.has_commit(commit):
        return {}
    return {name: Entry(**fields)
            for name, fields in json.loads(git("show", f"{commit}:{FILE}")).items()}


@contextlib.contextmanager
def locked() -> Iterator[None]:
    """Rotations in several worktrees may record a result at the same time."""
    directory = os.open(os.path.join(ROOT, git("rev-parse", "--git-common-dir")), os.O_RDONLY)
    try:
        fcntl.flock(directory, fcntl.LOCK_EX)
        yield
    finally:
        os.close(directory)


def add(news: dict[str, Entry], parent: str = REF) -> None:
    """Merges the entries into the record."""
    with locked():
        entries = load()
        entries |= {name: new.merged_with(entries.get(name, Entry())) for name, new in news.items()}
        text = json.dumps(entries, default=dataclasses.asdict, indent=1, sort_keys=True)
        blob = git("hash-object", "-w", "--stdin", text=text + "\n")
        tree = git("mktree", text=f"100644 blob {blob}\t{FILE}\n")
        parents = ["-p", parent] if changed_files.has_commit(parent) else []
        git("update-ref", REF, git("commit-tree", *parents, "-m", "Record results", tree))


def fetch() -> None:
    """Merges the remote's record, which becomes the parent, so that a push is a fast-forward."""
    if git("ls-remote", REMOTE, REF):
        git("fetch", "--quiet", REMOTE, REF)
        theirs = git("rev-parse", "FETCH_HEAD")
        add(load(theirs), parent=theirs)


def push() -> None:
    fetch()
    if changed_files.has_commit(REF):
        git("push", "--quiet", REMOTE, REF)


# ---- the states ----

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
