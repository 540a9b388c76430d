"""Reads commands from the manual, so that tests run them as they are written."""

import re
from pathlib import Path
from typing import NamedTuple

DOCS = Path(__file__).resolve().parents[2] / "docs"


class Example(NamedTuple):
    command: str
    shown: list[str]  # the lines of its output that the manual shows


def text_after(page: str, heading: str) -> str:
    """The rest of a page after a heading, or all of it if `heading` is empty."""
    text = (DOCS / page).read_text(encoding="utf-8")
    return re.split(rf"\n#+ {re.escape(heading)}\n", text)[1] if heading else text


def examples_of(page: str, heading: str = "") -> list[Example]:
    """The lines that begin with `$` on a page, or between a heading and the next one."""
    text = text_after(page, heading)
    if heading:
        text = re.split(r"\n#+ ", text)[0]
    found = re.findall(r"^ {4,}\$ (.*)\n((?: {4,}[^ $#\n].*\n)*)", re.sub(r"\\\n *", "", text),
                       re.MULTILINE)
    return [Example(command, shown.splitlines()) for command, shown in found]


def commands_of(page: str, heading: str) -> list[str]:
    return [example.command for example in examples_of(page, heading)]


def program_of(page: str, heading: str) -> str:
    """The first fenced block of code after a heading."""
    text = text_after(page, heading)
    program: str = re.findall(r"^```\w+\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)[0]
    return program


def with_addresses(program: str, addresses: list[str]) -> str:
    """Replaces db1, db2 and db3 and their port 9080 by these HOST:PORT addresses."""
    def replace(found: re.Match[str]) -> str:
        host, _, port = addresses[int(found[1]) - 1].rpartition(":")
        return host + found[2] + port
    return re.sub(r'\bdb([123])(:|", |", port: )9080\b', replace, program)
