"""
Parses the program's help. It relies only on this layout, and not on the wording of headings:

    Usage: kvapp ...
    A description, with indented examples.

    A heading:
      -x, --option VALUE     Its description, which may continue
                             on further lines. [default 1; 0..9; $KVAPP_OPTION]
      term <argument>        An entry of another list, such as a command.
"""

import dataclasses
import re
import textwrap

import markdown
from cluster import Environment

OPTION = re.compile(r"(?:-\w, )?--([\w-]+)")
ENTRY = re.compile(r" {2,6}(\S.*?)(?: {2,}(.*))?$")
CONTINUATION = " " * 16


@dataclasses.dataclass
class Entry:
    heading: str
    term: str
    text: str

    @property
    def option(self) -> str:
        """The name of the option without dashes, or "" if the entry is not an option."""
        found = OPTION.match(self.term)
        return found[1] if found else ""


@dataclasses.dataclass
class Help:
    usage: str
    description: str
    entries: list[Entry]

    @property
    def options(self) -> list[Entry]:
        """Without the options that every subcommand has."""
        return [entry for entry in self.entries if entry.option not in ("", "help", "version")]


def parse_entry(heading: str, line: str) -> Entry:
    option = re.match(r" +((?:-\w, )?--[\w-]+(?: \S+)?)(?: +(.*))?$", line)
    term, text = (option or ENTRY.match(line)).groups("")
    return Entry(heading, term, text)


def read(env: Environment, *words: str) -> Help:
    """Runs the program with these words, and parses what it prints."""
    text = env.run(*words).stdout.decode()
    usage = re.match(r".*(?:\n {7}.*)*", text)[0]
    rest = text[len(usage) + 1:]
    first_heading = re.search(r"(?<=\n\n)\S.*\n(?:  \S| {6}--)", rest)
    start = first_heading.start() if first_heading else len(rest)
    entries: list[Entry] = []
    heading = ""
    for line in rest[start:].splitlines():
        if line.startswith(CONTINUATION):
            entries[-1].text = (entries[-1].text + " " + line.strip()).strip()
        elif ENTRY.match(line):
            entries.append(parse_entry(heading, line))
        elif line:
            heading = line.rstrip(":")
    return Help(" ".join(usage.split()[1:]), rest[:start], entries)


def description_blocks(description: str) -> list[str]:
    """Returns paragraphs as text, and indented lines as code blocks."""
    blocks = []
    for example, text in re.findall(r"((?:^ .*\n)+)|((?:^\S.*\n)+)", description, re.MULTILINE):
        if example:
            blocks.append(textwrap.indent(textwrap.dedent(example), "    ").rstrip())
        else:
            blocks.append(markdown.escape(" ".join(text.split())))
    return blocks


def option_row(entry: Entry) -> list[str]:
    """Returns the option with its environment variable, its default, and its description."""
    text, facts = re.fullmatch(r"(.*?)(?: \[([^][]*)\])?", entry.text).groups("")
    name, default, text = markdown.code(entry.term), "", markdown.escape(text)
    for fact in filter(None, facts.split("; ")):
        if fact.startswith("$"):
            name += "<br>" + markdown.code(fact[1:])
        elif fact.startswith("default "):
            default = markdown.code(fact.removeprefix("default "))
        elif "|" in fact:
            text += " Values: %s." % markdown.code_list(re.split(r" ?\| ?", fact))
        else:
            text += " Range: %s." % fact.replace("..", " to ")
    return [name, default, text]


def option_tables(options: list[Entry], changes: dict[str, str]) -> list[str]:
    """Returns a table for each heading. `changes` fills a last column, by the option's name."""
    headings = list(dict.fromkeys(entry.heading for entry in options))
    blocks = []
    for heading in headings:
        rows = [option_row(entry) + [changes.get(entry.option, "")]
                for entry in options if entry.heading == heading]
        if len(headings) > 1:
            blocks.append("### " + heading)
        blocks.append(markdown.table(["option", "default", "description", "changes"], rows))
    return blocks
