"""
A cluster as users deploy it: the files of `kvapp init`, and for each server a machine with its own
address, home directory, control group and volume. It needs a network namespace of its own.
"""

import concurrent.futures
import contextlib
import json
import os
import re
import shutil
import ssl
import subprocess
import threading
from pathlib import Path
from typing import Any

import resp
from cluster import Environment, Server
from control_group import container, oom_kills, peak_mib
from namespaces import add_address
from small_disk import volume
from timeline import Timeline
from workstation import Terminal

PORT = 8081
ETCD_PORT = 2379
WITNESS_MIB = 64
# Long enough that a busy machine rarely causes an election.
ELECTIONS = ["--election-timeout-min", "600", "--election-timeout-max", "1200"]
TIMEOUT_S = 45  # longer than any timeout of the server
GONE = (resp.Closed, resp.NoAnswer, OSError)
CRASH = re.compile(r"kvapp: (?:bug|watchdog|out of memory).*")


class RoundOver(Exception):
    """A promise has broken in a way that leaves nothing more to test."""


def host_of(number: int) -> str:
    return f"10.77.0.{number}"


class Member(Server):
    def __init__(self, env: Environment, number: int, memory_mib: int, has_data: bool) -> None:
        self.home = Path(env.folder, f"machine{number}")
        self.config = self.home / "kvapp.conf"
        super().__init__(env.binary, number, PORT, env.folder,
                         ["--config", str(self.config), "--http-host", host_of(number)],
                         host_of(number))
        self.data = str(self.home / "data")  # both ./data, and what `data-dir = auto` selects
        self.memory_mib, self.has_data = memory_mib, has_data
        self.group = ""
        self.peak_mib = 0.0
        self.may_refuse = False  # to start, because the operator has made a mistake

    def cause_of_exit(self) -> str:
        if oom_kills(self.group):
            is_saving = os.path.exists(os.path.join(self.data, "snapshot.tmp"))
            return "was killed for lack of memory" + (" in a snapshot" if is_saving else "")
        log = self.log()
        last_line = (CRASH.findall(log) or log.splitlines())[-1]
        return f"exited with status {self.process.returncode}: {last_line}"


class Deployment:
    def __init__(self, env: Environment, timeline: Timeline, stack: contextlib.ExitStack,
                 build: str) -> None:
        self.build = build
        self.env, self.timeline, self.setup, self.stack = env, timeline, timeline.setup, stack
        self.terminal = Terminal(env)
        self.members: list[Member] = []  # A replacement takes the position of the old server.
        self.machines: list[Member] = []  # including those that were replaced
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
        self.terminal.run("init", *addresses, "--etcd-port", str(ETCD_PORT), *ELECTIONS, *options)
        self.tls.load_verify_locations(self.terminal.directory / "certs/ca.pem")
        self.members = [self.install(number, has_data=number < 3 or not self.setup.has_witness)
                        for number in (1, 2, 3)]
        for member in self.members:
            self.start(member)
        self.terminal.wait_for_voters([1, 2, 3])
        self.terminal.run("client", "put", "Planet", "earth")

    def install(self, number: int, has_data: bool) -> Member:
        """Sets up a machine, and copies the server's file to it."""
        memory_mib = self.setup.memory_mib
        member = Member(self.env, number, memory_mib if has_data else WITNESS_MIB, has_data)
        add_address(number, member.host)
        member.home.mkdir()
        self.stack.enter_context(volume(member.data, 256 + 5 * memory_mib))
        member.group = self.stack.enter_context(container(member, member.memory_mib))
        shutil.copy(self.terminal.directory / f"server-{number}.conf", member.config)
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
        for member in self.members:
            if member.running:
                with contextlib.suppress(OSError, KeyError):  # It may be exiting.
                    member.peak_mib = max(member.peak_mib, peak_mib(member))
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
    def data_members(self) -> list[Member]:
        return [member for member in self.members if member.has_data]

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
