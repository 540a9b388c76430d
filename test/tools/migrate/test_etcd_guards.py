"""A migration keeps its copy if etcd has lost its data, and replaces it if etcd is healthy."""

import os
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../etcd")]

import resp
import rpc
from cluster import Environment
from etcd_copies import contents, following, put_many, wait_equal
from migrating import Migrate
from sources import Etcd
from tap import case, expect_equal, run, wait_until

import etcd


@case(timeout=60)
def an_emptied_etcd_is_noticed_after_it_has_passed_the_old_revision(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        put_many(rpc.Client(source), b"old", 200, 1)
        with following(env, cluster, source.url):
            source.stop_quietly()
        shutil.rmtree(source.data)
        source.start()
        new = rpc.Client(source)
        revision = [new.put(b"new", b"1") for _ in range(10)][-1]
        Migrate(env, cluster, source.url).expect_exit(1, "replaced or restored")
        new.call("KV/Compact", {1: revision})
        Migrate(env, cluster, source.url).expect_exit(1, "may have lost its data")
        put_many(new, b"more", 300, 1)
        new.put(b"old00007", b"1")
        new.call("KV/Compact", {1: new.put(b"z", b"1")})
        Migrate(env, cluster, source.url).expect_exit(1, "may have lost its data")
    expect_equal(len(contents(rpc.Client(cluster.servers[0]))[1]), 200, "the keys of the copy")


@case(timeout=60)
def an_identical_first_key_does_not_hide_an_emptied_etcd(env: Environment) -> None:
    def fill(client: rpc.Client, prefix: bytes, count: int) -> None:
        client.put(b"setup", b"done")
        client.call("KV/Compact", {1: [client.put(prefix % n, b"1") for n in range(count)][-1]})

    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        fill(rpc.Client(source), b"old%d", 20)
        with following(env, cluster, source.url):
            source.stop_quietly()
        shutil.rmtree(source.data)
        source.start()
        fill(rpc.Client(source), b"new%d", 30)
        Migrate(env, cluster, source.url).expect_exit(1, "may have lost its data")
        expect_equal(resp.ask(cluster.servers[0].client_address, "ACL", "SETUSER", "default",
                              "-kv.etcdscan"), b"OK")
        Migrate(env, cluster, source.url).expect_exit(1, "cannot list its keys")


def restore(source: Etcd, path: str) -> rpc.Client:
    """Keeps the cluster id."""
    name, peers = source.member.split("=")
    source.stop_quietly()
    shutil.rmtree(source.data)
    etcd.ctl(source.client_address, "snapshot", "restore", path, "--data-dir", source.data,
             "--name", name, "--initial-cluster", source.member,
             "--initial-advertise-peer-urls", peers)
    source.start()
    return rpc.Client(source)


@case(timeout=90)
def a_restored_etcd_is_followed_only_if_it_has_lost_nothing(env: Environment) -> None:
    cluster, path = env.cluster(size=1), os.path.join(env.folder, "snapshot")
    with Etcd(env) as source:
        client, copy = rpc.Client(source), rpc.Client(cluster.servers[0])
        for _ in range(50):
            client.put(b"balance", b"1")
        with following(env, cluster, source.url):
            etcd.ctl(source.client_address, "snapshot", "save", path)
        client = restore(source, path)
        for _ in range(20):  # Unlike the restored log below, this one is ahead of its revisions.
            client.grant(600)
        with following(env, cluster, source.url):
            client.put(b"balance", b"2")
            wait_equal(client, copy)
        restore(source, path).put(b"balance", b"3")  # the same revision and number of keys
        Migrate(env, cluster, source.url).expect_exit(1, "gone back in time", "1 keys")


@case(timeout=60)
def an_etcd_that_has_replaced_most_keys_is_copied_again(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        client = rpc.Client(source)
        client.put(b"stable", b"1")
        for prefix in b"event-a", b"event-b":
            client.call("KV/DeleteRange", {1: b"e", 2: b"f"})
            put_many(client, prefix, 200, 1)
            client.call("KV/Compact", {1: client.put(b"last", prefix)})
            with following(env, cluster, source.url):
                wait_equal(client, rpc.Client(cluster.servers[0]))


@case(timeout=60)
def keys_after_the_end_of_an_interrupted_copy_do_not_suggest_data_loss(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        client = rpc.Client(source)
        client.put(b"config", b"1")
        put_many(client, b"event-a", 500, 10000)
        for key in b"event-b" * 600, b"node-1", b"node-2":
            client.put(key, b"1")
        Migrate(env, cluster, source.url).expect_exit(1, "longer than 4000")
        wait_until(lambda: resp.ask(cluster.servers[0].client_address, "KV.ETCDINFO")[1] > 10, 10,
                   "a part of the copy")
        client.call("KV/DeleteRange", rpc.prefix(b"event"))
        put_many(client, b"event-c", 600, 1)
        with following(env, cluster, source.url):
            wait_equal(client, rpc.Client(cluster.servers[0]))


if __name__ == "__main__":
    run()
