"""
Takes every row of the table of value types through all that must work for any type. A type's
README has an example: a write, in which N is a number, and a read of the whole value.
"""

import dataclasses
import json
import os
import pathlib
import re
import sys
from collections.abc import Callable
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))

import resp
from browsing import Viewer, restart
from cluster import Cluster, Environment
from migrating import Migrate, Redis, info
from tap import case, expect, expect_equal, run, wait_until
from undoing import Shell, ask

SOURCES = pathlib.Path(HERE, "..", "..", "src")
# A small value is stored in its item, and a large one in trees.
COUNTS = {"small": 3, "large": 1500}
RDB_MODULE = 7


@dataclasses.dataclass
class Value:
    key: str
    count: int
    write: str
    read: str

    def writes(self, first: int, count: int) -> list[tuple[str, ...]]:
        return [self.words(re.sub(r"(?<![A-Z])N(?![A-Z])", str(number), self.write))
                for number in range(first, first + count)]

    def words(self, line: str, key: str = "") -> tuple[str, ...]:
        return tuple((key or self.key) if word == "key" else word for word in line.split())

    def content(self, address: str, key: str = "") -> Any:
        """Redis returns the elements of some types in another order."""
        reply = resp.ask(address, *self.words(self.read, key))
        expect(not isinstance(reply, resp.Error), self.read, reply)
        return sorted(reply) if self.read.startswith(("HGETALL", "SMEMBERS")) else reply


def values() -> list[Value]:
    registry = (SOURCES / "store" / "values" / "value_types.h").read_text()
    names = [name.lower() for name in re.findall(r"\bTYPE_(\w+) = \d", registry)]
    expect(len(names) >= 6, "the types of the registry", names)
    found = []
    for name in names:
        [row] = SOURCES.rglob(f"{name}_kind.c")
        example = re.search(r"## Example\n\n    (.+)\n    (.+)",
                            row.with_name("README.md").read_text())
        assert example, f"the README of {name} has no example"
        found += [Value(f"{name}:{size}", count, *example.groups())
                  for size, count in COUNTS.items()]
    return found


class Site:
    """A server with a small and a large value of each type."""

    def __init__(self, env: Environment) -> None:
        self.cluster: Cluster = env.cluster(size=1)
        self.server = self.cluster.servers[0]
        self.address = self.server.client_address
        self.values = values()
        for value in self.values:
            self.send(value.writes(1, value.count))
        self.contents = self.read(self.address)
        expect(all(self.contents.values()), "each example reads what it wrote")

    def send(self, requests: list[tuple[Any, ...]]) -> list[Any]:
        with resp.Connection(self.address, timeout=30) as connection:
            replies = connection.pipeline(requests)
        expect_equal([reply for reply in replies if isinstance(reply, resp.Error)], [], "errors")
        return replies

    def grow(self) -> None:
        """Adds elements to all values, in one transaction."""
        writes = [write for value in self.values for write in value.writes(value.count + 1, 2)]
        self.send([("MULTI",), *writes, ("EXEC",)])
        for value in self.values:
            value.count += 2

    def read(self, address: str, suffix: str = "") -> dict[str, Any]:
        return {value.key: value.content(address, value.key + suffix) for value in self.values}

    def expect_intact(self, address: str = "", suffix: str = "") -> None:
        found = self.read(address or self.address, suffix)
        expect_equal([key for key in found if found[key] != self.contents[key]], [],
                     "the keys that differ")

    def each(self, request: Callable[[str], tuple[Any, ...]]) -> list[Any]:
        return self.send([request(value.key) for value in self.values])


@case(timeout=60)
def a_snapshot_keeps_each_type(env: Environment) -> None:
    site = Site(env)
    site.each(lambda key: ("EXPIRE", key, 1000))
    site.send([("SAVE",)])
    wait_until(lambda: "took a snapshot" in site.server.log(), 20, "a snapshot")
    restart(site.server)
    site.expect_intact()
    expect(all(900 < ttl <= 1000 for ttl in site.each(lambda key: ("TTL", key))), "the TTLs")


@case(timeout=60)
def dump_and_restore_keep_each_type(env: Environment) -> None:
    site = Site(env)
    site.each(lambda key: ("RESTORE", key + ":2", 0, resp.ask(site.address, "DUMP", key)))
    site.expect_intact(suffix=":2")
    for command in ("TYPE",), ("OBJECT", "ENCODING"):
        expect_equal(site.each(lambda key, command=command: (*command, key + ":2")),
                     site.each(lambda key, command=command: (*command, key)), command[0])


@case(timeout=60)
def export_and_import_keep_each_type(env: Environment) -> None:
    site, other = Site(env), env.cluster(size=1)
    path = os.path.join(env.folder, "dump.rdb")
    env.run("export", "--cluster", site.cluster.text, path).check_returncode()
    env.run("import", "--cluster", other.text, path).check_returncode()
    site.expect_intact(other.servers[0].client_address)


@case(timeout=120)
def replicas_get_each_type_and_its_changes(env: Environment) -> None:
    """Redis lacks the types of modules, so only a standby site gets those."""
    site, standby, redis = Site(env), env.cluster(size=1), Redis(env)

    def follow(address: str) -> None:
        for step in range(3):
            site.send([("SET", "step", step)])
            wait_until(lambda step=step: resp.ask(address, "GET", "step") == b"%d" % step, 30,
                       "the replica has caught up")
            site.contents = site.read(site.address)
            site.expect_intact(address)
            site.grow()
            # A script's writes reach a replica as the difference between two states.
            for value in site.values[::2] * (step == 1):
                site.send([("DEL", value.key), ("COPY", site.values[-1].key, value.key),
                           ("DEL", value.key)])
                site.send([("EVAL", "redis.call(unpack(ARGV))", 0, *write)
                           for write in value.writes(1, value.count)])
        site.send([("DEL", "step")])

    url = "redis://" + site.address
    migrate = Migrate(env, standby, url).wait_for("caught up")
    follow(standby.servers[0].client_address)
    Migrate(env, standby, url, "--verify").expect_exit(0)
    migrate.stop_quietly()
    for value in list(site.values):
        if resp.ask(site.address, "DUMP", value.key)[0] == RDB_MODULE:
            site.send([("DEL", value.key)])
            site.values.remove(value)
    redis.ask("REPLICAOF", *site.address.split(":"))
    follow(redis.address)


@case(timeout=60)
def a_copy_of_each_type_is_independent(env: Environment) -> None:
    site = Site(env)
    site.each(lambda key: ("COPY", key, key + ":2"))
    site.grow()
    site.each(lambda key: ("RENAME", key + ":2", key + ":3"))
    site.expect_intact(suffix=":3")
    found = site.read(site.address)
    expect_equal([key for key in found if found[key] == site.contents[key]], [], "unchanged keys")


@case(timeout=120)
def undo_restores_each_type(env: Environment) -> None:
    site = Site(env)
    shell = Shell(env, KVAPP_CLUSTER=site.cluster.text)
    for mistake in site.grow, lambda: ask(site.cluster, ("FLUSHALL",)):
        with site.cluster.client() as client:
            revision = client.put(b"mark", b"")
        mistake()
        shell.run(f"kvapp undo {site.server.data} --to-revision {revision} --pattern '*' --yes")
        site.expect_intact()


@case(timeout=60)
def the_memory_of_each_type_is_counted_and_freed(env: Environment) -> None:
    site = Site(env)

    def counted() -> int:
        return int(info(site.address, "used_memory_dataset"))

    for value in site.values[1::2]:
        before, usage = counted(), site.send([("MEMORY", "USAGE", value.key)])[0]
        expect(usage > 5 * value.count, "the usage has the elements", value.key, usage)
        site.send([("DEL", value.key)])
        wait_until(lambda before=before, usage=usage: usage / 2 < before - counted() < 2 * usage,
                   20, f"deleting {value.key} frees about its usage")


@case(timeout=60)
def the_console_shows_each_type(env: Environment) -> None:
    site = Site(env)
    viewer = Viewer(site.server)
    for value, name in zip(site.values, site.each(lambda key: ("TYPE", key))):
        listed = [key for key, _ in viewer.names(type=name.decode(), prefix=value.key)]
        expect_equal(listed, [value.key.encode()], "the keys of this type")
        first = viewer.get("value", key=value.key)
        expect_equal(first["type"], name.decode(), "the type")
        if name == b"ReJSON-RL":
            expect_equal(first["length"], value.count, value.key)
            expect(viewer.document(value.key) == json.loads(site.contents[value.key]), value.key)
        elif "items" in first:
            shown = viewer.all("value", "items", key=value.key)
            expect_equal(first["length"], value.count, value.key)
            # A Bloom filter does not store its items, so the console shows its bits.
            expect(len(shown) == value.count or (name == b"MBbloom--" and shown), value.key)
        else:
            expect(viewer.whole(key=value.key) == site.contents[value.key], value.key)


run()
