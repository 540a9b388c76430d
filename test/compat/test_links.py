"""
Every page and section of the manual that a message, an alert, a public header or a deployment file
refers to still exists. links.txt has those of the released versions.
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

RECORDED = Path(released.HERE, "links.txt").read_text(encoding="utf-8").split()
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


def links_of(*commit: str) -> set[str]:
    """Those of a commit, or of the working tree. Users do not see the comments in src."""
    lines = released.run("git", "grep", "-I", r"\.md\b", *commit, "--", *SHIPPED, what="git grep")
    return {link for line in lines.decode().splitlines()
            if not re.match(r"(\w+:)?src/[^:]*:( *\* |.*/\* )", line) for link in links_in(line)}


def is_in_manual(link: str) -> bool:
    page, _, anchor = link.partition("#")
    path = Path(released.ROOT, page)
    return path.exists() and (not anchor or anchor in anchors(path.read_text(encoding="utf-8")))


@case()
def the_links_of_all_releases_and_of_this_version_work(_env: Environment) -> None:
    expect_equal(sorted(link for link in {*RECORDED, *links_of()} if not is_in_manual(link)), [],
                 "broken links")
    expect(not is_in_manual("docs/NOWHERE.md") and not is_in_manual("docs/BACKUP.md#nowhere"),
           "a broken link is noticed")


@case()
def the_links_of_all_releases_are_recorded(_env: Environment) -> None:
    found: set[str] = set()
    for release in released.RELEASES:
        released.check_history(release)
        found |= links_of(release)
    expect_equal(sorted(found - set(RECORDED)), [], "links to add to links.txt")
    expect_equal(sorted(set(RECORDED) - found), [], "recorded links that no release has")


run()
