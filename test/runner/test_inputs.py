"""Which files of this checkout the steps of the rotation use, and which files the linters check."""

import json
import os
import subprocess
import sys

import c_dependencies
import checks
import rotation_steps
from changed_files import ROOT, closure, matching
from parts import Part

sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

from cluster import Environment
from tap import case, expect, expect_equal, run


def affected_by(path: str) -> set[str]:
    expect(os.path.exists(os.path.join(ROOT, path)), "the file exists:", path)
    return {step.name for step in rotation_steps.steps() if step.is_affected_by([path])}


def symbols(build: str) -> list[tuple[str, str, str]]:
    """The source file, name and nm's type of each global symbol in the objects of the product."""
    with open(os.path.join(build, "compile_commands.json"), "rb") as file:
        sources = {entry["output"]: os.path.relpath(os.path.join(build, entry["file"]), ROOT)
                   for entry in json.load(file) if not entry["output"].startswith("test/")}
    objects = [output for output, source in sources.items()
               if source.startswith("src/") and os.path.exists(os.path.join(build, output))]
    listing = subprocess.check_output(["nm", "--extern-only", "--print-file-name", "--portability",
                                       *objects], cwd=build, text=True)
    return [(sources[output.removesuffix(":")], name, kind)
            for output, name, kind, *_ in map(str.split, listing.splitlines())]


@case(timeout=120, only="portable")
def the_dependencies_of_c_files_include_all_that_the_linker_needs(env: Environment) -> None:
    listed = symbols(os.path.dirname(os.path.realpath(env.binary)))
    homes = {name: source for source, name, kind in listed if kind != "U"}
    expect(len(homes) > 1000, "the build has its objects")
    expect_equal([(source, name) for source, name, kind in listed
                  if name in homes and kind == "U"
                  and homes[name] not in c_dependencies.linked_by(source)], [],
                 "symbols whose definition c_dependencies.py does not find")


@case(timeout=60, only="portable")
def a_source_file_affects_only_the_steps_that_use_it(_env: Environment) -> None:
    steps = affected_by("src/raft/quorum.c")
    expect({"simulator", "coverage", "tests_1", "accept_haproxy", "static_x86_64"} <= steps, steps)
    expect("fuzz_streams" not in steps, "a decoder does not use Raft")
    expect_equal(sum(name.startswith("analysis") for name in steps), 1, "parts of the analysis")
    steps = affected_by("src/tools/backup/s3/xml.c")
    expect_equal(steps & {"fuzz_s3", "fuzz_streams", "simulator", "coverage"}, {"fuzz_s3"})


@case(timeout=60, only="portable")
def a_file_outside_the_product_affects_the_steps_that_read_it(_env: Environment) -> None:
    for path, users in (("deploy/chart/values.yaml", {"accept_chart", "accept_release"}),
                        ("monitoring/kvapp.rules.yml", {"accept_prometheus"}),
                        ("docs/KUBERNETES.md", {"accept_chart", "accept_packages"}),
                        ("debian/rules", {"accept_packages", "accept_release"}),
                        ("test/e2e/test_copies.py", {"mutations_1"})):
        others = {"accept_haproxy", "simulator", "fuzz_streams"}
        expect_equal(affected_by(path) & (users | others), users, path)


@case(timeout=60, only="portable")
def the_rotation_analyzes_every_file_of_the_product(env: Environment) -> None:
    checks.BUILD = os.path.dirname(os.path.realpath(env.binary))
    count = sum(step.kind == "analysis" for step in rotation_steps.steps())
    jobs = [job for number in range(count) for job in checks.plan("all", Part(number + 1, count))]
    sources = matching("src/*.c")
    for analyzer in "clang-tidy", "cppcheck":
        analyzed = {job.name.partition("/")[2] for job in jobs if job.group == analyzer}
        expect_equal(sources - analyzed, set(), f"files that {analyzer} leaves out")
    expect_equal(matching("src/*.h") - closure(sources, c_dependencies.included_by), set(),
                 "headers that no source file includes")
    expect_equal(matching("src/*.js", "src/*.sh") - {word for job in jobs for word in job.command},
                 set(), "scripts without a linter")


if __name__ == "__main__":
    run()
