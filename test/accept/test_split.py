"""
A full cluster is split under load, while a server is killed at one step after the other, and then
stores 1.5 times as much. Also measures how long a split pauses writes.

Real processes cannot be stopped at an exact step, so each kill follows the first sign of its step
as closely as possible. The simulator covers the exact moments.
"""

import os
import re
import statistics
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "lib"), str(TESTS / "compat")]

import released
import resp
from cluster import Cluster, Environment, Server
from sharded_cluster import Shards
from split_load import Load, expect_stored, fill, fill_to_limit
from tap import case, expect, expect_equal, release_of, run, wait_until

LIMIT = "56mb"
VALUE = os.urandom(2000)
PATIENCE_S = 60
FROZEN = 2  # the phase in the reply to KV.SHARDS
PAUSE_S_MAX = 0.05
PAUSE_RUNS = 5


# ---- the decisive case ----

def has_logged(server: Server, pattern: str) -> bool:
    return bool(re.search(pattern, Path(server.log_path).read_text("utf-8", "replace")))


def is_frozen(parent: resp.Connection) -> bool:
    report = parent.ask("KV.SHARDS")
    return isinstance(report, list) and report[7] >= FROZEN


# Whether a step has begun, given the parent's leader, a connection to it, and the first new server.
STEPS: dict[str, Callable[[Server, resp.Connection, Server], bool]] = {
    "add": lambda leader, _, new: has_logged(leader, "learners 101"),
    "copy": lambda leader, _, new: has_logged(new, "follows leader"),
    "freeze": lambda leader, connection, new: is_frozen(connection),
    "release": lambda leader, _, new: has_logged(leader, "handing slots to shard"),
    "cut": lambda leader, _, new: has_logged(new, "the split is committed"),
    "own": lambda leader, _, new: has_logged(new, "serving as shard 1"),
    "sweep": lambda leader, connection, new: connection.ask("KV.SHARDS")[6:8] == [1, 0],
}


def split_and_kill(shards: Shards, child: Cluster, step: str, kills_leader: bool) -> None:
    leader, new = shards.await_leader(0), child.servers[0]
    if step == "add":
        child.start(wait=False)
    shards.begin_split(0, child)
    with shards.connect(0) as connection:
        if step != "add":
            child.start(wait=False)
        deadline = time.monotonic() + PATIENCE_S
        while not STEPS[step](leader, connection, new):
            expect(time.monotonic() < deadline, "the split has not reached", step)
            time.sleep(0.0005)
    victim = leader if kills_leader else new
    victim.kill()
    time.sleep(1)  # longer than an election
    victim.start()
    shards.finish_split(child, PATIENCE_S)


def grow_despite_a_crash(env: Environment, step: str, kills_leader: bool) -> None:
    shards = Shards(env, 0, witness=True).start()
    shards.ask(0, "CONFIG", "SET", "maxmemory", LIMIT)
    keys = fill_to_limit(shards, VALUE)
    old_limit = len(keys)
    expect(old_limit > 1000, "the limit is too low", old_limit)
    spare = old_limit // 5  # for the load, and for the buffers that send the data
    expect_equal(shards.ask(0, "DEL", *keys[-spare:]), spare)
    del keys[-spare:]
    load = Load(shards, 0.01)
    load.advance()
    split_and_kill(shards, shards.new_servers(0), step, kills_leader)
    more = [f"more{index}" for index in range(old_limit * 3 // 2 - len(keys))]
    load.check(allows_errors=True)
    expect_equal(len(fill(shards, more, VALUE)), len(more), "the keys that both shards accept")
    expect_stored(shards, keys + more, VALUE)
    for cluster in shards.clusters:
        cluster.wait_equal(PATIENCE_S)
    refused = [error for error in load.errors if "OOM" in error]
    print(f"# {old_limit} keys before, {len(keys + more)} after; {len(load.latencies)} writes, "
          f"{len(refused)} refused for memory, {len(load.errors) - len(refused)} other errors")
    expect(len(refused) < len(load.latencies) / 10, "the load had too little room")


def add_crash_case(step: str, kills_leader: bool) -> None:
    def one(env: Environment) -> None:
        grow_despite_a_crash(env, step, kills_leader)
    victim = "leader" if kills_leader else "first_new_server"
    one.__name__ = f"a_full_cluster_grows_although_the_{victim}_is_killed_at_{step}"
    case(timeout=240)(one)


for name in STEPS:
    add_crash_case(name, True)
    add_crash_case(name, False)


# ---- the pause ----

class Probe(threading.Thread):
    """Writes a key that moves, without a break, until the new shard has accepted a write."""

    def __init__(self, address: str) -> None:
        super().__init__(daemon=True)
        self.address = address
        self.times: list[float] = []

    def run(self) -> None:
        with resp.Connection(self.address) as connection:
            while not isinstance(reply := connection.ask("INCR", "a"), resp.Error):
                self.times.append(time.monotonic())
        if isinstance(resp.ask(reply.split()[2].decode(), "INCR", "a"), int):
            self.times.append(time.monotonic())
        else:
            self.times.clear()


def measure_pause(env: Environment, key_count: int) -> float:
    """Returns the time between the parent's last write of a moved key, and the child's first."""
    shards = Shards(env, 0, 3).start().open_direct_port()
    fill(shards, (f"key{index}" for index in range(key_count)), VALUE[:100])
    child = shards.new_servers(0)
    shards.begin_split(0, child)
    probe = Probe(shards.await_leader(0).direct_address)
    probe.start()
    child.start(wait=False)
    probe.join(PATIENCE_S * 5)
    expect(not probe.is_alive() and probe.times, "the new shard has not accepted the write")
    shards.finish_split(child, PATIENCE_S)
    for cluster in shards.clusters:
        cluster.stop()
    return probe.times[-1] - probe.times[-2]


@case(timeout=1800, alone=True)
def the_pause_is_short_and_does_not_grow_with_the_data(env: Environment) -> None:
    env.binary = release_of(env)
    medians = []
    for key_count in 50000, 500000:
        pauses = sorted(measure_pause(env, key_count) for _ in range(PAUSE_RUNS))
        medians.append(statistics.median(pauses))
        print(f"# {key_count} keys: pauses of {[round(1000 * one, 1) for one in pauses]} ms")
    expect(max(medians) < PAUSE_S_MAX, "the median pause is too long", medians)
    expect(medians[1] < 2 * medians[0] + 0.005, "the pause grows with the data", medians)


# ---- an old cluster ----

@case(timeout=1800)
def a_cluster_of_the_last_release_upgrades_and_splits(env: Environment) -> None:
    old_binary = released.binary_of(released.LAST)
    shards = Shards(env, 0, 3, ["--snapshot-entries", "300"])
    for server in shards.servers:
        server.binary = old_binary
    shards.start()
    keys = fill(shards, (f"key{index}" for index in range(3000)), VALUE)
    shards.succeed("snapshot", "compact")
    load = Load(shards, is_plain=True)  # The last release has no direct port.
    child = shards.new_servers(0)
    for server in shards.servers:
        load.advance()
        server.terminate()
        server.binary = env.binary
        server.start()
        wait_until(server.status, PATIENCE_S, "the server has restarted")
    wait_until(lambda: shards.run("upgrade", "finish").returncode == 0, PATIENCE_S, "the upgrade")
    shards.split(0, child=child)
    load.check(allows_errors=True)
    expect_stored(shards, keys, VALUE)


if __name__ == "__main__":
    run()
