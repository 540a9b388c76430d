"""etcd's API with full memory, full disks and too much work, and after a lost majority."""

import os
import shutil
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

from cluster import Cluster, Environment
from rpc import Client, error_of, prefix
from small_disk import fill, make_room, small_disks
from control_group import in_containers
from tap import case, expect, expect_equal, release_of, run, wait_until

import etcd

SMALL_LOG = ["--segment-size", "4M", "--snapshot-entries", "1000000", "--snapshot-bytes", "1G"]
VALUE = b"v" * 65536
NO_SPACE = ("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded")
TIMED_OUT = ("UNAVAILABLE", "etcdserver: request timed out")
COMPACTED, EVENTS, IGNORE_VALUE = 5, 11, 5
ASCEND, BY_VALUE, NOT_EQUAL, OF_VALUE = 1, 4, 3, 3


def watch(client, fields):
    stream = client.stream("Watch/Watch")
    stream.ask({1: fields})
    return stream


def count(client, start):
    return client.call("KV/Range", {**prefix(start), 9: True}).number(4)


def store_keys(client):
    """Returns the lease of the key k/2."""
    lease = client.grant(600)
    for key, its_lease in ((b"k/0", 0), (b"k/1", 0), (b"k/2", lease)):
        client.put(key, b"", its_lease)
    return lease


def check_without_space(client, lease):
    """As in etcd, a Txn is refused if either branch has a put."""
    put = {2: {1: b"new"}}
    for method, request in (("KV/Put", put[2]), ("KV/Txn", {3: put}), ("Lease/LeaseGrant", {1: 9})):
        expect_equal(error_of(client.call, method, request), NO_SPACE, method)
    expect_equal(client.stream("Lease/LeaseKeepAlive", {1: lease}).receive().number(3), 600, "TTL")
    client.call("KV/DeleteRange", {1: b"k/0"})
    client.call("KV/Txn", {2: {3: {1: b"k/1"}}, 3: {1: {1: b"k/1"}}})
    revision = client.call("Lease/LeaseRevoke", {1: lease}).revision
    expect_equal(count(client, b"k/"), 0, "the keys that are left")
    client.call("KV/Compact", {1: revision, 2: True})


@case(timeout=60)
def history_fills_the_memory_and_a_compact_frees_it(env):
    cluster = env.cluster(arguments=["--memory-max", "32M"], binary=release_of(env))
    client = Client(cluster.followers()[0])
    lease = store_keys(client)
    client.put(b"large", VALUE * 16)
    wait_until(lambda: error_of(client.call, "KV/Put", {1: b"large", IGNORE_VALUE: True}), 30,
               "a refused put")
    check_without_space(client, lease)
    wait_until(lambda: error_of(client.put, b"new", b"") is None, 15, "a put")


@case(timeout=60)
def a_txn_is_refused_if_the_values_that_it_keeps_do_not_fit(env):
    cluster = env.cluster(size=1, arguments=["--memory-max", "64M"], binary=release_of(env))
    client = Client(cluster.wait_leader())
    keep = [{1: b"%d" % number, IGNORE_VALUE: True} for number in range(30)]
    for put in keep:
        client.put(put[1], VALUE * 16)
    expect_equal(error_of(client.call, "KV/Txn", {2: [{2: put} for put in keep]}), NO_SPACE, "Txn")
    wait_until(lambda: error_of(client.put, b"small", b"") is None, 15, "a put")


@case(timeout=60)
def pipelined_puts_that_keep_a_value_end_at_the_memory_limit(env):
    cluster = env.cluster(size=1, arguments=["--memory-max", "40M"], binary=release_of(env))
    server = cluster.wait_leader()
    client = Client(server)
    client.put(b"large", VALUE * 16)
    server.process.send_signal(signal.SIGSTOP)  # So all puts arrive at once.
    calls = [client.begin("KV/Put", {1: b"large", IGNORE_VALUE: True}) for _ in range(100)]
    time.sleep(0.2)
    server.process.send_signal(signal.SIGCONT)
    errors = [error_of(call.result) for call in calls]
    expect_equal(set(errors), {None, NO_SPACE}, "outcomes")
    expect(errors.count(None) < 40, "the history fits", errors.count(None))


def fill_with_leased_keys(env: Environment) -> tuple[Cluster, Client, int]:
    """The keys are long, so deleting them all adds more history than the reserve can hold."""
    cluster = in_containers(env, 144, arguments=["--etcd-max-txn-ops", "500", "--cache-size", "4M"])
    cluster.wait_settled()
    client = Client(cluster.followers()[0])
    lease = client.grant(600)
    for first in range(0, 10 ** 6, 500):
        puts = [{2: {1: b"e/" * 250 + b"%07d" % (first + i), 3: lease}} for i in range(500)]
        if error_of(client.call, "KV/Txn", {2: puts}) == NO_SPACE:
            break
    return cluster, client, lease


@case(timeout=240)
def a_lease_whose_deletions_do_not_fit_is_revoked_in_steps(env: Environment) -> None:
    cluster, client, lease = fill_with_leased_keys(env)
    before = client.call("KV/Range", {1: b"none"}).revision
    revocation = client.stream("Lease/LeaseRevoke", {1: lease})
    revocation.requests.put(None)
    wait_until(lambda: client.call("KV/Range", {1: b"none"}).revision > before, 60, "a step")
    expect_equal(client.stream("Lease/LeaseKeepAlive", {1: lease}).receive().number(3), 0, "TTL")
    expect(revocation.receive().revision > before + 1, "several revisions")
    expect_equal(count(client, b"e/"), 0, "the keys that are left")
    cluster.wait_equal()


@case(timeout=120)
def a_large_lease_that_fits_expires_in_one_revision(env: Environment) -> None:
    client = Client(env.cluster(size=1, arguments=["--etcd-max-txn-ops", "500"]).wait_settled())
    lease = client.grant(5)
    for first in range(0, 10000, 500):
        client.stream("Lease/LeaseKeepAlive", {1: lease}).receive()
        puts = [{2: {1: b"e/%d" % (first + i), 3: lease}} for i in range(500)]
        before = client.call("KV/Txn", {2: puts}).revision
    wait_until(lambda: count(client, b"e/") == 0, 60, "the expiry")
    expect_equal(client.call("KV/Range", {1: b"none"}).revision, before + 1, "the revision")


def start_on_small_disks(cluster):
    """Waits until each log has prepared its third segment, from when on their layout is final."""
    cluster.start()
    client = Client(cluster.wait_leader())

    def is_ready():
        client.call("KV/DeleteRange", {1: b"none"})
        return all(sum(name.startswith("log-") for name in os.listdir(server.data)) >= 3
                   for server in cluster.servers)
    wait_until(is_ready, 20, "the logs' third segments")
    return client


@case(timeout=60)
def a_full_disk_refuses_only_what_needs_space(env):
    cluster = env.cluster(size=1, arguments=SMALL_LOG, start=False)
    with small_disks(cluster):
        client = start_on_small_disks(cluster)
        lease = store_keys(client)
        fill(cluster.servers[0])
        wait_until(lambda: error_of(client.put, b"large", VALUE), 30, "a refused put")
        check_without_space(client, lease)


@case(timeout=90)
def a_follower_with_a_full_disk_sends_away_those_who_need_its_state(env):
    cluster = etcd.cluster(env, arguments=SMALL_LOG, start=False)
    with small_disks(cluster):
        writer = start_on_small_disks(cluster)
        full = cluster.followers()[0]
        client = Client(full)
        lease = writer.grant(600)
        keep_alives = client.stream("Lease/LeaseKeepAlive")
        keep_alives.ask({1: lease})
        changes = watch(client, {1: b"a"})
        writer.call("Lock/Lock", {1: b"door", 2: writer.grant(600)})
        waiter = client.begin("Lock/Lock", {1: b"door", 2: lease})
        wait_until(lambda: count(client, b"door/") == 2, 10, "the second key")
        fill(full)
        for _ in range(200):
            writer.put(b"large", VALUE)
        began = time.monotonic()
        expect_equal(error_of(client.call, "KV/Range", {1: b"a"}), TIMED_OUT, "a read")
        expect_equal(error_of(changes.receive), TIMED_OUT, "a watch")
        expect_equal(error_of(waiter.result), TIMED_OUT, "a lock")
        expect(time.monotonic() - began < 15, "the calls have waited long")
        status, checks = etcd.get(full, "/readyz")
        expect(status == 503 and "linearizable_read failed: the disk is full" in checks, checks)
        expect_equal(etcd.get(full, "/health?exclude=NOSPACE")[0], 503, "the status of /health")
        wait_until(lambda: count(writer, b"door/") == 1, 10, "the waiter's key has gone")
        expect_equal(keep_alives.ask({1: lease}).number(3), 600, "the TTL")
        client.put(b"a", b"")
        expect_equal(error_of(client.call, "Lock/Lock", {1: b"door", 2: lease}), TIMED_OUT)
        writer.call("Lock/Lock", {1: b"gate", 2: lease})
        expect_equal(error_of(client.call, "Lock/Lock", {1: b"gate", 2: lease}), TIMED_OUT)
        client.put(b"a", b"")
        expect_equal(count(writer, b"gate/"), 1, "keys of a holder whose second call has failed")
        make_room(full)
        wait_until(lambda: etcd.get(full, "/readyz")[0] == 200, 30, "the server is ready again")
        wait_until(lambda: error_of(count, client, b"a") is None, 30, "a read")


@case()
def a_watch_gets_the_changes_that_arrive_together_with_their_compact(env):
    cluster = env.cluster()
    writer, follower = Client(cluster.wait_leader()), cluster.followers()[0]
    writer.put(b"other", b"")
    changes = watch(Client(follower), {1: b"a"})
    follower.pause()
    revisions = [writer.put(b"a", b"") for _ in range(3)]
    writer.call("KV/Compact", {1: revisions[-1]})
    writer.put(b"other", b"")
    follower.resume()
    seen = []
    while len(seen) < len(revisions):
        message = changes.receive()
        expect_equal(message.number(COMPACTED), 0, "the compacted revision")
        seen += [event.part(2).number(3) for event in message.parts(EVENTS)]
    expect_equal(seen, revisions, "the events")


@case(timeout=60)
def a_txn_with_too_much_work_fails_and_changes_nothing(env):
    client = Client(env.cluster(1).servers[0])
    for number in range(8):
        client.put(b"k/%d" % number, b"%d" % number + VALUE * 15)
    sorted_range = {1: {**prefix(b"k/"), 3: 1, 5: ASCEND, 6: BY_VALUE, 8: True}}
    long_compare = {1: NOT_EQUAL, 2: OF_VALUE, 3: b"n/", 64: b"n0", 7: VALUE * 16}
    for first in range(0, 20000, 4000):
        client.call("KV/Txn", {2: [{4: {2: [{2: {1: b"n/%d" % (first + 80 * part + number)}}
                                            for number in range(80)]}} for part in range(48)]})
    for nested in ([{4: {2: [sorted_range] * 60}}] * 60, [{4: {1: long_compare}}]):
        expect_equal(error_of(client.call, "KV/Txn", {2: [{2: {1: b"new"}}] + nested}),
                     ("INVALID_ARGUMENT", "etcdserver: too many operations in txn request"))
    expect_equal(count(client, b"new"), 0, "new keys")


@case(timeout=60)
def the_server_responds_while_a_txn_sorts_large_values(env: Environment) -> None:
    server = env.cluster(1, binary=release_of(env)).wait_settled()
    client = Client(server)
    for number in range(8):
        client.put(b"k/%d" % number, VALUE * 15 + b"%d" % number)
    sorted_range = {1: {**prefix(b"k/"), 3: 1, 5: ASCEND, 6: BY_VALUE, 8: True}}
    used = [server.cpu_seconds()]
    txn = client.begin("KV/Txn", {2: [{2: {1: b"new"}}] + [{4: {2: [sorted_range] * 60}}] * 30})
    while not txn.done():
        server.status()
        used.append(server.cpu_seconds())
    expect_equal(error_of(txn.result), None, "the error")
    longest = max(after - before for before, after in zip(used, used[1:]))
    expect(longest < (used[-1] - used[0]) / 2, "the longest CPU time between replies", longest)


@case(timeout=60)
def a_recovered_server_never_repeats_a_revision(env):
    cluster = env.cluster()
    survivor = cluster.followers()[0]
    client = Client(survivor)
    lease = store_keys(client)
    last = client.put(b"short", b"", client.grant(5))
    cluster.wait_equal()
    cluster.stop()
    expect_equal(env.run("recover", "--yes", survivor.data).returncode, 0, "exit status")
    survivor.start()
    client = Client(survivor)
    wait_until(lambda: error_of(count, client, b"k/") is None, 15, "a read")
    expect(client.put(b"new", b"") > last + 10**9, "the revision is too low")
    expect(watch(client, {1: b"new", 3: last + 1}).receive().number(COMPACTED), "an old watch")
    wait_until(lambda: count(client, b"short") == 0, 20, "the short lease has ended")
    client.call("Lease/LeaseRevoke", {1: lease})
    expect_equal(count(client, b"k/"), 2, "the keys without a lease")


@case(timeout=60)
def every_restore_cancels_watches_also_of_a_backup_without_etcd_keys(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    empty, used = (os.path.join(env.folder, name) for name in ("empty", "used"))
    for path in (empty, used):
        expect_equal(env.client(cluster, "backup", path).returncode, 0, "backup")
        seen = Client(server).put(b"k", b"")
    for path in (used, empty, empty):
        server.kill()
        shutil.rmtree(server.data)
        done = env.run("restore", path, "--cluster", cluster.text, "--data-dir", server.data)
        expect_equal(done.returncode, 0, done.stderr)
        cluster.start()
        client = Client(server)
        stream = watch(client, {1: b"k", 3: seen + 1})
        expect(stream.receive().number(COMPACTED), "the watch is cancelled")
        before, seen = seen, client.put(b"k", b"")
        expect(seen > before, "the revision rises", before, seen)


run()
