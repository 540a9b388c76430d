"""
A server that was away for long catches up while clients go on writing: the leader's log must still
be there when the snapshot has arrived. Small figures stand for large ones: snapshots every 100
entries, and 256 KB a second for a state of 500 KB.
"""

import os
import re
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Cluster, Environment, Server, fill
from tap import case, expect, expect_equal, run, wait_until

OPTIONS = ["--verbose", "--snapshot-entries", "100", "--snapshot-rate", "256K"]
SLOW_TRANSFERS = ["--snapshot-entries", "100", "--snapshot-rate", "64K"]


def sent_to(cluster, follower):
    """The last entries of the snapshots that were sent to that server, one for each time."""
    return [int(index) for server in cluster.servers for index in
            re.findall(r"node %d is too far behind: sending the snapshot up to entry (\d+)"
                       % follower.id,
                       server.log())]


def one_away(env):
    """A cluster under load, of which one follower is down and too far behind for the log."""
    cluster = env.cluster(arguments=OPTIONS)
    fill(cluster, 50, 10000)
    follower = cluster.followers()[0]
    follower.kill()
    fill(cluster, 1, 10, rounds=300)
    return cluster, follower, env.writers(cluster, count=2, rate=200)


def wait_caught_up(cluster, follower):
    """Nobody stops writing for it."""
    def is_there():
        leader, status = cluster.find_leader(), follower.status()
        return (leader is not None and status is not None and
                status.last_index + 50 > leader.status().last_index)
    wait_until(is_there, 15, "the follower has caught up under load")


@case(timeout=40)
def a_server_that_was_away_catches_up_with_one_snapshot_while_clients_write(env):
    cluster, follower, load = one_away(env)
    follower.start()
    wait_caught_up(cluster, follower)
    load.stop()
    expect_equal(len(sent_to(cluster, follower)), 1, "snapshots sent")


@case(timeout=40)
def a_transfer_that_breaks_goes_on_with_the_same_snapshot(env):
    cluster, follower, load = one_away(env)
    follower.start()
    wait_until(lambda: sent_to(cluster, follower), 10, "the snapshot is on its way")
    time.sleep(1)
    follower.kill()
    time.sleep(1)  # The leader takes two further snapshots.
    follower.start()
    wait_caught_up(cluster, follower)
    load.stop()
    sent = sent_to(cluster, follower)
    expect(len(set(sent)) == 1, "always the same one", sent)
    expect(any("already has the first" in server.log() for server in cluster.servers),
           "what had arrived was not sent again", sent)


def expect_redirect(env: Environment, server: Server) -> None:
    """Clients that know only this server find the leader before its snapshot has arrived."""
    wait_until(lambda: "is sending a snapshot" in server.log(), 10, "the snapshot is on its way")
    last_index = server.status().last_index
    done = env.run("client", "--cluster", server.address, "--timeout", "5000", "put", "a", "1")
    expect_equal(done.returncode, 0, done)
    expect_equal(server.status().last_index, last_index, "the last index")


def expect_master(server: Server, leader: Server) -> None:
    role = resp.ask(server.client_address, "ROLE")
    expect_equal(f"{role[1].decode()}:{role[2]}", leader.client_address, "the master")


def join_slowly(env: Environment, cluster: Cluster) -> Server:
    fill(cluster, 200, 10000)
    fill(cluster, 1, 10, rounds=300)
    joiner: Server = env.joiner(cluster, 2)
    joiner.start()
    env.client(cluster, "member", "add", "--learner", "2=" + joiner.address)
    return joiner


@case(timeout=40)
def a_new_server_names_the_leader_before_it_has_a_membership(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=SLOW_TRANSFERS)
    joiner = join_slowly(env, cluster)
    expect_redirect(env, joiner)
    expect_master(joiner, cluster.server(1))


@case(timeout=40)
def a_new_server_names_the_leader_before_it_knows_the_users(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=SLOW_TRANSFERS)
    resp.ask(cluster.server(1).client_address, "ACL", "SETUSER", "reader", "on", "nopass", "+get")
    expect_redirect(env, join_slowly(env, cluster))


@case(timeout=40)
def a_server_that_was_away_names_the_new_address_of_the_leader(env: Environment) -> None:
    cluster = env.cluster(size=1, arguments=SLOW_TRANSFERS)
    learner = env.joiner(cluster, 2)
    learner.start()
    env.client(cluster, "member", "add", "--learner", "2=" + learner.address)
    cluster.servers.append(learner)
    cluster.wait_settled()
    cluster.wait_equal()
    cluster.stop()
    moved = env.cluster(size=1, arguments=SLOW_TRANSFERS, start=False)
    leader = moved.server(1)
    os.rename(cluster.server(1).data, leader.data)
    moved.start()
    env.client(moved, "member", "move", "1", leader.address)
    fill(moved, 200, 10000)
    fill(moved, 1, 10, rounds=300)
    learner.start()
    expect_redirect(env, learner)
    expect_master(learner, leader)


run()
