"""
Followers whose own log leaves no room for a snapshot. They recover without an operator, and never
give up entries that a quorum needs.
"""

import contextlib
import os
import sys
import time
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import native
import resp
from cluster import Cluster, Server
from small_disk import DISK_MIB, fill, make_room, small_disk
from store import VALUE_SIZE, Store
from tap import case, expect, expect_equal, run, wait_until

# Only a lack of space causes snapshots.
OPTIONS = ["--segment-size", "4M", "--snapshot-entries", "1000000", "--snapshot-bytes", "1G"]
FULL = "the disk is full"
DISCARDS = "discarding the old snapshots and the log"
RECEIVES = "is sending a snapshot"


@contextlib.contextmanager
def small_followers(env, count: int, *options: str) -> Iterator[Cluster]:
    """Starts three servers. The first one leads, and the last `count` have small disks."""
    cluster = env.cluster(arguments=[*OPTIONS, *options], start=False)
    with contextlib.ExitStack() as mounted:
        for server in cluster.servers[-count:]:
            mounted.enter_context(small_disk(server.data))
            mounted.callback(lambda small=server: small.running and small.kill())
        cluster.servers[0].start("--priority", "2")
        for server in cluster.servers[1:]:
            server.start()
        cluster.wait_settled()
        env.client(cluster, "leader", "transfer", "1")  # The priority alone would take seconds.
        wait_until(lambda: cluster.find_leader() is cluster.servers[0], 30, "the first one leads")
        cluster.wait_settled()
        yield cluster


def fall_behind(store: Store, follower: Server, mib: int) -> None:
    """Restarts the follower on a full disk, after the others have compacted what it needs."""
    store.cluster.wait_equal()
    follower.terminate()
    fill(follower)
    for _ in range(2):
        store.write(mib // 2)
        for server in store.cluster.running:
            expect_equal(resp.ask(server.client_address, "SAVE"), b"OK", "a snapshot")
    follower.start()


def has_discarded(server: Server) -> bool:
    return "discard.tmp" in os.listdir(server.data)


@case(timeout=90)
def followers_leave_room_for_their_next_snapshot(env):
    with small_followers(env, 2) as cluster:
        store = Store(cluster, 12)
        store.write(2 * DISK_MIB)
        store.check()
        for server in cluster.servers:
            expect(FULL not in server.log(), "its disk never became full", server.id)


@case(timeout=90)
def a_follower_replaces_its_log_by_its_own_snapshot(env):
    with small_followers(env, 1) as cluster:
        follower, store = cluster.servers[2], Store(cluster, 6)
        store.write(28)
        fill(follower)
        store.write(24)
        store.check()
        expect(DISCARDS in follower.log() and RECEIVES not in follower.log(), "how it made room")
        follower.kill()
        follower.start()
        store.check()
        expect("lost its log" not in follower.log(), "its files are complete again")


@case(timeout=120)
def two_full_followers_make_room_one_after_the_other(env):
    with small_followers(env, 2) as cluster:
        leader, store = cluster.servers[0], Store(cluster, 6)
        store.write(28)
        for follower in cluster.servers[1:]:
            fill(follower)
        with cluster.client() as client, contextlib.suppress(native.Failed):
            while not all(FULL in follower.log() for follower in cluster.servers[1:]):
                store.put(client)
                time.sleep(0.01)  # The followers report their disks before they run out of room.
        wait_until(lambda: all(DISCARDS in follower.log() for follower in cluster.servers[1:]), 80,
                   "both have made room")
        cluster.wait_equal()
        leader.kill()
        store.check()


@case(timeout=90)
def a_follower_that_starts_on_a_full_disk_makes_room_for_the_leaders_snapshot(env):
    with small_followers(env, 1) as cluster:
        follower, store = cluster.servers[2], Store(cluster, 6)
        store.write(28)
        fall_behind(store, follower, 4)
        store.check()
        expect(DISCARDS in follower.log() and not has_discarded(follower), "it has made room")


@case(timeout=90)
def a_follower_that_crashes_without_a_snapshot_is_repaired(env):
    with small_followers(env, 1, "--snapshot-rate", "2M") as cluster:
        follower, store = cluster.servers[2], Store(cluster, 6)
        store.write(28)
        fall_behind(store, follower, 4)
        wait_until(lambda: has_discarded(follower) and
                   "log-0000000000000003" not in os.listdir(follower.data), 30, "it discards")
        follower.kill()
        follower.start()
        store.check()
        expect("lost its log: does not vote" in follower.log(), "it knows what it has lost")
        expect("damaged-0001" not in os.listdir(follower.data), "the remains take no space")


@case(timeout=90)
def the_cluster_continues_if_the_leader_dies_while_a_follower_has_no_snapshot(env):
    with small_followers(env, 1, "--snapshot-rate", "2M") as cluster:
        follower, store = cluster.servers[2], Store(cluster, 6)
        store.write(28)
        fall_behind(store, follower, 4)
        wait_until(lambda: has_discarded(follower), 30, "it discards")
        cluster.servers[0].kill()
        store.check()
        store.write(1)


@case(timeout=90)
def a_follower_keeps_a_log_that_the_quorum_needs(env):
    with small_followers(env, 1) as cluster:
        (leader, other, follower), store = cluster.servers, Store(cluster, 6)
        store.write(28)
        other.kill()
        fill(follower)

        def is_accepted() -> bool:
            with contextlib.suppress(resp.NoAnswer):
                return resp.ask(leader.client_address, "SET", "more", bytes(VALUE_SIZE),
                                timeout=3) == b"OK"
            return False

        wait_until(lambda: not is_accepted(), 60, "the end of the writes")
        wait_until(lambda: "cannot take a snapshot" in follower.log(), 10, "it has no room")
        time.sleep(1.5)
        expect(DISCARDS not in follower.log(), "only it and the leader have the last writes")
        other.start()
        wait_until(is_accepted, 30, "a write")
        store.write(4)
        store.check()


@case(timeout=90)
def a_snapshot_that_cannot_fit_is_reported_and_not_sent_again(env):
    with small_followers(env, 1) as cluster:
        follower, store = cluster.servers[2], Store(cluster, 24)
        store.write(8)
        fall_behind(store, follower, 16)
        wait_until(lambda: b"even without the old log" in env.client(cluster, "health").stdout, 20,
                   "health says that the disk is too small")
        time.sleep(2.5)
        expect_equal(follower.log().count(RECEIVES), 1, "transfers")
        expect(DISCARDS not in follower.log(), "it keeps its log")
        make_room(follower)
        store.check()


if __name__ == "__main__":
    run()
