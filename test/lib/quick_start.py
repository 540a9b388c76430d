"""
Runs the README's examples, and compares their output. They use the default ports, so the caller
must be in the server's own network namespace.
"""

import contextlib
import http.client
import os
import re
import shlex
import subprocess
from typing import NamedTuple

from cluster import Environment, environment_of
from manual import comparable, examples_of, text_of
from tap import expect_equal, wait_until

WAIT_S = 60


class Installation(NamedTuple):
    """What differs between the ways to install kvapp."""
    start: list[str]  # the command that starts a server
    kvapp: list[str]  # the words that run kvapp's tools
    data: str


def installation_of(file: str) -> Installation:
    """This file's row in the table of DEPLOYING.md."""
    row, = re.findall(rf"(?m)^\| {file} \| `(.*)` \| `(.*)` \| `(.*)` \|$", text_of("DEPLOYING.md"))
    return Installation(shlex.split(row[0]), shlex.split(row[1]), row[2])


def console_responds() -> bool:
    address, = re.findall(r" at http://([\d.:]+)/", text_of("README.md"))
    with contextlib.closing(http.client.HTTPConnection(address, timeout=WAIT_S)) as connection:
        try:
            connection.request("GET", "/")
            return connection.getresponse().status == 200
        except OSError:
            return False


def run_quick_start(env: Environment, kvapp: list[str], data: str, **variables: str) -> None:
    """Replaces only the path of the binary by `kvapp`, and that of the data directory by `data`."""
    def paste(line: str) -> list[str]:
        program, *words = shlex.split(line)
        if os.path.basename(program) == "kvapp":
            words = kvapp + [data if word == "data" else word for word in words]
        else:  # With --no-raw, redis-cli prints what it would at a terminal.
            words = [program] + ["--no-raw"] * (program == "redis-cli") + words
        done = subprocess.run(words, cwd=env.folder, env=environment_of(**variables), text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=WAIT_S,
                              check=False)
        expect_equal(done.returncode, 0, f"exit status of {line}: {done.stdout}{done.stderr}")
        return done.stdout.splitlines()

    wait_until(console_responds, WAIT_S, "the web console")
    for example in examples_of("README.md"):
        expect_equal(comparable(paste(example.command)), comparable(example.shown),
                     "the output of " + example.command)
