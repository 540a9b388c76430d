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
from workstation import STARTED, WAIT_S, Terminal, start_and_wait


def process_of(machine: Server, shard: int) -> int:
    """The id of the newest process that the machine's supervisor has started for a shard."""
    return int(re.findall(rf"shard {shard}: started process (\d+)", machine.log())[-1])


def sections_of(text: str) -> dict[int, dict[str, str]]:
    parts = re.split(r"(?m)^\[shard (\d+)\]$", text)
    return {int(shard): dict(re.findall(r"(?m)^([a-z-]+) = (.*)$", lines))
            for shard, lines in zip(parts[1::2], parts[2::2])}


def has_data(directory: Path) -> bool:
    return (directory / "IDENTITY").exists() or any(directory.glob("log-*"))


def await_deletion(directory: Path) -> None:
    wait_until(lambda: not has_data(directory), WAIT_S, f"the data in {directory} is deleted")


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

    def files(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in self.directory.glob("server-*.conf")}

    def data(self, number: int, shard: int | None = None) -> Path:
        """Without a shard: the directory of shard 0 in a file without sections."""
        root = self.directory / f"data-server-{number}"
        return root if shard is None else root / f"shard-{shard}"

    def init_words(self, *words: str) -> list[str]:
        return ["init", *words, "--io", self.env.io, *self.env.threads, *ELECTIONS, *SMALL_SEGMENTS]

    def create(self, *words: str) -> str:
        return self.run(*self.init_words(*words, "--shards", str(self.shard_count)))

    def found_without_shards(self, size: int, *options: str) -> None:
        """Starts a cluster that is ready for its first split."""
        numbers = range(1, size + 1)
        self.run(*self.init_words(*map(self.host, numbers), *options))
        for number in numbers:
            start_and_wait(self.machine(number), environment=self.variables)
        self.run("client", "config", "set", "check-slots", "enforce")

    def begin_split(self, parent: int, *words: str) -> str:
        return self.run("client", "shard", "split", str(parent), *words, "--yes", "--no-wait")

    def machine(self, number: int) -> Server:
        """Returns the supervisor of a file, which is not started."""
        machine = Server(self.env.binary, number, 8080, self.env.folder,
                         ["--config", str(self.file(number))], host=self.host(number))
        self.env.servers.append(machine)
        self.servers[number] = machine
        return machine

    def boot(self, machine: Server, **variables: str) -> Server:
        """Waits for the members that the machine knows of. Its agent starts after them."""
        earlier = len(machine.log())
        sections = sections_of(self.text(self.file(machine.id).name))
        machine.start(environment=self.variables | variables)

        def started() -> list[str]:
            return re.findall(r"(shard \d+: |)started process", machine.log()[earlier:])

        def has_started_all() -> bool:
            if not machine.running or "kvapp-agent" in machine.children():
                return True
            if sections:
                return len(started()) >= len(sections)
            return not started() and STARTED.search(machine.log(), earlier) is not None

        wait_until(has_started_all, WAIT_S, "the supervisor has started its servers")
        for prefix in started():
            self.await_line(machine, f"{prefix}.*({STARTED.pattern}|asking|was removed)", earlier)
        return machine

    @staticmethod
    def await_line(machine: Server, pattern: str, earlier: int = 0) -> None:
        wait_until(lambda: re.search(pattern, machine.log()[earlier:]), WAIT_S, pattern)

    def bring_up(self, *numbers: int) -> None:
        for number in numbers:
            self.boot(self.machine(number))
        self.run("client", "shard", "assemble")

    def members(self, shard: int | None) -> Any:
        """A cluster without shards needs None."""
        options = [] if shard is None else ["--shard", str(shard)]
        return json.loads(self.run("client", *options, "--json", "member", "list"))

    def await_voters(self, shard: int | None, ids: list[int]) -> None:
        wait_until(lambda: ids == sorted(one["id"] for one in self.members(shard)["members"]
                                         if one["voter"] and one["connected"]),
                   WAIT_S, f"the connected voters of shard {shard} are {ids}")

    def only(self, number: int) -> list[str]:
        """The options of a client that starts at this machine's first member."""
        return ["--config", str(self.directory / "admin.conf"),
                "--cluster", f"{self.host(number)}:8080"]

    def await_shards(self, number: int, shards: list[int]) -> None:
        """Waits until the machine runs the servers of exactly these shards."""
        wanted = {"kvapp-agent", *(f"kvapp-shard-{shard}" for shard in shards)}
        wait_until(lambda: set(self.servers[number].children()) == wanted, WAIT_S,
                   f"machine {number} runs the shards {shards}")

    def roles(self, shard: int) -> dict[int, tuple[bool, int]]:
        """For each member, whether it is a witness, and its priority."""
        return {one["id"]: (bool(one.get("witness")), one["priority"])
                for one in self.members(shard)["members"]}

    def await_reports(self, count: int) -> None:
        """Waits until so many machines have heard from a leader that it knows their members."""
        wait_until(lambda: len({path.relative_to(self.directory).parts[0] for path
                                in self.directory.glob("data-server-*/**/MACHINE")}) >= count,
                   WAIT_S, "the machines have saved their state")

    def key_of(self, shard: int) -> str:
        return next(key for key in (f"key{i}" for i in range(1000))
                    if slot_of(key) * self.shard_count // SLOTS == shard)

    def write_all(self, value: str) -> None:
        for shard in range(self.shard_count):
            self.run("client", "put", self.key_of(shard), value)

    def expect_all(self, value: str) -> None:
        for shard in range(self.shard_count):
            expect_equal(self.run("client", "get", self.key_of(shard)), value + "\n")
