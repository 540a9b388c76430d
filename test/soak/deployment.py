"""
A cluster as users deploy it: the files of `kvapp init`, and for each server a machine with its own
address, home directory, control group and volume. It needs a network namespace of its own.

With shards, a machine's service runs one server for each shard. Troubles hit a whole `Member`,
which is the machine, and clients connect to one of its `servers`. All servers of a machine have the
same node id, which is also the machine's `id`. A split puts the new shard on three new machines.
"""

import concurrent.futures
import contextlib
import itertools
import json
import os
import random
import re
import shutil
import signal
import ssl
import subprocess
import threading
import types
from pathlib import Path
from typing import Any

import resp
from cluster import Environment, Server
from control_group import container, oom_kills, peak_mib
from machines import is_alive, process_of, sections_of
from namespaces import add_address
from sharded_cluster import slot_of
from small_disk import volume
from tap import wait_until
from timeline import Timeline
from workstation import WAIT_S, Terminal

PORT = 8081
ETCD_PORT = 2379
WITNESS_MIB = 64
WITNESS_SHARE_MIB = 32  # A service gives the rest of WITNESS_MIB to its data members.
# Long enough that a busy machine rarely causes an election.
ELECTIONS = ["--election-timeout-min", "600", "--election-timeout-max", "1200"]
TIMEOUT_S = 45  # longer than any timeout of the server
GONE = (resp.Closed, resp.NoAnswer, OSError)
CRASH = re.compile(r"kvapp: (?:bug|watchdog|out of memory).*")


class RoundOver(Exception):
    """A promise has broken in a way that leaves nothing more to test."""


def host_of(number: int) -> str:
    return f"10.77.0.{number}"


def tag_in(slots: range, first_number: int = 0) -> str:
    tags = (f"{{{number}}}" for number in itertools.count(first_number))
    return next(tag for tag in tags if slot_of(tag) in slots)


class Member(Server):
    shard = 0

    def __init__(self, env: Environment, number: int, memory_mib: int, has_data: bool,
                 node_id: int = 0) -> None:
        self.home = Path(env.folder, f"machine{number}")
        self.config = self.home / "kvapp.conf"
        super().__init__(env.binary, node_id or number, PORT, env.folder,
                         ["--config", str(self.config), "--http-host", host_of(number)],
                         host_of(number))
        self.data = str(self.home / "data")  # both ./data, and what `data-dir = auto` selects
        self.memory_mib, self.has_data = memory_mib, has_data
        self.group = ""
        self.peak_mib = 0.0
        self.may_refuse = False  # to start, because the operator has made a mistake
        self.servers: dict[int, Any] = {0: self}  # by shard

    def measure_peak(self) -> None:
        with contextlib.suppress(OSError, KeyError):  # It may be exiting.
            self.peak_mib = max(self.peak_mib, sum(map(peak_mib, self.servers.values())))

    def kill_children(self) -> None:
        """Kills the processes that the service has started."""

    def cause_of_restart(self) -> str:
        """Why a process of the running service has exited, or an empty string."""
        return ""

    def cause_of_exit(self) -> str:
        if oom_kills(self.group):
            is_saving = os.path.exists(os.path.join(self.data, "snapshot.tmp"))
            return "was killed for lack of memory" + (" in a snapshot" if is_saving else "")
        log = self.log()
        last_line = (CRASH.findall(log) or log.splitlines())[-1]
        return f"exited with status {self.process.returncode}: {last_line}"


class ShardServer(Server):
    """One process of a machine's service, which starts and restarts it."""

    def __init__(self, machine: Member, shard: int, has_data: bool) -> None:
        super().__init__(machine.binary, machine.id, PORT + shard, str(machine.home), [],
                         machine.host)
        self.machine, self.shard, self.has_data = machine, shard, has_data
        self.data = os.path.join(machine.data, f"shard-{shard}")
        self.process = types.SimpleNamespace(pid=0)  # 0: none has been seen since the last kill

    def find_process(self) -> int:
        """Returns 0 if the server has no process."""
        with contextlib.suppress(IndexError):  # The service has not started one yet.
            if is_alive(pid := process_of(self.machine, self.shard)):
                return pid
        return 0

    def kill(self) -> None:
        pid, self.expected_end = self.find_process(), True
        if pid:
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda: self.find_process() != pid, WAIT_S, "the killed server is gone")


class ShardedMember(Member):
    def __init__(self, env: Environment, number: int, memory_mib: int, file: str) -> None:
        sections = sections_of(file)
        roles = {shard: "witness" not in section for shard, section in sections.items()}
        total_mib = sum(memory_mib if has_data else WITNESS_MIB for has_data in roles.values())
        [node_id] = {int(section["node-id"]) for section in sections.values()}
        super().__init__(env, number, total_mib, has_data=True, node_id=node_id)
        self.processes = [ShardServer(self, shard, has_data) for shard, has_data in roles.items()]
        self.servers = {server.shard: server for server in self.processes}

    def start(self, *more: str, **how: Any) -> None:
        super().start(*more, **how)
        for server in self.processes:
            server.expected_end = True

    def send_to_all(self, number: signal.Signals) -> None:
        """The control group has exactly the processes of this machine's service."""
        for pid in Path(self.group, "cgroup.procs").read_bytes().split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), number)

    def kill_children(self) -> None:
        self.send_to_all(signal.SIGKILL)

    def kill(self) -> None:
        self.expected_end = True
        self.send_to_all(signal.SIGKILL)
        super().kill()
        wait_until(lambda: not Path(self.group, "cgroup.procs").read_bytes(), WAIT_S,
                   "the machine's processes are gone")

    def pause(self) -> None:
        self.send_to_all(signal.SIGSTOP)

    def resume(self) -> None:
        self.send_to_all(signal.SIGCONT)

    def cause_of_restart(self) -> str:
        for server in self.processes:
            known, pid = server.process.pid, server.find_process()
            if pid != known and not (server.expected_end or self.expected_end or self.may_refuse):
                cause = ("for lack of memory" if oom_kills(self.group)
                         else ", ".join(CRASH.findall(self.log())[-1:]))
                return f"has lost the process of shard {server.shard}: {cause}"
            if pid not in (0, known):
                server.process.pid, server.expected_end = pid, False
        return ""


class Deployment:
    def __init__(self, env: Environment, timeline: Timeline, stack: contextlib.ExitStack,
                 build: str) -> None:
        self.build = build
        self.env, self.timeline, self.setup, self.stack = env, timeline, timeline.setup, stack
        self.terminal = Terminal(env)
        self.members: list[Member] = []  # A replacement takes the position of the old server.
        self.newcomers: list[Member] = []  # of a split. They become members after its step.
        self.machines: list[Member] = []  # including those that were replaced
        self.numbers = itertools.count(4)  # for new machines
        self.editing = threading.Lock()  # Only one command at a time edits the servers' files.
        self.slots: list[range] = []  # by shard
        self.impaired: set[int] = set()  # the members whose trouble has not ended, by id
        self.is_over = threading.Event()
        # A server is killed when the thread that started it exits, so one thread starts them all.
        self.starter = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.passwords: dict[str, str] = {}

    def create(self, options: list[str]) -> None:
        addresses = [f"{host_of(number)}:{PORT}" for number in (1, 2, 3)]
        if self.setup.has_witness:
            addresses.insert(2, "--witness")
        if self.setup.shards:
            addresses += ["--shards", str(self.setup.shards)]
        self.terminal.run("init", *addresses, "--etcd-port", str(ETCD_PORT), *ELECTIONS, *options)
        self.tls.load_verify_locations(self.terminal.directory / "certs/ca.pem")
        self.members = [self.install(number, has_data=number < 3 or not self.setup.has_witness)
                        for number in (1, 2, 3)]
        for member in self.members:
            self.start(member)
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

    def file_of(self, number: int) -> Path | None:
        """The file that the tools have written for a machine. They choose its name."""
        return next((file for file in self.terminal.directory.glob("server-*.conf")
                     if f"\nbind = {host_of(number)}:" in file.read_text()), None)

    def install(self, number: int, has_data: bool = True) -> Member:
        """Sets up a machine, and copies the server's file to it."""
        memory_mib = self.setup.memory_mib
        file = self.file_of(number)
        if self.setup.has_witness and len(sections_of(file.read_text())) == 1:
            # A new shard's server needs as much memory as any server of the split shard has.
            memory_mib += WITNESS_MIB - WITNESS_SHARE_MIB
        member = (ShardedMember(self.env, number, memory_mib, file.read_text()) if self.setup.shards
                  else Member(self.env, number, memory_mib if has_data else WITNESS_MIB, has_data))
        add_address(number, member.host)
        member.home.mkdir()
        self.stack.enter_context(volume(member.data, (256 + 5 * memory_mib) * len(member.servers)))
        member.group = self.stack.enter_context(container(member, member.memory_mib))
        shutil.copy(file, member.config)
        self.machines.append(member)
        return member

    def start(self, member: Member, directory: Path | None = None,
              may_refuse: bool = False) -> None:
        self.pause(0)
        member.may_refuse = may_refuse
        self.starter.submit(member.start, directory=directory or member.home,
                            environment={"HOME": str(member.home), "XDG_STATE_HOME": ""}).result()

    def supervise(self) -> None:
        """Checks promise 1, and records the peaks of memory. No server starts meanwhile."""
        self.starter.submit(self.check_members).result()

    def check_members(self) -> None:
        for member in self.in_use:
            if member.running:
                if cause := member.cause_of_restart():
                    self.timeline.violate(1, f"{self.name_of(member)} {cause}",
                                          since=self.timeline.now() - 1)
                    self.is_over.set()
                member.measure_peak()
            elif member.may_refuse and member.process.returncode > 0:
                member.expected_end = True
            elif not member.expected_end:
                self.timeline.violate(1, f"{self.name_of(member)} {member.cause_of_exit()}",
                                      since=self.timeline.now() - 1)
                self.is_over.set()

    def pause(self, seconds: float) -> None:
        if self.is_over.wait(seconds):
            raise RoundOver()

    @staticmethod
    def name_of(member: Member) -> str:
        return f"{'server' if member.has_data else 'witness'} {member.id}"

    @property
    def in_use(self) -> list[Member]:
        return self.members + [one for one in self.newcomers if one not in self.members]

    def admit_newcomers(self) -> None:
        self.members = self.in_use
        self.newcomers = []

    @property
    def servers(self) -> list[Member]:
        return [server for member in self.in_use for server in member.servers.values()]

    def servers_of(self, shard: int) -> list[Member]:
        return [server for server in self.servers if server.shard == shard]

    def data_members(self, shard: int = 0) -> list[Member]:
        return [server for server in self.servers_of(shard) if server.has_data]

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

    def connect(self, member: Member, user: str = "app") -> resp.Connection:
        connection = resp.Connection(member.client_address, TIMEOUT_S, tls=self.tls)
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

    def json(self, *words: Any, timeout_s: int = 10) -> dict[str, Any]:
        return json.loads(self.run("client", "--json", *words, timeout_s=timeout_s).stdout or "{}")

    def health(self, timeout_s: int = 10) -> dict[str, Any]:
        """With shards, `problems` has those of all. It is missing if a shard did not respond."""
        health = self.json("health", timeout_s=timeout_s)
        if "shards" in health and all("problems" in shard for shard in health["shards"]):
            health["problems"] = [one for shard in health["shards"] for one in shard["problems"]]
        return health
