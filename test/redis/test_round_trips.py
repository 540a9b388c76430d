"""
How many round trips between servers a request costs. Every message is delayed, and a busy machine
only adds time. So one fast attempt proves that no further message is needed.
"""

import os
import sys
import time
from typing import Any
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Cluster, Environment, Server
from tap import case, expect, expect_equal, run, wait_until

DELAY_MS = 150
ATTEMPTS = 8
WAIT_S = 20


def distant_cluster(env: Environment, witness: bool = False) -> Cluster:
    cluster: Cluster = (env.witness_cluster if witness else env.cluster)(arguments=[
        "--network-delay", str(DELAY_MS), "--heartbeat-interval", "500",
        "--election-timeout-min", "2000", "--election-timeout-max", "3000"], start=False)
    cluster.start(wait=False)
    cluster.wait_settled(60)
    return cluster


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=WAIT_S)


def expect_round_trips(what: str, goal: int, attempt: Callable[..., float],
                       *arguments: Any) -> None:
    """`attempt` returns seconds. Each further message would add half a round trip."""
    counts = []
    for _ in range(ATTEMPTS):
        counts.append(attempt(*arguments) * 1000 / (2 * DELAY_MS))
        if counts[-1] < goal + 0.5:
            return
    expect(False, "%s takes %d round trips" % (what, goal), counts)


def read_new_value(leader: Server, server: Server) -> float:
    """A follower does not know yet that the write is committed."""
    with connect(leader) as writer, connect(server) as reader:
        value = writer.ask("INCR", "counter")
        began = time.monotonic()
        expect_equal(reader.ask("GET", "counter"), b"%d" % value, "the value")
        return time.monotonic() - began


@case(timeout=120)
def a_read_takes_one_round_trip_at_every_server(env: Environment) -> None:
    cluster = distant_cluster(env)
    leader = cluster.wait_leader()
    for server in cluster.servers:
        expect_round_trips("GET", 1, read_new_value, leader, server)


def subscribe(server: Server) -> float:
    with connect(server) as connection:
        began = time.monotonic()
        connection.ask("SUBSCRIBE", "news")
        return time.monotonic() - began


@case(timeout=120)
def a_witness_delays_neither_reads_nor_subscriptions(env: Environment) -> None:
    cluster = distant_cluster(env, witness=True)
    leader = cluster.wait_leader()
    for server in cluster.servers[:2]:
        expect_round_trips("GET", 1, read_new_value, leader, server)
        expect_round_trips("SUBSCRIBE", 1, subscribe, server)


def hand_over(server: Server, pop: tuple, push: list[tuple]) -> float:
    with connect(server) as worker, connect(server) as producer:
        number = worker.ask("CLIENT", "ID")
        worker.send(resp.encode(*pop))
        wait_until(lambda: b" flags=b " in producer.ask("CLIENT", "LIST", "ID", number), WAIT_S,
                   "the worker is blocked")
        producer.ask("EXISTS", "any")  # A read reaches the leader after the blocked request.
        began = time.monotonic()
        producer.send(b"".join(resp.encode(*words) for words in push))
        expect(b"payload" in worker.receive_raw(), "the worker gets the job")
        seconds = time.monotonic() - began
        for _ in push:
            producer.receive()
        return seconds


@case(timeout=180)
def a_job_reaches_a_blocked_worker_without_waiting_for_its_commit(env: Environment) -> None:
    cluster = distant_cluster(env)
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    resp.ask(leader.client_address, "XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM")
    queues: list[tuple[tuple, list[tuple]]] = [
        (("BRPOP", "list", 0), [("LPUSH", "list", "payload")]),
        (("BZPOPMIN", "set", 0), [("MULTI",), ("INCR", "n"), ("ZADD", "set", 1, "payload"),
                                  ("EXEC",)]),
        (("XREADGROUP", "GROUP", "group", "worker", "BLOCK", 0, "STREAMS", "stream", ">"),
         [("XADD", "stream", "*", "job", "payload")]),
    ]
    for pop, push in queues:
        expect_round_trips(pop[0] + " at the leader", 1, hand_over, leader, pop, push)
    expect_round_trips("BRPOP at a follower", 3, hand_over, follower, *queues[0])


def run_pipeline(server: Server) -> float:
    requests, wanted = resp.encode("SET", "a", 1) * 5000, b"+OK\r\n" * 5000
    with connect(server) as connection:
        began = time.monotonic()
        connection.send(requests)
        while len(connection.received) < len(wanted):
            connection.more(began + WAIT_S)
        expect(connection.received == wanted, "every SET succeeds")
        return time.monotonic() - began


@case(timeout=120)
def a_pipeline_of_5000_writes_takes_few_round_trips(env: Environment) -> None:
    cluster = distant_cluster(env)
    expect_round_trips("a pipeline at the leader", 2, run_pipeline, cluster.wait_leader())
    expect_round_trips("a pipeline at a follower", 3, run_pipeline, cluster.followers()[0])


@case(timeout=60)
def a_long_pipeline_that_stops_within_a_request_gets_its_replies(env: Environment) -> None:
    request = resp.encode("INCR", "n")
    with connect(env.cluster(size=1).wait_leader()) as connection:
        connection.send(request * 1000 + request[:9])
        expect_equal([connection.receive() for _ in range(1000)], list(range(1, 1001)), "replies")
        connection.send(request[9:])
        expect_equal(connection.receive(), 1001, "the last reply")


if __name__ == "__main__":
    run()
