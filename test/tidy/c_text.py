"""Looks at the C files of a tree, which is a dict from path to text."""

import fnmatch
import re

BLANK = re.compile(
    r"//[^\n]*|/\*.*?\*/|\"(?:\\.|[^\"\\\n])*\"|'(?:\\.|[^'\\\n])*'", re.DOTALL)


def code_of(text):
    """The text with comments and strings replaced by blanks; lines stay where they are."""
    return BLANK.sub(lambda match: re.sub(r"[^\n]", " ", match.group(0)), text)


def line_of(text, offset):
    return text.count("\n", 0, offset) + 1


def sources(tree, pattern="src/*.[ch]"):
    return sorted(path for path in tree if fnmatch.fnmatch(path, pattern))


def functions(text):
    """(name, first line, lines) of each function: its brace stands in the first column."""
    lines = code_of(text).split("\n")
    start = None
    for number, line in enumerate(lines, 1):
        if line == "{":
            start = number
        elif line == "}" and start is not None:
            signature = start - 1
            while signature > 1 and lines[signature - 1][:1] in (" ", "", ")"):
                signature -= 1
            name = re.search(r"(\w+)\s*\(", "".join(lines[signature - 1:start - 1]))
            yield name.group(1) if name else "?", signature, number - signature + 1
            start = None
