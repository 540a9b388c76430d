"""Reads commands from the manual, so that tests run them as they are written."""

import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"


def commands_of(page: str, heading: str) -> list[str]:
    """The lines that begin with `$` between a heading and the next one."""
    text = re.split(rf"\n#+ {re.escape(heading)}\n", (DOCS / page).read_text(encoding="utf-8"))[1]
    section = re.sub(r"\\\n *", "", re.split(r"\n#+ ", text)[0])
    return re.findall(r"^ {4,}\$ (.*)", section, re.MULTILINE)


def program_of(page: str, heading: str) -> str:
    """The first fenced block of code after a heading."""
    text = re.split(rf"\n#+ {re.escape(heading)}\n", (DOCS / page).read_text(encoding="utf-8"))[1]
    program: str = re.findall(r"^```\w+\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)[0]
    return program


def with_addresses(program: str, addresses: list[str]) -> str:
    """Replaces db1, db2 and db3 and their port 9080 by these HOST:PORT addresses."""
    def replace(found: re.Match[str]) -> str:
        host, _, port = addresses[int(found[1]) - 1].rpartition(":")
        return host + found[2] + port
    return re.sub(r'\bdb([123])(:|", |", port: )9080\b', replace, program)
