"""Asks git which files have changed. All paths are relative to the top of the checkout."""

import fnmatch
import functools
import glob
import os
import subprocess
import sys
from collections.abc import Callable, Iterable

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def files(*patterns: str) -> list[str]:
    return sorted(path for pattern in patterns
                  for path in glob.glob(pattern, root_dir=ROOT, recursive=True))


def read(path: str) -> str:
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        return file.read()


def git(*words: str) -> list[str]:
    """Returns the lines of the output, or exits after git has printed its error."""
    done = subprocess.run(["git", *words], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit("dev: `git %s` failed; this command needs a clone with its history"
                 % " ".join(words))
    return done.stdout.splitlines()


@functools.cache
def all_files() -> frozenset[str]:
    """The files of the working tree that git does not ignore."""
    return frozenset(path for path in git("ls-files", "--cached", "--others", "--exclude-standard")
                     if os.path.isfile(os.path.join(ROOT, path)))


@functools.cache
def matching(*patterns: str) -> frozenset[str]:
    """Those of all_files() that match a pattern, in which * also matches a slash."""
    return frozenset(path for pattern in patterns for path in fnmatch.filter(all_files(), pattern))


def closure(paths: Iterable[str], used_by: Callable[[str], Iterable[str]]) -> set[str]:
    """The files, and all that they use directly or indirectly."""
    found, pending = set(), list(paths)
    while pending:
        if (path := pending.pop()) not in found:
            found.add(path)
            pending += used_by(path)
    return found


def has_commit(commit: str) -> bool:
    return subprocess.run(["git", "cat-file", "-e", commit + "^{commit}"], cwd=ROOT,
                          capture_output=True, check=False).returncode == 0


def since(commit: str) -> list[str]:
    """The files of the working tree that differ from the commit, including deleted and new ones."""
    return (git("diff", "--name-only", "--no-renames", commit, "--")
            + git("ls-files", "--others", "--exclude-standard"))


def since_main() -> list[str]:
    """What this branch has changed, committed or not. If that is nothing, the last commit."""
    return since(git("merge-base", "main", "HEAD")[0]) or of_commit("HEAD")


def of_commit(commit: str) -> list[str]:
    """The oldest commit of a shallow clone has all files."""
    return git("diff-tree", "-r", "-c", "--root", "--name-only", "--no-commit-id", commit)
