"""What a server reclaims before it refuses writes, and how it explains full memory."""

import base64
import json
import os
import re
import sys
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp  # pylint: disable=wrong-import-position
from cluster import HOST, Cluster, Environment  # pylint: disable=wrong-import-position
from small_disk import DISK_MIB, small_disks  # pylint: disable=wrong-import-position
from tap import (  # pylint: disable=wrong-import-position
    case, expect, expect_equal, release_of, run, wait_until)

MIB = 1024 * 1024
ROOM = 12 * MIB
SMALL_LOG = ["--cache-size", "1M"]


def info(redis: resp.Connection, name: str) -> int:
    return int(re.search(rb"\n" + name.encode() + rb":(\d+)", redis.ask("INFO")).group(1))


def limit_memory(redis: resp.Connection, *settings: object) -> None:
    limit = info(redis, "used_memory") + ROOM
    expect_equal(redis.ask("CONFIG", "SET", "maxmemory", limit, *settings), b"OK", "CONFIG SET")


def expect_advice(env: Environment, cluster: Cluster, error: bytes, words: bytes) -> None:
    expect(error.startswith(b"OOM command not allowed") and words in error, "the error", error)
    health = env.client(cluster, "health").stdout
    expect(words in health and b"delete keys" not in health, "health", health)
    expect(words.decode() in cluster.wait_leader().log(), "the log")


@case(timeout=90)
def a_cache_trims_a_change_stream_that_crowds_out_its_keys(env: Environment) -> None:
    cluster = env.cluster(arguments=SMALL_LOG, binary=release_of(env))
    leader = cluster.wait_settled()
    with resp.Connection(leader.client_address, timeout=30) as redis:
        limit_memory(redis, "maxmemory-policy", "allkeys-lru", "changes-stream", "changes",
                     "changes-stream-length", 1000000)
        for first in range(0, 30000, 100):
            pairs = [word for i in range(first, first + 100) for word in ("%01000d" % i, "v")]
            expect_equal(redis.ask("MSET", *pairs), b"OK", "MSET")
        expect(info(redis, "used_memory_keys") > info(redis, "used_memory_change_stream") > 0,
               "keys have most of the memory", redis.ask("INFO", "memory"))
        expect(redis.ask("XLEN", "changes") > 500, "the newest changes stay")
    expect("the change stream uses" in leader.log(), "the warning")
    cluster.wait_equal()


@case(timeout=60)
def a_store_that_the_change_stream_fills_says_so(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=SMALL_LOG, binary=release_of(env))
    with resp.Connection(cluster.wait_leader().client_address) as redis:
        limit_memory(redis, "changes-stream", "changes")
        while (reply := redis.pipeline([("SET", "k" * 4000, "v")] * 50)[-1]) == b"OK":
            pass
        expect_advice(env, cluster, reply, b"XTRIM")
        redis.ask("XTRIM", "changes", "MAXLEN", 10)
        wait_until(lambda: redis.ask("SET", "k", "v") == b"OK", 20, "the remedy works")


def call_etcd(port: int, path: str, request: dict[str, object]) -> dict[str, dict[str, str]]:
    """Returns {} for an error."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open("http://%s:%d/v3/%s" % (HOST, port, path), json.dumps(request).encode(),
                         20) as response:
            return json.load(response)
    except urllib.error.HTTPError:
        return {}


@case(timeout=60)
def a_store_that_etcds_history_fills_says_so(env: Environment) -> None:
    port = env.ports.take()
    cluster = env.cluster(size=1, arguments=SMALL_LOG + ["--etcd-port", str(port)],
                          binary=release_of(env))
    put = {"key": "aw==", "value": base64.b64encode(b"v" * 50000).decode()}
    with resp.Connection(cluster.wait_leader().client_address) as redis:
        limit_memory(redis)
        revision = ""
        while response := call_etcd(port, "kv/put", put):
            revision = response["header"]["revision"]
        number = 0  # Smaller writes still fit.
        while (reply := redis.ask("SET", number, "v" * 2000)) == b"OK":
            number += 1
        expect_advice(env, cluster, reply, b"etcdctl compact")
        expect(info(redis, "used_memory_etcd_history") > ROOM // 3, "INFO shows the history")
        expect(call_etcd(port, "kv/compaction", {"revision": revision}), "the compaction")
        wait_until(lambda: redis.ask("SET", "k", "v") == b"OK", 20, "the remedy works")


def write_through_small_disks(env: Environment, size: int, pauses_one: bool = False) -> None:
    cluster = env.cluster(size=size, start=False, arguments=["--segment-size", "4M"])
    value = os.urandom(100000)
    with small_disks(cluster):
        cluster.start()
        leader = cluster.wait_settled()
        with resp.Connection(leader.client_address, timeout=30) as redis:
            redis.ask("CONFIG", "SET", "maxmemory", "2gb", "maxmemory-policy", "allkeys-lru")
            wait_until(lambda: "the disk is too small" in leader.log(), 5, "the warning")
            paused = cluster.followers()[:1] if pauses_one else []
            for server in paused:
                server.pause()
            for number in range(3 * DISK_MIB * MIB // len(value)):
                expect_equal(redis.ask("SET", "page:%d" % number, value), b"OK", "SET")
            expect(info(redis, "used_memory_keys") > DISK_MIB * MIB // 6, "the cache is useful")
        for server in paused:
            server.resume()
        cluster.wait_equal()
        expect(not any("disk is full" in one.log() for one in cluster.servers), "no disk fills up")


@case(timeout=90)
def a_cache_evicts_until_its_snapshots_fit_the_disk(env: Environment) -> None:
    write_through_small_disks(env, 1)


@case(timeout=120)
def so_does_a_cluster(env: Environment) -> None:
    write_through_small_disks(env, 3)


@case(timeout=120)
def the_log_for_a_hung_follower_does_not_fill_the_leaders_disk(env: Environment) -> None:
    write_through_small_disks(env, 3, pauses_one=True)


@case(timeout=120)
def a_hung_follower_does_not_fill_the_disk_of_a_store_without_eviction(env: Environment) -> None:
    cluster = env.cluster(start=False, arguments=[
        "--segment-size", "4M", "--snapshot-bytes", "%dM" % (DISK_MIB // 4)])
    value = os.urandom(100000)
    with small_disks(cluster):
        cluster.start()
        leader = cluster.wait_settled()
        hung = cluster.followers()[0]
        hung.pause()
        with resp.Connection(leader.client_address, timeout=30) as redis:
            for _ in range(2 * DISK_MIB * MIB // len(value)):
                expect_equal(redis.ask("SET", "page", value), b"OK", "SET")
        hung.resume()
        cluster.wait_equal()
        expect("disk is full" not in leader.log(), "the leader's disk does not fill up")


@case(timeout=90)
def a_store_whose_log_has_filled_the_disk_recovers_as_a_cache(env: Environment) -> None:
    cluster = env.cluster(size=1, start=False, arguments=["--segment-size", "8M"])
    value = os.urandom(100000)
    with small_disks(cluster):
        cluster.start()
        with resp.Connection(cluster.wait_leader().client_address, timeout=30) as redis:
            number = 0
            while redis.ask("SET", "page:%d" % number, value) == b"OK":
                number += 1
            expect_equal(redis.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru"), b"OK")
            wait_until(lambda: redis.ask("SET", "again", value) == b"OK", 40, "writes resume")


if __name__ == "__main__":
    run()
