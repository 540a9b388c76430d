"""
Chooses the tests of changed files for `./dev test changed`. It is a quick guess, and does not
replace the gate.

A file in test selects the programs that contain or import it. A file in src selects the programs in
the directory of test that mirrors it, the quick unit tests of its whole top-level directory, and
the programs that are named after the file or its directory.
Files that nearly every test depends on, or that no test is named after, select the quick tests.
"""

import os

from python_imports import with_imports
from suite import Program

# A module that more programs import is a part of the test framework.
USERS_MAX = 10
# What has no test in `./dev test` apart from the house rules, which always run.
WITHOUT_TESTS = (".", "docs/", "debian/", "test/accept/", "test/bench/")


def mirror_of(directory: str, programs: list[Program]) -> list[Program]:
    """The programs in this directory of test, or else in the nearest one above that has some."""
    while directory not in ("", "test"):
        if found := [program for program in programs if program.directory == directory]:
            return found
        directory = os.path.dirname(directory)
    return []


def unit_tests_below(directory: str, programs: list[Program]) -> list[Program]:
    return [program for program in programs if program.main_source.startswith(directory + "/")
            and not {"cases", "full"} & set(program.suites)]


def named_after(path: str, programs: list[Program]) -> list[Program]:
    words = os.path.splitext(path)[0].split("/")[-2:]
    return [program for program in programs
            if any("_%s_" % word in "_%s_" % program.name.replace("-", "_") for word in words)]


def users_of(path: str, programs: list[Program]) -> list[Program]:
    users = [program for program in programs
             if any(path == source or source.endswith(".py") and path in with_imports(source)
                    for source in program.sources)]
    if len(users) > USERS_MAX:
        return []
    return users or mirror_of(os.path.dirname(path), programs)


def programs_for(path: str, programs: list[Program]) -> list[Program]:
    top, _, rest = path.partition("/")
    if top == "src":
        return (mirror_of(os.path.dirname("test/" + rest), programs) + named_after(path, programs)
                + unit_tests_below("test/" + rest.partition("/")[0], programs))
    if top == "test":
        return users_of(path, programs)
    if top in ("dev", "deploy"):
        return mirror_of("test/deploy", programs)
    return []


def patterns(paths: list[str], programs: list[Program]) -> list[str]:
    chosen = {"tidy/"}
    for path in paths:
        if not path.startswith(WITHOUT_TESTS) and not path.endswith(".md"):
            chosen.update([program.name + "/" for program in programs_for(path, programs)]
                          or ["quick"])
        elif path.startswith("docs/reference/"):
            chosen.add("docs-reference/")
    return sorted(chosen)
