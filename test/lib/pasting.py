"""Pastes the manual's examples into a shell, and compares their output with what it shows."""

import re

from hosts import WAIT_S, Shell
from manual import Example, comparable, examples_of
from migrating import Process
from tap import expect, expect_equal, wait_until

# Shell variables survive from one command to the next.
RESTORE_VARIABLES = "cd; set -a; touch .variables; . ./.variables; "
# redis-cli prints what it would at a terminal, and an error reply sets its exit status.
REDIS_CLI = 'redis-cli() { command redis-cli --no-raw -e "$@"; }; '


def as_pattern(line: str) -> str:
    """Spacing and numbers of several digits may differ, and `...` stands for any text."""
    words = (".*" if word == "..." else re.sub(r"\d{2,}", r"\\d+", re.escape(word))
             for word in line.split())
    return "^ *" + " +".join(words)


def missing_lines(example: Example, output: str) -> list[str]:
    return [line for line in example.shown if not re.search(as_pattern(line), output, re.MULTILINE)]


def paste(shell: Shell, example: Example | str) -> str:
    example = Example(example, []) if isinstance(example, str) else example
    output = shell.paste(f"{RESTORE_VARIABLES}{REDIS_CLI}{{ {example.command}\n}} "
                         "|| exit; export -p > .variables")
    expect(not missing_lines(example, output), "the output that is shown", example, output)
    return output


def paste_section(shell: Shell, page: str, heading: str) -> str:
    return "".join(paste(shell, example) for example in examples_of(page, heading))


def paste_pages(shell: Shell, *pages: str) -> None:
    for page in pages:
        paste_section(shell, page, "")


def paste_into_one_terminal(shell: Shell, examples: list[Example]) -> None:
    """
    Runs them in one bash, so that they share its background jobs. Each must succeed, and print
    exactly the lines that are shown.
    """
    files = [shell.root / f"output-{number}" for number in range(len(examples))]
    status, _ = shell.attempt(
        f"{REDIS_CLI}trap 'kill -9 $(jobs -p) || true' EXIT\n"
        + "".join(f"{{ {one.command}\n}} &> {file}\n" for one, file in zip(examples, files)))
    for example, file in zip(examples, files):
        expect(file.exists(), "the previous command has failed", example.command)
        # bash reports a killed job during some later command.
        output = re.sub(r"(?m)^\w+: line \d+: +\d+ Killed .*", "", file.read_text("utf-8"))
        expect_equal(comparable(output.splitlines()), comparable(example.shown),
                     "the output of " + example.command)
    expect_equal(status, 0, "the exit status of the last command")


def keep_running(shell: Shell, example: Example | str) -> Process:
    """Starts it in another terminal, and waits for the output that is shown."""
    example = Example(example, []) if isinstance(example, str) else example
    job = Process(shell.env, ["bash", "-c", f"{RESTORE_VARIABLES}exec {example.command}"], "bash",
                  XDG_CONFIG_HOME="", **shell.variables)
    wait_until(lambda: not missing_lines(example, job.output()) or job.process.poll() is not None,
               WAIT_S, "the output of " + example.command)
    expect(not missing_lines(example, job.output()), "the output", example, job.output())
    return job
