"""Helpers for tests that run kvapp_planted (planted_bugs.c)."""

import contextlib
import os
import re
import signal
import threading
import time
import urllib.request
from typing import Any
from collections.abc import Callable, Iterator, Sequence

import resp
from cluster import Cluster, Environment, Server
from tap import expect_equal, wait_until

RESTART_S = 1.0
RESUME_S = 15.0  # after a crash


def planted(env: Environment) -> str:
    return os.path.join(os.path.dirname(env.binary), "test/cluster/quarantine/kvapp_planted")


class Supervisor:
    """Restarts servers that crash, and counts their deaths."""

    def __init__(self, cluster: Cluster, prepare: Callable[[Server], None]) -> None:
        self.cluster, self.prepare = cluster, prepare
        self.deaths = {server.id: 0 for server in cluster.servers}
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.supervise, args=(server,), daemon=True)
                        for server in cluster.servers]

    def supervise(self, server: Server) -> None:
        while not self.stopping.wait(0.02):
            # A sanitizer turns a segmentation fault into an exit status.
            if not server.running and not server.expected_end and (
                    server.process.returncode < 0 or "AddressSanitizer" in server.log()):
                self.deaths[server.id] += 1
                time.sleep(RESTART_S)
                server.start()
                self.prepare(server)

    def expect_no_more_deaths(self, deaths: dict[int, int]) -> None:
        time.sleep(0.3)
        expect_equal(self.deaths, deaths, "deaths")


@contextlib.contextmanager
def supervised(cluster: Cluster,
               prepare: Callable[[Server], None] = lambda _: None) -> Iterator[Supervisor]:
    supervisor = Supervisor(cluster, prepare)
    for server in cluster.servers:
        prepare(server)
    for thread in supervisor.threads:
        thread.start()
    try:
        yield supervisor
        cluster.stop()  # before the threads end, whose children die with them
        expect_equal([server.process.returncode for server in cluster.servers
                      if server.process.returncode not in (0, -signal.SIGKILL)], [], "exit status")
    finally:
        supervisor.stopping.set()
        for thread in supervisor.threads:
            thread.join()
    for server in cluster.servers:
        forget_planted_reports(server)


def forget_planted_reports(server: Server) -> None:
    """Any other report of a bug still fails the case."""
    log = re.sub(r"kvapp: bug: \S*planted_bugs\.c.*|.*AddressSanitizer:? ?(SEGV|DEADLY|can not).*"
                 r"|.*planted_bugs\.c.*runtime error.*", "(planted)", server.log())
    with open(server.log_path, "w", encoding="utf-8") as file:
        file.write(log)


def attempt(server: Server, *requests: Sequence[Any], timeout: float = 5) -> list[Any] | None:
    """Returns the replies, or None if the connection breaks or stays silent."""
    try:
        with resp.Connection(server.client_address, timeout=timeout) as redis:
            return redis.pipeline(requests)
    except (OSError, resp.Closed, resp.NoAnswer):
        return None


def wait_for_writes(servers: Sequence[Server], timeout: float = RESUME_S) -> None:
    wait_until(lambda: all(attempt(server, ("SET", "probe", "1"), timeout=1) == [b"OK"]
                           for server in servers), timeout, "writes resume")


def health(env: Environment, cluster: Cluster) -> str:
    return env.client(cluster, "health").stdout.decode()


def metric(server: Server, name: str) -> int:
    with urllib.request.urlopen("http://%s/metrics" % server.http_address, timeout=10) as page:
        return int(re.search(r"^%s (\d+)" % re.escape(name), page.read().decode(), re.M).group(1))


def is_held(server: Server) -> bool:
    try:
        return metric(server, "kvapp_quarantine_held_index") != 0
    except OSError:
        return False


def poison(kind: str) -> tuple[str, ...]:
    return ("HSET", "victim", "field", "execute:" + kind)


def copy_snapshot_to(witness: Server, cluster: Cluster) -> None:
    """Needs --snapshot-bytes 64K. The leader takes one snapshot. If that is its first, all servers
    keep their whole log."""
    leader = cluster.wait_leader()
    before = witness.snapshots()
    attempt(leader, ("DEL", "x" * 35000, "y" * 35000))
    attempt(leader, ("BGSAVE",))
    wait_until(lambda: witness.snapshots()[-1:] > before[-1:], 30, "the witness has a copy")
