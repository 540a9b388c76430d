"""`./dev nightly` and `./dev status`, in a small repository whose ./dev is a mock."""

import copy
import sys

from mock_repository import MockRepository

from cluster import Environment
from tap import case, expect, expect_equal, run

# Notes which acceptance test it was asked for, and runs that file as a shell script.
MOCK_DEV = """#!/bin/sh
echo "$2" >>build-nightly/calls
. "test/accept/$2"
"""


class Repository(MockRepository):
    """Has the steps accept_a, accept_b and accept_c, which pass unless `scripts` says otherwise."""

    def __init__(self, env: Environment, **scripts: str) -> None:
        empty = ("src/main.c", "src/README.md", "README.md", "test/lib/help.py")
        tests = {f"test/accept/test_{name}.py": scripts.get(name, "true") for name in "abc"}
        super().__init__(env, dict.fromkeys(empty, "") | tests | {"dev": MOCK_DEV})

    def at(self, clone: str) -> Repository:
        other = copy.copy(self)
        other.path = self.path.with_name(clone)
        return other

    def nightly(self, arguments: str = "1h", names: str = "abc", status: int = 0) -> str:
        steps = " ".join("accept_" + name for name in names)
        return self.shell(f"rm -f build-nightly/calls; {sys.executable} test/runner/nightly.py "
                          f"{arguments} {steps}", status)

    def started(self) -> set[str]:
        """The steps of the last run."""
        return {call[len("test_")] for call in self.shell("cat build-nightly/calls").split()}

    def status(self, options: str = "") -> dict[str, str]:
        """The state of the three steps, in the order in which they will run."""
        lines = self.shell(f"{sys.executable} test/runner/rotation_status.py --all {options}",
                           status=1).splitlines()
        return {name[-1]: state for name, state, *_ in map(str.split, lines)
                if name in ("accept_a", "accept_b", "accept_c")}


@case(only="portable")
def a_pass_lasts_until_the_product_or_the_files_of_the_step_change(env: Environment) -> None:
    repository = Repository(env, b=": <<END\nimport help\nEND\n")
    expect_equal(repository.status(), {"a": "stale", "b": "stale", "c": "stale"})
    repository.nightly()
    repository.commit("README.md", "src/README.md")
    expect_equal(repository.status(), {"a": "ok", "b": "ok", "c": "ok"})
    repository.commit("test/accept/test_a.py")
    expect_equal(repository.status(), {"a": "stale", "b": "ok", "c": "ok"})
    repository.commit("test/lib/help.py")
    expect_equal(repository.status(), {"a": "stale", "b": "stale", "c": "ok"})
    repository.write("src/uncommitted.c", "")
    expect_equal(repository.status()["c"], "stale")


@case(only="portable")
def a_skip_is_not_a_pass(env: Environment) -> None:
    repository = Repository(env, a="echo 'skipped: no helm'; echo '4 passed, 0 failed, 1 skipped'",
                            b="echo no cgroups; exit 77", c="echo '5 passed, 0 failed'")
    output = repository.nightly()
    expect("no helm" in output and "no cgroups" in output, "the reasons are shown:", output)
    expect_equal(repository.status(), {"a": "skipped", "b": "skipped", "c": "ok"})


@case(only="portable")
def a_failure_overrides_an_earlier_pass_and_waits_for_the_stale_steps(env: Environment) -> None:
    repository = Repository(env, a="echo 'to repeat: x'; [ ! -e build-nightly/flake ]")
    repository.nightly(names="ac")
    repository.write("build-nightly/flake", "")
    expect("to repeat: x" in repository.nightly(names="a", status=1), "the command is shown")
    expect_equal(list(repository.status().items()), [("b", "stale"), ("a", "failed"), ("c", "ok")])


@case(only="portable")
def runs_with_a_small_budget_continue_until_every_step_has_passed(env: Environment) -> None:
    """The budget is below the estimate for a step that has never run. Only a is really longer."""
    repository = Repository(env, a="sleep 4")
    for name in "ab":
        repository.nightly("3s")
        expect_equal(repository.started(), {name})
    repository.commit("src/main.c")
    repository.nightly("3s")
    expect_equal(repository.started(), {"c", "b"}, "the oldest step, and those that fit")
    expect_equal(repository.status(), {"a": "stale", "b": "ok", "c": "ok"})


@case(only="portable")
def a_result_is_not_recorded_for_a_commit_that_was_not_tested(env: Environment) -> None:
    repository = Repository(env, b="echo >>test/accept/test_b.py")
    repository.write("test/accept/test_a.py", "git checkout test/accept/test_a.py")
    expect("not recorded" in repository.nightly(), "the output says so")
    repository.shell("git checkout test")
    expect_equal(repository.status(), {"a": "stale", "b": "stale", "c": "ok"})


@case(only="portable")
def a_deleted_file_makes_its_users_stale(env: Environment) -> None:
    repository = Repository(env, b=": <<END\nimport help\nEND\n")
    repository.nightly()
    repository.shell("rm test/lib/help.py")
    expect_equal(repository.status()["b"], "stale")


@case(only="portable")
def a_pass_at_an_unknown_commit_is_stale(env: Environment) -> None:
    repository = Repository(env)
    repository.nightly()
    repository.shell("git commit --amend --message other && git reflog expire --expire=now --all "
                     "&& git gc --prune=now")
    expect_equal(set(repository.status().values()), {"stale"})


@case(only="portable")
def the_record_changes_neither_the_branch_nor_the_working_tree(env: Environment) -> None:
    repository = Repository(env)
    repository.shell("git clone --bare . ../origin && git remote add origin ../origin")
    state = "git status --short; git rev-parse main; git -C ../origin for-each-ref refs/heads"
    before = repository.shell(state)
    repository.nightly("1h --push")
    expect_equal(repository.shell(state), before)


@case(only="portable")
def the_results_of_two_clones_are_merged_even_after_a_failure(env: Environment) -> None:
    repository = Repository(env, a="false")
    repository.shell("git clone --bare . ../origin && git remote add origin ../origin && "
                     "git clone ../origin ../second && git clone ../origin ../third")
    second, third = repository.at("second"), repository.at("third")
    second.nightly(names="b")
    repository.nightly("1h --push", names="a", status=1)
    second.nightly("1h --push", names="c")
    expect_equal(set(third.status().values()), {"stale"})
    expect_equal(third.status("--fetch"), {"a": "failed", "b": "ok", "c": "ok"})


if __name__ == "__main__":
    run()
