"""
Tells what servers are doing, from the kernel's accounting. The checks use it instead of a clock,
because a busy machine slows everything down, but does not make a server compute more.
"""

import contextlib
import glob
import re
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from cluster import Server

# A server that only answers small requests sleeps long before it has used this much CPU time.
BURST_S = 0.003


class Usage(NamedTuple):
    """Of the main thread, which executes all requests."""
    cpu_s: float = 0
    sleeps: int = 0
    is_runnable: bool = False


def usage_of(server: Server) -> Usage:
    directory = Path(f"/proc/{server.process.pid}")
    try:
        status = (directory / "status").read_bytes()
        cpu_ns = int((directory / "schedstat").read_bytes().split()[0])
    except OSError:
        return Usage()
    sleeps = re.search(rb"\nvoluntary_ctxt_switches:\s*(\d+)", status)
    return Usage(cpu_ns / 1e9, int(sleeps[1]), b"State:\tR" in status)


def waits_for_disk(server: Server) -> bool:
    for path in glob.glob(f"/proc/{server.process.pid}/task/*/stat"):
        with contextlib.suppress(OSError):
            if b") D " in Path(path).read_bytes():
                return True
    return False


class Tick(NamedTuple):
    busy: dict[int, float]  # the servers that were computing, by id, with their CPU time
    waits_for_disk: bool  # any server

    @property
    def is_idle(self) -> bool:
        return not self.busy and not self.waits_for_disk


class Meter:
    def __init__(self, servers: Sequence[Server]) -> None:
        self.usages = {server: usage_of(server) for server in servers}

    def tick(self) -> Tick:
        """What the servers have done since the last call."""
        busy = {}
        for server, before in self.usages.items():
            now = self.usages[server] = usage_of(server)
            cpu_s, sleeps = now.cpu_s - before.cpu_s, now.sleeps - before.sleeps
            if cpu_s > BURST_S * sleeps >= 0 or sleeps == 0 and now.is_runnable:
                busy[server.id] = cpu_s
        return Tick(busy, any(map(waits_for_disk, self.usages)))
