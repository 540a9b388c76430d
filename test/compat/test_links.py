"""
Every page and section of the manual that a message, an alert, a public header or a deployment file
refers to exists. A release is shipped with its own manual, so only this version's links count.
"""

import os
import re
import sys
from pathlib import Path

import released  # puts test/lib into the path

sys.path.insert(0, os.path.join(released.ROOT, "test", "tidy"))

from cluster import Environment
from tap import case, expect, expect_equal, run
from tidy import anchors

SHIPPED = ["src", "include", "monitoring", "deploy", "debian", ":!*.md", ":!debian/*.docs"]
PAGE = r"((?:docs/[\w/-]+|(?<![\w/])[A-Z-]+)\.md)"
LINK = re.compile(rf'(?:"([\w ]+)" in )?{PAGE}(?:#([\w-]+)|(?:,|[\w ]* under) "([\w ]+)")?')


def links_in(line: str) -> set[str]:
    """Each as docs/PAGE.md#anchor, also if the line quotes a heading or omits the directory."""
    found = set()
    for before, page, anchor, after in LINK.findall(line.replace('\\"', '"')):
        section = (anchor or before or after).lower().replace(" ", "-")
        found.add("docs/" + page.removeprefix("docs/") + ("#" + section if section else ""))
    return found


def shipped_links() -> set[str]:
    """Users do not see the comments in src."""
    lines = released.run("git", "grep", "-I", r"\.md\b", "--", *SHIPPED, what="git grep")
    return {link for line in lines.decode().splitlines()
            if not re.match(r"src/[^:]*:( *\* |.*/\* )", line) for link in links_in(line)}


def is_in_manual(link: str) -> bool:
    page, _, anchor = link.partition("#")
    path = Path(released.ROOT, page)
    return path.exists() and (not anchor or anchor in anchors(path.read_text(encoding="utf-8")))


@case()
def the_links_of_this_version_work(_env: Environment) -> None:
    links = shipped_links()
    expect("docs/TROUBLESHOOTING.md#no-leader" in links, "an alert's runbook is found", links)
    expect_equal(sorted(link for link in links if not is_in_manual(link)), [], "broken links")
    expect(not is_in_manual("docs/NOWHERE.md") and not is_in_manual("docs/BACKUP.md#nowhere"),
           "a broken link is noticed")


run()
