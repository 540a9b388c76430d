"""Diverged states and copied directories beside servers of version 0.8."""

import os
import shutil
import sys

import released  # puts test/lib into the path

sys.path.insert(0, os.path.join(released.ROOT, "test", "cluster", "quarantine"))

from cluster import Cluster, Environment, Server
from planted import attempt, planted, wait_for_writes
from tap import Skip, expect, expect_equal, run, wait_until

RELEASE = "834378b9"
WAIT_S = 40
BUG = {"PLANTED_DIVERGENCE": "1"}


def with_one_upgraded(env: Environment, release: str, leader: int) -> Cluster:
    """Server 1 runs this version, with a bug that executes a command twice."""
    try:
        cluster = env.cluster(binary=released.build(release))
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    cluster.wait_settled(WAIT_S)
    new = cluster.server(1)
    new.terminate()
    new.binary = planted(env)
    new.start(environment=BUG)
    cluster.wait_settled(WAIT_S)
    wait_until(lambda: env.client(cluster, "leader", "transfer", str(leader))
               and cluster.find_leader() is cluster.server(leader), WAIT_S, "the leader")
    return cluster


def expect_outvoted(cluster: Cluster, wrong: Server, *right: Server) -> None:
    attempt(cluster.wait_leader(), ("RPUSH", "victim", "execute:twice"))
    expect_equal(wrong.wait(WAIT_S), 1, "exit status")
    wait_for_writes(right, WAIT_S)
    for server in right:
        expect_equal(attempt(server, ("LLEN", "victim")), [1], "the value")
        expect("state digest mismatch" not in server.log(), "the old server keeps its state")


@released.case_with_binary(RELEASE, timeout=120)
def old_followers_outvote_a_diverged_leader(env: Environment, release: str) -> None:
    cluster = with_one_upgraded(env, release, leader=1)
    expect_outvoted(cluster, *cluster.servers)


@released.case_with_binary(RELEASE, timeout=120)
def an_old_leader_outvotes_a_diverged_follower(env: Environment, release: str) -> None:
    cluster = with_one_upgraded(env, release, leader=2)
    expect_outvoted(cluster, *cluster.servers)


@released.case_with_binary(RELEASE, timeout=120)
def a_copy_catches_up_with_an_old_leader_and_rolls_back_after_a_crash(
        env: Environment, release: str) -> None:
    cluster = with_one_upgraded(env, release, leader=2)
    new, old, _ = cluster.servers
    new.kill()
    shutil.move(new.data, new.data + ".original")
    shutil.copytree(new.data + ".original", new.data)
    new.start()
    wait_until(lambda: "votes again in term" in new.log(), WAIT_S, "the copy catches up")
    new.kill()
    new.binary = old.binary
    new.start()
    old.kill()
    wait_for_writes([new], WAIT_S)


run()
