"""How ./dev builds: which binary `start` runs, and what a build prints. The project is a mock."""

import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test" / "lib"))

from cluster import Environment
from tap import case, expect, expect_equal, run

PROJECT = """
project('kvapp', 'c')
executable('kvapp', 'main.c', c_args: '-DTYPE="@0@"'.format(get_option('buildtype')))
"""
PROGRAM = "#include <stdio.h>\nint main(void) { return puts(TYPE) < 0; }\n"


def checkout(env: Environment, program: str) -> pathlib.Path:
    path = pathlib.Path(env.folder)
    shutil.copytree(ROOT / "deploy", path / "deploy")
    for name in "dev", "meson_options.txt":
        shutil.copy(ROOT / name, path)
    (path / "meson.build").write_text(PROJECT, encoding="utf-8")
    (path / "main.c").write_text(program, encoding="utf-8")
    return path


def shell(path: pathlib.Path, script: str, status: int = 0) -> str:
    """Runs the script with the functions of ./dev, which installs no packages here."""
    done = subprocess.run(["bash", "-c", ". ./dev help >/dev/null; need() { :; }; " + script],
                          cwd=path, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          check=False)
    expect_equal(done.returncode, status, done.stdout)
    return done.stdout


@case(only="portable")
def start_is_unoptimized_only_until_the_first_release_build(env: Environment) -> None:
    path = checkout(env, PROGRAM)
    output = shell(path, "cmd_start")
    expect("not optimized" in output and output.endswith("\nplain\n"), output)
    expect_equal(shell(path, "build/kvapp"), "plain\n")
    shell(path, "cmd_build")
    expect_equal(shell(path, "cmd_start"), "release\n")
    expect_equal(shell(path, "build-quick/kvapp"), "plain\n")


@case(only="portable")
def a_failed_build_shows_the_error_and_starts_nothing(env: Environment) -> None:
    path = checkout(env, PROGRAM + "#error a mistake\n")
    output = shell(path, "cmd_start", status=1)
    expect("a mistake" in output and not (path / "build" / "kvapp").is_symlink(), output)


@case(only="portable")
def a_log_gets_a_line_of_progress_every_15_seconds(env: Environment) -> None:
    # Without its special meaning, SECONDS can advance with each line that is read.
    script = ('unset SECONDS; SECONDS=0; read() { builtin read "$@" && ((SECONDS += 5)); }; '
              'seq --format "[%g/7] Compiling" 7 | show_progress')
    lines = shell(checkout(env, PROGRAM), script).splitlines()
    expect_equal([line.split(" ", 1)[1] for line in lines], ["3 of 7 steps", "6 of 7 steps"])


if __name__ == "__main__":
    run()
