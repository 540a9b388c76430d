"""Sends search commands that are written as lines, and checks their replies."""

import select
import shlex
from typing import Any

import native
import resp
from tap import expect, expect_equal

CALL_IN_SCRIPT = "return redis.pcall(unpack(ARGV))"
DROPINDEX_NUMBER, SEARCH_NUMBER = 4614, 4700


def send(client: resp.Connection, *lines: str) -> list[Any]:
    """Sends a pipeline."""
    return client.pipeline([shlex.split(line) for line in lines])


def is_waiting(client: resp.Connection) -> bool:
    return not select.select([client.socket], [], [], 0.001)[0]


def succeed(client: resp.Connection, *lines: str) -> None:
    for line, reply in zip(lines, send(client, *lines)):
        expect(not isinstance(reply, resp.Error), line[:200], reply)


def expect_reply(client: resp.Connection, line: str, wanted: Any) -> None:
    expect_equal(send(client, line)[0], wanted, line)


def expect_error(client: resp.Connection, line: str, text: str) -> None:
    reply = send(client, line)[0]
    expect(isinstance(reply, resp.Error) and text.encode() in reply,
           f"{text!r} in the error of {line[:200]}", reply)


def native_search(index: bytes, **parts: Any) -> bytes:
    return native.command(native.READ_CALL, number=SEARCH_NUMBER, arguments=[index, b"*"], **parts)
