"""
The rule that a test runs each example in the manual. A test counts if it reads the example's
section, or its whole page, with a function of test/lib/manual.py. `NOT_RUN` there has the
exceptions.
"""

import ast
import os
import re
import sys
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from c_text import sources
from manual import NOT_RUN, Example, is_excused, parse

# The functions that take a page and a heading, and the prompt of the examples that they read.
READERS = {"examples_of": "$", "commands_of": "$", "paste_section": "$", "paste_pages": "$",
           "procedure": "$", "root_commands_of": "#", "program_of": ""}


def sections_read_by(program: str) -> Iterator[tuple[str, str, str]]:
    """(page, heading, prompt). An empty heading stands for the whole page."""
    nodes = list(ast.walk(ast.parse(program)))
    strings = [node.value for node in nodes
               if isinstance(node, ast.Constant) and isinstance(node.value, str) and node.value]
    constants = dict(re.findall(r'(?m)^(\w+) = "(.*\.md)"$', program))
    # Taking one example by its index would ignore a new one.
    indexed = {node.value for node in nodes if isinstance(node, ast.Subscript)}
    for call in (node for node in nodes if isinstance(node, ast.Call) and node not in indexed):
        name = ast.unparse(call.func).rpartition(".")[2]
        if name not in READERS:
            continue
        values = [argument.value if isinstance(argument, ast.Constant)
                  else constants.get(ast.unparse(argument)) for argument in call.args]
        pages = [value for value in values if str(value).endswith(".md")]
        last = values[-1]
        # A heading in a variable may be any string of the program.
        headings = [""] if last in pages else strings if last is None else [last]
        yield from ((page, heading, READERS[name]) for page in pages for heading in headings)


def all_examples(tree: dict[str, str]) -> list[tuple[str, Example]]:
    return [(path, example) for path in sorted(tree)
            if re.fullmatch(r"README\.md|docs/[^/]*\.md", path) for example in parse(tree[path])]


def every_example_is_run(tree: dict[str, str]) -> list[str]:
    read = {section for path in sources(tree, "test/*.py")
            if re.search(r"(?m)^from (manual|pasting) import", tree[path])
            for section in sections_read_by(tree[path])}
    return [f"{path}: no test runs this example under {example.heading!r}: "
            + example.command.splitlines()[0] for path, example in all_examples(tree)
            if not is_excused(example) and read.isdisjoint(
                (os.path.basename(path), heading, example.prompt)
                for heading in ("", example.heading))]


def excused_examples_exist(tree: dict[str, str]) -> list[str]:
    commands = [example.command for _, example in all_examples(tree)]
    return [f"test/lib/manual.py: no example begins with {start!r} any more" for start in NOT_RUN
            if not any(command.startswith(start) for command in commands)]
