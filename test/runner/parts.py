"""Splits a long list of checks into parts, so that the rotation can run them one at a time."""

import argparse
import dataclasses
import re
import zlib


@dataclasses.dataclass(frozen=True)
class Part:
    number: int = 1
    count: int = 1

    def has(self, name: str) -> bool:
        """Each name is in exactly one part, and stays there when other names are added."""
        return zlib.crc32(name.encode()) % self.count == self.number - 1


def parse(text: str) -> Part:
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]):
        raise argparse.ArgumentTypeError("%r is not a part such as 2/5" % text)
    return Part(int(match[1]), int(match[2]))


def add_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--part", type=parse, default=Part(), metavar="K/N",
                        help="run only part K of N")
