"""
A machine has its own address, home directory, control group and volume, and runs one service. That
service runs a process for each of its members. Troubles hit a machine, and clients connect to a
member.

Both have the machine's number as their `id`, by which the timeline knows them. After a split or a
move, a member's node id differs from that.
"""

import contextlib
import os
import re
import shutil
import signal
import types
from pathlib import Path
from typing import Any

from cluster import Environment, Server
from control_group import oom_kills, peak_mib, set_limit
from tap import wait_until
from workstation import WAIT_S

PORT = 8081
CRASH = re.compile(r"kvapp: (?:bug|watchdog|out of memory).*")
MISSED_ROTATION = "the CA was rotated while this machine was away"


def host_of(number: int) -> str:
    return f"10.77.0.{number}"


class Member(Server):
    """One process of a machine's service, which starts and restarts it."""

    def __init__(self, machine: Machine, shard: int, has_data: bool, port: int) -> None:
        super().__init__(machine.binary, machine.id, port, str(machine.home), [], machine.host)
        self.machine, self.shard, self.has_data = machine, shard, has_data
        self.node_id = 0  # until the cluster has listed it
        self.process = types.SimpleNamespace(pid=0, returncode=0)  # the last one that was seen
        self.missed_rotations = 0
        self.is_leaving = False  # The operator has asked for its removal.

    @property
    def directory(self) -> Path:
        is_at_top = self.shard == 0 and "[shard " not in self.machine.text
        return Path(self.machine.data, "" if is_at_top else f"shard-{self.shard}")

    @property
    def is_stored(self) -> bool:
        return (self.directory / "IDENTITY").exists()

    def find_process(self) -> int:
        """Returns 0 if the member has no process."""
        return self.machine.children().get(f"kvapp-shard-{self.shard}", 0)

    def kill(self) -> None:
        pid, self.expected_end = self.find_process(), True
        if pid:
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda: self.find_process() != pid, WAIT_S, "the killed server is gone")

    def has_ended_unexpectedly(self) -> bool:
        known, pid = self.process.pid, self.find_process()
        if pid != known and not (self.expected_end or self.is_leaving):
            missed = self.machine.log().count(MISSED_ROTATION)
            if missed == self.missed_rotations:
                return True
            self.missed_rotations, self.expected_end = missed, True
        if pid not in (0, known):
            self.process.pid, self.expected_end = pid, False
        return False


class Machine(Server):
    def __init__(self, env: Environment, number: int) -> None:
        self.home = Path(env.folder, f"machine{number}")
        self.config = self.home / "kvapp.conf"
        super().__init__(env.binary, number, PORT, env.folder,
                         ["--config", str(self.config), "--http-host", host_of(number)],
                         host_of(number))
        self.data = str(self.home / "data")  # both ./data, and what `data-dir = auto` selects
        self.variables = {"HOME": str(self.home), "XDG_STATE_HOME": ""}
        self.text = ""  # of the file that the operator has installed
        self.old_state = b""  # the first description that it was seen to have saved
        self.group = ""
        self.memory_mib = 0
        self.largest_mib = 0  # of its limits so far
        self.peak_mib = 0.0
        self.may_refuse = False  # to start, because the operator has made a mistake
        # By shard. Other threads read it, so each change makes a new dict.
        self.members: dict[int, Member] = {}
        self.former_members: list[Member] = []

    def __str__(self) -> str:
        return f"machine {self.id}"

    @property
    def state(self) -> Path:
        return self.home / "kvapp.conf.state"

    @property
    def data_count(self) -> int:
        return sum(member.has_data for member in self.members.values())

    def add_member(self, shard: int, has_data: bool, port: int = 0) -> Member:
        member = Member(self, shard, has_data, port or PORT + shard)
        self.members = self.members | {shard: member}
        return member

    def drop_member(self, shard: int) -> None:
        self.former_members.append(self.members[shard])
        self.members = {other: one for other, one in self.members.items() if other != shard}

    def keep_old_state(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            self.old_state = self.old_state or self.state.read_bytes()

    def empty_disk(self) -> None:
        for path in Path(self.data).iterdir():  # The directory itself is a mount point.
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()

    def set_memory(self, mib: int) -> None:
        set_limit(self.group, mib)
        self.memory_mib, self.largest_mib = mib, max(mib, self.largest_mib)

    def start(self, *more: str, **how: Any) -> None:
        super().start(*more, **how)
        for member in self.members.values():
            member.expected_end = True

    def send_to_all(self, number: signal.Signals) -> None:
        """The control group has exactly the processes of this machine's service."""
        for pid in Path(self.group, "cgroup.procs").read_bytes().split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), number)

    def kill(self) -> None:
        super().kill()
        wait_until(lambda: not Path(self.group, "cgroup.procs").read_bytes(), WAIT_S,
                   "the machine's processes are gone")

    def measure_peak(self) -> None:
        with contextlib.suppress(OSError, KeyError):  # It may be exiting.
            self.peak_mib = max(self.peak_mib, sum(map(peak_mib, self.members.values())))

    def cause_of_restart(self) -> str:
        """Why a process of the running service has exited, or an empty string."""
        for member in self.members.values():
            if member.has_ended_unexpectedly() and not (self.expected_end or self.may_refuse):
                return f"has lost the process of shard {member.shard}: {self.cause_of_end()}"
        return ""

    def cause_of_end(self) -> str:
        if oom_kills(self.group):
            is_saving = any(Path(self.data).rglob("snapshot.tmp"))
            return "killed for lack of memory" + (" in a snapshot" if is_saving else "")
        log = self.log()
        return str((CRASH.findall(log) or log.splitlines())[-1])

    def cause_of_exit(self) -> str:
        return f"exited with status {self.process.returncode}: {self.cause_of_end()}"
