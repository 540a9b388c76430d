"""
Finds the files that C code is compiled and linked with, without building it. It may find too many,
but must never miss one: test_inputs.py compares its answers with the symbols of a real build.
"""

import collections
import functools
import os
import re

from changed_files import all_files, closure, matching, read

INCLUDE = re.compile(r'^\s*#\s*include\s+["<](.*)[">]', re.MULTILINE)
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'""",
                                re.DOTALL)
# clang-format begins only the declarations of the top level in the first column.
GLOBAL = (r"^(?!static\b|typedef\b|extern\b|\s)(?:(?:__attribute__\(\(.*?\)\)|\[\[.*?\]\]) )*"
          r"[\w *]*?\b(?<!struct )([a-z]\w*)")
DEFINITION = re.compile(GLOBAL + r"(?:[(\[;]| =)", re.MULTILINE)
DECLARATION = re.compile(GLOBAL + r"\([^{};]*;", re.MULTILINE)
# The declaration may also define its struct.
EXTERN = re.compile(r"^extern \w[^{};]*(?:\{[^{}]*\}[^{};]*)?;", re.MULTILINE)
MACRO = re.compile(r"^#define (?:.*\\\n)*.*", re.MULTILINE)
# These macros define NAME_encode and NAME_decode.
MESSAGE = re.compile(r"^DEFINE_MESSAGE\w*\((\w+)", re.MULTILINE)


@functools.cache
def code_of(path: str) -> str:
    return COMMENT_OR_LITERAL.sub('""', read(path))


@functools.cache
def included_by(path: str) -> set[str]:
    """Tests add directories of their own to the include path, so any of them may have a header."""
    found = set()
    for name in INCLUDE.findall(read(path)):
        places = {os.path.normpath(os.path.join(directory, name))
                  for directory in (os.path.dirname(path), "src", "include", "test")}
        # The build generates a header from its template.
        found |= (places | {place + ".in" for place in places}) & all_files() or (
            matching("test/*/" + name) if path.startswith("test/") else set())
    return found


@functools.cache
def definitions() -> dict[str, set[str]]:
    """The source files that define each global name."""
    paths = collections.defaultdict(set)
    for path in matching("src/*.c", "test/*.c"):
        code = code_of(path)
        names = DEFINITION.findall(code) + [message + suffix for message in MESSAGE.findall(code)
                                            for suffix in ("_encode", "_decode")]
        for name in set(names) - {"main"}:
            paths[name].add(path)
    return dict(paths)


@functools.cache
def global_names(path: str) -> tuple[set[str], set[str]]:
    """The global names that the file declares, and those that it uses."""
    code = code_of(path)
    declared = {match[1] for match in DECLARATION.finditer(code)}
    declared.update(re.findall(r"\w+", " ".join(EXTERN.findall(code))))
    # A macro may list names to declare. Those have a prefix or a suffix, unlike its parameters.
    declared.update(re.findall(r"\b\w+_\w+", " ".join(MACRO.findall(code))))
    used = set(re.findall(r"\w+", DECLARATION.sub("", EXTERN.sub("", code))))
    return declared & definitions().keys(), used & definitions().keys()


@functools.cache
def linked_by(source: str) -> set[str]:
    """The files whose definitions a source file uses. The product never uses those of a test."""
    declared, used = (set().union(*names)
                      for names in zip(*map(global_names, closure([source], included_by))))
    return {other for name in declared & used for other in definitions()[name]
            if source.startswith("test/") or other.startswith("src/")}


def direct_dependencies(path: str) -> set[str]:
    return included_by(path) | (linked_by(path) if path.endswith(".c") else set())
