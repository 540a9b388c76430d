"""
Writes two sharded clusters.

    split/data1, data101    a cluster with every type of data, which became shard 0 in a split, and
                            shard 1. Each has a saved search index; both ended by SIGKILL
    split/set               a backup set from after the split
    split/archive           backups and the log, from before the split to the end
    machines/config/kvapp/  the directory of `kvapp init --shards 2` for three machines with
                            witnesses, after a split that added shard 2 on a fourth machine. It
                            also has the data directories, as with `data-dir = auto` on loopback
    machines/set            their backup set
"""

import json
from pathlib import Path
from typing import Any

import samples  # puts test/lib into the path

import machines as library
import search_sample
from cluster import Cluster, Environment
from regular_backups import RegularBackups
from shard_backups import manifests_in, tool
from sharded_cluster import Shards
from tap import expect_equal, wait_until

DIGEST_AT = 48  # in the header of a backup: docs/reference/data-directory.md
MACHINE_IDS = [1, 2, 3, 4]
KEYS = [f"key{number}" for number in range(100)]


# ---- a cluster that was split ----

def plain_cluster(env: Environment) -> Shards:
    """The cluster before its split, not started."""
    shards = Shards(env, 0)
    shards.clusters = [samples.single(env, "split")]
    return shards


def child_of(env: Environment, shards: Shards) -> Cluster:
    """The server of shard 1, not started."""
    child = Cluster(env.binary, str(Path(env.folder, "split")),
                    samples.FixedPorts(env.ports, [samples.CHILD_PORT]), 1, [101],
                    ["--io", env.io, "--shard", "1", *samples.SERVER_OPTIONS])
    server = child.servers[0]
    at = server.arguments.index("--cluster")
    server.arguments[at:at + 2] = ["--join", shards.servers[0].address]
    env.servers.append(server)
    return child


def contents(shards: Shards) -> list[dict[str, Any]]:
    return [samples.contents(cluster, number) for number, cluster in enumerate(shards.clusters)]


def slots(listing: str) -> list[Any]:
    """Takes the JSON of `shard list`."""
    return [shard["slots"] for shard in json.loads(listing)["shards"]]


def replay_split(env: Environment, shard: int) -> str:
    """Returns the digest of a shard just before its first own backup. That state can only be
    reached by applying the steps of the split to the backup from before it."""
    archive, output = Path(env.folder, "split", "archive"), Path(env.folder, f"{shard}.backup")
    first = min(int(path.stem.split("-")[2]) for path in archive.glob(f"shard-{shard}/*.backup"))
    tool(env, "rewind", archive, "--shard", str(shard), "--to-revision", str(first - 1),
         "--output", output)
    return output.read_bytes()[DIGEST_AT:DIGEST_AT + 8].hex()


def write_split(env: Environment, shards: Shards) -> dict[str, Any]:
    """Splits the running cluster while its log is archived."""
    archive = Path(env.folder, "split", "archive")

    def is_archived() -> bool:
        return all(b"after the set" in env.run("inspect", archive / f"shard-{number}", "--key",
                                               shards.key_of(number, "archived")).stdout
                   for number in range(2))

    shards.succeed("config", "set", "changes-stream", "__shard__:changes")
    archive.mkdir()
    with RegularBackups(env, shards, "--every", "1h", "--log-every", "200ms",
                        str(archive)) as archiver:
        archiver.wait_for_more()
        shards.split(0, child=child_of(env, shards))
        shards.succeed("acl", "setuser", "after-the-split", "on", ">secret", "~*", "+@read")
        wait_until(lambda: manifests_in(archive), 60, "the archive has a set")
        shards.succeed("backup", str(Path(env.folder, "split", "set")))
        backed_up = contents(shards)
        for number in range(2):
            shards.ask(number, "SET", shards.key_of(number, "archived"), "after the set")
        wait_until(is_archived, 60, "the last writes are archived")
    for server in shards.servers:
        wait_until(lambda server=server: search_sample.saved_indexes(server), 90, "a saved index")
    expected = {"backup": backed_up, "contents": contents(shards),
                "slots": slots(shards.succeed("--json", "shard", "list")),
                "digests": [replay_split(env, number) for number in range(2)]}
    for server in shards.servers:
        server.kill()
    return expected


# ---- the machines of `kvapp init --shards` ----

class Machines(library.Machines):
    """They have fixed addresses, because their files and certificates name them."""

    def __init__(self, env: Environment) -> None:
        super().__init__(env, 2)
        samples.FixedPorts(env.ports, [samples.MACHINES_PORT])  # only as a lock
        self.network = "127.0.83"
        self.root = Path(env.folder, "machines")
        self.directory = self.root / "config" / "kvapp"
        self.variables["XDG_CONFIG_HOME"] = str(self.directory.parent)

    def shell(self, lines: list[str], *options: str, **variables: str) -> list[str]:
        done = self.env.run("client", "--quiet", *options, stdin="\n".join(lines), timeout=120,
                            environment=self.variables | variables)
        expect_equal(done.returncode, 0, done)
        return str(done.stdout.decode()).splitlines()

    def check_keys(self, password: str) -> None:
        """Reads as the user `app`."""
        expect_equal(self.shell([f"get {key}" for key in KEYS], "--user", "app",
                                KVAPP_PASSWORD=password), [f"of-{key}" for key in KEYS], "values")

    def split(self, parent: int, number: int) -> None:
        """Moves half of a shard to a new machine."""
        self.run("client", "shard", "split", str(parent), self.host(number), "--yes", "--no-wait")
        self.boot(self.machine(number))
        self.run("client", "shard", "split")


def write_machines(env: Environment) -> dict[str, Any]:
    machines = Machines(env)
    machines.create(machines.host(1), machines.host(2), "--witness", machines.host(3),
                    "--days", "3650")
    machines.bring_up(1, 2, 3)
    machines.shell([f"put {key} of-{key}" for key in KEYS[::2]])
    user = json.loads(machines.run("client", "--json", "user", "add", "app").splitlines()[0])
    machines.split(1, 4)
    machines.shell([f"put {key} of-{key}" for key in KEYS[1::2]])
    machines.run("client", "backup", machines.root / "set")
    expected = {"password": user["password"],
                "slots": slots(machines.run("client", "--json", "shard", "list"))}
    for machine in machines.servers.values():
        machine.terminate()
    return expected
