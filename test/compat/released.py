"""
The released versions. The data of all of them must open, and is recorded in samples. Only the last
one runs beside this version, so only that is built, out of the history of this repository.

    released.py    builds the last release if build-released lacks it, and prints its binary
"""

import fcntl
import io
import os
import re
import subprocess
import sys
import tarfile
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", "lib"), os.path.join(HERE, "..", "etcd")]

from tap import Skip, case

# The commits, oldest first. README.md says how to add one.
RELEASES = ("d64cdcb", "bd824df", "4b95f18", "732657f8", "e33d4c93", "6c11fd36", "e2670409",
            "834378b9")
LAST = RELEASES[-1]
ROOT = os.path.dirname(os.path.dirname(HERE))
OUTPUT_TAIL_LINES = 30
CACHE = os.path.join(ROOT, "build-released")
# Optimizing would take longer than all tests that use the binary.
UNOPTIMIZED = ("-Dbuildtype=plain", "-Db_ndebug=true")


class NoHistory(Exception):
    """The commit is not here; the text says why, and what to do."""


def is_older(release: str, other: str) -> bool:
    return RELEASES.index(release) < RELEASES.index(other)


def add_case(function, name: str, release: str, timeout: int) -> None:
    def one(env):
        function(env, release)
    one.__name__ = name
    case(timeout)(one)


def case_for_each(timeout=30, since=RELEASES[0]):
    """Registers a case for each release from `since` on, whose commit is the second argument."""
    def register(function):
        for release in RELEASES[RELEASES.index(since):]:
            add_case(function, "%s_%s" % (function.__name__, release), release, timeout)
        return function
    return register


def case_with_binary(release: str, timeout=30):
    """Registers a case that runs the binary of one release, whose commit is the second argument."""
    def register(function):
        add_case(function, function.__name__, release, timeout)
        return function
    return register


def case_with_last(timeout: int = 30):
    """As case_with_binary, for the last release."""
    return case_with_binary(LAST, timeout)


def run(*words, what):
    """The standard output; a failure shows the end of both outputs."""
    done = subprocess.run(words, cwd=ROOT, capture_output=True, check=False)
    if done.returncode != 0:
        lines = (done.stdout + done.stderr).decode("utf-8", "replace").splitlines()
        raise RuntimeError("%s failed: %s" % (what, "\n".join(lines[-OUTPUT_TAIL_LINES:])))
    return done.stdout


def check_history(release):
    """A shallow clone or an unpacked archive of the sources does not hold the commit."""
    try:
        run("git", "cat-file", "-e", release + "^{commit}", what="git")
    except (OSError, RuntimeError) as error:
        raise NoHistory(
            "the released version cannot be built, since git does not find commit %s in %s: use a "
            "clone made by git, and call `git fetch --unshallow` in a shallow one (%s)"
            % (release, ROOT, str(error).splitlines()[0])) from error


def library(release):
    """The name of its shared library, to which the programs of that time are linked."""
    check_history(release)
    text = run("git", "show", release + ":meson.build", what="git show").decode()
    return "libkvapp.so." + re.search("version: '(.*?)'", text).group(1)


def compile_commit(commit: str, binary: str, options: tuple[str, ...]) -> None:
    check_history(commit)
    with tempfile.TemporaryDirectory(dir=os.path.dirname(binary)) as source:
        archive = run("git", "archive", "--format=tar", commit, what="git archive")
        with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
            tar.extractall(source)
        folder = os.path.join(source, "build")
        run("meson", "setup", folder, source, *options, "-Dwarning_level=0", "-Dc_args=-pipe -w",
            what="configuring commit " + commit)
        # The binary is kept, so ccache would only add the cost of its misses.
        run("env", "CCACHE_DISABLE=1", "ninja", "-C", folder, "kvapp",
            what="building commit " + commit)
        os.rename(os.path.join(folder, "kvapp"), binary)


def build(commit: str, cache: str = CACHE, options: tuple[str, ...] = UNOPTIMIZED) -> str:
    """The path of the commit's binary. If concurrent tests need it, only one builds it."""
    folder = os.path.join(cache, commit)
    os.makedirs(folder, exist_ok=True)
    binary = os.path.join(folder, "kvapp")
    with open(os.path.join(folder, "lock"), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(binary):
            compile_commit(commit, binary, options)
    return binary


def binary_of(release: str) -> str:
    """As build, but skips the running case if the history is missing."""
    try:
        return build(release)
    except NoHistory as error:
        raise Skip(str(error)) from error


if __name__ == "__main__":
    try:
        print(build(LAST))
    except (NoHistory, RuntimeError) as failure:
        sys.exit("released.py: %s" % failure)
