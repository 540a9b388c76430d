"""Writes a log in which the quarantine has voided a transaction that the watchdog aborted."""

import contextlib

import resp
from cluster import Cluster
from tap import expect_equal, wait_until

WATCHDOG = ("--watchdog", "300ms")
SLOW = ("ZUNIONSTORE", "voided union", 1, "set")


def write(cluster: Cluster) -> None:
    server = cluster.servers[0]
    server.start(*WATCHDOG)
    cluster.wait_settled()
    with resp.Connection(server.client_address, timeout=60) as connection:
        connection.ask("SADD", "set", *range(2000))
        with contextlib.suppress(resp.Closed):
            connection.pipeline([("MULTI",), ("SET", "voided", 1), *[SLOW] * 1000, ("EXEC",)])

    def accepts_writes() -> bool:
        if not server.running:
            server.start(*WATCHDOG)
        with contextlib.suppress(OSError, resp.Closed, resp.NoAnswer):
            return resp.ask(server.client_address, "SET", "after", 1) == b"OK"
        return False

    wait_until(accepts_writes, 120, "the entry is voided")
    expect_equal(resp.ask(server.client_address, "EXISTS", "voided"), 0, "the voided write")
    with open(server.log_path, "wb"):
        pass  # The reports of these crashes would fail the recording.
