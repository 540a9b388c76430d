"""Servers that start from a copy of their data directory."""

import os
import shutil
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Cluster, Environment, Server, check_all_there, fill
from tap import case, expect, expect_equal, run, wait_until

WAIT_S = 30
WAITS = "started from a copy of a running or crashed server"
VOTES = "votes again in term"


def copy(server: Server) -> None:
    """Pauses a running server, so that the copy is consistent."""
    if server.running:
        server.pause()
    shutil.copytree(server.data, server.data + ".copy")
    if server.running:
        server.resume()


def put_back(server: Server) -> None:
    """The new files may get the inode numbers of the old ones."""
    shutil.rmtree(server.data)
    shutil.copytree(server.data + ".copy", server.data)
    shutil.rmtree(server.data + ".copy")


def ask(server: Server, *words: str) -> Any:
    try:
        return resp.ask(server.client_address, *words, timeout=3)
    except (OSError, resp.Closed, resp.NoAnswer) as error:
        return resp.Error(repr(error).encode())


def pay(server: Server) -> None:
    wait_until(lambda: ask(server, "SET", "payment", "100") == b"OK", WAIT_S, "the payment")


def expect_payment(*servers: Server) -> None:
    for server in servers:
        wait_until(lambda at=server: ask(at, "GET", "payment") == b"100", WAIT_S, "the payment")


def expect_no_reads(*servers: Server) -> None:
    for server in servers:
        reply = ask(server, "GET", "payment")
        expect(isinstance(reply, resp.Error), "server %d serves no read" % server.id, reply)


def start_copy(server: Server) -> None:
    starts = server.log().count(WAITS)
    server.start()
    wait_until(lambda: server.log().count(WAITS) > starts, WAIT_S, "the server notices the copy")


def lead(env: Environment, cluster: Cluster, server: Server) -> None:
    wait_until(lambda: env.client(cluster, "leader", "transfer", str(server.id)).returncode == 0,
               WAIT_S, "server %d leads" % server.id)


def roles(cluster: Cluster) -> tuple[Server, ...]:
    return (cluster.wait_settled(WAIT_S), *cluster.followers())


@case(timeout=90)
def a_copy_of_a_running_server_makes_no_majority_until_it_has_caught_up(env: Environment) -> None:
    cluster = env.cluster()
    leader, copied, lagging = roles(cluster)
    lagging.kill()
    copy(copied)
    pay(leader)
    leader.kill()
    copied.kill()
    put_back(copied)
    start_copy(copied)
    lagging.start()
    expect_no_reads(lagging)
    stale = env.run("client", "--cluster", copied.address, "--reads", "stale", "--timeout", "1000",
                    "get", "payment")
    expect(b"timed out" in stale.stderr, "a stale read gets no reply either", stale)
    said = env.client(cluster, "health").stdout.decode()
    expect(WAITS in said and "replace" not in said, "health says what the server waits for", said)
    leader.start()
    expect_payment(lagging, copied)
    wait_until(lambda: VOTES in copied.log(), WAIT_S, "the copy votes again")
    leader.kill()
    copied.kill()
    copied.start()
    expect_payment(copied)


@case(timeout=90)
def a_copy_does_not_help_a_leader_that_its_original_may_have_deposed(env: Environment) -> None:
    """For all that the copy knows, its original has elected the absent server in a later term."""
    cluster = env.cluster()
    leader, copied, absent = roles(cluster)
    leader.terminate()  # With long timeouts, it keeps leading without replies.
    leader.start("--election-timeout-min", "30000", "--election-timeout-max", "40000")
    lead(env, cluster, leader)
    pay(leader)
    cluster.wait_settled(WAIT_S)
    copy(copied)
    absent.kill()
    copied.kill()
    put_back(copied)
    start_copy(copied)
    wait_until(lambda: copied.status().leader == leader.id, WAIT_S, "the copy hears the leader")
    expect_no_reads(leader, copied)
    expect(ask(leader, "SET", "other", "1") != b"OK", "the leader commits no write")
    absent.start()
    expect_payment(leader, copied, absent)


@case(timeout=90)
def a_copy_from_an_earlier_term_catches_up_with_a_leader_that_knew_the_original(
        env: Environment) -> None:
    cluster = env.witness_cluster(5)
    leader, copied, successor, *_ = roles(cluster)
    copy(copied)
    lead(env, cluster, successor)
    written = fill(cluster, 50, 20)
    pay(leader)
    cluster.wait_equal(WAIT_S)
    copied.kill()
    put_back(copied)
    start_copy(copied)
    wait_until(lambda: VOTES in copied.log(), WAIT_S, "the copy votes again")
    expect_payment(copied)
    check_all_there(cluster, written)


@case(timeout=90)
def a_cluster_of_copies_waits_through_restarts_until_it_is_recovered(env: Environment) -> None:
    cluster = env.cluster()
    pay(cluster.wait_settled(WAIT_S))
    for server in cluster.servers:
        server.kill()
        copy(server)
        put_back(server)
    for _ in range(2):
        for server in cluster.servers:
            start_copy(server)
        time.sleep(1)
        expect(cluster.find_leader() is None, "there is no leader")
        said = env.client(cluster, "health").stdout.decode()
        expect("`kvapp recover`" in said and "replace" not in said, "health has the remedy", said)
        cluster.stop()
    plan = env.run("recover", *(server.data for server in cluster.servers)).stdout.decode()
    [best] = [server for server in cluster.servers if "--yes " + server.data + "\n" in plan]
    expect_equal(env.run("recover", "--yes", best.data).returncode, 0, "exit status of recover")
    best.start()
    expect_payment(best)


@case(timeout=90)
def a_copy_after_a_clean_stop_and_a_rename_after_a_crash_need_no_other_server(
        env: Environment) -> None:
    cluster = env.cluster()
    pay(cluster.wait_settled(WAIT_S))
    cluster.stop()
    for server in cluster.servers:
        copy(server)
        put_back(server)
        server.start()
    expect_payment(*cluster.servers)
    for server in cluster.servers:
        server.kill()
        os.rename(server.data, server.data + ".renamed")
        server.arguments[server.arguments.index(server.data)] += ".renamed"
    for server in cluster.servers:
        server.start()
    expect_payment(*cluster.servers)
    expect(not any(WAITS in server.log() for server in cluster.servers), "no server has waited")


@case(timeout=60)
def a_single_server_serves_from_a_copy(env: Environment) -> None:
    server = env.cluster(1).wait_settled(WAIT_S)
    pay(server)
    copy(server)
    server.kill()
    put_back(server)
    server.start()
    expect_payment(server)


run()
