"""Helpers for the tests of backups, archives and restores of a sharded cluster."""

import itertools
import json
import re
import shlex
import time
from pathlib import Path

from cluster import Environment
from sharded_cluster import Shards
from tap import expect_equal, wait_until

ARCHIVING = ("--every", "1h", "--keep", "2", "--log-every", "200ms")


def tool(env: Environment, *words: str | Path, status: int = 0, **variables: str) -> str:
    """Runs a subcommand, and returns all that it has printed."""
    done = env.run(*map(str, words), timeout=90, environment=variables)
    expect_equal(done.returncode, status, done)
    return str((done.stdout + done.stderr).decode())


def manifests_in(place: Path) -> list[Path]:
    return sorted(place.glob("*.manifest"),
                  key=lambda path: [path.stem.split("-")[1], int(path.stem.split("-")[2])])


def files_of(manifest: Path) -> list[Path]:
    listed = json.loads(manifest.read_text(encoding="utf-8"))["shards"]
    return [manifest.parent / f"shard-{number}" / one["file"] for number, one in enumerate(listed)]


def back_up(shards: Shards, name: str = "set") -> Path:
    place = Path(shards.env.folder, name)
    shards.succeed("backup", str(place))
    return place


def moment() -> str:
    """Returns a time that is after all earlier writes, and before all later ones."""
    time.sleep(0.3)
    now = time.time()
    time.sleep(0.3)
    return f"@{now:.3f}"


def suggested(output: str) -> list[str]:
    """Returns the words of the last undo command in the output."""
    return shlex.split(re.findall(r"(?m)^    kvapp (undo .*)", output)[-1])


def find_step(env: Environment, place: str | Path, step: str) -> int:
    """Returns the revision of the last KV.SHARD with this subcommand."""
    def find() -> list[str]:
        output = env.run("inspect", place, "--command", "kv.shard").stdout.decode()
        return re.findall(rf'(?m)^ *(\d+) .*KV\.SHARD "?{step}', output)
    return int(wait_until(find, 30, f"the log has {step}")[-1])


def keys_in(shards: Shards) -> dict[str, bytes]:
    found = {}
    for number in range(len(shards.clusters)):
        with shards.connect(number) as connection:
            for key in connection.ask("KEYS", "*"):
                found[key.decode()] = connection.ask("GET", key)
    return found


def fill(shards: Shards, prefix: str, count: int = 5) -> dict[str, bytes]:
    """Writes keys to each shard. Returns all keys of the cluster."""
    for number in range(len(shards.clusters)):
        with shards.connect(number) as connection:
            for key in itertools.islice(shards.keys_of(number, prefix), count):
                expect_equal(connection.ask("SET", key, f"value of {key}"), b"OK")
    return keys_in(shards)


def restore_shard(shards: Shards, number: int, place: str | Path, **variables: str) -> None:
    for server in shards.clusters[number].servers:
        tool(shards.env, "restore", place, "--shard", str(number), "--cluster", shards.text,
             "--node-id", str(server.id), "--data-dir", server.data, status=0, **variables)


def restore_all(env: Environment, count: int, place: str | Path, **variables: str) -> Shards:
    """Returns a new, assembled cluster with the data of a set."""
    copy = Shards(env, count)
    for number in range(count):
        restore_shard(copy, number, place, **variables)
    return copy.start()


def restore_plain(env: Environment, place: str | Path) -> Shards:
    """Returns a new cluster without shards."""
    copy = Shards(env, 0)
    server = copy.servers[0]
    tool(env, "restore", place, "--cluster", copy.text, "--node-id", str(server.id), "--data-dir",
         server.data)
    return copy.start()
