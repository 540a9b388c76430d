"""Every trace event of src/raft has a lesson, which names the function and file that write it."""

import fnmatch
import glob
import os
import re
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

from tap import case, expect, expect_equal, run

STRING = r'"((?:[^"\\]|\\.)*)"'
TRACE_CALL = r"TRACE(?:_STEP|_EVENT)\(\s*raft,\s*|TRACE\(raft->config.trace, level,\s*"
FUNCTION = re.compile(r"^(?!struct|enum|const|static const)\w[^;={}]*?\b(\w+)\([^;{]*\)\s*\{", re.M)


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        return file.read()


def format_at(text):
    """The format that stands at the beginning of the text, in several strings."""
    parts = re.match(r"(?:\s*(?:%s|PRI\w+))+" % STRING, text).group(0)
    return "".join(re.findall(STRING, parts))


def trace_events():
    """(text, function, file) of each trace event, with 7 for numbers and "vote" for words."""
    for path in sorted(glob.glob(os.path.join(ROOT, "src/raft/*.c"))):
        name = os.path.relpath(path, ROOT)
        text = read(name)
        for match in re.finditer(TRACE_CALL, text):
            function = FUNCTION.findall(text[:match.start()])[-1]
            event = format_at(text[match.end():]).replace("%s", "vote").replace("%", "7")
            yield event, function, name
            if event.startswith("vote "):
                yield "pre-" + event, function, name


def lessons():
    """(pattern, function, file) of each row, in their order."""
    row = r"\n    \{((?:\s*%s,?)+)\s*(?:true|false)\}," % STRING
    rows = re.findall(row, read("src/sim/viewer/lessons.c"))
    for row in rows:
        pattern, _, function, file, *_ = re.findall(STRING, row[0])
        yield pattern, function, file


@case()
def every_trace_event_of_raft_has_the_right_lesson(_env):
    table = list(lessons())
    events = list(trace_events())
    expect(len(table) > 50 and len(events) > 50, "rows", len(table), "events", len(events))
    used = set()
    for text, function, file in events:
        found = [row for row in table if fnmatch.fnmatchcase(text, row[0])]
        expect(found, "no lesson for: " + text)
        expect_equal((function, file), found[0][1:], text)
        used.add(found[0][0])
    expect_equal(set(), {row[0] for row in table} - used, "patterns that no trace event matches")


if __name__ == "__main__":
    run()
