"""Backups of all shards, and their restores."""

import json
import os
import re
import shutil
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from bucket import Bucket
from cluster import Environment
from machines import Machines
from regular_backups import RegularBackups
from shard_backups import (back_up, files_of, fill, keys_in, manifests_in, restore_all,
                           restore_shard, tool)
from sharded_cluster import Shards
from tap import case, expect, expect_equal, run, wait_until

REVOKED = "ab" * 32


def write_machine_file(shards: Shards, position: int, numbers: list[int]) -> Path:
    """Writes the file of a machine that has this member of these shards."""
    lines = [f"cluster = {shards.text}"]
    for number in numbers:
        server = shards.clusters[number].servers[position]
        lines += [f"[shard {number}]", f"node-id = {server.id}", f"bind = {server.address}",
                  f"data-dir = {server.data}"]
    path = Path(shards.env.folder, f"machine-{position}.conf")
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")
    return path


@case(timeout=90)
def a_restored_copy_has_all_keys_and_leaves_the_original_alone(env: Environment) -> None:
    shards = Shards(env, 2).start()
    written = fill(shards, "old")
    place = Path(env.folder, "set")
    tool(env, "client", "--cluster", shards.clusters[1].text, "backup", place)
    verdict = tool(env, "verify", place)
    expect("shard 1 of 2" in verdict and "valid backup of all 2 shards" in verdict, verdict)
    expect("shard 1 of 2" in tool(env, "verify", place / "shard-1"), "a file names no shard")
    listed = json.loads(tool(env, "inspect", place, "--json"))["shards"]
    expect_equal([Path(one["file"]) for one in listed], files_of(manifests_in(place)[0]))
    shards.succeed("acl", "setuser", "original")
    copy = Shards(env, 2)
    output = tool(env, "restore", place, "--config", write_machine_file(copy, 0, [0, 1]))
    expect("kvapp client shard assemble" in output, "no next step", output)
    copy.start(assemble=False)
    expect_equal(copy.ask(1, "GET", copy.key_of(1, "old")).code, "CLUSTERDOWN")
    expect(copy.succeed("shard", "assemble").count("restored") == 2, "not restored")
    expect_equal(keys_in(copy), written)
    copy.succeed("acl", "setuser", "copy")
    for one, own in ((shards, b"original"), (copy, b"copy")):
        for number in range(2):
            expect_equal(sorted(one.ask(number, "ACL", "USERS")), sorted([b"default", own]))
        moved = one.ask(0, "GET", one.key_of(1))
        expect(one.clusters[1].servers[0].direct_address.encode() in moved, "another cluster",
               moved)


@case(timeout=180)
def machines_with_witnesses_are_restored_and_keys_stay_revoked(env: Environment) -> None:
    shards = Shards(env, 2).start()
    written = fill(shards, "old")
    place = back_up(shards)
    copy = Shards(env, 2, 3)
    for number, position in ((0, 2), (1, 0)):  # The witness of shard 1 is its first leader.
        copy.clusters[number].servers[position].arguments.append("--witness")
    Path(env.folder, "revoked.txt").write_text(REVOKED + "\n", encoding="ascii")
    for position in range(3):
        tool(env, "restore", manifests_in(place)[0], "--config",
             write_machine_file(copy, position, [0, 1]))
    copy.start()
    expect_equal(keys_in(copy), written)
    wait_until(lambda: all(REVOKED in str(copy.ask(number, "KV.TRUSTED")) for number in range(2)),
               30, "every shard has recorded the revocation")


@case(timeout=300)
def a_cluster_of_init_is_restored_with_one_command_on_each_machine(env: Environment) -> None:
    machines, place = Machines(env, 3), Path(env.folder, "monday")
    machines.create(machines.host(1), machines.host(2), "--witness", machines.host(3))
    machines.bring_up(1, 2, 3)
    machines.write_all("first")
    machines.run("client", "user", "add", "gone")
    machines.run("client", "backup", place)
    machines.run("client", "acl", "deluser", "gone")
    machines.run("client", "user", "password", "admin")
    machines.run("client", "revoke", "server", "1")
    revoked = re.findall(r"(?m)^[0-9a-f]{64}", machines.text("revoked.txt"))[0]
    for machine in machines.servers.values():
        machine.kill()
    machines.run("init", "--restore", machines.host(4), machines.host(5), "--witness",
                 machines.host(6))
    for number in (4, 5, 6):
        output = machines.run("restore", place, "--config", machines.file(number))
        expect_equal(re.findall(r": shard (\d), server", output), ["0", "1", "2"], output)
    machines.bring_up(4, 5, 6)
    machines.expect_all("first")
    for shard in "012":
        expect("gone" not in machines.run("client", "--shard", shard, "acl", "list"), shard)
    wait_until(lambda: all(revoked in machines.run("client", "--shard", shard, "kv.trusted")
                           for shard in "012"), 60, "every shard has recorded the revocation")


@case(timeout=90)
def a_missing_or_foreign_shard_is_refused_before_anything_changes(env: Environment) -> None:
    shards = Shards(env).start()
    place = back_up(shards)
    files = files_of(manifests_in(place)[0])
    foreign = files_of(manifests_in(back_up(Shards(env).start(), "foreign"))[0])
    later = files_of(manifests_in(back_up(shards, "later"))[0])
    plain = Path(env.folder, "plain.backup")
    tool(env, "client", "--cluster", env.cluster(1).text, "backup", plain)
    copy = Shards(env)
    config = write_machine_file(copy, 0, [0, 1, 2])
    right = files[2].read_bytes()
    for content, reason in (
            (files[1].read_bytes(), "holds shard 1, not shard 2"),
            (foreign[2].read_bytes(), "holds shard 2 of another cluster"),
            (plain.read_bytes(), "its cluster had no shards"),
            (later[2].read_bytes(), "is not the backup of shard 2 that the manifest lists"),
            (right[:-10], "damaged"),
            (None, "the backup of shard 2 is missing")):
        files[2].unlink()
        if content is not None:
            files[2].write_bytes(content)
        for words in (("restore", place, "--config", config), ("verify", place)):
            output = tool(env, *words, status=1)
            expect(reason in output, "another reason", reason, output)
    alone = ("--data-dir", copy.servers[0].data)
    refusals: list[tuple[tuple[Any, ...], str]] = [
        ((place, "--config", write_machine_file(copy, 0, [0, 1])), "shard 2 is missing"),
        ((files[0], "--config", config), "found no manifest"),
        ((files[0], "--shard", "1", *alone), "holds shard 0, not shard 1"),
        ((place, "--shard", "3", *alone), "has 3 shards"),
        ((place, *alone), "Restore needs --shard"),
        ((manifests_in(place)[0], *alone), "Restore needs --shard"),
    ]
    for arguments, reason in refusals:
        output = tool(env, "restore", *arguments, status=1)
        expect(reason in output, "another reason", reason, output)
    expect(not any(os.path.exists(server.data) for server in copy.servers), "a directory exists")
    expect("restore it with --shard 0" in tool(env, "restore", files[0], *alone, status=1), "taken")
    manifests_in(place)[0].write_text("{}", encoding="ascii")
    expect("is damaged" in tool(env, "verify", place, status=1), "a damaged manifest passes")


@case(timeout=90)
def a_destination_with_both_kinds_never_gives_the_older_one(env: Environment) -> None:
    shards, plain = Shards(env, 2).start(), env.cluster(1)
    place, out = Path(env.folder, "both"), Path(env.folder, "out")
    place.mkdir()

    def take(cluster: str) -> None:
        time.sleep(1.1)  # Names have whole seconds.
        tool(env, "client", "--cluster", cluster, "backup", place, "--keep", "9")

    def expect_refusal(status: int, *words: str | Path) -> None:
        output = tool(env, *words, status=status)
        expect(" is newer than " in output and manifests_in(place)[-1].name in output and
               max(place.glob("*.backup")).name in output and not out.exists(),
               "another refusal", output)

    take(plain.text)
    take(shards.text)
    expect_refusal(1, "restore", place, "--data-dir", out)
    expect_refusal(2, "export", "--backup", place, out)
    expect("all 2 shards" in tool(env, "verify", place), "the newer set is refused")
    tool(env, "export", "--backup", max(place.glob("*.backup")), f"{out}-old.rdb")
    take(plain.text)
    expect_refusal(1, "verify", place)
    expect_refusal(1, "restore", place, "--shard", "0", "--data-dir", out)
    expect_refusal(2, "rewind", place, "--to-end", "--output", out)
    expect_refusal(2, "undo", place, "--cluster", shards.text, "--command", "flush")
    expect("all 2 shards" in tool(env, "verify", manifests_in(place)[0]), "a named set is refused")
    tool(env, "export", "--backup", place, f"{out}-new.rdb")
    tool(env, "restore", place, "--data-dir", out)


@case(timeout=60)
def export_and_restore_give_their_own_advice_for_a_set(env: Environment) -> None:
    place, out = back_up(Shards(env, 2).start()), Path(env.folder, "out")
    for word in (place, manifests_in(place)[0]):
        output = tool(env, "export", "--backup", word, out, status=2)
        expect("shard-N" in output and "--shard" not in output, "wrong advice", output)
    output = tool(env, "restore", place, "--data-dir", out, status=1)
    expect("needs --shard" in output and "export" not in output, "wrong advice", output)
    tool(env, "export", "--backup", place / "shard-1", out)


@case(timeout=90)
def a_backup_that_lacks_a_shard_has_no_manifest(env: Environment) -> None:
    shards = Shards(env).start()
    place, file = Path(env.folder, "set"), Path(env.folder, "one.backup")
    shards.succeed("backup", "--shard", "2", str(file))
    expect("shard 2 of 3" in tool(env, "verify", file), "another shard")
    for word in (file, "-"):
        output = tool(env, "client", "--cluster", shards.text, "backup", word, "--force", status=2)
        expect("a file for each shard" in output, "one file for all shards", output)
    swapped = "/".join(shards.clusters[number].text for number in (0, 2, 1))
    expect("no manifest" in tool(env, "client", "--cluster", swapped, "backup", place, status=2),
           "shards in the wrong order")
    shards.clusters[1].stop()
    output = tool(env, "client", "--cluster", shards.text, "backup", place, status=3)
    expect("shard 1: " in output and "no manifest" in output, "another message", output)
    expect_equal([len(list(place.glob(f"shard-{n}/*.backup"))) for n in range(3)], [2, 0, 1])
    expect("has no manifest" in tool(env, "verify", place, status=1), "it is taken for whole")


@case(timeout=120)
def one_shard_is_restored_into_a_running_cluster_with_the_newer_users(env: Environment) -> None:
    shards = Shards(env, 2).start()
    written = fill(shards, "old")
    shards.succeed("acl", "setuser", "deleted")
    place = back_up(shards)
    shards.succeed("acl", "deluser", "deleted")
    shards.succeed("acl", "setuser", "added")
    shards.succeed("kv.trust", "revoke", REVOKED)
    for number in (1, 0):
        other = 1 - number
        key = shards.key_of(other, "new")
        shards.clusters[number].stop()
        shards.clusters[number] = shards.new_cluster(number)
        restore_shard(shards, number, place)
        shards.clusters[number].start()
        expect_equal(shards.ask(other, "SET", key, "v"), b"OK")
        output = shards.succeed("shard", "assemble")
        expect(f"shard {number}: restored" in output and f"shard {other}: unchanged" in output,
               output)
        expect_equal(keys_in(shards), written | {key: b"v"})
        expect_equal(sorted(shards.ask(number, "ACL", "USERS")), [b"added", b"default"])
        expect(REVOKED in str(shards.ask(number, "KV.TRUSTED")), "a revoked key is valid again")
    expect("all 2 shards" in tool(env, "verify", back_up(shards)), "no backup after a restore")


@case(timeout=120)
def a_shard_that_lost_its_majority_is_recovered(env: Environment) -> None:
    shards = Shards(env, 2)
    shards.clusters[1] = env.cluster(3, start=False, arguments=["--shard", "1"])
    written = fill(shards.start(), "old")
    cluster = shards.clusters[1]
    survivor = cluster.wait_leader()
    for server in cluster.servers:
        server.kill()
    output = tool(env, "recover", survivor.data, "--yes", "--shard", "0", status=1)
    expect("holds shard 1, not shard 0" in output, "another reason", output)
    expect("shard assemble" in tool(env, "recover", survivor.data, "--yes"), "no next step")
    cluster.servers, cluster.text = [survivor], f"{survivor.id}={survivor.address}"
    cluster.start()
    expect("shard 1: restored" in shards.succeed("shard", "assemble"), "not assembled")
    expect_equal(keys_in(shards), written)


@case(timeout=120)
def a_bucket_keeps_the_newest_sets(env: Environment) -> None:
    shards = Shards(env, 2).start()
    url = "s3://vault/main"
    with Bucket() as bucket:
        variables = bucket.variables()
        for index in range(4):
            written = fill(shards, f"round{index}")
            tool(env, "client", "--cluster", shards.text, "backup", url, "--keep", "2", **variables)
        expect_equal(sorted(key.split("/")[1][:7] for key in bucket.keys()),
                     ["kvapp-2"] * 2 + ["shard-0"] * 2 + ["shard-1"] * 2)
        expect("all 2 shards" in tool(env, "verify", url, **variables), "not verified")
        expect_equal(keys_in(restore_all(env, 2, url, **variables)), written)
        refusal = tool(env, "restore", url, "--config", write_machine_file(Shards(env, 2), 0, [0]),
                       status=1, **variables | {"AWS_SECRET_ACCESS_KEY": "wrong"})
        expect("cannot be listed" in refusal, "the cause is hidden", refusal)
        del bucket.objects[max(key for key in bucket.keys() if "shard-1" in key)]
        expect("shard 1 is missing" in tool(env, "verify", url, status=1, **variables), "whole")


@case(timeout=120)
def failed_runs_displace_no_complete_set(env: Environment) -> None:
    shards = Shards(env, 2).start()
    place = Path(env.folder, "sets")
    place.mkdir()

    def take(count: int, *options: str, status: int = 0) -> None:
        for _ in range(count):
            shards.ask(0, "INCR", shards.key_of(0))
            tool(env, "client", "--cluster", shards.text, *options, "backup", place, "--keep", "3",
                 status=status)

    take(3)
    before = manifests_in(place)
    shards.servers[1].kill()
    take(2, "--timeout", "2s", status=3)
    shards.servers[1].start()
    shards.await_leader(1)
    take(1)
    expect_equal(manifests_in(place)[:-1], before[1:])
    for manifest in manifests_in(place):
        tool(env, "verify", manifest)
    take(2)
    listed = [file for manifest in manifests_in(place) for file in files_of(manifest)]
    expect_equal(len(listed), 6)
    expect_equal(sorted(place.glob("shard-*/*")), sorted(listed), "the files that remain")


@case(timeout=120)
def a_full_destination_keeps_its_newest_set(env: Environment) -> None:
    shards = Shards(env, 2).start()
    url = "s3://vault/main"
    shards.ask(0, "SET", shards.key_of(0), os.urandom(100_000))
    with Bucket() as bucket:
        bucket.quota = 350_000  # for three files of shard 0
        variables = bucket.variables()
        words = ("client", "--cluster", shards.text, "--timeout", "2s", "backup", url,
                 "--keep", "9")
        for _ in range(2):
            tool(env, *words, status=0, **variables)
        shards.servers[1].kill()
        outputs = [tool(env, *words, status=3, **variables) for _ in range(3)]
        for output in outputs[1:]:
            expect("deleted early" in output and ": OK" in output, "no room was made", output)
        expect("all 2 shards" in tool(env, "verify", url, **variables), "the last set is lost")


@case(timeout=120)
def a_shard_that_is_replaced_during_the_backup_is_backed_up_again(env: Environment) -> None:
    shards = Shards(env, 2).start()
    place, url = back_up(shards), "s3://vault/main"
    is_uploading, is_replaced = threading.Event(), threading.Event()
    with Bucket() as bucket, ThreadPoolExecutor() as pool:
        def hold_second_file(*_: Any) -> None:
            if bucket.keys():
                is_uploading.set()
                is_replaced.wait(60)

        bucket.on_request = hold_second_file
        variables = bucket.variables()
        backup = pool.submit(tool, env, "client", "--cluster", shards.clusters[1].text, "backup",
                             url, **variables)
        expect(is_uploading.wait(60), "shard 1 is not uploaded")
        shards.clusters[0].stop()
        shards.clusters[0] = shards.new_cluster(0)
        restore_shard(shards, 0, place)
        shards.clusters[0].start()
        shards.succeed("shard", "assemble")
        shards.ask(0, "SET", shards.key_of(0), "v")
        is_replaced.set()
        output = backup.result()
        expect_equal(re.findall(r"shard-(\d)/", output), ["0", "1", "0"], output)
        expect_equal(keys_in(restore_all(env, 2, url, **variables)), {shards.key_of(0): b"v"})


@case(timeout=180)
def a_schedule_continues_while_a_shard_is_down(env: Environment) -> None:
    shards = Shards(env, 2).start()
    shards.succeed("acl", "setuser", "backup", "on", ">secret", "%R~*", "+sync")
    place = Path(env.folder, "sets")
    place.mkdir()

    def count(number: int) -> int:
        return int(backups.output().count(f"shard-{number}/kvapp-"))

    def await_more(*numbers: int) -> None:
        wanted = {number: count(number) + 3 for number in numbers}
        wait_until(lambda: all(count(number) >= wanted[number] for number in numbers), 60,
                   f"three more backups of the shards {numbers}")

    with RegularBackups(env, shards.clusters[0], str(place), "--every", "1s", "--keep", "2",
                        "--user", "backup", variables={"KVAPP_PASSWORD": "secret"}) as backups:
        await_more(0, 1)
        for number in range(2):
            health = shards.run("--shard", str(number), "health").stdout
            expect(b"backup@" in health, "the shard has no note of its backup", health)
        shards.clusters[1].stop()
        written = {shards.key_of(0): b"v"}
        expect_equal(shards.ask(0, "SET", shards.key_of(0), "v"), b"OK")
        await_more(0)
        backups.wait_for_text("shard 1: ")
        frozen = Path(env.folder, "frozen")
        shards.clusters[0].stop()
        backups.wait_for_text("shard 0: ")
        shutil.copytree(place, frozen)
        shards.start(assemble=False)
        await_more(0, 1)
    expect_equal(keys_in(restore_all(env, 2, frozen)), written)
    expect(1 <= len(manifests_in(place)) <= 4, "manifests pile up", manifests_in(place))
    expect(len(list(place.glob("shard-*/*.backup"))) <= 6, "backups pile up")
    tool(env, "verify", place)
    shards.succeed("kv.backup", "forget")
    for number in range(2):
        health = shards.run("--shard", str(number), "health").stdout
        expect(b"backup@" not in health, "a shard still has its note", health)


if __name__ == "__main__":
    run()
