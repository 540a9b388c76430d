"""The compilers' warnings and the linters, as background jobs."""

import glob
import json
import os
import re
import shlex
import subprocess
import sys

from scheduler import Job
from suite import ROOT

BUILD = os.path.join(ROOT, "build")
# At idle priority, a job may have to wait for the end of the tests.
TIMEOUT_S = 2 * 3600
SHELL_SCRIPTS = ["dev", ".ci/run", "deploy/*.sh", "debian/kvapp.p*",
                 "src/front/web/pages/embed.sh", "debian/folders/kvapp-folders"]
# A change to one of these can produce findings in any file.
CONFIGURATION = re.compile(r"\.clang-.*|test/tidy/.*\.(cfg|json|txt)|test/runner/checks\.py")
CPPCHECK = ["cppcheck", "-q", "--std=c11", "-D_GNU_SOURCE", '-DKVAPP_VERSION="0"', "-I", "include",
            "-I", "src", "--enable=warning,performance,portability", "--inline-suppr",
            "--error-exitcode=1", "--suppressions-list=test/tidy/cppcheck.txt"]
# The analyzer leaves a function after this many steps instead of 225,000, in a fifth of the time.
CI_ANALYZER = ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=30000"]
ESLINT = ["eslint", "--no-eslintrc", "--format", "unix", "--config"]
ENVIRONMENT = {
    # A Node.js that is not Debian's does not know where Debian keeps the modules of eslint.
    "NODE_PATH": "/usr/share/nodejs:/usr/lib/nodejs",
    # clang's analyzer chases pointers through a large heap, and is faster with huge pages.
    "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864",
}


def files(*patterns: str) -> list[str]:
    return sorted(path for pattern in patterns
                  for path in glob.glob(pattern, root_dir=ROOT, recursive=True))


def git(*words: str) -> list[str]:
    done = subprocess.run(["git", *words], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit("dev: cannot compare with the branch main; `./dev check` checks all files")
    return done.stdout.splitlines()


def source_for(header: str) -> str:
    """A file through which the linters see the header: its own source, or one that includes it."""
    include = re.compile(r'#include ["<](.*/)?%s[">]' % re.escape(os.path.basename(header)))
    for path in files(header[:-1] + "c") + files("src/**/*.c") + files("test/**/*.c"):
        with open(os.path.join(ROOT, path), encoding="utf-8") as file:
            if include.search(file.read()):
                return path
    return header


def changed_files() -> set[str] | None:
    """The files that differ from main, committed or not. None if all files must be checked."""
    changed = set(git("diff", "--name-only", "--merge-base", "main")
                  + git("ls-files", "--others", "--exclude-standard"))
    if any(CONFIGURATION.fullmatch(path) for path in changed):
        return None
    return changed | {source_for(path) for path in changed if path.endswith(".h")}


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


def plan(only_changed: bool, is_ci: bool) -> list[Job]:
    changed = changed_files() if only_changed else None

    def chosen(paths: list[str]) -> list[str]:
        return [path for path in paths if changed is None or path in changed]

    python = chosen(files("test/**/*.py", "deploy/**/*.py"))
    sources = chosen(files("src/**/*.c"))
    # In CI, gcc has already compiled the tests for the sanitizers, with warnings as errors.
    completion = "src/tools/manual/kvapp"
    targets = completion if is_ci else "all"
    jobs = [
        job("gcc", ["sh", "-c", "ninja --quiet -k 0 %s && shellcheck --shell=bash %s"
                    % (targets, completion)], directory=BUILD),
        job("house rules", [sys.executable, "test/tidy/tidy.py", "--brief"]),
    ]
    jobs += [job(group, command + paths) for group, command, paths in [
        ("pylint", [sys.executable, "-m", "pylint", "--rcfile", "test/tidy/pylint.cfg"], python),
        ("flake8", [sys.executable, "-m", "flake8", "--config", "test/tidy/flake8.cfg"], python),
        ("clang-format", ["clang-format-14", "--dry-run", "--Werror"],
         chosen(files(*(top + "/**/*.[ch]" for top in ("include", "src", "test", "examples"))))),
        ("shellcheck", ["shellcheck", "--external-sources"], chosen(files(*SHELL_SCRIPTS))),
        ("eslint", ESLINT + ["test/tidy/eslint.json"],
         chosen(files("test/**/*.js", "test/**/*.[cm]js"))),
        ("eslint", ESLINT + ["test/tidy/eslint-pages.json"],
         chosen(files("src/front/web/pages/**/*.js"))),
    ] if paths]
    jobs += [job("cppcheck", CPPCHECK + [path], path) for path in sources]
    flags = compiler_flags()
    # clang's warnings come from its front end, so no code needs to be generated. For the product,
    # clang-tidy reports them.
    jobs += [job("clang", ["clang-14", "-fsyntax-only", *words, "../" + path], path, BUILD)
             for path in chosen(sorted(flags)) for words in flags[path][int(path in sources):]]
    # One file at a time: with several, version 14 takes a va_list for uninitialized.
    jobs += [job("clang-tidy", ["clang-tidy-14", "--quiet", "../" + path, "--",
                                *flags.get(path, flags["src/main.c"])[0],
                                *(CI_ANALYZER if is_ci else [])], path, BUILD)
             for path in sources]
    return jobs
