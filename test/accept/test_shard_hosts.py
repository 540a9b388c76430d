"""
Three hosts, each a control group, run three shards with witnesses, as `kvapp init` sets them up.
They hold 1.4 times what one host can. One host is destroyed under load, and then the data is
backed up, restored on three new hosts, and compared.
"""

import hashlib
import itertools
import math
import os
import re
import shutil
import signal
import ssl
import sys
import threading
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import resp
from cluster import CLIENT_OFFSET, Environment, Server
from control_group import container, in_containers, oom_kills
from machines import Machines
from sharded_cluster import SLOTS, slot_of
from tap import case, expect, expect_equal, release_of, run, wait_until

HOST_MIB = 1536
SHARDS = 3
FACTOR = 1.4
VALUE_BYTES = 4000
BATCH = 200
PAUSE_LIMIT_S = 2.0
ATTEMPT_S = 0.25  # after which a writer tries the next server
PATIENCE_S = 300


def value_of(key: str) -> bytes:
    return hashlib.shake_128(key.encode()).digest(VALUE_BYTES if key.startswith("key") else 20)


def batches(keys: Iterable[str]) -> Iterator[list[str]]:
    rest = iter(keys)
    return iter(lambda: list(itertools.islice(rest, BATCH)), [])


def of_shard(keys: Iterable[str], shard: int) -> Iterator[str]:
    return (key for key in keys if slot_of(key) * SHARDS // SLOTS == shard)


def capacity_of_one_host(env: Environment) -> int:
    """Returns the number of keys that a server without shards accepts."""
    server = in_containers(env, HOST_MIB, size=1).servers[0]
    with resp.Connection(server.client_address, timeout=PATIENCE_S) as connection:
        for batch in batches(f"key{i}" for i in itertools.count()):
            if any(map(resp.is_oom, connection.pipeline([("SET", k, value_of(k)) for k in batch]))):
                break
        count: int = connection.ask("DBSIZE")
    server.destroy()
    return count


class Hosts(Machines):
    def __init__(self, env: Environment) -> None:
        super().__init__(env, SHARDS)
        self.groups: list[str] = []

    def initialize(self, numbers: list[int], *options: str) -> None:
        first, second, third = map(self.host, numbers)
        self.run("init", *options, first, second, "--witness", third)

    def start_all(self, numbers: list[int]) -> None:
        for machine in map(self.machine, numbers):
            self.groups.append(self.env.after_servers.enter_context(container(machine, HOST_MIB)))
            machine.start(environment=self.variables)
        self.run("client", "shard", "assemble", KVAPP_TIMEOUT=f"{PATIENCE_S}s")
        wait_until(lambda: {self.members(i)["leader"] for i in range(SHARDS)} == set(numbers),
                   PATIENCE_S, "each host leads one shard")

    def connect(self, number: int, shard: int, timeout: float) -> resp.Connection:
        text = self.text("admin.conf")
        authority = text[text.index("-----BEGIN"):text.index("-----END")]
        trust = ssl.create_default_context(cadata=authority + "-----END CERTIFICATE-----\n")
        connection = resp.Connection(f"{self.host(number)}:{8080 + CLIENT_OFFSET + shard}",
                                     timeout=timeout, tls=trust)
        connection.send(resp.encode("AUTH", "admin", re.findall("password = (.*)", text)[0]))
        if (reply := connection.receive()) != b"OK":
            raise resp.Closed(reply)
        return connection

    def leader_of(self, shard: int) -> resp.Connection:
        leader = wait_until(lambda: self.members(shard)["leader"], PATIENCE_S, "a leader")
        return self.connect(leader, shard, PATIENCE_S)

    def store(self, keys: list[str], shard: int) -> None:
        with self.leader_of(shard) as connection:
            for batch in batches(of_shard(keys, shard)):
                replies = connection.pipeline([("SET", key, value_of(key)) for key in batch])
                expect_equal(set(replies), {b"OK"}, f"the replies of shard {shard}")

    def compare(self, keys: list[str], shard: int) -> int:
        """Returns the number of keys in the shard."""
        with self.leader_of(shard) as connection:
            for batch in batches(of_shard(keys, shard)):
                for key, value in zip(batch, connection.pipeline([("GET", k) for k in batch])):
                    expect(value == value_of(key), "a value is lost or wrong", key)
            count: int = connection.ask("DBSIZE")
            return count

    def in_each_shard(self, function: Any, keys: list[str]) -> list[Any]:
        with ThreadPoolExecutor(SHARDS) as pool:
            return list(pool.map(lambda shard: function(keys, shard), range(SHARDS)))


class Writer(threading.Thread):
    """Writes new keys to one shard, at whichever server accepts them."""

    def __init__(self, hosts: Hosts, shard: int) -> None:
        super().__init__(daemon=True)
        self.hosts, self.shard = hosts, shard
        self.keys = of_shard((f"load{i}" for i in itertools.count()), shard)
        self.acknowledged: dict[str, float] = {}
        self.is_stopping = False
        self.start()

    def write(self, connection: resp.Connection) -> None:
        while not self.is_stopping:
            key = next(self.keys)
            if connection.ask("SET", key, value_of(key)) != b"OK":
                return
            self.acknowledged[key] = time.monotonic()

    def run(self) -> None:
        data_hosts = [number for number in (1, 2, 3) if not re.search(
            rf"\[shard {self.shard}\][^[]*witness = yes", self.hosts.text(f"server-{number}.conf"))]
        for number in itertools.cycle(data_hosts):
            if self.is_stopping:
                return
            try:
                with self.hosts.connect(number, self.shard, ATTEMPT_S) as connection:
                    self.write(connection)
            except (OSError, resp.Closed, resp.NoAnswer):
                time.sleep(0.01)

    def longest_pause(self, since: float) -> float:
        times = [since, *(at for at in list(self.acknowledged.values()) if at > since),
                 time.monotonic()]
        return max(after - before for before, after in itertools.pairwise(times))


def destroy(hosts: Hosts, machine: Server) -> None:
    machine.kill()
    shutil.rmtree(hosts.directory / f"data-server-{machine.id}")


def lose_a_host_under_load(hosts: Hosts) -> list[str]:
    """Returns the keys that were acknowledged."""
    writers = [Writer(hosts, shard) for shard in range(SHARDS)]
    wait_until(lambda: all(len(one.acknowledged) > 500 for one in writers), PATIENCE_S, "writes")
    began = time.monotonic()
    os.killpg(hosts.servers[1].process.pid, signal.SIGSTOP)  # A dead host closes no connections.
    time.sleep(8)
    pauses = [round(writer.longest_pause(began), 2) for writer in writers]
    destroy(hosts, hosts.servers[1])
    for writer in writers:
        writer.is_stopping = True
        writer.join()
    print(f"# the longest pause of each shard, in seconds: {pauses}")
    expect(max(pauses) <= PAUSE_LIMIT_S, "a shard paused for too long", pauses)
    return [key for writer in writers for key in writer.acknowledged]


@case(timeout=1800, alone=True)
def three_hosts_hold_more_than_one_and_survive_the_loss_of_one(env: Environment) -> None:
    alone = capacity_of_one_host(env)
    keys = [f"key{i}" for i in range(math.ceil(alone * FACTOR))]
    print(f"# one host of {HOST_MIB} MiB holds {alone} keys; storing {len(keys)}", flush=True)
    env.binary = release_of(env)
    hosts = Hosts(env)
    hosts.initialize([1, 2, 3], "--shards", str(SHARDS))
    hosts.start_all([1, 2, 3])
    hosts.in_each_shard(hosts.store, keys)

    keys += lose_a_host_under_load(hosts)
    counts = hosts.in_each_shard(hosts.compare, keys)
    backup = Path(env.folder, "backup")
    hosts.run("client", "backup", backup)
    for number in (2, 3):
        destroy(hosts, hosts.servers[number])

    hosts.initialize([4, 5, 6], "--restore")
    for number in (4, 5, 6):
        hosts.run("restore", backup, "--config", hosts.file(number))
    hosts.start_all([4, 5, 6])
    expect_equal(hosts.in_each_shard(hosts.compare, keys), counts)
    expect_equal([oom_kills(group) for group in hosts.groups], [0] * 6)


run()
