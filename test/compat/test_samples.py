"""What each released version wrote (samples.py) is opened, read and judged right by this one."""

import copy
import json
import os
import shutil
import time
from pathlib import Path
from typing import Any

import released  # puts test/lib into the path
import samples

import init_sample
import native
import resp
import search_sample
import shards_sample
from archives import Archive, Range, Writes
from cluster import Cluster, Environment
from shard_backups import restore_shard, tool
from sharded_cluster import Shards
from surface import check_holds
from tap import case, expect, expect_equal, run, wait_until
from undoing import Shell, suggested

import etcd


def correct_groups(item):
    """
    Below level 12, a stream's lag counts trimmed entries, and an unnamed consumer is listed for the
    entries that XNACK has released. Their group lists those at every level.
    """
    if item.get("type") != "stream":
        return
    info = item["value"][1]
    for group in info["groups"]:
        group["consumers"] = [consumer for consumer in group["consumers"] if consumer["name"]]
        group["lag"] = group["lag"] and min(group["lag"], info["length"])


def check_keys(found, wanted, where):
    """Every key but those that have expired since is there with all that belongs to it."""
    now = time.time() * 1000
    expired = {key for key, item in wanted.items()
               if key not in found and 0 < item["expires"] <= now}
    expect_equal(sorted(found), sorted(set(wanted) - expired), "the keys of " + where)
    for key, item in found.items():
        correct_groups(item)
        correct_groups(wanted[key])
        check_holds(item, wanted[key], "%s: %s" % (where, key))


def check_change_stream(found, wanted):
    """Keys expire after a sample was recorded, and a restore adds an entry, so the stream grows."""
    (entries, info), (old_entries, old_info) = found["value"], wanted["value"]
    expect_equal(entries[:len(old_entries)], old_entries, "the change stream")
    for group, old_group in zip(info["groups"], old_info["groups"], strict=True):
        check_holds(group, {name: value for name, value in old_group.items() if name != "lag"},
                    "a group of the change stream")


def check_contents(cluster, wanted, shard=None):
    found, wanted = samples.contents(cluster, shard), copy.deepcopy(wanted)
    stream = wanted.get("settings", {}).get("changes-stream")
    if stream:
        check_change_stream(found["databases"]["0"].pop(stream),
                            wanted["databases"]["0"].pop(stream))
    if "strings" in wanted:
        check_keys(found["strings"], wanted["strings"], "the strings")
    for number, database in wanted.get("databases", {}).items():
        check_keys(found["databases"][number], database, "database " + number)
    for name in {"users", "events", "functions", "settings", "newer settings", "search",
                 "trusted"} & set(wanted):
        expect_equal(found[name], wanted[name], name)
    for name, value in wanted.get("etcd", {}).items():
        expect_equal(found["etcd"][name], value, "etcd's " + name)


def check_session(cluster, session):
    """A write that is sent once more has the reply that it had, and no effect."""
    with cluster.client() as client:
        numbers = (session["session"], session["sequence"], session["sequence"] - 1)
        key = session["key"].encode()
        again = client.call(native.ADD, key=key, number=7, session=numbers)
        expect_equal(again.count, session["sum"], "the reply to a repeated write")
        expect_equal(client.get(key)[0], b"%d" % session["sum"], "the value after it")


def check_directory(env, data, wanted):
    verified = env.run("verify", data)
    expect_equal(verified.returncode, 0, "verify %s: %r" % (data, verified))
    found = json.loads(env.run("inspect", data, "--json", "--entries").stdout)
    check_holds(found, dict(wanted, directory=data), "inspect")


def check_replay(env, log):
    """Returns the commands of the log's feature level that do not occur in it."""
    digests, missing = samples.replay(os.path.dirname(env.binary),
                                      os.path.join(env.folder, log["data"]), log["level"])
    for index in sorted(log["digests"], key=int):
        expect_equal(digests[index], log["digests"][index], "the digest at entry " + index)
    return missing


def check_restore(env: Environment, backup: str, wanted: dict[str, Any]) -> None:
    wanted.get("etcd", {}).pop("history", None)  # A restore compacts etcd's history.
    cluster = etcd.cluster(env, size=1, start=False)
    done = env.run("restore", backup, "--node-id", "1", "--cluster", cluster.text,
                   "--data-dir", cluster.servers[0].data)
    expect_equal(done.returncode, 0, "exit status of restore: %r" % done.stderr)
    check_contents(cluster.start(), wanted)
    cluster.stop()


def finish_the_upgrade(env, cluster):
    """From here on the servers write what only this version can read."""
    wait_until(lambda: env.client(cluster, "upgrade", "finish").returncode == 0, 15,
               "the upgrade is finished")


@released.case_for_each()
def a_directory_is_served_with_all_that_was_in_it(env, release):
    expected = samples.unpack(release, env.folder, "alone")["alone"]
    cluster = samples.alone(env)
    check_directory(env, cluster.servers[0].data, expected["inspect"])
    cluster.start()
    check_contents(cluster, expected["contents"])
    check_session(cluster, expected["session"])
    finish_the_upgrade(env, cluster)
    check_session(cluster, expected["session"])
    cluster.servers[0].kill()
    cluster.start()
    check_contents(cluster, expected["contents"])


@released.case_for_each()
def a_cluster_goes_on_from_its_directories(env, release):
    expected = samples.unpack(release, env.folder, "three")["three"]
    cluster, joined = samples.three(env)
    cluster.servers[2] = joined
    for server in cluster.servers:
        check_directory(env, server.data, expected["inspect"][str(server.id)])
    cluster.start()
    check_contents(cluster, expected["contents"])
    check_session(cluster, expected["session"])
    finish_the_upgrade(env, cluster)
    for server in cluster.servers:
        server.kill()
    cluster.start()
    check_contents(cluster, expected["contents"])
    cluster.wait_equal()


@released.case_for_each()
def a_backup_is_restored(env, release):
    expected = samples.unpack(release, env.folder, "alone")["alone"]
    check_restore(env, os.path.join(env.folder, "alone", "backup"), expected["backup"])


@released.case_for_each(since="4b95f18")
def an_export_is_imported(env, release):
    """An export has no revisions, no users, no expiries of fields, and no active times of a
    stream's consumers."""
    expected = samples.unpack(release, env.folder, "alone")["alone"]["backup"]
    for item in expected["databases"]["0"].values():
        item.pop("fields expire", None)
        for group in item["value"][1]["groups"] if item["type"] == "stream" else []:
            for consumer in group["consumers"]:
                consumer.pop("active-time", None)
    version = expected.get("newer settings", {}).get("redis-compatibility", "7.0")
    cluster = etcd.cluster(env, size=1, arguments=["--redis-compatibility", version])
    done = env.run("import", "--cluster", cluster.text,
                   os.path.join(env.folder, "alone", "export.rdb"))
    expect_equal(done.returncode, 0, "exit status of import: %r" % done.stderr)
    check_contents(cluster, {name: expected[name] for name in ("databases", "functions")})
    if "search" in expected:
        found = samples.contents(cluster)["search"]
        for name in ("definitions", "results"):
            expect_equal(found[name], expected["search"][name], "the indexes' " + name)


@released.case_for_each()
def a_log_leads_to_the_same_state_entry_by_entry(env, release):
    log = samples.unpack(release, env.folder, "alone", "three")["log"]
    missing = check_replay(env, log)
    if release == released.LAST:
        expect_equal(missing, log["missing"], "commands that the release does not know, or this "
                     "version no longer; those that are new need a higher level")


@released.case_for_each(timeout=90, since="732657f8")
def entries_that_exceeded_limits_have_the_same_effect(env, release):
    check_replay(env, samples.unpack(release, env.folder, "limits")["limits"])


@released.case_for_each(since="e33d4c93")
def a_voided_entry_stays_void(env: Environment, release: str) -> None:
    expected = samples.unpack(release, env.folder, "voided")["voided"]
    cluster = samples.single(env, "voided")
    check_directory(env, cluster.servers[0].data, expected["inspect"])
    check_contents(cluster.start(), expected["contents"])


@released.case_for_each(since="e33d4c93")
def a_migration_continues_at_its_position(env: Environment, release: str) -> None:
    expected = samples.unpack(release, env.folder, "migration")["migration"]
    check_replay(env, expected)
    cluster = samples.single(env, "migration").start()
    check_contents(cluster, expected["contents"])
    finish_the_upgrade(env, cluster)
    check_holds(samples.links(cluster), expected["links"], "the links")
    check_holds(samples.link_records(cluster), expected.get("records", {}), "their records")
    link, = (link for link in expected["links"] if link["keyspace"] == "redis")
    with resp.Connection(cluster.servers[0].client_address) as connection:
        expect_equal(connection.ask("INCR", "new").code, "READONLY", "an application's write")
        replies = connection.pipeline([
            ("MULTI",), ("KV.FOLLOW", "AT", link["link"], link["epoch"], link["position"], "next"),
            ("INCR", "new"), ("EXEC",)])
    expect_equal(replies[-1], [b"OK", 1], "the source's next write")


def unpack_archive(env: Environment, release: str) -> tuple[Archive, Cluster, dict[str, Any]]:
    """Returns the archive, its cluster, which is not started, and what the release said of it."""
    archive = Archive(env)
    expected = samples.unpack(release, env.folder, "archive", "archived")["archive"]
    return archive, samples.single(env, "archived"), expected


@released.case_for_each(timeout=90, since="6c11fd36")
def an_archive_is_rewound_to_each_moment(env: Environment, release: str) -> None:
    archive, _, expected = unpack_archive(env, release)
    expect_equal(archive.ranges(), [Range(**expected["range"])], "the restorable ranges")
    expect_equal(archive.run("verify", archive.place).returncode, 0, "exit status of verify")
    for moment in expected["moments"].values():
        check_restore(env, archive.rewind("--to-revision", str(moment["revision"])),
                      moment["contents"])


@released.case_for_each(timeout=60, since="6c11fd36")
def a_mistake_in_an_archive_is_undone(env: Environment, release: str) -> None:
    _, cluster, expected = unpack_archive(env, release)
    before, end = (expected["moments"][name]["contents"]["databases"]
                   for name in ("before the mistake", "at the end"))
    shell = Shell(env, KVAPP_CLUSTER=cluster.start().text)
    shell.undo(suggested(shell.run("kvapp inspect archive --command flushall")))
    check_contents(cluster, {"databases": {number: before[number] | end[number] for number in end}})


@case(timeout=60)
def an_archive_without_origins_says_that_it_cannot_answer(env: Environment) -> None:
    _, cluster, _ = unpack_archive(env, "e2670409")
    shell = Shell(env, KVAPP_CLUSTER=cluster.start().text)
    for line in "inspect archive --by-user shop", "undo archive --by-user shop --key a --yes":
        said = shell.run("kvapp " + line, 1)
        expect("does not record" in said and "kvapp undo " not in said, line, said)


@released.case_for_each(timeout=120, since="6c11fd36")
def an_archive_continues_without_a_gap(env: Environment, release: str) -> None:
    archive, cluster, expected = unpack_archive(env, release)
    writes = Writes(cluster.start())
    with archive.archiver(cluster):
        writes.add()
        finish_the_upgrade(env, cluster)
        span, = archive.wait_for(writes.add())
    expect_equal((span.chain, span.first), (expected["range"]["chain"], expected["range"]["first"]),
                 "the start of the range")
    for write in writes.done:
        expect_equal(archive.values("--to-revision", str(write.revision)), [write.value],
                     "the value at revision %d" % write.revision)


def unpack_witness(env: Environment, release: str) -> tuple[Cluster, dict[str, Any]]:
    """Returns the cluster, which is not started, and what the release said of it."""
    expected = samples.unpack(release, env.folder, "witness")["witness"]
    return samples.witness(env), expected


@released.case_for_each(timeout=60, since="e2670409")
def a_saved_vector_graph_is_loaded(env: Environment, release: str) -> None:
    cluster, expected = unpack_witness(env, release)
    for server in cluster.servers:
        check_directory(env, server.data, expected["inspect"][str(server.id)])
    cluster.start()
    for server in cluster.servers[:2]:
        search_sample.check_graph(server)
    check_contents(cluster, expected["contents"])


@released.case_for_each(timeout=60, since="e2670409")
def a_witness_hands_over_the_writes_that_a_member_lacks(env: Environment, release: str) -> None:
    cluster, expected = unpack_witness(env, release)
    for server in cluster.servers[1:]:
        server.start()
    check_contents(cluster, expected["contents"])


@released.case_for_each(timeout=60, since="e2670409")
def the_directory_of_a_witness_has_all_data(env: Environment, release: str) -> None:
    cluster, expected = unpack_witness(env, release)
    cluster.server(3).arguments.remove("--witness")
    for server in cluster.servers[1:]:
        server.start()
    expect_equal(cluster.wait_leader().id, 3, "the leader, which needs the longer log")
    check_contents(cluster, expected["contents"])
    cluster.wait_equal()


def unpack_init(env: Environment, release: str) -> tuple[init_sample.Machines, dict[str, str]]:
    expected = samples.unpack(release, env.folder, "init")["init"]
    return init_sample.Machines(env), expected


@released.case_for_each(timeout=90, since="e2670409")
def the_files_of_init_run_and_administer_their_cluster(env: Environment, release: str) -> None:
    machines, expected = unpack_init(env, release)
    for path in machines.directory.glob("*.conf"):
        machines.run("config", "check", path)
    machines.launch_all()
    expect_equal(machines.run("client", "get", "planet"), "earth\n", "the administrator's read")
    expect_equal(machines.run("client", "--user", "app", "get", "planet",
                              KVAPP_PASSWORD=expected["password"]), "earth\n", "the user's read")
    members = json.loads(machines.run("client", "--json", "member", "list"))["members"]
    expect_equal([one["id"] for one in members if one.get("witness")], [3], "the witnesses")
    # The new server's certificate comes from the recorded CA.
    machines.start_printed(machines.run("client", "member", "add", machines.address()))
    machines.wait_for_voters([*init_sample.IDS, 4])


@released.case_for_each(timeout=90, since="e2670409")
def the_files_of_init_move_to_new_addresses(env: Environment, release: str) -> None:
    machines, _ = unpack_init(env, release)
    moves = ",".join(f"{number}=127.0.0.9:{env.ports.take()}" for number in init_sample.IDS)
    machines.run("init", "--move", moves)
    for number in init_sample.IDS:
        shutil.copy(machines.directory / f"server-{number}.conf",
                    machines.host(number) / "kvapp.conf")
    machines.launch_all()
    machines.run("client", "member", "move", moves)
    expect_equal(machines.run("client", "get", "planet"), "earth\n", "the key")


@released.case_for_each(timeout=60, since="e2670409")
def unused_files_of_init_start_a_cluster(env: Environment, release: str) -> None:
    machines, _ = unpack_init(env, release)
    for number in init_sample.IDS:
        shutil.rmtree(machines.host(number) / "data")
        machines.launch(number)
    machines.run("client", "found")
    expect_equal(machines.run("client", "incr", "planet"), "1\n", "the administrator's write")


@released.case_for_each(timeout=60, since="e2670409")
def files_of_init_start_no_empty_cluster_elsewhere(env: Environment, release: str) -> None:
    """Since 834378b9, the files have `data-dir = auto`, so the working directory does not count."""
    machines, _ = unpack_init(env, release)
    servers = [machines.launch(number, Path(env.folder)) for number in init_sample.IDS]
    if not released.is_older(release, "834378b9"):
        expect_equal(machines.run("client", "get", "planet"), "earth\n", "the key")
        return
    for server in servers:
        wait_until(lambda log=server.log: "has an empty data directory" in log(), 30, "the reason")
        expect("founding the new cluster" not in server.log(), "the server waits", server.log())


def check_shards(shards: Shards, expected: dict[str, Any], moment: str) -> None:
    expect_equal(shards_sample.slots(shards.succeed("--json", "shard", "list")), expected["slots"],
                 "the slots")
    for number, cluster in enumerate(shards.clusters):
        check_contents(cluster, expected[moment][number], number)


def restore_set(env: Environment, place: Path, expected: dict[str, Any], moment: str) -> None:
    expected[moment][0]["etcd"].pop("history")  # A restore compacts etcd's history.
    shards = Shards(env, len(expected["slots"]))
    etcd.open_port(env, shards.servers[0])
    for number in range(len(shards.clusters)):
        restore_shard(shards, number, place)
    check_shards(shards.start(), expected, moment)


@released.case_for_each(timeout=120, since="834378b9")
def both_sides_of_a_split_are_served_with_their_saved_indexes(env: Environment,
                                                              release: str) -> None:
    expected = samples.unpack(release, env.folder, "split")["split"]
    shards = shards_sample.plain_cluster(env)
    shards.clusters.append(shards_sample.child_of(env, shards))
    for server, inspected in zip(shards.servers, expected["inspect"], strict=True):
        check_directory(env, server.data, inspected)
    shards.start(assemble=False)
    for server in shards.servers:
        search_sample.check_texts(server)
    check_shards(shards, expected, "contents")
    finish_the_upgrade(env, shards)
    for server in shards.servers:
        server.kill()
    check_shards(shards.start(assemble=False), expected, "contents")


@released.case_for_each(timeout=60, since="834378b9")
def the_log_of_a_split_leads_to_the_same_state(env: Environment, release: str) -> None:
    expected = samples.unpack(release, env.folder, "split")["split"]
    expect_equal([shards_sample.replay_split(env, shard) for shard in range(2)],
                 expected["digests"], "the digests")


@released.case_for_each(timeout=90, since="834378b9")
def a_backup_set_is_restored(env: Environment, release: str) -> None:
    expected = samples.unpack(release, env.folder, "split")["split"]
    place = Path(env.folder, "split", "set")
    tool(env, "verify", place)
    restore_set(env, place, expected, "backup")


@released.case_for_each(timeout=90, since="834378b9")
def an_archive_is_rewound_across_a_split(env: Environment, release: str) -> None:
    expected = samples.unpack(release, env.folder, "split")["split"]
    archive, place = Path(env.folder, "split", "archive"), Path(env.folder, "rewound")
    tool(env, "verify", archive)
    tool(env, "rewind", archive, "--to-end", "--output", place)
    restore_set(env, place, expected, "contents")


def unpack_machines(env: Environment,
                    release: str) -> tuple[shards_sample.Machines, dict[str, Any]]:
    expected = samples.unpack(release, env.folder, "machines")["machines"]
    return shards_sample.Machines(env), expected


@released.case_for_each(timeout=180, since="834378b9")
def the_files_of_init_run_and_split_their_shards(env: Environment, release: str) -> None:
    machines, expected = unpack_machines(env, release)
    for path in machines.directory.glob("*.conf"):
        machines.run("config", "check", path)
    for number in shards_sample.MACHINE_IDS:
        machines.boot(machines.machine(number))
    machines.check_keys(expected["password"])
    expect_equal(shards_sample.slots(machines.run("client", "--json", "shard", "list")),
                 expected["slots"], "the slots")
    for shard in range(2):
        machines.await_voters(shard, [1, 2, 3])
    machines.run("client", "upgrade", "finish")
    machines.split(2, 5)  # The new machine's certificate comes from the recorded CA.
    machines.check_keys(expected["password"])


@released.case_for_each(timeout=120, since="834378b9")
def the_files_of_init_restore_their_shards_elsewhere(env: Environment, release: str) -> None:
    machines, expected = unpack_machines(env, release)
    machines.run("init", "--restore", machines.host(5))
    machines.run("restore", machines.root / "set", "--config", machines.file(5))
    machines.bring_up(5)
    machines.check_keys(expected["password"])


@released.case_for_each(timeout=180, since="834378b9")
def the_files_of_init_restore_their_shards_in_place(env: Environment, release: str) -> None:
    machines, expected = unpack_machines(env, release)
    for data in machines.directory.glob("data-*"):
        shutil.rmtree(data)
    for number in shards_sample.MACHINE_IDS:
        machines.run("restore", machines.root / "set", "--config", machines.file(number))
        machines.boot(machines.machine(number))
    for shard in range(2):
        machines.await_voters(shard, [1, 2, 3])
    machines.check_keys(expected["password"])
    expect_equal(shards_sample.slots(machines.run("client", "--json", "shard", "list")),
                 expected["slots"], "the slots")


run()
