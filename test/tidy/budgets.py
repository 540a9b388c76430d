"""
The line budgets of the directories of src, as rules of tidy.py. A budget counts the lines of C that
are neither blank nor comments.
"""

import collections
import dataclasses
import subprocess

from c_text import BLANK, sources

BUDGETS = "test/tidy/budgets.txt"
# A budget that is further above its directory would no longer notice growth.
SLACK_MAX = 1000


def parse(text: str) -> dict[str, int]:
    rows = (line.partition("#")[0].split() for line in text.splitlines())
    return {row[0]: int(row[1]) for row in rows if row}


def count_lines(text: str) -> int:
    code = BLANK.sub(lambda match: match[0] if match[0][0] != "/" else "\n" * match[0].count("\n"),
                     text)
    return sum(bool(line.strip()) for line in code.splitlines())


def directories_keep_their_budgets(tree: dict[str, str]) -> list[str]:
    counts: collections.Counter[str] = collections.Counter()
    for path in sources(tree):
        counts["/".join(path.split("/")[:-1][:2])] += count_lines(tree[path])
    budgets = parse(tree.get(BUDGETS, ""))
    wrong = []
    for directory in sorted(counts.keys() | budgets.keys()):
        count, budget = counts[directory], budgets.get(directory, 0)
        if count > budget:
            wrong.append(f"{directory}: {count} lines exceed the budget of {budget}; delete code, "
                         f"or raise it in {BUDGETS} with a commit of its own that says why")
        elif budget - count > SLACK_MAX:
            wrong.append(f"{directory}: only {count} lines; lower the budget in {BUDGETS}")
    return wrong


@dataclasses.dataclass
class Commit:
    name: str
    body: str
    paths: list[str]
    before: str  # the text of BUDGETS
    after: str


def commits_of_budgets(root: str) -> list[Commit]:
    """The commits that have modified the budgets. A source archive has none."""
    def git(*arguments: str) -> str:
        return subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True,
                              check=False).stdout

    return [Commit(name, git("log", "-1", "--format=%b", name),
                   git("diff", "--name-only", name + "^", name).splitlines(),
                   git("show", f"{name}^:{BUDGETS}"), git("show", f"{name}:{BUDGETS}"))
            for name in git("log", "--no-merges", "--diff-filter=M", "--format=%h", "--",
                            BUDGETS).split()]


def budgets_rise_in_commits_of_their_own(commits: list[Commit]) -> list[str]:
    wrong = []
    for commit in commits:
        before = parse(commit.before)
        raised = [name for name, lines in parse(commit.after).items()
                  if lines > before.get(name, 0)]
        if raised and (commit.paths != [BUDGETS] or not commit.body.strip()):
            wrong.append(f"commit {commit.name} raises the budget of {', '.join(raised)}, so it "
                         "must change no other file, and give the reason in its body")
    return wrong


# Each commit, and whether the rule must object to it.
PLANTED_COMMITS = [
    (Commit("a", "Why.", [BUDGETS], "src/io 1", "src/io 2"), False),
    (Commit("a", "", [BUDGETS, "src/io/a.c"], "src/io 2", "src/io 1"), False),
    (Commit("a", "", [BUDGETS], "src/io 1", "src/io 2"), True),
    (Commit("a", "Why.", [BUDGETS, "src/io/a.c"], "src/io 1", "src/io 2"), True),
    (Commit("a", "Why.", [BUDGETS, "src/new/a.c"], "", "src/new 1"), True),
]
