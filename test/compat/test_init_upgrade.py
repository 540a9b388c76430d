"""
A cluster from the `kvapp init` of the last release, with TLS and a login, is upgraded and rolled
back as docs/UPGRADING.md says. Meanwhile no request of a native or Redis client may fail.
"""

import contextlib
import copy
import itertools
import json
import re
import ssl
import time
from collections.abc import Iterator
from pathlib import Path

import released  # puts test/lib into the path

import resp
from cluster import CLIENT_OFFSET, ELECTIONS, SMALL_SEGMENTS, Environment
from counters import Counter, ShellCounter, full_speed, wait_for_writes
from machines import Machines, await_deletion
from tap import Skip, expect, expect_equal, run, wait_until
from workstation import WAIT_S, start_and_wait

LAST_RELEASE = released.RELEASES[-1]
IDS = [1, 2, 3]
WRITES_PER_STEP = 50


class RedisApplication(Counter):
    """
    Follows MOVED, and tries the next server if its own is down or replies LOADING, as the manual
    advises. Any other error is a failure, and so is a write that was applied without a reply.
    """

    def __init__(self, site: Site, key: str) -> None:
        self.site = site
        self.addresses = itertools.cycle(site.client_addresses())
        self.connection: resp.Connection | None = None
        self.moved_to: str | None = None
        super().__init__(key)

    def ask(self, *words: str) -> object:
        assert self.connection is not None
        reply = self.connection.ask(*words)
        if isinstance(reply, resp.Error) and reply.code in ("MOVED", "LOADING"):
            self.moved_to = reply.split()[-1].decode() if reply.code == "MOVED" else None
            self.connection.close()
            raise resp.Closed(reply)
        return reply

    def add(self) -> object:
        deadline = time.monotonic() + WAIT_S
        while time.monotonic() < deadline:
            try:
                if self.connection is None:
                    address, self.moved_to = self.moved_to or next(self.addresses), None
                    self.connection = resp.Connection(address, tls=self.site.tls)
                    expect_equal(self.ask("AUTH", "app", self.site.password), b"OK", "AUTH")
                return self.ask("INCR", self.key)
            except (OSError, resp.Closed):
                self.connection = None
                time.sleep(0.01)
        raise TimeoutError("no server serves the key")


class Site:
    """Three machines. With shards, each of the two has a witness."""

    def __init__(self, env: Environment, release: str, shard_count: int) -> None:
        self.shard_count, self.new = shard_count, env.binary
        try:
            self.old = released.build(release)
        except released.NoHistory as error:
            raise Skip(str(error)) from error
        self.machines = Machines(copy.copy(env), shard_count or 1)
        self.machines.env.binary = self.old
        self.create()
        self.tls = ssl.create_default_context(cafile=self.machines.directory / "certs" / "ca.pem")
        added = self.machines.run("client", "--json", "user", "add", "app")
        self.password = json.loads(added.splitlines()[0])["password"]

    def create(self) -> None:
        machines = self.machines
        first, second, third = map(machines.host, IDS)
        if self.shard_count:
            machines.create(first, second, "--witness", third)
            machines.bring_up(*IDS)
        else:
            machines.run("init", first, second, third, "--io", machines.env.io, *ELECTIONS,
                         *SMALL_SEGMENTS)
            for number in IDS:
                start_and_wait(machines.machine(number), environment=machines.variables)
        self.await_members()

    def client_addresses(self) -> list[str]:
        return [f"{self.machines.host(number)}:{8080 + CLIENT_OFFSET + place}"
                for number in IDS for place in range(self.shard_count or 1)]

    def shard_options(self) -> list[list[str]]:
        return [["--shard", str(shard)] for shard in range(self.shard_count)] or [[]]

    def await_members(self) -> None:
        """Waits until each member is connected, and has all that its leader had before."""
        for options in self.shard_options():
            def stored(options: list[str] = options) -> list[int]:
                listed = json.loads(self.machines.run("client", *options, "--json", "member",
                                                      "list"))["members"]
                return [one["stored"] if one["connected"] else -1 for one in listed]
            goal = max(stored())
            wait_until(lambda goal=goal, stored=stored: min(stored()) >= goal, WAIT_S,
                       "all members have caught up")

    def levels(self) -> set[int]:
        return {json.loads(self.machines.run("client", *options, "--json", "upgrade"))["level"]
                for options in self.shard_options()}

    @contextlib.contextmanager
    def under_load(self) -> Iterator[list[Counter]]:
        """Each shard gets the shells of both versions, and a Redis client."""
        load: list[Counter] = []
        for shard in range(self.shard_count or 1):
            tag = "{%s}" % self.machines.key_of(shard)
            load += [ShellCounter(self.old, tag + "old", **self.machines.variables),
                     ShellCounter(self.new, tag + "new", **self.machines.variables),
                     RedisApplication(self, tag + "redis")]
        try:
            wait_for_writes(load, WRITES_PER_STEP)
            yield load
        finally:
            for counter in load:
                counter.stopping.set()
        for counter in load:
            counter.stop()
            expect_equal(self.machines.run("client", "get", counter.key), f"{counter.count}\n")

    def restart_all(self, binary: str, load: list[Counter]) -> None:
        """The administrator's tools get that version too."""
        machines = self.machines
        machines.env.binary = binary
        for number in IDS:
            machine = machines.servers[number]
            machines.run("config", "check", machines.file(number))
            with full_speed(load):
                expect_equal(machine.terminate(WAIT_S), 0, "exit status")
            machine.binary = binary
            if self.shard_count:
                machines.boot(machine)
            else:
                start_and_wait(machine, environment=machines.variables)
            self.await_members()
            wait_for_writes(load, WRITES_PER_STEP)


def check_upgrade(site: Site) -> None:
    before = site.levels()
    with site.under_load() as load:
        site.restart_all(site.new, load)
        expect_equal(site.levels(), before, "the levels before `upgrade finish`")
        with full_speed(load):
            site.machines.run("client", "upgrade", "finish")
        expect(min(site.levels()) > max(before), "the level has risen")
        # Sessions from before and after `upgrade finish` must survive snapshots and restarts.
        load.append(ShellCounter(site.old, "late", **site.machines.variables))
        wait_for_writes(load, WRITES_PER_STEP)
        site.machines.run("client", "snapshot")
        site.restart_all(site.new, load)


def check_rollback(site: Site) -> None:
    before = site.levels()
    with site.under_load() as load:
        site.restart_all(site.new, load)
        # The release must read the sessions and snapshots of this version.
        load.append(ShellCounter(site.new, "late", **site.machines.variables))
        wait_for_writes(load, WRITES_PER_STEP)
        site.machines.run("client", "snapshot")
        site.restart_all(site.old, load)
    expect_equal(site.levels(), before, "the levels")


@released.case_with_binary(LAST_RELEASE, timeout=240)
def a_cluster_upgrades_under_load(env: Environment, release: str) -> None:
    check_upgrade(Site(env, release, 0))


@released.case_with_binary(LAST_RELEASE, timeout=240)
def shards_upgrade_under_load(env: Environment, release: str) -> None:
    check_upgrade(Site(env, release, 2))


@released.case_with_binary(LAST_RELEASE, timeout=240)
def a_cluster_rolls_back_under_load(env: Environment, release: str) -> None:
    check_rollback(Site(env, release, 0))


@released.case_with_binary(LAST_RELEASE, timeout=240)
def shards_roll_back_under_load(env: Environment, release: str) -> None:
    check_rollback(Site(env, release, 2))


def start_created(machines: Machines, output: str) -> None:
    for number in re.findall(r"(?m)^Created \S+server-(\d+).conf", output):
        machines.boot(machines.machine(int(number)))


def switch_all(machines: Machines, binary: str, voters: list[list[int]]) -> None:
    """Restarts one service after the other. The administrator's tools get that version too."""
    machines.env.binary = binary
    for service in [one for one in machines.servers.values() if one.running]:
        expect_equal(service.terminate(WAIT_S), 0, "exit status")
        service.binary = binary
        start_and_wait(service, environment=machines.variables)
        for shard, ids in enumerate(voters):
            machines.await_voters(shard, ids)
    machines.expect_all("first")


def identities(machines: Machines) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in machines.directory.glob("data-*/**/IDENTITY")}


@released.case_with_binary(LAST_RELEASE, timeout=400)
def a_split_cluster_is_taken_over_with_its_files_and_data(env: Environment, release: str) -> None:
    site = Site(env, release, 0)
    machines, host = site.machines, site.machines.host
    machines.shard_count = 2
    machines.write_all("first")
    said = machines.begin_split(0, host(1), host(5), host(6), "--force")
    expect("second service" in said, said)  # Host 1 now has the files 1 and 4.
    start_created(machines, said)
    machines.run("client", "shard", "split")
    switch_all(machines, site.new, [IDS, [101, 102, 103]])

    for shard, member, dead, new in (0, 3, 3, 7), (1, 103, 6, 8):
        machines.servers[dead].kill()
        start_created(machines, machines.run("client", "--shard", str(shard), "member", "replace",
                                             str(member), host(new)))
    voters = [[1, 2, 4], [101, 102, 104]]
    for shard, ids in enumerate(voters):
        machines.await_voters(shard, ids)
    switch_all(machines, site.old, voters)
    switch_all(machines, site.new, voters)

    files, data = machines.files(), identities(machines)
    machines.run("client", "upgrade", "finish")
    machines.await_reports(6)
    expect_equal(identities(machines), data)
    machines.run("client", "shard", "split", "1", host(2), host(7), "--yes")
    machines.run("client", "shard", "move", "1", host(1), host(2))
    await_deletion(machines.data(4, 1))
    machines.run("client", "shard", "move", "0", host(1), host(8))
    said = machines.run("cert", "--renew", "--names", "new.example")
    expect(said.count("the machine's certificate") == 6 and "not replied" not in said, said)
    for emptied in 1, 4:
        expect_equal(machines.servers[emptied].terminate(WAIT_S), 0, "exit status")
    switch_all(machines, site.new, [[2, 4, 5], [102, 104, 105], [201, 202]])
    expect_equal(machines.files(), files)


run()
