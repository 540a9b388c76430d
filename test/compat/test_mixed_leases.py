"""etcd's leases during scripts, in a cluster that is being upgraded from feature level 9."""

import concurrent.futures
import os
import sys
import time

import released  # puts test/lib into the path

sys.path.insert(0, os.path.join(released.ROOT, "test", "front", "etcd"))

import resp
from cluster import Cluster, Environment, Server
from tap import Skip, expect, expect_equal, run, wait_until

import etcd

RELEASE = "6c11fd36"
TTL = 3
SCRIPT = "local from = os.clock() while os.clock() - from < 4 do end return 'done'"


def upgraded(env: Environment, release: str, count: int) -> Cluster:
    """A cluster of the release, in which the leader and count - 1 followers are upgraded."""
    try:
        cluster = env.cluster(binary=released.build(release), start=False)
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    for server in cluster.servers:
        etcd.open_port(env, server)
    cluster.start().wait_settled()
    for server in cluster.servers[:count]:
        server.terminate()
        server.binary = env.binary
        server.start("--priority", "9" if server is cluster.servers[0] else "1")
        cluster.wait_settled()
    wait_until(lambda: cluster.wait_leader() is cluster.servers[0], 30, "the upgraded leader")
    return cluster


def slowest_renewal(leader: Server, server: Server) -> float:
    """Renews a lease during a script, in which another lease expires. Returns seconds."""
    etcd.post(server, "lease/grant", {"TTL": 2})
    lease = etcd.post(server, "lease/grant", {"TTL": TTL})["ID"]
    slowest = 0.0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        script = pool.submit(resp.ask, leader.client_address, "EVAL_RO", SCRIPT, 0, timeout=60)
        while not script.done():
            began = time.monotonic()
            reply = etcd.post(server, "lease/keepalive", {"ID": lease})["result"]
            expect_equal(reply.get("TTL"), str(TTL), "the TTL")
            slowest = max(slowest, time.monotonic() - began)
            time.sleep(0.2)
        expect_equal(script.result(), b"done")
    return slowest


@released.case_with_binary(RELEASE, timeout=120)
def a_waiting_keepalive_keeps_its_lease_beside_older_members(
        env: Environment, release: str) -> None:
    leader, _, old = upgraded(env, release, 1).servers
    slowest_renewal(leader, old)


@released.case_with_binary(RELEASE, timeout=120)
def keepalives_are_prompt_before_the_feature_level_is_raised(
        env: Environment, release: str) -> None:
    leader, follower, _ = upgraded(env, release, 3).servers
    slowest = slowest_renewal(leader, follower)
    expect(slowest < TTL, "a keepalive took", slowest)


if __name__ == "__main__":
    run()
