"""
The rows of the command table, and random requests for them from the generator in src/sim/generated.

    with table_requests.Table(build_directory, seed) as table:
        for row in table.rows.values():
            if {"keys", "write"} <= row.flags:
                connection.ask(*table.draw(row.name))

The table is that of the build, and no server is involved, so the requests can go to any version.
Most requests are valid and use a few keys that are named after their type: hash0, hash1, json0.
About 1 in 24 is invalid on purpose. Arguments have at most 32 KiB, but numbers may be huge.
"""

import os
import random
import struct
import subprocess
from typing import NamedTuple


class Row(NamedTuple):
    """
    The flags are write, readonly, denyoom, admin, noscript, no_multi, pubsub and blocking, as in
    COMMAND INFO, and:

        keys            the command names keys
        store           the state machine executes the command, not the connection
        container       the command only has subcommands
        refused         the command always returns an error
        random          the command makes a random choice
        shows_revision  the reply has a revision
        reads_index     the command reads a search index
    """
    name: str  # in lower case, such as "get" or "client|list"
    group: str
    syntax: str
    flags: frozenset[str]


def sized(data: bytes) -> bytes:
    return struct.pack("<I", len(data)) + data


class Table:
    """The same seed, calls and attributes give the same requests."""

    def __init__(self, build_directory: str, seed: int) -> None:
        program = os.path.join(build_directory, "test", "draw_requests")
        if not os.path.exists(program):
            raise FileNotFoundError(
                f"{program} is missing: run `ninja -C {build_directory} test/draw_requests`")
        self.random = random.Random(seed)
        self.now_ms = 0  # Absolute expiries are close to this time.
        self.dump = b""  # a reply to DUMP, for RESTORE
        self.cursor = 0  # the cursor of an FT.AGGREGATE, for FT.CURSOR
        self.is_tame = False  # see src/sim/generated/requests.h
        self.process = subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        texts = iter(word.decode() for word in self.receive())
        self.rows = {name: Row(name, group, syntax, frozenset(flags.split()))
                     for name, group, syntax, flags in zip(texts, texts, texts, texts)}

    def __enter__(self) -> Table:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.process.communicate()

    def draw(self, name: str, syntax: str | None = None,
             key_number: int | None = None) -> list[bytes]:
        """
        Returns the words of a request. `syntax` replaces that of the row, in the notation of
        src/redis/state/syntax.h. With `key_number`, all keys have that number.
        """
        row = self.rows[name]
        key = 0 if key_number is None else key_number + 1
        numbers = struct.pack("<QQQq?", self.random.getrandbits(64), self.now_ms, key, self.cursor,
                              self.is_tame)
        strings = [name.encode(), (row.syntax if syntax is None else syntax).encode(), self.dump]
        self.process.stdin.write(sized(numbers + b"".join(map(sized, strings))))
        self.process.stdin.flush()
        return self.receive()

    def receive(self) -> list[bytes]:
        header = self.process.stdout.read(4)
        if not header:
            raise EOFError(f"draw_requests exited with status {self.process.wait()}")
        message = self.process.stdout.read(struct.unpack("<I", header)[0])
        words, at = [], 0
        while at < len(message):
            end = at + 4 + struct.unpack_from("<I", message, at)[0]
            words.append(message[at + 4:end])
            at = end
        return words
