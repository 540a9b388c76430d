"""Room for a shard: splits of full shards and onto small machines, and machines that return."""

import contextlib
import json
import os
import random
import re
import struct
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import small_disk
from cluster import SMALL_SEGMENTS, Cluster, Environment
from control_group import container
from machines import Machines
from sharded_cluster import Shards
from split_load import expect_stored, fill, fill_to_limit
from tap import case, expect, expect_equal, release_of, run, wait_until

WAIT_S = 40
MACHINE_MIB = 160
VALUE = os.urandom(50 * 1000)


# ---- splits ----

def add_texts(shards: Shards, count: int) -> None:
    """The index is several times as large as the keys."""
    shards.ask(0, "FT.CREATE", "idx", "SCHEMA", "text", "TEXT")
    with shards.connect(0) as connection:
        connection.pipeline([("HSET", f"doc{number}", "text",
                              " ".join(f"{random.getrandbits(30):x}" for _ in range(100)))
                             for number in range(count)])


def add_vectors(shards: Shards, count: int) -> None:
    """The graph is many times as large as the keys."""
    shards.ask(0, "FT.CREATE", "idx", "SCHEMA", "v", "VECTOR", "HNSW", 10, "TYPE", "FLOAT32",
               "DIM", 2, "DISTANCE_METRIC", "L2", "M", 512, "EF_CONSTRUCTION", 4)
    with shards.connect(0) as connection:
        connection.pipeline([("HSET", f"doc{number}", "v", struct.pack("<2f", *divmod(number, 80)))
                             for number in range(count)])


def count_documents(shards: Shards) -> Any:
    return shards.ask(0, "FT.SEARCH", "idx", "*", "LIMIT", 0, 0)


def used_mib(shards: Shards, field: str) -> int:
    lines = shards.ask(0, "INFO", "memory").decode().split()
    return next(int(line.split(":")[1]) for line in lines if line.startswith(field + ":")) >> 20


def check_split_waits_for_index(env: Environment, add: Callable[[Shards, int], None],
                                count: int) -> None:
    env.binary = release_of(env)
    shards = Shards(env, 0).start()
    add(shards, count)
    expect_equal(count_documents(shards), [count], "the documents")
    keys, index = (used_mib(shards, "used_memory_" + name) for name in ("dataset", "indexes"))
    expect(index >= 20, "the index is too small for this test", index)
    child = shards.new_servers(0)
    shards.begin_split(0, child)
    child.servers[0].start("--memory-max", f"{keys + 20}M")

    def problem() -> str:
        listed = json.loads(shards.run("--json", "shard", "list").stdout)["shards"]
        expect(listed[0]["split"], "the slots have moved")
        return listed[0]["split"]["problem"] or ""

    wait_until(lambda: "keys and indexes" in problem(), WAIT_S, "the split says why it waits")
    child.servers[0].terminate()
    child.servers[0].start("--memory-max", f"{keys + index + 32}M")
    shards.finish_split(child)
    wait_until(lambda: count_documents(shards) == [count], WAIT_S, "a search finds all documents")


@case(timeout=120)
def a_split_waits_for_room_for_a_text_index(env: Environment) -> None:
    check_split_waits_for_index(env, add_texts, 2500)


@case(timeout=120)
def a_split_waits_for_room_for_a_vector_index(env: Environment) -> None:
    check_split_waits_for_index(env, add_vectors, 6000)


def put_in_containers(env: Environment, cluster: Cluster) -> Cluster:
    for server in cluster.servers:
        env.after_servers.enter_context(container(server, 96))
    return cluster


def expect_relief(shards: Shards, keys: list[str]) -> None:
    """Both shards accept a good part of what has filled their parent."""
    more = [f"more{index}" for index in range(len(keys) // 4)]
    missing = set(more)

    def accept_all() -> bool:
        missing.difference_update(fill(shards, sorted(missing)[:20], VALUE))
        return not missing

    wait_until(accept_all, WAIT_S, "the shards accept more keys")
    expect_stored(shards, keys + more, VALUE)


@case(timeout=180)
def full_memory_with_an_index_and_functions_is_split_onto_identical_machines(
        env: Environment) -> None:
    env.binary = release_of(env)
    shards = Shards(env, 0, witness=True)
    put_in_containers(env, shards.clusters[0])
    shards.start()
    add_texts(shards, 1500)
    shards.ask(0, "FUNCTION", "LOAD", "#!lua name=big\nlocal text = '" + "x" * 500000 +
               "'\nredis.register_function('size', function() return #text end)")
    keys = fill_to_limit(shards, VALUE)
    shards.split(0, child=put_in_containers(env, shards.new_servers(0)))
    expect_relief(shards, keys)
    expect_equal(count_documents(shards), [1500], "the documents")
    expect_equal(shards.ask(1, "FCALL", "size", 1, shards.key_of(1)), 500000, "the function")


@case(timeout=180)
def a_full_cache_is_split_onto_identical_machines(env: Environment) -> None:
    env.binary = release_of(env)
    shards = Shards(env, 0, witness=True)
    put_in_containers(env, shards.clusters[0])
    shards.start().ask(0, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    fill(shards, (f"old{index}" for index in range(2500)), VALUE)
    before = shards.ask(0, "DBSIZE")
    expect(before < 2000, "the cache is not full", before)
    shards.split(0, child=put_in_containers(env, shards.new_servers(0)))
    fill(shards, (f"new{index}" for index in range(2500)), VALUE)
    after = shards.ask(0, "DBSIZE") + shards.ask(1, "DBSIZE")
    expect(after > 1.5 * before, "the cache has not grown", before, after)


@contextlib.contextmanager
def on_small_disks(env: Environment, **layout: Any) -> Iterator[tuple[Shards, Cluster]]:
    """Yields a running cluster, and the servers for its split."""
    shards = Shards(env, 0, arguments=SMALL_SEGMENTS, **layout)
    child = shards.new_servers(0)
    with small_disk.small_disks(shards.clusters[0]), small_disk.small_disks(child):
        yield shards.start(), child


def fill_disks(shards: Shards) -> list[str]:
    """Writes until every key is refused for a while. Returns the accepted ones."""
    keys: list[str] = []
    accepted = time.monotonic()
    while time.monotonic() < accepted + 3:
        key = f"key{len(keys)}"
        if shards.ask(0, "SET", key, VALUE) == b"OK":
            keys.append(key)
            accepted = time.monotonic()
        else:
            time.sleep(0.1)
    return keys


def check_split_of_full_disks(env: Environment, **layout: Any) -> None:
    with on_small_disks(env, **layout) as (shards, child):
        keys = fill_disks(shards)
        expect("disk_full" in shards.run("health").stdout.decode(), "the disks are not full")
        shards.split(0, child=child)
        expect_relief(shards, keys)


@case(timeout=180)
def full_disks_are_split_onto_identical_ones(env: Environment) -> None:
    check_split_of_full_disks(env, size=3)


@case(timeout=180)
def full_disks_with_a_witness_are_split_onto_identical_ones(env: Environment) -> None:
    check_split_of_full_disks(env, witness=True)


@case(timeout=180)
def the_full_disk_of_a_single_server_is_split_onto_an_identical_one(env: Environment) -> None:
    check_split_of_full_disks(env, size=1)


@case(timeout=180)
def disks_that_another_program_has_filled_do_not_stop_a_split(env: Environment) -> None:
    with on_small_disks(env, size=3) as (shards, child):
        keys = fill(shards, (f"old{index}" for index in range(200)), VALUE)
        for server in shards.servers:
            small_disk.fill(server)
        keys += fill_disks(shards)
        shards.split(0, child=child)
        expect_relief(shards, keys)


# ---- machines that return ----

class SharedMachines:
    """Two full shards with witnesses on three identical machines. The machine `shared` has a data
    member of both, so each has about half as much memory as the other data member of its shard."""

    def __init__(self, env: Environment, policy: str) -> None:
        env.binary = release_of(env)
        self.env, self.machines, self.count = env, Machines(env, 2), 0
        hosts = [self.machines.host(number) for number in (1, 2, 3)]
        self.machines.create(*hosts[:2], "--witness", hosts[2])
        for number in 1, 2, 3:
            self.add_machine(number)
        self.client("shard", "assemble")
        self.client("config", "set", "maxmemory-policy", policy)
        for shard in 0, 1:
            self.await_redundancy(shard)
        first, second = ({number for number, one in self.members(shard).items()
                          if not one.get("witness")} for shard in (0, 1))
        self.shared, self.other = (first & second).pop(), (first - second).pop()
        self.full_size = self.write(60)
        expect(self.full_size < 120, "the shard is not full", self.full_size)

    def add_machine(self, number: int, mib: int = MACHINE_MIB) -> None:
        machine = self.machines.machine(number)
        self.env.after_servers.enter_context(container(machine, mib))
        self.machines.boot(machine)

    def client(self, *words: str) -> str:
        return str(self.machines.run("client", *words))

    def members(self, shard: int) -> dict[int, Any]:
        """By the numbers of their machines."""
        return {int(one["address"].split(":")[0].split(".")[3]): one
                for one in self.machines.members(shard)["members"]}

    def ask(self, *words: str, script: str = "") -> str:
        """Asks shard 0, and ignores errors."""
        done = self.env.run("client", "--shard", "0", *words, stdin=script, timeout=WAIT_S,
                            environment=self.machines.variables)
        return str((done.stdout + done.stderr).decode())

    def write(self, mib: int) -> int:
        """Tries to add so much to shard 0. Returns its number of keys."""
        first, self.count = self.count, self.count + 2 * mib
        tag = self.machines.key_of(0)
        self.ask(script="".join(f"setrange {{{tag}}}{number} 500000 x\n"
                                for number in range(first, self.count)))
        return int(self.client("--shard", "0", "dbsize").split()[-1])

    def lose_shared_machine(self) -> None:
        self.machines.servers[self.shared].kill()

    def fill_survivor(self) -> int:
        """Writes for as long as it takes the leader to disregard the missing member."""
        self.write(1)
        time.sleep(11)
        return self.write(60)

    def replace_shared_machine(self) -> None:
        for shard in "0", "1":
            old = self.members(int(shard))[self.shared]["id"]
            self.client("--shard", shard, "member", "replace", str(old), self.machines.host(4))

    def await_redundancy(self, shard: int) -> None:
        self.machines.await_voters(shard, sorted(one["id"] for one in self.members(shard).values()))

    def expect_takeover(self) -> None:
        """The shard survives the loss of its larger member."""
        self.await_redundancy(0)
        wait_until(lambda: not re.search("too_small|starting|member_|to apply", self.ask("health")),
                   WAIT_S, "the member catches up")
        self.machines.servers[self.other].kill()
        self.client("--shard", "0", "del", self.machines.key_of(0))
        size = self.write(0)
        expect(size > 0.7 * self.full_size, "too few keys are left", size, self.full_size)


@case(timeout=240)
def a_rebooted_machine_catches_up_with_a_cache_that_has_grown(env: Environment) -> None:
    cluster = SharedMachines(env, "allkeys-lru")
    cluster.lose_shared_machine()
    expect(cluster.fill_survivor() > 1.5 * cluster.full_size, "the dead machine limits the cache")
    cluster.machines.boot(cluster.machines.servers[cluster.shared])
    cluster.expect_takeover()


@case(timeout=240)
def a_cache_makes_room_for_an_identical_machine_but_not_for_a_small_one(env: Environment) -> None:
    cluster = SharedMachines(env, "allkeys-lru")
    cluster.lose_shared_machine()
    cluster.replace_shared_machine()
    size = cluster.fill_survivor()
    expect(size > 1.5 * cluster.full_size, "the dead machine limits the cache", size)
    cluster.add_machine(4, MACHINE_MIB // 2)
    wait_until(lambda: "too_small" in cluster.ask("health"), WAIT_S, "the small machine says so")
    time.sleep(2)
    expect(cluster.write(5) > 0.9 * size, "the cache has shrunk for a small machine")
    expect(not cluster.members(0)[4]["voter"], "the small machine votes")
    cluster.machines.servers[4].kill()
    cluster.machines.servers[4].binary = env.binary
    env.after_servers.enter_context(container(cluster.machines.servers[4], MACHINE_MIB))
    cluster.machines.boot(cluster.machines.servers[4])
    cluster.expect_takeover()


@case(timeout=240)
def a_store_does_not_outgrow_a_machine_that_is_away_or_being_replaced(env: Environment) -> None:
    cluster = SharedMachines(env, "noeviction")
    cluster.machines.servers[cluster.shared].kill()
    cluster.machines.servers[cluster.other].terminate()
    cluster.machines.boot(cluster.machines.servers[cluster.other])
    expect(cluster.write(60) < 1.1 * cluster.full_size, "the store has outgrown the member")
    expect("is missing" in cluster.ask("health"), "health does not name the cause")
    cluster.replace_shared_machine()
    expect(cluster.write(60) < 1.1 * cluster.full_size, "the store has outgrown the successor")
    cluster.add_machine(4)
    cluster.expect_takeover()


@case(timeout=240)
def a_store_grows_once_its_dead_member_is_removed(env: Environment) -> None:
    cluster = SharedMachines(env, "noeviction")
    cluster.machines.servers[cluster.shared].kill()
    dead = cluster.members(0)[cluster.shared]["id"]
    cluster.client("--shard", "0", "member", "remove", str(dead), "--force")
    wait_until(lambda: cluster.write(10) > 1.5 * cluster.full_size, WAIT_S, "the store grows")


if __name__ == "__main__":
    run()
