"""What servers do for an archiver: serve their log, retain it, and report the restorable range."""

import json
import os
import shutil
import struct
import subprocess
import sys
import threading
import time
import urllib.request
from typing import Any
from collections.abc import Sequence

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

# pylint: disable=wrong-import-position
import log_tool
import native
import resp
import small_disk
from cluster import Cluster, Environment, Server, environment_of, fill
from log_tool import BEGINNING, fetch, note
from tap import case, expect, expect_equal, run, wait_until

MIB = 1024 * 1024
LOG_REQUEST, MARK, READ = 48, 1, 2
MALFORMED, FOREIGN = -19, -18


def ask(server: Server, *words: object) -> Any:
    return resp.ask(server.client_address, *words, timeout=30)


def page(server: Server, path: str) -> str:
    with urllib.request.urlopen("http://%s%s" % (server.http_address, path), timeout=10) as reply:
        return str(reply.read().decode())


def metric(server: Server, name: str) -> float:
    return float(page(server, "/metrics").split("\n%s " % name)[1].split()[0])


def problems(env: Environment, cluster: Cluster) -> list[str]:
    return [one["problem"] for one in env.json(cluster, "health")["problems"]]


def compact(cluster: Cluster) -> None:
    """Takes two snapshots on each server, after which it needs no earlier entry itself."""
    for _ in range(2):
        fill(cluster, 2, 1)
        cluster.wait_equal()
        for server in cluster.running:
            expect_equal(ask(server, "SAVE"), b"OK", "SAVE")


def archive_all(env: Environment, cluster: Cluster, after: Sequence[int] = BEGINNING) -> list[int]:
    """Fetches the log and notes that it is stored. Returns the cursor."""
    result = fetch(env, cluster, after)
    expect_equal(result["status"], "OK", result["error"])
    expect_equal(note(env, cluster, result["mark"]), "OK", "the note")
    return list(result["after"])


def expect_serves(env: Environment, server: Server, after: Sequence[int]) -> None:
    result = log_tool.call(env, server.address, "fetch", *after)
    expect_equal((result["status"], result["server"]), ("OK", server.client_address), "the fetch")


def expect_whole(result: dict[str, Any]) -> None:
    expect_equal(result["status"], "OK", result["error"])
    expect_equal(result["replayed"], result["digest"], "the digest of the replayed entries")


# ---- fetching ----

@case(timeout=60)
def a_follower_serves_every_acknowledged_write_in_bounded_chunks(env: Environment) -> None:
    cluster = env.cluster(arguments=["--cache-size", "1M"])
    fill(cluster, 60, 100000)
    fill(cluster, 1, MIB, b"large")
    written = cluster.wait_leader().status().applied
    for follower in cluster.followers():
        result = fetch(env, cluster, first=follower.client_address)
        expect_whole(result)
        expect_equal(result["server"], follower.client_address, "the server")
        expect(result["mark"] >= written and result["largest"] < 2 * MIB, "the fetch", result)
    again = fetch(env, cluster, result["after"])
    expect_equal((again["status"], again["chunks"]), ("OK", 0), "a fetch of nothing new")


@case(timeout=60)
def marks_never_lie_inside_the_entries_of_one_script(env: Environment) -> None:
    cluster = env.cluster(size=1)
    script = "for i = 1, 5 do redis.call('SET', i, string.rep('v', 600000)) end return 1"
    replies: list[Any] = []
    writer = threading.Thread(target=lambda: replies.extend(
        ask(cluster.servers[0], "EVAL", script, 0) for _ in range(4)))
    writer.start()
    while writer.is_alive():
        expect_whole(fetch(env, cluster))
    expect_equal(replies, [1] * 4, "the replies")
    expect_whole(fetch(env, cluster))


@case(timeout=90)
def a_fetch_continues_at_another_member_when_the_leader_dies(env: Environment) -> None:
    cluster = env.cluster()
    fill(cluster, 40, 100000)
    leader = cluster.wait_leader()
    with subprocess.Popen(
            log_tool.command(env, leader.address, "fetch", *BEGINNING), stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, env=environment_of(LOG_TOOL_PAUSE="1")) as tool:
        assert tool.stdout is not None
        tool.stdout.readline()
        leader.kill()
        fill(cluster, 1, 1, b"later")
        written = cluster.wait_leader().status().applied
        result = {**json.loads(tool.communicate(b"\n", timeout=60)[0]), "error": ""}
    expect_whole(result)
    expect(result["mark"] >= written and result["server"] != leader.client_address, "it", result)


@case()
def fetching_and_noting_need_the_permissions_of_a_backup(env: Environment) -> None:
    cluster = env.cluster(size=1)
    rules = {"reader": ("~*", "+@read"), "partial": ("~a*", "+sync"), "backup": ("%R~*", "+sync")}
    for user, status in (("reader", "FORBIDDEN"), ("partial", "FORBIDDEN"), ("backup", "OK")):
        ask(cluster.servers[0], "ACL", "SETUSER", user, "on", ">word", *rules[user])
        login = {"LOG_TOOL_USER": user, "LOG_TOOL_PASSWORD": "word"}
        expect_equal(fetch(env, cluster, BEGINNING, "", **login)["status"], status, user)
        expect_equal(note(env, cluster, 1, "place", 1, **login), status, user)
    ask(cluster.servers[0], "ACL", "SETUSER", "default", "resetpass", ">word")
    result = fetch(env, cluster)
    expect_equal((result["status"], result["chunks"]), ("LOGIN", 0), "without a password")


@case()
def a_recreated_cluster_with_the_same_id_is_another_history(env: Environment) -> None:
    cluster = env.cluster(size=1)
    fill(cluster, 5, 10)
    old = fetch(env, cluster)["after"]
    cluster.stop()
    shutil.rmtree(cluster.servers[0].data)
    cluster.start()
    for what in ("a shorter log", "a longer log"):
        # Without the cluster id and the term, only the index and the checksum can tell.
        result = fetch(env, cluster, [0, old[1], 0, old[3]])
        expect_equal((result["status"], result["chunks"]), ("MISMATCH", 0), what)
        fill(cluster, 10, 10)


@case()
def wrong_and_abandoned_requests_leave_the_server_serving(env: Environment) -> None:
    cluster = env.cluster(size=1)
    address = cluster.servers[0].client_address
    with native.Connection(address) as connection:
        incarnation = connection.admin(native.ADMIN_LIST).members[0].incarnation
        for numbers, status in (((1, 1, incarnation ^ 1), FOREIGN),
                                ((1, 2 ** 64 - 1, incarnation), native.BUSY),
                                ((0, 1, incarnation), MALFORMED)):
            connection.send(native.frame(LOG_REQUEST, struct.pack("<QIQQQ", 1, READ, *numbers)))
            expect_equal(connection.receive().status, status, "the status of %r" % (numbers,))
    read = native.frame(LOG_REQUEST, struct.pack("<QIQQQ", 1, READ, 1, 1, incarnation))
    mark = native.frame(LOG_REQUEST, struct.pack("<QIQI", 2, MARK, 2 ** 64 - 1, 0))
    for _ in range(20):
        with native.Connection(address) as connection:
            connection.send((read + mark) * 10)
    expect_whole(fetch(env, cluster))
    expect_equal(cluster.stop(), {1: 0}, "exit status")


# ---- retention ----

@case(timeout=90)
def every_server_retains_the_log_through_flushall_and_a_restart(env: Environment) -> None:
    cluster = env.cluster(arguments=["--segment-size", "4M", "--snapshot-bytes", "100K"])
    after = archive_all(env, cluster)
    fill(cluster, 100, 100000)
    expect_equal(ask(cluster.wait_leader(), "FLUSHALL"), b"OK", "FLUSHALL")
    compact(cluster)
    cluster.stop()
    cluster.start()
    compact(cluster)
    for server in cluster.servers:
        expect_serves(env, server, after)
        expect(metric(server, "kvapp_archive_pending_bytes") > 10 ** 7, "the metric")


@case(timeout=60)
def the_log_is_released_when_it_is_archived_or_the_archive_is_forgotten(env: Environment) -> None:
    cluster = env.cluster(size=1)
    after = archive_all(env, cluster)
    compact(cluster)
    later = archive_all(env, cluster, after)
    wait_until(lambda: fetch(env, cluster, after)["status"] == "NOT_FOUND", 20, "the release")
    compact(cluster)
    expect_serves(env, cluster.servers[0], later)
    ask(cluster.servers[0], "KV.BACKUP", "FORGET")
    wait_until(lambda: fetch(env, cluster, later)["status"] == "NOT_FOUND", 20, "the release")
    expect_equal(metric(cluster.servers[0], "kvapp_archive_retention_drops_total"), 0, "drops")


@case(timeout=60)
def the_slower_of_two_archives_determines_what_is_retained(env: Environment) -> None:
    cluster = env.cluster(size=1)
    after = archive_all(env, cluster)
    compact(cluster)
    expect_equal(note(env, cluster, fetch(env, cluster, after)["mark"], "faster"), "OK", "note")
    compact(cluster)
    expect_serves(env, cluster.servers[0], after)


@case(timeout=60)
def beyond_the_limit_the_log_is_compacted_and_the_fetch_reports_a_gap(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=["--archive-retention", "1G"])
    server = cluster.servers[0]
    after = archive_all(env, cluster)
    expect_equal(ask(server, "CONFIG", "SET", "archive-retention", "10M"), b"OK", "CONFIG SET")
    fill(cluster, 10, 100000)
    compact(cluster)
    expect_serves(env, server, after)
    fill(cluster, 100, 100000)
    wait_until(lambda: "larger than --archive-retention" in server.log(), 20, "the warning")
    result = fetch(env, cluster, after)
    expect_equal((result["status"], result["unreached"]), ("NOT_FOUND", 0), "the fetch")
    expect("entry %d is no longer in the log" % (after[1] + 1) in result["error"], "why", result)
    expect_equal(metric(server, "kvapp_archive_retention_drops_total"), 1, "drops")


@case(timeout=90)
def retention_ends_before_it_fills_the_disk(env: Environment) -> None:
    cluster = env.cluster(size=1, start=False,
                          arguments=["--segment-size", "4M", "--snapshot-bytes", "2M"])
    server = cluster.servers[0]
    with small_disk.small_disks(cluster):
        cluster.start()
        after = archive_all(env, cluster)
        compact(cluster)
        expect_serves(env, server, after)
        with resp.Connection(server.client_address, timeout=30) as connection:
            for _ in range(small_disk.DISK_MIB + 8):
                expect_equal(connection.pipeline([("SET", "key", bytes(MIB // 4))] * 4),
                             [b"OK"] * 4, "the replies")
        expect("the disk is nearly full" in server.log(), "the warning")
        expect_equal(fetch(env, cluster, after)["status"], "NOT_FOUND", "the fetch")


@case(timeout=90)
def a_restarted_server_gives_up_retained_log_on_a_full_disk(env: Environment) -> None:
    cluster = env.cluster(size=1, start=False, arguments=["--segment-size", "4M"])
    server = cluster.servers[0]

    def write() -> Any:
        return ask(server, "SET", "key", bytes(MIB // 4))

    with small_disk.small_disks(cluster):
        cluster.start()
        after = archive_all(env, cluster)
        for _ in range(40):
            write()
        compact(cluster)
        cluster.stop()
        cluster.start()
        expect_serves(env, server, after)
        small_disk.fill(server)
        wait_until(lambda: write() and "no longer retained" in server.log(), 40, "the warning")
        wait_until(lambda: write() == b"OK", 20, "writes")


@case(timeout=90)
def a_member_that_installed_a_snapshot_is_no_gap_while_another_has_the_log(
        env: Environment) -> None:
    cluster = env.cluster()
    leader = cluster.wait_leader()
    keeper, absent = cluster.followers()
    after = archive_all(env, cluster)
    ask(leader, "CONFIG", "SET", "archive-retention", "0")
    absent.kill()
    compact(cluster)
    absent.start()
    cluster.wait_equal()
    expect(metric(absent, 'kvapp_snapshots_total{event="received"}') > 0, "it has got a snapshot")
    result = log_tool.call(env, absent.address, "fetch", *after)
    expect_equal((result["status"], result["server"]), ("OK", keeper.client_address), "the fetch")
    keeper.kill()
    result = fetch(env, cluster, after)
    expect_equal((result["status"], result["unreached"]), ("NOT_FOUND", 1), "without that member")


@case(timeout=60)
def a_restored_or_recovered_cluster_forgets_the_archive(env: Environment) -> None:
    cluster = env.cluster(size=1)
    data = cluster.servers[0].data
    backup = os.path.join(env.folder, "backup")
    after = archive_all(env, cluster)
    expect_equal(fetch(env, cluster, after)["position"], after[1], "the noted position")
    expect_equal(env.client(cluster, "backup", backup).returncode, 0, "exit status")
    for words in (("recover", "--yes", data),
                  ("restore", backup, "--cluster", cluster.text, "--node-id", "1",
                   "--data-dir", data)):
        cluster.stop()
        if words[0] == "restore":
            shutil.rmtree(data)
        done = env.run(*words)
        expect_equal(done.returncode, 0, "exit status of %r" % (done,))
        cluster.start()
        result = fetch(env, cluster, after)
        expect_equal((result["status"], result["chain"]), ("MISMATCH", 0), words[0])
        expect_equal(env.json(cluster, "health")["archive"], None, "the archive")


# ---- monitoring ----

@case(timeout=60)
def health_status_and_metrics_show_the_range_and_its_problems(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    fill(cluster, 3, 1)

    def report(position: int, age_s: int) -> None:
        expect_equal(ask(server, "KV.BACKUP", "ARCHIVE", "s3://b/p", 7, 10000, position,
                         1, 86400001, 2, 172800002, int(time.time() - age_s) * 1000), b"OK", "note")

    report(2, 100)
    line = ("Archive:   s3://b/p, restorable from 1970-01-02T00:00:00.001Z to "
            "1970-01-03T00:00:00.002Z (revisions 1 to 2)\n")
    for command in ("health", "status"):
        done = env.client(cluster, command)
        expect(line in (done.stdout + done.stderr).decode(), command, done)
    for archive in (env.json(cluster, "health")["archive"], env.json(cluster, "status")["archive"],
                    json.loads(page(server, "/cluster"))["archive"]):
        expect(archive.pop("lag_ms") >= 99000, "the lag")
        expect_equal(archive, {"place": "s3://b/p", "first_revision": 1, "first_time_ms": 86400001,
                               "last_revision": 2, "last_time_ms": 172800002}, "the archive")
    expect_equal(metric(server, "kvapp_archive_last_timestamp_seconds"), 172800, "the metric")
    report(2, 0)
    expect_equal(problems(env, cluster), [], "problems")
    report(2, 600)
    expect_equal(problems(env, cluster), ["archive_overdue"], "problems")
    ask(server, "CONFIG", "SET", "archive-retention", "0")
    compact(cluster)
    expect_equal(problems(env, cluster), ["archive_gap"], "problems")
    expect_equal(page(server, "/health/ready"), "ok\n", "the probe")
    report(server.status().applied, 0)
    expect_equal(problems(env, cluster), [], "problems")


run()
