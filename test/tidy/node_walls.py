"""
The walls inside src/cluster, as two rules of tidy.py. All its directories see the same
`struct kvapp_node`, so the include lines say little. The rules look at calls and fields instead.
"""

import os
import re

from c_text import code_of, functions, line_of, sources

# From the bottom to the top. "" is src/cluster itself, whose fields every layer may use. The
# directories of one layer may call each other.
LAYERS = [
    [""],
    ["members"],
    ["protections"],
    ["requests", "memory", "disk", "state_machine", "snapshots", "quarantine", "witness"],
    ["reads"],
    ["writes"],
    ["waits"],
    ["staging"],
    ["propose"],
    ["apply"],
    ["raft_inputs"],
    ["interface"],
    ["health"],
    ["admin"],
    ["peers"],
]
HEIGHTS = {name: height for height, layer in enumerate(LAYERS) for name in layer}
NODE = "src/cluster/node.h"

Tree = dict[str, str]


def directory_of(path: str) -> str:
    return os.path.dirname(path.removeprefix("src/cluster/")).partition("/")[0]


def node_files(tree: Tree) -> dict[str, str]:
    return {path: code_of(tree[path]) for path in sources(tree, "src/cluster/*.[ch]")}


def owners_of_functions(files: dict[str, str]) -> dict[str, str]:
    """The directory that defines each function that other files can call."""
    return {name: directory_of(path) for path, code in files.items()
            for name, first, _ in functions(code)
            if path.endswith(".h") or not code.split("\n")[first - 1].startswith("static")}


def node_calls_go_down(tree: Tree) -> list[str]:
    files = node_files(tree)
    owners = owners_of_functions(files)
    wrong = ["%s: the directory is in no layer" % path
             for path in files if directory_of(path) not in HEIGHTS]
    for path, code in files.items() if not wrong else []:
        own = {name for name, _, _ in functions(code)}
        # A header only declares functions, apart from the indented bodies of inline ones.
        for line in re.finditer(r"^ .*", code, re.MULTILINE):
            for name in re.findall(r"(?<![\w.>])\w+(?=\()", line[0]):
                if (name in owners and name not in own and path != NODE
                        and HEIGHTS[owners[name]] > HEIGHTS[directory_of(path)]):
                    wrong.append("%s:%d: %s() is in a higher layer: %s"
                                 % (path, line_of(code, line.start()), name, owners[name]))
    return wrong


def node_parts_keep_their_fields(tree: Tree) -> list[str]:
    files = node_files(tree)
    owners = {name: directory_of(path) for path, code in files.items()
              for name in re.findall(r"^struct (\w+) \{", code, re.MULTILINE)}
    parts = re.findall(r"^    struct (\w+) \*?(\w+);", files.get(NODE, ""), re.MULTILINE)
    wrong = []
    for path, code in files.items():
        foreign = [(kind, name) for kind, name in parts
                   if owners.get(kind, "") not in ("", directory_of(path))
                   and not path.startswith("src/cluster/node.")]
        for kind, name in foreign:
            pointers = set(re.findall(r"struct %s \*(\w+)" % kind, code))
            uses = [r"\bnode(?:_of\(\w+\))?->%s(?:\.|->)\w+" % name]
            uses += [r"(?<![\w.>])%s->\w+" % pointer for pointer in sorted(pointers)]
            wrong += ["%s:%d: %s belongs to %s" % (path, line_of(code, use.start()), use[0],
                                                   owners[kind])
                      for use in re.finditer("|".join(uses), code)]
    return wrong
