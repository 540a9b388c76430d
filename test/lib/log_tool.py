"""Fetches the log and notes an archive like an archiver, through test/cluster/archive/log_tool."""

import json
import os
import subprocess
from typing import Any
from collections.abc import Sequence

from cluster import Cluster, Environment, environment_of
from tap import expect_equal

BEGINNING = (0, 0, 0, 0)  # cluster id, index, term, checksum


def command(env: Environment, addresses: str, *words: object) -> list[str]:
    tool = os.path.join(os.path.dirname(env.binary), "test/cluster/archive/log_tool")
    return [tool, addresses, *map(str, words)]


def call(env: Environment, addresses: str, *words: object, **variables: str) -> dict[str, Any]:
    done = subprocess.run(command(env, addresses, *words), capture_output=True, timeout=80,
                          check=False, env=environment_of(**variables))
    expect_equal(done.returncode, 0, "exit status of %r" % (done,))
    return {**json.loads(done.stdout), "error": done.stderr.decode()}


def fetch(env: Environment, cluster: Cluster, after: Sequence[int] = BEGINNING, first: str = "",
          **variables: str) -> dict[str, Any]:
    """`first` is the client address of the server to ask first."""
    return call(env, cluster.text, "fetch", *after, first, **variables)


def note(env: Environment, cluster: Cluster, position: int, place: str = "place",
         chain: int = 2 ** 64 - 5, **variables: str) -> str:
    """Returns the name of the status."""
    return str(call(env, cluster.text, "note", place, chain, position, **variables)["status"])
