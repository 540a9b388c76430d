"""
A cluster as users deploy it: the files of `kvapp init`, and a machine for each. It needs a network
namespace of its own.

Where several locks are needed, their order is `reshaping` or `certifying`, those of the machines'
troubles, and then `editing`.
"""

import concurrent.futures
import contextlib
import itertools
import json
import random
import re
import ssl
import subprocess
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import resp
from cluster import Environment
from control_group import container
from machine import Machine, Member
from namespaces import add_address
from sharded_cluster import slot_of
from small_disk import volume
from tap import expect_equal
from timeline import Timeline
from workstation import Terminal

ETCD_PORT = 2379
WITNESS_MIB = 64
WITNESS_SHARE_MIB = 32  # A service gives the rest of WITNESS_MIB to its data members.
SHARDS_MAX = 5  # three, and two splits
# Long enough that a busy machine rarely causes an election.
ELECTIONS = ["--election-timeout-min", "600", "--election-timeout-max", "1200"]
TIMEOUT_S = 45  # longer than any timeout of the server
GONE = (resp.Closed, resp.NoAnswer, OSError)


class RoundOver(Exception):
    """A promise has broken in a way that leaves nothing more to test."""


def tag_in(slots: range, first_number: int = 0) -> str:
    tags = (f"{{{number}}}" for number in itertools.count(first_number))
    return next(tag for tag in tags if slot_of(tag) in slots)


class Deployment:
    def __init__(self, env: Environment, timeline: Timeline, stack: contextlib.ExitStack,
                 build: str) -> None:
        self.build = build
        self.env, self.timeline, self.setup, self.stack = env, timeline, timeline.setup, stack
        self.terminal = Terminal(env)
        self.active: list[Machine] = []  # A replacement takes the position of the old machine.
        self.newcomers: list[Machine] = []  # of a split or move. They become active after its step.
        self.machines: list[Machine] = []  # including those that were replaced
        self.numbers = itertools.count(1)  # for new machines
        self.reshaping = threading.Lock()  # for one split or move at a time
        self.certifying = threading.Lock()  # for one renewal, rotation or revocation at a time
        self.editing = threading.Lock()  # for one command at a time in the administrator's files
        self.slots: list[range] = []  # by shard
        self.impaired: set[int] = set()  # the machines whose trouble has not ended, by id
        self.is_over = threading.Event()
        # A server is killed when the thread that started it exits, so one thread starts them all.
        self.starter = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.passwords: dict[str, str] = {}

    def create(self, options: list[str]) -> None:
        self.active = [self.new_machine() for _ in range(3)]
        addresses = [machine.address for machine in self.active]
        if self.setup.has_witness:
            addresses.insert(2, "--witness")
        if self.setup.shards:
            addresses += ["--shards", str(self.setup.shards)]
        self.terminal.run("init", *addresses, "--etcd-port", str(ETCD_PORT), *ELECTIONS, *options)
        self.tls.load_verify_locations(self.terminal.directory / "certs/ca.pem")
        for machine in self.active:
            self.join(machine)
            sections = re.split(r"(?m)^\[shard \d+\]$", machine.text)
            for shard, lines in enumerate(sections[1:] or sections):
                machine.add_member(shard, "\nwitness = " not in lines).node_id = machine.id
            machine.set_memory(sum(self.setup.memory_mib if member.has_data else WITNESS_MIB
                                   for member in machine.members.values()))
            self.start(machine)
        for shard in self.timeline.shard_numbers:
            self.terminal.wait_for_voters([1, 2, 3], *self.shard_option(shard))
        if self.setup.shards:
            self.terminal.run("client", "shard", "assemble")
            self.learn_shards(self.json("shard", "list")["shards"])
        self.terminal.run("client", "put", "Planet", "earth")

    def learn_shards(self, listed: list[dict[str, Any]]) -> None:
        """Takes the rows of `shard list`. Each shard has one range of slots."""
        self.slots = [range(first, last + 1) for one in listed for first, last in one["slots"]]
        self.timeline.shard_numbers = range(len(listed))

    def new_machine(self) -> Machine:
        """It has no file yet."""
        machine = Machine(self.env, next(self.numbers))
        add_address(machine.id, machine.host)
        machine.home.mkdir()
        disk_mib = (256 + 5 * self.setup.memory_mib) * (SHARDS_MAX if self.setup.shards else 1)
        self.stack.enter_context(volume(machine.data, disk_mib))
        machine.group = self.stack.enter_context(container(machine, WITNESS_MIB))
        self.machines.append(machine)
        return machine

    def file_of(self, machine: Machine) -> Path | None:
        """The file that the tools have written for a machine. They choose its name."""
        line = re.compile(rf"\n(bind|machine) = {re.escape(machine.host)}:")
        return next((file for file in self.terminal.directory.glob("server-*.conf")
                     if line.search(file.read_text())), None)

    def join(self, machine: Machine) -> None:
        machine.text = self.file_of(machine).read_text()
        self.run_on(machine, "join", machine.config, stdin=machine.text.encode())

    @property
    def largest_share_mib(self) -> int:
        """A new member needs as much memory as any member of its shard has."""
        return self.setup.memory_mib + (WITNESS_MIB - WITNESS_SHARE_MIB) * self.setup.has_witness

    def fit_memory(self, machine: Machine) -> None:
        """The operator resizes a machine that gains or loses a member."""
        witness_count = len(machine.members) - machine.data_count
        machine.set_memory(machine.data_count * self.largest_share_mib
                           + witness_count * WITNESS_SHARE_MIB if machine.data_count
                           else max(1, witness_count) * WITNESS_MIB)

    def start(self, machine: Machine, directory: Path | None = None,
              may_refuse: bool = False) -> None:
        self.pause(0)
        machine.may_refuse = may_refuse
        self.starter.submit(machine.start, directory=directory or machine.home,
                            environment=machine.variables).result()

    def supervise(self) -> None:
        """Checks promise 1, and records the peaks of memory. No machine starts meanwhile."""
        self.starter.submit(self.check_machines).result()

    def check_machines(self) -> None:
        for machine in self.in_use:
            cause = ""
            if machine.running:
                cause = machine.cause_of_restart()
                machine.measure_peak()
            elif machine.may_refuse and machine.process.returncode > 0:
                machine.expected_end = True
            elif not machine.expected_end:
                cause = machine.cause_of_exit()
            if cause:
                self.timeline.violate(1, f"{machine} {cause}", since=self.timeline.now() - 1)
                self.is_over.set()

    def pause(self, seconds: float) -> None:
        if self.is_over.wait(seconds):
            raise RoundOver()

    @property
    def in_use(self) -> list[Machine]:
        return self.active + [one for one in self.newcomers if one not in self.active]

    def admit_newcomers(self) -> None:
        self.active = self.in_use
        self.newcomers = []

    @property
    def members(self) -> list[Member]:
        return [member for machine in self.in_use for member in machine.members.values()]

    def members_of(self, shard: int) -> list[Member]:
        return [member for member in self.members if member.shard == shard]

    def data_members(self, shard: int = 0) -> list[Member]:
        return [member for member in self.members_of(shard) if member.has_data]

    def listed_members(self, shard: int, asked: Sequence[Member] = ()) -> list[dict[str, Any]]:
        """The leader's rows of `member list`, or none. `asked` replaces the list in admin.conf."""
        cluster = ["--config", self.terminal.directory / "admin.conf", "--cluster",
                   ",".join(one.address for one in asked)] if asked else []
        listed = self.json(*cluster, *self.shard_option(shard), "member", "list", timeout_s=3)
        return listed["members"] if listed.get("answered", 0) == listed.get("leader") else []

    def shard_option(self, shard: int) -> list[str]:
        return ["--shard", str(shard)] if self.setup.shards else []

    def tag_of(self, shard: int) -> str:
        """What a key must end with to belong to a shard, and to stay there through two splits."""
        if not self.slots:
            return ""
        return tag_in(self.slots[shard][:len(self.slots[shard]) // 4])

    def draw_tag(self, shard: int, chance: random.Random) -> str:
        """Like `tag_of`, but a split moves every second tag."""
        return tag_in(self.slots[shard], chance.randrange(1000)) if self.slots else ""

    def add_user(self, name: str, *rules: str) -> None:
        self.passwords[name] = self.json("user", "add", name)["password"]
        self.terminal.run("client", "acl", "setuser", name, *rules)

    def connect(self, member: Member, user: str = "app", is_plain: bool = False) -> resp.Connection:
        """Unless it is plain, the connection serves only the member's own shard."""
        address = member.direct_address if self.slots and not is_plain else member.client_address
        connection = resp.Connection(address, TIMEOUT_S, tls=self.tls)
        with contextlib.ExitStack() as on_failure:
            on_failure.enter_context(connection)
            reply = connection.ask("AUTH", user, self.passwords[user])
            if reply != b"OK":
                raise resp.Closed(reply.decode())
            on_failure.pop_all()
        return connection

    def run(self, *words: Any, timeout_s: int = 10) -> subprocess.CompletedProcess[bytes]:
        """Runs a command on the administrator's machine. It may fail."""
        variables = self.terminal.variables | {"KVAPP_TIMEOUT": f"{timeout_s}s"}
        return self.env.run(*map(str, words), timeout=600, environment=variables)

    def run_on(self, machine: Machine, *words: Any, stdin: bytes = b"") -> None:
        done = self.env.run(*map(str, words), stdin=stdin, timeout=600,
                            environment=machine.variables)
        expect_equal(done.returncode, 0, done)

    def json(self, *words: Any, timeout_s: int = 10) -> dict[str, Any]:
        return json.loads(self.run("client", "--json", *words, timeout_s=timeout_s).stdout or "{}")

    def health(self, timeout_s: int = 10) -> dict[str, Any]:
        """With shards, `problems` has those of all. It is missing if a shard did not respond."""
        health = self.json("health", timeout_s=timeout_s)
        if "shards" in health and all("problems" in shard for shard in health["shards"]):
            health["problems"] = [one for shard in health["shards"] for one in shard["problems"]]
        return health
