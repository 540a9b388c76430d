"""A witness admits no client, and clients find only the data members."""

import contextlib
import os
import re
import struct
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../etcd")]

from redis.sentinel import Sentinel

import native
import resp
from cluster import Cluster, Environment, Server
from rpc import Client, error_of, path_of
from tap import case, expect, expect_equal, run, wait_until

import etcd

WAIT_S = 20
ADMIN_HEALTH, ADMIN_VOID = 5, 6
TRACE_REQUEST, ACTIVITY_REQUEST, LOG_REQUEST = 39, 41, 48
STEADY = ["--election-timeout-min", "1500", "--election-timeout-max", "2000"]


def start(env: Environment) -> tuple[Cluster, Server, Server, Server]:
    """Returns the cluster, its leader, the other data member and the witness."""
    cluster = etcd.cluster(env, arguments=STEADY, witness=True)
    follower, witness = cluster.followers()
    for server in cluster.servers[:2]:
        wait_until(lambda server=server: b"cluster_known_nodes:2" in resp.ask(
            server.client_address, "CLUSTER", "INFO"), WAIT_S, "the witness is known")
    return cluster, cluster.wait_leader(), follower, witness


# ---- native ----

@case(timeout=60)
def native_requests_are_redirected_except_status_and_health(env: Environment) -> None:
    _, leader, _, witness = start(env)
    get = native.command(native.GET, key=b"a")
    requests = [
        native.request(7, get),
        native.request(7, native.command(native.PUT, key=b"a", value=bytes(500000))),
        *(native.read_request(7, how, get) for how in range(native.STALE + 1)),
        *(native.admin_request(7, verb) for verb in range(ADMIN_VOID + 1) if verb != ADMIN_HEALTH),
        native.config_request(7, native.CONFIG_LIST),
        native.backup_request(7, native.BACKUP_BEGIN),
        *(native.frame(kind, struct.pack("<Q", 7))
          for kind in (TRACE_REQUEST, ACTIVITY_REQUEST, LOG_REQUEST)),
    ]
    with native.Connection(witness.client_address, WAIT_S) as connection:
        for _ in ("before a login", "after it"):
            for request in requests:
                connection.send(request)
                expect_equal(connection.receive()[:4], (7, True, leader.id, leader.client_address))
            expect_equal(connection.status().id, witness.id, "the status")
            connection.send(native.admin_request(8, ADMIN_HEALTH))
            expect(connection.receive().health is not None, "there is no health report")
            connection.send(native.login_request(9, b"default", b"any"))
            reply = connection.receive()
            expect_equal((reply.status, reply.data), (native.OK, b""), "the login")


@case(timeout=90)
def the_c_client_logs_in_at_a_data_member(env: Environment) -> None:
    cluster, leader, _, witness = start(env)
    with resp.Connection(leader.client_address) as connection:
        connection.ask("ACL", "SETUSER", "ann", "on", ">secret", "~*", "+@all")
        connection.ask("ACL", "SETUSER", "default", "off")

    def client(servers: list[Server], password: str, *words: str) -> tuple[int, bytes]:
        done = env.run("client", "--cluster", ",".join(server.address for server in servers),
                       "--user", "ann", *words, environment={"KVAPP_PASSWORD": password})
        return done.returncode, done.stdout + done.stderr

    for servers in (cluster.servers[::-1], [witness]):
        expect_equal(client(servers, "secret", "put", "planet", "earth")[0], 0, "the exit status")
        for how in ("leader", "linearizable", "stale"):
            status, text = client(servers, "secret", "--reads", how, "get", "planet")
            expect(status == 0 and b"earth" in text, how, text)
    status, text = client([witness], "wrong", "--reads", "stale", "get", "planet")
    expect(status != 0 and b"refuses the login" in text, "a wrong password", text)


# ---- Redis ----

@case(timeout=60)
def redis_clients_are_sent_to_a_data_member(env: Environment) -> None:
    cluster, leader, follower, witness = start(env)
    for request in (b"PING\r\n", b"*2\r\n$3\r\nGE", b"*x\r\n", resp.encode("AUTH", "any"),
                    resp.encode("GET", "a") + resp.encode("SHUTDOWN")):
        with resp.Connection(witness.client_address) as connection:
            connection.send(request)
            reply = connection.receive()
            expect(reply.code == "LOADING" and b"witness" in reply and
                   reply.endswith(leader.client_address.encode()), "the error", reply)
            expect(connection.is_closed(), "the connection stays open")
    for words in (("SENTINEL", "MASTERS"), ("auth", "any")):
        with resp.Connection(witness.client_address) as connection:
            connection.send(resp.encode(*words))
            expect(connection.is_closed(), "a reply would stop redis-rb", words)

    follower.kill()
    servers = [native.split(address) for address in cluster.client_addresses[::-1]]
    for options in ({}, {"client_name": "sent-first"}):
        sentinel = Sentinel(servers, min_other_sentinels=2, sentinel_kwargs=options)
        expect(sentinel.master_for("mymaster").set("a", "1"), "redis-py cannot write")


@case(timeout=60)
def redis_lists_only_data_members_but_wait_counts_the_witness(env: Environment) -> None:
    cluster, leader, follower, witness = start(env)
    host, port = native.split(witness.client_address)
    for server, other in ((leader, follower), (follower, leader)):
        with resp.Connection(server.client_address, WAIT_S) as connection:
            for command in ("SENTINEL SENTINELS m", "SENTINEL REPLICAS m", "CLUSTER NODES",
                            "CLUSTER SLOTS", "CLUSTER SHARDS", "INFO replication", "ROLE"):
                words = re.findall(rb"\w+", connection.ask_raw(*command.split()))
                listed = follower if "REPLICAS" in command else other
                expect(b"%d" % native.split(listed.client_address)[1] in words and
                       b"%d" % port not in words, command, words)
            master = connection.ask("SENTINEL", "MASTER", "m")
            expect_equal(master[master.index(b"num-slaves") + 1], b"1", "replicas")
            expect_equal(connection.pipeline([("SET", "a", 1), ("WAIT", 2, 0)]), [b"OK", 2])

    expect(b"not a replica" in resp.ask(leader.client_address, "FAILOVER", "TO", host, port),
           "FAILOVER accepts the witness")
    term = leader.status().term
    expect_equal(resp.ask(leader.client_address, "FAILOVER"), b"OK")
    wait_until(lambda: cluster.find_leader() is follower, WAIT_S, "the data member leads")
    expect_equal(follower.status().term, term + 1, "the term")


@case(timeout=60)
def a_former_witness_learns_of_existing_subscriptions(env: Environment) -> None:
    cluster, leader, follower, witness = start(env)
    with contextlib.ExitStack() as stack:
        subscribers = [stack.enter_context(resp.Connection(server.client_address, WAIT_S))
                       for server in (leader, follower)]
        for subscriber in subscribers:
            subscriber.ask("SUBSCRIBE", "news")
        witness.restart_as_data_member()
        cluster.wait_equal()
        wait_until(lambda: resp.ask(witness.client_address, "PUBLISH", "news", "hello") == 2,
                   WAIT_S, "both subscribers are known")
        for subscriber in subscribers:
            expect_equal(subscriber.receive(), [b"message", b"news", b"hello"])


# ---- etcd ----

@case(timeout=60)
def etcd_clients_find_the_witness_unavailable(env: Environment) -> None:
    cluster, leader, _, witness = start(env)
    with Client(witness).channel as channel:  # Client.call would wait for a connection.
        call = channel.unary_unary(path_of("Maintenance/Status"))
        expect_equal(error_of(call, b"", WAIT_S)[0], "UNAVAILABLE", "the status of a call")
    status, reply = etcd.try_post(witness, "kv/range", {"key": b"a", "serializable": True})
    expect((status, reply["code"]) == (503, 14) and "witness" in reply["message"], "JSON", reply)
    for path in ("/metrics", "/version", "/health?serializable=true"):
        expect_equal([etcd.get(server, path)[0] for server in (witness, leader)], [503, 200], path)
    endpoints = ",".join(etcd.address(server) for server in cluster.servers[::-1])
    for number in range(10):  # Go's client does not retry a write that a server has refused.
        etcd.ctl(endpoints, "put", "a", number)


@case(timeout=60)
def etcd_lists_the_witness_without_a_client_url(env: Environment) -> None:
    _, leader, follower, witness = start(env)
    for server in (leader, follower):
        members = Client(server).call("Cluster/MemberList", {}).parts(2)
        expect_equal([bool(member.bytes(4)) for member in members], [True, True, False], "URLs")
    move = Client(leader).call, "Maintenance/MoveLeader"
    expect_equal(error_of(*move, {1: witness.id}),
                 ("FAILED_PRECONDITION", "etcdserver: bad leader transferee"))
    expect_equal(error_of(*move, {1: follower.id}), None, "the error for a data member")


run()
