"""Reads commands from the manual, so that tests run them as they are written."""

import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"


def commands_of(page: str, heading: str) -> list[str]:
    """The lines that begin with `$` between a heading and the next one."""
    text = re.split(rf"\n#+ {re.escape(heading)}\n", (DOCS / page).read_text(encoding="utf-8"))[1]
    section = re.sub(r"\\\n *", "", re.split(r"\n#+ ", text)[0])
    return re.findall(r"^ {4,}\$ (.*)", section, re.MULTILINE)
