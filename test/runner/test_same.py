"""`./dev same`, in a small repository whose simulator is a shell script."""

import sys

from mock_repository import ROOT, MockRepository

from cluster import Environment
from tap import case, expect, expect_equal, run

PROJECT = """project('kvapp')
custom_target(input: 'simulator', output: 'kvapp', command: ['cp', '@INPUT@', '@OUTPUT@'])
"""


def simulator(cases: str = "") -> str:
    """The `cases` of a shell's case statement match the arguments, and may set the hash."""
    return (f'#!/bin/sh\necho >>build/runs\nhash=aa\ncase "$*" in {cases} esac\n'
            'echo "seed $3 passed: 3 servers, hash $hash"\n')


class Repository(MockRepository):
    def __init__(self, env: Environment) -> None:
        super().__init__(env, {
            "meson.build": PROJECT, "simulator": simulator(),
            "test/lib/tap.py": "Skip = case = None",
            "test/compat/released.py": (ROOT / "test/compat/released.py").read_text("utf-8")})

    def same(self, arguments: str, status: int = 0) -> str:
        return self.shell("mkdir -p build && cp simulator build/kvapp && : >build/runs && "
                          f"{sys.executable} test/runner/same.py {arguments}", status)


@case(only="portable")
def a_run_that_differs_is_named_with_its_command(env: Environment) -> None:
    repository = Repository(env)
    repository.write("simulator", simulator("*'--seed 1 --witnesses') hash=bb;;"))
    output = repository.same("--seeds 10", status=1)
    expect("/build/kvapp sim --seed 1 --witnesses --trace" in output, output)
    expect_equal(output.count("to repeat"), 1, output)


@case(only="portable")
def a_clean_tree_is_compared_with_its_parent(env: Environment) -> None:
    repository = Repository(env)
    repository.write("simulator", simulator("*) hash=bb;;"))
    repository.commit()
    expect("0 of 2 are equal" in repository.same("--seeds 2", status=1), "the hashes differ")
    expect("building" not in repository.same("--seeds 2 HEAD"), "the tree's binary was kept")
    expect_equal(repository.shell("cat build/runs"), "", "all hashes were cached")


@case(only="portable")
def a_pressure_run_may_differ_but_not_fail(env: Environment) -> None:
    repository = Repository(env)
    repository.write("other", simulator("*--pressure) hash=bb;;"))
    output = repository.same("--seeds 50 --binaries simulator other")
    expect("pressure run --seed 1 --pressure: aa before, bb now" in output, output)
    repository.write("other", simulator("*--pressure) exit 1;;"))
    repository.same("--seeds 50 --binaries simulator other", status=1)


@case(only="portable")
def a_run_that_fails_on_both_sides_is_not_equal(env: Environment) -> None:
    repository = Repository(env)
    repository.write("broken", simulator("*) exit 1;;"))
    expect("0 of 2 are equal" in repository.same("--seeds 2 --binaries broken broken", status=1),
           "the summary counts it")


if __name__ == "__main__":
    run()
