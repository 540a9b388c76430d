"""What etcd's clients see while a cluster has no leader, and afterwards."""

import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

from cluster import Environment
from rpc import Client, error_of, prefix
from tap import case, expect, expect_equal, run, wait_until

import etcd

NO_LEADER = ("UNAVAILABLE", "etcdserver: no leader")
TIMED_OUT = ("UNAVAILABLE", "etcdserver: request timed out")
REQUIRE_LEADER = [("hasleader", "true")]
CREATED, EVENTS, SERIALIZABLE = 3, 11, 7
RESTARTED = "renewed all etcd leases"
OUTAGE_S = 1.8  # three election timeouts


def seconds_left(client: Client, lease: int) -> int:
    return client.call("Lease/LeaseTimeToLive", {1: lease}).number(3)


@case(timeout=60)
def only_calls_that_require_a_leader_get_no_leader(env: Environment) -> None:
    cluster = etcd.cluster(env, size=2)
    server, other = cluster.servers
    client = Client(server)
    holder, waiter = client.grant(600), client.grant(600)
    held = client.call("Lock/Lock", {1: b"door", 2: holder}).bytes(2)
    open_calls = [client.stream(method, metadata=REQUIRE_LEADER)
                  for method in ("Watch/Watch", "Lease/LeaseKeepAlive")]
    open_calls.append(client.stream("Lock/Lock", {1: b"door", 2: client.grant(2)}, REQUIRE_LEADER))
    wait_until(lambda: client.call("KV/Range", prefix(b"door/")).number(4) == 2, 10, "a waiter")
    other.kill()
    for call in open_calls:
        expect_equal(error_of(call.receive), NO_LEADER, "an open call")

    stale = {1: held, SERIALIZABLE: True}
    for method in ("KV/Range", "KV/Put", "Maintenance/Status", "Maintenance/Defragment",
                   "Maintenance/HashKV", "Maintenance/Snapshot", "Cluster/MemberList",
                   "Auth/AuthStatus", "Lease/LeaseLeases", "Watch/Watch", "Election/Observe"):
        expect_equal(error_of(client.stream(method, stale, REQUIRE_LEADER).receive), NO_LEADER,
                     method)
    for path in ("kv/range", "maintenance/status", "cluster/member/list", "watch"):
        status, reply = etcd.try_post(server, path, {"key": held, "serializable": True},
                                      {"Grpc-Metadata-Hasleader": "true"})
        expect(status == 503 and NO_LEADER[1] in str(reply), path, reply)
    expect_equal(client.call("KV/Range", stale).number(4), 1, "a plain serializable read")

    watch = client.stream("Watch/Watch", {1: {1: b"a"}})
    observer = client.stream("Election/Observe", {1: b"door"})
    lock = client.begin("Lock/Lock", {1: b"door", 2: waiter})
    began = time.monotonic()
    requests = [client.begin("KV/Range", {1: b"a"}), client.begin("KV/Put", {1: b"lost"}),
                client.begin("Cluster/MemberRemove", {1: 2})]
    keep_alive = client.stream("Lease/LeaseKeepAlive", {1: holder})
    login = client.begin("Auth/Authenticate", {1: b"root", 2: b"secret"})
    for result in [request.result for request in requests] + [keep_alive.receive]:
        expect_equal(error_of(result), TIMED_OUT, "a plain request")
    expect_equal(error_of(login.result), ("UNAVAILABLE", TIMED_OUT[1] + "; retry the login"))
    expect(time.monotonic() - began >= 5, "the requests have not waited for a leader")

    other.start()
    expect(watch.receive().number(CREATED), "the watch was not created")
    client.put(b"a", b"")
    expect_equal(len(watch.receive().parts(EVENTS)), 1, "events")
    expect_equal(observer.receive().part(2).bytes(1), held, "the observed key")
    client.call("Lock/Unlock", {1: held})
    expect_equal(lock.result().bytes(2), b"door/%x" % waiter, "the next holder")
    expect_equal(client.call("KV/Range", {1: b"lost"}).number(4), 0, "keys of the failed put")


@case(timeout=60)
def lasting_calls_wait_at_a_server_that_needs_a_leader_for_its_replay(env: Environment) -> None:
    cluster = etcd.cluster(env, size=2)
    server, other = cluster.servers
    lease = Client(server).grant(600)
    cluster.stop()
    os.remove(os.path.join(server.data, "CRASHES"))
    server.start()
    wait_until(lambda: server.log().count("serving clients") == 2, 20, "the server has started")
    client = Client(server)
    lock = client.begin("Lock/Lock", {1: b"door", 2: lease})
    observer = client.stream("Election/Observe", {1: b"door"})
    expect_equal(error_of(client.call, "KV/Range", {1: b"a"}), TIMED_OUT, "a later request")
    other.start()
    expect_equal(observer.receive().part(2).bytes(1), lock.result().bytes(2), "the observed key")


@case(timeout=90)
def leases_restart_after_an_outage_and_then_expire(env: Environment) -> None:
    cluster = etcd.cluster(env)
    client = Client(cluster.servers[0])
    # The leader needs several batches for so many leases.
    for grant in [client.begin("Lease/LeaseGrant", {1: 600}) for _ in range(1100)]:
        long = grant.result().number(2)
    short = client.grant(4)
    client.put(b"service", b"", short)
    for server in cluster.servers:
        server.kill()
    time.sleep(4.5)
    # The first leader soon transfers its leadership to the server with the higher priority.
    cluster.servers[0].start("--priority", "0")
    cluster.servers[1].start("--priority", "1")
    cluster.servers[2].start("--priority", "2")
    cluster.wait_leader()
    client = Client(cluster.servers[0])
    expect(seconds_left(client, short) > 0, "the short lease has expired")
    expect(seconds_left(client, long) > 595, "the outage has counted against the long lease")
    wait_until(lambda: client.call("KV/Range", {1: b"service"}).number(4) == 0, 20,
               "the lease that nobody renews has expired")
    expect_equal(len(client.call("Lease/LeaseLeases", {}).parts(2)), 1100, "the other leases")


@case(timeout=60)
def a_paused_server_restarts_its_leases_and_an_idle_one_does_not(env: Environment) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    client = Client(server)
    lease = client.grant(600)
    time.sleep(OUTAGE_S + 0.5)
    expect(seconds_left(client, lease) <= 598 and RESTARTED not in server.log(), "an idle server")
    short = client.grant(2)
    server.pause()
    time.sleep(2.5)
    server.resume()
    wait_until(lambda: RESTARTED in server.log(), 10, "the log line")
    expect_equal(client.stream("Lease/LeaseKeepAlive", {1: short}).receive().number(3), 2, "TTL")
    expect(seconds_left(client, lease) > 595, "the pause has counted against the long lease")


if __name__ == "__main__":
    run()
