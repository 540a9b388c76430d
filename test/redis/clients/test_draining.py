"""
Requests whose net growth and scratch memory fit are not refused, however full the store is, and no
server exits. KVAPP_SEED chooses other random requests.
"""

import os
import random
import sys
from typing import Any, NamedTuple
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import Cluster, Environment
from control_group import containers
from control_group import Limited, case_under_each_limit
from tap import case, expect, expect_equal, release_of, run, wait_until

MIB = 1024 * 1024
JOB = b"j" * 10_000
SEED = int(os.environ.get("KVAPP_SEED", "1"))
TAKE = """local jobs = redis.call('LRANGE', 'jobs', 0, ARGV[1] - 1)
          redis.call('LTRIM', 'jobs', #jobs, -1) return jobs"""
MOVE = """for _, job in ipairs(redis.call('LPOP', 'jobs', ARGV[1])) do
              redis.call('RPUSH', 'active', job) end"""
ADD_THEN_REMOVE = """redis.call('DEL', 'none')
                     for i = 1, ARGV[1] do
                         redis.call('RPUSH', 'active', redis.call('LINDEX', 'jobs', i)) end
                     redis.call('LTRIM', 'jobs', ARGV[1], -1)"""
GROW = "redis.call('DEL', 'none') for i = 1, ARGV[1] do redis.call('SETBIT', 'b' .. i, 8e6, 1) end"


def start(limited: Limited) -> Cluster:
    cluster = limited(144, arguments=["--cache-size", "4M"])
    cluster.wait_settled()
    return cluster


def with_memory_max(env: Environment) -> Cluster:
    cluster: Cluster = env.cluster(binary=release_of(env),
                                   arguments=["--cache-size", "4M", "--memory-max", "80M"])
    cluster.wait_settled()
    return cluster


def connect(cluster: Cluster) -> resp.Connection:
    return resp.Connection(cluster.followers()[0].client_address, timeout=60)


def fill(one: resp.Connection, count: int = sys.maxsize) -> int:
    """Adds jobs until there are `count` or memory is full, and returns their number."""
    while isinstance(reply := one.ask("RPUSH", "jobs", *[JOB] * 20), int) and reply < count:
        pass
    return one.ask("LLEN", "jobs")


def errors_in(reply: Any) -> list[resp.Error]:
    if isinstance(reply, list):
        return [error for part in reply for error in errors_in(part)]
    return [reply] if isinstance(reply, resp.Error) else []


def check_random_requests(cluster: Cluster, jobs_max: int) -> None:
    print(f"# seed {SEED}", flush=True)
    generator = random.Random(SEED)
    with connect(cluster) as one:
        capacity = fill(one)
        for percent in 100, 90, 50:
            one.ask("LTRIM", "jobs", 0, capacity * percent // 100)
            for _ in range(15):
                before = fill(one) if percent == 100 else fill(one, capacity * percent // 100)
                count = generator.randint(1, jobs_max)
                requests = generator.choice([
                    *([("EVAL", script, 0, count)] for script in (TAKE, MOVE, ADD_THEN_REMOVE)),
                    [("LPOP", "jobs", count)], [("RPOP", "jobs")] * count,
                    [("LRANGE", "jobs", 0, count), ("LTRIM", "jobs", count, -1)]])
                if generator.random() < 0.4:
                    requests = [("MULTI",), *requests, ("EXEC",)]
                what = f"{count} jobs at {percent}% with {requests[:2]}"
                expect_equal(errors_in(one.pipeline(requests)), [], what)
                expect_equal(one.ask("LLEN", "jobs"), before - count, what)
                one.ask("DEL", "active")
    cluster.wait_equal()


@case(timeout=180)
def requests_without_net_growth_work_under_maxmemory(env: Environment) -> None:
    check_random_requests(with_memory_max(env), 500)


@case_under_each_limit(timeout=180)
def requests_without_net_growth_work(limited: Limited) -> None:
    check_random_requests(start(limited), 150)


Request = tuple[Any, ...]


class Queue(NamedTuple):
    """Jobs in another type than a list. The functions take the jobs' numbers."""
    size: Request
    add: Callable[[range], list[Request]]
    takes: list[Callable[[range], list[Request]]]


def job(number: int) -> bytes:
    return b"%08d" % number + JOB


def scripted(requests: list[Request]) -> list[Request]:
    script = """local at = 1 while at <= #ARGV do
                    redis.call(unpack(ARGV, at + 1, at + ARGV[at])) at = at + ARGV[at] + 1 end"""
    return [("EVAL", script, 0, *[word for one in requests for word in (len(one), *one)])]


QUEUES = [
    Queue(("ZCARD", "jobs"), lambda jobs: [("ZADD", "jobs", i, job(i)) for i in jobs],
          [lambda jobs: [("ZPOPMIN", "jobs", len(jobs))],
           lambda jobs: [("ZMPOP", 1, "jobs", "MIN", "COUNT", len(jobs))],
           lambda jobs: [("ZRANGE", "jobs", 0, len(jobs) - 1),
                         ("ZREMRANGEBYSCORE", "jobs", jobs[0], jobs[-1])]]),
    Queue(("SCARD", "jobs"), lambda jobs: [("SADD", "jobs", job(i)) for i in jobs],
          [lambda jobs: [("SREM", "jobs", job(i)) for i in jobs],
           lambda jobs: [("SMOVE", "jobs", "active", job(i)) for i in jobs]]),
    Queue(("HLEN", "jobs"), lambda jobs: [("HSET", "jobs", i, JOB) for i in jobs],
          [lambda jobs: [("HMGET", "jobs", *jobs), ("HDEL", "jobs", *jobs)]]),
    Queue(("XLEN", "jobs"), lambda jobs: [("XADD", "jobs", i + 1, "job", JOB) for i in jobs],
          [lambda jobs: [("XDEL", "jobs", *[i + 1 for i in jobs])],
           lambda jobs: [("XRANGE", "jobs", "-", jobs.stop),
                         ("XTRIM", "jobs", "MINID", jobs.stop + 1)]]),
    Queue(("DBSIZE",), lambda jobs: [("SET", i, JOB) for i in jobs],
          [lambda jobs: [("GETDEL", i) for i in jobs], lambda jobs: [("UNLINK", *jobs)],
           lambda jobs: [("EXPIRE", i, 0) for i in jobs],
           lambda jobs: [("RENAME", i, "active") for i in jobs]])]


def check_queue(one: resp.Connection, queue: Queue, generator: random.Random) -> None:
    first = end = 0
    capacity = sys.maxsize
    for percent in 100, 90, 50:
        for _ in range(8):
            while percent == 100 or end - first < capacity * percent // 100:
                if errors_in(one.pipeline([("MULTI",), *queue.add(range(end, end + 20)),
                                           ("EXEC",)])):
                    capacity = end - first
                    break
                end += 20
            excess = end - first - capacity * percent // 100
            for start in range(first, first + excess - 100, 100):
                one.pipeline(queue.takes[0](range(start, first := start + 100)))
            jobs = range(first, first := first + generator.randint(1, 100))
            requests = generator.choice(queue.takes)(jobs)
            requests = generator.choice([requests, [("MULTI",), *requests, ("EXEC",)],
                                         scripted(requests)])
            what = f"{len(jobs)} jobs at {percent}% with {requests[:2]}"[:200]
            expect_equal(errors_in(one.pipeline(requests)), [], what)
            one.ask("DEL", "active")
            expect_equal(one.ask(*queue.size), end - first, what)


@case(timeout=240)
def so_they_do_for_every_type_in_a_container(env: Environment) -> None:
    print(f"# seed {SEED}", flush=True)
    generator = random.Random(SEED)
    cluster = env.cluster(binary=release_of(env), start=False)
    with containers(cluster, 96):
        cluster.start()
        cluster.wait_settled()
        with connect(cluster) as one:
            for queue in QUEUES:
                check_queue(one, queue, generator)
                one.ask("FLUSHALL")
                wait_until(lambda: one.ask("SET", "probe", 1, "PXAT", 1) == b"OK", 30, "room")
        cluster.wait_equal()
        expect_equal(len(cluster.running), 3, "servers that run")


@case(timeout=120)
def a_script_may_move_much_but_not_keep_its_scratch_memory(env: Environment) -> None:
    cluster = with_memory_max(env)
    with connect(cluster) as one:
        fill(one, 4000)
        one.ask("CONFIG", "SET", "maxmemory", "30mb")
        fill(one)
        grow = ("EVAL", GROW, 0, 4)
        for requests in [grow], [grow, grow], [("MULTI",), grow, ("EXEC",)]:
            expect(b"OOM" in b"".join(errors_in(one.pipeline(requests))), "OOM", requests)
            expect_equal(one.ask("DBSIZE"), 1, "keys")
        expect_equal(one.ask("EVAL", MOVE, 0, 2000), None, "moving 20 MB")
    cluster.wait_equal()


@case_under_each_limit(timeout=120)
def a_script_takes_a_batch_that_fits_the_reserve(limited: Limited) -> None:
    with connect(start(limited)) as one:
        count = fill(one)
        expect_equal(errors_in(one.ask("EVAL", TAKE, 0, 400)), [], "4 MB")
        expect(b"OOM" in one.ask("EVAL", TAKE, 0, 4000), "40 MB")
        expect_equal(one.ask("LLEN", "jobs"), count - 400, "jobs")


@case_under_each_limit(timeout=120)
def concurrent_writes_with_large_results_stop_at_the_limit(limited: Limited) -> None:
    cluster = start(limited)
    with connect(cluster) as one:
        one.ask("SETBIT", "seen", 8 * 30 * MIB, 1)
        one.ask("BITOP", "NOT", "unseen", "seen")
    clients = [connect(cluster) for _ in range(16)]
    for number, one in enumerate(clients):
        keys = [f"{number}:{i}" for i in range(10)]
        one.send(b"".join(resp.encode(*[
            ("BITOP", "NOT", key, "seen"), ("COPY", "unseen", key), ("SETBIT", key, 8_000_000, 1),
            ("SETRANGE", key, 1_000_000, "x")][number % 4]) for key in keys))
    errors = errors_in([one.receive() for one in clients for _ in range(10)])
    expect_equal({error[:3] for error in errors}, {b"OOM"}, "errors")
    expect_equal(clients[0].ask("DBSIZE"), 2 + 160 - len(errors), "keys")
    cluster.wait_equal()
    for one in clients:
        one.close()


if __name__ == "__main__":
    run()
