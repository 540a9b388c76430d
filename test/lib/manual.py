"""
Reads examples from the manual, so that tests run them as they are written. A rule in
test/tidy/manual_examples.py checks that some test reads each example.
"""

import re
import textwrap
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
PARTS = re.compile(r"^#+ (?P<heading>.*)|^```\w*\n(?P<fenced>(?s:.*?))^```$"
                   r"|(?<=\n\n)(?P<indented>(?:\n* {4,}\S.*\n)+)", re.MULTILINE)
PROMPTED = re.compile(r"^([$#]) (.*; do\n(?s:.*?)done|.*)\n((?:[^$#\n].*\n)*)", re.MULTILINE)
# The parts of an output that differ between runs: times, revisions, sizes and cluster ids.
VARYING = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z|(?<=revision )\d+|\d+(?= bytes)|\b[0-9a-f]{16}\b")

# How the examples begin that no test runs as written, and why. The functions below omit them.
NOT_RUN = {
    "./dev start": "builds the whole project, as does `./dev test` beside it",
    "./dev bench": "takes hours, and needs an idle machine",
    "editor ": "is interactive",
    "kubectl logs ": "needs a kubelet",
    "kubectl port-forward ": "needs a kubelet",
}


class Example(NamedTuple):
    command: str  # or a whole block without prompts: a program, a file, or several commands
    shown: list[str]  # the lines of its output that the manual shows
    prompt: str = "$"  # "#" for root, and empty for a block without prompts
    heading: str = ""


def parse(text: str) -> list[Example]:
    found, heading = [], ""
    for part in PARTS.finditer(text):
        block = part["fenced"] or textwrap.dedent(part["indented"] or "")
        if part["heading"]:
            heading = part["heading"]
        elif part["indented"] and PROMPTED.match(block):
            found += [Example(command, shown.splitlines(), prompt, heading)
                      for prompt, command, shown in PROMPTED.findall(re.sub(r"\\\n *", "", block))]
        else:
            found.append(Example(block, [], "", heading))
    return found


def comparable(lines: list[str]) -> list[str]:
    """The lines of an output without blank ones, extra spaces and what differs between runs."""
    return [" ".join(VARYING.sub("*", line).split()) for line in lines if line.strip()]


def is_excused(example: Example) -> bool:
    return example.command.startswith(tuple(NOT_RUN))


def text_of(page: str) -> str:
    return (ROOT / ("" if page == "README.md" else "docs") / page).read_text(encoding="utf-8")


def select(page: str, heading: str, prompt: str) -> list[Example]:
    """The examples between a heading and the next one, or on the whole page. There must be some."""
    found = [example for example in parse(text_of(page)) if example.prompt == prompt
             and heading in ("", example.heading) and not is_excused(example)]
    if not found:
        raise AssertionError(f"{page} has no such example under {heading!r}")
    return found


def examples_of(page: str, heading: str = "") -> list[Example]:
    """The lines that begin with `$`, and their output."""
    return select(page, heading, "$")


def commands_of(page: str, heading: str) -> list[str]:
    return [example.command for example in examples_of(page, heading)]


def root_commands_of(page: str, heading: str) -> list[str]:
    """The lines that begin with `#`."""
    return [example.command for example in select(page, heading, "#")]


def program_of(page: str, heading: str) -> str:
    """The section's only block without prompts."""
    block, = select(page, heading, "")
    return block.command


def with_addresses(program: str, addresses: list[str]) -> str:
    """Replaces db1, db2 and db3 and their port 9080 by these HOST:PORT addresses."""
    def replace(found: re.Match[str]) -> str:
        host, _, port = addresses[int(found[1]) - 1].rpartition(":")
        return host + found[2] + port
    return re.sub(r'\bdb([123])(:|", |", port: )9080\b', replace, program)
