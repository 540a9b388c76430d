"""
Full disks: servers whose directories lie on small file systems of their own, filled up by a file
and given room again.
"""

import os
import shutil
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import native
import resp
from small_disk import DISK_MIB, ballast, fill, make_room, small_disks
from tap import case, expect, expect_equal, run, wait_until

# The log alone fills the disk: no snapshot is taken that would let it be trimmed.
SMALL = ["--segment-size", "4M", "--snapshot-entries", "1000000", "--snapshot-bytes", "1G"]
VALUE = b"v" * 65536
SEGMENT_PUTS = 4 * 1024 * 1024 // len(VALUE)
STATUS_FULL = -24
FULL = "the disk is full"
AGAIN = "disk space is available again"


def segments(server):
    return sum(name.startswith("log-") for name in os.listdir(server.data))


def begin(cluster, client):
    """Starts a new cluster, and waits until its logs have gone on in the layout that is theirs from
    then on, and have a segment prepared."""
    cluster.start()

    def is_ready():
        client.delete(b"none")
        return all(segments(server) >= 3 for server in cluster.running)

    wait_until(is_ready, 20, "the logs' third segments")


def put_until(client, condition, prefix):
    """Puts until the condition holds; two segments must be enough. Gives the keys."""
    keys = []
    while not condition():
        expect(len(keys) < 2 * SEGMENT_PUTS, "%d puts were enough" % len(keys))
        keys.append(b"%s%04d" % (prefix, len(keys)))
        client.put(keys[-1], VALUE)
    return keys


def refused(call):
    """The sentence with which it was refused for want of space; None: it was not."""
    try:
        call()
    except native.Failed as error:
        expect_equal(error.status, STATUS_FULL, "the status")
        return str(error)
    return None


@case(timeout=90)
def a_leader_whose_disk_is_full_hands_over_and_catches_up_when_it_has_space(env):
    cluster = env.cluster(arguments=SMALL, start=False)
    with small_disks(cluster), cluster.client() as client:
        begin(cluster, client)
        old = cluster.wait_leader()
        fill(old)
        keys = put_until(client, lambda: FULL in old.log(), b"a")
        wait_until(lambda: cluster.find_leader() not in (None, old), 10, "another leader")
        # More than the log of the full server has room for.
        for number in range(2 * SEGMENT_PUTS):
            keys.append(b"b%04d" % number)
            client.put(keys[-1], VALUE)
        expect(old.running, "the full server runs")
        expect(segments(old) < segments(cluster.find_leader()), "its log waits")
        expect(AGAIN not in old.log(), "it is full still")
        make_room(old)
        wait_until(lambda: AGAIN in old.log(), 15, "space is found")
        cluster.wait_equal()
        expect_equal(client.list(), keys, "the keys")
        expect_equal(old.log().count(FULL), 1, "lines that say so")
        expect_equal(set(cluster.stop().values()), {0}, "exit statuses")


@case(timeout=90)
def a_full_server_that_waits_ends_cleanly_and_starts_again(env):
    cluster = env.cluster(arguments=SMALL, start=False)
    with small_disks(cluster), cluster.client() as client:
        begin(cluster, client)
        full = cluster.followers()[0]
        fill(full)
        for number in range(3 * SEGMENT_PUTS):
            client.put(b"%04d" % number, VALUE)
        expect(FULL in full.log(), "it says so")
        expect(segments(full) < segments(cluster.find_leader()), "its log waits")
        expect_equal(full.terminate(), 0, "exit status")
        full.start()
        cluster.wait_leader()
        make_room(full)
        wait_until(lambda: full.status() is not None, 15, "it serves")
        cluster.wait_equal()
        expect_equal(set(cluster.stop().values()), {0}, "exit statuses")


@case(timeout=60)
def alone_a_full_server_refuses_puts_and_goes_on_with_reads_and_deletes(env):
    cluster = env.cluster(size=1, arguments=SMALL, start=False)
    server = cluster.servers[0]
    with small_disks(cluster), cluster.client() as client:
        begin(cluster, client)
        fill(server)
        keys = []

        def put():
            client.put(b"%04d" % len(keys), VALUE)
            keys.append(b"%04d" % len(keys))

        sentence = wait_until(lambda: refused(put), 30, "a refusal")
        expect("the leader's disk is full" in sentence, "the sentence says so:", sentence)
        expect_equal(client.list(), keys, "what is there")
        expect(client.delete(keys[0]), "a delete passes")
        with native.Connection(server.client_address) as connection:
            connection.send(
                native.request(1, native.command(native.PUT, key=b"planet", value=b"earth")) +
                native.request(2, native.command(native.GET, key=b"planet")))
            answers = {answer.id: answer.status for answer in (connection.receive(),
                                                               connection.receive())}
            expect_equal(answers, {1: STATUS_FULL, 2: native.NOT_FOUND}, "a put, a read behind it")
        done = env.client(cluster, "put", "planet", "earth")
        expect(done.returncode != 0 and b"disk is full" in done.stderr, "the client says so", done)
        done = env.client(cluster, "health")
        expect_equal(done.returncode, 1, "exit status of health")
        expect(b"refuses writes\ndisk_full: " in done.stdout, "what is wrong", done.stdout)
        done = env.client(cluster, "delete", keys[1].decode())
        expect_equal(done.returncode, 0, "one with a new session too")
        with resp.Connection(server.client_address) as connection:
            found = connection.pipeline([("SET", "a", "1"), ("GET", keys[2]), ("DEL", "none"),
                                         ("GET", "a")])
        expect_equal([getattr(answer, "code", answer) for answer in found], ["OOM", VALUE, 0, None],
                     "a pipeline's reads and deletes")
        server.kill()
        cluster.start()
        expect_equal(client.list(), keys[2:], "after a start on the full disk")
        wait_until(lambda: server.log().count(FULL) == 2, 10, "it says so again")
        expect(refused(lambda: client.put(b"planet", b"earth")), "still refused")
        make_room(server)
        wait_until(lambda: refused(lambda: client.put(b"planet", b"earth")) is None, 15, "a put")
        expect_equal(client.list(), keys[2:] + [b"planet"], "at the end")
        expect_equal(server.terminate(), 0, "exit status")


@case(timeout=60)
def a_snapshot_takes_the_place_of_a_log_that_fills_the_disk(env):
    cluster = env.cluster(size=1, arguments=SMALL, start=False)
    with small_disks(cluster), cluster.client() as client:
        begin(cluster, client)
        for _ in range(2 * DISK_MIB * 1024 * 1024 // len(VALUE)):
            wait_until(lambda: refused(lambda: client.put(b"planet", VALUE)) is None, 15, "a put")
        expect_equal(client.get(b"planet")[0], VALUE, "the value")
        cluster.stop()


@case(timeout=60)
def reads_go_on_when_deletes_have_used_up_the_log_and_little_space_is_enough_again(env):
    cluster = env.cluster(size=1, arguments=SMALL, start=False)
    server = cluster.servers[0]
    with small_disks(cluster), cluster.client() as client:
        begin(cluster, client)
        resp.ask(server.client_address, "SET", "short", "life", "EX", "4")
        client.put(b"planet", b"earth")
        fill(server)
        wait_until(lambda: refused(lambda: client.put(b"a", VALUE)), 30, "a refused put")
        deletes = 0
        while resp.ask(server.client_address, "DEL", "none") == 0:
            deletes += 1
        expect(deletes > 100, "many deletes pass", deletes)
        for _ in range(3):
            time.sleep(1)  # The key `short` expires, and the disk does not stall.
            expect_equal(resp.ask(server.client_address, "GET", "planet"), b"earth", "a read")
            server.kill()
            cluster.start()
        os.truncate(ballast(server), os.path.getsize(ballast(server)) - 1024 * 1024)
        wait_until(lambda: refused(lambda: client.put(b"planet", b"mars")) is None, 15, "a put")
        expect_equal(server.terminate(), 0, "exit status")


@case(timeout=60)
def clients_of_a_follower_with_a_full_disk_read_from_the_leader(env):
    cluster = env.cluster(arguments=SMALL, start=False)
    with small_disks(cluster), cluster.client() as client:
        begin(cluster, client)
        full = cluster.followers()[0]
        fill(full)
        for number in range(3 * SEGMENT_PUTS):
            client.put(b"%04d" % number, VALUE)
        expect_equal(resp.ask(full.client_address, "STRLEN", "%04d" % number), len(VALUE),
                     "the newest value")
        make_room(full)
        cluster.wait_equal()


@case(timeout=60)
def a_leader_refuses_what_the_full_disks_of_a_majority_cannot_store(env):
    cluster = env.cluster(arguments=SMALL, start=False)
    with small_disks(cluster), cluster.client() as client:
        begin(cluster, client)
        leader, full = cluster.wait_leader(), cluster.followers()
        for server in full:
            fill(server)
        sentence = wait_until(lambda: refused(lambda: client.put(b"a", VALUE)), 20, "a refused put")
        expect("the disks of a majority are full" in sentence, "why", sentence)
        expect_equal(client.get(b"a")[0], VALUE, "a read")
        expect_equal(resp.ask(leader.client_address, "DEL", "none"), 0, "a delete")
        make_room(full[0])
        wait_until(lambda: refused(lambda: client.put(b"a", VALUE)) is None, 15, "a put")


@case(timeout=60)
def a_snapshot_that_is_asked_for_again_is_tried_at_once(env):
    cluster = env.cluster(size=1, arguments=SMALL, start=False)
    server = cluster.servers[0]
    with small_disks(cluster), cluster.client() as client:
        begin(cluster, client)
        client.put(b"key", VALUE)
        fill(server)
        for _ in range(2):
            done = env.client(cluster, "snapshot")
            expect(b"No space left on device" in done.stderr, "why there is none", done.stderr)
        make_room(server)
        expect_equal(env.client(cluster, "snapshot").returncode, 0, "exit status with space")
        expect_equal(server.terminate(), 0, "exit status")


@case(timeout=60)
def restore_and_recover_say_that_the_disk_is_full_and_can_be_called_again(env):
    cluster = env.cluster(size=1, arguments=SMALL, start=False)
    server = cluster.servers[0]
    with small_disks(cluster), cluster.client() as client:
        begin(cluster, client)
        client.put(b"planet", b"earth")
        path = os.path.join(env.folder, "backup")
        expect_equal(env.client(cluster, "backup", path).returncode, 0, "exit status of backup")
        server.terminate()
        restored = os.path.join(server.data, "restored")
        for words in [("restore", path, "--data-dir", restored), ("recover", "--yes", server.data)]:
            fill(server)
            os.truncate(ballast(server), os.path.getsize(ballast(server)) - 1024 * 1024)
            done = env.run(*words)
            expect_equal(done.returncode, 1, "exit status of %s" % words[0])
            expect(b"not enough disk space" in done.stderr, "it says why", done.stderr)
            make_room(server)
            done = env.run(*words)
            expect_equal(done.returncode, 0, "exit status with room: %r" % done.stderr)
            shutil.rmtree(restored, ignore_errors=True)
        cluster.start()
        expect_equal(client.list(), [b"planet"], "what is there")


if __name__ == "__main__":
    run()
