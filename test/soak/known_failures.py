"""Reads known_failures.ini, which explains its format."""

import configparser
import re
from pathlib import Path
from typing import NamedTuple

PATH = Path(__file__).with_suffix(".ini")


class KnownFailure(NamedTuple):
    name: str
    promise: int
    signature: re.Pattern[str]
    seed: int
    only: list[str]

    def matches(self, promise: int, description: str) -> bool:
        return promise == self.promise and bool(self.signature.search(description))


def read_known_failures() -> list[KnownFailure]:
    parser = configparser.ConfigParser(interpolation=None)
    parser.read_string(PATH.read_text(encoding="utf-8"))
    return [KnownFailure(name, int(entry["promise"]),
                         re.compile(entry["signature"].replace("\n", "")),
                         int(entry["seed"]), entry["only"].split(","))
            for name, entry in parser.items() if name != parser.default_section]
