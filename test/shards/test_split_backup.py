"""Backups, restores, recoveries, exports and imports across a split."""

import json
import os
import re
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from bucket import Bucket
from cluster import Environment, environment_of
from migrating import Redis, contents
from regular_backups import RegularBackups
from shard_backups import (back_up, files_of, fill, find_step, keys_in, manifests_in, restore_all,
                           restore_plain, restore_shard, tool)
from sharded_cluster import SLOTS, Shards, slot_of
from small_disk import small_disk
from tap import case, expect, expect_equal, run, wait_until


def replace_shard(shards: Shards, number: int, source: Path) -> str:
    """Gives a shard new servers with the data of a backup. Returns the output of the assembly."""
    shards.clusters[number].stop()
    shards.clusters[number] = shards.new_cluster(number)
    restore_shard(shards, number, source)
    shards.clusters[number].start()
    done = shards.run("shard", "assemble")
    return (done.stdout + done.stderr).decode()


def expect_swept(shards: Shards, count: int) -> None:
    wait_until(lambda: sum(shards.ask(number, "DBSIZE")
                           for number in range(len(shards.clusters))) == count, 30, "the sweep")


@case(timeout=120)
def a_backup_from_before_the_first_split_restores_either_side(env: Environment) -> None:
    shards = Shards(env, 0).start()
    written = fill(shards, "old", 40)
    plain = back_up(shards, "plain.backup")
    other = back_up(Shards(env, 0).start(), "other.backup")
    shards.split(0)
    shards.succeed("acl", "setuser", "later")
    expect("another cluster" in replace_shard(shards, 1, other), "a foreign backup is assembled")
    for number in (1, 0):
        output = replace_shard(shards, number, plain)
        expect(f"shard {number}: restored" in output, output)
        expect_equal(keys_in(shards), written)
        expect_swept(shards, len(written))
        expect(b"later" in shards.ask(number, "ACL", "USERS"), "the users are those of the backup")
    expect_equal(keys_in(restore_plain(env, plain)), written)


@case(timeout=180)
def sets_from_before_and_after_a_split_restore_all_shards_or_one(env: Environment) -> None:
    shards = Shards(env, 2).start()
    old = fill(shards, "old", 20)
    before, listed = back_up(shards, "before"), shards.text
    shards.split(1)
    written = fill(shards, "new")
    after = Path(env.folder, "after")
    tool(env, "client", "--cluster", listed, "backup", after)
    expect("all 3 shards" in tool(env, "verify", after), "the new shard is missing")
    expect_equal(keys_in(restore_all(env, 3, after)), written)
    expect_equal(keys_in(restore_all(env, 2, before)), old)
    alone = ("--data-dir", Path(env.folder, "refused"))
    expect("its parent's file" in tool(env, "restore", before, "--shard", "2", *alone, status=1),
           "no remedy")
    expect("holds shard 2, not shard 1" in tool(env, "restore", after / "shard-2", "--shard", "1",
                                                *alone, status=1), "the child passes as its parent")
    expect("the data of shard 0" in replace_shard(shards, 2, before / "shard-0"), "not its parent")
    for number, source in ((2, after), (1, before), (2, before / "shard-1")):
        output = replace_shard(shards, number, source)
        expect(f"shard {number}: restored" in output, output)
        if source != after:
            written = {key: value for key, value in written.items()
                       if key in old or shards.owner(key) != number}
        expect_equal(keys_in(shards), written)
    expect_swept(shards, len(written))


@case(timeout=120)
def a_backup_during_the_first_split_is_one_without_shards(env: Environment) -> None:
    shards = Shards(env, 0).start()
    written = fill(shards, "old", 20)
    shards.begin_split(0, shards.new_servers(0))
    file = back_up(shards, "during.backup")
    expect(file.is_file() and "which is shard" not in tool(env, "verify", file), "a set")
    copy = restore_plain(env, file)
    expect_equal(keys_in(copy), written)
    expect_equal(copy.ask(0, "KV.SHARDS"), None)
    expect_equal(len(env.json(copy.clusters[0], "member", "list")["members"]), 1)


def split_between_files(env: Environment, parent: int) -> None:
    """Splits a shard after the file of shard 0 was taken, and before that of shard 1."""
    shards, url = Shards(env, 2).start(), "s3://vault/main"
    written = fill(shards, "old", 20)
    is_uploading, is_split = threading.Event(), threading.Event()
    with Bucket() as bucket, ThreadPoolExecutor() as pool:
        def hold_first_file(method: str, _: Any) -> None:
            if method == "PUT":
                is_uploading.set()
                is_split.wait(60)

        bucket.on_request = hold_first_file
        variables = bucket.variables()
        backup = pool.submit(tool, env, "client", "--cluster", shards.text, "backup", url,
                             **variables)
        expect(is_uploading.wait(60), "shard 0 is not uploaded")
        shards.split(parent)
        is_split.set()
        expect("OK, 3 shards" in backup.result(), backup.result())
        tool(env, "verify", url, **variables)
        copy = restore_all(env, 3, url, **variables)
    expect_equal(keys_in(copy), written)
    expect_swept(copy, len(written))


@case(timeout=120)
def a_set_gets_the_child_of_a_split_before_the_file_of_its_parent(env: Environment) -> None:
    split_between_files(env, 1)


@case(timeout=120)
def a_set_is_restored_with_a_parent_that_is_older_than_its_child(env: Environment) -> None:
    split_between_files(env, 0)


@case(timeout=180)
def a_schedule_follows_two_splits_and_keeps_complete_sets(env: Environment) -> None:
    shards, place = Shards(env, 0).start(), Path(env.folder, "sets")
    place.mkdir()
    fill(shards, "old", 40)

    def await_set(count: int) -> None:
        wait_until(lambda: f"Backup of {count} shards".encode() in env.run("inspect", place).stdout,
                   60, f"a set of {count} shards")

    with RegularBackups(env, shards, str(place), "--every", "1s", "--keep", "2") as backups:
        backups.wait_for_more()
        shards.split(0)
        await_set(2)
        shards.split(1)
        written = fill(shards, "new")
        await_set(3)
        backups.wait_for_more(12)
    expect("has been split" in backups.output() and "Error" not in backups.output(),
           backups.output())
    expect_equal({len(files_of(manifest)) for manifest in manifests_in(place)}, {3})
    expect(len(list(place.glob("shard-*/*.backup"))) <= 9, "backups pile up")
    tool(env, "verify", place)
    expect_equal(keys_in(restore_all(env, 3, place)), written)
    expect_equal(list(place.glob("*.backup")), [], "the backups from before the first split")


@case(timeout=120)
def sets_displace_the_backups_from_before_the_first_split(env: Environment) -> None:
    shards, other, place = Shards(env, 0).start(), Shards(env, 0).start(), Path(env.folder, "sets")
    place.mkdir()
    other.succeed("backup", str(place), "--keep", "3")
    foreign = list(place.glob("*.backup"))

    def keep_three() -> list[Path]:
        shards.ask(0, "INCR", "b")
        shards.succeed("backup", str(place), "--keep", "3")
        return sorted(set(place.glob("*.backup")) - set(foreign),
                      key=lambda path: int(path.stem.split("-")[2]))

    plain = [keep_three() for _ in range(3)][-1]
    child = shards.split(0)
    expect_equal(keep_three(), plain[1:])
    child.stop()
    expect(shards.run("backup", str(place), "--keep", "3", "--timeout", "1s").returncode != 0, "OK")
    child.start()
    expect_equal(keep_three(), plain[2:], "a failed run has displaced a backup")
    expect_equal(keys_in(restore_plain(env, plain[2])), {"b": b"3"})
    expect_equal(keep_three(), [])
    expect(foreign[0].exists(), "the backup of another cluster was deleted")


@case(timeout=120)
def a_full_destination_gives_up_a_backup_from_before_the_first_split(env: Environment) -> None:
    shards, place = Shards(env, 0).start(), Path(env.folder, "sets")
    with small_disk(str(place), 5):
        for _ in range(2):
            shards.ask(0, "SET", "b", os.urandom(2 << 20))
            shards.succeed("backup", str(place), "--keep", "5")
        shards.split(0)
        shards.succeed("backup", str(place), "--keep", "5")
        expect_equal((len(list(place.glob("*.backup"))), len(manifests_in(place))), (1, 1))


def recover_frozen(shards: Shards) -> None:
    """Recovers shard 0 as if the survivor's log had ended with FREEZE."""
    server = shards.clusters[0].servers[0]
    frozen = find_step(shards.env, server.data, "freeze")
    server.kill()
    last = re.findall(r"last +entry (\d+)", tool(shards.env, "recover", server.data))[0]
    output = tool(shards.env, "recover", server.data, "--yes", "--skip", f"{frozen + 1}-{last}")
    expect("shard assemble" in output, "no next step", output)
    shards.clusters[0].start()
    expect_equal(len(shards.env.json(shards.clusters[0], "member", "list")["members"]), 1)


@case(timeout=120)
def a_frozen_parent_is_recovered_and_never_takes_its_slots_back(env: Environment) -> None:
    shards = Shards(env, 0).start()
    written = fill(shards, "old", 20)
    child = shards.split(0)
    written[shards.key_of(1, "new")] = b"v"
    shards.ask(1, "SET", shards.key_of(1, "new"), "v")
    recover_frozen(shards)
    assemble = ("client", "--cluster", shards.clusters[0].text, "shard", "assemble")
    expect("has created shard 1" in tool(env, *assemble, status=1), "the child is ignored")
    child.stop()
    expect("does not reply" in tool(env, *assemble, status=1), "a stopped child is ignored")
    child.start()
    expect("shard 0: restored" in shards.succeed("shard", "assemble"), "not assembled")
    expect_equal(keys_in(shards), written)
    expect_equal(shards.ask(0, "SET", shards.key_of(0), "v"), b"OK")


@case(timeout=120)
def a_frozen_parent_takes_all_slots_if_the_child_is_given_up(env: Environment) -> None:
    shards = Shards(env, 0).start()
    written = fill(shards, "old", 20)
    shards.split(0).stop()
    recover_frozen(shards)
    shards.clusters.pop()
    shards.succeed("shard", "assemble", "--force")
    expect_equal(keys_in(shards), written)
    shards.split(0)
    expect_equal(keys_in(shards), written)


@case(timeout=120)
def a_parent_is_recovered_without_force_if_no_child_has_started(env: Environment) -> None:
    shards = Shards(env, 0).start()
    written = fill(shards, "old", 20)
    child = shards.new_servers(0, 2)
    shards.begin_split(0, child)
    child.servers[0].start()
    server = shards.clusters[0].servers[0]
    wait_until(lambda: "new server of shard 1" in env.run("inspect", server.data).stdout.decode(),
               30, "the new servers are added")
    server.kill()
    tool(env, "recover", server.data, "--yes")
    shards.clusters[0].start()
    child.servers[1].start()
    wait_until(lambda: shards.run("shard", "assemble").returncode == 0, 30, "the assembly")
    expect_equal(keys_in(shards), written)


@case(timeout=120)
def recover_does_not_mix_the_directories_of_relatives(env: Environment) -> None:
    shards = Shards(env, 0).start()
    shards.split(0, child=shards.new_servers(0, 2))
    shards.split(0)
    for server in shards.servers:
        server.kill()
    parent, first, twin, second = [server.data for server in shards.servers]
    for pair in ((parent, first), (first, second)):
        expect("different shards" in tool(env, "recover", *pair, status=1), "mixed", pair)
    expect("recover --yes" in tool(env, "recover", first, twin), "one shard is refused")


def exported_keys(env: Environment, name: str, *words: str | Path) -> set[str]:
    """Redis refuses a file that repeats a key."""
    tool(env, "export", *words, Path(env.folder, name))
    redis = Redis(env, "--dir", env.folder, "--dbfilename", name)
    redis.wait_for("Ready to accept")
    return {key.decode() for _, key in contents(redis.address)}


@case(timeout=120)
def an_export_from_a_backup_leaves_out_the_keys_that_await_the_sweep(env: Environment) -> None:
    shards = Shards(env, 0).start()
    written = fill(shards, "old", 40)
    shards.split(0)
    for number, step in ((0, "release"), (1, "own")):
        data, file = shards.servers[number].data, Path(env.folder, f"{step}.backup")
        output = tool(env, "rewind", data, "--to-revision", str(find_step(env, data, step)),
                      "--output", file)
        expect("with 40 Redis keys" in output, "the state has been swept", output)
        expect_equal(exported_keys(env, f"{step}.rdb", "--backup", file),
                     {key for key in written if shards.owner(key) == number})


@case(timeout=120)
def the_subdirectories_of_a_set_export_every_key_once(env: Environment) -> None:
    shards, place = Shards(env, 2).start(), Path(env.folder, "sets")
    written = fill(shards, "old", 20)
    before = files_of(manifests_in(back_up(shards, "sets"))[0])[0]
    shards.split(0)
    manifest = manifests_in(back_up(shards, "sets"))[-1]
    # This is the set that a backup gets if the split comes after the parent's file.
    files_of(manifest)[0].unlink()
    listed = json.loads(manifest.read_text(encoding="utf-8"))
    listed["shards"][0] |= {"file": before.name, "bytes": before.stat().st_size}
    manifest.write_text(json.dumps(listed), encoding="utf-8")
    for number in range(3):
        expect_equal(exported_keys(env, f"{number}.rdb", "--backup", place / f"shard-{number}"),
                     {key for key in written if shards.owner(key) == number})
    expect_equal(exported_keys(env, "file.rdb", "--backup", before),
                 {key for key in written if shards.owner(key) != 1})
    files_of(manifest)[2].unlink()
    output = tool(env, "export", "--backup", place / "shard-0", Path(env.folder, "no"), status=2)
    expect("specify the file" in output, "no remedy", output)


@case(timeout=240)
def exports_and_imports_during_splits_have_every_key_once(env: Environment) -> None:
    redis, shards = Redis(env), Shards(env, 0).start()
    names = {f"key{index}" for index in range(2000)}
    redis.send(*[("SET", name, name) for name in names], ("SAVE",))
    dump, cluster = Path(redis.folder, "dump.rdb"), ("--cluster", shards.text)
    tool(env, "import", *cluster, dump)
    is_done = threading.Event()

    def export_repeatedly() -> None:
        while not is_done.is_set():
            output = tool(env, "export", *cluster, "--force", Path(env.folder, "again.rdb"))
            expect(f"Exported: {len(names)} keys" in output, output)

    def import_repeatedly() -> None:
        while not is_done.is_set():
            output = tool(env, "import", *cluster, "--replace", dump)
            expect(f"{len(names)} keys" in output, output)

    with ThreadPoolExecutor() as pool:
        results = [pool.submit(export_repeatedly), pool.submit(import_repeatedly)]
        try:
            for parent in (0, 1, 1):
                shards.split(parent)
        finally:
            is_done.set()
        for result in results:
            result.result()
    expect_equal(exported_keys(env, "all.rdb", *cluster), names)


@case(timeout=120)
def a_large_value_is_imported_at_every_stage_of_the_first_split(env: Environment) -> None:
    redis, shards = Redis(env), Shards(env, 0).start()
    elements = [os.urandom(100_000) for _ in range(30)]
    redis.send(("RPUSH", "large", *elements), ("SAVE",))
    child = shards.new_servers(0)

    def expect_import() -> None:
        tool(env, "import", "--cluster", shards.text, "--replace", Path(redis.folder, "dump.rdb"))
        expect(shards.ask_owner("LRANGE", "large", 0, -1) == elements, "the list differs")

    shards.succeed("config", "set", "check-slots", "enforce")
    expect_import()
    shards.begin_split(0, child)
    expect_import()
    child.start(wait=False)
    shards.finish_split(child)
    expect_import()


@case(timeout=120)
def the_first_split_may_end_in_the_middle_of_a_large_value(env: Environment) -> None:
    redis, shards = Redis(env), Shards(env, 0).start()
    name = next(key for key in map("large{}".format, range(99))
                if slot_of(key) >= SLOTS // 2 > slot_of(key + ":kvapp-import"))
    elements = [os.urandom(100_000) for _ in range(60)]
    redis.send(("RPUSH", name, *elements), ("SAVE",))
    dump = Path(redis.folder, "dump.rdb").read_bytes()
    with subprocess.Popen([env.binary, "import", "--cluster", shards.text, "-"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          env=environment_of()) as process:
        assert process.stdin is not None
        process.stdin.write(dump[:len(dump) // 2])
        wait_until(lambda: shards.ask(0, "DBSIZE") == 1, 30, "the first part is stored")
        shards.split(0)
        output = process.communicate(dump[len(dump) // 2:], 60)[0]
    expect_equal(process.returncode, 0, output)
    expect(shards.ask(1, "LRANGE", name, 0, -1) == elements, "the list differs")
    expect_swept(shards, 1)


if __name__ == "__main__":
    run()
