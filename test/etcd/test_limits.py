"""--etcd-max-txn-ops and --etcd-max-request-bytes, which may differ between the servers."""

import os
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import rpc
from tap import case, expect, expect_equal, release_of, run, wait_until

import etcd

TOO_MANY = ("INVALID_ARGUMENT", "etcdserver: too many operations in txn request")
TOO_LARGE = ("INVALID_ARGUMENT", "etcdserver: request is too large")


def puts(count: int) -> dict:
    return {2: [{2: {1: b"key-%d" % number}} for number in range(count)]}


@case(timeout=90)
def each_server_has_its_own_limits_and_all_apply_what_one_accepts(env: Any) -> None:
    cluster = etcd.cluster(env, start=False)
    generous, usual, strict = cluster.servers
    generous.arguments += ["--etcd-max-txn-ops", "5000", "--etcd-max-request-bytes", "10M",
                           "--priority", "0"]
    strict.arguments += ["--etcd-max-txn-ops", "4", "--etcd-max-request-bytes", "2K"]
    cluster.start()
    for server, operations, size in ((generous, 5000, 10 << 20), (usual, 128, 3 << 19),
                                     (strict, 4, 2048)):
        client = rpc.Client(server)
        expect_equal(len(client.call("KV/Txn", puts(operations)).parts(3)), operations)
        expect_equal(rpc.error_of(client.call, "KV/Txn", puts(operations + 1)), TOO_MANY)
        expect_equal(rpc.error_of(client.put, b"a", bytes(size)), TOO_LARGE)

    client, value = rpc.Client(generous), os.urandom((10 << 20) - 100)
    watch = rpc.Client(strict).stream("Watch/Watch")
    watch.ask({1: {1: b"a"}})
    client.put(b"a", value)
    expect(watch.receive().part(11).part(2).bytes(5) == value, "the event")
    is_equal = {1: {2: 3, 3: b"a", 7: value}}
    expect_equal(client.call("KV/Txn", is_equal).number(2), 1, "a large Txn that only reads")
    etcd.post(generous, "kv/put", {"key": b"json", "value": value[:3 << 20]})

    cluster.wait_equal()
    done = env.client(cluster, "snapshot")
    expect(done.returncode == 0, "the snapshot", done.stderr)
    cluster.stop()
    cluster.start()
    for server in usual, strict:
        found = rpc.Client(server).call("KV/Range", {1: b"a"}).part(2).bytes(5)
        expect(found == value, "the value after a restart", server.id)
    cluster.wait_equal()


@case(timeout=60)
def large_requests_end_at_the_memory_limit_and_deletes_make_room(env: Any) -> None:
    server = env.cluster(1, binary=release_of(env), arguments=[
        "--etcd-max-request-bytes", "8M", "--memory-max", "200M"]).servers[0]
    client, value = rpc.Client(server), bytes(7 << 20)
    errors = (rpc.error_of(client.put, b"key-%d" % number, value) for number in range(40))
    expect_equal(next(error for error in errors if error),
                 ("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded"))
    revision = client.call("KV/DeleteRange", rpc.prefix(b"key-")).revision
    expect(revision > 3, "some values were stored", revision)
    client.call("KV/Compact", {1: revision, 2: 1})
    wait_until(lambda: rpc.error_of(client.put, b"a", value) is None, 20, "there is room again")


if __name__ == "__main__":
    run()
