"""Which of this build's tests `./dev test changed` and `./dev test --part` select."""

import os
import sys

import changed_tests
import suite
from parts import Part

sys.path.insert(0, os.path.join(suite.ROOT, "test", "lib"))

from cluster import Environment
from tap import case, expect, expect_equal, run


def selected(env: Environment, path: str) -> set[str]:
    programs = suite.registered(os.path.dirname(env.binary))
    return {pattern.rstrip("/") for pattern in changed_tests.patterns([path], programs)}


@case(only="portable")
def a_test_file_selects_the_programs_that_use_it(env: Environment) -> None:
    expect_equal(selected(env, "test/e2e/test_lock.py"), {"tidy", "e2e-lock"})
    expect_equal(selected(env, "test/types/test_regex.c"), {"tidy", "regex"})
    expect_equal(selected(env, "test/types/json_model.py"),
                 {"tidy", "types-json_model", "types-json_numbers", "compat-mixed_json",
                  "migration-json"})


@case(only="portable")
def a_source_file_selects_the_tests_of_its_directory_and_its_name(env: Environment) -> None:
    found = selected(env, "src/log/writer.c")
    expect("storage_crash" in found and "raft_random" not in found, "only storage:", found)
    expect("e2e-health" in selected(env, "src/cluster/health/health.c"), "selected by its name")


@case(only="portable")
def a_source_file_selects_the_unit_tests_of_neighboring_directories(env: Environment) -> None:
    found = selected(env, "src/store/records/settings.c")
    expect({"kv_backups", "kv_snapshot"} <= found and "quick" not in found, "the store:", found)


@case(only="portable")
def a_file_that_all_tests_need_selects_the_quick_tests(env: Environment) -> None:
    for path in "test/lib/cluster.py", "meson.build", "include/kvapp/err.h":
        expect_equal(selected(env, path), {"tidy", "quick"}, path)


@case(only="portable")
def a_page_of_the_manual_selects_only_the_house_rules(env: Environment) -> None:
    expect_equal(selected(env, "docs/BACKUP.md"), {"tidy"})


@case(only="portable")
def a_complete_name_does_not_select_a_longer_one(_env: Environment) -> None:
    cases = [{"name": "random_commands"}, {"name": "many_random_commands"}]
    for part, count in ("random_commands", 1), ("random", 2):
        expect_equal(sum(suite.matches_case("a/" + part, one, cases) for one in cases), count, part)


@case(only="portable")
def each_program_is_in_exactly_one_part(env: Environment) -> None:
    names = [program.main_source for program in suite.registered(os.path.dirname(env.binary))]
    split = [list(filter(Part(number, 5).has, names)) for number in range(1, 6)]
    expect_equal(sorted(sum(split, [])), sorted(names))
    expect(all(split), "no part is empty")


if __name__ == "__main__":
    run()
