"""A cursor returns any number of rows, all of one moment, and never takes the memory of writes."""

import os
import shlex
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from control_group import in_containers
from indexes import send, succeed
from tap import case, expect, expect_equal, release_of, run

COUNT = 3000


def fill(client: resp.Connection, letter: str, size: int = 5000) -> None:
    for first in range(0, COUNT, 100):
        replies = client.pipeline([("HSET", f"k:{number}", "n", number * 7 % COUNT, "t", "Tag",
                                    "body", f"{number:05}" + letter * size)
                                   for number in range(first, first + 100)])
        expect(all(isinstance(reply, int) for reply in replies), "the writes succeed", replies[-1])


def read_all(client: resp.Connection, reply: list[Any]) -> list[Any]:
    rows = []
    while True:
        expect(isinstance(reply, list), "the next rows", reply)
        rows += reply[0][1:]
        if reply[1] == 0:
            return rows
        reply = client.ask("FT.CURSOR", "READ", "i", reply[1])


@case(timeout=120)
def cursors_return_more_than_they_could_copy_as_it_was(env: Environment) -> None:
    server = env.cluster(size=1, binary=release_of(env),
                         arguments=["--memory-max", "256M"]).wait_leader()
    client = resp.Connection(server.client_address, timeout=60)
    succeed(client, "FT.CREATE i PREFIX 1 k: SCHEMA n NUMERIC t TAG SORTABLE", "SET a 1")
    fill(client, "a")
    lines = [f"FT.AGGREGATE i * {steps}" for steps in (
        "LOAD *",
        f"LOAD 4 @__key @body AS b SORTBY 2 @n DESC MAX {COUNT}",
        "LOAD 2 @body @n FILTER 'contains(@body, \"1\")' APPLY '@n * 2' AS n APPLY @t AS lower")]
    expected = [reply[1:] for reply in send(client, *lines)]
    opened = [client.ask(*shlex.split(line), "WITHCURSOR", "COUNT", 70) for line in lines]
    fill(client, "b")
    succeed(client, "DEL a k:2999", "FT.ALTER i SCHEMA ADD body AS b TAG")
    for line, reply, rows in zip(lines, opened, expected):
        expect(len(rows) > 1000 and read_all(client, reply) == rows, line)


@case(timeout=120)
def a_cursor_fails_before_writes_lack_memory(env: Environment) -> None:
    server = in_containers(env, 168, size=1).wait_leader()
    client = resp.Connection(server.client_address, timeout=60)
    succeed(client, "FT.CREATE i PREFIX 1 k: SCHEMA n NUMERIC")
    fill(client, "a", 22000)
    _, cursor = client.ask("FT.AGGREGATE", "i", "*", "LOAD", "*", "WITHCURSOR", "COUNT", 10)
    succeed(client, "HSET k:5 body changed")
    expect_equal(len(client.ask("FT.CURSOR", "READ", "i", cursor)[0]), 11, "after a few writes")
    fill(client, "b", 22000)
    reply = client.ask("FT.CURSOR", "READ", "i", cursor)
    expect(isinstance(reply, resp.Error) and b"until writes need its memory" in reply,
           "after all values were replaced", reply[:1])


if __name__ == "__main__":
    run()
