"""Finds the modules in test/ that a Python test uses, without running it."""

import collections
import functools
import os
import re

from changed_files import closure, files, read


@functools.cache
def modules() -> dict[str, list[str]]:
    paths = collections.defaultdict(list)
    for path in files("test/**/*.py"):
        paths[os.path.basename(path).removesuffix(".py")].append(path)
    return dict(paths)


@functools.cache
def direct_imports(path: str) -> list[str]:
    """Tests extend sys.path, so a name can mean any such module, unless one is next to `path`."""
    found = []
    for name in re.findall(r"^ *(?:from|import) (\w+)", read(path), re.MULTILINE):
        neighbor = os.path.join(os.path.dirname(path), name + ".py")
        candidates = modules().get(name, [])
        found += [neighbor] if neighbor in candidates else candidates
    return found


def with_imports(script: str) -> set[str]:
    """The script, and the modules that it imports directly or indirectly."""
    return closure([script], direct_imports)
