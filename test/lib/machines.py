"""A sharded cluster of `kvapp init`, in which each loopback address plays one machine."""

import json
import os
import random
import re
from pathlib import Path
from typing import Any

from cluster import ELECTIONS, SMALL_SEGMENTS, Environment, Server
from sharded_cluster import SLOTS, slot_of
from tap import expect_equal, wait_until
from workstation import WAIT_S, Terminal


def process_of(machine: Server, shard: int) -> int:
    """The id of the newest process that the machine's supervisor has started for a shard."""
    return int(re.findall(rf"shard {shard}: started process (\d+)", machine.log())[-1])


def sections_of(text: str) -> dict[int, dict[str, str]]:
    parts = re.split(r"(?m)^\[shard (\d+)\]$", text)
    return {int(shard): dict(re.findall(r"(?m)^([a-z-]+) = (.*)$", lines))
            for shard, lines in zip(parts[1::2], parts[2::2])}


def is_alive(process: int) -> bool:
    try:
        return Path(f"/proc/{process}/stat").read_text(encoding="utf-8").split(") ")[1][0] != "Z"
    except OSError:
        return False


class Machines(Terminal):
    def __init__(self, env: Environment, shard_count: int) -> None:
        super().__init__(env)
        self.shard_count = shard_count
        self.network = f"127.{random.Random().randrange(64, 250)}.{os.getpid() % 256}"
        self.variables["XDG_STATE_HOME"] = str(Path(env.folder, "state"))

    def host(self, number: int) -> str:
        return f"{self.network}.{number}"

    def file(self, number: int) -> Path:
        return self.directory / f"server-{number}.conf"

    def create(self, *words: str) -> str:
        return self.run("init", *words, "--shards", str(self.shard_count), "--io", self.env.io,
                        *self.env.threads, *ELECTIONS, *SMALL_SEGMENTS)

    def machine(self, number: int) -> Server:
        """Returns the supervisor of a file, which is not started."""
        machine = Server(self.env.binary, number, 8080, self.env.folder,
                         ["--config", str(self.file(number))], host=self.host(number))
        self.env.servers.append(machine)
        self.servers[number] = machine
        return machine

    def boot(self, machine: Server, **variables: str) -> Server:
        earlier = len(machine.log())
        sections = re.findall(r"(?m)^\[shard (\d+)\]", self.text(self.file(machine.id).name))
        machine.start(environment=self.variables | variables)
        for shard in sections:
            self.await_line(machine, rf"shard {shard}: .*(serving clients|as a witness|asking)",
                            earlier)
        return machine

    @staticmethod
    def await_line(machine: Server, pattern: str, earlier: int = 0) -> None:
        wait_until(lambda: re.search(pattern, machine.log()[earlier:]), WAIT_S, pattern)

    def bring_up(self, *numbers: int) -> None:
        for number in numbers:
            self.boot(self.machine(number))
        self.run("client", "shard", "assemble")

    def members(self, shard: int) -> Any:
        return json.loads(self.run("client", "--shard", str(shard), "--json", "member", "list"))

    def await_voters(self, shard: int, ids: list[int]) -> None:
        wait_until(lambda: ids == sorted(one["id"] for one in self.members(shard)["members"]
                                         if one["voter"] and one["connected"]),
                   WAIT_S, f"the connected voters of shard {shard} are {ids}")

    def key_of(self, shard: int) -> str:
        return next(key for key in (f"key{i}" for i in range(1000))
                    if slot_of(key) * self.shard_count // SLOTS == shard)

    def write_all(self, value: str) -> None:
        for shard in range(self.shard_count):
            self.run("client", "put", self.key_of(shard), value)

    def expect_all(self, value: str) -> None:
        for shard in range(self.shard_count):
            expect_equal(self.run("client", "get", self.key_of(shard)), value + "\n")
