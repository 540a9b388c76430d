"""
Derives the files that a step of the rotation uses. In case of doubt, a file counts as used: a step
that runs needlessly costs only time, but one that looks up to date hides a bug.
"""

import functools
import os
import re
from collections.abc import Iterable, Set

import c_dependencies
import checks
from changed_files import all_files, closure, matching, read
from parts import Part
from python_imports import direct_imports, with_imports

# What installs, builds and starts every step.
TOOLING = {"dev", "deploy/packages.sh", "meson.build", "meson_options.txt", ".python-version",
           "test/requirements.txt"}
# These have steps of their own, or none, and `./dev test all` does not use them.
NOT_IN_TEST_ALL = ("test/accept/*", "test/bench/*")
# A string that may be a path or a glob pattern, without the way up to a parent directory.
PATH_LITERAL = re.compile(r"""["'](?:\.{0,2}/)*([\w.*-][\w./*-]*?)/?["']""")
# The strings of os.path.join(ROOT, "a", "b") and of ROOT / "a" / "b".
JOINED_PATH = re.compile(r'(?<=join\()ROOT(?:, "[^"]+")+|ROOT(?: / "[^"]+")+')
# Such a test builds packages from the checkout, or copies it.
USES_THE_CHECKOUT = re.compile(r'"(\./dev|ls-files)"')
# The strings of these modules are rules about files. The gate runs them for each commit.
RULES = ("test/runner/", "test/tidy/")
# It looks into docs only for the pages that its callers name.
MANUAL_READER = "test/lib/manual.py"


@functools.cache
def product() -> set[str]:
    return matching("src/*", "include/*") - matching("*.md")


@functools.cache
def test_programs() -> set[str]:
    return matching("test/*/test_*.c", "test/*/test_*.py")


@functools.cache
def test_data() -> set[str]:
    """Samples, helper programs and build files. Tests compute their names, so any may be used."""
    return (matching("test/*") - test_programs()
            - matching("*.py", "*README.md", "test/tidy/*", *NOT_IN_TEST_ALL))


def with_build_files(paths: set[str]) -> set[str]:
    """
    Adds each meson.build above the files, and those that compile files of other directories. Also
    adds the files in src from which the build generates code, such as the console's pages.
    """
    directories = {os.path.dirname(path) for path in paths}
    generators = {path for path in product() - matching("*.[ch]")
                  if os.path.dirname(path) in directories}
    return paths | generators | {
        file for file in matching("*/meson.build") if "c_args" in read(file)
        or any((directory + "/").startswith(file.removesuffix("meson.build"))
               for directory in directories)}


def c_program(*patterns: str) -> set[str]:
    """The matching files, and what they are compiled and linked with."""
    if unmatched := [pattern for pattern in patterns if not matching(pattern)]:
        raise FileNotFoundError(f"a step of the rotation names {unmatched}")
    return with_build_files(closure(matching(*patterns), c_dependencies.direct_dependencies))


@functools.cache
def by_ending() -> dict[str, set[str]]:
    """Maps a/b/c.md, b/c.md and c.md to the file a/b/c.md."""
    paths: dict[str, set[str]] = {}
    for path in all_files():
        names = path.split("/")
        for first in range(len(names)):
            paths.setdefault("/".join(names[first:]), set()).add(path)
    return paths


@functools.cache
def named_by(module: str) -> Set[str]:
    """The files whose names are strings in a Python module, and those of named directories."""
    text = "" if module.startswith(RULES) else JOINED_PATH.sub(
        lambda match: '"./%s"' % "/".join(re.findall(r'"([^"]+)"', match[0])), read(module))
    if USES_THE_CHECKOUT.search(text):
        return all_files()
    tops = {path.partition("/")[0] for path in matching("*/*")} - {"src", "test"}
    found = set()
    for name in set(PATH_LITERAL.findall(text)):
        if "*" in name and "/" in name:
            found |= matching("*" + name.replace("**/", ""))
        elif name.partition("/")[0] in tops and module != MANUAL_READER:
            found |= matching(name, name + "/*")
        elif name in all_files():
            found.add(name)
        elif "." in name or "/" in name:
            found |= by_ending().get(name, set())
    return found


def python_program(scripts: Iterable[str]) -> set[str]:
    """The scripts, the modules that they import or start, and the files that those name."""
    return closure(scripts, lambda path: {*direct_imports(path), *named_by(path)}
                   if path.endswith(".py") else ())


def end_to_end(*scripts: str) -> set[str]:
    """Tests that run kvapp. It is one program, so all of the product counts."""
    return product() | test_data() | python_program(scripts)


def runner() -> set[str]:
    return with_imports("test/runner/run.py")


def tests(part: Part) -> set[str]:
    """Some tests run the examples in the READMEs of src."""
    programs = set(filter(part.has, test_programs() - matching(*NOT_IN_TEST_ALL)))
    return end_to_end(*programs) | runner() | matching("examples/*", "src/*")


def acceptance(script: str) -> set[str]:
    return end_to_end(script) | matching("test/accept/*") - matching("*.md") - {
        path for path in matching("test/accept/*.py") if os.path.dirname(path) == "test/accept"}


def simulator() -> set[str]:
    """main.c refers to all subcommands, but only parses the options for this one."""
    return c_program("src/sim/*.[ch]", "src/config/*.[ch]") | {"src/main.c"}


def fuzzer(target: str) -> set[str]:
    """The program contains the rows of commands from which seeds.py takes names."""
    return c_program(target) | python_program(["test/fuzz/seeds.py"]) - product()


def analysis(part: Part) -> set[str]:
    """The linters look at one file at a time, with its headers or the modules that it imports."""
    own = {path for path in all_files() if checks.is_in_part(path, part)}
    c_files = closure(own & matching("*.[ch]"), c_dependencies.included_by)
    return (with_build_files(c_files) | closure(own & matching("*.py"), direct_imports)
            | own & matching("*.js", "*.[cm]js", *checks.SHELL_SCRIPTS) | runner()
            | set(filter(checks.CONFIGURATION.fullmatch, all_files())))
