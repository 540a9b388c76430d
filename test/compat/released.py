"""
The released versions that today's programs, servers and data must get along with, built out of the
history of this repository.

    released.py BUILD     builds all of them in a build directory, and prints their binaries
"""

import fcntl
import io
import os
import re
import subprocess
import sys
import tarfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", "lib"), os.path.join(HERE, "..", "etcd")]

from tap import case

# The commits, oldest first. README.md says how to add one.
RELEASES = ("d64cdcb", "bd824df", "4b95f18", "732657f8")
ROOT = os.path.dirname(os.path.dirname(HERE))
OUTPUT_TAIL_LINES = 30


class NoHistory(Exception):
    """The commit is not here; the text says why, and what to do."""


def case_for_each(timeout=30, since=RELEASES[0]):
    """Registers a case for each release from `since` on, whose commit is the second argument."""
    def register(function):
        for release in RELEASES[RELEASES.index(since):]:
            def one(env, release=release):
                function(env, release)
            one.__name__ = "%s_%s" % (function.__name__, release)
            case(timeout)(one)
        return function
    return register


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


def build(build_folder, release):
    """
    The path of the release's binary, in a folder of today's build directory. Tests that run at the
    same time build it once, and the others wait.
    """
    folder = os.path.join(os.path.abspath(build_folder), "released", release)
    os.makedirs(folder, exist_ok=True)
    binary = os.path.join(folder, "build", "kvapp")
    finished = os.path.join(folder, "finished")
    with open(os.path.join(folder, "lock"), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if os.path.exists(finished):
            return binary
        check_history(release)
        source = os.path.join(folder, "source")
        archive = run("git", "archive", "--format=tar", release, what="git archive")
        with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
            tar.extractall(source)
        if not os.path.exists(os.path.join(folder, "build", "build.ninja")):
            # Full optimisation would take longer than all tests that use the binary.
            run("meson", "setup", os.path.join(folder, "build"), source, "-Dbuildtype=release",
                "-Doptimization=1", "-Db_ndebug=if-release",
                what="configuring the released version")
        run("ninja", "-C", os.path.join(folder, "build"), "kvapp",
            what="building the released version")
        with open(finished, "w", encoding="ascii"):
            pass
    return binary


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    try:
        for commit in RELEASES:
            print(build(sys.argv[1], commit))
    except (NoHistory, RuntimeError) as failure:
        sys.exit("released.py: %s" % failure)
