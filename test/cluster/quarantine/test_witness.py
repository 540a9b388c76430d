"""Requests that crash servers, in a cluster with a witness."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

# pylint: disable=wrong-import-position
from cluster import Cluster, Environment, Server
from planted import (attempt, copy_snapshot_to, health, is_held, planted, poison, supervised,
                     wait_for_writes)
from tap import case, expect, expect_equal, run, wait_until

WAIT_S = 40


def start(env: Environment) -> Cluster:
    cluster = env.witness_cluster(
        binary=planted(env), arguments=["--segment-size", "4M", "--snapshot-bytes", "64K"])
    wait_until(lambda: "ready as a witness" in cluster.servers[2].log(), WAIT_S, "the witness")
    return cluster


def restart_as_witness(server: Server) -> None:
    ready = server.log().count("ready as a witness")
    server.start()
    wait_until(lambda: server.log().count("ready as a witness") > ready, WAIT_S, "it catches up")


@case(timeout=120)
def a_write_is_voided_although_the_witness_has_lost_its_crash_record(env: Environment) -> None:
    cluster = start(env)
    *members, witness = cluster.servers
    witness.kill()
    os.remove(os.path.join(witness.data, "CRASHES"))
    restart_as_witness(witness)
    with supervised(cluster) as supervisor:
        attempt(members[0], poison("check"))
        wait_until(lambda: "is void" in members[0].log(), WAIT_S, "the entry is voided")
        wait_for_writes(members, WAIT_S)
        witness.restart_as_data_member()
        cluster.wait_equal()
        expect_equal(supervisor.deaths[witness.id], 0, "deaths of the converted witness")


def operator_voids(env: Environment, cluster: Cluster, held: list[Server]) -> None:
    wait_until(lambda: all(map(is_held, held)), WAIT_S, "the data members are held")
    cluster.wait_leader()
    expect("has not reported" in health(env, cluster), "health explains it")
    done = env.client(cluster, "quarantine", "void", timeout=60)
    expect(done.returncode == 0 and b"is void" in done.stdout, "the command", done)
    wait_for_writes(held, WAIT_S)


def void_without(env: Environment, number: int) -> None:
    cluster = start(env)
    down = cluster.server(number)
    down.kill()
    members = [server for server in cluster.running if not server.is_witness]
    wait_for_writes(members)
    with supervised(cluster) as supervisor:
        attempt(members[0], poison("check"))
        operator_voids(env, cluster, members)
        down.start()
        cluster.wait_equal()
        expect_equal(supervisor.deaths[down.id], 0, "deaths of the late server")


@case(timeout=120)
def with_a_data_member_down_the_operator_voids_the_write(env: Environment) -> None:
    void_without(env, 1)


@case(timeout=120)
def with_the_witness_down_the_operator_voids_the_write(env: Environment) -> None:
    void_without(env, 3)


def leave_snapshot_on_witness(env: Environment) -> Cluster:
    """Server 1 has no bug. It applies the write, gives the witness a snapshot, and is killed.
    Server 2 is down throughout."""
    cluster = start(env)
    sound, faulty, witness = cluster.servers
    sound.terminate()
    sound.binary = env.binary
    sound.start()
    cluster.wait_settled()
    faulty.kill()
    wait_for_writes([sound])
    expect_equal(attempt(sound, poison("check")), [1], "the write is acknowledged")
    copy_snapshot_to(witness, cluster)
    sound.kill()
    return cluster


@case(timeout=120)
def a_held_leader_gets_the_snapshot_that_only_the_witness_has(env: Environment) -> None:
    cluster = leave_snapshot_on_witness(env)
    faulty = cluster.servers[1]
    with supervised(cluster):
        faulty.start()
        wait_for_writes([faulty], WAIT_S)
        expect("a snapshot replaces the held entry" in faulty.log(), "it was held")
        expect_equal(attempt(faulty, ("HLEN", "victim")), [1], "the acknowledged write")


@case(timeout=120)
def a_witness_whose_snapshot_has_a_voided_entry_is_rebuilt(env: Environment) -> None:
    cluster = leave_snapshot_on_witness(env)
    *members, witness = cluster.servers
    witness.kill()
    for path in members[0].snapshots() + [os.path.join(members[0].data, "CRASHES")]:
        os.remove(path)
    with supervised(cluster):
        for member in members:
            member.binary = planted(env)
            member.start()
        operator_voids(env, cluster, members)
        witness.start()
        expect_equal(witness.wait(WAIT_S), 1, "exit status")
        restart_as_witness(witness)
        expect("damaged-0001" in os.listdir(witness.data), "its snapshot was set aside")


run()
