"""The Markdown that the generated pages consist of."""

import re
from collections.abc import Iterable, Sequence

NOTICE = "<!-- Generated from the program by ./dev docs. Do not edit. -->"


def escape(text: str) -> str:
    """Escapes plain text. Spans in backquotes stay code."""
    parts = re.split(r"(`[^`]*`)", text)
    parts[::2] = [re.sub(r"([\\*<$])", r"\\\1", part) for part in parts[::2]]
    return "".join(parts)


def code(text: str) -> str:
    return "`%s`" % text if text else ""


def code_list(names: Iterable[str]) -> str:
    return ", ".join(map(code, names))


def table(header: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Omits the columns that are empty in every row."""
    used = [column for column in range(len(header)) if any(row[column] for row in rows)]
    lines = ["| %s |" % " | ".join(row[column].replace("|", "\\|") for column in used)
             for row in [header, *rows]]
    lines.insert(1, "|" + "---|" * len(used))
    return "\n".join(lines)


def contents(headings: Iterable[str]) -> str:
    return ", ".join("[%s](#%s)" % (heading, heading.lower().replace(" ", "-"))
                     for heading in headings)


def page(title: str, blocks: Iterable[str]) -> str:
    return "\n\n".join(["# " + title, NOTICE, *filter(None, blocks)]) + "\n"
