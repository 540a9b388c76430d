"""Data that a request has removed reaches its client, even if a server stops or is frozen."""

import os
import resource
import sys
import time
from typing import Any, NamedTuple
from collections.abc import Callable, Sequence

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "../../lib")]

import resp
from cluster import Cluster, Environment, Server
from relays import relayed_cluster
from tap import case, expect, expect_equal, release_of, run, wait_until

MB = 1000 * 1000
LARGE = [b"0123456789" * (12 * MB // 10)]
SMALL = [b"%09d," % number * 100 for number in range(12000)]
TAKE = "return redis.call('LPOP', KEYS[1], 100000)"
LIBRARY = "#!lua name=jobs\nredis.register_function('take', function(KEYS) %s end)" % TAKE
PATIENT = ["--election-timeout-min", "1000", "--election-timeout-max", "1500"]


class Take(NamedTuple):
    """Requests that remove all jobs from a list, and the reply to the last one."""
    key: str
    jobs: list[bytes]
    requests: Sequence[Sequence[Any]]
    reply: Any


def takes() -> list[Take]:
    found = []
    for name, jobs in ("large", LARGE), ("small", SMALL):
        keys = [name + str(number) for number in range(5)]
        found += [
            Take(keys[0], jobs, [("EVAL", TAKE, 1, keys[0])], jobs),
            Take(keys[1], jobs, [("FCALL", "take", 1, keys[1])], jobs),
            Take(keys[2], jobs, [("MULTI",), ("LPOP", keys[2], 100000), ("EVAL", "return 7", 0),
                                 ("EXEC",)], [jobs, 7]),
            Take(keys[3], jobs, [("LPOP", keys[3], 100000)], jobs),
            Take(keys[4], jobs, [("BLMPOP", 0, 1, keys[4], "LEFT", "COUNT", 100000)],
                 [keys[4].encode(), jobs]),
        ]
    return found


def is_scripted(take: Take) -> bool:
    return "POP" not in take.requests[0][0]


def prepare(cluster: Cluster, take: Take, server: Server) -> resp.Connection:
    """Fills the list, and returns a connection that has sent all but the last request."""
    with resp.Connection(cluster.wait_leader().client_address, 60) as producer:
        producer.ask("FUNCTION", "LOAD", "REPLACE", LIBRARY)
        for first in range(0, len(take.jobs), 1000):
            producer.ask("RPUSH", take.key, *take.jobs[first:first + 1000])
    worker = resp.Connection(server.client_address, 60)
    expect_equal(worker.ask("LLEN", take.key), len(take.jobs))
    worker.pipeline(take.requests[:-1])
    return worker


def wait_until_taken(server: Server, take: Take) -> None:
    with resp.Connection(server.client_address, 30) as client:
        wait_until(lambda: client.ask("EXISTS", take.key) == 0, 30, "the jobs are taken")


def expect_jobs(worker: resp.Connection, take: Take) -> None:
    with worker:
        reply = worker.receive()
        expect(reply == take.reply, "the jobs", take.key, str(reply)[:200])


def check_loss_of_leader(env: Environment, stop: Callable[[Server], Any]) -> None:
    """The last worker's effects have only just been applied when the leader stops."""
    cluster = env.cluster(arguments=PATIENT)
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    workers = [(prepare(cluster, take, follower), take) for take in reversed(takes())]
    for worker, take in workers:
        worker.send(resp.encode(*take.requests[-1]))
        wait_until_taken(leader, take)
    stop(leader)
    for worker, take in workers:
        expect_jobs(worker, take)
    if leader.paused:
        leader.resume()


@case(timeout=120)
def workers_get_their_jobs_if_the_leader_shuts_down(env: Environment) -> None:
    check_loss_of_leader(env, lambda leader: leader.terminate(30))


@case(timeout=120)
def workers_get_their_jobs_if_the_leader_is_killed(env: Environment) -> None:
    check_loss_of_leader(env, Server.kill)


@case(timeout=120)
def workers_get_their_jobs_if_the_leader_is_frozen(env: Environment) -> None:
    check_loss_of_leader(env, Server.pause)


def send_and_freeze(leader: Server, follower: Server,
                    workers: Sequence[tuple[resp.Connection, Take]]) -> None:
    """An endless script delays the workers' requests until their server is frozen."""
    with resp.Connection(leader.client_address, 30) as busy, \
            resp.Connection(leader.client_address, 30) as other:
        busy.send(resp.encode("EVAL", "while true do end", 0))
        wait_until(lambda: other.ask("FUNCTION", "KILL").startswith(b"BUSY"), 30, "the script")
        for worker, take in workers:
            worker.send(resp.encode(*take.requests[-1]))
        time.sleep(0.5)
        follower.pause()
        other.ask("SCRIPT", "KILL")


@case(timeout=120)
def a_frozen_server_delays_no_other_client_and_delivers_the_reply_later(env: Environment) -> None:
    cluster = env.cluster(arguments=PATIENT)
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    workers = [(prepare(cluster, take, follower), take) for take in takes() if is_scripted(take)]
    send_and_freeze(leader, follower, workers)
    for _, take in workers:
        wait_until_taken(leader, take)
    follower.resume()
    for worker, take in workers:
        expect_jobs(worker, take)


def check_delivery_across_gap(env: Environment, disturb: Callable[[Cluster], None]) -> None:
    """The follower's link is slow from before the scripts run until `disturb` has returned."""
    cluster, relays = relayed_cluster(env, [*PATIENT, "--snapshot-bytes", "1M"])
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    workers = [(prepare(cluster, take, follower), take) for take in takes() if is_scripted(take)]
    relays[follower.id].rate = MB // 10
    for worker, take in workers:
        worker.send(resp.encode(*take.requests[-1]))
    for _, take in workers:
        wait_until_taken(leader, take)
    disturb(cluster)
    relays[follower.id].rate = None
    for worker, take in workers:
        expect_jobs(worker, take)


@case(timeout=120)
def a_slow_server_gets_the_reply_from_the_next_leader(env: Environment) -> None:
    check_delivery_across_gap(env, lambda cluster: cluster.wait_leader().kill())


@case(timeout=120)
def a_slow_server_gets_the_reply_while_the_log_is_compacted(env: Environment) -> None:
    def write(cluster: Cluster) -> None:
        with resp.Connection(cluster.wait_leader().client_address, 30) as client:
            for _ in range(400):
                client.ask("SET", "other", b"x" * MB)

    check_delivery_across_gap(env, write)


@case(timeout=120)
def a_request_waits_while_one_frame_takes_longer_than_its_timeout(env: Environment) -> None:
    cluster, relays = relayed_cluster(env, PATIENT)
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    take = takes()[0]
    worker = prepare(cluster, take, follower)
    relays[follower.id].rate = MB // 40
    worker.send(resp.encode(*take.requests[-1]))
    wait_until_taken(leader, take)
    time.sleep(13)
    relays[follower.id].rate = None
    expect_jobs(worker, take)


@case(timeout=120)
def a_slow_subscriber_delays_only_the_publishers_of_its_channel(env: Environment) -> None:
    cluster, relays = relayed_cluster(env, PATIENT)
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    with resp.Connection(follower.client_address, 60) as subscriber, \
            resp.Connection(leader.client_address, 60) as publisher, \
            resp.Connection(leader.client_address, 60) as other:
        subscriber.ask("SUBSCRIBE", "bulk")
        relays[follower.id].rate = MB // 2
        expect_equal(publisher.ask("PUBLISH", "bulk", LARGE[0]), 1)
        expect_equal(publisher.ask("PUBLISH", "bulk", b"x" * 2 * MB), 1)
        publisher.send(resp.encode("PUBLISH", "bulk", "last"))
        began = time.monotonic()
        expect_equal(other.ask("PUBLISH", "news", "hello"), 0)
        expect_equal(other.ask("EVAL", "return redis.call('PUBLISH', 'news', 'hello')", 0), 0)
        expect_equal(other.ask("PUBLISH", "news", "hello"), 0)
        expect(time.monotonic() - began < 10, "the other channel does not wait for 24 seconds")
        relays[follower.id].rate = None
        expect(subscriber.receive()[2] == LARGE[0], "the large message")
        expect_equal(len(subscriber.receive()[2]), 2 * MB)
        expect_equal(subscriber.receive()[2], b"last")


@case(timeout=120)
def a_server_that_was_frozen_delivers_what_was_removed_meanwhile(env: Environment) -> None:
    """It stands still for longer than a forwarded request or a loan may wait."""
    cluster = env.cluster(arguments=PATIENT)
    leader, follower = cluster.wait_settled(), cluster.followers()[0]
    workers = [(prepare(cluster, take, follower), take) for take in takes()]
    scripts, pops = ([one for one in workers if is_scripted(one[1]) == is_script]
                     for is_script in (True, False))
    for worker, take in scripts:
        worker.send(resp.encode(*take.requests[-1]))
        wait_until_taken(leader, take)
    send_and_freeze(leader, follower, pops)
    time.sleep(17)
    follower.resume()
    for worker, take in workers:
        expect_jobs(worker, take)


@case(timeout=120)
def a_script_has_no_effect_if_its_server_lacks_memory_for_the_reply(env: Environment) -> None:
    cluster = env.cluster(arguments=PATIENT, binary=release_of(env))
    cluster.wait_settled()
    follower = cluster.followers()[0]
    with open(f"/proc/{follower.process.pid}/statm", encoding="ascii") as file:
        used = int(file.read().split()[0]) * resource.getpagesize()
    resource.prlimit(follower.process.pid, resource.RLIMIT_AS,
                     (used + 200 * MB, resource.RLIM_INFINITY))
    time.sleep(3)  # The follower reports its memory once a second.
    script = "redis.call('INCR', 'count') return string.rep('x', ARGV[1])"
    with resp.Connection(follower.client_address, 60) as worker:
        reply = worker.ask("EVAL", script, 0, 100 * MB)
        expect(b"no memory for the reply" in reply[:200], "the refusal", reply[:200])
        expect_equal(worker.ask("GET", "count"), None)
        expect_equal(len(worker.ask("EVAL", script, 0, 20 * MB)), 20 * MB)
        expect_equal(worker.ask("GET", "count"), b"1")


run()
