"""What clients of Redis Sentinel need besides the leader's address."""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../../lib"))

import resp
from tap import case, expect, expect_equal, run


def host_and_port(server):
    return server.client_address.encode().rsplit(b":", 1)


@case()
def subscribers_hear_of_a_new_leader_as_from_sentinel(env):
    cluster = env.cluster()
    old = cluster.wait_settled()
    watchers = []
    for server in cluster.followers():
        watcher = resp.Connection(server.client_address)
        expect_equal(watcher.ask("SENTINEL", "get-master-addr-by-name", "orders"),
                     host_and_port(old), "the leader")
        expect_equal(watcher.ask("SUBSCRIBE", "+switch-master")[2], 1, "SUBSCRIBE")
        watcher.ask("PSUBSCRIBE", "+sl*")
        watchers.append(watcher)
    old.kill()
    new = cluster.wait_leader()
    places = [b" ".join(host_and_port(server)) for server in (old, new)]
    for watcher in watchers:
        for name in b"mymaster", b"orders":
            expect_equal(watcher.receive(), [b"message", b"+switch-master",
                                             b" ".join([name, *places])], "the new leader")
            replicas = [watcher.receive() for _ in range(2)]
            expect(all(replica[2] == b"+slave" and replica[3].endswith(b" @ %s %s" % (
                name, places[1])) for replica in replicas), "its replicas", replicas)


# ---- redis-rs ----

def greet(server, library="redis-rs", version="1.6.0"):
    connection = resp.Connection(server.client_address)
    connection.pipeline([("CLIENT", "SETINFO", "LIB-NAME", library),
                         ("CLIENT", "SETINFO", "LIB-VER", version)])
    return connection


def first_role(server, *library):
    with greet(server, *library) as connection:
        return connection.ask("ROLE")[0]


def listed(sentinel, *words):
    return [[entry[entry.index(name) + 1] for name in (b"ip", b"port")]
            for entry in sentinel.ask("SENTINEL", *words)]


@case()
def redis_rs_finds_its_sentinel_its_master_and_its_replica_at_each_server(env):
    for server in env.cluster().servers:
        with greet(server) as sentinel:
            for words, role in (["MASTERS"], b"master"), (["SLAVES", "mymaster"], b"slave"):
                expect_equal(sentinel.ask("ROLE"), [b"sentinel", [b"mymaster"]], "ROLE")
                with greet(server) as earlier:
                    expect_equal(listed(sentinel, *words), [host_and_port(server)], words[0])
                    expect_equal(earlier.ask("ROLE")[0], b"sentinel", "ROLE for another client")
                expect_equal(first_role(server), role, "ROLE for the client's check")
                expect_equal(first_role(server), b"sentinel", "ROLE for the next client")


@case()
def no_other_client_is_told_that_a_server_is_a_sentinel(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    for server in cluster.servers:
        role = b"master" if server is leader else b"slave"
        for library in (("redis-py", "8.2.1"), ("redis-rs", "1.5.9"), ("redis-rs", "0.32.7"),
                        ("redis-rs", "")):
            expect_equal(first_role(server, *library), role, "ROLE for %s %s" % library)
        with greet(server) as connection:
            connection.ask("GET", "k")
            expect_equal(connection.ask("ROLE")[0], role, "ROLE after other work")
            expect_equal(listed(connection, "MASTERS"), [host_and_port(leader)], "the master")


@case()
def redis_rs_is_not_offered_a_master_that_refuses_writes(env):
    cluster = env.cluster(arguments=["--redis-writes", "refuse"])
    for server in cluster.servers:
        with greet(server, "redis-rs", "2.0.0") as sentinel:
            expect_equal(sentinel.ask("ROLE")[0], b"sentinel", "ROLE")
            expect_equal(listed(sentinel, "MASTERS"), [host_and_port(cluster.wait_leader())],
                         "the master")


run()
