"""The compilers' warnings and the linters, as background jobs."""

import functools
import json
import os
import re
import shlex
import sys
from collections.abc import Iterator

import changed_files
from changed_files import ROOT, files, git, matching, read
from parts import Part
from scheduler import Job

BUILD = os.path.join(ROOT, "build")
# At idle priority, a job may have to wait for the end of the tests.
TIMEOUT_S = 2 * 3600
SHELL_SCRIPTS = ["dev", ".ci/run", "deploy/*.sh", "debian/kvapp.p*",
                 "src/**/*.sh", "debian/folders/kvapp-folders"]
# A change to one of these can produce findings in any file.
CONFIGURATION = re.compile(r"\.clang-.*|test/tidy/.*\.(cfg|json|txt)|test/runner/checks\.py")
CPPCHECK = ["cppcheck", "-q", "--std=c11", "-D_GNU_SOURCE", '-DKVAPP_VERSION="0"', "-I", "include",
            "-I", "src", "--enable=warning,performance,portability", "--inline-suppr",
            "--error-exitcode=1", "--suppressions-list=test/tidy/cppcheck.txt"]
# The analyzer leaves a function after this many steps instead of 225,000, in a fifth of the time.
CI_ANALYZER = ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=30000"]
# CI runs the slow linters on so many files, however many have changed. Tests have a limit of their
# own, so that they do not displace source files. One of those takes about 0.7 s of CPU time.
CI_SOURCES_MAX = 120
CI_OTHERS_MAX = 60
ESLINT = ["eslint", "--no-eslintrc", "--format", "unix", "--config"]
ENVIRONMENT = {
    # A Node.js that is not Debian's does not know where Debian keeps the modules of eslint.
    "NODE_PATH": "/usr/share/nodejs:/usr/lib/nodejs",
    # clang's analyzer chases pointers through a large heap, and is faster with huge pages.
    "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864",
}


@functools.cache
def source_for(header: str) -> str:
    """A file through which the linters see the header: its own source, or one that includes it."""
    include = re.compile(r'#include ["<](.*/)?%s[">]' % re.escape(os.path.basename(header)))
    for pattern in header[:-1] + "c", "src/**/*.c", "test/**/*.c":
        for path in files(pattern):
            if include.search(read(path)):
                return path
    return header


def files_to_check() -> set[str] | None:
    """What has changed on this branch. None if all files must be checked."""
    changed = set(changed_files.since_main())
    if any(CONFIGURATION.fullmatch(path) for path in changed):
        return None
    return changed | {source_for(path) for path in changed if path.endswith(".h")}


def changes() -> Iterator[str]:
    """The files that have changed, newest first."""
    yield from changed_files.since("HEAD")
    for commit in git("rev-list", "HEAD"):
        yield from changed_files.of_commit(commit)


def recently_changed(candidates: set[str], count: int) -> set[str]:
    """
    The `count` candidates that changed last. CI also runs on main itself, and does not know which
    commit it saw last, so it has nothing to compare with.
    """
    chosen: set[str] = set()
    for path in changes():
        is_header = path in matching("include/*.h", "src/*.h", "test/*.h")
        chosen |= {source_for(path) if is_header else path} & candidates
        if len(chosen) == min(count, len(candidates)):
            break
    return chosen


def is_in_part(path: str, part: Part) -> bool:
    """A directory stays together, so that most changes concern only a few parts."""
    return part.has(os.path.dirname(path))


@functools.cache
def compiler_flags() -> dict[str, list[list[str]]]:
    """
    The flags of each C file in the release build, with assertions and without outputs. A file that
    is compiled again with other macros has several sets of flags, the product's first.
    """
    with open(os.path.join(BUILD, "compile_commands.json"), encoding="utf-8") as file:
        entries = json.load(file)
    flags: dict[str, dict[frozenset[str], list[str]]] = {}
    for entry in sorted(entries, key=lambda entry: entry["output"].startswith("test/")):
        path = os.path.relpath(os.path.join(BUILD, entry["file"]), ROOT)
        words = [word for word in shlex.split(entry["command"])
                 if word.startswith(("-D", "-I", "-O", "-W", "-f", "-std", "-pthread"))
                 and not word.startswith(("-DNDEBUG", "-fdiagnostics-color"))]
        macros = frozenset(word for word in words if word.startswith("-D"))
        flags.setdefault(path, {}).setdefault(macros, words + ["-Werror"])
    return {path: list(sets.values()) for path, sets in flags.items()}


def job(group: str, command: list[str], name: str = "", directory: str = ROOT) -> Job:
    repeat = shlex.join(command)
    if directory != ROOT:
        repeat = "(cd %s && %s)" % (os.path.relpath(directory, ROOT), repeat)
    return Job(group, "%s/%s" % (group, name), command, repeat if name else "./dev check",
               TIMEOUT_S, ENVIRONMENT, directory, background=True)


def gcc_job(is_ci: bool) -> Job:
    # In CI, gcc has already compiled the tests for the sanitizers, with warnings as errors.
    completion = "src/tools/manual/kvapp"
    targets = completion if is_ci else "all"
    return job("gcc", ["sh", "-c", "ninja --quiet -k 0 %s && shellcheck --shell=bash %s"
                       % (targets, completion)], directory=BUILD)


def plan(scope: str, part: Part) -> list[Job]:
    """The scope is all, changed, ci or warnings. A part lacks the jobs that need the whole tree."""
    is_ci = scope == "ci"
    if scope == "warnings":
        return [gcc_job(is_ci)]
    house_rules = job("house rules", [sys.executable, "test/tidy/tidy.py", "--brief"])
    jobs = [gcc_job(is_ci), house_rules] if part.count == 1 else []
    changed = files_to_check() if scope == "changed" else None

    def chosen(paths: list[str]) -> list[str]:
        return [path for path in paths
                if is_in_part(path, part) and (changed is None or path in changed)]

    python = chosen(files("test/**/*.py", "deploy/**/*.py"))
    sources = chosen(files("src/**/*.c"))
    flags = compiler_flags()
    # The other files for the slow linters: pylint, and clang's warnings.
    others = {*python, *chosen(list(flags))} - set(sources)
    if is_ci:
        sources = sorted(recently_changed(set(sources), CI_SOURCES_MAX))
        others = recently_changed(others, CI_OTHERS_MAX)
        print("the slow linters check the %d source files and %d other files that changed last; "
              "the rotation checks all" % (len(sources), len(others)))
    analyzed = {*sources, *others}
    jobs += [job(group, command + paths) for group, command, paths in [
        ("pylint", [sys.executable, "-m", "pylint", "--rcfile", "test/tidy/pylint.cfg"],
         [path for path in python if path in analyzed]),
        ("flake8", [sys.executable, "-m", "flake8", "--config", "test/tidy/flake8.cfg"], python),
        ("clang-format", ["clang-format-22", "--dry-run", "--Werror"],
         chosen(files(*(top + "/**/*.[ch]" for top in ("include", "src", "test", "examples"))))),
        ("shellcheck", ["shellcheck", "--external-sources"], chosen(files(*SHELL_SCRIPTS))),
        ("eslint", ESLINT + ["test/tidy/eslint.json"],
         chosen(files("test/**/*.js", "test/**/*.[cm]js"))),
        ("eslint", ESLINT + ["test/tidy/eslint-pages.json"],
         chosen(files("src/**/*.js"))),
    ] if paths]
    jobs += [job("cppcheck", CPPCHECK + [path], path) for path in sources]
    # clang's warnings come from its front end, so no code needs to be generated. For the product,
    # clang-tidy reports them.
    jobs += [job("clang", ["clang-22", "-fsyntax-only", *words, "../" + path], path, BUILD)
             for path in sorted(analyzed & flags.keys())
             for words in flags[path][int(path in sources):]]
    jobs += [job("clang-tidy", ["clang-tidy-22", "--quiet", "../" + path, "--",
                                *flags.get(path, flags["src/main.c"])[0],
                                *(CI_ANALYZER if is_ci else [])], path, BUILD)
             for path in sources]
    return jobs
